"""Three servers, two workers and an application, set up as the guides say, and their calendar."""
import calendar
import concurrent.futures
import pathlib
import re
import time
from typing import Callable, Iterable, TypeVar

from cryptography import x509

from harness.fleet import Fleet
from harness.life.script import Event, Life
from harness.life.site import Host, Site

SERVERS, WORKERS = ["s1", "s2", "s3"], ["w1", "w2"]
OWN = "shop"  # All that the judge itself stores in the fleet has this in its name.
SITE_NAME, SERVICE_NAME, PASSWORD = "shop.test", "shop.skydns.local", "sesame"
# By default, locksmithd looks once a minute, and first retries after five seconds. No other setting differs from its default.
QUICK_REBOOTS = """stead config set locksmith.LOCKSMITHD_SENTINEL_INTERVAL 1s
stead config set locksmith.LOCKSMITHD_RETRY_INTERVAL 1s"""
STORE_PASSWORD = f"stead vault kv put secret/shared/shop password={PASSWORD}"
ROUTE = f"""{STORE_PASSWORD}
stead etcdctl role add shop; stead etcdctl role grant-permission shop readwrite /shop/ --prefix
stead etcdctl user add shop:{PASSWORD}; stead etcdctl user grant-role shop shop
stead vctl backend upsert -id shop -dialTimeout 500ms -readTimeout 5s
stead vctl frontend upsert -id shop -b shop -route 'Host("{SITE_NAME}")' \
    -failoverPredicate 'IsNetworkError() && RequestMethod() == "GET" && Attempts() < 3'
cd; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout shop.key -out shop.pem -days 9000 -subj /CN={SITE_NAME}
stead vctl host upsert -name {SITE_NAME} -cert shop.pem -privateKey shop.key
stead vctl listener upsert -id shop -proto https -addr 0.0.0.0:443"""
POD_PREFIX = "10.2."
# The page has the worker's name, the password from the pod's start, the password as it was last read, and a lookup's result.
APPLICATION = {
    "root/image/serve": f"""/busybox mkdir /www
while :; do
    /busybox timeout 3 /busybox nslookup -type=a {SERVICE_NAME} | /busybox grep -q '^Address: {POD_PREFIX}[.0-9]*$' && name=found || name=missing
    echo "$WORKER $PASSWORD $(/busybox cat /live/password) $name" >/www/new; /busybox mv /www/new /www/index.html; /busybox sleep 2
done &
until [ -e /www/index.html ]; do /busybox sleep 0.1; done
exec /busybox httpd -f -h /www""",
    "opt/shop-secret": """token=$(stead vault login -token-only -method=cert -path=stead name=$HOSTNAME)
VAULT_TOKEN=$token stead vault kv get -field=password secret/shared/shop""",
    "opt/shop-start": """password=$(bash -e /opt/shop-secret)
printf 'WORKER=%s\\nPASSWORD=%s\\n' $HOSTNAME $password >/run/shop/env; echo $password >/opt/live/password""",
    "opt/shop-refresh": """while sleep 6; do
    timeout 6 bash -e /opt/shop-secret >/opt/live/new || echo unreadable >/opt/live/new; mv /opt/live/new /opt/live/password
done""",
    "etc/systemd/system/shop-refresh.service": "[Service]\nExecStart=bash /opt/shop-refresh\n[Install]\nWantedBy=multi-user.target",
    "etc/systemd/system/shop.service": f"""[Unit]
Wants=network-online.target
After=network-online.target stead-fleet.service stead-flanneld.service
StartLimitIntervalSec=0
[Service]
RuntimeDirectory=shop
ExecStartPre=bash -e /opt/shop-start
ExecStart=stead announce --name {SERVICE_NAME} --backend shop --port 80 stead rkt run --service=shop --net=pods --dns=@ADDRESS@ \
    --set-env-file=/run/shop/env --volume=live,kind=host,source=/opt/live --mount=volume=live,target=/live example.com/shop
KillMode=mixed
Restart=always
RestartSec=2
[Install]
WantedBy=multi-user.target"""}
BUILD = "cd; cp /bin/busybox image/; stead rkt image build --name=example.com/shop --output=shop.aci image /busybox sh /serve"
FETCH = "cd; mkdir /opt/live; stead rkt --insecure-options=image fetch ./shop.aci"
START = "systemctl enable --now shop shop-refresh"

T = TypeVar("T")
R = TypeVar("R")


def at_once(function: Callable[[T], R], items: Iterable[T]) -> list[R]:
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(function, items))


def files(host: Host) -> pathlib.Path:
    """Its files with the disks that were added to it, which only the keeper sees."""
    return pathlib.Path(f"/proc/{host.keeper}/root{host.root}")


class World(Site):
    auto_unseal = False

    def __init__(self, packages: pathlib.Path | None, servers: list[str] = SERVERS, workers: list[str] = WORKERS) -> None:
        self.servers, self.names = servers, servers + workers
        super().__init__(self.describe(), packages)
        self.ahead_s = 0

    def describe(self) -> Life:
        """A site gives a clock of its own to each machine whose clock its life changes."""
        return Life("etcd", set(), self.names, [Event("wrong-clock", name) for name in self.names])

    def found(self) -> None:
        first, *others = at_once(self.blank, SERVERS + WORKERS)
        fleet = Fleet(first)
        self.keys, self.token = "\n".join(fleet.keys) + "\n", fleet.root_token
        for host in others:
            fleet.join("server" if host.name in SERVERS else "worker", host)
        self.open_shop()

    def open_shop(self) -> None:
        self.admin(f"{ROUTE}\n{QUICK_REBOOTS}")
        self.site_certificate = (self.hosts[SERVERS[0]].root / "root/shop.pem").read_text()
        at_once(self.deploy, self.named(WORKERS))

    def deploy(self, worker: Host) -> None:
        (worker.root / "root/image").mkdir()
        for path, text in APPLICATION.items():
            (worker.root / path).write_text(text.replace("@ADDRESS@", worker.address) + "\n")
        worker.sh(f"{BUILD}\n{FETCH}\n{START}")

    def blank(self, name: str) -> Host:
        host = super().blank(name)
        host.set_clock(self.ahead_s)
        return host

    def named(self, names: list[str] | None = None) -> list[Host]:
        return [self.hosts[name] for name in names or self.names]

    def admin(self, commands: str, stdin: str = "") -> str:
        """Runs commands that must succeed on the first server, with vault's root token."""
        return str(self.hosts[SERVERS[0]].sh(f"export VAULT_TOKEN={self.token}\n{commands}", stdin=stdin))

    def now(self) -> float:
        return time.time() + self.ahead_s

    def skip(self, seconds: int) -> None:
        self.ahead_s += seconds
        for host in self.named():
            host.set_clock(self.ahead_s)

    def run_timers(self) -> None:
        """systemd keeps the real date, so this starts what its timers would have started in the skipped days."""
        at_once(lambda host: host.attempt("""for timer in $(systemctl list-units --plain --no-legend --state=active 'stead*.timer' |
            cut -d' ' -f1); do systemctl start ${timer%.timer}; done"""), self.named())

    def certificates(self, host: Host, pattern: str = "*.pem") -> list[tuple[str, str]]:
        """The name of the file and the text of each certificate."""
        return [(path.name, text) for path in files(host).glob(f"etc/stead/pki/{pattern}")
                for text in re.findall(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n", path.read_text(), re.S)]

    def expiring(self, seconds: int) -> list[str]:
        """The certificates that end within that time."""
        def end(text: str) -> float:
            return calendar.timegm(x509.load_pem_x509_certificate(text.encode()).not_valid_after.timetuple())

        return [f"{host.name}:{name}" for host in self.named() for name, text in self.certificates(host) if end(text) < self.now() + seconds]
