"""apt takes a fleet from the real packages of an earlier release to those of this one, back, and forth again.

PEER_STEAD_DEBS_0_3, PEER_STEAD_DEBS_0_4 and PEER_STEAD_DEBS name the directories that `scripts/deb DIR` has filled at the commits
17e7b108 and 20d0fa1a, and at this one.
"""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from harness.api import ROOT
from harness.fleet import Fleet, add_tls_host, refusal, wait_ready, wait_tls_host
from harness.machines import Machines

pytestmark = pytest.mark.slow

# A machine has the host's libraries, but not its list of packages. So one package provides them all, and apt has no sources.
PREPARE = """rm -rf /etc/stead /usr/{bin,libexec,share}/stead /usr/lib/systemd/system/{stead,rkt-}* /usr/sbin/policy-rc.d
mkdir -p /var/lib/dpkg/{info,updates} /var/{lib/apt/lists,cache/apt/archives}/partial /var/log/apt /etc/apt/{apt.conf,preferences,sources.list}.d
touch /var/lib/dpkg/info/host.list
cat >/var/lib/dpkg/status"""
HOST = "Package: host\nStatus: install ok installed\nVersion: 1\nArchitecture: {}\nMaintainer: nobody\nDescription: the host\nProvides: {}\n"
APT = "apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-confold -o Dpkg::Options::=--force-unsafe-io"
PARTS = "stead", *(f"stead-{part}" for part in "fleet etcd vault flannel skydns vulcand locksmith rkt announce".split())
SITES = "echo hello >/srv/index.html; for port in 8080 8081; do systemd-run busybox httpd -f -p 127.0.0.1:$port -h /srv; done"
CLIENT = "while sleep 0.2; do curl -s -o /dev/null -w '%{http_code}\\n' -H 'Host: site' 127.0.0.1:8181/index.html; done >/root/statuses"
REPLACED_VULCAND = "ls -l /proc/[0-9]*/exe 2>/dev/null | grep 'vulcand (deleted)'"


def packages(variable):
    directory = pathlib.Path(os.environ.get(variable) or pytest.skip(f"set {variable} to a directory with those packages of stead"))
    return [next(directory.glob(f"{part}_*.deb")) for part in PARTS]


def host_status():
    def ask(*words):
        return subprocess.run(words, capture_output=True, text=True, check=True).stdout

    rows = [line.split("\t") for line in ask("dpkg-query", "-W", "-f", "${Package}\t${Version}\t${db:Status-Status}\n").splitlines()]
    provided = ", ".join(f"{name} (= {version})" for name, version, state in rows if state == "installed" and not name.startswith("stead"))
    return HOST.format(ask("dpkg", "--print-architecture").strip(), provided)


def route(server, writer, name, url):
    server.sh(f"""stead vctl backend upsert -id {name}; stead vctl frontend upsert -id {name} -b {name} -route 'Host("{name}")'""")
    writer.sh(f"""stead etcdctl put vulcand/backends/{name}/servers/1 '{{"URL":"{url}"}}'""")


def responds(machine, name, status):
    machine.until(f"curl -s -o /dev/null -w '%{{http_code}}' -H 'Host: {name}' 127.0.0.1:8181/index.html | grep {status}")


def install(machines, release):
    for machine in machines:
        machine.sh(f"{APT} --allow-downgrades /opt/{release}/*.deb")
        wait_ready(machine)
        machine.until(f"! {REPLACED_VULCAND}")


def roll_back(machines):
    """Types the guide's commands, and answers apt's question."""
    commands, = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/guides/upgrading.md").read_text().split("## Rolling back")[1], re.S)
    for machine in machines:
        machine.sh(f"cd /opt\n{commands}", stdin="y\n")
        machine.until(f"! {REPLACED_VULCAND}")


@pytest.mark.parametrize("release, names", [("0_3", "abcw"), ("0_4", "aw")])
def test_a_fleet_can_go_back_until_its_level_is_raised(release, names):
    def upgrade(flags=""):
        return a.sh(f"stead upgrade {flags} 2>&1", stdin="\n".join(fleet.keys))

    def check_routes():
        for server in servers:
            responds(server, "site", served)
            wait_tls_host(server)
        assert a.sh("stead etcdctl get --print-value-only /mine") == "kept" == fleet.vault(a, "kv get -field=is secret/mine")

    debs = {"old": packages(f"PEER_STEAD_DEBS_{release}"), "new": packages("PEER_STEAD_DEBS")}
    served = 200 if release == "0_3" else 502  # Release 0.4 has refused loopback, and that hole stays closed.
    with Machines() as lab:
        *servers, w = machines = lab.boot_all(*names, servers=False)
        a = servers[0]
        for machine in machines:
            for age, files in debs.items():
                (machine.root / "opt" / age).mkdir()
                for file in files:
                    shutil.copy(file, machine.root / "opt" / age)
            machine.sh(PREPARE, stdin=host_status())
            machine.sh(f"{APT} /opt/old/*.deb; {SITES}")
        fleet = Fleet(a)
        fleet.join("server", *servers[1:])
        fleet.join("worker", w)
        a.sh("stead etcdctl put /mine kept")
        fleet.vault(a, "kv put secret/mine is=kept")
        route(a, a, "site", "http://127.0.0.1:8080")
        responds(a, "site", served)
        if release == "0_4":
            a.until("test -e /var/lib/stead-vulcand/etcd-copy")

        a.run("systemd-run", "--unit=client", "sh", "-c", CLIENT)
        install(servers, "new")
        assert a.sh("systemctl stop client; sort -u /root/statuses") == str(served)
        listed = upgrade("--dry-run")
        assert "level rises from 0 to 1" in listed and "stays at level 0, because w runs 0.3.0" in listed, listed
        assert "stays at level 0, because w runs 0.3.0" in upgrade()
        install([w], "new")
        add_tls_host(a)
        check_routes()

        # What a worker registers now is refused, even at the address that another backend may use, and also after a restart.
        route(a, w, "later", "http://127.0.0.1:8081")
        route(a, w, "again", "http://127.0.0.1:8080")
        a.sh("systemctl restart stead-vulcand")
        for name in "later", "again":
            responds(a, name, 502)
        a.until("stead status | grep -E 'the server (later|again|site)/1 at 127.0.0.1:808. is refused'")
        w.sh("stead etcdctl del vulcand/backends/later/servers/1; stead etcdctl del vulcand/backends/again/servers/1")
        assert "level" not in upgrade("--keep-level")
        check_routes()

        roll_back(reversed(machines))
        check_routes()
        for server in servers:
            server.sh("systemctl restart stead-vulcand")
        upgrade()
        check_routes()
        a.until("stead status")

        install(machines, "new")
        assert "The fleet has level 1 now." in upgrade()
        assert "\nVULCAND_SEAL_KEY=" not in a.sh("echo .; cat /etc/stead/vulcand.env")
        check_routes()
        for machine in a, w:
            machine.until("grep '\"level\"' /var/lib/stead-fleet/roster.json")
            before = machine.sh("dpkg-query -W")
            assert "fleet has level 1, which stead 0.3.0+git" in refusal(machine, f"{APT} --allow-downgrades /opt/old/*.deb")
            assert machine.sh("dpkg-query -W") == before
        if release == "0_4":
            assert "add it to the setting vulcand.allowServers" in a.sh("stead status", status=1)
            a.sh("stead config set vulcand.allowServers 127.0.0.1:8080")
            responds(a, "site", 200)
        a.until("stead status")
        w.sh(f"rm -f /var/lib/stead-fleet/baseline.json; {APT} --reinstall /opt/new/*.deb; grep inbound /var/lib/stead-fleet/baseline.json")
        wait_ready(*machines)
