"""A host with a network of its own: a network and a mount namespace in which pods' networks are made, so
that nothing of this machine's is touched.

    with Host() as host:
        pod = host.up("default")
        host.run("ip", "route", netns=pod.netns)
        pod.down()
        assert host.left() == []
"""
import contextlib
import functools
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import uuid as uuids

from harness.mounts import OWN_MOUNTS

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("RKT_BIN", ROOT / "build/bin/rkt")).resolve().parents[1]
TRY = BUILD / "bin/net_try"
OURS = BUILD / "bin/rkt-plugins"
THEIRS = pathlib.Path("/usr/lib/cni")
TIMEOUT_S = 60

# Says "hello from NAME to CLIENT" to everyone who connects.
SERVER = """
import socket, sys
s = socket.create_server(("", int(sys.argv[1])), family=socket.AF_INET6, dualstack_ipv6=True)
print("ready", flush=True)
while True:
    c, a = s.accept()
    c.sendall(f"hello from {sys.argv[2]} to {a[0].removeprefix('::ffff:')}".encode())
    c.close()
"""
CLIENT = """
import socket, sys
with socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=float(sys.argv[3])) as s:
    print(s.makefile().read())
"""


class Pod:
    """What net_try made; stays as long as its process, which holds the forwarded ports."""

    def __init__(self, host, folder):
        self.host = host
        self.folder = folder
        self.id = folder.name
        self.process = None
        self.micros = None

    @property
    def netns(self):
        return (self.folder / "netns").read_text()

    @property
    def info(self):
        return json.loads((self.folder / "net-info.json").read_text())

    @property
    def ip(self):
        return self.info[0]["ip"]

    def end(self, sig=None):
        """Ends its process, as the engine ends with its pod."""
        if self.process:
            if sig:
                self.process.send_signal(sig)
            self.process.communicate()
            self.process = None

    def down(self):
        self.end()
        self.host.run(TRY, "down", self.folder, self.id, OURS)


class Host:
    def __init__(self):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="stead-net-"))
        self.config = self.dir / "etc"
        (self.config / "net.d").mkdir(parents=True)
        self.pods = []
        self.servers = []
        # /run and /var/lib are private: names of namespaces, and leases of addresses.
        script = "mount -t tmpfs x /run && mount -t tmpfs x /var/lib && ip link set lo up && echo ready && exec cat"
        self.anchor = subprocess.Popen(["unshare", "-n", *OWN_MOUNTS, "sh", "-c", script],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.anchor.stdout.readline() == "ready\n"

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        for server in self.servers:
            server.kill()
            server.communicate()
        for pod in self.pods:
            pod.end(signal.SIGKILL)
        self.anchor.communicate()
        subprocess.run(["rm", "-rf", self.dir], check=False)

    # ---- commands ------------------------------------------------------------------------------

    def argv(self, *args, netns=None):
        into = ["nsenter", "-t", str(self.anchor.pid), "-m", *([f"--net={netns}"] if netns else ["-n"])]
        return [*into, *map(str, args)]

    def run(self, *args, netns=None, check=True, timeout=TIMEOUT_S, **kw):
        """What it printed; with check=False the finished process."""
        if "input" not in kw:
            kw.setdefault("stdin", subprocess.DEVNULL)
        done = subprocess.run(self.argv(*args, netns=self.inside(netns)), capture_output=True, text=True,
                              timeout=timeout, **kw)
        if not check:
            return done
        assert done.returncode == 0, f"{args}: {done.stdout}{done.stderr}"
        return done.stdout

    def inside(self, netns):
        """nsenter opens the file before it enters the mount namespace, so by a path that leads there."""
        return netns and f"/proc/{self.anchor.pid}/root{netns}"

    def shell(self, script, **kw):
        return self.run("sh", "-ec", script, **kw)

    # ---- pods ------------------------------------------------------------------------------------

    def folder(self):
        folder = self.dir / str(uuids.uuid4())
        folder.mkdir()
        return folder

    def begin(self, nets="default", *ports, plugins=OURS, wrapper=()):
        """Starts to make a pod's networks; finish() waits for it."""
        pod = Pod(self, self.folder())
        pod.process = subprocess.Popen(
            self.argv(*wrapper, TRY, "up", pod.folder, pod.id, plugins, self.config, nets, *ports),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.pods.append(pod)
        return pod

    def finish(self, pod):
        line = pod.process.stdout.readline()
        if not line:
            _, pod.error = pod.process.communicate()
            pod.process = None
            return False
        pod.micros = int(line)
        return True

    def up(self, nets="default", *ports, **kw):
        pod = self.begin(nets, *ports, **kw)
        assert self.finish(pod), pod.error
        return pod

    def fails(self, nets="default", *ports, **kw):
        """The error of networks that cannot be made."""
        pod = self.begin(nets, *ports, **kw)
        assert not self.finish(pod), "it was made"
        return pod.error.strip()

    def conf(self, file, **members):
        (self.config / "net.d" / file).write_text(json.dumps(members))

    # ---- talking -----------------------------------------------------------------------------------

    def serve(self, port, name, netns=None):
        server = subprocess.Popen(self.argv(sys.executable, "-c", SERVER, port, name, netns=self.inside(netns)),
                                  stdout=subprocess.PIPE, text=True)
        self.servers.append(server)
        assert server.stdout.readline() == "ready\n"

    def ask(self, address, port, netns=None, timeout=30):
        """What the server there says, or None."""
        done = self.run(sys.executable, "-c", CLIENT, address, port, timeout, netns=netns, check=False)
        return done.stdout.strip() if done.returncode == 0 else None

    def neighbour(self, name="outside", address="192.0.2.2", ours="192.0.2.1"):
        """Another machine on a cable to this host; the path of its namespace."""
        self.shell(f"ip netns add {name}; ip link add {name} type veth peer name eth0 netns {name}; "
                   f"ip addr add {ours}/24 dev {name}; ip link set {name} up; "
                   f"ip -n {name} addr add {address}/24 dev eth0; ip -n {name} link set eth0 up; "
                   f"ip -n {name} link set lo up")
        return f"/run/netns/{name}"

    # ---- what is left ---------------------------------------------------------------------------------

    def left(self, but=("lo", "outside", "cni0")):
        """Interfaces, namespaces, tables of nftables and leases that are still there."""
        links = [link["ifname"] for link in json.loads(self.run("ip", "-j", "link"))]
        leases = self.shell("find /var/lib/cni -type f 2>/dev/null || true").split()
        return [*(f"link {name}" for name in links if name not in but),
                *(f"netns {name}" for name in self.shell("ls /run/netns 2>/dev/null || true").split()
                  if name not in but),
                *self.run("nft", "list", "tables").splitlines(),
                *(f"lease {path}" for path in leases if path.rsplit("/", 1)[1][0].isdigit())]

    def settles(self, stays=()):
        """What is left, once that is only what begins as in `stays`: the kernel removes the interfaces of all
        namespaces of the machine one after the other."""
        end = time.monotonic() + TIMEOUT_S
        while (left := self.left()) and not all(what.startswith(stays) for what in left) and time.monotonic() < end:
            time.sleep(0.02)
        return left


def lan(host, **more):
    """A bridge with addresses for pods."""
    ipam = {"type": "host-local", "subnet": "10.7.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}
    host.conf("10-lan.conf", **{"name": "lan", "type": "bridge", "bridge": "cni0", "isGateway": True, "ipMasq": True,
                                "ipam": ipam, **more})


@functools.cache
def why_not():
    """What this machine lacks, or None."""
    if os.geteuid() != 0:
        return "networks need root"
    for tool in ("ip", "nft", "nsenter"):
        if subprocess.run(["which", tool], capture_output=True, check=False).returncode:
            return f"{tool} is not installed"
    if not TRY.exists():
        return f"no {TRY}: build with -Dtests=true"
    with contextlib.suppress(AssertionError, OSError), Host() as host:
        host.run("nft", "add", "table", "ip", "x")
        return None
    return "namespaces or nftables are refused here"
