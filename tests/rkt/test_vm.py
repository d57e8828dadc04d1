"""Pods in virtual machines. The guests are emulated, which is slow, so each boot checks many things. PEER_KERNEL names
the guest's kernel; without it, the one that ./dev has unpacked is used."""
import fcntl
import json
import os
import pathlib
import pty
import random
import select
import signal
import socket
import struct
import subprocess
import tarfile
import termios

import pytest

from harness.pods import Pods
from harness.rkt import children
from harness.vm import GUEST_TIMEOUT_S, configure, why_no_vms

KVM = "--stage1-name=kvm"
WAITS = "echo up; while :; do sleep 1000 & wait; done"
boots = pytest.mark.no_sanitizer(reason="the guest's init has to be a static program")


@pytest.fixture
def pods(rkt):
    if why_no_vms():
        pytest.skip(why_no_vms())
    configure(rkt.config)
    pods = Pods(rkt)
    ordinary = pods.begin("--stage1-name=stage1-coreos", "--private-users", *pods.app("true")).end()
    if ordinary.status:
        pytest.skip(f"pods with private users do not run here: {ordinary.err}")
    return pods


@pytest.fixture
def connected(rkt, pods, host):
    yield Pods(rkt, host)
    for process in rkt.started:
        process.kill()
        process.wait()
    host.run(*rkt.argv("gc", "--grace-period=0s"))


def end(pod):
    pod.process.wait(GUEST_TIMEOUT_S)
    return pod.end()


def enter(rkt, pod, script, *flags, **kw):
    return rkt("enter", *flags, pod.uuid, "/bin/sh", "-c", script, timeout=GUEST_TIMEOUT_S, **kw)


def processes(pod):
    """The PIDs of the proxy, virtiofsd and QEMU."""
    (proxy,) = children(pod.process.pid)
    return proxy, *children(proxy)


def status_of(pid):
    lines = pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
    return {name: value.split() for name, value in (line.split(":", 1) for line in lines)}


def volume(rkt, name, options=""):
    (rkt.dir / name).mkdir()
    return f"--volume={name},kind=host,source={rkt.dir / name}{options}", f"--mount=volume={name},target=/{name}"


@boots
def test_a_pod_serves_a_port_from_a_machine_of_its_own(rkt, host, connected):
    script = ("trap 'echo bye >&2; exit 7' USR1; while :; do cat /ro/word | nc -l -p 80; done & "
              "until netstat -ltn | grep -q ':80 '; do sleep 0.1; done; " + WAITS)
    volumes = *volume(rkt, "rw"), *volume(rkt, "ro", ",readOnly=true")
    (rkt.dir / "ro/word").write_text("hello")
    pod = connected.start("--stage1-name=coreos.com/rkt/stage1-kvm:1.30.0", "--net=default:IP=172.16.28.9", "--hostname=box",
                          "--port=80-tcp:8080", *volumes, *connected.app(script, "--memory=64Mi"))
    assert host.ask("127.0.0.1", 8080) == "hello"

    said = enter(rkt, pod, "cat /proc/sys/kernel/random/boot_id /sys/fs/cgroup/memory.max; hostname; hostname -i; "
                 "grep Seccomp: /proc/self/status; cat >/rw/new; chown 5:6 /rw/new; touch /ro/new; exit 3", input="text", status=3)
    boot_id, *rest = said.out.split()
    assert boot_id not in pathlib.Path("/proc/sys/kernel/random/boot_id").read_text()
    assert rest == [str(64 << 20), "box", "172.16.28.9", "Seccomp:", "2"] and "Read-only" in said.err
    new = rkt.dir / "rw/new"
    assert (new.read_text(), new.stat().st_uid, new.stat().st_gid) == ("text", 5, 6)

    proxy, virtiofsd, qemu = processes(pod)
    users = {int(status_of(pid)["Uid"][0]) for pid in (proxy, virtiofsd, qemu)}
    assert len(users) == 3 and min(users) >= 65536
    assert status_of(proxy)["CapPrm"] == status_of(qemu)["CapPrm"] == ["0" * 16]
    assert not any(fd.is_dir() for fd in pathlib.Path(f"/proc/{proxy}/fd").iterdir())
    for pid in virtiofsd, qemu:
        assert status_of(pid)["Seccomp"] == ["2"] and f"{pod.uuid}.vm" in pathlib.Path(f"/proc/{pid}/cgroup").read_text()
    share = pathlib.Path(f"/proc/{virtiofsd}/root")
    assert sorted(str(p.relative_to(share)) for p in share.glob("*/*")) == ["apps/sh", "volumes/ro", "volumes/rw"]
    assert [bool(os.statvfs(share / p).f_flag & os.ST_RDONLY) for p in (".", "volumes/ro", "volumes/rw")] == [True, True, False]

    rkt("kill", "--signal=USR1", pod.uuid, timeout=GUEST_TIMEOUT_S)
    assert end(pod).status == 7 and "app-sh=7" in rkt("status", pod.uuid).out
    log = (rkt.folder(pod.uuid) / "logs/sh").read_text().splitlines()
    assert [line.split(" ", 1)[1] for line in log] == ["stdout F up", "stderr F bye"]


@boots
@pytest.mark.slow
def test_apps_share_a_volume_become_ready_and_stop_in_time(rkt, pods):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(rkt.dir / "notify"))
        manager.settimeout(GUEST_TIMEOUT_S)
        pod = pods.start(KVM, "--volume=v,kind=empty,mode=0770,gid=9", "--mount=volume=v,target=/v",
                         *pods.app("trap '' TERM USR2; mkfifo /v/fifo; id -u >/v/fifo; " + WAITS, "--name=deaf", "--stop-timeout=1h",
                                   user="1000", group="1000", supplementaryGIDs=[9]),
                         *pods.app("trap 'echo $user' USR2; until [ -p /v/fifo ]; do sleep 0.1; done; read user </v/fifo; " + WAITS,
                                   "--name=good", "--readonly-rootfs=true"),
                         apps=2, env={**os.environ, "NOTIFY_SOCKET": str(rkt.dir / "notify")})
        assert manager.recv(100) == b"READY=1"
    pod.process.send_signal(signal.SIGUSR2)
    assert pod.line() == "1000"

    unread = rkt.start("enter", "--app=good", pod.uuid, "/bin/sh", "-c", "yes")
    assert unread.stdout.readline() == "y\n"
    assert "Read-only" in enter(rkt, pod, "touch /new", "--app=good", status=1).err
    assert rkt("app", "exec", "--as-app", "--app=deaf", pod.uuid, "--", "/bin/sh", "-c", "id -u", timeout=GUEST_TIMEOUT_S).out == "1000\n"
    unread.kill()
    unread.wait()

    rkt("stop", "--timeout=5s", pod.uuid, timeout=GUEST_TIMEOUT_S)
    said = end(pod)
    assert said.status == 137 and '"deaf" was killed because it did not stop in time' in said.err
    assert "app-good=143" in rkt("status", pod.uuid).out


@boots
@pytest.mark.slow
def test_bytes_pass_unchanged_and_a_kill_for_memory_is_explained(rkt, pods):
    data = random.Random(1).randbytes(3 << 20)
    argv = rkt.argv("run", "--insecure-options=image", "--net=none", "--interactive", KVM,
                    *pods.app("cat; exec dd if=/dev/zero of=/dev/null bs=64M count=1", "--memory=16Mi"))
    done = subprocess.run(argv, input=data, capture_output=True, timeout=GUEST_TIMEOUT_S)
    assert done.returncode == 137 and b"killed for lack of memory" in done.stderr
    assert done.stdout == data


def expect(terminal, text):
    seen = b""
    while text.encode() not in seen:
        assert select.select([terminal], [], [], GUEST_TIMEOUT_S)[0], seen
        seen += terminal.read(1)


@boots
@pytest.mark.slow
def test_run_and_enter_have_terminals_that_follow_the_users(rkt, pods):
    script = ("trap 'exit 9' INT; for size in '30 100' '40 120'; do until [ \"$(stty size)\" = \"$size\" ]; do sleep 0.1; done; "
              "echo $TERM $size; done; while :; do sleep 0.1; done")
    uuid = rkt("prepare", "--quiet", "--insecure-options=image", KVM, *pods.app(script)).out.strip()
    users = []
    for words in ("run-prepared", "--net=none", "--interactive", uuid), ("enter", uuid, "/bin/sh", "-c", script):
        master, slave = pty.openpty()
        terminal = open(master, "r+b", buffering=0)
        fcntl.ioctl(master, termios.TIOCSWINSZ, struct.pack("4H", 30, 100, 0, 0))
        process = rkt.start(*words, stdin=slave, stdout=slave, env={**os.environ, "TERM": "vt52"})
        os.close(slave)
        expect(terminal, "vt52 30 100\r\n")
        fcntl.ioctl(master, termios.TIOCSWINSZ, struct.pack("4H", 40, 120, 0, 0))
        process.send_signal(signal.SIGWINCH)
        expect(terminal, "vt52 40 120\r\n")
        users.append((process, terminal))
    for process, terminal in reversed(users):
        with terminal:
            terminal.write(b"\x03")
            assert process.wait(GUEST_TIMEOUT_S) == 9
            assert termios.tcgetattr(terminal)[3] & termios.ICANON


@boots
@pytest.mark.slow
def test_the_guest_has_each_network_and_dies_with_stage1(rkt, connected):
    (rkt.config / "net.d").mkdir()
    (rkt.config / "net.d/six.conf").write_text('{"cniVersion": "0.4.0", "name": "six", "type": "ptp", "mtu": 1400, '
                                               '"ipam": {"type": "host-local", "subnet": "fd00:5::/64"}}')
    sysctl = [{"name": "os/unix/sysctl", "value": {"net.ipv4.ip_default_ttl": "33"}}]
    pod = connected.start(KVM, "--net=six,default", *connected.app(WAITS, isolators=sysctl))
    said = enter(rkt, pod, "for host in 172.16.28.1 fd00:5::1; do ping -c 1 -W 60 $host >&2 || exit; done; "
                 "cat /sys/class/net/eth[01]/mtu /proc/sys/net/ipv4/ip_default_ttl")
    assert said.out.split() == ["1400", "1500", "33"]
    running = [os.pidfd_open(pid) for pid in processes(pod)]
    rkt("stop", "--force", pod.uuid)
    for fd in running:
        assert select.select([fd], [], [], GUEST_TIMEOUT_S)[0]
        os.close(fd)


@boots
@pytest.mark.slow
def test_the_pod_fails_when_virtiofsd_dies(pods):
    pod = pods.start(KVM, *pods.app(WAITS))
    os.kill(processes(pod)[1], signal.SIGKILL)
    said = end(pod)
    assert said.status == 254 and "the virtual machine ended before the pod" in said.err
    assert "PCI: Fatal" not in said.err  # Every boot prints this.


@pytest.mark.parametrize("members", [{"name": "coreos.com/rkt/stage1-kvm", "version": "1.30.0"}, {"location": "/opt/stage1-kvm.aci"}])
def test_the_configuration_makes_machines_the_default(rkt, pods, members):
    (rkt.config / "stage1.d").mkdir()
    (rkt.config / "stage1.d/vm.json").write_text(json.dumps({"rktKind": "stage1", "rktVersion": "v1", **members}))
    assert "a virtual machine has its own kernel" in pods.run("--ipc=parent", *pods.app("true"), status=254).err
    assert "a virtual machine has its own kernel" in rkt("app", "sandbox", "--net=none", "--ipc=parent", status=254).err
    pods.run("--stage1-name=stage1-coreos", "--ipc=parent", *pods.app("true"))
    (rkt.config / "stage1.d/vm.json").write_text("{")
    assert "vm.json" in pods.run(*pods.app("true"), status=254).err


def test_an_export_has_the_ids_that_a_pod_with_private_users_saw(rkt, pods):
    pod = pods.begin("--private-users", *pods.app("touch /a /b; chown 5:65535 /b"))
    assert pod.end().status == 0
    file = rkt.folder(pod.uuid) / "overlay/sh/upper/a"
    os.setxattr(file, "security.capability", struct.pack("<6I", 0x3000001, 1, 0, 0, 0, file.stat().st_uid))  # as the pod's setcap does
    rkt("export", pod.uuid, rkt.dir / "out.aci")
    with tarfile.open(rkt.dir / "out.aci") as image:
        assert [(m.name, m.uid, m.gid) for m in image if m.uid or m.gid] == [("rootfs/b", 5, 65535)]
        capabilities = image.getmember("rootfs/a").pax_headers["SCHILY.xattr.security.capability"]
    assert capabilities.encode() == struct.pack("<5I", 0x2000001, 1, 0, 0, 0)


@pytest.mark.parametrize("flags, settings, message", [
    (["--net=host"], "", "--net=host cannot work"),
    (["--net=none", "--ipc=parent"], "", "--ipc=parent cannot work"),
    (["--net=none", "--volume=v,kind=host,source=/dev/null", "--mount=volume=v,target=/v"], "", "only directories and regular files"),
    (["--net=none"], "RKT_KVM_BOOT_TIMEOUT=10ms\r\n", "did not boot within 0.01 s"),
    (["--net=none"], "RKT_KVM_MEMORY=1\n", "line 4: unknown setting RKT_KVM_MEMORY"),
    (["--net=none"], "tcg\n", "kvm.env: line 4: expected NAME=VALUE"),
    (["--net=none"], "RKT_KVM_KERNEL=/none/vmlinuz-1\n", "read the kernel /none/vmlinuz-1"),
])
def test_what_cannot_work_fails_with_the_reason(rkt, pods, flags, settings, message):
    with open(rkt.config / "kvm.env", "a") as file:
        file.write(settings)
    assert message in rkt("run", "--insecure-options=image", KVM, *flags, *pods.app("true"), status=254).err
