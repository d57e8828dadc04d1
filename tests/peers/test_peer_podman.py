"""What a process sees in a pod of ours and in a container of podman, from the same image.

Each row is a script that both run as a Docker image's command, on a host of the test's own. The fields of an image's configuration
have a table of their own in tests/rkt/test_like_docker.py.
"""
import ctypes
import dataclasses
import os
import select
import signal
import subprocess

import pytest

from compare import Comparison, Text
from harness.net import Host, why_not
from harness.pods import WAITS, Pods
from harness.rkt import PR_SET_CHILD_SUBREAPER, TIMEOUT_S, Rkt, why_no_pods
from harness.wait import until
from originals import original, release


@dataclasses.dataclass
class Row:
    script: str
    ours: tuple = ()  # The flags of rkt, which follow the image.
    theirs: tuple = ()  # The flags of podman that mean the same.
    config: dict = dataclasses.field(default_factory=dict)
    caller: dict = dataclasses.field(default_factory=dict)  # How the command is started: keywords of Popen.
    wrapper: tuple = ()  # A command that executes the program.
    network: bool = False
    then: object = None  # A function of the Running that acts once the script has printed "up", and returns a result.


@dataclasses.dataclass
class Running:
    process: subprocess.Popen
    command: object  # A function that runs another command of the same program.
    host: Host


def status(field):
    return f"exec grep {field} /proc/self/status"


def traps(number):
    return f"trap 'exit 8' TERM; trap 'echo got it; exit 7' {int(number)}; {WAITS}"


def signal_run(process, number):
    """podman passes signals on only a while after the start, so a harmless one is sent until the script answers."""
    until(lambda: process.send_signal(PROBE) or select.select([process.stdout], [], [], 0.1)[0])
    assert process.stdout.readline() == "ready\n"
    process.send_signal(number)


PROBE = signal.SIGRTMIN + 6
ANSWERS = f"trap 'trap : {PROBE}; echo ready' {PROBE}; "
CARELESS = ("env", "--ignore-signal=USR1,PIPE,HUP", "--block-signal=USR2")
SERVES = ("trap exit TERM; while :; do echo hello | nc -l -p 80; done & "
          f"until netstat -ltn | grep -q ':80 '; do sleep 0.01; done; {WAITS}")
OWN_USERS = {"ours": ("--private-users",), "theirs": ("--uidmap=0:200000:65536",)}
ROWS = {
    **{f"status {field}": Row(status(field)) for field in
       ("SigBlk", "SigIgn", "Umask", "CapBnd", "CapEff", "CapInh", "CapAmb", "NoNewPrivs", "Seccomp:", "Uid", "Gid", "Groups")},
    **{f"status {field} of a user": Row(status(field), config={"User": "33"}) for field in ("CapEff", "NoNewPrivs", "Groups")},
    **{f"status {field} under a careless caller": Row(status(field), caller={"umask": 0o077}, wrapper=CARELESS)
       for field in ("SigBlk", "SigIgn", "Umask")},
    **{f"limit {letter}": Row(f"ulimit -{letter}; ulimit -H{letter}") for letter in "cdflmstv"},
    **{f"file {path}": Row(f"stat -c '%F %a %u %g' {path}", caller={"umask": 0o027}, network=True) for path in
       ("/etc", "/etc/hosts", "/etc/hostname", "/etc/mtab", "/dev", "/dev/shm", "/dev/null", "/dev/pts", "/proc", "/sys", "/tmp", "/run")},
    **{f"writing {path}": Row(f"(: >>{path}) 2>/dev/null; echo $?") for path in
       ("/x", "/etc/hosts", "/dev/shm/x", "/proc/sys/kernel/hostname")},
    **{f"variable {name}": Row(f"echo ${{{name}-unset}}", caller={"env": {**os.environ, "OF_CALLER": "x", "TERM": "vt100"}})
       for name in ("PATH", "HOME", "HOSTNAME", "TERM", "USER", "SHELL", "container", "OF_CALLER")},
    "descriptors": Row("exec ls /proc/self/fd"),
    "standard input": Row("cat; echo $?"),
    "OOM score": Row("cat /proc/self/oom_score_adj"),
    "process number": Row("echo $$"),
    "process number on request": Row("echo $$ $PPID", ours=("--pid1",)),
    "own address": Row('ip -o addr show eth0 | grep -c " $(hostname -i)/"', network=True),
    "localhost": Row("ping -4 -c 1 localhost | head -1"),
    "low port of root": Row("httpd -p 80; echo $?", network=True),
    "low port of a user": Row("httpd -p 80 2>/dev/null; echo $?", config={"User": "33"}, network=True),
    "low port with own users": Row("httpd -p 80; echo $?", network=True, **OWN_USERS),
    "port that is not exposed": Row(SERVES, ("--port=80-tcp:8080",), ("--publish=8080:80",), network=True,
                                    then=lambda r: (r.host.ask("127.0.0.1", 8080), r.command("stop"))),
    **{f"exit {code}": Row(f"exit {code}") for code in (0, 1, 125, 255)},
    "exit of a missing program": Row("", config={"Entrypoint": ["/none"]}),
    "exit of an unknown user": Row("", config={"User": "nobody-here"}),
    **{f"{number.name} to run": Row(ANSWERS + traps(number), then=lambda r, number=number: signal_run(r.process, number)) for number in
       (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM, signal.SIGTERM, signal.SIGPWR)},
    **{f"kill {name}": Row(traps(number), then=lambda r, name=name: r.command("kill", "-s", name)) for name, number in
       (("HUP", 1), ("sigint", 2), ("10", 10), ("SIGTERM", 15), ("RTMIN+3", 37))},
    "kill": Row(WAITS, then=lambda r: r.command("kill")),
    "stop": Row(traps(signal.SIGTERM), then=lambda r: r.command("stop")),
    "stop with a signal": Row(traps(3), ("--stop-signal=QUIT",), ("--stop-signal=QUIT",), then=lambda r: r.command("stop")),
    "stop with a time limit": Row(f"trap '' TERM; {WAITS}", ("--stop-timeout=1",), ("--stop-timeout=1",), then=lambda r: r.command("stop")),
    "stop at once": Row(f"trap '' TERM; {WAITS}", then=lambda r: r.command("stop", "-t", "0")),
}


def observe(host, argv, run_words, row):
    """The container is called "it"."""
    def command(*words):
        return host.run(*argv, *words, "it", check=False).returncode

    with subprocess.Popen(host.argv(*row.wrapper, *argv, "run", *run_words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True, **row.caller) as process:
        try:
            seen = {}
            if row.then:
                assert process.stdout.readline() == "up\n", process.stderr.read()
                seen["result"] = row.then(Running(process, command, host))
            return {**seen, "output": Text(process.communicate(timeout=TIMEOUT_S)[0]), "exit code": process.returncode}
        finally:
            if process.poll() is None:
                command("kill")


@pytest.mark.slow
def test_what_a_process_sees():
    podman = original("PEER_PODMAN")
    if reason := why_no_pods() or why_not():
        pytest.skip(reason)
    comparison = Comparison("rkt beside podman", release(podman, "--version"))
    with Rkt() as rkt, Host() as host:
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)  # podman waits until somebody has collected its monitor.
        rkt.dir.chmod(0o755)
        host.shell("mount -t tmpfs none /dev/shm")  # podman keeps its locks there.
        # The listed differences are those with runc. crun refuses a host with controllers in both versions of cgroups,
        # and with --uidmap it changes the owner of its standard input, which is the host's /dev/null.
        theirs = [podman, "--runtime=runc", f"--root={rkt.dir}/root", "--storage-driver=vfs", "--cgroup-manager=cgroupfs", "--events-backend=none"]
        pods = Pods(rkt)
        for name, row in ROWS.items():
            (image,) = pods.docker_app(row.script, **row.config)
            ours = ["--insecure-options=image", "--interactive", "--pod-name=it", "--hostname=box",
                    f"--net={'default' if row.network else 'none'}", image, *row.ours]
            words = ["--quiet", "--rm", "--name=it", "--hostname=box", "--cgroups=no-conmon", "--ulimit=host",
                     f"--network={'bridge' if row.network else 'none'}", *row.theirs, image]
            comparison.add(name, observe(host, rkt.argv(), ours, row), observe(host, theirs, words, row))
    comparison.check()
