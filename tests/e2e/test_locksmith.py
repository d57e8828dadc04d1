"""Machines reboot one after another. Nothing here reboots or asks the system's bus: the bus is a private one, with a
mock of logind, or there is none."""
import http.client
import json
import os
import re
import select
import shutil
import struct
import subprocess
import time

import pytest

from harness.ports import free_ports
from harness.ring import PATIENCE_S, needs, program, until
from harness.server import Server, inherited_environment, peer_binary

pytestmark = needs("locksmithctl")
KEY = b"/coreos.com/updateengine/rebootlock/semaphore"
NO_BUS = "unix:path=/nonexistent/bus"
BUS_CONFIG = """<!DOCTYPE busconfig PUBLIC "-//freedesktop//DTD D-Bus Bus Configuration 1.0//EN" "http://www.freedesktop.org/standards/dbus/1.0/busconfig.dtd">
<busconfig><listen>unix:path=%s</listen><auth>EXTERNAL</auth>
<policy context="default"><allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/></policy></busconfig>"""


@pytest.fixture(scope="module", params=["ours", "upstream"])
def store(request):
    if request.param == "upstream" and not peer_binary():
        pytest.skip("Debian's etcd-server is not installed")
    with Server(**({"binary": peer_binary()} if request.param == "upstream" else {})) as s:
        yield s.start()


@pytest.fixture
def group(request):
    """Of this test alone."""
    return request.node.name


class Ctl:
    def __init__(self, store, group, bus=NO_BUS):
        self.store, self.group, self.bus = store, group, bus

    def run(self, *args, status=0, flags=()):
        done = subprocess.run([program("locksmithctl"), "-endpoint", self.store.url, "-group", self.group, *flags, *args], capture_output=True,
                              text=True, timeout=60, env={**inherited_environment(), "DBUS_SYSTEM_BUS_ADDRESS": self.bus})
        assert done.returncode == status, done
        return done.stdout or done.stderr

    def holders(self):
        return self.run("status").split("MACHINE ID\n")[1:] or [""]


@pytest.fixture
def ctl(store, group):
    return Ctl(store, group)


def test_machines_take_turns(ctl):
    assert ctl.run("status") == "Available: 1\nMax: 1\n"
    assert ctl.run("lock", "a") == ""
    assert ctl.run("lock", "a") == "", "it has the lock already"
    assert ctl.run("lock", "b", status=1) == "Error locking: semaphore is at 0\n"
    assert ctl.run("status") == "Available: 0\nMax: 1\n\nMACHINE ID\na\n"
    assert ctl.run("set-max", "2") == "Old-Max: 1\nMax: 2\n"
    ctl.run("lock", "b")
    assert ctl.run("unlock", "c", status=1) == "Error unlocking: holder does not exist\n"
    ctl.run("unlock", "a")
    assert ctl.run("status") == "Available: 1\nMax: 2\n\nMACHINE ID\nb\n"


def test_the_key_is_the_originals(store):
    Ctl(store, "").run("status")
    assert store.api.Range(key=KEY).kvs[0].value == b'{"semaphore":1,"max":1,"holders":null}'
    store.api.Put(key=KEY, value=b'{"semaphore":0,"max":1,"holders":["old"]}')
    assert "\nold\n" in Ctl(store, "").run("status")
    Ctl(store, "").run("unlock", "old")
    assert store.api.Range(key=KEY).kvs[0].value == b'{"semaphore":1,"max":1,"holders":[]}'


def test_a_machine_that_never_comes_back_blocks_only_for_a_while(ctl):
    ctl.run("set-max", "2")
    ctl.run("lock", "slow", flags=["-lock-ttl", "1h"])
    ctl.run("lock", "dead", flags=["-lock-ttl", "500ms"])
    until(lambda: ctl.holders() == ["slow\n"])
    ctl.run("lock", "next")
    ctl.run("lock", "third", status=1)


def test_variables_stand_in_for_flags(ctl):
    env = {**inherited_environment(), "LOCKSMITHCTL_ENDPOINT": ctl.store.url, "LOCKSMITHCTL_GROUP": ctl.group}
    subprocess.run([program("locksmithctl"), "lock", "a"], env=env, check=True, timeout=60)
    subprocess.run([program("locksmithctl"), "-group", ctl.group + "-flag", "lock", "b"], env=env, check=True, timeout=60)
    assert ctl.holders() == ["a\n"]


def test_ages(ctl):
    ctl.run("lock", "a")
    until(lambda: re.search("\na\t[1-9][0-9]*s\n", ctl.run("status", "--ages")))


def test_many_at_once_never_hold_more_than_there_are(ctl):
    ctl.run("set-max", "3")
    command = [program("locksmithctl"), "-endpoint", ctl.store.url, "-group", ctl.group, "lock"]
    tries = [subprocess.Popen([*command, f"m{i}"], stderr=subprocess.DEVNULL) for i in range(12)]
    assert sorted(p.wait(PATIENCE_S) for p in tries) == [0] * 3 + [1] * 9
    assert ctl.run("status").startswith("Available: 0\nMax: 3\n")


@pytest.mark.parametrize("args,status,words", [
    (["foo"], 2, 'locksmithctl: unknown subcommand: "foo"\nRun \'locksmithctl help\' for usage.\n'), (["set-max"], 1, "New maximum value must be set.\n"),
    (["set-max", "x"], 1, "Invalid maximum value: x\n"), (["help", "foo"], 1, "Unrecognized command: foo\n"), (["lock", "-x"], 2, "flag provided but not defined: -x")])
def test_what_cannot_be_is_refused(ctl, args, status, words):
    assert ctl.run(*args, status=status).startswith(words)


# ---- locksmithd --------------------------------------------------------------------------------------


class Daemon:
    """One with short times, whose reboot is a line in a file."""

    def __init__(self, folder, ctl, *args, strategy="etcd-lock", bus=NO_BUS, endpoint=None, **env):
        self.dir = folder
        (folder / "utmp").touch()
        self.log_file = open(folder / "log", "ab")
        command = [program("locksmithd"), "-endpoint", endpoint or ctl.store.url, "-group", ctl.group, "-state-file", folder / "state", "-utmp-file", folder / "utmp",
                   "-retry-interval", "100ms", "-sentinel-interval", "50ms", *args]
        self.process = subprocess.Popen(command, stdout=self.log_file, stderr=self.log_file,
                                        env={**inherited_environment(), "DBUS_SYSTEM_BUS_ADDRESS": bus, "REBOOT_STRATEGY": strategy, **env})

    @property
    def log(self):
        return (self.dir / "log").read_text()

    @property
    def state(self):
        path = self.dir / "state"
        return dict(line.split("=") for line in path.read_text().split()) if path.exists() else {}


@pytest.fixture
def daemon(tmp_path, ctl):
    made = []

    def start(*args, **kw):
        made.append(Daemon(tmp_path, ctl, *args, **kw))
        return made[-1]
    yield start
    for d in made:
        d.process.kill()
        d.process.wait()


@pytest.fixture
def by_files(tmp_path):
    """Flags: a file says that a reboot is needed, and a line in another that it happens."""
    return ["-reboot-sentinel", tmp_path / "needed", "-reboot-command", f"echo rebooted >>{tmp_path}/reboots"]


MACHINE = open("/etc/machine-id").read().strip() if os.path.exists("/etc/machine-id") else ""
needs_machine_id = pytest.mark.skipif(not MACHINE, reason="this machine has no id")


@needs_machine_id
def test_the_daemon_waits_for_its_turn(daemon, ctl, by_files, tmp_path):
    ctl.run("lock", "other")
    d = daemon(*by_files)
    until(lambda: d.state == {"NAME": "locksmithd", "STRATEGY": "etcd-lock", "STATE": "running"})
    (tmp_path / "needed").touch()
    until(lambda: "semaphore is at 0" in d.log)
    assert d.state["STATE"] == "reboot-planned" and not (tmp_path / "reboots").exists()
    ctl.run("unlock", "other")
    until(lambda: (tmp_path / "reboots").exists() and d.state["STATE"] == "rebooting")
    assert ctl.holders() == [MACHINE + "\n"]
    d.process.terminate()
    assert d.process.wait(PATIENCE_S) == 0
    # The machine comes up, and is not well at first.
    (tmp_path / "needed").unlink()
    d = daemon(*by_files, "-after-command", f"test -e {tmp_path}/well")
    until(lambda: "Unlocking old locks failed" in d.log)
    assert ctl.holders() == [MACHINE + "\n"]
    (tmp_path / "well").touch()
    until(lambda: ctl.holders() == [""])


@needs_machine_id
def test_turns_are_kept_through_a_crash_of_the_store(daemon, ctl, store, by_files, tmp_path):
    ctl.run("lock", "other")
    (tmp_path / "needed").touch()
    d = daemon(*by_files)
    until(lambda: "semaphore is at 0" in d.log)
    store.kill()
    store.start()
    assert ctl.holders() == ["other\n"] and not (tmp_path / "reboots").exists()
    ctl.run("unlock", "other")
    until(lambda: d.state["STATE"] == "rebooting", patience=60)
    assert ctl.holders() == [MACHINE + "\n"]


@needs_machine_id
def test_checks_come_before_the_lock(daemon, ctl, by_files, tmp_path):
    (tmp_path / "needed").touch()
    d = daemon(*by_files, "-check-command", f"test -e {tmp_path}/quiet", "-before-command", f"echo drained >>{tmp_path}/reboots")
    until(lambda: "not ready for a reboot" in d.log)
    assert ctl.holders() == [""]
    (tmp_path / "quiet").touch()
    until(lambda: d.state["STATE"] == "rebooting")
    assert (tmp_path / "reboots").read_text() == "drained\nrebooted\n"


@needs_machine_id
def test_a_window_is_waited_for(daemon, by_files, tmp_path):
    (tmp_path / "needed").touch()
    later = time.strftime("%H:%M", time.localtime(time.time() + 7200))
    d = daemon(*by_files, strategy="reboot", REBOOT_WINDOW_START=later, REBOOT_WINDOW_LENGTH="1h")
    until(lambda: "Waiting for the reboot window" in d.log)
    assert d.state["STATE"] == "reboot-planned" and not (tmp_path / "reboots").exists()


@needs_machine_id
@pytest.mark.parametrize("store_answers", [True, False])
def test_best_effort_takes_a_ticket_where_there_is_a_store(daemon, ctl, by_files, tmp_path, store_answers):
    (tmp_path / "needed").touch()
    if store_answers:
        d = daemon(*by_files, strategy="best-effort")
    else:  # v3 would dial for 10 s
        d = daemon(*by_files, "-etcd-api", "v2", strategy="best-effort", endpoint=f"http://127.0.0.1:{free_ports(1)[0]}")
    until(lambda: d.state.get("STATE") == "rebooting")
    assert ctl.holders() == [MACHINE + "\n" if store_answers else ""]


@needs_machine_id
def test_who_is_logged_in_is_told_and_given_time(daemon, by_files, tmp_path):
    (tmp_path / "needed").touch()
    screen, terminal = os.openpty()
    try:
        user_process, line = 7, os.ttyname(terminal).removeprefix("/dev/")
        (tmp_path / "utmp").write_bytes(struct.pack("hi32s", user_process, 1, line.encode()).ljust(400, b"\0"))  # the largest a record is
        d = daemon(*by_files, strategy="reboot")
        until(lambda: "delaying reboot" in d.log)
        shown = b""
        while b"System reboot in 5m0s!" not in shown:
            assert select.select([screen], [], [], PATIENCE_S)[0], shown
            shown += os.read(screen, 4096)
        assert d.state["STATE"] == "reboot-planned" and not (tmp_path / "reboots").exists()
    finally:
        os.close(screen)
        os.close(terminal)


@needs_machine_id
def test_only_one_coordinates(daemon, by_files):
    first = daemon(*by_files, strategy="reboot")
    until(lambda: first.state.get("STATE") == "running")
    assert daemon(*by_files, strategy="reboot").process.wait(PATIENCE_S) == 1
    assert "another program coordinates updates here" in first.log


@pytest.mark.parametrize("strategy,status,words", [("off", 0, "locksmithd is exiting"), ("often", 1, "unknown strategy: often")])
def test_strategies_that_do_nothing(daemon, strategy, status, words):
    d = daemon(strategy=strategy)
    assert d.process.wait(PATIENCE_S) == status and words in d.log
    assert d.state.get("STATE") == ("disabled" if strategy == "off" else None)


@pytest.fixture
def machine(tmp_path):
    """A private bus with a mock of update_engine and of logind."""
    mock = os.path.join(os.path.dirname(program("locksmithctl")), "mock-machine")
    if not shutil.which("dbus-daemon") or not os.access(mock, os.X_OK):
        pytest.skip("no dbus-daemon, or no mock-machine (a build with -Dtests=true makes it)")
    (tmp_path / "bus.conf").write_text(BUS_CONFIG % (tmp_path / "bus"))
    env = {**os.environ, "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={tmp_path}/bus"}
    running = [subprocess.Popen(["dbus-daemon", "--nofork", "--nopidfile", "--print-address", f"--config-file={tmp_path}/bus.conf"], env=env, stdout=subprocess.PIPE)]
    try:
        assert running[0].stdout.readline(), "it listens"
        running.append(subprocess.Popen([mock, tmp_path / "asked"], env=env, stdout=subprocess.PIPE, text=True))
        assert running[1].stdout.readline() == "ready\n"
        yield env["DBUS_SYSTEM_BUS_ADDRESS"]
    finally:
        for p in running:
            p.kill()
            p.wait()


@needs_machine_id
def test_update_engine_asks_and_logind_reboots(daemon, ctl, machine, tmp_path):
    d = daemon(bus=machine)
    until(lambda: d.state.get("STATE") == "running")
    Ctl(ctl.store, ctl.group, machine).run("send-need-reboot")
    until(lambda: d.state["STATE"] == "rebooting")
    assert (tmp_path / "asked").read_text() == "Reboot(false)\n"
    assert ctl.holders() == [MACHINE + "\n"]


@needs_machine_id
def test_the_daemon_gives_its_ticket_back_when_logind_refuses(daemon, ctl, machine, tmp_path):
    (tmp_path / "asked.no").touch()
    d = daemon("-reboot-sentinel-command", "true", bus=machine)
    assert d.process.wait(PATIENCE_S) == 1 and "not today" in d.log
    assert ctl.holders() == [""]


@needs_machine_id
@pytest.mark.skipif(os.geteuid() != 0, reason="only root may reboot")
def test_reboot_by_hand(ctl, machine, tmp_path):
    by_hand = Ctl(ctl.store, ctl.group, machine)
    (tmp_path / "asked.no").touch()
    assert "Error rebooting: logind does not reboot: not today" in by_hand.run("reboot", status=1)
    assert ctl.holders() == [""], "nobody waits for a machine that stays up"
    (tmp_path / "asked.no").unlink()
    by_hand.run("reboot")
    assert (tmp_path / "asked").read_text() == "Reboot(false)\n" and ctl.holders() == [MACHINE + "\n"]


def test_tickets_in_the_store_can_be_read_by_others(ctl, store):
    ctl.group = "read"
    ctl.run("lock", "a")
    value = json.loads(store.api.Range(key=KEY.replace(b"semaphore", b"groups/read/semaphore")).kvs[0].value)
    assert set(value) == {"semaphore", "max", "holders", "tickets"}


# ---- FleetLock ----------------------------------------------------------------------------------------


@pytest.fixture
def fleet(store, tmp_path):
    """A server of the protocol, and a function that posts to it: the status and the answer."""
    port = free_ports(1)[0]
    with open(tmp_path / "fleet.log", "wb") as log:
        server = subprocess.Popen([program("locksmithctl"), "-endpoint", store.url, "serve", f"127.0.0.1:{port}"], stderr=log,
                                  env={**inherited_environment(), "DBUS_SYSTEM_BUS_ADDRESS": NO_BUS})
    until(lambda: "serving" in (tmp_path / "fleet.log").read_text())

    def post(path, group, id="m1", protocol="true", body=None):
        c = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
        c.request("POST", path, body or json.dumps({"client_params": {"group": group, "id": id}}), {"fleet-lock-protocol": protocol})
        answer = c.getresponse()
        text = answer.read()
        return answer.status, json.loads(text) if text.startswith(b"{") else None
    post.url = f"http://127.0.0.1:{port}"
    yield post
    server.terminate()
    assert server.wait(PATIENCE_S) == 0


def test_others_ask_by_fleetlock(fleet, ctl):
    ctl.group = "fleet.a"
    assert fleet("/v1/pre-reboot", ctl.group) == (200, None)
    assert fleet("/v1/pre-reboot", ctl.group) == (200, None), "it has the lock already"
    assert ctl.holders() == ["m1\n"]
    assert fleet("/v1/pre-reboot", ctl.group, "m2") == (500, {"kind": "failed_lock", "value": "semaphore is at 0"})
    assert fleet("/v1/steady-state", ctl.group) == (200, None)
    assert fleet("/v1/steady-state", ctl.group) == (200, None), "it is well still"
    assert fleet("/v1/pre-reboot", ctl.group, "m2") == (200, None)


@pytest.mark.parametrize("args,status", [
    (dict(protocol="no"), 400), (dict(group="a b"), 400), (dict(group=""), 400), (dict(id=""), 400), (dict(body="{"), 400), (dict(body="x" * 5000), 413), (dict(path="/v2"), 404)])
def test_what_is_no_fleetlock_is_refused(fleet, args, status):
    assert fleet(**{"path": "/v1/pre-reboot", "group": "a", **args})[0] == status


@needs_machine_id
def test_the_daemon_asks_by_fleetlock(daemon, fleet, ctl, by_files, tmp_path):
    ctl.group = "fleet.b"
    ctl.run("lock", "other")
    (tmp_path / "needed").touch()
    d = daemon(*by_files, "-fleet-lock-url", fleet.url, strategy="fleet-lock")
    until(lambda: "answers 500: failed_lock: semaphore is at 0" in d.log)
    ctl.run("unlock", "other")
    until(lambda: d.state["STATE"] == "rebooting")
    assert ctl.holders() == [MACHINE + "\n"]
    d.process.kill()
    (tmp_path / "needed").unlink()
    d.process.wait()
    daemon(*by_files, "-fleet-lock-url", fleet.url, strategy="fleet-lock")
    until(lambda: ctl.holders() == [""])
