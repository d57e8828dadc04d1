"""What root inside a pod cannot do. tests/rkt/probe.c makes the attempts; pods run here without the seccomp
filter that `rkt prepare` adds, so each wall has to stand without the one before it."""
import os
import pathlib
import pty
import re
import struct
import time

import pytest

from harness.engine import Pods, app, engine_binary, isolator, probe_binary, why_not

pytestmark = [pytest.mark.skipif(why_not() is not None, reason=str(why_not())),
              pytest.mark.skipif(not os.path.exists(probe_binary()), reason="rkt-probe is not built")]

ATTEMPTS = """mount remount unmount new-mount-api user-namespace-mount trace-init write-init-exe read-init-exe init-root
init-environment init-fds init-memory setns-init setns-own pidfd-of-init pidfd-getfd core-pattern hostname sysrq module
reboot handle device device-in-dev cgroups sysfs keyring ambient-capability kernel-log chroot-escape""".split()


@pytest.fixture(scope="module")
def pods():
    with Pods() as p:
        yield p


def attempt(pods, **settings):
    pod = pods.make(app(["/bin/probe"], **settings))
    result = pod.run(env=os.environ | {"HOST_SECRET": "not for pods"})
    assert result.returncode == 0, result.stderr
    return dict(line.split(" ", 1) for line in pod.log())


@pytest.fixture(scope="module")
def results(pods):
    return attempt(pods)


@pytest.mark.parametrize("name", ATTEMPTS)
def test_root_in_a_pod_cannot(results, name):
    assert results[name] != "YES"


def test_every_attempt_is_listed(results):
    assert sorted(results) == sorted(ATTEMPTS)


def test_who_may_trace_gains_nothing_but_the_pod(pods):
    """CAP_SYS_PTRACE opens the supervisor, which has nothing to give."""
    caps = isolator("os/linux/capabilities-retain-set", set=["CAP_SYS_PTRACE", "CAP_SYS_CHROOT"])
    assert attempt(pods, isolators=[caps])["write-init-exe"] in ("Read-only file system", "Text file busy")
    script = ("tr '\\0' ' ' < /proc/1/environ; tr '\\0' ' ' < /proc/1/cmdline; echo; ls /proc/1/root/ /proc/1/cwd/;"
              "ls -l /proc/1/fd; grep CapPrm /proc/1/status")
    pod = pods.make(app(["sh", "-c", script], isolators=[caps]))
    pod.run(env=os.environ | {"HOST_SECRET": "not for pods"})
    text = "\n".join(pod.log())
    assert "not for pods" not in text and "stage1" not in text
    assert "etc" not in text and "usr" not in text  # its root is empty
    assert text.count("->") == 1 and "socket:" in text  # the way to its parent
    assert "CapPrm:\t0000000000000020" in text  # CAP_KILL


def test_a_pod_does_not_see_what_tells_of_others_work(pods):
    """Interrupts, and how often each processor got hot, where the machine counts that."""
    pod = pods.make(["sh", "-c", "cat /proc/interrupts /proc/keys /proc/timer_list; cat /sys/devices/system/cpu/cpu*/thermal_throttle/*; "
                                 "cat /sys/devices/system/cpu/online"])
    assert pod.run().returncode == 0
    seen = [line for line in pod.log() if not line.startswith("cat: can't open")]
    assert seen == [pathlib.Path("/sys/devices/system/cpu/online").read_text().strip()]


def test_who_waits_for_the_end_handler_has_no_more_rights_than_the_app(pods):
    """It stays beside the app, which may be allowed to trace it."""
    caps = isolator("os/linux/capabilities-retain-set", set=["CAP_SYS_PTRACE", "CAP_DAC_OVERRIDE"])
    script = "for p in /proc/[2-9]*; do grep CapPrm $p/status; done; cat /proc/[2-9]*/environ"
    pod = pods.make(app(["sh", "-c", script], isolators=[caps],
                        eventHandlers=[{"name": "post-stop", "exec": ["true"]}]))
    assert pod.run(env=os.environ | {"HOST_SECRET": "not for pods"}).returncode == 0
    text = "\n".join(pod.log())
    assert {line for line in pod.log() if "CapPrm" in line} == {"CapPrm:\t0000000000080002"}
    assert "not for pods" not in text


HUNTER = {"isolators": [isolator("os/linux/capabilities-retain-set", set=["CAP_SYS_PTRACE", "CAP_DAC_OVERRIDE"])]}


def harmless_filter():
    """struct sock_filter[]: refuses what the engine itself calls last, and a command need not."""
    if os.uname().machine != "x86_64":
        return b""
    load, equal, answer = 0x20, 0x15, 0x06
    refused = (0, 3, 56, 57, 126, 435)  # read, close, clone, fork, capset, clone3
    code = [(load, 0, 0, 0), *((equal, len(refused) - i, 0, nr) for i, nr in enumerate(refused)),
            (answer, 0, 0, 0x7fff0000), (answer, 0, 0, 0x00050001)]
    return b"".join(struct.pack("=HBBI", *i) for i in code)


def test_who_may_trace_takes_over_no_command_that_enters(pods):
    """It can stop the command at its first moment, which has to be one with no more than the app's rights."""
    pod = pods.make(app(["/bin/probe", "hunt"], **HUNTER), app(["sleep", "100"], name="other", **HUNTER))
    (pod.dir / "appsinfo/other/seccomp").write_bytes(harmless_filter())
    process = pod.start()
    as_it_should = "caught: filter" if harmless_filter() else "caught:"
    pod.await_log(as_it_should)  # the other app
    end = time.monotonic() + 60
    while len(pod.log()) <= 7 and time.monotonic() < end:  # how many it catches depends on who else works here
        entered = pod.enter("true", app="other", env=os.environ | {"HOST_SECRET": "not for pods"})
        assert entered.returncode == 0, entered.stderr
    pod.stop("--force")
    pod.finish(process)
    assert len(pod.log()) > 7 and set(pod.log()) == {"up", as_it_should}


def test_who_may_trace_takes_over_no_app_that_starts_later(pods):
    """The other is late: it has much to mount."""
    volumes = [{"name": f"v{i}", "kind": "empty"} for i in range(200)]
    late = app(["sleep", "100"], name="late", mounts=[{"volume": v["name"], "path": f"/m/{v['name']}"} for v in volumes],
               **HUNTER)
    pod = pods.make(app(["/bin/probe", "hunt"], **HUNTER), late, volumes=volumes)
    process = pod.call("run", pod.uuid, env=os.environ | {"HOST_SECRET": "not for pods"})
    pod.await_log("caught:")
    pod.stop("--force")
    pod.finish(process)
    assert set(pod.log()) == {"up", "caught:"}


def test_no_descriptor_of_the_host_comes_along(pods):
    with open("/etc/passwd") as leaked:
        os.set_inheritable(leaked.fileno(), True)
        pod = pods.make(["sh", "-c", "for f in /proc/self/fd/*; do readlink $f; done"])
        pod.run(close_fds=False)
    kinds = [line for line in pod.log() if not line.startswith("pipe:")]
    assert kinds == ["/dev/null"], kinds


def test_the_hosts_processes_are_not_seen(pods):
    pod = pods.make(["sh", "-c", "ls -d /proc/[0-9]* | wc -l; kill -9 -1; echo still here"])
    pod.run()
    assert int(pod.log()[0]) <= 4


def test_a_fork_bomb_has_an_end(pods):
    pod = pods.make(["sh", "-c", "cat /proc/self/cgroup > /dev/null; echo up; sleep 100"])
    process = pod.start()
    limits = [(g / "pids.max").read_text().strip() for g in pod.cgroups() if (g / "pids.max").exists()]
    pod.stop()
    pod.finish(process)
    threads = int(pathlib.Path("/proc/sys/kernel/threads-max").read_text())
    assert limits == [str(min(16384, threads // 2))]


def test_our_program_runs_from_a_read_only_mount(pods):
    pod = pods.make(["sh", "-c", "echo up; sleep 100"])
    process = pod.start()
    flags = [os.statvfs(f"/proc/{pid}/exe").f_flag for pid in (process.pid, (pod.dir / "pid").read_text())]
    pod.stop("--force")
    pod.finish(process)
    assert all(f & os.ST_RDONLY for f in flags)


def test_a_command_that_is_our_own_program_cannot_change_it(pods):
    """CVE-2019-5736: the visitor is made to execute itself, and held open for writing."""
    def trap(root):
        (root / "trap").write_text("#!/proc/self/exe\n")
        (root / "trap").chmod(0o755)
    tree = pods.tree("trap", trap)
    before = pathlib.Path(engine_binary()).read_bytes()
    pod = pods.make(["sh", "-c", "echo up; while :; do for p in /proc/[0-9]*; do"
                     "  (echo pwned > $p/exe) 2>/dev/null && echo written; done; done"], trees=(tree, "busybox"))
    process = pod.start()
    for _ in range(20):
        pod.enter("/trap")
    pod.stop("--force")
    pod.finish(process)
    assert "written" not in pod.log()
    assert pathlib.Path(engine_binary()).read_bytes() == before


def test_an_app_cannot_command_the_terminal_that_shows_its_output(pods):
    ours, theirs = pty.openpty()
    pod = pods.make(["printf", "\\033[31mred\\033[m \\033]0;title\\007\\n"])
    process = pod.call("run", pod.uuid, stdout=theirs)
    process.wait()
    shown = b""
    while b"\n" not in shown:
        shown += os.read(ours, 4096)
    os.close(ours)
    os.close(theirs)
    pod.finish(process)
    assert b"\x1b[31mred\x1b[m ?]0;title?" in shown
    assert pod.log() == ["\x1b[31mred\x1b[m \x1b]0;title\x07"]  # as it was


def test_control_groups_that_an_app_has_made_are_removed(pods):
    caps = isolator("os/linux/capabilities-retain-set", set=["CAP_SYS_ADMIN", "CAP_DAC_OVERRIDE"])
    nest = ("mkdir /tmp/c; mount -t cgroup -o pids none /tmp/c || mount -t cgroup2 none /tmp/c;"
            "cd /tmp/c && mkdir -p a/b/c d && (echo 0 > a/b/c/cgroup.procs; sleep 100 &); ls -d a/b/c")
    pod = pods.make(app(["sh", "-c", nest], isolators=[caps]))
    result = pod.run()
    assert (result.returncode, result.stderr, pod.log()) == (0, "", ["a/b/c"])
    assert pod.cgroups() == []


def test_an_image_cannot_ask_whose_the_hosts_files_are(pods, tmp_path):
    """By a user, or an /etc/passwd, that is a link to what the engine has open."""
    (tmp_path / "passwd").write_text("spy:x:4242:0::/:\n")
    os.chown(tmp_path / "passwd", 4242, 0)
    for fd in range(3, 9):
        path = f"/proc/self/fd/{fd}/{'../' * 12}{tmp_path}/passwd"

        def link(root):
            (root / "etc").mkdir()
            (root / "etc/passwd").symlink_to(path)
        for user, trees in ((path, ("busybox",)), ("spy", (pods.tree(f"passwd{fd}", link), "busybox"))):
            result = pods.make(app(["true"], user=user), trees=trees).run()
            assert result.returncode == 254 and "is not in the image" in result.stderr


# Every member of an app, and how an image would name something of the host by it. None: it names nothing.
NAMES_THE_HOST = {
    "exec": lambda host: {"exec": [f"{host}/program"]},
    "eventHandlers": lambda host: {"eventHandlers": [{"name": "pre-start", "exec": [f"{host}/program"]}]},
    "user": lambda host: {"user": f"{host}/secret"},
    "group": lambda host: {"group": f"{host}/secret"},
    "workingDirectory": lambda host: {"workingDirectory": host},
    "mountPoints": lambda host: {"mountPoints": [{"name": "v", "path": host}], "mounts": [{"volume": "v", "path": host}]},
    "supplementaryGIDs": None, "environment": None, "ports": None, "isolators": None, "userAnnotations": None, "userLabels": None}


def test_no_member_of_an_image_reaches_the_host(pods, tmp_path):
    """By the links that lead to what a process has open, while the engine still has something open."""
    source = (pathlib.Path(__file__).parents[2] / "src/rkt/appc/manifest_app.c").read_text()
    members = re.findall(r'^        \{"(\w+)", M_', source[source.index("struct shape app_shape"):], re.M)
    assert sorted(members) == sorted(NAMES_THE_HOST), "may the new one name something of the host?"
    (tmp_path / "program").write_text("#!/bin/sh\necho of-the-host\n")
    (tmp_path / "program").chmod(0o755)
    (tmp_path / "secret").write_text("of-the-host\n")
    os.chown(tmp_path / "secret", 4242, 4242)
    volume = {"volumes": [{"name": "v", "kind": "empty"}]}
    script = "id; pwd; ls; cat secret program; touch made"
    for name, settings in NAMES_THE_HOST.items():
        for begin in (*(f"/proc/self/fd/{fd}" for fd in range(3, 9)), "/proc/self/root", "/proc/1/root", "/proc/self/cwd") if settings else ():
            pod = pods.make(app(**{"command": ["sh", "-c", script], **settings(f"{begin}/{'../' * 12}{str(tmp_path)[1:]}")}), **volume)
            said = pod.run()
            shown = said.stdout + said.stderr + "\n".join(pod.log() if (pod.dir / "logs").exists() else [])
            assert "of-the-host" not in shown and "id=4242" not in shown, (name, begin, shown)
            assert sorted(p.name for p in tmp_path.iterdir()) == ["program", "secret"]


def test_an_image_cannot_set_the_hosts_kernel(pods):
    pod = pods.make(app(["true"], isolators=[isolator("os/unix/sysctl", **{"kernel.core_pattern": "|/x"})]))
    result = pod.run()
    assert result.returncode == 254
    assert 'sysctl "kernel.core_pattern" is not the pod\'s own but the host\'s' in result.stderr


def test_an_image_cannot_set_what_the_pod_shares_with_the_host(pods):
    same = pathlib.Path("/proc/sys/kernel/shmmni").read_text().strip()  # should it be set, nothing changes
    pod = pods.make(app(["true"], isolators=[isolator("os/unix/sysctl", **{"kernel.shmmni": same})]))
    result = pod.run("--ipc=parent")
    assert result.returncode == 254
    assert 'sysctl "kernel.shmmni" is not the pod\'s own but the host\'s' in result.stderr


def test_the_pods_own_kernel_settings_are_set(pods):
    settings = isolator("os/unix/sysctl", **{"net.ipv4.ip_forward": "1", "kernel.shmmni": "77"})
    pod = pods.make(app(["cat", "/proc/sys/net/ipv4/ip_forward", "/proc/sys/kernel/shmmni"], isolators=[settings]))
    pod.run()
    assert pod.log() == ["1", "77"]


def test_files_of_the_pod_go_where_links_of_the_image_lead_but_not_into_volumes(pods, tmp_path):
    def links(to):
        def fill(root):
            (root / "etc").mkdir()
            (root / "etc/resolv.conf").symlink_to(to)
        return fill
    volume = {"volumes": [{"name": "v", "kind": "host", "source": str(tmp_path)}]}
    command = app(["cat", "/etc/resolv.conf"], mounts=[{"volume": "v", "path": "/data"}])
    for i, (to, code) in enumerate([("../run/systemd/resolve/stub-resolv.conf", 0), ("/data/new", 254)]):
        pod = pods.make(command, trees=(pods.tree(f"resolv{i}", links(to)), "busybox"), **volume)
        (pod.dir / "resolv.conf").write_text("nameserver 192.0.2.1\n")
        assert pod.run().returncode == code
        assert pod.log() == ([] if code else ["nameserver 192.0.2.1"])
    assert not list(tmp_path.iterdir())


def test_an_image_cannot_place_links_under_the_pods_mounts(pods, tmp_path):
    def links(root):
        (root / "proc").symlink_to("/tmp")
    tree = pods.tree("links", links)
    result = pods.make(["true"], trees=(tree, "busybox")).run()
    assert result.returncode == 254 and "it has to be a folder in the image" in result.stderr
