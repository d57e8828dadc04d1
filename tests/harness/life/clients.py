"""What users do with a fleet, and what it has acknowledged to them."""
import copy
import itertools
import json
from typing import Any

from harness.fleet import add_tls_host
from harness.kubelet import container
from harness.life.site import KUBERNETES, WEB_SERVER, Done, Host

ETCDCTL = "stead etcdctl --dial-timeout 3s --command-timeout 5s"
CURL = "curl -sSf --fail-early --max-time 5"
NUMBERS = itertools.count(1)  # No value is written twice, not even after a restore.
KUBECTL = f"/{KUBERNETES}/kubectl --request-timeout 10s"
SERVICE_ADDRESS, LABELS = "10.96.0.80", {"app": "life"}
CALL_SERVICE = f"{CURL} http://{SERVICE_ADDRESS}/ | grep served"
# Each machine has a pod, and its own clients reach only that one.
WEB = container("echo served >/www/index.html; exec busybox httpd -f -h /www", image="example.com/web:1.0")
OBJECTS = [dict(apiVersion="apps/v1", kind="DaemonSet", metadata=dict(name="life"),
                spec=dict(selector=dict(matchLabels=LABELS),
                          template=dict(metadata=dict(labels=LABELS), spec=dict(containers=[WEB], terminationGracePeriodSeconds=1)))),
           dict(apiVersion="v1", kind="Service", metadata=dict(name="life"),
                spec=dict(selector=LABELS, clusterIP=SERVICE_ADDRESS, ports=[dict(port=80)], internalTrafficPolicy="Local"))]


class Clients:
    def __init__(self, switches: set[str]) -> None:
        self.tls, self.kubernetes, self.root_token = "tls-host" in switches, "kubernetes" in switches, ""
        self.keys: set[str] = set()
        self.secrets: set[str] = set()

    def snapshot(self) -> "Clients":
        return copy.deepcopy(self)

    @property
    def vault(self) -> str:
        return f"VAULT_TOKEN={self.root_token} VAULT_MAX_RETRIES=0 timeout 10 stead vault"

    def set_up(self, server: Host) -> None:
        server.sh(f"""for prefix in /life/ /skydns/local/skydns/life/; do
                {ETCDCTL} role grant-permission stead-worker readwrite $prefix --prefix
            done
            stead vctl backend upsert -id life
            stead vctl server upsert -id 1 -b life -url http://{WEB_SERVER}
            stead vctl frontend upsert -id life -b life -route 'Path("/")'""")
        if self.tls:
            add_tls_host(server)
        if self.kubernetes:
            server.sh(f"{KUBECTL} create --validate=false -f -", stdin="\n".join(map(json.dumps, OBJECTS)))

    def write(self, host: Host) -> set[str]:
        """Returns which of "etcd" and "vault" have acknowledged a new value."""
        value, acknowledged = str(next(NUMBERS)), set()
        for store, values, command in (("etcd", self.keys, f"{ETCDCTL} put /life/{value} {value}"),
                                       ("vault", self.secrets, f"{self.vault} kv put secret/life/{value} value={value}")):
            if host.attempt(command).returncode == 0:
                values.add(value)
                acknowledged.add(store)
        return acknowledged

    def verify(self, server: Host) -> bool:
        """Fails if an acknowledged write is missing. Returns whether both stores could be read."""
        keys = server.attempt(f"{ETCDCTL} get --prefix --print-value-only /life/")
        if keys.returncode != 0:
            return False
        lost = self.keys - set(keys.stdout.split())
        assert not lost, f"etcd on {server.name} has lost the acknowledged writes {sorted(lost)}"
        secrets = server.attempt(f"{self.vault} kv list secret/life")
        if secrets.returncode != 0 and "No value found" not in secrets.stderr:
            return False
        lost = self.secrets - set(secrets.stdout.split())
        assert not lost, f"vault on {server.name} has lost the acknowledged secrets {sorted(lost)}"
        return True

    def work(self, host: Host, requests: int = 1) -> Done:
        """Changes a name and a secret and reads both back, and on a server sends requests. The stored data does not grow."""
        number = next(NUMBERS)
        address = f"10.200.{number // 256 % 256}.{number % 256}"
        steps = [f"""{ETCDCTL} put /skydns/local/skydns/life/{host.name} '{{"host": "{address}"}}'""",
                 f"{self.vault} kv put secret/shared/{host.name} value={number}",
                 f"{self.vault} kv get -field=value secret/shared/{host.name} | grep -x {number}",
                 f"timeout 5 sh -c 'until busybox nslookup -type=a {host.name}.life.skydns.local 127.0.0.1 | grep -wF {address}; "
                 "do sleep 0.1; done'"]
        if requests > 1:
            steps += [f"printf '\\n%s\\n\\n\\n' \"$(seq -f 'put /life/{host.name}/%g {number:0200}' {requests})\" | {ETCDCTL} txn | grep -x SUCCESS",
                      f"{CURL} --cacert /etc/stead/pki/ca.pem -H 'X-Vault-Token: {self.root_token}' "
                      f"'https://127.0.0.1:2392/v1/secret/data/shared/{host.name}#[1-{requests}]' | grep -c {number}"]
        if self.kubernetes:
            steps.append(CALL_SERVICE)
        if self.kubernetes and host.role == "server":
            steps.append(f"{KUBECTL} annotate --overwrite namespace default {host.name}={number}")
        if host.role == "server":
            steps.append(f"{CURL} 'http://127.0.0.1:8181/?[1-{requests}]' | grep -c served")
        if host.role == "server" and self.tls:
            steps.append(f"{CURL} -k --resolve www.test:443:127.0.0.1 'https://www.test/?[1-{requests}]' | grep -c served")
        return host.attempt("\n".join(["set -o pipefail", """trap 'echo "failed: ${BASH_COMMAND#*stead }" >&2' ERR""", *steps]))


def read_roster(server: Host) -> list[Any]:
    """The machines' records, or none if this server reaches no quorum."""
    done = server.attempt(f"{ETCDCTL} get --prefix --print-value-only /stead/fleet/machines/")
    return [json.loads(line) for line in done.stdout.splitlines() if line] if done.returncode == 0 else []


def read_status(server: Host) -> Any:
    done = server.attempt("stead status --json")
    return json.loads(done.stdout) if done.stdout else {"health": "unknown", "problems": [{"text": done.stderr}]}


def verify_one_cluster(servers: list[Host]) -> None:
    """A second etcd can have the first one's ID, but lacks the fleet's settings."""
    clusters = {}
    for server in servers:
        done = server.attempt(f"{ETCDCTL} --endpoints https://127.0.0.1:2379 get --consistency s -w json /stead/fleet/settings")
        if done.returncode == 0:
            response = json.loads(done.stdout)
            assert response.get("kvs"), f"etcd on {server.name} is a second cluster"
            clusters[server.name] = response["header"]["cluster_id"]
    assert len(set(clusters.values())) <= 1, f"there are several clusters: {clusters}"
