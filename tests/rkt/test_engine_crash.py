"""kill -9 at every step of a pod's start and end: after `gc` nothing is left of it but its folder.

A build of the engine counts its steps and dies at the one asked for (src/rkt/engine/failpoint.h)."""
import fcntl
import os
import pathlib
import select
import signal
import time

import pytest

from harness.engine import CGROUPS, Pods, app, engine_binary, isolator, why_not
from harness.mounts import mount_points
from harness.wait import until

FAILING = os.environ.get("RKT_STAGE1_FAILING", engine_binary() + "-failing")
pytestmark = [pytest.mark.skipif(why_not() is not None, reason=str(why_not())),
              pytest.mark.skipif(not os.path.exists(FAILING), reason="rkt-stage1-failing is not built")]

STEPS_MAX = 1000  # far more than there are


@pytest.fixture(scope="module")
def pods():
    with Pods() as p:
        yield p


def left_over(pod):
    """What a pod could leave behind outside its folder."""
    mounts = pathlib.Path("/proc/self/mountinfo").read_text()
    found = [line for line in mounts.splitlines() if pod.uuid in line]
    found += list(CGROUPS.glob(f"*/rkt/{pod.uuid}.*")) + list(CGROUPS.glob(f"rkt/{pod.uuid}.*"))
    for proc in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if "rkt-marker-" + pod.uuid in (proc / "cmdline").read_text():
                found.append(proc)
        except (FileNotFoundError, ProcessLookupError):
            pass
    return found


def is_locked(pod):
    fd = os.open(pod.dir, os.O_RDONLY)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return False
    except BlockingIOError:
        return True
    finally:
        os.close(fd)


def await_end(pod):
    """The pod's processes follow their parent, which takes the kernel a moment."""
    until(lambda: not is_locked(pod), pause=0.002)


def make(pods):
    limits = [isolator("resource/memory", limit="50M"), isolator("resource/cpu", limit="500m")]
    pod = pods.make(app(["true"], isolators=limits), app(["true"], "two"))
    pod.marker = "rkt-marker-" + pod.uuid
    for a in pod.dir.glob("pod"):
        a.write_text(a.read_text().replace('["true"]', f'["sh", "-c", "sleep 0.01; : {pod.marker}"]'))
    return pod


@pytest.mark.parametrize("role", ["parent", "supervisor", "app"])
def test_killed_at_every_step(pods, role):
    steps = 0
    for step in range(1, STEPS_MAX):
        pod = make(pods)
        result = pod.run(env=os.environ | {"RKT_FAIL_AT": f"{role}:{step}"}, program=FAILING)
        await_end(pod)
        assert pod.gc().returncode == 0
        assert left_over(pod) == [], f"{role} killed at step {step}"
        if result.returncode == 0:
            break
        steps += 1
    assert steps >= {"parent": 25, "supervisor": 30, "app": 3}[role]  # version 2 has fewer control groups to make
    assert step < STEPS_MAX - 1


@pytest.mark.parametrize("role", ["parent", "supervisor", "app"])
@pytest.mark.parametrize("words", [["run"], ["run", "--private-users=200000:65536"], ["fly"]], ids=["default", "users", "fly"])
def test_killed_at_every_step_with_a_copied_root_and_nested_volumes(pods, words, role):
    source = pods.data / "volume"
    (source / "inner").mkdir(parents=True, exist_ok=True)
    volumes = [{"name": "v", "kind": "host", "source": str(source)}]
    mounts = [{"volume": "v", "path": path} for path in ("/v", "/v/inner")]
    before = mount_points()
    for step in range(1, STEPS_MAX):
        pod = pods.make(app(["/bin/true"], mounts=mounts), volumes=volumes)
        programs = pod.dir / "stage1/rootfs/opt/stage2/app/rootfs/bin"
        programs.mkdir(parents=True)
        os.link(pods.data / "cas/tree/busybox/rootfs/bin/busybox", programs / "true")
        result = pod.finish(pod.call(*words, pod.uuid, env=os.environ | {"RKT_FAIL_AT": f"{role}:{step}"}, program=FAILING))
        await_end(pod)
        assert mount_points() == before, f"{role} killed at step {step}"
        assert pod.gc().returncode == 0 and pod.cgroups() == []
        if result.returncode == 0:
            break
    assert 3 < step < STEPS_MAX - 1, result.stderr


def test_killed_at_any_moment(pods):
    for ms in range(0, 20):
        pod = make(pods)
        process = pod.call("run", pod.uuid)
        time.sleep(ms / 2000)
        process.send_signal(signal.SIGKILL)
        pod.finish(process)
        await_end(pod)
        assert pod.gc().returncode == 0
        assert left_over(pod) == []


@pytest.mark.parametrize("user, handler", [("0", None), ("33", None), ("0", "pre-start"), ("0", "post-stop"), ("33", "post-stop")])
def test_an_app_of_fly_ends_with_its_killed_engine(pods, user, handler):
    """It has no PID namespace that would end it."""
    waits = ["sh", "-c", "echo $$; echo up; exec sleep 100"]
    handlers = [{"name": handler, "exec": waits}] if handler else []
    pod = pods.make(app(waits, user=user, eventHandlers=handlers))
    process = pod.call("fly", pod.uuid)
    pod.await_log("up")
    pidfd = os.pidfd_open(int(pod.log()[0]))
    process.kill()
    ended = select.select([pidfd], [], [], 10)[0]
    if not ended:
        signal.pidfd_send_signal(pidfd, signal.SIGKILL)
    os.close(pidfd)
    pod.finish(process)
    assert ended


def test_no_command_begins_when_who_enters_was_killed(pods):
    pod = pods.make(["sh", "-c", "echo up; sleep 1000"])
    process = pod.start()
    ours, theirs = os.pipe()  # open until all that `enter` started have ended, or let the command go
    entered = pod.enter("sleep", "2000", env=os.environ | {"RKT_FAIL_AT": "enter:1"}, program=FAILING,
                        pass_fds=[theirs])
    os.close(theirs)
    assert os.read(ours, 1) == b""
    os.close(ours)
    shown = pod.enter("ps").stdout
    pod.stop("--force")
    pod.finish(process)
    assert entered.returncode == -signal.SIGKILL
    assert "sleep 1000" in shown and "sleep 2000" not in shown


@pytest.mark.slow
def test_a_killed_supervisor_is_told(pods):
    pod = pods.make(["sh", "-c", "echo up; sleep 1000"])
    process = pod.start()
    os.kill(int((pod.dir / "pid").read_text()), signal.SIGKILL)
    assert pod.finish(process).returncode == 128 + signal.SIGKILL
    assert left_over(pod) == []
