"""What rkt-stage1 does with a prepared pod."""
import os
import pathlib
import pty
import re
import select
import shlex
import shutil
import signal
import stat
import struct
import subprocess
import sys
import time

import pytest

from harness.engine import BUSYBOX, CGROUPS, Pods, app, engine_binary, isolator, why_not
from harness.mounts import OWN_MOUNTS
from harness.rkt import reap
from harness.wait import until

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


@pytest.fixture(scope="module")
def pods():
    with Pods() as p:
        yield p


def sh(script, name="app", **settings):
    return app(["sh", "-c", script], name, **settings)


def test_the_apps_code_is_the_pods(pods):
    pod = pods.make(["sh", "-c", "exit 3"])
    assert pod.run().returncode == 3
    assert pod.status() == 3


def test_output_is_shown_with_the_apps_name_and_logged(pods):
    pod = pods.make(["sh", "-c", "echo out; echo err >&2; printf unfinished"])
    shown = pod.run().stdout
    assert re.search(r"^\[ *\d+\.\d{6}\] app\[\d+\]: out$", shown, re.M)
    assert re.search(r"app\[\d+\]: err$", shown, re.M)
    lines = (pod.dir / "logs/app").read_text().splitlines()
    assert all(re.match(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z std", line) for line in lines)
    assert {line.split(" ", 1)[1] for line in lines} == {
        "stdout F out", "stderr F err", "stdout F unfinished"}


def test_a_log_is_bounded(pods):
    pod = pods.make(["sh", "-c", "yes 0123456789012345678901234567890123456789 | head -c 30000000"])
    assert pod.run(stdout=open(os.devnull, "w")).returncode == 0
    sizes = [p.stat().st_size for p in (pod.dir / "logs").iterdir()]
    assert len(sizes) == 2 and max(sizes) <= 8 << 20


@pytest.mark.slow
def test_an_app_that_never_stops_printing_can_be_stopped(pods):
    pod = pods.make(["sh", "-c", "echo up; exec yes"])
    with open(os.devnull, "w") as null:
        process = pod.call("run", pod.uuid, stdout=null)
        while not (pod.dir / "logs/app").exists():
            time.sleep(0.01)
        pod.stop()
        assert pod.finish(process).returncode == 0


@pytest.mark.parametrize("asked, image, handlers, said, code", [
    (signal.SIGTERM, None, [], "TERM", 0), (signal.SIGTERM, "SIGINT", [], "INT", 0), (signal.SIGTERM, "SIGRTMIN+3", [], "", 0),
    (signal.SIGTERM, "SIGINT", [{"name": "post-stop", "exec": ["true"]}], "INT", 0), (signal.SIGINT, None, [], "TERM", 143),
    (signal.SIGTERM, "nonsense", [], "TERM", 0)])
def test_a_pod_that_is_told_to_end_does_not_fail(pods, asked, image, handlers, said, code):
    """Apps get the signal that their image wants."""
    script = "for s in INT TERM; do trap \"echo $s; trap - $s; kill -$s \\$\\$\" $s; done; echo up; while :; do sleep 0.05; done"
    one = app(["sh", "-c", script], eventHandlers=handlers)
    one["annotations"] = [{"name": "appc.io/docker/stopsignal", "value": image}] if image else []
    pod = pods.make(one)
    process = pod.start()
    process.send_signal(asked)
    assert pod.finish(process).returncode == code
    assert pod.log() == ["up", *[said] * bool(said)]


def test_a_failing_app_ends_the_pod_with_its_code(pods):
    shared = [{"volume": "v", "path": "/v"}]
    pod = pods.make(sh("trap 'exit 0' TERM; touch /v/up; while :; do sleep 0.05; done", "one", mounts=shared),
                    sh("until [ -e /v/up ]; do sleep 0.01; done; exit 7", "two", mounts=shared),
                    volumes=[{"name": "v", "kind": "empty"}])
    assert pod.run().returncode == 7
    assert (pod.status("one"), pod.status("two")) == (0, 7)


def test_all_apps_are_waited_for_while_none_fails(pods):
    pod = pods.make(sh("exit 0", "one"), sh("sleep 0.3; echo late", "two"))
    assert pod.run().returncode == 0
    assert pod.log("two") == ["late"]


def test_stop_lets_apps_end_in_peace(pods):
    pod = pods.make(["sh", "-c", "trap 'echo bye; exit 0' TERM; echo up; while :; do sleep 0.05; done"])
    process = pod.start()
    assert pod.stop().returncode == 0
    assert pod.finish(process).returncode == 0
    assert pod.log() == ["up", "bye"]
    again = pod.stop()
    assert again.returncode == 254 and "is not running" in again.stderr


STUBBORN = ["sh", "-c", "trap 'echo no' TERM; echo up; while :; do sleep 0.05; done"]


@pytest.mark.slow
def test_an_app_that_will_not_end_is_killed_after_ten_seconds(pods):
    pod = pods.make(STUBBORN)
    process = pod.start()
    began = time.monotonic()
    pod.stop()
    assert pod.finish(process).returncode == 128 + signal.SIGKILL
    assert 9 < time.monotonic() - began < 15


def test_who_asks_twice_does_not_want_to_wait(pods):
    pod = pods.make(STUBBORN)
    process = pod.start()
    began = time.monotonic()
    pod.stop()
    pod.await_log("no")  # two signals that wait are one
    pod.stop()
    pod.finish(process)
    assert time.monotonic() - began < 9


def test_a_killed_parent_takes_the_pod_with_it(pods):
    pod = pods.make(["sh", "-c", "echo up; sleep 1000"])
    process = pod.start()
    supervisor = pathlib.Path("/proc", (pod.dir / "pid").read_text())
    process.send_signal(signal.SIGKILL)
    process.wait()
    end = time.monotonic() + 60
    while supervisor.exists() and time.monotonic() < end:
        reap()  # other tests have made this process the parent of orphans
        time.sleep(0.01)
    assert not supervisor.exists()
    assert pod.gc().returncode == 0 and not pod.cgroups()


def test_a_missing_program_is_explained(pods):
    result = pods.make(["/bin/nothing"]).run()
    assert result.returncode == 203
    assert 'cannot execute "/bin/nothing": No such file or directory' in result.stdout


def test_a_missing_interpreter_is_named(pods):
    def script(root):
        (root / "run").write_text("#!/usr/bin/python9\n")
        (root / "run").chmod(0o755)
    tree = pods.tree("script", script)
    result = pods.make(["/run"], trees=(tree, "busybox")).run()
    assert result.returncode == 203
    assert 'it needs the interpreter "/usr/bin/python9"' in result.stdout


@pytest.mark.parametrize("user,group,expected", [
    ("0", "0", "uid=0 gid=0"), ("web", "staff", "uid=33 gid=50"), ("1234", "5678", "uid=1234 gid=5678"),
    ("web", "web", "uid=33 gid=34"), ("/home", "/home", "uid=0 gid=0")])
def test_users_are_the_images(pods, user, group, expected):
    pod = pods.make(app(["sh", "-c", "echo uid=$(id -u) gid=$(id -g); echo x > /dev/stdout"],
                        user=user, group=group))
    assert pod.run().returncode == 0
    assert pod.log() == [expected, "x"]


def test_an_unknown_user_is_no_pod(pods):
    result = pods.make(app(["true"], user="nobody-here", group="0")).run()
    assert result.returncode == 254
    assert 'user "nobody-here" is not in the image' in result.stderr


def test_layers_lie_upon_each_other(pods):
    one = pods.tree("one", lambda root: (root / "file").write_text("lower"))
    two = pods.tree("two", lambda root: (root / "file").write_text("upper"))
    pod = pods.make(["sh", "-c", "cat /file; echo changed > /file"], trees=(two, one, "busybox"))
    pod.run()
    assert pod.log() == ["upper"]
    assert (pods.data / "cas/tree/two/rootfs/file").read_text() == "upper"


def test_many_layers_are_no_matter(pods):
    """As many as `rkt prepare` leaves beside each other, on any kernel."""
    names = [pods.tree(f"many{i}", lambda root: (root / f"f{i}").write_text(str(i))) for i in range(47)]
    pod = pods.make(["sh", "-c", "ls /f* | wc -l"], trees=(*names, "busybox"))
    pod.run()
    assert pod.log() == ["47"]


def test_volumes(pods, tmp_path):
    (tmp_path / "given").write_text("from the host")
    volumes = [{"name": "data", "kind": "host", "source": str(tmp_path)},
               {"name": "one", "kind": "host", "source": str(tmp_path / "given"), "readOnly": True},
               {"name": "own", "kind": "empty", "mode": "0750", "uid": 33, "gid": 34}]
    mounts = [{"volume": "data", "path": "/new/data"}, {"volume": "one", "path": "/etc/one"},
              {"volume": "own", "path": "/own"}]
    pod = pods.make(sh("cat /new/data/given; echo; echo back > /new/data/taken; echo no > /etc/one;"
                       "stat -c '%a %u %g' /own", mounts=mounts), volumes=volumes)
    pod.run()
    assert "from the host" in pod.log() and "750 33 34" in pod.log()
    assert any("Read-only file system" in line for line in pod.log())
    assert (tmp_path / "taken").read_text() == "back\n"


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("outer, inner", [("/data", "/data/below/it"), ("/real", "/link/below"), ("/link", "/real/below"),
                                          ("/sys", "/sys/kernel"), ("/tmp", "/tmp/x")])
def test_mounts_are_made_from_the_outside_in(pods, tmp_path, outer, inner, order):
    def fill(root):
        (root / "real").mkdir()
        (root / "link").symlink_to("real")
    if not (pods.data / "cas/tree/linked").exists():
        pods.tree("linked", fill)
    for name in ("outer", "inner", "outer/kernel"):
        (tmp_path / name).mkdir()
    mounts = [{"volume": "outer", "path": outer}, {"volume": "inner", "path": inner}][::order]
    pod = pods.make(sh(f"echo x > {outer}/of-outer; echo x > {inner}/of-inner", mounts=mounts), trees=("linked", "busybox"),
                    volumes=[{"name": n, "kind": "host", "source": str(tmp_path / n)} for n in ("outer", "inner")])
    assert pod.run().returncode == 0, pod.log()
    assert (tmp_path / "outer/of-outer").exists() and (tmp_path / "inner/of-inner").exists()


def test_an_app_can_read_its_own_limit_and_not_change_it(pods):
    limit = isolator("resource/memory", limit="64Mi")
    files = "/sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes"
    script = f"cat {files} 2>/dev/null; for f in {files}; do [ -e $f ] && echo 1 > $f; done; ls /sys/fs/cgroup/*/rkt"
    pod = pods.make(sh(script, isolators=[limit]))
    pod.run()
    log = pod.log()
    assert str(64 << 20) in log and any("Read-only file system" in line for line in log)
    assert any("No such file" in line for line in log)  # its own group is all there is


def test_who_enters_at_once_waits_for_the_apps_root(pods):
    volumes = [{"name": f"v{i}", "kind": "empty"} for i in range(400)]  # it takes a while
    for _ in range(3):
        pod = pods.make(app(["sleep", "100"], mounts=[{"volume": v["name"], "path": f"/v/{v['name']}"} for v in volumes]),
                        volumes=volumes)
        process = pod.call("run", pod.uuid)
        started = pod.dir / "stage1/rootfs/rkt/status/app-started"
        while not (started.exists() and started.read_text() and (pod.dir / "pid").exists()):
            pass
        result = pod.enter("/bin/busybox", "echo", "inside")
        assert result.stdout == "inside\n", result
        pod.stop("--force")
        pod.finish(process)
        pod.gc()


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("strace"), reason="strace is not installed")
def test_who_enters_at_once_waits_until_the_old_root_is_detached(pods):
    pod = pods.make(app(["sleep", "100"]))
    process = pod.call("run", pod.uuid, wrapper=["strace", "-f", "-o", "/dev/null", "-e", "inject=pivot_root:delay_exit=1000000"])
    started = pod.dir / "stage1/rootfs/rkt/status/app-started"
    until(lambda: started.exists() and started.read_text() and (pod.dir / "pid").exists())
    result = pod.enter("/bin/busybox", "echo", "inside")
    pod.stop("--force")
    pod.finish(process)
    assert result.stdout == "inside\n", result


def test_a_file_of_the_users_own_stands_over_the_pods(pods, tmp_path):
    (tmp_path / "mine").write_text("mine\n")
    pod = pods.make(sh("cat /etc/hosts /etc/hostname", mounts=[{"volume": "v", "path": "/etc/hosts"}]),
                    volumes=[{"name": "v", "kind": "host", "source": str(tmp_path / "mine")}])
    for name in ("hosts", "hostname"):
        (pod.dir / name).write_text("the pod's\n")
    pod.run()
    assert pod.log() == ["mine", "the pod's"]


@pytest.mark.parametrize("flags, early, late", [
    ({}, "writable", "there"), ({"readOnly": True}, "read-only", "missing"), ({"recursive": False}, "missing", "missing")])
def test_what_is_mounted_in_a_volume_comes_along(pods, tmp_path, flags, early, late):
    """Also what the host mounts there later, but not where it could be written to against the volume's word."""
    state = "s() { if [ ! -e /v/$1/seen ]; then echo missing; elif touch /v/$1/f 2>&1; then echo $2; else echo read-only; fi; }; "
    pod = pods.make(sh(state + "s early writable; echo up; while [ ! -e /v/go ]; do sleep 0.02; done; s late there",
                       mounts=[{"volume": "v", "path": "/v"}]),
                    volumes=[{"name": "v", "kind": "host", "source": str(tmp_path), **flags}])
    script = f"""
        mount -t tmpfs none {tmp_path} && mount --make-shared {tmp_path} && cd {tmp_path} && mkdir early late
        mount -t tmpfs none early && touch early/seen && cd {pod.dir}
        {engine_binary()} run --net=none {pod.uuid} &
        until grep -q up logs/app; do sleep 0.02; done
        mount -t tmpfs none {tmp_path}/late && touch {tmp_path}/late/seen {tmp_path}/go; wait"""
    subprocess.run([*OWN_MOUNTS, "sh", "-c", script], capture_output=True, text=True, timeout=30)
    said = [line for line in pod.log() if line in ("writable", "read-only", "missing", "there")]
    assert said == [early, late]


def test_many_pods_at_once(pods):
    crowd = [pods.make(["sh", "-c", f"exit {i % 7}"]) for i in range(60)]
    running = [(pod, pod.call("run", pod.uuid)) for pod in crowd]
    assert [pod.finish(process).returncode for pod, process in running] == [i % 7 for i in range(60)]
    assert not any(pod.cgroups() for pod in crowd)


def test_a_volume_stays_in_the_root_whatever_its_links_say(pods, tmp_path):
    outside = tmp_path / "outside"
    outside.mkdir()
    tree = pods.tree("link", lambda root: (root / "data").symlink_to("../../../../.." + str(outside)))
    pod = pods.make(sh("echo x > /data/file", mounts=[{"volume": "v", "path": "/data"}]),
                    volumes=[{"name": "v", "kind": "empty"}], trees=(tree, "busybox"))
    pod.run()
    assert not list(outside.iterdir())


@pytest.mark.parametrize("links", [
    {"resolv.conf": "../run/systemd/resolve/stub-resolv.conf"}, {"resolv.conf": "/run/resolv.conf"},
    {"resolv.conf": "a", "a": "b", "b": "../var/c"}, {"resolv.conf": "../../../../outside"}])
def test_links_to_what_is_not_there_are_followed(pods, links):
    """Images made for systemd have such a resolv.conf."""
    def fill(root):
        (root / "etc").mkdir()
        for name, to in links.items():
            (root / "etc" / name).symlink_to(to)
    tree = pods.tree(f"dangling{abs(hash(str(links)))}", fill)
    pod = pods.make(["cat", "/etc/resolv.conf"], trees=(tree, "busybox"))
    (pod.dir / "resolv.conf").write_text("nameserver 1.2.3.4\n")
    assert pod.run().stderr == ""
    assert pod.log() == ["nameserver 1.2.3.4"]


def test_a_link_to_itself_is_no_pod(pods):
    def fill(root):
        (root / "etc").mkdir()
        (root / "etc/hosts").symlink_to("hosts")
    pod = pods.make(["true"], trees=(pods.tree("loop", fill), "busybox"))
    (pod.dir / "hosts").write_text("")
    result = pod.run()
    assert result.returncode == 254 and 'mount on "/etc/hosts"' in result.stderr


def test_a_read_only_root(pods):
    pod = pods.make(sh("echo x > /file || echo refused; echo x > /tmp/f || true; echo y > /dev/shm/x && echo shm",
                       readOnlyRootFS=True))
    pod.run()
    assert "refused" in pod.log() and "shm" in pod.log()


def test_limits_are_in_the_control_groups(pods):
    pod = pods.make(sh("echo up; sleep 100", isolators=[
        isolator("resource/memory", limit="64M"), isolator("resource/cpu", limit="500m")]))
    process = pod.start()
    files = {f.name: f.read_text().strip() for g in pod.cgroups() for f in g.iterdir()
             if f.name in ("memory.limit_in_bytes", "memory.max", "cpu.cfs_quota_us", "cpu.max")}
    pod.stop()
    pod.finish(process)
    memory = files.get("memory.limit_in_bytes") or files["memory.max"]
    quota = files.get("cpu.cfs_quota_us") or files["cpu.max"].split()[0]
    assert int(memory) == 64_000_000 // 4096 * 4096
    assert quota == "50000"
    assert not pod.cgroups()


def test_an_app_that_takes_too_much_memory_is_killed(pods):
    pod = pods.make(sh("head -c 100000000 /dev/zero | tail; exit 0",
                       isolators=[isolator("resource/memory", limit="20Mi")]))
    pod.run()
    assert any("Killed" in line for line in pod.log()) or pod.status() == 137


MKDIR = {"x86_64": 83, "aarch64": 34}.get(os.uname().machine)  # the call busybox makes


def refuse_calls(number, error):
    """struct sock_filter[]: that call fails so, all else is allowed."""
    load, equal, answer = 0x20, 0x15, 0x06
    return b"".join(struct.pack("=HBBI", *i) for i in (
        (load, 0, 0, 0), (equal, 0, 1, number), (answer, 0, 0, 0x00050000 | error), (answer, 0, 0, 0x7fff0000)))


def refuse_mkdir():
    return refuse_calls(MKDIR, 1)  # EPERM


@pytest.mark.skipif(MKDIR is None, reason="the number of mkdir is not known here")
@pytest.mark.parametrize("user,no_new_privs", [("0", "0"), ("33", "1")])
def test_seccomp_filters_apps_and_visitors(pods, user, no_new_privs):
    pod = pods.make(app(["sh", "-c", "mkdir /tmp/x; grep NoNewPrivs /proc/self/status; echo up; sleep 100"],
                        user=user, group="0"))
    (pod.dir / "appsinfo/app/seccomp").write_bytes(refuse_mkdir())
    process = pod.start()
    entered = pod.enter("mkdir", "/tmp/y")
    pod.stop("--force")
    pod.finish(process)
    assert "mkdir: can't create directory '/tmp/x': Operation not permitted" in pod.log()
    assert f"NoNewPrivs:\t{no_new_privs}" in pod.log()
    assert "Operation not permitted" in entered.stderr


@pytest.mark.skipif(MKDIR is None, reason="the number of mkdir is not known here")
def test_a_user_gains_what_a_program_has_and_the_app_may(pods):
    """NET_BIND_SERVICE, which every app may have, and NET_ADMIN."""
    def fill(root):
        for name, cap in (("busybox1", 10), ("busybox2", 12)):
            shutil.copy(BUSYBOX, root / name)
            os.setxattr(root / name, "security.capability", struct.pack("<5I", 0x02000000, 1 << cap, 0, 0, 0))
    tree = pods.tree("capable", fill)
    script = "for i in busybox1 busybox2; do /$i grep -E 'CapPrm|NoNew' /proc/self/status; done; grep CapPrm /proc/self/status; mkdir /tmp/x 2>&1"

    def log(*isolators):
        pod = pods.make(app(["sh", "-c", script], user="33", group="0", isolators=isolators), trees=(tree, "busybox"))
        (pod.dir / "appsinfo/app/seccomp").write_bytes(refuse_mkdir())
        pod.run()
        assert "Operation not permitted" in pod.log()[-1]
        return [int(line.split()[1], 16) for line in pod.log()[:-1]]
    assert log({"name": "os/linux/no-new-privileges", "value": False}) == [1 << 10, 0, 0, 0, 0]
    assert log({"name": "os/linux/no-new-privileges", "value": True}) == log() == [0, 1, 0, 1, 0]


def engine_after(pods, code):
    """A program that runs this Python code and then becomes the engine."""
    program = pods.data / "engine"
    program.write_text(f"#!{sys.executable}\nimport ctypes, os, signal, struct, sys\n"
                       f"for s in signal.SIGPIPE, signal.SIGXFSZ: signal.signal(s, signal.SIG_DFL)\n{code}\n"
                       f"os.execv({engine_binary()!r}, [{engine_binary()!r}, *sys.argv[1:]])\n")
    program.chmod(0o755)
    return program


# mount_setattr is not there (38: ENOSYS).
BEFORE_LINUX_5_12 = f"""
instructions = ctypes.create_string_buffer({refuse_calls(442, 38)!r})
program = struct.pack("@HP", len(instructions) // 8, ctypes.addressof(instructions))
assert ctypes.CDLL(None).prctl(22, 2, program, 0, 0) == 0  # PR_SET_SECCOMP, SECCOMP_MODE_FILTER
"""


def test_an_old_kernel_is_named(pods):
    result = pods.make(["true"]).run(program=engine_after(pods, BEFORE_LINUX_5_12))
    assert result.returncode == 254
    assert f"pods need Linux 5.12 or later, with its call mount_setattr; this is {os.uname().release}" in result.stderr


@pytest.mark.parametrize("end", [-3, 0], ids=["cut", "emptied"])
def test_a_broken_filter_is_no_pod(pods, end):
    pod = pods.make(["true"])
    (pod.dir / "appsinfo/app/seccomp").write_bytes(refuse_mkdir()[:end])
    result = pod.run()
    assert result.returncode == 254 and "seccomp filter" in result.stderr


def test_a_volume_may_be_a_device(pods):
    def run(read_only):
        pod = pods.make(sh("head -c 3 /dev/given | wc -c; echo x > /dev/given && echo written",
                           mounts=[{"volume": "dev", "path": "/dev/given"}]),
                        volumes=[{"name": "dev", "kind": "host", "source": "/dev/kmsg", "readOnly": read_only}])
        pod.run()
        return "\n".join(pod.log())
    assert "written" in run(False)
    assert "written" not in run(True)


@pytest.mark.parametrize("flags", [[], ["--private-users=200000:65536"]], ids=["root", "private-users"])
def test_an_app_changes_no_device_node_of_the_host(pods, tmp_path, flags):
    os.mknod(node := tmp_path / "zero", stat.S_IFCHR | 0o600, os.makedev(1, 5))
    master, terminal = pty.openpty()
    os.fchmod(terminal, 0o622)
    sources, before = {"disk": str(node), "terminal": os.ttyname(terminal)}, node.stat()
    pod = pods.make(sh("chown 7 /dev/disk && chmod 666 /dev/disk && head -c 3 /dev/disk | wc -c; chmod 666 /dev/terminal 2>/dev/null;"
                       "echo >/dev/terminal && [ /dev/stdin -ef /dev/null ] && echo own",
                       mounts=[{"volume": name, "path": f"/dev/{name}"} for name in sources]),
                    volumes=[{"name": name, "kind": "host", "source": source} for name, source in sources.items()])
    with open(master), open(terminal):
        pod.run(*flags)
        assert pod.log() == ["3", "own"]
        assert node.stat() == before and os.fstat(terminal).st_mode & 0o777 == 0o622


def test_devices_are_limited_by_version_2_of_control_groups_too(pods):
    """A host that has nothing else: a private view of this one, if it has version 2 at all."""
    unified = CGROUPS / "unified"
    if not (unified / "cgroup.procs").exists():
        pytest.skip("this host has version 2 only, or not at all: the other tests see to it")
    pod = pods.make(["sh", "-c", "mknod /dev/kmsg c 1 11; cat /dev/kmsg; echo x > /dev/null && echo null"])
    script = f"mount --bind {unified} {CGROUPS} && exec {engine_binary()} run --net=none {pod.uuid}"
    result = subprocess.run([*OWN_MOUNTS, "sh", "-c", script], cwd=pod.dir, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    assert sorted(pod.log()) == ["cat: can't open '/dev/kmsg': Operation not permitted", "null"]
    assert not list(unified.glob(f"rkt/{pod.uuid}.*"))


def test_a_limit_that_cannot_be_enforced_is_an_error_unless_told_otherwise(pods):
    def run(*flags):
        pod = pods.make(sh("true", isolators=[isolator("resource/memory", limit="50M")]))
        script = f"mount -t tmpfs none {CGROUPS}/memory && exec {engine_binary()} run --net=none {' '.join(flags)} {pod.uuid}"
        return subprocess.run([*OWN_MOUNTS, "sh", "-c", script], cwd=pod.dir, capture_output=True, text=True)
    if not (CGROUPS / "memory").exists():
        pytest.skip("needs version 1 of control groups")
    refused = run()
    assert refused.returncode == 254 and "memory limit of app \"app\" cannot be enforced" in refused.stderr
    told = run("--best-effort-limits")
    assert told.returncode == 0 and "is not enforced" in told.stderr


def test_a_group_with_processes_cannot_limit_pods_and_says_so(pods):
    """In a container the topmost control group is an ordinary one, which has limits or processes below it, not both."""
    if not (CGROUPS / "cgroup.controllers").exists():
        pytest.skip("needs version 2 of control groups alone")

    def run(*isolators):
        pod = pods.make(sh("true", isolators=isolators))
        group = CGROUPS / f"test-{pod.uuid}"
        group.mkdir()
        inner = f"mount --bind {group} {CGROUPS} && exec {engine_binary()} run --net=none {pod.uuid}"
        script = f"echo $$ > {group}/cgroup.procs && exec {shlex.join(OWN_MOUNTS)} sh -c '{inner}'"
        result = subprocess.run(["sh", "-c", script], cwd=pod.dir, capture_output=True, text=True)
        subprocess.run(["rmdir", group / "rkt", group], check=True)
        return result
    refused = run(isolator("resource/memory", limit="50M"))
    assert refused.returncode == 254 and "has processes of its own" in refused.stderr
    assert run().returncode == 0


@pytest.mark.slow
def test_thousands_of_apps_are_an_error_and_not_a_mess(pods):
    pod = pods.make(*[app(["true"], f"a{i}") for i in range(5000)])
    result = pod.run()
    assert result.returncode == 254 and "Too many open files" in result.stderr
    assert not pod.cgroups()


def test_pre_start_comes_first_and_must_succeed(pods):
    def handlers(script):
        return [{"name": "pre-start", "exec": ["/bin/sh", "-c", script]},
                {"name": "post-stop", "exec": ["/bin/sh", "-c", "echo after"]}]
    pod = pods.make(sh("echo main; exit 4", eventHandlers=handlers("echo before")))
    assert pod.run().returncode == 4
    assert pod.log() == ["before", "main", "after"]
    pod = pods.make(sh("echo main", eventHandlers=handlers("exit 9")))
    assert pod.run().returncode == 9
    assert "main" not in pod.log()


@pytest.mark.parametrize("caps", [["CAP_CHOWN"], []])
def test_handlers_are_roots_whoever_the_app_runs_as(pods, caps):
    """They prepare what the app needs; with what root may in this app, and no more."""
    script = "echo $(id -u):$(id -G) $(grep CapPrm /proc/self/status)"
    one = sh(script, user="33", group="44", supplementaryGIDs=[5], isolators=[isolator("os/linux/capabilities-retain-set", set=caps)],
             eventHandlers=[{"name": name, "exec": ["/bin/sh", "-c", script]} for name in ("pre-start", "post-stop")])
    pod = pods.make(one)
    assert pod.run().returncode == 0
    root = f"0:0 CapPrm: {len(caps):016x}"
    assert pod.log() == [root, "33:44 5 CapPrm: 0000000000000000", root]


def test_a_pod_can_be_stopped_while_roots_handler_runs(pods):
    pod = pods.make(sh("echo main", user="33", group="44",
                       eventHandlers=[{"name": "pre-start", "exec": ["/bin/sh", "-c", "echo up; sleep 100"]}]))
    process = pod.start()
    begin = time.monotonic()
    process.terminate()
    assert pod.finish(process).returncode == 0
    assert time.monotonic() - begin < 8 and pod.log() == ["up"]


def test_a_command_ends_though_its_children_go_on_writing(pods):
    pod = pods.make(sh("echo up; sleep 100"))
    process = pod.start()
    assert pod.enter("sh", "-c", "for i in 1 2 3 4; do yes & done; exit 3", stdout=subprocess.DEVNULL).returncode == 3
    pod.stop("--force")
    pod.finish(process)


def test_interactive_apps_read_our_input(pods):
    result = pods.make(["sh", "-c", "cat; echo err >&2"]).run("--interactive", input="typed\n")
    assert (result.stdout, result.stderr) == ("typed\n", "err\n")


def test_enter_runs_beside_the_app_under_its_limits(pods):
    pod = pods.make(sh("cat /proc/self/status > /tmp/mine; echo up; sleep 100"))
    process = pod.start()
    script = ("grep -E 'Cap|Seccomp|NoNew' /proc/self/status > /tmp/a; grep -E 'Cap|Seccomp|NoNew' /tmp/mine |"
              "diff - /tmp/a && cat /proc/1/cgroup >/dev/null; readlink /proc/self/ns/cgroup; exit 6")
    entered = pod.enter("sh", "-c", script)
    groups = [g for g in pod.cgroups() if (g / "cgroup.procs").exists()]
    assert entered.returncode == 6, entered.stderr
    assert groups
    pod.stop()
    pod.finish(process)
    assert pod.enter("true").returncode == 254


def test_a_command_that_enters_has_a_terminal_of_its_own(pods):
    """^C ends the command, and nothing keeps signals from it."""
    pod = pods.make(sh("echo up; sleep 100"))
    process = pod.start()
    ours, theirs = pty.openpty()
    pid = f"--pid={(pod.dir / 'pid').read_text()}"
    entered = pod.call("enter", pid, "--appname=app", "--", "sh", "-c",
                       "tty; ps -o pid,pgid; grep SigBlk /proc/self/status; exec cat",
                       stdin=theirs, stdout=theirs, stderr=theirs,
                       program=engine_after(pods, "signal.signal(signal.SIGINT, signal.SIG_IGN)"))  # as a shell does for `command &`
    os.close(theirs)
    shown = b""

    def read_until(text, times):
        nonlocal shown
        while shown.count(text) < times:
            assert select.select([ours], [], [], 30)[0], shown
            shown += os.read(ours, 4096)
    read_until(b"SigBlk:\t0000000000000000", 1)
    os.write(ours, b"there\n")
    read_until(b"there", 2)  # as typed, and from cat: the shell before it would take ^C for its last command
    os.write(ours, b"\x03")
    assert entered.wait(10) == 130
    os.close(ours)
    pod.stop("--force")
    pod.finish(process)
    assert b"/dev/pts/0" in shown, shown
    assert not re.search(rb"^ *\d+ +0\b", shown, re.M), shown  # shells give the terminal back to a group they can name


def test_a_command_signals_only_its_own_group(pods):
    pod = pods.make(sh("echo up; sleep 100"))
    process = pod.start()
    entered = pod.enter("sh", "-c", "trap 'echo caught; exit 7' TERM; kill 0; sleep 1")
    pod.stop("--force")
    pod.finish(process)
    assert (entered.returncode, entered.stdout) == (7, "caught\n")


def test_a_command_ends_with_the_rkt_that_entered(pods):
    pod = pods.make(sh("echo up; sleep 100"))
    process = pod.start()
    pid = f"--pid={(pod.dir / 'pid').read_text()}"
    entered = pod.call("enter", pid, "--appname=app", "--", "sh", "-c", "echo in; sleep 200")
    assert entered.stdout.readline() == "in\n"
    entered.kill()
    entered.wait()
    until(lambda: "sleep 200" not in pod.enter("ps").stdout)
    shown = pod.enter("ps").stdout
    pod.stop("--force")
    pod.finish(process)
    assert "sleep 200" not in shown and "sleep 100" in shown


def test_private_users_are_others_on_the_host(pods):
    volume = pods.data / "volume"  # memory file systems can be id-mapped since Linux 6.3 only
    volume.mkdir()
    (volume / "given").write_text("x")
    pod = pods.make(sh("id -u; stat -c %u /bin/busybox /data/given; echo new > /data/taken; echo new > /own;"
                       "echo up > /dev/stdout; sleep 100", mounts=[{"volume": "data", "path": "/data"}]),
                    volumes=[{"name": "data", "kind": "host", "source": str(volume)}])
    process = pod.start("--private-users=200000:65536")
    entered = pod.enter("sh", "-c", "id -u; cat /proc/self/uid_map")
    owner = os.stat(f"/proc/{(pod.dir / 'pid').read_text()}/mountinfo").st_uid
    uids = pathlib.Path(f"/proc/{(pod.dir / 'pid').read_text()}/status").read_text()
    pod.stop()
    pod.finish(process)
    assert pod.log() == ["0", "0", "0", "up"]
    assert re.search(r"^Uid:\t200000\t", uids, re.M) and owner == 0
    assert entered.stdout.split() == ["0", "0", "200000", "65536"], entered.stderr
    assert (volume / "taken").stat().st_uid == 0  # a volume keeps the numbers its users see
    assert (pod.dir / "overlay/app/upper/own").stat().st_uid == 200000


IN_CHROOT = """#!/bin/sh
# Runs the engine where / is a folder of another root.
mount --make-rshared / && mkdir -p {root} && mount --rbind / {root}
exec chroot {root} /bin/sh -c 'cd "$0" && exec {engine} "$@"' "$PWD" "$@"
"""


def test_a_pod_started_in_a_chroot_has_no_way_to_the_host(pods, tmp_path):
    script = tmp_path / "engine"
    script.write_text(IN_CHROOT.format(root=tmp_path / "root", engine=engine_binary()))
    pod = pods.make(sh("ls /; echo up; sleep 100"))
    process = pod.call("-m", "sh", script, "run", "--net=none", pod.uuid, program="unshare")
    pod.await_log("up")
    entered = pod.enter("ls", "/")
    processes = pod.enter("ps")
    pod.stop()
    pod.finish(process)
    assert entered.stdout.split() == pod.log()[:-1] and "usr" not in pod.log()
    assert len(processes.stdout.splitlines()) == 4, processes.stdout  # a title, PID 1, sleep, ps


@pytest.mark.parametrize("users", ["0:65536", "200000", "x:1", "200000:0", "4294967000:65536"])
def test_users_that_cannot_be(pods, users):
    result = pods.make(["true"]).run(f"--private-users={users}")
    assert result.returncode == 254 and "private users" in result.stderr


def test_fly_has_a_root_of_its_own_and_nothing_else(pods):
    pod = pods.make(["sh", "-c", "ls /; readlink /proc/self/ns/pid; readlink /proc/self/ns/net; hostname; exit 5"])
    result = pod.finish(pod.call("fly", pod.uuid))
    assert result.returncode == 5, result.stderr
    mine = [os.readlink(f"/proc/self/ns/{kind}") for kind in ("pid", "net")]
    assert pod.log()[-3:] == [*mine, os.uname().nodename]
    assert "busybox" not in pod.log() and "bin" in pod.log()


@pytest.mark.parametrize("place", ["/proc", "/sys", "/dev", "/"])
def test_fly_mounts_nothing_on_the_host_wherever_a_link_leads_a_volume(pods, tmp_path, place):
    tree = pods.tree("link" + place.replace("/", "-"), lambda root: ((root / "proc").mkdir(), (root / "v").symlink_to(place)))
    pod = pods.make(app(["true"], mounts=[{"volume": "v", "path": "/v"}]), trees=(tree, "busybox"),
                    volumes=[{"name": "v", "kind": "host", "source": str(tmp_path)}])
    script = 'cat /proc/self/mounts; echo; "$@" >&2; cat /proc/self/mounts'
    done = subprocess.run([*OWN_MOUNTS, "sh", "-c", script, "sh", engine_binary(), "fly", pod.uuid], cwd=pod.dir,
                          capture_output=True, text=True, timeout=60)
    before, after = done.stdout.split("\n\n")
    assert after.splitlines() == before.splitlines(), done.stderr


def test_a_pod_with_a_token_is_told_of_the_metadata_service(pods):
    def url(net):
        pod = pods.make(["sh", "-c", "echo url=$AC_METADATA_URL"])
        pod.run("--mds-token=0123", net=net)
        return pod.log()
    pod = pods.make(["sh", "-c", "echo up; sleep 100"])
    process = pod.start("--mds-token=0123")
    shown = pathlib.Path(f"/proc/{process.pid}/cmdline").read_text()
    pod.stop("--force")
    pod.finish(process)
    assert "0123" not in shown.replace(pod.uuid, "") and pod.uuid in shown
    assert url("host") == ["url=http://127.0.0.1:18112/0123"]
    assert url("none") == ["url="]


def test_hosts_files_are_the_pods(pods):
    pod = pods.make(["cat", "/etc/hosts", "/etc/resolv.conf", "/etc/hostname"])
    for name in ("hosts", "resolv.conf", "hostname"):
        (pod.dir / name).write_text(f"my {name}\n")
    pod.run()
    assert pod.log() == ["my hosts", "my resolv.conf", "my hostname"]


@pytest.mark.slow
def test_nothing_is_left(pods):
    mounts = pathlib.Path("/proc/self/mountinfo")
    done = [pods.make(["true"]) for _ in range(5)]
    for pod in done:
        assert pod.run().returncode == 0
    assert str(pods.data) not in mounts.read_text()
    assert not any(pod.cgroups() for pod in done)
