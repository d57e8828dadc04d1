"""Hosts in network namespaces on one switch, with an etcd and a flanneld for each. Nothing of this machine's network changes.

    with Lan() as lan:
        lan.configure("vxlan")
        a, b = lan.host().start(), lan.host().start()
        a.reaches(b.overlay())
"""
import contextlib
import functools
import json
import os
import re
import shutil
import subprocess

from harness.process import Process, scratch_dir
from harness.ring import program
from harness.server import Server, etcd_binary
from harness.wait import PATIENCE_S, until

PREFIX = "/coreos.com/network"
ETCD = "http://198.18.255.1:2379"


class Namespace:
    """A network namespace that lasts until close()."""

    def __init__(self):
        self.anchor = subprocess.Popen(["unshare", "-n", "sh", "-c", "ip link set lo up && echo ready && exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.anchor.stdout.readline() == "ready\n"

    def argv(self, *args):
        return ["nsenter", "-t", str(self.anchor.pid), "-n", *map(str, args)]

    def attempt(self, *args):
        return subprocess.run(self.argv(*args), capture_output=True, text=True, timeout=PATIENCE_S, stdin=subprocess.DEVNULL)

    def run(self, *args):
        done = self.attempt(*args)
        assert done.returncode == 0, f"{args}: {done.stdout}{done.stderr}"
        return done.stdout

    def shell(self, script):
        return self.run("sh", "-ec", script)

    def close(self):
        self.anchor.communicate()


class LanEtcd(Server):
    host = "198.18.255.1"

    def __init__(self, switch, binary):
        super().__init__(binary)
        self.switch, self.port, self.peer_port = switch, 2379, 2380

    def command(self):
        return self.switch.argv(*super().command())


class LanHost(Process):
    """A host whose eth0 is on the switch, and its flanneld. Its namespace is `net`."""

    def __init__(self, lan, number, net):
        self.lan, self.net, self.flags, self.binary = lan, net, (), None
        self.ip, self.ip6 = f"198.18.{number // 200}.{number % 200 + 1}", f"2001:db8::{number}"
        self.dir = scratch_dir("flannel")
        self.log_path, self.subnet_file = self.dir / "log", self.dir / "subnet.env"
        lan.switch.shell(f"ip link add h{number} master lan up type veth peer name eth0 netns {net.anchor.pid}")
        net.shell(f"ip addr add {self.ip}/16 dev eth0; ip addr add {self.ip6}/64 dev eth0 nodad; ip link set eth0 up; "
                  "ip route add default via 198.18.255.1")

    def spawn(self, *flags, binary=None):
        """Starts flanneld without waiting. Flags and binary stay for later starts."""
        self.flags, self.binary = flags or self.flags, binary or self.binary or program("flanneld")
        with open(self.log_path, "ab") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen(
                self.net.argv(self.binary, "--etcd-endpoints", ETCD, "--subnet-file", self.subnet_file, *self.lan.flags, *self.flags),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={**os.environ, "WIREGUARD_KEY_FILE": str(self.dir / "wgkey")})
        return self

    def start(self, *flags, binary=None):
        return self.spawn(*flags, binary=binary).logs("msg=\"?ready|Running backend")

    def logs(self, pattern):
        until(lambda: re.search(pattern, self.fresh_log()) or not self.alive())
        assert re.search(pattern, self.fresh_log()), self.fresh_log()
        return self

    def close_clients(self):
        pass

    @property
    def env(self):
        """The variables of subnet.env without FLANNEL_, or none while there is no file."""
        with contextlib.suppress(FileNotFoundError):
            return dict(line.removeprefix("FLANNEL_").split("=") for line in self.subnet_file.read_text().split())
        return {}

    def overlay(self, variable="SUBNET"):
        """Gives the host the first address of its subnet, as the bridge of its pods would, and returns it."""
        address = self.env[variable].split("/")[0]
        self.net.run("ip", "addr", "replace", address, "dev", "lo")
        return address

    @property
    def key(self):
        return f"{PREFIX}/subnets/" + self.env["SUBNET"].replace(".1/", ".0-")

    def routes(self):
        """The destinations of flanneld's IPv4 routes."""
        return {route["dst"] for route in json.loads(self.net.run("ip", "-j", "route", "show", "proto", "70"))}

    def reaches(self, address):
        until(lambda: self.net.attempt("ping", "-nc1", "-W0.2", address).returncode == 0)

    def get(self, path):
        """A page of a flanneld with --healthz-port=8080."""
        return self.net.attempt("curl", "-s", "--noproxy", "*", f"http://127.0.0.1:8080{path}").stdout


class Lan:
    def __init__(self, etcd=None, v2=False):
        self.v2, self.flags, self.hosts = v2, ["--etcd-api=v2"] if v2 else [], []
        self.cleanup = contextlib.ExitStack()
        self.switch = self.namespace()
        self.switch.shell("ip link add lan address 02:00:00:00:00:01 up type bridge; ip addr add 198.18.255.1/16 dev lan")
        self.etcd = self.cleanup.enter_context(LanEtcd(self.switch, etcd)).start()

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.cleanup.close()

    def namespace(self):
        return self.cleanup.enter_context(contextlib.closing(Namespace()))

    def host(self, net=None):
        """A new host. net may be a Host of harness.net, in which pods can run."""
        host = self.cleanup.enter_context(LanHost(self, len(self.hosts) + 1, net or self.namespace()))
        self.cleanup.callback(host.stop)  # SIGTERM lets a sanitizer look for leaks.
        self.hosts.append(host)
        return host

    def ctl(self, *args):
        return self.switch.run(program("etcdctl"), "--endpoints", ETCD, *args)

    def _v2(self, method, key, *args):
        return json.loads(self.switch.run("curl", "-s", "--noproxy", "*", "-X", method, f"{ETCD}/v2/keys{key}", *args))

    def put(self, key, value):
        text = value if isinstance(value, str) else json.dumps(value)
        return self._v2("PUT", key, "--data-urlencode", f"value={text}") if self.v2 else self.ctl("put", key, text)

    def get(self, key):
        return self._v2("GET", key).get("node", {}).get("value", "") if self.v2 else self.ctl("get", "--print-value-only", key).strip()

    def delete(self, key):
        return self._v2("DELETE", key) if self.v2 else self.ctl("del", key)

    def configure(self, backend, options=None, **members):
        self.put(f"{PREFIX}/config", {"Network": "10.5.0.0/16", "Backend": {"Type": backend, **(options or {})}, **members})


@functools.cache
def lacks(kind):
    """Why this machine cannot run hosts with that kind of device, or None."""
    if os.geteuid() != 0:
        return "hosts in network namespaces need root"
    tools = ("ip", "bridge", "nft", "unshare", "nsenter", "ping", "curl", etcd_binary(), program("etcdctl"), program("flanneld"))
    if missing := [str(tool) for tool in tools if not shutil.which(tool)]:
        return f"needs {', '.join(missing)}"
    return kernel_lacks(kind)


def kernel_lacks(kind):
    """Why root cannot make that kind of device in a network namespace, or None."""
    probe = ["ip", "tuntap", "add", "mode", "tun"] if kind == "tun" else ["ip", "link", "add", "probe", "type", kind]
    # An ipip device without addresses would be the kernel's own tunl0.
    settings = {"vxlan": ["id", "1"], "ipip": ["local", "192.0.2.1"]}.get(kind, [])
    done = subprocess.run(["unshare", "-n", *probe, *settings], capture_output=True, check=False)
    return f"this kernel makes no {kind} device in a namespace" if done.returncode else None
