"""The reports that --fleet and --storeconfigs keep in etcd, on a roster that the test writes."""
import json

import pytest

from harness.apply import catalog, resource
from harness.ring import program
from harness.roster import Roster, needs_roster

pytestmark = needs_roster
REPORTS = "/stead/apply/reports/site/"


@pytest.fixture
def fleet(apply, shared):
    apply.write("site.json", catalog(resource("File[~/motd]", content="hello")))
    return Roster(apply.dir, shared, [program("stead-apply"), "--catalog=site.json"])


def output(done):
    return done.stdout + done.stderr


def test_each_chosen_machine_gets_a_report(fleet, apply):
    fleet.add("w")
    fleet.run("--fleet=server", "--noop", status=2)
    (name, report), = fleet.records(REPORTS).items()
    assert (name, report["version"], report["key"], report["drifted"], report["failing"]) == ("a", 1, "key-a", 1, [f"File[{apply.dir}/motd]"])
    fleet.run("--fleet", status=1)
    reports = fleet.records(REPORTS)
    assert reports["a"]["failing"] == [] and apply.read("motd") == "hello"
    assert reports["w"]["key"] == "key-w" and "no route" in reports["w"]["error"]
    assert "no machine of the fleet has the name or role 'x'" in output(fleet.run("--fleet=a,x", status=1))


def test_other_hosts_do_not_replace_the_reports_of_a_fleet(fleet):
    fleet.run("--storeconfigs", "--certname=a", status=2)
    assert list(fleet.records("/stead/")) == ["apply-hosts/reports/site/a"]


def test_without_etcd_the_changes_are_still_made(fleet, apply):
    apply.write("client.env", "")
    assert "store the reports: " in output(fleet.run("--fleet", status=1)) and apply.read("motd") == "hello"


def test_a_timer_that_cannot_start_fails_the_reports_of_its_own_machines(fleet, apply):
    fleet.add("w")
    passed = {"version": 1, "passed": 1}
    for name in "a", "w", "removed":
        fleet.put(REPORTS + name, json.dumps(passed))
    (apply.dir / "site.json").unlink()
    fleet.run("--fleet=w", status=1)
    assert list(fleet.records(REPORTS).values()) == [passed] * 3
    fleet.run("--fleet=w", status=1, STEAD_APPLY_UNIT="site")
    reports = fleet.records(REPORTS)
    assert reports["a"] == reports["removed"] == passed and "journalctl -u stead-apply@site" in reports["w"]["error"]


def test_a_machine_outside_a_fleet_applies_nothing(fleet, apply):
    (apply.dir / "lib/stead-fleet/machine.json").unlink()
    assert "this machine is in none" in output(fleet.run("--fleet", status=1)) and not (apply.dir / "motd").exists()
