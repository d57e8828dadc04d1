"""Mutable pods: what their apps cannot reach, and what crashes, races and a full disk leave of them."""
import concurrent.futures
import os
import shutil

import pytest

import test_app
from harness.engine import engine_binary, probe_binary
from harness.mounts import full_disk, small_disk
from harness.pods import WAITS
from harness.reach import need_others_reach
from harness.rkt import TIMEOUT_S
from harness.wait import until
from test_escape import ATTEMPTS

Sandbox, new_pod, pod = test_app.Sandbox, test_app.new_pod, test_app.pod
FAILING = os.environ.get("RKT_STAGE1_FAILING", engine_binary() + "-failing")
PROBE = f"--mnt-volume=name=probe,kind=host,source={probe_binary()},target=/bin/probe,readOnly=true"
NO_FILTER = "--seccomp=mode=retain,@appc.io/all"
TRACER = "--caps-retain=CAP_SYS_PTRACE,CAP_DAC_OVERRIDE"
needs_probe = pytest.mark.skipif(not os.path.exists(probe_binary()), reason="rkt-probe is not built")


@needs_probe
@pytest.mark.parametrize("flag", ["--pid=pod", "--pid1", "--pid=app", "--masked-paths=/etc"])
def test_root_in_an_added_app_cannot(pod, flag):
    """With --pid1 the first process is the app itself, and so it is with its owner's privileges."""
    if flag == "--pid=app":
        flag += ":" + pod.start(WAITS, "--pid1")
    results = dict(line.split(" ", 1) for line in pod.run("probe; true", PROBE, NO_FILTER, flag).splitlines())
    own = {name for name in ATTEMPTS if "init" in name or name == "pidfd-getfd"} if flag.startswith(("--pid1", "--pid=app")) else set()
    assert sorted(results) == sorted(ATTEMPTS) and {name for name in results if results[name] == "YES"} <= own - {"write-init-exe"}


def test_each_list_of_paths_replaces_only_its_own_default(pod):
    script = "grep -c ' /proc/sys proc ro' /proc/mounts; grep -c ' /sys/firmware ' /proc/mounts"
    assert [pod.run(script, flag).split() for flag in ("--masked-paths=/etc", "--read-only-paths=/etc")] == [["1", "0"], ["0", "1"]]


@pytest.mark.parametrize("flag", ["--pid=pod", "--pid1", "--pid=host"])
def test_an_app_has_no_descriptor_but_its_streams(pod, flag):
    other = pod.start(WAITS, "--stdin=stream")
    app = pod.start("exec sleep 1000", flag)
    assert sorted(os.listdir(f"/proc/{pod.pid(app)}/fd")) == ["0", "1", "2"] and pod.status(other)["state"] == "running"


def test_the_supervisor_cannot_be_made_to_change_the_namespaces_that_apps_join(pod):
    assert pod.run("grep Seccomp: /proc/1/status; ls /proc/1/fd", TRACER).split() == ["Seccomp:", "2", "0"]


@needs_probe
def test_who_may_trace_takes_over_no_app_that_is_added(pod):
    hunter = pod.start("exec probe hunt", PROBE, TRACER, NO_FILTER)
    until(lambda: "up" in pod.log(hunter))
    pod.start("exec sleep 1000", PROBE, TRACER, NO_FILTER)
    until(lambda: "caught" in pod.log(hunter))
    assert set(pod.log(hunter).splitlines()) == {"up", "caught:"}


def test_a_pre_start_handler_finds_no_process_with_more_privileges(pod):
    handlers = [{"name": "pre-start", "exec": ["/bin/sh", "-c", "grep -h CapPrm /proc/[0-9]*/status"]}]
    words = pod.run("echo app", "--pid1", TRACER, section={"eventHandlers": handlers}).split()
    assert set(words[:-1]) == {"CapPrm:", "0000000000080002"} and words[-1] == "app"


def test_an_app_is_not_running_before_its_program_is_executed(rkt, pod):
    """Until then its process has all privileges, and no other app may join its PID namespace."""
    app = pod.add("true", "--pid1", "--exec=/missing")
    pod("start", app, status=254)
    assert not pod.status(app).get("started_at")


@pytest.mark.parametrize("flag, names", [("--pid1", ["pre-start"]), ("--pid=host", ["pre-start", "post-stop"])])
def test_a_start_fails_if_the_app_is_killed_before_its_program_is_executed(rkt, pod, flag, names):
    app = pod.add("true", flag, section={"eventHandlers": [{"name": name, "exec": ["/bin/sh", "-c", WAITS]} for name in names]})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        start = pool.submit(pod, "start", app, status=254)
        until(lambda: "up" in pod.log(app))
        pod("stop", app, "--timeout=0")
        assert "before its program was executed" in start.result().err
    assert not pod.status(app).get("started_at")


def test_an_app_that_could_never_start_is_not_added(rkt, new_pod):
    need_others_reach(rkt.dir)
    pod, after = new_pod("--private-users"), {"eventHandlers": [{"name": "post-stop", "exec": ["/bin/true"]}]}
    for flag, section, reason in [("--pid1", after, "post-stop"), ("--pid=pod", after, "needs --pid=host"), ("--pid=host", None, "--private-users"),
                                  ("--mnt-volume=name=v,kind=empty,target=/", None, "/"), ("--mnt-volume=name=v,kind=empty,target=/proc/a", None, "/proc")]:
        assert reason in pod.add("true", flag, section=section, status=254)
    assert not list(rkt.folder(pod.uuid).glob("appsinfo/*"))


def test_a_state_that_cannot_be_read_is_an_error(rkt, pod):
    app = pod.start(WAITS)
    (rkt.folder(pod.uuid) / "name").mkdir()
    assert "Is a directory" in rkt("status", "db", status=254).err and "Is a directory" in rkt("list").err
    (rkt.folder(pod.uuid) / "name").rename(rkt.folder(pod.uuid) / f"stage1/rootfs/rkt/status/{app}")
    assert "Is a directory" in pod("status", app, status=1).err and "Is a directory" in rkt("status", pod.uuid, status=254).err
    (rkt.folder(pod.uuid) / f"stage1/rootfs/rkt/status/{app}").rmdir()


def test_a_command_that_runs_as_the_app_has_its_oom_score(rkt, pod):
    pod.start(WAITS, "--oom-score-adj=998")
    assert rkt("app", "exec", "--as-app", pod.uuid, "/bin/sh", "-c", "cat /proc/self/oom_score_adj").out == "998\n"


def test_a_log_that_nobody_reads_holds_up_nothing(rkt, pod):
    os.mkfifo(rkt.dir / "fifo")
    assert "open the log" in pod("start", pod.add("true", f"--log-path={rkt.dir}/fifo"), status=254).err


@pytest.fixture
def failing(rkt):
    """rkt gets the stage1 that dies at the step in RKT_FAIL_AT."""
    if not os.path.exists(FAILING):
        pytest.skip("rkt-stage1-failing is not built")
    programs = rkt.dir / "bin"
    programs.mkdir()
    for source, name in (rkt.binary, "rkt"), (rkt.binary + "-full", "rkt-full"), (FAILING, "rkt-stage1"):
        shutil.copy(source, programs / name)
    rkt.binary = str(programs / "rkt")


@pytest.mark.slow
@pytest.mark.parametrize("role", ["parent", "supervisor"])
def test_a_sandbox_that_is_killed_at_any_step_leaves_nothing(rkt, failing, role):
    for step in range(1, 1000):
        process = rkt.start("app", "sandbox", "--net=none", env=os.environ | {"RKT_FAIL_AT": f"{role}:{step}"})
        until(lambda: process.poll() is not None or any(path.read_text() for path in rkt.data.glob("pods/run/*/pid")))
        uuid, = (path.name for path in rkt.data.glob("pods/run/*"))
        rkt.uuids.add(uuid)
        process.terminate()
        status = process.wait(TIMEOUT_S)
        rkt("status", "--wait", uuid)
        rkt("rm", uuid)
        if status == 0:
            break
    assert 3 < step < 999


@pytest.mark.slow
@pytest.mark.parametrize("role, flag", [("monitor", "--pid=pod"), ("monitor", "--pid=host"), ("app", "--pid=pod"), ("app", "--pid1")])
def test_a_start_that_is_killed_at_any_step_leaves_only_an_exit_code(rkt, failing, new_pod, monkeypatch, role, flag):
    """A process 1 cannot kill itself, so its failpoint ends it with SIGILL."""
    for step in range(1, 1000):
        monkeypatch.setenv("RKT_FAIL_AT", f"{role}:{step}")
        pod = new_pod()
        monkeypatch.delenv("RKT_FAIL_AT")
        app = pod.add("exit 3", flag, "--memory=64Mi")
        started = pod("start", app, status=None).status == 0
        code = pod.exited(app)["exit_code"]
        assert role == "monitor" or started == (code == 3), step
        assert code in (3, 132, 137, 255) and not [group for group in rkt.left_cgroups() if app in group.split(pod.uuid)[-1]], step
        pod("rm", app)
        assert pod.end() == 0
        if code == 3:
            break
    assert step > 3


@pytest.mark.slow
def test_start_stop_and_rm_race_with_each_other_and_with_the_pods_end(rkt, pod):
    apps = [pod.add("exec sleep 1000", flag) for flag in ("--pid=pod", "--pid1", "--pid=host") * 2]
    steps = [(verb, app, *flags) for app in apps for verb, *flags in [["start"], ["stop", "--timeout=0"]] * 3 + [["rm", "--timeout=0"], ["start"]]]
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        results = [pool.submit(pod, *step, status=None) for step in steps]
        results[len(steps) * 2 // 3].result()
        assert pod.end("--timeout=0") == 0
    for step, result in zip(steps, (r.result() for r in results)):
        assert result.status == 0 or any(text in result.err for text in ("running", "cannot find app", "stopping", "join the pod", "copy the pod's", "ended before")), (step, result)
    assert rkt("app", "list", "--no-legend", pod.uuid).out == ""
    assert not [path for app in apps for path in rkt.folder(pod.uuid).rglob(f"{app}*")]


def test_on_a_full_disk_an_app_exits_and_is_removed(rkt):
    with small_disk(rkt.data):
        pod = Sandbox(rkt)
        app, later = pod.start("head -c 99999 /dev/zero > /file; trap 'exit 5' TERM; " + WAITS), pod.add("true")
        with full_disk(rkt.data):
            assert "No space" in pod("start", later, status=254).err
            pod("stop", app)
            assert pod.status(app).get("exit_code") == 5
            pod("rm", app)
        pod("start", later)
        assert pod.end() == 0
        rkt("rm", pod.uuid)
