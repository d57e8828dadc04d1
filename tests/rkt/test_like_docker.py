"""Images of Docker run as Docker runs them: each field of an image's configuration, and what a runtime adds to every
root. The table checks itself: with PODMAN=/usr/bin/podman the same rows are put to podman."""
import dataclasses
import functools
import os
import pathlib
import struct
import subprocess
import tarfile

import pytest

from harness.images import Layered, write_layout
from harness.rkt import BUSYBOX, DEFAULT_PATH, TIMEOUT_S, Rkt, why_no_pods

PASSWD = b"root:x:0:0::/root:/bin/sh\nweb:x:33:44::/var/www:/bin/sh\n"
GROUP = b"root:x:0:\nadm:x:4:web\nwheel:x:10:root\nwww:x:44:\nweb:x:50:\n"
WHO = "echo $(id -u) $(id -g) $(grep Groups /proc/self/status) $HOME"
MAY_BIND = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0).decode()  # cap_net_bind_service=ep
PROGRAM = object()  # stands for the bytes of busybox
HOST_NETWORK = pytest.mark.not_in_vm(reason="it cannot share the host's network")


def link(to):
    return b"", {"type": tarfile.SYMTYPE, "linkname": to}


@dataclasses.dataclass
class Row:
    script: str | None  # the image's Cmd, for a shell; None: the configuration says what runs
    prints: str
    config: dict = dataclasses.field(default_factory=dict)
    files: dict = dataclasses.field(default_factory=dict)  # a second layer
    args: tuple = ()
    net: str = "none"


ROWS = {
    "Cmd alone": Row(None, "a b", {"Cmd": ["echo", "a", "b"]}),
    "Entrypoint alone": Row(None, "a", {"Entrypoint": ["echo", "a"], "Cmd": None}),
    "Entrypoint and Cmd": Row(None, "a b", {"Entrypoint": ["echo", "a"], "Cmd": ["b"]}),
    "arguments replace Cmd": Row(None, "a c", {"Entrypoint": ["echo", "a"], "Cmd": ["b"]}, args=("c",)),
    "Entrypoint taken back": Row(None, "b", {"Entrypoint": [""], "Cmd": ["echo", "b"]}),
    "empty words stay": Row(None, "a  b", {"Cmd": ["echo", "a", "", "b"]}),
    "Cmd from WorkingDir": Row(None, "a", {"WorkingDir": "/bin", "Cmd": ["./echo", "a"]}),
    "Cmd is no folder on PATH": Row(None, "a", {"Env": ["PATH=/opt:/bin"], "Cmd": ["echo", "a"]},
                                    {"opt": None, "opt/echo": None}),

    "no User": Row("echo $(id -u) $(id -G) $HOME", "0 0 10 /root"),
    "User root": Row(WHO, "0 0 Groups: 0 10 /root", {"User": "root"}),
    "User root, at home elsewhere": Row("echo $HOME", "/data", {}, {"etc/passwd": b"root:x:0:0::/data:/bin/sh\n"}),
    "User by name": Row(WHO, "33 44 Groups: 4 44 /var/www", {"User": "web"}),
    "User by number": Row(WHO, "33 44 Groups: 4 44 /var/www", {"User": "33"}),
    "User without an account": Row(WHO, "1001 0 Groups: 0 /", {"User": "1001"}),
    "User and group by name": Row(WHO, "33 50 Groups: 50 /var/www", {"User": "web:web"}),
    "User and group by number": Row(WHO, "1001 7 Groups: 7 /", {"User": "1001:7"}),
    "User with an empty group": Row("echo $(id -u) $(id -g)", "33 44", {"User": "web:"}),
    "User has no capabilities": Row("echo $(grep CapEff /proc/self/status)", "CapEff: 0000000000000000", {"User": "web"}),
    "User gains those of a file": Row("echo $(/grep CapEff /proc/self/status)", "CapEff: 0000000000000400", {"User": "web"},
                                      {"grep": (PROGRAM, {"pax_headers": {"SCHILY.xattr.security.capability": MAY_BIND}})}),
    "User opens the output by name": Row("echo a >/dev/stdout", "a", {"User": "web"}),

    "Env": Row('echo "$A|${B-unset}|$C"', "x=y z||$A", {"Env": ["A=x=y z", "B=", "C=$A"]}),
    "Env twice": Row("echo $A", "2", {"Env": ["A=1", "A=2"]}),
    "Env wins over defaults": Row("echo $HOME $PATH $HOSTNAME", "/h /bin h", {"Env": ["HOME=/h", "PATH=/bin", "HOSTNAME=h"]}),
    "Env of any name": Row(None, "1 2 3", {"Env": ["a.b=1", "Log:Level=2", "2FA=3"], "Cmd": [
        "awk", 'BEGIN { print ENVIRON["a.b"], ENVIRON["Log:Level"], ENVIRON["2FA"] }']}),
    "PATH": Row("echo $PATH", DEFAULT_PATH),
    "HOSTNAME": Row(None, "box", {"Cmd": ["awk", 'BEGIN { print ENVIRON["HOSTNAME"] }']}),

    "no WorkingDir": Row("pwd", "/"),
    "WorkingDir is made": Row("echo $(pwd) $(stat -c %a .)", "/a/b 755", {"WorkingDir": "/a/b"}),
    "WorkingDir by a link": Row("pwd -P", "/etc", {"WorkingDir": "/w"}, {"w": link("/etc")}),

    "Volumes begin as the image has them": Row(
        "echo $(stat -c '%u %g %a' /v) $(cat /v/f) $(grep -c ' /v ' /proc/mounts)", "33 44 750 x 1", {"Volumes": {"/v": {}}},
        {"v": (None, {"uid": 33, "gid": 44, "mode": 0o750}), "v/f": b"x"}),
    "Volumes in each other": Row("cat /v/w/f", "x", {"Volumes": {"/v/w": {}, "/v": {}}}, {"v": None, "v/w": None, "v/w/f": b"x"}),
    "Volumes with a slash at the end": Row("grep -c ' /v ' /proc/mounts", "1", {"Volumes": {"/v/": {}}}),
    "Volumes without one in front": Row("grep -c ' /v ' /proc/mounts", "1", {"Volumes": {"v": {}}}),

    "ExposedPorts": Row("echo a", "a", {"ExposedPorts": {"80": {}, "53/udp": {}, "81/TCP": {}, "90-92/tcp": {}}}),
    "fields that do not concern a run": Row("echo a", "a", {
        "Labels": {"a b": "", "Ü": "x"}, "ArgsEscaped": True, "Shell": ["/none"], "OnBuild": ["RUN false"], "Hostname": "builder",
        "Memory": 1, "MemorySwap": 1, "CpuShares": 1, "Healthcheck": {"Test": ["NONE"]}}),
    "fields that are null": Row("echo a", "a", dict.fromkeys(
        ["User", "Env", "Entrypoint", "Volumes", "WorkingDir", "Labels", "ExposedPorts", "StopSignal"])),

    "/etc/hostname": Row("echo $(hostname) $(cat /etc/hostname)", "box box", {}, {"etc/hostname": b"builder\n"}),
    "/etc/hosts": Row("echo $(grep -c builder /etc/hosts) $(grep -cw box /etc/hosts)", "0 1", {},
                      {"etc/hosts": b"127.0.0.1 localhost builder\n"}),
    "/etc/resolv.conf": Row("echo $(grep -c builder /etc/resolv.conf)", "0", {}, {"etc/resolv.conf": b"search builder\n"},
                            net="host"),
    "/etc/mtab": Row("grep -c ' /proc proc ' /etc/mtab", "1"),
    "a mark of containers": Row("[ -f /.dockerenv -o -f /run/.containerenv ] && echo in", "in"),
    "devices": Row("for d in null zero full random urandom tty ptmx; do [ -c /dev/$d ] || echo $d; done; echo all", "all"),
    "links in /dev": Row("cd /dev; echo $(for l in fd stdin stdout stderr; do readlink $l; done)",
                         "/proc/self/fd /proc/self/fd/0 /proc/self/fd/1 /proc/self/fd/2"),
    "file systems": Row("echo $(for m in /proc /sys /dev /dev/pts /dev/shm /dev/mqueue; do grep \" $m \" /proc/mounts | cut -d' ' -f3; done)",
                        "proc sysfs tmpfs devpts tmpfs mqueue"),
    "/dev/shm is everybody's": Row("stat -c %a /dev/shm", "1777"),
    "terminals are of the group tty": Row("exec 3<>/dev/ptmx; stat -c '%g %a' /dev/pts/0", "5 620"),
    "umask": Row("umask", "0022"),
}


@functools.cache
def lowest_layer():
    tools = "sh echo awk cat cut grep hostname id readlink sleep stat".split()
    return {"bin": None, "bin/busybox": pathlib.Path(BUSYBOX).read_bytes(), **{f"bin/{t}": link("busybox") for t in tools},
            "etc": None, "etc/passwd": PASSWD, "etc/group": GROUP}


def layout_of(row, where):
    busybox = lowest_layer()["bin/busybox"]
    files = {name: (busybox, f[1]) if isinstance(f, tuple) and f[0] is PROGRAM else f for name, f in row.files.items()}
    config = {"Cmd": ["sh", "-c", row.script], **row.config}
    return f"oci:{write_layout(where, {'1': Layered(lowest_layer(), {'etc': None, **files}, pack='', **config)})}:1"


class Ours:
    def __init__(self, rkt):
        self.rkt = rkt

    def run(self, image, row):
        return self.rkt.argv("--insecure-options=image", "run", "--interactive", f"--net={row.net}", "--hostname=box",
                             f"--uuid-file-save={self.rkt.dir}/uuid", image, "--", *row.args)

    def stop(self):
        return self.rkt.argv("stop", f"--uuid-file={self.rkt.dir}/uuid")


class Podman:
    def __init__(self, folder):
        self.argv = [os.environ["PODMAN"], f"--root={folder}/root", f"--runroot={folder}/run", f"--tmpdir={folder}/tmp",
                     "--storage-driver=vfs", "--cgroup-manager=cgroupfs", "--events-backend=none"]

    def run(self, image, row):
        return [*self.argv, "run", "--quiet", "--rm", f"--network={row.net}", "--hostname=box", image, *row.args]

    def stop(self):
        return [*self.argv, "stop", "--latest"]


@pytest.fixture(scope="module")
def runtime():
    if why_no_pods():
        pytest.skip(why_no_pods())
    with Rkt() as rkt:
        yield Podman(rkt.dir) if os.environ.get("PODMAN") else Ours(rkt)


@pytest.mark.parametrize("name", [pytest.param(name, marks=[HOST_NETWORK] * (row.net == "host")) for name, row in ROWS.items()])
def test_an_app_sees(runtime, tmp_path_factory, name):
    row = ROWS[name]
    done = subprocess.run(runtime.run(layout_of(row, tmp_path_factory.mktemp("image")), row), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=TIMEOUT_S)
    assert (done.stdout.strip(), done.returncode) == (row.prints, 0), done.stderr


@pytest.mark.parametrize("said, number", [("", 15), ("SIGQUIT", 3), ("USR1", 10), ("sigusr2", 12), ("1", 1),
                                          ("SIGRTMIN+3", 37), ("SIGRTMIN", 34)])
def test_stop_signal(runtime, tmp_path_factory, said, number):
    row = Row(f"trap 'echo told; exit' {number}; echo waits; while :; do sleep 0.05; done", "told\n", {"StopSignal": said})
    with subprocess.Popen(runtime.run(layout_of(row, tmp_path_factory.mktemp("image")), row), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, text=True) as app:
        try:
            assert app.stdout.readline() == "waits\n"
            subprocess.run(runtime.stop(), check=True, timeout=TIMEOUT_S)
            assert app.communicate(timeout=TIMEOUT_S)[0] == row.prints
        finally:
            app.kill()
