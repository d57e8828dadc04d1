"""--fleet with a real etcd, on a roster that the test writes (docs/reference/check.md#fleet-results)."""
import json
import shutil

import pytest

from harness.ring import program
from harness.roster import Roster, needs_roster

pytestmark = needs_roster
PROFILE = "control('motd') { describe(command('cat state')) { its('stdout') { should eq 'good' } } }"


@pytest.fixture
def fleet(check, shared):
    check.write("site.rb", PROFILE)
    check.write("state", "good")
    return Roster(check.directory, shared, [program("stead-check"), "exec"])


def records(fleet, name="site"):
    return fleet.records(f"/stead/checks/{name}/")


def test_each_run_is_compared_with_the_last(fleet, check):
    fleet.add("w")
    check.write("w/state", "bad")
    assert fleet.run("site.rb", "--fleet", status=100).stdout.startswith("Failing\n  motd: w\n")
    assert {name: (r["version"], r["key"], r["passed"], r["failing"]) for name, r in records(fleet).items()} == {
        "a": (1, "key-a", 1, []), "w": (1, "key-w", 0, ["motd"])}
    (check.directory / "w").rename(check.directory / "away")
    assert "Not checked\n  w (127.0.0.2): its last result" in fleet.run("site.rb", "--fleet", status=1).stdout
    assert records(fleet)["w"]["failing"] == ["motd"] and "no route" in records(fleet)["w"]["error"]
    check.write("w/state", "good")
    done = fleet.run("site.rb", "--fleet", "--reporter=json", status=0)
    assert done.stderr == "Fixed\n  motd: w\n\nOf 2 machines, 2 passed and 0 failed.\n"
    assert len([json.loads(line) for line in done.stdout.splitlines()]) == 2 and "error" not in records(fleet)["w"]


@pytest.mark.parametrize("arguments, name", [
    (["p/", "--fleet"], "p"), (["p/.", "--fleet"], "p"), (["p.v1.tar.gz", "--fleet"], "p.v1"),
    (["site.rb", "--controls=motd", "--fleet=part", "--reporter=json:report"], "part")])
def test_the_name_of_the_results(fleet, check, arguments, name):
    check.write("p/inspec.yml", "name: other")
    check.write("p/controls/a.rb", PROFILE)
    shutil.make_archive(check.directory / "p.v1", "gztar", check.directory / "p")
    assert fleet.run(*arguments, status=0).stdout == "Of 1 machine, 1 passed and 0 failed.\n"
    assert list(fleet.records("/stead/checks/")) == [f"{name}/a"]


@pytest.mark.parametrize("arguments, message", [
    ("site.rb site.rb --fleet", "one profile"), ("site.rb --fleet -t local://", "no other targets"), ("site.rb --fleet --tags=a", "--fleet=NAME"),
    ("site.rb --fleet=a/b", "need a name"), (f"site.rb --fleet={'a' * 65}", "need a name"), ("none.rb --fleet", "none.rb")])
def test_a_mistake_on_the_command_line_stores_nothing(fleet, arguments, message):
    assert message in fleet.run(*arguments.split(), status=1).stderr and fleet.records("/stead/checks/") == {}


@pytest.mark.parametrize("earlier", ["{", json.dumps({"version": 1, "key": "an earlier machine's", "failed": 1, "failing": ["motd"]})])
def test_a_record_that_is_not_this_machines_is_replaced(fleet, earlier):
    fleet.put("/stead/checks/site/a", earlier)
    assert "Fixed" not in fleet.run("site.rb", "--fleet", status=0).stdout and records(fleet)["a"]["key"] == "key-a"


def test_a_record_of_a_newer_release_is_kept(fleet):
    fleet.put("/stead/checks/site/a", '{"version": 2}')
    done = fleet.run("site.rb", "--fleet", status=1)
    assert "1 passed" in done.stdout and "were not stored" in done.stderr and "newer release" in done.stderr
    assert records(fleet) == {"a": {"version": 2}}


def test_without_etcd_the_machines_are_still_checked(fleet, check):
    check.write("client.env", "")
    done = fleet.run("site.rb", "--fleet", status=1)
    assert "1 passed" in done.stdout and "were not stored" in done.stderr


def test_only_the_records_of_removed_machines_are_deleted(fleet):
    """This server's copy of the roster does not have the new machine yet."""
    for key in "/stead/checks/site/removed", "/stead/checks/site/new", "/stead/fleet/machines/new", "/stead/checks/site2/removed":
        fleet.put(key, "{}")
    fleet.run("site.rb", "--fleet", status=0)
    assert list(fleet.records("/stead/checks/")) == ["site/a", "site/new", "site2/removed"]


@pytest.mark.parametrize("unit, status", [({}, 1), ({"STEAD_CHECK_UNIT": "site"}, 0)])
def test_what_another_run_has_stored_meanwhile_is_kept(fleet, check, unit, status):
    """The profile itself starts the other run, which fails."""
    check.write("other.rb", "describe(1) { it { should eq 2 } }")
    check.write("site.rb", f"describe(command('{check.program} exec other.rb --fleet=site')) {{ its('exit_status') {{ should eq 100 }} }}")
    done = fleet.run("site.rb", "--fleet", status=status, **unit)
    assert ("another run has stored" in done.stderr) == (status == 1) and records(fleet)["a"]["failed"] == 1


def test_a_timer_that_cannot_start_marks_its_machines(fleet, check):
    fleet.run("site.rb", "--fleet", status=0)
    passed = records(fleet)
    (check.directory / "site.rb").unlink()
    fleet.run("site.rb", "--fleet", status=1)
    assert records(fleet) == passed
    fleet.run("site.rb", "--fleet", status=1, STEAD_CHECK_UNIT="site")
    assert "journalctl -u stead-check@site" in records(fleet)["a"]["error"] and records(fleet)["a"]["passed"] == 1
    (check.directory / "lib/stead-fleet/machine.json").unlink()
    done = fleet.run("site.rb", "--fleet", status=1, STEAD_CHECK_UNIT="site")
    assert "this machine is in none" in done.stderr and "the failure was not stored" in done.stderr
