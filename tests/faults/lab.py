"""A network whose cables can be cut, one direction at a time: each member in a namespace of its own, all on one
bridge. Made and used inside a namespace that stands alone (see isolate), so nothing of this machine's is touched.

    lab = Lab(3)
    with lab.lose([(0, 1)]):      what 0 says to 1 is lost, 1 is still heard by 0
    with lab.delay(2, 50):        milliseconds on the way to and from 2
"""
import contextlib
import ctypes
import fcntl
import functools
import os
import pathlib
import socket
import struct
import subprocess
import sys

RELAY = pathlib.Path(__file__).with_name("relay.py")
SIOCETHTOOL = 0x8946
ETHTOOL_STXCSUM = 0x17


def run(*args, text=None):
    done = subprocess.run([*map(str, args)], input=text or "", text=True, capture_output=True)
    assert done.returncode == 0, f"{args}: {done.stdout}{done.stderr}"
    return done.stdout


@functools.cache
def why_not():
    """What a life needs and this machine refuses, or None."""
    if os.geteuid() != 0:
        return "namespaces need root"
    made = subprocess.run(["unshare", "-n", "-m", "sh", "-ec", "mount -t tmpfs x /run; ip netns add x; "
                           "ip link add hub type bridge; nft add table ip x"], capture_output=True, text=True, check=False)
    return made.stderr.strip() if made.returncode else None


def isolate():
    """Starts this program again with a network, mounts and processes of its own, which end with it."""
    if "FAULTS_INSIDE" not in os.environ:
        os.environ["FAULTS_INSIDE"] = "1"
        script = 'mount -t tmpfs x /run && exec "$@"'
        os.execvp("unshare", ["unshare", "-n", "-m", "-p", "--fork", "--kill-child", "--mount-proc", "--propagation",
                              "private", "sh", "-ec", script, "sh", sys.executable, *sys.argv])


def whole_frames(device):
    """Checksums are in the packets themselves: the relay passes on what it reads."""
    value = ctypes.create_string_buffer(struct.pack("II", ETHTOOL_STXCSUM, 0))
    request = struct.pack("16sP16x", device.encode(), ctypes.addressof(value))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, SIOCETHTOOL, request)


def cable(a, b):
    run("ip", "link", "add", a, "type", "veth", "peer", "name", b)
    for end in (a, b):
        whole_frames(end)


class Lab:
    def __init__(self, count):
        self.losses = []  # (from, to, percent)
        self.count = count
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "hub", "type", "bridge")
        run("ip", "addr", "add", "10.0.0.254/24", "dev", "hub")
        run("ip", "link", "set", "hub", "up")
        for i in range(count):
            self._place(i)

    def _place(self, i):
        name = f"m{i}"
        run("ip", "netns", "add", name)
        cable(name, "eth0")
        run("ip", "link", "set", "eth0", "netns", name)
        run("ip", "link", "set", name, "master", "hub", "up")
        for args in (f"addr add {self.address(i)}/24 dev eth0", "link set eth0 up", "link set lo up"):
            run("ip", "-n", name, *args.split())

    @staticmethod
    def address(i):
        return f"10.0.0.{i + 1}"

    @staticmethod
    def inside(i):
        """What to put before a command that shall run there."""
        return ["nsenter", f"--net=/run/netns/m{i}"]

    def _filter(self):
        for i in range(self.count):
            rules = "".join(f"ip saddr {self.address(a)} numgen random mod 100 <= {percent - 1} drop\n"
                            for a, b, percent in self.losses if b == i)
            run(*self.inside(i), "nft", "-f", "-", text="table ip faults\ndelete table ip faults\n"
                "table ip faults { chain c { type filter hook input priority 0;\n" + rules + "}\n}\n")

    @contextlib.contextmanager
    def lose(self, pairs, percent=100):
        mine = [(a, b, percent) for a, b in pairs]
        self.losses += mine
        self._filter()
        yield
        for one in mine:
            self.losses.remove(one)
        self._filter()

    @contextlib.contextmanager
    def delay(self, i, ms):
        """The member's cable leads to the relay for that long, and from there to the bridge."""
        cable("slow-in", "slow-out")
        run("ip", "link", "set", f"m{i}", "nomaster")
        run("ip", "link", "set", "slow-out", "master", "hub", "up")
        run("ip", "link", "set", "slow-in", "up")
        relay = subprocess.Popen([sys.executable, RELAY, f"m{i}", "slow-in", str(ms)])
        yield
        assert relay.poll() is None, "the relay has ended"
        relay.kill()
        relay.wait()
        run("ip", "link", "del", "slow-in")
        run("ip", "link", "set", f"m{i}", "master", "hub")
