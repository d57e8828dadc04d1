"""The fleet's level, and what a new fleet refuses. tests/year/test_upgrade_packages.py begins with the earlier releases themselves."""
import json
import pathlib
import re
import types

import pytest

from harness.fleet import Fleet
from harness.machines import Machines

pytestmark = pytest.mark.slow

CHECK_LEVEL = pathlib.Path(__file__).parents[2] / "debian/check-level"
SETTINGS = "/stead/fleet/settings"
ROSTER = "/var/lib/stead-fleet/roster.json"
NAME = "/skydns/local/skydns/dns/stead-probe"
RELEASE_0_3, RELEASE_0_4 = "0.3.0+git20261231131409+deb12", "0.3.0+git20270103042956+deb12"


@pytest.fixture(scope="module")
def site():
    with Machines() as machines:
        a, b, w = machines.boot_all("a", "b", "w")
        fleet = Fleet(a, "--services=vulcand,skydns")
        fleet.join("worker", w)
        yield types.SimpleNamespace(a=a, b=b, w=w, fleet=fleet)


def settings(site):
    return json.loads(site.a.sh(f"stead etcdctl get --print-value-only {SETTINGS}"))


def revision(site, key):
    return json.loads(site.a.sh(f"stead etcdctl get -w json {key}"))["kvs"][0]["mod_revision"]


def run_hook(machine, package="stead", version="1", field="", status=0):
    """Offers apt's hook a package, and returns what the hook says."""
    machine.sh("mkdir -p /root/p/DEBIAN; cat >/root/p/DEBIAN/control; dpkg-deb --build /root/p /root/stead.deb",
               stdin=f"Package: {package}\nVersion: {version}\nArchitecture: all\nMaintainer: nobody\nDescription: none\n{field}\n")
    return machine.run("sh", "-c", f"exec 2>&1\n{CHECK_LEVEL.read_text()}", stdin="/root/stead.deb\n", status=status).stdout


def test_the_level_rises_last_and_only_with_all_machines(site):
    def upgrade(flags):
        return site.a.sh(f"stead upgrade {flags} 2>&1", stdin="\n".join(site.fleet.keys))

    old = settings(site)
    assert old.pop("level") == 1 and "level" not in upgrade("--dry-run")
    site.a.sh(f"stead etcdctl put {SETTINGS}", stdin=json.dumps(old))
    for machine in site.a, site.w:
        machine.until(f"! grep '\"level\"' {ROSTER}")
    assert "rises from 0 to 1" in upgrade("--dry-run")
    assert "level" not in upgrade("--skip a --keep-level")
    site.w.sh("systemctl stop stead-fleet")
    assert "stays at level 0, because w cannot be asked" in upgrade("--skip w")
    assert "level" not in settings(site)
    site.w.sh("systemctl start stead-fleet; stead ready --wait 4m")
    site.a.sh(f"stead etcdctl del {NAME}")
    site.fleet.vault(site.a, "kv metadata delete secret/shared/stead-probe")
    said = upgrade("")
    assert said.index("apt refuses") < said.index("[1/2] restart") and "The fleet has level 1 now." in said
    assert settings(site)["level"] == 1
    # What the probes of level 1 ask for was stored before the level, so no machine could find it missing.
    assert revision(site, NAME) < revision(site, SETTINGS)
    assert site.fleet.vault(site.a, "kv get -field=fleet secret/shared/stead-probe") == old["id"]


@pytest.mark.parametrize("package, field, status", [("stead", "", 1), ("stead", "Stead-Level: 1", 0), ("stead", "Stead-Level: 2", 0),
                                                    ("instead", "", 0)])
def test_apts_hook_refuses_a_package_that_does_not_know_the_level(site, package, field, status):
    for machine, expected in (site.a, status), (site.b, 0):  # The second is in no fleet yet.
        run_hook(machine, package, field=field, status=expected)


@pytest.mark.parametrize("scope, key, value, version, command", [
    ("all", "vulcand.acmeWaitForName", "false", RELEASE_0_4, "stead config unset vulcand.acmeWaitForName"),
    ("server", "vulcand.acmeProfile", "shortlived", RELEASE_0_4, "stead config unset --role server vulcand.acmeProfile"),
    ("worker", "vulcand.kubeHostOwnership", "true", RELEASE_0_4, "stead config unset --role worker vulcand.kubeHostOwnership"),
    ("all", "etcd.max-client-memory-bytes", "0", RELEASE_0_3, "stead config unset etcd.max-client-memory-bytes"),
    ("secrets", "backup-key", "f481a2047e8c5331", RELEASE_0_4, "stead config unset backup-key"),
    ("all", "internal-address", "10.0.0.101", RELEASE_0_4, "stead config unset internal-address"),
    ("all", "auto-unseal", "true", RELEASE_0_4, "stead config set auto-unseal false"),
    ("all", "close-firewall", "true", RELEASE_0_4, "stead config set close-firewall false"),
    ("all", "worker-rights", "own", RELEASE_0_3, "stead config set worker-rights shared"),
    ("all", "worker-rights", "own", RELEASE_0_4, None),
    ("all", "close-firewall", "false", RELEASE_0_4, None),
    ("all", "vulcand.acmeEmail", "ops@example.com", RELEASE_0_4, None)])
def test_apts_hook_refuses_a_roll_back_with_a_setting_that_the_release_mishandles(site, scope, key, value, version, command):
    """The second machine is in no fleet, so no agent replaces its copy of the roster."""
    text = site.a.sh(f"cat {ROSTER}")
    roster = json.loads(text)
    assert json.dumps(roster, indent=2) == text
    del roster["settings"]["level"]
    roster["settings"]["config"] = {"all": {"plan-drains": "false"}}
    roster["settings"]["config"].setdefault(scope, {})[key] = value
    site.b.sh(f"mkdir /var/lib/stead-fleet; cat >{ROSTER}", stdin=json.dumps(roster, indent=2))
    try:
        said = run_hook(site.b, version=version, status=1 if command else 0)
        assert re.findall(r"^      (.*)", said, re.M) == ([command] if command else [])
        run_hook(site.b, field="Stead-Level: 1")
    finally:
        site.b.sh("rm -r /var/lib/stead-fleet")


@pytest.mark.parametrize("file, command", [("/var/lib/stead-fleet/close-firewall", "rm /var/lib/stead-fleet/close-firewall"),
                                           ("/var/lib/stead-fleet/auto-unseal.json", "rm /var/lib/stead-fleet/auto-unseal.json"),
                                           ("/var/lib/stead-firewall/rules.nft", "systemctl start stead-firewall")])
def test_apts_hook_refuses_a_roll_back_until_the_machine_has_followed(site, file, command):
    site.b.sh(f"mkdir /var/lib/stead-fleet /var/lib/stead-firewall; echo {{}} >{ROSTER}; touch {file}")
    try:
        assert command in run_hook(site.b, version=RELEASE_0_4, status=1)
    finally:
        site.b.sh("rm -r /var/lib/stead-fleet /var/lib/stead-firewall")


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
