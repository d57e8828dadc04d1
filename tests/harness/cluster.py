"""Members of one cluster on loopback, of any make each."""
import contextlib
import json
import os
import pathlib
import subprocess
import time
import urllib.request

from harness.ctl import Ctl, our_etcdctl
from harness.server import START_TIMEOUT_S, Server, etcd_binary
from harness.wait import until

QUICK = ("--heartbeat-interval=50", "--election-timeout=500")


def eventually(what, timeout=60):
    """What the function gives, once that is true."""
    return until(what, timeout, pause=0.1)


class Member(Server):
    """A server that is told of the others. Its disk can be stalled."""

    flag = "--initial-cluster"  # which tells of the others
    cluster = ""  # its value
    state = "new"
    peer_scheme = "http"
    prefix = ()  # of its command line: what leads it to where it runs

    @property
    def peer_url(self):
        return f"{self.peer_scheme}://{self.host}:{self.peer_port}"

    def page(self, path):
        with urllib.request.urlopen(self.url + path, timeout=START_TIMEOUT_S) as answer:
            return answer.read().decode()

    def may_stall(self):
        """Before it starts."""
        self.stall_file = self.dir / "stall"
        self.env = {**self.env, "LD_PRELOAD": str(pathlib.Path(etcd_binary()).with_name("stall.so")),
                    "STALL_FILE": str(self.stall_file),
                    # else the sanitizer wants to be loaded before it
                    "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

    @contextlib.contextmanager
    def stalled(self, file=""):
        """Syncs of its disk wait meanwhile, or only those of one file."""
        self.stall_file.write_text(file)
        yield
        self.stall_file.unlink()

    def command(self):
        port = f"://{self.host}:{self.peer_port}"
        args = [self.peer_scheme + port if a == "http" + port else a for a in super().command()]
        at = args.index("--initial-cluster")
        args[at:at + 2] = [self.flag, self.cluster]
        return [*self.prefix, *args, "--initial-cluster-state", self.state]


class Cluster:
    """Cluster(3).start(); members by their place: cluster[0]. binaries: of each member, None for ours."""

    def __init__(self, count=3, binaries=None, args=QUICK):
        self.args = args
        self.named = count if not binaries else len(binaries)
        self.members = [Member(name=f"n{i}", binary=b, args=args)
                        for i, b in enumerate(binaries or [None] * count)]
        self.tell()

    def tell(self):
        """Gives each the list of all."""
        for m in self.members:
            m.cluster = ",".join(f"{x.name}={x.peer_url}" for x in self.members)

    def __getitem__(self, i):
        return self.members[i]

    def start(self):
        for m in self.members:
            m.spawn()
        for m in self.members:
            m.wait_ready()
        return self

    def ctl(self, *members):
        """etcdctl that knows these members; none: all that live."""
        c = Ctl(self.members[0], binary=our_etcdctl())
        c.flags = ["--endpoints=" + ",".join(m.url for m in members or self.living())]
        return c

    def living(self):
        return [m for m in self.members if m.alive()]

    def statuses(self, members=None):
        """What each of them says of itself; none: of all that live."""
        return [json.loads(self.ctl(m)("endpoint", "status", "-w", "json"))[0]["Status"]
                for m in members or self.living()]

    def wait_leader(self, timeout=START_TIMEOUT_S, members=None):
        """The member all of them follow; none: all that live."""
        members = members or self.living()
        deadline, said = time.monotonic() + timeout, "nobody answers"
        while time.monotonic() < deadline:
            try:
                said = self.statuses(members)
            except (AssertionError, json.JSONDecodeError, subprocess.TimeoutExpired):
                continue
            leaders = {s.get("leader", 0) for s in said}
            ids = {s["header"]["member_id"]: m for s, m in zip(said, members)}
            if len(leaders) == 1 and leaders <= set(ids):
                return ids[leaders.pop()]
            time.sleep(0.05)
        raise AssertionError(f"no leader in {timeout} s: {said}")

    def followers(self):
        leader = self.wait_leader()
        return [m for m in self.living() if m is not leader]

    def wait_equal(self, timeout=START_TIMEOUT_S):
        """Until all living members have reached the newest revision there is now; their hashes at it must be equal."""
        deadline = time.monotonic() + timeout
        revision = max(s["header"]["revision"] for s in self.statuses())
        while min(s["header"]["revision"] for s in self.statuses()) < revision:
            assert time.monotonic() < deadline, f"they stay apart: {self.statuses()}"
            time.sleep(0.05)
        rows = [json.loads(self.ctl(m)("endpoint", "hashkv", f"--rev={revision}", f"--command-timeout={timeout}s", "-w", "json",
                                       timeout=timeout))[0]["HashKV"]
                for m in self.living()]
        assert len({r["hash"] for r in rows}) == 1, rows
        return revision

    @staticmethod
    def change(ctl, *args):
        """etcdctl member ARGS, which is refused until the members have heard from each other for 5 s."""
        deadline = time.monotonic() + START_TIMEOUT_S
        while True:
            p = ctl.run("member", *args, "--command-timeout=15s")
            if p.returncode == 0:
                return p.stdout
            assert "unhealthy cluster" in p.stderr and time.monotonic() < deadline, p.stderr
            time.sleep(0.2)

    def join(self, **how):
        """Adds a member and starts it."""
        return self.add(**how).start()

    def add(self, binary=None, learner=False, args=None):
        """A member that is yet to be started."""
        self.named += 1
        m = Member(name=f"n{self.named - 1}", binary=binary, args=self.args if args is None else args)
        m.state = "existing"
        self.wait_leader()  # what is passed on to one who has just left is lost
        said = self.change(self.ctl(), "add", m.name, f"--peer-urls={m.peer_url}", *["--learner"] * learner)
        m.cluster = next(line.split('"')[1] for line in said.splitlines() if "INITIAL_CLUSTER=" in line)
        self.members.append(m)
        return m

    def id_of(self, member):
        """As etcdctl prints it."""
        return next(line.split(",")[0] for line in self.ctl().lines("member", "list") if member.peer_url in line)

    def leave(self, member):
        """Removes it; it ends by itself."""
        self.wait_leader()
        others = self.ctl(*[m for m in self.living() if m is not member])
        self.change(others, "remove", self.id_of(member))
        self.members.remove(member)
        return member

    def remove(self):
        for m in self.members:
            m.remove()

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.remove()
