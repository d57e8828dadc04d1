"""Signals to a pod and its apps, the time limit for stopping, the app as process 1, and why an app was killed."""
import os
import pathlib
import signal

import pytest

from harness.pods import WAITS, Pods
from harness.reach import need_others_reach
from harness.wait import until

DEAF = f"trap 'echo told' TERM; {WAITS}"  # It does not end at its stop signal.
POST_STOP = [{"name": "post-stop", "exec": ["/bin/sh", "-c", "echo after"]}]


@pytest.fixture
def pods(rkt):
    return Pods(rkt)


def reports(*numbers, word=""):
    return "".join(f"trap 'echo {word}{int(n)}' {int(n)}; " for n in numbers) + WAITS


def stopped(rkt, pod, *flags):
    rkt("stop", *flags, pod.uuid)
    return pod.end()


# ---- signals -------------------------------------------------------------------------------------

@pytest.mark.parametrize("flags, section", [([], {}), (["--pid1"], {}), (["--user=33"], {"eventHandlers": POST_STOP})])
def test_signals_to_rkt_reach_the_app(rkt, pods, flags, section):
    numbers = [signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM, signal.SIGWINCH, signal.SIGPWR, signal.SIGRTMIN + 3]
    pod = pods.start(*pods.app("trap exit TERM; " + reports(*numbers), *flags, **section))
    for number in numbers:
        pod.process.send_signal(number)
        assert pod.line() == str(int(number))
    assert stopped(rkt, pod).out.count("after") == len(section)


@pytest.mark.parametrize("number, status", [(signal.SIGTERM, 0), (signal.SIGINT, 143), (signal.SIGHUP, 143)])
def test_signals_that_stop_a_pod(pods, number, status):
    pod = pods.start(*pods.app(WAITS), wrapper=["env", "--default-signal=HUP"])
    pod.process.send_signal(number)
    assert pod.end().status == status


def test_a_pod_under_nohup_outlives_its_terminal(rkt, pods):
    pod = pods.start(*pods.app(reports(1, 10, 15)), wrapper=["nohup"])
    pod.process.send_signal(signal.SIGHUP)
    for _ in range(2):  # A signal with a lower number would have come first.
        pod.process.send_signal(signal.SIGUSR1)
        assert pod.line() == "10"
    stopped(rkt, pod, "--force")


def test_kill_sends_any_signal_to_one_app_or_all(rkt, pods):
    pod = pods.start(*pods.app(reports(1, 15, word="a"), "--name=a"), *pods.app(reports(1, 15, word="b"), "--name=b"), apps=2)
    assert rkt("kill", "-s", "HUP", pod.uuid).out == f'"{pod.uuid}"\n'
    assert {pod.line(), pod.line()} == {"a1", "b1"}
    rkt("kill", "--signal=15", "--app=b", pod.uuid)
    assert pod.line() == "b15"

    def paused():
        """The apps of which a process is stopped."""
        script = "for p in $(grep -l '^State:.T' /proc/[0-9]*/status); do grep -o 'echo .1' ${p%/*}/cmdline; done; true"
        return {line[-2] for line in rkt("enter", "--app=b", pod.uuid, "/bin/sh", "-c", script).out.splitlines()}
    rkt("kill", "-s", "sigstop", "--app=a", pod.uuid)
    until(lambda: paused() == {"a"})
    rkt("kill", "-s", "CONT", pod.uuid)
    until(lambda: not paused())
    assert 'no running app "c"' in rkt("kill", "--app=c", pod.uuid, status=254).err
    assert "expected a signal" in rkt("kill", "-s", "HUPP", pod.uuid, status=254).err
    rkt("kill", pod.uuid)
    assert pod.end().status == 137
    assert "reason" not in rkt("status", pod.uuid).out
    assert "is not running" in rkt("kill", pod.uuid, status=254).err


def test_kill_takes_a_signal_as_kill_of_the_shell_does(rkt, pods):
    pod = pods.start(*pods.app(reports(1, 15)))
    for flag, number in (("-HUP", "1"), ("-15", "15"), ("-SIGhup", "1"), ("-sTERM", "15")):
        rkt("kill", flag, pod.uuid)
        assert pod.line() == number
    assert "unknown flag" in rkt("kill", "-HUPP", pod.uuid, status=254).err
    rkt("kill", pod.uuid, "-9")
    assert pod.end().status == 137


def test_a_member_of_the_group_is_told_that_only_root_stops_pods(rkt, pods):
    need_others_reach(rkt.binary)
    rkt.data.rmdir()
    rkt.dir.chmod(0o755)
    pod = pods.start(*pods.app(WAITS))
    member = {"user": 65534, "group": (rkt.data / "pods").stat().st_gid, "extra_groups": [], "cwd": "/"}
    assert "only root can stop a pod" in rkt("stop", pod.uuid, status=254, **member).err
    stopped(rkt, pod)
    assert "already stopped" in rkt("stop", pod.uuid, **member).err


def test_what_the_caller_ignores_blocks_or_masks_stays_outside(pods):
    spoil = ["env", "--ignore-signal=CHLD,PIPE,USR1,TERM", "--block-signal=USR2,CHLD"]
    script = "umask; stat -c %a /etc/hosts /etc/hostname /etc/resolv.conf /etc /v; exec grep -E 'SigBlk|SigIgn' /proc/self/status"
    words = ["--dns=192.0.2.53", "--volume=v,kind=empty", *pods.app(script, "--user=33", "--mount=volume=v,target=/v")]
    usual = pods.run(*words).out
    assert usual.split()[:6] == ["0022", "644", "644", "644", "755", "755"]
    assert pods.run(*words, umask=0o077, wrapper=spoil).out == usual


# ---- stopping ------------------------------------------------------------------------------------

@pytest.mark.parametrize("flags, config, stop", [(["--stop-timeout=10ms"], {"StopTimeout": 3600}, []), ([], {"StopTimeout": 0}, []),
                                                 (["--stop-timeout=-1"], {}, ["--timeout=0"])])
def test_an_app_that_does_not_stop_in_time_is_killed(rkt, pods, flags, config, stop):
    pod = pods.start(*pods.docker_app(DEAF, "--name=a", *flags, **config))
    result = stopped(rkt, pod, *stop)
    assert result.status == 137 and 'app "a" was killed because it did not stop in time' in result.err
    assert "app-a=137\nreason-a=stop-timeout\n" in rkt("status", pod.uuid).out


@pytest.mark.parametrize("flags, section", [([], {}), (["--pid1"], {}), ([], {"eventHandlers": POST_STOP})])
def test_a_paused_app_gets_its_stop_signal(rkt, pods, flags, section):
    pod = pods.start(*pods.app(f"trap 'echo told; exit' TERM; {WAITS}", "--stop-timeout=50s", *flags, **section))
    rkt("kill", "-s", "STOP", pod.uuid)
    assert "told" in stopped(rkt, pod).out


def test_a_pod_whose_supervisor_is_frozen_can_be_stopped(rkt, pods):
    """stead drill freezes all processes of a pod, and a reboot waits for the pod without a time limit."""
    pod = pods.start(*pods.app(f"trap 'echo told; exit' TERM; {WAITS}", "--stop-timeout=50s"))
    status = dict(line.split("=", 1) for line in rkt("status", pod.uuid).out.splitlines())
    rkt("kill", "-s", "STOP", pod.uuid)
    os.kill(int(status["pid"]), signal.SIGSTOP)
    assert "told" in stopped(rkt, pod).out


def test_each_app_has_its_own_time_and_stop_can_change_it(rkt, pods):
    pod = pods.start(*pods.app(DEAF, "--name=a", "--stop-timeout=0"), *pods.app(reports(2, 10), "--name=b", "--stop-timeout=1h",
                                                                                "--stop-signal=INT"), apps=2)
    rkt("stop", pod.uuid)
    until(lambda: rkt("status", "--format=json", pod.uuid).json["apps"][0].get("reason") == "stop-timeout")
    rkt("stop", "-t", "2h", pod.uuid)  # Without a time, asking again would kill the pod.
    rkt("kill", "-s", "USR1", pod.uuid)
    lines = set()
    while not {"2", "10"} <= lines:
        lines.add(pod.line())
        assert "" not in lines, "the pod has ended"
    assert 'app "b" was killed' in stopped(rkt, pod, "-t", "0").err


def test_stop_gives_an_app_longer_than_it_has(rkt, pods):
    pod = pods.start(*pods.app(f"trap 'sleep 0.1; echo saved; exit 0' TERM; {WAITS}", "--stop-timeout=0"))
    result = stopped(rkt, pod, "--timeout=-1")
    assert (result.status, result.out) == (0, "saved\n")


@pytest.mark.slow
def test_an_images_stop_timeout_outlasts_the_default(rkt, pods):
    pod = pods.start(*pods.docker_app(f"trap 'echo saved; exit 0' USR1; {DEAF}", "--name=a", StopTimeout=3600),
                     *pods.app(DEAF, "--name=b"), apps=2)
    rkt("stop", pod.uuid)
    until(lambda: "reason" in rkt("status", "--format=json", pod.uuid).json["apps"][1], pause=0.2)
    pod.process.send_signal(signal.SIGUSR1)
    assert "saved" in pod.end().out


@pytest.mark.parametrize("flag", ["--stop-timeout=soon", "--stop-signal=0", "--annotation=appc.io/docker/stoptimeout=x"])
def test_a_wrong_way_to_stop_is_refused(pods, flag):
    assert "expected" in pods.run(*pods.app("true", flag), status=254).err


def test_an_end_by_the_memory_limit_is_named(rkt, pods):
    if "cannot be enforced" in pods.begin(*pods.app("true", "--memory=16M")).end().err:
        pytest.skip("this machine has no memory controller")
    if len(pathlib.Path("/proc/swaps").read_text().splitlines()) > 1:
        pytest.skip("with swap, an app over its limit is not killed")
    pod = pods.begin(*pods.app("exec dd if=/dev/zero of=/dev/null bs=200M count=1", "--name=a", "--memory=16M"))
    assert 'app "a" was killed for lack of memory; its limit (--memory) is 16000000 bytes' in pod.end().err
    assert "app-a=137\nreason-a=out-of-memory\n" in rkt("status", pod.uuid).out
    assert "memory" not in pods.run(*pods.app("kill -9 $$", "--memory=16M"), status=137).err


# ---- process 1 -----------------------------------------------------------------------------------

@pytest.mark.parametrize("users", [[], ["--private-users"]])
def test_an_app_is_process_1_with_a_proc_as_protected_as_others(rkt, pods, users):
    mounts = "grep ' /proc' /proc/self/mountinfo | cut -d' ' -f5,6 | sort"
    usual = pods.run(*users, *pods.app(mounts)).out
    assert "/proc/sys ro" in usual
    pod = pods.start(*users, *pods.app(f"trap exit TERM; [ $$ = 1 ] || exit; {WAITS}", "--pid1", "--name=a"),
                     *pods.app(WAITS, "--name=b"), apps=2)
    assert rkt("enter", "--app=a", pod.uuid, "/bin/sh", "-c", mounts).out == usual
    assert "trap exit" in rkt("enter", "--app=a", pod.uuid, "/bin/sh", "-c", "cat /proc/1/cmdline").out
    assert "in time" not in stopped(rkt, pod).err


def test_enter_with_private_users_and_a_post_stop_handler(rkt, pods):
    pod = pods.start("--private-users", *pods.app(WAITS, eventHandlers=POST_STOP))
    assert "echo up" in rkt("enter", pod.uuid, "/bin/sh", "-c", "ps | grep 'echo u[p]'").out
    assert stopped(rkt, pod).out == "after\n"


def test_process_1_is_refused_where_it_cannot_be(pods):
    assert "post-stop" in pods.run(*pods.app("true", "--pid1", eventHandlers=POST_STOP), status=254).err
    assert "fly" in pods.run("--stage1-name=stage1-fly", *pods.app("true", "--pid1"), status=254).err
    before = [{"name": "pre-start", "exec": ["/bin/sh", "-c", "echo before"]}]
    assert pods.run(*pods.app("echo $$", "--pid1", eventHandlers=before)).out == "before\n1\n"
