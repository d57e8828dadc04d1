"""The fleet's level, and what a new fleet refuses. tests/year/test_upgrade_packages.py begins with the earlier releases themselves."""
import json
import pathlib
import types

import pytest

from harness.fleet import Fleet
from harness.machines import Machines

pytestmark = pytest.mark.slow

CHECK_LEVEL = pathlib.Path(__file__).parents[2] / "debian/check-level"
SETTINGS = "/stead/fleet/settings"


@pytest.fixture(scope="module")
def site():
    with Machines() as machines:
        a, b, w = machines.boot_all("a", "b", "w")
        fleet = Fleet(a, "--services=vulcand")
        fleet.join("worker", w)
        yield types.SimpleNamespace(a=a, b=b, w=w, fleet=fleet)


def settings(site):
    return json.loads(site.a.sh(f"stead etcdctl get --print-value-only {SETTINGS}"))


def test_the_level_rises_last_and_only_with_all_machines(site):
    def upgrade(flags):
        return site.a.sh(f"stead upgrade {flags} 2>&1", stdin="\n".join(site.fleet.keys))

    old = settings(site)
    assert old.pop("level") == 1 and "level" not in upgrade("--dry-run")
    site.a.sh(f"stead etcdctl put {SETTINGS}", stdin=json.dumps(old))
    assert "rises from 0 to 1" in upgrade("--dry-run")
    assert "level" not in upgrade("--skip a --keep-level")
    site.w.sh("systemctl stop stead-fleet")
    assert "stays at level 0, because w cannot be asked" in upgrade("--skip w")
    assert "level" not in settings(site)
    site.w.sh("systemctl start stead-fleet; stead ready --wait 4m")
    said = upgrade("")
    assert said.index("apt refuses") < said.index("[1/2] restart") and "The fleet has level 1 now." in said
    assert settings(site)["level"] == 1


@pytest.mark.parametrize("package, field, status", [("stead", "", 1), ("stead", "Stead-Level: 1", 0), ("stead", "Stead-Level: 2", 0),
                                                    ("instead", "", 0)])
def test_apts_hook_refuses_a_package_that_does_not_know_the_level(site, package, field, status):
    for machine, expected in (site.a, status), (site.b, 0):  # The second is in no fleet yet.
        machine.sh("mkdir -p /root/p/DEBIAN; cat >/root/p/DEBIAN/control; dpkg-deb --build /root/p /root/stead.deb",
                   stdin=f"Package: {package}\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: none\n{field}\n")
        machine.run("sh", "-c", CHECK_LEVEL.read_text(), stdin="/root/stead.deb\n", status=expected)


def test_a_server_that_joins_keeps_nothing_on_loopback(site):
    site.a.sh("""stead vctl backend upsert -id local; stead vctl frontend upsert -id local -b local -route 'Host("local")'""")
    site.w.sh("""stead etcdctl put vulcand/backends/local/servers/1 '{"URL":"http://127.0.0.1:8080"}'""")
    site.b.sh("echo secret >/srv/index.html; systemd-run busybox httpd -f -p 127.0.0.1:8080 -h /srv")
    site.b.until("curl -sf 127.0.0.1:8080")
    site.fleet.join("server", site.b)
    assert site.b.sh("curl -s -o /dev/null -w '%{http_code}' -H 'Host: local' 127.0.0.1:8181") == "502"
    site.a.until("stead status | grep 'the server local/1 at 127.0.0.1:8080 is refused'")
    site.w.sh("stead etcdctl del vulcand/backends/local/servers/1")
    site.a.until("stead status")
