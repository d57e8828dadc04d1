"""A pod as a service: what a service manager is told (sd_notify(3)), and who tells it."""
import os
import socket
import struct
import time

import pytest

from harness.images import aci
from harness.notify import fill_queue
from harness.pods import WAITS, Pods
from harness.rkt import BUSYBOX, IN_VMS, TIMEOUT_S, children

RUN = ["/bin/busybox"]


class Manager:
    """The socket that systemd gives to a unit with Type=notify."""

    def __init__(self, path):
        self.env = {"NOTIFY_SOCKET": str(path)}
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self.socket.bind(str(path))

    def told(self, timeout):
        """A text and the number of who sent it; None when there comes nothing."""
        self.socket.settimeout(timeout)
        try:
            text, more, _, _ = self.socket.recvmsg(4096, 64)
        except (TimeoutError, BlockingIOError):
            return None
        return text.decode(), struct.unpack("iII", more[0][2])[0]


@pytest.fixture
def manager(rkt):
    m = Manager(rkt.dir / "notify")
    yield m
    m.socket.close()


@pytest.mark.parametrize("handlers", [[], [{"name": "pre-start", "exec": ["/bin/busybox", "sleep", "0.5"]}],
                                      [{"name": "post-stop", "exec": ["/bin/busybox", "true"]}]])
def test_a_pod_is_ready_when_all_its_apps_run(rkt, manager, handlers):
    apps = {"one": {"exec": [*RUN, "sleep", "100"]}, "two": {"exec": [*RUN, "sleep", "100"], "eventHandlers": handlers}}
    uuid = rkt.pod(**apps)
    process = rkt.start("run-prepared", "--net=none", uuid, env={**os.environ, **manager.env})
    assert manager.told(TIMEOUT_S) == ("READY=1", process.pid)
    if IN_VMS:
        assert rkt("enter", "--app=two", uuid, *RUN, "ps").out.count("sleep 100") >= 2
    else:
        running = (rkt.folder(uuid) / "stage1/rootfs/rkt/status/two-started").read_text()
        children = open(f"/proc/{running}/task/{running}/children").read().split()
        assert "busybox" in [open(f"/proc/{pid}/comm").read().strip() for pid in (running, *children)]
    process.terminate()
    process.wait(20)
    assert manager.told(0) == ("STOPPING=1", process.pid)
    assert manager.told(0) is None


def test_a_pod_with_an_app_that_cannot_run_is_never_ready(rkt, manager):
    for bad in ({"exec": ["/none"]}, {"exec": RUN, "workingDirectory": "/bin/busybox"},
                {"exec": RUN, "eventHandlers": [{"name": "pre-start", "exec": ["/bin/busybox", "false"]}]}):
        rkt("run-prepared", "--net=none", rkt.pod(good=[*RUN, "sleep", "100"], bad=bad), env=manager.env, status=None)
        assert manager.told(0) is None


def test_run_tells_too_and_apps_do_not_learn_whom(rkt, manager):
    path = rkt.dir / "it.aci"
    path.write_bytes(aci("example.com/it", {"bin": None, "bin/busybox": open(BUSYBOX, "rb").read()},
                         app={"exec": [*RUN, "env"], "user": "0", "group": "0"}))
    out = rkt("--insecure-options=image", "run", "--net=none", "--inherit-env", path,
              env={**manager.env, "WATCHDOG_USEC": "1", "SEEN": "yes"}).out
    assert "SEEN=yes" in out and "NOTIFY_SOCKET" not in out and "WATCHDOG" not in out
    assert manager.told(5)[0] == "READY=1"


def test_an_app_says_from_within_that_it_is_ready(rkt, manager):
    """Of busybox's tools only logger sends a datagram, and only to /dev/log."""
    pods = Pods(rkt)
    script = "ln -s $NOTIFY_SOCKET /dev/log; trap \"logger '\nREADY=1'\" USR1; " + WAITS
    pod = pods.start(*pods.app(script, "--annotation=appc.io/executor/supports-systemd-notify=true"), env={**os.environ, **manager.env})
    assert manager.told(0) is None
    rkt("kill", "-USR1", pod.uuid)
    assert manager.told(TIMEOUT_S) == ("READY=1", pod.process.pid)
    pod.process.terminate()
    assert pod.end().status == 0


@pytest.mark.not_in_vm(reason="the host cannot reach the sockets of its apps")
@pytest.mark.parametrize("flags", [[], ["--private-users"]])
def test_apps_that_say_when_they_are_ready_are_waited_for(rkt, manager, flags):
    notifies = "appc.io/executor/supports-systemd-notify"
    script = "[ -w $NOTIFY_SOCKET ] && echo $AC_APP_NAME $NOTIFY_SOCKET && exec busybox sleep 1000"
    for name, notes in (("one", [{"name": notifies, "value": "true"}]), ("two", [])):
        (rkt.dir / f"{name}.aci").write_bytes(aci(
            f"example.com/{name}", {"bin": None, "bin/busybox": open(BUSYBOX, "rb").read()}, pack="", annotations=notes,
            app={"exec": [*RUN, "sh", "-c", script], "user": "7", "group": "7"}))
    process = rkt.start("--insecure-options=image", "run", "--net=none", *flags, rkt.dir / "one.aci", rkt.dir / "two.aci",
                        f"--annotation={notifies}=true", env={**os.environ, **manager.env})
    sockets = dict(process.stdout.readline().split()[-2:] for _ in range(2))

    def say(app, text):
        """As the app would, and with sd_notify_barrier(3) behind it: returns when rkt has read it."""
        pid = children(process.pid)[0]
        ours, theirs = socket.socketpair()
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s, ours:
            s.connect(f"/proc/{pid}/root{sockets[app]}")
            s.send(text)
            with theirs:
                socket.send_fds(s, [b"BARRIER=1"], [theirs.fileno()])
            ours.settimeout(60)
            assert ours.recv(1) == b""

    for app, text in (("one", b"READY=1"), ("one", b"READY=1"), ("two", b""), ("two", b"x" * 9000),
                      ("two", b"STATUS=READY=1\nREADY=10\nMAINPID=1")):
        say(app, text)
        assert manager.told(0) is None
    say("two", b"STATUS=up\nREADY=1\n")
    assert manager.told(60) == ("READY=1", process.pid)
    say("two", b"READY=1")
    assert manager.told(0) is None
    process.terminate()
    assert process.wait(60) == 0


def test_a_busy_manager_is_told_once_it_has_room(rkt, manager):
    queued = fill_queue(manager.env["NOTIFY_SOCKET"])
    uuid = rkt.pod(one=[*RUN, "sleep", "100"])
    process = rkt.start("run-prepared", "--net=none", uuid, env={**os.environ, **manager.env})
    rkt("status", "--wait-ready", uuid)
    time.sleep(1)
    assert [manager.told(TIMEOUT_S) for _ in range(queued + 1)][-1] == ("READY=1", process.pid)
    process.terminate()
    process.wait(20)


def test_who_cannot_be_told_is_named(rkt):
    result = rkt("run-prepared", "--net=none", rkt.pod(one=[*RUN, "true"]), env={"NOTIFY_SOCKET": "/none/there"})
    assert 'cannot tell "/none/there" that the pod runs: No such file or directory' in result.err
