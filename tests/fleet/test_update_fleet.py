"""Roll-outs in a fleet of three servers and a worker, whose reboots locksmithd makes. The tests build on each other."""
import time
import types

import pytest

from harness.fleet import Fleet, machines_with_tpms, refusal, wait_ready
from harness.machines import WAIT_S
from harness.releases import Signer, boot_release, status, store

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    signer = Signer(tmp_path_factory.mktemp("key"))
    with machines_with_tpms("a", "b", "c", "w") as machines:
        a, b, c, w = machines
        for m in machines:
            m.sh("printf 'LOCKSMITHD_%s_INTERVAL=1s\\n' SENTINEL RETRY >>/etc/stead/locksmithd.env")
        fleet = Fleet(a, "--services=locksmith")
        fleet.join("server", b, c)
        fleet.join("worker", w)
        for name in "1", "2", "sick":
            release = signer.release(name)
            for m in machines:
                store(m.root / "srv" / name, release)
        yield types.SimpleNamespace(a=a, b=b, c=c, w=w, machines=machines, signer=signer)


def wait_for(machine, holds):
    """Returns the status for which it holds. The machine may reboot meanwhile."""
    deadline, seen = time.monotonic() + 2 * WAIT_S, None
    while time.monotonic() < deadline:
        try:
            if holds(seen := status(machine)):
                return seen
        except (AssertionError, ValueError) as error:
            seen = error
        time.sleep(1)
    pytest.fail(f"the last status: {seen}")


def phases(seen):
    return {name: (m["release"], m["phase"]) for name, m in seen["machines"].items()}


def test_a_rollout_needs_machines_with_a_release_and_a_source_that_all_may_know(site):
    assert "no machine of the fleet has booted a release" in refusal(site.a, "stead update start /srv/2")
    assert "type this on a server" in refusal(site.w, "stead update start /srv/2")
    assert "absolute path" in refusal(site.a, "cd /srv; stead update start 2")
    assert "secret" not in refusal(site.a, "stead update start http://user:secret@localhost/2")
    for m in site.machines:
        boot_release(m, site.signer, "1")
    wait_for(site.a, lambda seen: set(phases(seen).values()) == {("1", "idle")})
    assert "would go to 3 of 4" in site.a.sh("stead update start --dry-run --skip w /srv/2")
    assert "would go to 4 of 4" in site.a.sh("stead update start --dry-run /srv/2")
    assert "rollout" not in status(site.a)
    assert "No machine needs" in site.a.sh("stead update start /srv/1")


def test_the_first_machine_that_falls_back_stops_the_rollout(site):
    boots = {m.name: m.boot_id() for m in site.machines}
    site.a.sh("stead update start --trial-time 5s /srv/sick")
    seen = wait_for(site.b, lambda seen: seen.get("rollout", {}).get("state") == "stopped")
    first, _, reason = seen["rollout"]["reason"].partition(" has fallen back: ")
    assert reason and first in "abc" and phases(seen)[first] == ("1", "failed")
    wait_ready(*site.machines)
    said = " ".join(site.b.run("stead", "status", status=1).stdout.split())
    assert f"the roll-out of 'sick' has stopped: {first} has fallen back" in said and "'stead update start /srv/sick'" in said
    site.b.sh("stead update stop")
    assert "roll-out" not in site.b.run("stead", "status", status=None).stdout
    assert [m.name for m in site.machines if m.boot_id() != boots[m.name]] == [first]
    site.b.until("stead locksmithctl status | grep -x 'Available: 1'")


def test_a_release_goes_round_servers_first_and_waits_for_a_machine_that_cannot_fetch_it(site):
    (site.w.root / "srv/2").rename(site.w.root / "srv/away")
    site.b.sh("stead update start /srv/2")
    assert "is rolling out '2'" in refusal(site.b, "stead update start /srv/1")
    assert "is rolling out '2'" in refusal(site.b, "stead update install /srv/1")
    seen = wait_for(site.a, lambda seen: [phases(seen)[name] for name in "abc"] == [("2", "idle")] * 3 and seen["machines"]["w"]["reason"])
    assert seen["rollout"]["state"] == "running" and "/srv/2/release.json" in seen["machines"]["w"]["reason"]
    (site.w.root / "srv/away").rename(site.w.root / "srv/2")
    site.w.sh("systemctl restart stead-update")
    seen = wait_for(site.a, lambda seen: seen["rollout"]["state"] == "done")
    assert set(phases(seen).values()) == {("2", "idle")}
    wait_ready(*site.machines)


def test_a_stop_withdraws_the_trial_of_a_machine_that_waits_for_its_reboot(site):
    for m in site.machines:
        m.sh("systemctl stop stead-locksmithd")
    site.a.sh("stead update start /srv/1")
    seen = wait_for(site.a, lambda seen: ("2", "armed") in phases(seen).values())
    first = getattr(site, seen["rollout"]["turns"][0])
    first.sh("ls /run/stead-os/efivars/BootNext-* /run/reboot-required; stead update stop")
    wait_for(first, lambda seen: seen["self"]["phase"] == "staged")
    first.sh("! ls /run/stead-os/efivars/BootNext-*")
    wait_for(site.a, lambda seen: ("2", "armed") not in phases(seen).values())
    for m in site.machines:
        m.sh("rm -f /run/reboot-required; systemctl start stead-locksmithd")


def test_a_release_that_the_policy_lacks_is_not_started(site):
    a, policy = site.a, ""
    for m in site.machines:
        if policy:
            (m.root / "root/policy").write_text(policy)
        m.sh("stead trust learn /root/policy --tpm /etc/stead/tpm --role server")
        policy = (m.root / "root/policy").read_text()
    (a.root / "root/policy").write_text(policy)
    a.sh("""cd /root; openssl genpkey -algorithm EC -pkeyopt group:P-256 -out key; openssl pkey -in key -pubout -out public
            stead trust sign policy --key key; stead trust apply policy --key public""")
    wait_ready(a)
    assert "the policy would refuse a with the release '1'" in refusal(a, "stead update start /srv/1")
