"""Mutable pods: `rkt app` and `rkt attach`."""
import itertools
import os
import pathlib
import pty
import signal
import subprocess

import pytest

from harness.images import aci
from harness.mounts import mount
from harness.pods import WAITS, busybox
from harness.reach import need_others_reach
from harness.rkt import TIMEOUT_S
from harness.wait import until

NAMESPACE = "readlink /proc/self/ns/{}"
NUMBERS = itertools.count()


class Sandbox:
    def __init__(self, rkt, *flags):
        self.rkt, path = rkt, rkt.dir / f"uuid{next(NUMBERS)}"
        self.process = rkt.start("app", "sandbox", "--net=none", f"--uuid-file-save={path}", *flags, stdout=subprocess.DEVNULL)
        until(lambda: path.exists() or self.process.poll() is not None)
        self.uuid = path.read_text()
        rkt.uuids.add(self.uuid)

    def __call__(self, verb, app, *flags, **kw):
        return self.rkt("app", verb, self.uuid, f"--app={app}", *flags, **kw)

    def add(self, script, *flags, status=0, section=None):
        name, path = f"a{next(NUMBERS)}", self.rkt.dir / "sh.aci"
        path.write_bytes(aci("example.com/sh", busybox(), pack="", app={"exec": ["/bin/sh"], "user": "0", "group": "0", **(section or {})}))
        result = self.rkt("--insecure-options=image", "app", "add", self.uuid, path, f"--name={name}", *flags, "--", "-c", script, status=status)
        return result.err if status else name

    def start(self, script, *flags, **kw):
        """Returns once the app has printed something, if its script ends with WAITS."""
        app = self.add(script, *flags, **kw)
        self("start", app)
        if script.endswith(WAITS):
            until(lambda: "up" in self.log(app))
        return app

    def status(self, app):
        return self("status", app, "--format=json").json

    def exited(self, app):
        until(lambda: self.status(app)["state"] == "exited")
        return self.status(app)

    def log(self, app):
        return self.rkt("logs", f"--app={app}", self.uuid).out.strip()

    def run(self, script, *flags, **kw):
        app = self.start(script, *flags, **kw)
        self.exited(app)
        return self.log(app)

    def pid(self, app):
        return int((self.rkt.folder(self.uuid) / f"stage1/rootfs/rkt/status/{app}-started").read_text())

    def end(self, *flags):
        self.rkt("stop", *flags, self.uuid)
        return self.process.wait(TIMEOUT_S)


@pytest.fixture
def new_pod(rkt):
    pods = []
    yield lambda *flags: pods.append(Sandbox(rkt, *flags)) or pods[-1]
    for pod in pods:
        pod.process.kill()
        pod.process.wait()
        rkt("status", "--wait", pod.uuid)


@pytest.fixture
def pod(new_pod):
    return new_pod()


def is_gone(pid):
    return not os.path.exists(f"/proc/{pid}")


def parent_of(pid):
    return int(pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[1])


def test_the_life_of_an_app(rkt, pod):
    app = pod.add("echo x >> /count; wc -l < /count; exit 3", "--user-label=a=b", "--mnt-volume=name=t,kind=host,source=/tmp,target=/t,readOnly=true")
    assert rkt("app", "list", pod.uuid).out.split() == ["NAME", "STATE", app, "created"]
    for count in "1", "2":
        pod("start", app)
        assert pod.exited(app)["exit_code"] == 3 and pod.log(app).endswith(count)
    lines = dict(line.split("=", 1) for line in pod("status", app).out.splitlines())
    assert list(lines) == "name state image_id created_at started_at finished_at exit_code mounts user_labels".split()
    assert (lines["mounts"], lines["user_labels"]) == ("/tmp:/t:(read_only:true)", "a:b")
    pod("stop", app)
    pod("rm", app)
    assert rkt("app", "list", "--no-legend", pod.uuid).out == "" and not list(rkt.folder(pod.uuid).rglob(f"{app}*"))
    assert "cannot find app" in pod("status", app, status=1).err and "cannot find app" in pod("start", app, status=254).err
    assert rkt("status", "--wait-ready", pod.uuid).out.startswith("state=running") and pod.end() == 0


@pytest.mark.parametrize("flags", [[], ["--pid1"], ["--pid=host"]], ids=str)
def test_an_app_that_cannot_start_says_why_and_harms_no_other(pod, flags):
    other = pod.start(WAITS)
    for flag, reason in [("--exec=/missing", 'execute "/missing"'), ("--user=nobody-here", "nobody-here"),
                         ("--mnt-volume=name=v,kind=host,source=/missing,target=/v", 'open "/missing"'), ("--log-path=/missing/log", "open the log"),
                         ("--cgroup-conf=memory.missing=1", "memory.missing")]:
        app = pod.add("true", flag, *flags)
        assert reason in pod("start", app, status=254).err
        assert pod.status(app)["reason"] == "start-failed"
    assert "already running" in pod("start", other, status=254).err


def test_wrong_flags_are_refused_when_the_app_is_added(rkt, pod):
    name = pod.add("true", "--mnt-volume=name=v,kind=empty,target=/v")
    for flags, reason in [([f"--name={name}"], "already has an app"), ([f"--name={name}-started"], "cannot be told apart"),
                          (["--stdin=yes"], "null, stream or tty"), (["--pid=app:"], "app:NAME"), (["--pid1", "--pid=host"], "exclude"),
                          (["--log-path=log"], "absolute"), (["--masked-paths=x"], "absolute"), (["--cgroup-conf=../a.b=1"], "CONTROLLER.FILE"),
                          (["--mnt-volume=name=v,kind=host,source=/tmp,target=/v"], 'another volume "v"'),
                          (["--mnt-volume=name=w,kind=empty"], "target=PATH"), (["--mount=volume=v,target=/v"], "not found")]:
        assert reason in pod.add("true", *flags, status=254), flags
    assert "event handlers" in pod.add("true", status=254, section={"eventHandlers": [{"name": "pre-start", "exec": ["/bin/sh"]}]})
    assert rkt("app", "list", "--no-legend", pod.uuid).out.split() == [name, "created"]
    assert "not mutable" in rkt("app", "rm", rkt.pod(a=["/bin/true"]), "--app=a", status=254).err


def test_stopping(pod):
    polite = pod.start("trap 'exit 7' TERM; sleep 1000 & echo $!; " + WAITS, "--pid=host")
    left = int(pod.log(polite).split()[0])
    pod("stop", polite)
    assert pod.status(polite)["exit_code"] == 7
    until(lambda: is_gone(left) or "Z" in pathlib.Path(f"/proc/{left}/stat").read_text())
    deaf = pod.start("trap 'echo told' TERM; " + WAITS)
    patient = pod.rkt.start("app", "stop", pod.uuid, f"--app={deaf}", "--timeout=-1")
    until(lambda: "told" in pod.log(deaf))
    pod("stop", deaf, "--timeout=100ms")
    assert patient.wait(TIMEOUT_S) == 0 and pod.log(deaf).count("told") == 1
    assert (pod.status(deaf)["exit_code"], pod.status(deaf)["reason"]) == (137, "stop-timeout")


@pytest.mark.parametrize("how, code", [([], 5), (["--force"], 137)])
def test_all_apps_end_with_their_pod(rkt, pod, how, code):
    apps = [pod.start("trap 'exit 5' TERM; " + WAITS, *flags) for flags in ([], ["--pid1"], ["--pid=host"])]
    pod.end(*how)
    assert [line for line in rkt("status", "--wait", pod.uuid).out.split() if line.startswith("app-")] == [f"app-{a}={code}" for a in apps]
    pod("rm", apps[0])
    assert "isn't currently running" in pod("start", apps[1], status=254).err


@pytest.mark.parametrize("flags", [[], ["--pid1"]], ids=str)
def test_an_app_does_not_outlive_its_monitor(pod, flags):
    app = pod.start(WAITS, *flags)
    os.kill(parent_of(pod.pid(app)), signal.SIGKILL)
    assert pod.exited(app)["exit_code"] == 255
    pod("start", app)
    assert pod.status(app)["state"] == "running"


@pytest.mark.parametrize("users", [[], ["--private-users"]], ids=str)
def test_namespaces(rkt, new_pod, users):
    if users:
        need_others_reach(rkt.dir)
    pod = new_pod("--hostname=h", "--sysctl=net.ipv4.ip_default_ttl=7", *users)
    shared = "; ".join(map(NAMESPACE.format, ("net", "ipc", "uts", "user")))
    assert pod.run(f"echo a > /dev/shm/f; {shared}") == pod.run(shared, "--pid1") != subprocess.getoutput(shared)
    assert pod.run("hostname; cat /dev/shm/f /proc/sys/net/ipv4/ip_default_ttl", "--pid1").split() == ["h", "a", "7"]
    own = pod.start(NAMESPACE.format("pid") + "; echo $$; " + WAITS, "--pid1")
    pid = NAMESPACE.format("pid")
    assert pod.log(own).split()[:2] == [pod.run(pid, f"--pid=app:{own}"), "1"]
    assert pod.run(pid) == pod.run(pid, "--pid=pod") not in (pod.log(own).split()[0], os.readlink("/proc/self/ns/pid"))
    assert users or pod.run(pid, "--pid=host") == os.readlink("/proc/self/ns/pid")
    assert rkt("app", "exec", f"--app={own}", pod.uuid, "/bin/sh", "-c", pid).out.split() == pod.log(own).split()[:1]


@pytest.mark.parametrize("flags", [[], ["--pid1"]], ids=str)
def test_privileges(pod, flags):
    probe = "grep -E '^(CapEff|Seccomp):' /proc/self/status; ls /proc/self/fd | wc -l; wc -c < /proc/keys; grep -c ' /proc/sys proc ro' /proc/mounts"
    assert pod.run(probe, *flags).split() == ["CapEff:", "00000000a80425fb", "Seccomp:", "2", "4", "0", "1"]
    own = pathlib.Path("/proc/self/status").read_text().split("CapBnd:")[1].split()[0]
    words = pod.run(probe + "; ls /dev", "--privileged", *flags).split()
    assert words[:4] == ["CapEff:", own, "Seccomp:", "0"] and words[6] == "0" and ("kmsg" in words) == os.path.exists("/dev/kmsg")
    assert pod.run("wc -c < /etc/hosts; ls /sys/kernel; touch /tmp/x", "--masked-paths=/etc/hosts,/sys/kernel,/missing", "--read-only-paths=/tmp",
                   *flags).split("\n") in (["0", "touch: /tmp/x: Read-only file system"], ["touch: /tmp/x: Read-only file system", "0"])


def test_a_filter_that_kills_lets_the_app_be_born(pod):
    assert pod.run("echo $$ $(cut -d' ' -f6 /proc/$$/stat)", "--seccomp=mode=remove,setsid", "--stdout=tty").split() in [[str(n)] * 2 for n in range(9)]


def test_volumes_are_shared_and_go_with_their_last_app(rkt, new_pod):
    pod, own = new_pod("--volume=all,kind=empty"), "--mnt-volume=name=own,kind=empty,target=/own"
    both = [own, "--mount=volume=all,target=/all"]
    apps = [pod.start(f"echo {n} | tee -a /own/f >> /all/f", *both) for n in (1, 1)]
    for app in apps:
        pod.exited(app)
    pod("rm", apps[0])
    assert (rkt.folder(pod.uuid) / "sharedVolumes/own/f").read_text() == "1\n1\n"
    pod("rm", apps[1])
    assert pod.run("ls /own; cat /all/f", *both) == "1\n1"


@pytest.mark.parametrize("propagation, inward, outward", [("private", False, False), ("slave", True, False), ("shared", True, True)])
def test_propagation(rkt, pod, propagation, inward, outward):
    top = rkt.dir / "volume"
    for name in "in", "out", "nested":
        (top / name).mkdir(parents=True)
    app = pod.start("mount -t tmpfs x /v/out; " + WAITS, "--privileged", "--pid1", "--mnt-volume=name=n,kind=empty,target=/v/nested",
                    f"--mnt-volume=name=v,kind=host,source={top},target=/v,propagation={propagation}")
    mount("-t", "tmpfs", "x", top / "in")
    seen = " /v/in " in rkt("enter", f"--app={app}", pod.uuid, "/bin/sh", "-c", "cat /proc/mounts").out
    mounted = [name for name in ("in", "out", "nested") if os.path.ismount(top / name)]
    subprocess.run(["umount", *(top / name for name in mounted)], check=True)
    assert (seen, mounted) == (inward, ["in", "out"][:1 + outward])


def test_read_only_reaches_mounts_below_unless_told_otherwise(rkt, pod):
    (rkt.dir / "v/below").mkdir(parents=True)
    mount("-t", "tmpfs", "x", rkt.dir / "v/below")
    volume = f"kind=host,source={rkt.dir}/v,target=/v,readOnly=true"
    script = "for d in /v /v/below; do touch $d/f 2>/dev/null; echo $?; done"
    results = [pod.run(script, f"--mnt-volume=name={name},{volume}{more}").split() for name, more in [("a", ""), ("b", ",recursiveReadOnly=false")]]
    subprocess.run(["umount", rkt.dir / "v/below"], check=True)
    assert results == [["1", "1"], ["1", "0"]]


def test_limits_change_while_the_app_runs(rkt, pod):
    app = pod.start("head -c 20000000 /dev/zero > /dev/shm/f; " + WAITS, "--memory=64Mi")

    def limit():
        return int(rkt("enter", f"--app={app}", pod.uuid, "/bin/sh", "-c", "cd /sys/fs/cgroup; cat memory.max memory/memory.limit_in_bytes; true").out)
    pod("update", app, "--memory=128Mi", "--cpu=500m")
    assert limit() == 128 << 20
    assert "uses more memory" in pod("update", app, "--memory=8Mi", status=254).err
    assert "memory.missing" in pod("update", app, "--memory=96Mi", "--cgroup-conf=memory.missing=1", status=254).err
    assert limit() == 128 << 20 and "128Mi" in rkt("cat-manifest", pod.uuid).out
    hungry = pod.start("head -c 99000000 /dev/zero | tail", "--memory=16Mi", "--cgroup-conf=-memory.swap.max=0", "--cgroup-conf=-memory.swappiness=0")
    assert pod.exited(hungry)["reason"] == "out-of-memory"


def test_a_log_elsewhere_is_reopened(rkt, pod):
    log = rkt.dir / "log"
    app = pod.start("read line; echo $line; read line; printf $line", f"--log-path={log}", "--stdin=stream")
    client = rkt.start("attach", f"--app={app}", pod.uuid, stdin=subprocess.PIPE)
    print("one", file=client.stdin, flush=True)
    assert client.stdout.readline() == "one\n"
    log.rename(rkt.dir / "log.1")
    pod("reopen-log", app)
    assert log.read_text() == "" and client.communicate("two\n") == ("two", "")
    assert (rkt.dir / "log.1").read_text().endswith(" stdout F one\n") and log.read_text().endswith(" stdout P two\n")


def test_attach_carries_much_in_both_directions(rkt, pod):
    app, text = pod.start("cat; echo end >&2; exit 4", "--stdin=stream", "--stdin-once", "--log-path=/dev/null"), "0123456789\n" * 300000
    assert rkt("attach", "--mode=list", pod.uuid).json == dict(version=1, targets=[dict(name=f"std{name}") for name in ("in", "out", "err")])
    result = rkt("attach", pod.uuid, input=text, status=4)
    assert (result.out == text, result.err) == (True, "end\n")
    assert "not running" in rkt("attach", f"--app={app}", pod.uuid, status=254).err


@pytest.mark.slow
def test_a_client_that_does_not_read_holds_up_no_stop(rkt, pod):
    app = pod.start("trap '' TERM; read line; echo $line; head -c 40000000 /dev/zero", "--stdin=stream", "--log-path=/dev/null")
    client = rkt.start("attach", pod.uuid, stdin=subprocess.PIPE)
    print("a", file=client.stdin, flush=True)
    assert client.stdout.readline() == "a\n"
    rkt("app", "stop", pod.uuid, f"--app={app}")
    assert pod.exited(app)["exit_code"] == 0
    assert "closed the connection" in client.communicate()[1]


@pytest.mark.parametrize("flags", [[], ["--pid1"]], ids=str)
def test_a_terminal(rkt, pod, flags):
    app = pod.start("trap 'stty size; echo got $TERM' INT; echo up; while :; do read line && echo read $line; done", "--stdin=tty", "--user=33", *flags)
    until(lambda: "up" in pod.log(app))
    master, slave = pty.openpty()
    subprocess.run(["stty", "rows", "11", "cols", "22"], stdin=slave, check=True)
    client = rkt.start("attach", pod.uuid, stdin=slave)
    os.write(master, b"x\n")
    until(lambda: "read x" in pod.log(app))
    os.write(master, b"\x03")
    until(lambda: "got xterm" in pod.log(app))
    os.write(master, b"\x10\x11")
    assert client.wait(TIMEOUT_S) == 0 and "11 22" in pod.log(app) and pod.status(app)["state"] == "running"
    os.close(master)
    os.close(slave)


def test_exec_as_the_app(rkt, pod):
    pod.start(WAITS, "--user=33", "--group=44", "--supplementary-gids=5", "--working-dir=/bin")
    command = [pod.uuid, "/bin/sh", "-c", "echo $(id -u) $(id -G) $PWD > /dev/stdout"]
    assert rkt("app", "exec", "--as-app", *command).out == "33 44 5 /bin\n" and rkt("app", "exec", *command).out == "0 0 /\n"
