"""A machine for a container runtime: namespaces and cgroups of its own, a registry, and `rkt cri` or containerd.

    with Node() as node:
        node.cri.PullImage(image=dict(image="busybox"))
        print(node.shell("ip route"))

No link leads out of its network, except to the switch of a Lan, which joins nodes with different numbers. The thread that enters a Node
is in that network until it leaves, and so are the threads and programs that it starts meanwhile.
"""
import contextlib
import ctypes
import ipaddress
import itertools
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import tarfile
import urllib.request

import grpc

from harness.cri import Cri
from harness.images import Layered
from harness.process import scratch_dir
from harness.registry import REGISTRY, real_registry
from harness.rkt import BUSYBOX, DEFAULT_PATH, rkt_binary, why_no_pods
from harness.wait import until

ADDRESS = "192.0.2.1"
PLUGINS = "/usr/lib/cni"
MIRRORED = ["docker.io", "registry.k8s.io", "gcr.io"]
CGROUPS = pathlib.Path("/sys/fs/cgroup")
CLONE_NEWNET = 0x40000000
WEIGHT = 4  # A node gets as much of the CPU as so many processes with our nice value.
PATIENCE_S = 300  # A node runs dozens of large programs at once, on a machine that may be busy.

# The runtimes, the plugins and kubelet have fixed paths below /run, /var/lib and /var/log. The cgroups are mounted again so
# that the node's own are their roots. A runtime whose mirror lacks an image must not ask the machine's name server for the registry.
SETUP = f"""
mkdir lib log net.d
echo nameserver 127.0.0.1 >resolv.conf
[ ! -e /etc/resolv.conf ] || mount --bind resolv.conf /etc/resolv.conf
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/lock
mount --bind lib /var/lib
mount --bind log /var/log
umount -l /sys
mount -t sysfs sysfs /sys
mount -t tmpfs -o mode=755 tmpfs {CGROUPS}
for options in $(cut -d: -f2 /proc/self/cgroup); do
    mkdir {CGROUPS}/${{options#name=}}
    mount -t cgroup -o "${{options/name=/none,name=}}" cgroup {CGROUPS}/${{options#name=}}
done
mkdir {CGROUPS}/unified
mount -t cgroup2 cgroup2 {CGROUPS}/unified
mount --make-rshared /
ip link set lo up
ip link add eth0 type veth peer name eth0-peer
ip link set eth0 up
ip link set eth0-peer up
"""
NETWORK = {"cniVersion": "1.0.0", "name": "pods", "plugins": [
    {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "ipMasq": True, "hairpinMode": True,
     "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}},
    {"type": "portmap", "capabilities": {"portMappings": True}}]}
CONTAINERD = """
version = 2
root = "{node.dir}/data"
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
grpc.address = "{node.socket}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{bin_dir = "{plugins}", conf_dir = "{node.dir}/net.d"}}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {{BinaryName = "{node.oci_runtime}"}}
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."*"]
endpoint = ["http://{node.registry}"]
"""


def why_no_node(*programs):
    """What this machine lacks for a Node and for these programs, or None."""
    missing = [name for name in ("iptables", f"{PLUGINS}/bridge", REGISTRY or "docker-registry", *programs)
               if not shutil.which(name, path=DEFAULT_PATH)]
    if missing:
        return "not installed: " + ", ".join(map(str, missing))
    return why_no_pods() or (None if (CGROUPS / "memory").is_dir() else "a test node needs version 1 of cgroups")


def images():
    """Both are Debian's static busybox. containerd runs `pause` in each sandbox."""
    names = subprocess.check_output([BUSYBOX, "--list"], text=True).split()
    files = {"bin": None, "bin/busybox": pathlib.Path(BUSYBOX).read_bytes(),
             **{f"bin/{name}": (b"", dict(type=tarfile.LNKTYPE, linkname="bin/busybox")) for name in names if name != "busybox"},
             "etc": None, "etc/passwd": b"root:x:0:0::/root:/bin/sh\nweb:x:33:33::/www:/bin/sh\n", "etc/group": b"root:x:0:\nweb:x:33:\n",
             "root": None, "tmp": (None, dict(mode=0o1777)), "www": None, "www/index.html": b"It works!\n"}
    return {"busybox": Layered(files, Env=[f"PATH={DEFAULT_PATH}"]), "pause": Layered(files, Cmd=["/bin/sleep", "1000000"])}


def push(registry, name, image):
    def send(method, url, body, kind="application/octet-stream"):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                urllib.request.Request(url, body, {"Content-Type": kind}, method=method)) as response:
            return response.headers["Location"]
    base = f"http://{registry}/v2/library/{name}"
    for digest, blob in image.blobs.items():
        send("PUT", f"{send('POST', f'{base}/blobs/uploads/', b'')}&digest={digest}", blob)
    send("PUT", f"{base}/manifests/latest", image.manifest, image.types["manifest"])


def enter_network(file):
    assert ctypes.CDLL(None).setns(file.fileno(), CLONE_NEWNET) == 0


def remove_cgroup(group):
    """Whether it is gone. A cgroup is busy until the last of its processes has ended."""
    for path, _, _ in os.walk(group, topdown=False):
        with contextlib.suppress(OSError):
            os.rmdir(path)
    return not group.exists()


class Client(Cri):
    """The calls of Cri, to a server that somebody else runs."""
    image = "busybox"

    def __init__(self, socket):
        self.numbers, self.logs = itertools.count(), "/var/log"
        self.channel = grpc.insecure_channel(f"unix:{socket}", [("grpc.use_local_subchannel_pool", 1), ("grpc.max_reconnect_backoff_ms", 200)])


class Node(contextlib.ExitStack):
    """containerd: its path, to run it instead of rkt. mirror: the root directory of a registry, to serve it instead of images().
    network: the pods' CNI configuration. plugins: the directory of CNI plugins that comes before rkt's own."""

    def __init__(self, containerd=None, oci_runtime="runc", mirror=None, *, number=1, lan=None, network=NETWORK, plugins=PLUGINS):
        super().__init__()
        self.name, self.address = f"node{number}", str(ipaddress.ip_address(ADDRESS) + number - 1)
        self.lan, self.network, self.plugins = lan, network, plugins
        self.containerd, self.oci_runtime, self.mirror = containerd, oci_runtime, mirror
        self.commands, self.pids = {}, {}

    def __enter__(self):
        try:
            self.dir = scratch_dir("node")
            self.callback(shutil.rmtree, self.dir)
            self.dir.chmod(0o755)
            self.socket = self.dir / "cri.sock"
            self.boot()
            self.connect()
            self.start_registry()
            self.start_runtime()
            return self
        except BaseException:
            self.close()
            raise

    def make_cgroups(self):
        """Yields a new cgroup below ours in each hierarchy."""
        for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
            _, name, path = line.split(":", 2)
            group = CGROUPS / (name.removeprefix("name=") or "unified") / path[1:] / self.dir.name
            if not group.parent.is_dir():
                continue
            group.mkdir()
            self.callback(until, lambda group=group: remove_cgroup(group))
            for file in {"cpuset.cpus", "cpuset.mems"} & set(os.listdir(group)) if name else ():
                (group / file).write_text((group.parent / file).read_text())
            if (group / "cpu.shares").exists():  # A nice value counts only within a cgroup.
                (group / "cpu.shares").write_text(str(int(WEIGHT * 1024 / 1.25 ** os.nice(0))))
            yield group

    def boot(self):
        """The node's first process is a shell that reads commands from us. Everything in the node ends with that input."""
        join = "".join(f"echo $$ >{shlex.quote(str(group))}/cgroup.procs; " for group in self.make_cgroups())
        path = f"{os.path.dirname(self.containerd)}:{DEFAULT_PATH}" if self.containerd else DEFAULT_PATH
        self.init = self.enter_context(subprocess.Popen(
            ["sh", "-ec", join + "exec unshare --net --mount --uts --ipc --cgroup --pid --fork --kill-child --mount-proc bash"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=self.dir, env={"PATH": path}))
        # Without job control, a shell's background jobs would ignore SIGINT.
        self.pid = self.tell(f"set -e{SETUP}set +e -m; echo") and pathlib.Path(
            f"/proc/{self.init.pid}/task/{self.init.pid}/children").read_text().strip()
        self.root = pathlib.Path(f"/proc/{self.pid}/root")
        self.callback(enter_network, self.enter_context(open("/proc/thread-self/ns/net")))
        with open(f"/proc/{self.pid}/ns/net") as network:
            enter_network(network)

    def connect(self):
        self.shell(f"hostname {self.name}; ip address add {self.address}/24 dev eth0; ip route add default dev eth0")
        if self.lan:
            subprocess.run(["ip", "link", "set", "eth0-peer", "netns", str(self.lan.switch.anchor.pid)], check=True)
            self.lan.switch.shell(f"ip link set eth0-peer name {self.name} master lan up; ip route add {self.address} dev lan")

    def tell(self, script):
        """Has the first process run a script that prints one line, and returns the line."""
        print(script, file=self.init.stdin, flush=True)
        line = self.init.stdout.readline()
        assert line, "the node has ended"
        return line

    def argv(self, *args):
        return ["nsenter", "-t", self.pid, "--all", "env", "-C", str(self.dir), f"PATH={DEFAULT_PATH}", *map(str, args)]

    def shell(self, script):
        done = subprocess.run(self.argv("sh", "-ec", script), capture_output=True, text=True, timeout=PATIENCE_S, stdin=subprocess.DEVNULL)
        assert done.returncode == 0, f"{script}: {done.stdout}{done.stderr}"
        return done.stdout

    def start(self, name, *command):
        """Starts a program in the background, or without a command starts it again."""
        self.commands[name] = command or self.commands[name]
        self.pids[name] = int(self.tell(f"{shlex.join(map(str, self.commands[name]))} >>{name}.log 2>&1 </dev/null & disown; echo $!"))

    def alive(self, name):
        return (self.root / f"proc/{self.pids[name]}").exists()

    def kill(self, name):
        self.tell(f"kill -KILL {self.pids[name]}; echo")
        until(lambda: not self.alive(name))

    def log(self, name):
        return (self.dir / f"{name}.log").read_text(errors="replace")

    def until(self, what, pause=0.5):
        """Waits until what() is true, while none of the node's programs has ended."""
        def checked():
            for name in self.pids:
                assert self.alive(name), f"{name} has ended:\n{self.log(name)[-4000:]}"
            return what()
        return until(checked, PATIENCE_S, pause)

    def start_registry(self):
        (folder := self.dir / "registry").mkdir()
        if self.mirror:
            (folder / "data").symlink_to(os.path.abspath(self.mirror))
        self.registry = self.enter_context(real_registry(folder))
        for name, image in {} if self.mirror else images().items():
            push(self.registry, name, image)

    def start_runtime(self):
        (self.dir / "net.d/10-pods.conflist").write_text(json.dumps(self.network))
        if self.oci_runtime == "crun":  # It refuses a machine with both versions of cgroups.
            self.shell(f"umount {CGROUPS}/unified; rmdir {CGROUPS}/unified")
        if self.containerd:
            (self.dir / "containerd.toml").write_text(CONTAINERD.format(node=self, plugins=self.plugins))
            self.start("runtime", self.containerd, "--config=containerd.toml")
        else:
            self.start("runtime", os.path.abspath(rkt_binary()), f"--dir={self.dir}/data", "cri", f"--listen={self.socket}",
                       f"--cni-conf-dir={self.dir}/net.d", f"--cni-bin-dir={self.plugins}", f"--registry-config-dir={self.dir}/certs.d",
                       *(f"--registry-mirror={host}=http://{self.registry}" for host in MIRRORED))
        self.cri = Client(self.socket)
        self.callback(self.cri.channel.close)
        self.until(self.runtime_ready, 0.05)

    def runtime_ready(self):
        with contextlib.suppress(grpc.RpcError):
            return all(condition.status for condition in self.cri.Status().status.conditions)
