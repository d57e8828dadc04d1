"""Deferred commands, services and groups on a machine of the test's own, where systemctl and getent are stand-ins."""
import json
import os
import time

import pytest

from direct_runner import put
from harness.runner import script
from harness.wait import until

HOUR_MS = 3600 * 1000
STORE = "stead-runner/deferred"


def defer(machine, command="echo undone >>/run/log", **members):
    return machine("defer", **{"id": "a_1", "argv": ["sh", "-c", command], "delay_ms": HOUR_MS, **members})


def pending(machine):
    return {command["id"]: command for command in machine("deferred")["commands"]}


def systemctl(root, text):
    put(root / "run/systemd/system")
    script(root / "run/bin/systemctl", text)


def test_a_deferred_command_is_listed_until_it_is_fired(machine, root):
    words = ["it's", "$HOME `id` *", "two\nlines", ""]
    assert pending(machine) == {}
    assert defer(machine, argv=["sh", "-c", 'printf "%s|" "$@" >>/run/log', "sh", *words], label="undo it") == {}
    assert defer(machine)["error"] == "EEXIST"
    listed = machine("deferred")
    command, = listed["commands"]
    assert (command["id"], command["label"], command["persistent"], command.get("failure")) == ("a_1", "undo it", False, None)
    assert HOUR_MS / 2 < command["deadline_ms"] - listed["now_ms"] <= HOUR_MS + 20 and abs(listed["now_ms"] / 1000 - time.time()) < 600
    assert (root / "run" / STORE / "a_1").stat().st_mode & 0o077 == 0 and not (root / "run/log").exists()
    assert machine("fire", id="a_1")["status"] == 0 and machine("fire", id="a_1")["error"] == "ENOENT"
    assert (root / "run/log").read_text() == "|".join(words) + "|" and os.listdir(root / "run" / STORE) == []


def test_a_command_that_is_due_waits_for_the_one_that_it_undoes(machine, root):
    first = "until [ $(grep -c FLOCK /proc/locks) -ge 2 ]; do sleep 0.01; done; cat >>/run/log; echo out; echo error >&2; exit 3"
    got = defer(machine, delay_ms=0, first=["sh", "-c", first], body=b"done\n")
    assert got == {"status": 3, "timed_out": False, "stdout_size": 4, "body": b"out\nerror\n"}
    until(lambda: not pending(machine))
    assert (root / "run/log").read_text() == "done\nundone\n"


def test_an_emptied_script_does_not_count_as_run(machine, root):
    defer(machine)
    (root / "run/stead-runner/deferred/a_1/fire").write_text("")
    assert "fire is empty" in machine("fire", id="a_1")["message"] and "a_1" in pending(machine)


def test_a_command_that_fails_stays_with_the_end_of_its_output(machine, root):
    """The end begins within a character."""
    put(root / "run/reason", "ü" * 2000 + "!!")
    defer(machine, "! cat /run/reason 2>/dev/null")
    assert machine("fire", id="a_1")["status"] == 1 and pending(machine)["a_1"]["failure"].endswith("ü" * 998 + "!!\n")
    (root / "run/reason").unlink()
    assert machine("fire", id="a_1")["status"] == 0 and pending(machine) == {}


@pytest.mark.parametrize("members, error", [
    ({"id": "../a"}, "EINVAL"), ({"id": ""}, "EINVAL"), ({"id": "a" * 65}, "EINVAL"), ({"argv": []}, "EINVAL"), ({"argv": "true"}, "EINVAL"),
    ({"argv": ["a\0b"]}, "EINVAL"), ({"first": []}, "EINVAL"), ({"delay_ms": None}, "EINVAL"), ({"delay_ms": 168 * HOUR_MS + 1}, "EINVAL"),
    ({"persistent": True}, "ENOSYS"), ({"as_user": "ann"}, "EACCES")])
def test_what_cannot_be_deferred_does_not_begin(machine, root, members, error):
    assert defer(machine, **{"first": ["mkdir", "/run/ann/begun"], **members})["error"] == error
    assert pending(machine) == {} and os.listdir(root / "run/ann") == []


def test_an_image_without_proc_or_a_shell_defers_nothing(start, root):
    assert defer(start("--chroot", root)) == {"error": "ENOSYS", "message": "a deferred command needs /proc"}
    put(root / "proc")
    assert defer(start("--chroot", root))["error"] == "ENOSYS" and os.listdir(root / "run" / STORE) == []


@pytest.mark.parametrize("persistent, store, units", [(False, "run", "run"), (True, "var/lib", "etc")])
def test_systemd_gets_an_enabled_unit_that_goes_with_the_command(machine, root, persistent, store, units):
    name, directory = "stead-deferred-a_1.service", root / units / "systemd/system"
    systemctl(root, "echo refused >&2; exit 1")
    got = defer(machine, persistent=persistent, first=["mkdir", "/run/begun"])
    assert got["error"] == "EIO" and "refused" in got["message"] and not (root / "run/begun").exists()
    assert pending(machine) == {} and not list(directory.rglob("*.service"))
    systemctl(root, 'echo "$@" >/run/asked')
    assert defer(machine, persistent=persistent) == {} and (root / "run/asked").read_text() == f"start {name}\n"
    assert f"ExecStart=/bin/sh /{store}/{STORE}/a_1/fire wait\n" in (directory / name).read_text()
    assert os.readlink(directory / "multi-user.target.wants" / name) == f"/{units}/systemd/system/{name}"
    assert defer(machine, persistent=not persistent)["error"] == "EEXIST" and pending(machine)["a_1"]["persistent"] == persistent
    assert machine("fire", id="a_1")["status"] == 0
    assert os.listdir(directory) == ["multi-user.target.wants"] and os.listdir(directory / "multi-user.target.wants") == []


def test_a_deadline_of_this_boot_does_not_depend_on_the_clock(machine, root):
    defer(machine)
    path = root / "run" / STORE / "a_1/request.json"
    stored = json.loads(path.read_text())
    path.write_text(json.dumps({**stored, "deadline_ms": 5}))
    assert abs(pending(machine)["a_1"]["deadline_ms"] - stored["deadline_ms"]) < HOUR_MS / 2
    path.write_text(json.dumps({**stored, "deadline_ms": 5, "boot_id": "earlier"}))
    assert pending(machine)["a_1"]["deadline_ms"] == 5


def test_a_command_that_cannot_be_read_is_not_taken_for_gone(machine, root):
    defer(machine)
    put(root / "run" / STORE / "half_stored")
    assert list(pending(machine)) == ["a_1"]
    assert machine("deferred", as_user="ann")["error"] == machine("fire", id="a_1", as_user="ann")["error"] == "EACCES"
    put(root / "run" / STORE / "a_1/request.json", "{")
    got = machine("deferred")
    assert got["error"] == "EIO" and "a_1/request.json" in got["message"]


@pytest.mark.parametrize("properties, enabled, expected", [
    ("ActiveState=active UnitFileState=disabled", "enabled", (True, True)), ("ActiveState=reloading UnitFileState=static", "", (True, True)),
    ("ActiveState=failed MainPID=0 UnitFileState=enabled", "disabled", (False, False)), ("ActiveState=deactivating MainPID=7", "", (None, False)),
    ("SourcePath=/etc/init.d/on", "generated", (False, True)), ("SourcePath=/etc/init.d/off", "generated", (False, False))])
def test_what_systemd_says_of_a_service(machine, root, properties, enabled, expected):
    put(root / "etc/rc2.d/S01on", "a link")
    systemctl(root, f"case $1 in show) printf '%s\\n' LoadState=loaded {properties} ;; is-enabled) printf '{enabled}' ;; esac")
    got = machine("service", name="web")
    assert (got["manager"], got["installed"], got["running"], got["enabled"]) == ("systemd", True, *expected)


@pytest.mark.parametrize("text", ["echo no bus >&2; exit 1", "echo no bus >&2"])
def test_a_silent_systemd_is_not_taken_for_a_missing_service(machine, root, text):
    systemctl(root, text)
    got = machine("service", name="web")
    assert got["error"] == "EIO" and "no bus" in got["message"]


def test_the_groups_of_a_directory_service_are_added(machine, root):
    put(root / "etc/nsswitch.conf", "passwd: files\ngroup: files ldap # the company's\n")
    script(root / "run/bin/getent", 'case "$2 $3" in "initgroups ann") echo "ann    50 7000" ;; "group 7000") echo ldap:x:7000: ;; *) exit 1 ;; esac')
    assert machine("user", name="ann")["groups"] == ["ann", "staff", "ldap"]
    assert machine("user", name="root")["error"] == "EIO"
