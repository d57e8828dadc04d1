"""Machines reboot one after another. Nothing here reboots or asks the system's bus: the bus is a private one, with a
mock of logind, or there is none."""
import concurrent.futures
import http.client
import http.server
import json
import os
import re
import select
import shutil
import struct
import subprocess
import sys
import threading
import time
import urllib.parse
import uuid

import pytest

from harness.ctl import Ctl as Etcdctl, our_etcdctl
from harness.marks import needs_root
from harness.ports import free_ports
from harness.ring import PATIENCE_S, needs, program, until
from harness.server import Server, inherited_environment, peer_binary
from harness.v2 import V2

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
    with Server(peer_binary() if request.param == "upstream" else None, ["--enable-v2"]) as s:
        yield s.start()


one_store = pytest.mark.parametrize("store", ["ours"], indirect=True)  # for tests in which its make does not matter


@pytest.fixture
def group(request):
    """Of this test alone."""
    return request.node.name


class Ctl:
    def __init__(self, store, group, bus=NO_BUS):
        self.store, self.group, self.bus, self.api = store, group, bus, "v3"

    def run(self, *args, status=0, flags=()):
        done = subprocess.run([program("locksmithctl"), "-endpoint", self.store.url, "-group", self.group, "-etcd-api", self.api, *flags, *args], capture_output=True,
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


@one_store
def test_a_second_machine_is_not_passed_over(ctl):
    ctl.run("lock", "a")
    for command in "lock", "unlock":
        assert ctl.run(command, "a", "b", status=1) == "Only one machine-id may be given.\n"
    assert ctl.holders() == ["a\n"]


def test_the_key_is_the_originals(store):
    Ctl(store, "").run("status")
    assert store.api.Range(key=KEY).kvs[0].value == b'{"semaphore":1,"max":1,"holders":null}'
    store.api.Put(key=KEY, value=b'{"semaphore":0,"max":1,"holders":["old"]}')
    assert "\nold\n" in Ctl(store, "").run("status")
    Ctl(store, "").run("unlock", "old")
    assert store.api.Range(key=KEY).kvs[0].value == b'{"semaphore":1,"max":1,"holders":[]}'


@pytest.mark.slow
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
    """One with short times, whose reboot is a line in a file. Without a ctl, no store is named."""

    def __init__(self, folder, ctl, *args, strategy="etcd-lock", bus=NO_BUS, endpoint=None, wrapper=(), **env):
        self.dir = folder
        folder.mkdir(exist_ok=True)
        (folder / "utmp").touch()
        self.log_file = open(folder / "log", "ab")
        store = ["-endpoint", endpoint or ctl.store.url, "-group", ctl.group, "-etcd-api", ctl.api] if ctl else []
        command = [*wrapper, program("locksmithd"), *store, "-state-file", folder / "state", "-utmp-file", folder / "utmp",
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

    def start(*args, folder=tmp_path, ctl=ctl, **kw):
        made.append(Daemon(folder, ctl, *args, **kw))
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


def stays_up(d, words):
    """The daemon logs these words instead of rebooting."""
    until(lambda: words in d.log or "Reboot sent" in d.log or d.process.poll() is not None)
    assert words in d.log and "Reboot sent" not in d.log and not (d.dir / "reboots").exists()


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
def test_a_permit_that_is_withdrawn_frees_the_lock(daemon, ctl, by_files, tmp_path):
    (tmp_path / "needed").touch()
    d = daemon(*by_files, "-permit-command", f"mkdir {tmp_path}/only-once", "-before-command", f"echo drained >>{tmp_path}/reboots")
    until(lambda: "called off" in d.log and "not permitted" in d.log and ctl.holders() == [""])
    assert not (tmp_path / "reboots").exists()


@needs_machine_id
def test_a_window_is_waited_for(daemon, by_files, tmp_path):
    (tmp_path / "needed").touch()
    later = time.strftime("%H:%M", time.localtime(time.time() + 7200))
    d = daemon(*by_files, strategy="reboot", REBOOT_WINDOW_START=later, REBOOT_WINDOW_LENGTH="1h")
    until(lambda: "Waiting for the reboot window" in d.log)
    assert d.state["STATE"] == "reboot-planned" and not (tmp_path / "reboots").exists()


@pytest.mark.slow
@needs_machine_id
def test_best_effort_waits_for_a_store_that_is_named(daemon, ctl, store, by_files, tmp_path):
    ctl.api = "v2"  # v3 would dial for 10 s
    ctl.run("lock", MACHINE)
    store.kill()
    try:
        d = daemon(*by_files, strategy="best-effort")
        until(lambda: "Unlocking old locks failed" in d.log)
    finally:
        store.start()
    until(lambda: ctl.holders() == [""])
    store.kill()
    try:
        (tmp_path / "needed").touch()
        stays_up(d, "Failed to acquire lock")
    finally:
        store.start()
    until(lambda: d.state["STATE"] == "rebooting")
    assert ctl.holders() == [MACHINE + "\n"]


@pytest.mark.slow
@needs_machine_id
@needs_root
@pytest.mark.parametrize("sign", ["none", "unit", "port"])
@one_store
def test_best_effort_takes_no_lock_only_without_a_sign_of_a_store(daemon, by_files, tmp_path, sign):
    """In a network and with systemd directories of its own. The port is one that the daemon inherits, and that never answers."""
    unit = "mkdir -p /run/systemd/system/multi-user.target.wants && touch /run/systemd/system/multi-user.target.wants/stead-etcd.service"
    listen = ("import os, socket, sys; s = socket.create_server(('127.0.0.1', 4001)); s.set_inheritable(True); "
              "os.execv(sys.argv[1], sys.argv[1:])")
    script = f"""ip link set lo up; mount -t tmpfs x /run; [ ! -d /etc/systemd ] || mount -t tmpfs x /etc/systemd
                 {unit if sign == "unit" else ""}
                 exec "$@" """
    (tmp_path / "needed").touch()
    d = daemon(*by_files, ctl=None, strategy="best-effort",
               wrapper=["unshare", "-nm", "sh", "-ec", script, "sh", *([sys.executable, "-c", listen] if sign == "port" else [])])
    if sign == "none":
        until(lambda: d.state.get("STATE") == "rebooting")
        assert "best-effort takes no lock" in d.log
    else:
        stays_up(d, "Failed to acquire lock")


@needs_machine_id
@one_store
def test_a_store_without_a_strategy_is_warned_of(daemon, by_files):
    d = daemon(*by_files, strategy="")
    until(lambda: d.state.get("STATE") == "running")
    assert "takes no lock" in d.log


@pytest.fixture
def screen(tmp_path):
    """Logs a user in, and gives the descriptor from which that user's screen is read."""
    screen, terminal = os.openpty()
    user_process, line = 7, os.ttyname(terminal).removeprefix("/dev/")
    (tmp_path / "utmp").write_bytes(struct.pack("hi32s", user_process, 1, line.encode()).ljust(400, b"\0"))  # the largest a record is
    yield screen
    os.close(screen)
    os.close(terminal)


def window_until(end):
    """The variables of a window that is open, and closes at that time."""
    start = int(time.time()) // 60 * 60
    return dict(TZ="UTC", REBOOT_WINDOW_START=time.strftime("%H:%M", time.gmtime(start)), REBOOT_WINDOW_LENGTH=f"{end - start}s")


@needs_machine_id
def test_who_is_logged_in_is_told_and_given_time(daemon, by_files, screen, tmp_path):
    (tmp_path / "needed").touch()
    d = daemon(*by_files, strategy="reboot")
    until(lambda: "delaying reboot" in d.log)
    shown = b""
    while b"System reboot in 5m0s!" not in shown:
        assert select.select([screen], [], [], PATIENCE_S)[0], shown
        shown += os.read(screen, 4096)
    assert d.state["STATE"] == "reboot-planned" and not (tmp_path / "reboots").exists()


@pytest.mark.slow
@needs_machine_id
@one_store
def test_the_time_for_users_may_outlast_the_window(daemon, by_files, screen, tmp_path):
    (tmp_path / "needed").touch()
    started = time.time()
    d = daemon(*by_files, "-login-delay", "5s", **window_until(int(started) + 4))
    until(lambda: "Reboot sent" in d.log or "Waiting for the reboot window" in d.log)
    if "Reboot sent" not in d.log and time.time() > started + 7 or "delaying reboot" not in d.log:
        pytest.skip("this machine stood still until the window had closed")
    assert (tmp_path / "reboots").exists()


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
def bus_processes():
    """Those of the fixture machine."""
    return []


@pytest.fixture
def machine(tmp_path, bus_processes):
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
        bus_processes += running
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
@one_store
def test_a_shutdown_may_end_the_bus_before_the_daemon(daemon, machine, bus_processes):
    d = daemon("-reboot-sentinel-command", "true", bus=machine)
    until(lambda: d.state.get("STATE") == "rebooting")
    bus_processes[0].kill()
    bus_processes[0].wait()
    with pytest.raises(subprocess.TimeoutExpired):
        d.process.wait(0.3)
    d.process.terminate()
    assert d.process.wait(PATIENCE_S) == 0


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


@needs_machine_id
@pytest.mark.parametrize("who", ["daemon", pytest.param("by hand", marks=needs_root)])
@one_store
def test_a_machine_that_may_be_going_down_keeps_its_ticket(daemon, ctl, machine, tmp_path, who):
    (tmp_path / "asked.busy").touch()
    if who == "daemon":
        assert daemon("-reboot-sentinel-command", "true", bus=machine).process.wait(PATIENCE_S) == 1
    else:
        Ctl(ctl.store, ctl.group, machine).run("reboot", status=1)
    assert ctl.holders() == [MACHINE + "\n"]


@needs_machine_id
@pytest.mark.parametrize("failure", ["logind refuses", "no bus", "reboot-command"])
@one_store
def test_an_unhealthy_machine_keeps_its_ticket_when_its_reboot_fails(daemon, ctl, machine, tmp_path, failure):
    ctl.run("lock", MACHINE)
    (tmp_path / "asked.no").touch()
    d = daemon("-reboot-sentinel-command", "true", "-after-command", "false", *(["-reboot-command", "false"] if failure == "reboot-command" else []),
               bus=NO_BUS if failure == "no bus" else machine)
    assert d.process.wait(PATIENCE_S) == 1
    assert ctl.holders() == [MACHINE + "\n"]


@needs_machine_id
@needs_root
@one_store
@pytest.mark.parametrize("word", [MACHINE, "now"], ids=["own id", "now"])
def test_this_machine_does_not_reboot_in_place_of_another(ctl, machine, tmp_path, word):
    by_hand = Ctl(ctl.store, ctl.group, machine)
    assert '"other" is not its machine-id' in by_hand.run("reboot", "other", status=1)
    assert not (tmp_path / "asked").exists() and ctl.holders() == [""]
    by_hand.run("reboot", word)
    assert (tmp_path / "asked").exists()


@needs_machine_id
@needs_root
def test_reboot_by_hand_needs_a_ticket(ctl, machine, tmp_path):
    by_hand = Ctl(ctl.store, ctl.group, machine)
    ctl.run("lock", "other")
    assert by_hand.run("reboot", status=1) == "Error locking: semaphore is at 0\n"
    store_semaphore(ctl, {"semaphore": 0, "max": 1, "holders": [MACHINE], "tickets": {MACHINE: {"since": 1, "host": "a clone", "boot": "1"}}})
    assert "two machines have the same /etc/machine-id" in by_hand.run("reboot", status=1)
    assert not (tmp_path / "asked").exists() and ctl.holders() == [MACHINE + "\n"]


def test_tickets_in_the_store_can_be_read_by_others(ctl, store):
    ctl.group = "read"
    ctl.run("lock", "a")
    value = json.loads(store.api.Range(key=KEY.replace(b"semaphore", b"groups/read/semaphore")).kvs[0].value)
    assert set(value) == {"semaphore", "max", "holders", "tickets"}


# ---- What changes between taking a ticket and the reboot -------------------------------------------------


class Drain:
    """A before-command that lasts until the test ends it, and an after-command that leaves a file."""

    def __init__(self, folder):
        self.begun, self.ended, self.undone = folder / "begun", folder / "ended", folder / "undone"
        self.flags = ["-before-command", f"touch {self.begun}; timeout {PATIENCE_S} sh -c 'until [ -e {self.ended} ]; do sleep 0.05; done'",
                      "-after-command", f"touch {self.undone}"]


@pytest.fixture
def drain(tmp_path):
    made = Drain(tmp_path)
    yield made
    made.ended.touch()


@pytest.fixture
def draining(daemon, drain, by_files, tmp_path):
    """Starts a daemon, and waits until it has its ticket and runs its before-command."""
    def start(*args, **kw):
        (tmp_path / "needed").touch()
        d = daemon(*by_files, *drain.flags, *args, **kw)
        until(drain.begun.exists)
        return d
    return start


@pytest.fixture(params=["v3", "v2"])
def api(request, ctl):
    ctl.api = request.param


def key_of(ctl):
    return KEY.decode().replace("semaphore", f"groups/{urllib.parse.quote_plus(ctl.group)}/semaphore")


def store_semaphore(ctl, value):
    if ctl.api == "v2":
        V2(ctl.store).set(key_of(ctl), json.dumps(value))
    else:
        ctl.store.api.Put(key=key_of(ctl).encode(), value=json.dumps(value).encode())


def stored_ticket(ctl):
    text = V2(ctl.store).get(key_of(ctl))["value"] if ctl.api == "v2" else ctl.store.api.Range(key=key_of(ctl).encode()).kvs[0].value
    return json.loads(text)["tickets"][MACHINE]


@needs_machine_id
@pytest.mark.parametrize("loss", ["unlock", "ttl"])
def test_a_ticket_that_is_lost_during_the_drain_allows_no_reboot(api, draining, drain, ctl, loss):
    d = draining(*(["-lock-ttl", "2s"] if loss == "ttl" else []))
    if loss == "unlock":
        ctl.run("unlock", MACHINE)
    until(lambda: ctl.holders() == [""])
    ctl.run("lock", "other")
    drain.ended.touch()
    stays_up(d, "semaphore is at 0")
    assert "the ticket was removed" in d.log and drain.undone.exists() and ctl.holders() == ["other\n"]
    ctl.run("unlock", "other")
    until(lambda: d.state["STATE"] == "rebooting")


@needs_machine_id
def test_the_ticket_is_renewed_right_before_the_reboot(api, draining, drain, ctl):
    d = draining("-lock-ttl", "1h")
    before = stored_ticket(ctl)
    drain.ended.touch()
    until(lambda: d.state["STATE"] == "rebooting")
    after = stored_ticket(ctl)
    assert after["lease"] != before["lease"] and after["since"] == before["since"] and ctl.holders() == [MACHINE + "\n"]


@pytest.mark.slow
@needs_machine_id
@pytest.mark.parametrize("most", [1, 0])
def test_a_ticket_that_has_ended_is_taken_again_if_there_is_room(draining, drain, ctl, most):
    d = draining("-lock-ttl", "2s")
    before = stored_ticket(ctl)
    until(lambda: ctl.holders() == [""])
    ctl.run("set-max", str(most))
    drain.ended.touch()
    if most:
        until(lambda: d.state["STATE"] == "rebooting")
        assert stored_ticket(ctl)["lease"] != before["lease"]
    else:
        stays_up(d, "semaphore is at 0")


@needs_machine_id
@pytest.mark.parametrize("change", ["lower max", "release 0.2", "the original"])
def test_a_holder_keeps_its_turn_when_others_write_the_semaphore(api, draining, drain, ctl, change):
    d = draining()
    if change == "lower max":
        ctl.run("set-max", "0")
    else:  # they drop what they do not know
        store_semaphore(ctl, {"semaphore": 0, "max": 1, "holders": [MACHINE], **({"tickets": {MACHINE: {"since": 1}}} if change == "release 0.2" else {})})
    drain.ended.touch()
    until(lambda: d.state["STATE"] == "rebooting")
    assert ctl.holders() == [MACHINE + "\n"] and not drain.undone.exists()


@needs_machine_id
@pytest.mark.parametrize("value", [{"semaphore": 1, "max": 1, "holders": None}, "no semaphore"], ids=["reset", "damaged"])
def test_a_semaphore_that_is_replaced_during_the_drain_allows_no_reboot(api, draining, drain, ctl, tmp_path, value):
    d = draining("-check-command", f"test ! -e {drain.ended}")
    store_semaphore(ctl, value)
    drain.ended.touch()
    stays_up(d, "The reboot is called off")


@needs_machine_id
def test_a_store_that_is_away_after_the_drain_allows_no_reboot(draining, drain, ctl, store):
    ctl.api = "v2"  # v3 would dial for 10 s
    d = draining()
    store.kill()
    try:
        drain.ended.touch()
        stays_up(d, "The reboot is called off")
    finally:
        store.start()
    until(lambda: d.state["STATE"] == "rebooting")
    assert ctl.holders() == [MACHINE + "\n"]


@needs_machine_id
@one_store
def test_a_store_that_refuses_allows_no_reboot(daemon, drain, by_files, tmp_path):
    with Server(args=["--bcrypt-cost", "4"]) as s:
        root = Etcdctl(s.start(), our_etcdctl(), ["--user", "root:secret"])
        for line in "user add root:secret", "user grant-role root root", "user add smith:right", "user grant-role smith root", "auth enable":
            root(*line.split())
        (tmp_path / "needed").touch()
        flags = [*by_files, *drain.flags, "-etcd-username", "smith", "-etcd-password"]
        stays_up(daemon(*flags, "wrong", ctl=Ctl(s, ""), strategy="best-effort", folder=tmp_path / "wrong"), "authentication failed")
        assert not drain.begun.exists()
        d = daemon(*flags, "right", ctl=Ctl(s, ""))
        until(drain.begun.exists)
        root("user", "revoke-role", "smith", "root")
        drain.ended.touch()
        stays_up(d, "permission denied")


@pytest.mark.slow
@needs_machine_id
@one_store
def test_a_window_that_closes_during_the_drain_allows_no_reboot(daemon, drain, by_files, ctl, screen, tmp_path):
    (tmp_path / "needed").touch()
    now = int(time.time())
    d = daemon(*by_files, *drain.flags, "-login-delay", "1s", **window_until(now + 3))
    until(lambda: drain.begun.exists() or "Waiting for the reboot window" in d.log)
    if not drain.begun.exists():
        pytest.skip("this machine stood still until the window had closed")
    until(lambda: time.time() > now + 4.1)
    drain.ended.touch()
    stays_up(d, "Waiting for the reboot window")
    assert "the reboot window has closed" in d.log and drain.undone.exists() and ctl.holders() == [""]
    assert not select.select([screen], [], [], 0)[0], "a reboot was announced after the window had closed"


@needs_machine_id
@one_store
def test_an_old_ticket_is_given_back_while_the_next_window_is_waited_for(daemon, ctl, by_files, tmp_path):
    ctl.run("lock", MACHINE)
    (tmp_path / "needed").touch()
    daemon(*by_files, REBOOT_WINDOW_START=time.strftime("%H:%M", time.localtime(time.time() + 10800)), REBOOT_WINDOW_LENGTH="1h")
    until(lambda: ctl.holders() == [""])


@needs_machine_id
@pytest.mark.parametrize("rebooted", [True, False])
@one_store
def test_after_a_failed_drain_the_ticket_is_kept_until_the_machine_is_healthy(daemon, ctl, by_files, tmp_path, rebooted):
    if rebooted:
        ctl.run("lock", MACHINE)
    (tmp_path / "needed").touch()
    d = daemon(*by_files, "-check-command", f"test ! -e {tmp_path}/drained", "-before-command", f"touch {tmp_path}/drained; false",
               "-after-command", f"test -e {tmp_path}/well")
    stays_up(d, "not ready for a reboot")
    assert ctl.holders() == [MACHINE + "\n"]
    (tmp_path / "well").touch()
    until(lambda: ctl.holders() == [""])


@needs_machine_id
@one_store
def test_a_signal_during_the_drain_keeps_the_ticket(draining, ctl, tmp_path):
    d = draining()
    d.process.terminate()
    assert d.process.wait(PATIENCE_S) == 0
    assert ctl.holders() == [MACHINE + "\n"] and not (tmp_path / "reboots").exists()


@pytest.fixture
def boot(daemon, tmp_path):
    """Starts a daemon with that host name and a new boot id, in a folder of that name."""
    def start(name, host, *args):
        folder = tmp_path / name
        folder.mkdir()
        (folder / "boot_id").write_text(f"{uuid.uuid4()}\n")
        script = f'echo {host} >/proc/sys/kernel/hostname && mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"'
        return daemon("-reboot-sentinel", folder / "needed", "-reboot-command", f"touch {folder}/reboots", *args, folder=folder,
                      wrapper=["unshare", "-mu", "sh", "-c", script, folder / "boot_id"])
    return start


def reboot(d):
    (d.dir / "needed").touch()
    until(lambda: d.state.get("STATE") == "rebooting")


@needs_machine_id
@needs_root
@one_store
def test_a_machine_that_is_renamed_before_its_reboot_knows_its_ticket(boot, ctl):
    reboot(boot("first", "a", "-before-command", "echo b >/proc/sys/kernel/hostname"))
    d = boot("second", "b")
    until(lambda: "Unlock" in d.log)
    assert ctl.holders() == [""]


@needs_machine_id
@needs_root
@one_store
def test_a_machine_that_comes_back_renamed_says_how_to_release_its_ticket(boot, ctl):
    reboot(boot("first", "a"))
    d = boot("second", "b")
    until(lambda: "Unlocking old locks failed" in d.log)
    ctl.run(*re.search("'locksmithctl (.*?)'", d.log)[1].split())
    assert ctl.holders() == [""]
    reboot(d)


@needs_machine_id
@needs_root
@pytest.mark.parametrize("host", ["a", "b"], ids=["same host name", "other host name"])
@one_store
def test_clones_with_one_machine_id_take_turns(boot, ctl, host):
    ctl.run("lock", MACHINE)
    clone = boot("clone", host)
    until(lambda: "Unlocked existing lock" in clone.log)
    reboot(boot("first", "a"))
    (clone.dir / "needed").touch()
    stays_up(clone, "two machines have the same /etc/machine-id")
    assert "locksmithctl unlock" not in clone.log, "the ticket is known to be another machine's"
    if host != "a":
        stays_up(boot("late", "c"), "two machines have the same /etc/machine-id")
        assert ctl.holders() == [MACHINE + "\n"], "a clone that starts does not give back the ticket of another"
    boot("first again", "a")
    until(lambda: clone.state["STATE"] == "rebooting")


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
    (dict(protocol="no"), 400), (dict(group="a b"), 400), (dict(group=""), 400), (dict(id=""), 400), (dict(id="a\0b"), 400), (dict(body="{"), 400), (dict(body="x" * 5000), 413), (dict(path="/v2"), 404)])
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


@needs_machine_id
def test_a_fleetlock_lock_is_confirmed_before_the_reboot(draining, drain, fleet, ctl):
    ctl.group = "fleet.c"
    d = draining("-fleet-lock-url", fleet.url, strategy="fleet-lock")
    ctl.run("unlock", MACHINE)
    ctl.run("lock", "other")
    drain.ended.touch()
    stays_up(d, "semaphore is at 0")


@one_store
def test_requests_at_the_same_time_get_their_own_responses(fleet, ctl):
    assert fleet("/v1/pre-reboot", "fleet.full", "other")[0] == 200
    groups = ["fleet.full", "fleet.free"] * 500
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda group: fleet("/v1/pre-reboot", group), groups))
    assert answers == [(500, {"kind": "failed_lock", "value": "semaphore is at 0"}), (200, None)] * 500


@pytest.fixture
def front():
    """Starts a web server whose answer(path) gives the status and body. Every response names /login as its location."""
    servers = []

    def start(answer):
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                status, body = answer(self.path)
                if status:
                    self.send_response(status)
                    self.send_header("Location", "/login")
                    self.send_header("Content-Length", str(len(body) + (body == b"cut")))
                    self.end_headers()
                    self.wfile.write(body)

            def log_message(self, *args):
                pass
        servers.append(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=servers[-1].serve_forever, args=[0.01], daemon=True).start()
        return f"http://smith:hush@127.0.0.1:{servers[-1].server_port}"
    yield start
    for server in servers:
        server.shutdown()
        server.server_close()


@needs_machine_id
@one_store
@pytest.mark.parametrize("status,body,words", [
    *((status, b"", "redirects are not followed") for status in (301, 302, 303, 307, 308)),
    *((status, b"", f"answers {status}") for status in (202, 204, 401, 404, 423, 503)), (500, b"{", "answers 500"),
    (200, b"\xef\xbb\xbf\r\n<!DOCTYPE html><title>Log in</title>", "a web page"), (200, b"cut", "Failed to acquire"), (None, b"", "Failed to acquire"),
    (200, b"", None), (200, b"obtained reboot lease", None), (200, b'{"kind":"success","value":"reserved"}', None)])
def test_only_a_fleetlock_servers_200_is_a_lock(daemon, front, by_files, tmp_path, status, body, words):
    (tmp_path / "needed").touch()
    d = daemon(*by_files, "-fleet-lock-url", front(lambda path: (200, b"") if path == "/login" else (status, body)), strategy="fleet-lock")
    if words:
        stays_up(d, words)
    else:
        until(lambda: d.state.get("STATE") == "rebooting")
    assert "hush" not in d.log


@needs_machine_id
@pytest.mark.parametrize("request_number", [1, 2], ids=["taken", "confirmed"])
@one_store
def test_a_signal_while_the_lock_is_asked_for_allows_no_reboot(daemon, front, machine, tmp_path, request_number):
    paths = []

    def answer(path):
        paths.append(path)
        if len(paths) == request_number:
            d.process.terminate()
        return 200, b""
    d = daemon("-reboot-sentinel", tmp_path / "needed", "-retry-interval", "1h", "-fleet-lock-url", front(answer), strategy="fleet-lock", bus=machine)
    (tmp_path / "needed").touch()
    until(lambda: d.process.poll() is not None or "Reboot sent" in d.log)
    assert not (tmp_path / "asked").exists() and d.process.poll() == 0 and paths == ["/v1/pre-reboot"] * request_number


@needs_machine_id
@one_store
def test_a_lock_whose_response_was_lost_is_given_back_while_the_machine_is_not_ready(daemon, front, by_files, tmp_path):
    paths = []

    def answer(path):
        paths.append(path)
        if path == "/v1/steady-state":
            return 200, b""
        (tmp_path / "busy").touch()
        return 504, b""
    d = daemon(*by_files, "-check-command", f"test ! -e {tmp_path}/busy", "-fleet-lock-url", front(answer), strategy="fleet-lock")
    until(lambda: "Unlocked existing lock" in d.log)
    (tmp_path / "needed").touch()
    until(lambda: paths == ["/v1/steady-state", "/v1/pre-reboot", "/v1/steady-state"])
