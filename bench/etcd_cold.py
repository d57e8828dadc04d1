"""The part `cold` of bench-etcd: a store that is far larger than the member's memory, on a disk like a cloud volume.

It needs root, and free disk space of 2.3 times --cold-gb. Each row begins with a new process and an empty page cache.
The kernel throttles reads and writes apart, so each direction gets the volume's whole limit; the table has their sum.
With version 1 of cgroups, it throttles only the writes that the member syncs or starts itself.
The backup and the new member write to the same real disk, outside the first member's limits.
"""
import argparse
import contextlib
import os
import pathlib
import random
import re
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from common import BUILD, expect, meanwhile, number, program, say
from harness.cluster import Member  # type: ignore
from harness.server import READY, SCRATCH  # type: ignore
from harness.wait import until  # type: ignore

MEMORY_BYTES, IOPS, BYTES_PER_S = 256 << 20, 3000, 125_000_000
PAIR_BYTES, NAMESPACE_KEYS = 3957, 500  # as bench_pods writes them
PODS = dict(key=b"/registry/pods/", range_end=b"/registry/pods0")
HOT_KEYS, RATE = 1000, 200
FILL_KEYS = 250_000  # A compaction reads all that is new, so one follows while these are still cached.
LISTERS = 4
OLD_VERSIONS = 20_000
ROW_S = 15
SYNC_EVERY_MS = 20
KILL_AFTER_S = 30  # The log that a start reads is then nearly at its longest.
PATIENCE_S = 3600
CGROUPS = pathlib.Path("/sys/fs/cgroup")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--cold-gb", type=float, default=16, help="of keys and values in the part cold")
    parser.add_argument("--cold-dir", help="keep that part's data here, and use it again if it is there")
    parser.add_argument("--cold-rows", nargs="+", choices=["start", *ROWS], default=["start", *ROWS])


def disk_of(path: pathlib.Path) -> str:
    device = os.stat(path).st_dev
    node = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve()
    if not node.exists():
        raise SystemExit(f"{path} is on no block device that can be throttled; give another --cold-dir")
    return ((node.parent if (node / "partition").exists() else node) / "dev").read_text().strip()


class Limits(contextlib.ExitStack):
    """The cgroups of one member."""

    def __init__(self, member: Member) -> None:
        super().__init__()
        name, disk = f"stead-bench-{os.getpid()}-{member.name}", disk_of(member.dir)
        self.v2 = (CGROUPS / "cgroup.controllers").exists()
        if self.v2:
            (CGROUPS / "cgroup.subtree_control").write_text("+memory +io")
            self.memory = self.io = CGROUPS / name
            settings = {"memory.max": MEMORY_BYTES, "io.max": f"{disk} riops={IOPS} wiops={IOPS} rbps={BYTES_PER_S} wbps={BYTES_PER_S}"}
        else:
            own = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
            self.memory, self.io = (CGROUPS / f"{kind}{own[kind]}" / name for kind in ("memory", "blkio"))
            settings = {"memory.limit_in_bytes": MEMORY_BYTES, "memory.swappiness": 0}
            settings |= {f"blkio.throttle.{way}_{unit}_device": f"{disk} {limit}"
                         for way in ("read", "write") for unit, limit in (("iops", IOPS), ("bps", BYTES_PER_S))}
        for group in {self.memory, self.io}:
            group.mkdir()
            self.callback(group.rmdir)
        if (self.memory / "memory.swap.max").exists():
            settings["memory.swap.max"] = 0
        for file, value in settings.items():
            ((self.memory if file.startswith("memory") else self.io) / file).write_text(str(value))
        member.prefix = ("sh", "-ec", 'echo $$ >"$0/cgroup.procs"; echo $$ >"$1/cgroup.procs"; shift; exec "$@"', self.memory, self.io)
        self.callback(setattr, member, "prefix", ())

    def disk_use(self) -> list[int]:
        """Operations and bytes so far, of reads and writes together."""
        places = ([("io.stat", "[rw]ios="), ("io.stat", "[rw]bytes=")] if self.v2 else
                  [(f"blkio.throttle.io_{what}", "(?:Read|Write) ") for what in ("serviced", "service_bytes")])
        return [sum(map(int, re.findall(label + r"(\d+)", (self.io / file).read_text()))) for file, label in places]

    def oom_kills(self) -> int:
        return int(re.findall(r"oom_kill (\d+)", (self.memory / ("memory.events" if self.v2 else "memory.oom_control")).read_text())[0])


def drop_cache(directory: pathlib.Path) -> None:
    for path in filter(pathlib.Path.is_file, directory.rglob("*")):
        with open(path, "rb") as f:
            os.fdatasync(f)
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def running(member: Member, **env: str) -> Iterator[None]:
    member.env = env
    member.spawn()
    try:
        yield
    finally:
        member.close_clients()
        member.process.terminate()
        member.wait_exit(PATIENCE_S)


@contextlib.contextmanager
def confined(member: Member) -> Iterator[Limits]:
    """Runs the member within its limits, from a cold cache."""
    drop_cache(member.data_dir)
    with Limits(member) as limits:
        member.spawned = time.monotonic()
        try:
            with running(member):
                yield limits
        finally:
            expect(f"OOM kills of {member.name}", limits.oom_kills(), 0)


@contextlib.contextmanager
def hot_load(member: Member, keys: int) -> Iterator[list[float]]:
    """Afterwards the list has the 99th percentile and the longest time in ms, of puts and then of reads."""
    figures: list[float] = []
    command = [BUILD / "bench/bench_pods", "--target", member.target, "--keys", keys, "--hot", HOT_KEYS, "--rate", RATE]
    with subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
        expect("bench_pods", load.stdout and load.stdout.readline(), "ready\n")
        yield figures
        for line in load.communicate("")[0].splitlines():
            p99, longest, failed = map(float, line.split())
            expect("failed calls", failed, 0)
            figures += p99, longest


def count(member: Member) -> int:
    return int(member.api.Range(**PODS, count_only=True, serializable=True, timeout=PATIENCE_S).count)


def prepare(member: Member, keys: int) -> None:
    """Without limits: fills the store if it is new, and undoes what an earlier run has left."""
    size = member.dir / "keys"
    if not size.exists():
        size.write_text(str(keys))
    expect(f"keys that {member.dir} was made for", int(size.read_text()), keys)
    with running(member, ETCD_UNSAFE_NO_FSYNC="true"):
        member.wait_ready(PATIENCE_S)
        for m in member.api.MemberList().members:
            if m.isLearner:
                member.api.MemberRemove(ID=m.ID)
            else:
                member.api.MemberUpdate(ID=m.ID, peerURLs=[member.peer_url])
        while missing := keys - count(member):
            say(f"cold: {missing:,} keys to write")
            program("pods", "--target", member.target, "--keys", keys, "--first", keys - missing, "--write", min(missing, FILL_KEYS))
            compact(member, keys)
        expect(f"keys in {member.data_dir}", count(member), keys)
        compact(member, keys)


def scatter(member: Member, keys: int) -> None:
    """Without limits: overwrites keys whose old versions lie all over the file."""
    with running(member):
        member.wait_ready(PATIENCE_S)
        program("pods", "--target", member.target, "--keys", keys, "--write", min(OLD_VERSIONS, keys),
                "--first", random.randrange(keys), "--step", max(1, keys // OLD_VERSIONS))


# ---- what goes on beside the hot keys' load --------------------------------------------------------


def alone(member: Member, keys: int) -> None:
    time.sleep(ROW_S)


def lists(member: Member, keys: int) -> None:
    def one(api: Any) -> None:
        namespace = b"/registry/pods/namespace-%06d" % random.randrange(keys // NAMESPACE_KEYS)
        expect("pods", len(api.Range(key=namespace + b"/", range_end=namespace + b"0", timeout=PATIENCE_S).kvs), NAMESPACE_KEYS)
    with meanwhile(member, *[one] * LISTERS):
        time.sleep(ROW_S)


def compact(member: Member, keys: int) -> None:
    member.api.Compact(revision=member.api.Put(key=b"compacted").header.revision, physical=True, timeout=PATIENCE_S)


def backup(member: Member, keys: int) -> None:
    subprocess.run([os.environ["OUR_ETCDCTL"], f"--endpoints={member.url}", "snapshot", "save", f"{member.scratch}/backup"],
                   check=True, stdout=subprocess.DEVNULL)


def join(member: Member, keys: int) -> None:
    new = Member(name="new", binary=member.binary, args=member.args, directory=member.scratch)
    new.state, new.cluster = "existing", f"{member.cluster},new={new.peer_url}"
    new.log_path = member.dir / "new.log"
    added = member.api.MemberAdd(peerURLs=[new.peer_url], isLearner=True).member
    with confined(new):
        until(lambda: READY in new.fresh_log() or not new.alive(), PATIENCE_S, pause=0.5)
        revision = member.api.Status().header.revision
        until(lambda: new.api.Status().header.revision >= revision, PATIENCE_S, pause=0.1)
        expect("keys of the new member", count(new), keys)
        expect("snapshots that it needed", new.fresh_log().count("applied snapshot"), 1)
    member.api.MemberRemove(ID=added.ID)


ROWS = {"alone": ("nothing else", alone),
        "lists": (f"{LISTERS} clients list {NAMESPACE_KEYS} cold keys at a time", lists),
        "compact": (f"a compaction of {OLD_VERSIONS:,} scattered versions", compact),
        "backup": ("`etcdctl snapshot save`", backup),
        "join": ("a new learner's snapshot, with the same limits", join)}


def loop_faults(member: Member) -> int:
    return int(pathlib.Path(f"/proc/{member.pid}/task/{member.pid}/stat").read_text().rpartition(")")[2].split()[9])


@contextlib.contextmanager
def bare_syncs(member: Member) -> Iterator[list[float]]:
    """Afterwards the list has the 99th percentile of a put's sync outside the limits, in ms: the real disk's share."""
    ms: list[float] = []
    waits: list[int] = []
    with open(f"{member.scratch}/syncs", "wb", buffering=0) as f:
        def sync(api: Any) -> None:
            began = time.monotonic()
            os.pwrite(f.fileno(), bytes(4096), 0)
            os.fdatasync(f)
            took_ms = round((time.monotonic() - began) * 1000)
            waits.extend(range(took_ms, -1, -SYNC_EVERY_MS))  # An open loop would have started others meanwhile.
            time.sleep(SYNC_EVERY_MS / 1000)
        with meanwhile(member, sync):
            yield ms
    ms.append(sorted(waits)[len(waits) * 99 // 100])


def row(member: Member, keys: int, text: str, work: Callable[[Member, int], None]) -> str:
    if work is compact:
        scatter(member, keys)
    with tempfile.TemporaryDirectory(dir=member.dir) as member.scratch, confined(member) as limits:
        def counters() -> tuple[float, ...]:
            return time.monotonic(), loop_faults(member), member.api.Status().raftTerm, *limits.disk_use()

        member.wait_ready(PATIENCE_S)
        with hot_load(member, keys) as ms, bare_syncs(member) as bare:
            before = counters()
            work(member, keys)
            seconds, faults, elections, operations, size = (b - a for a, b in zip(before, counters()))
    expect("elections", elections, 0)
    cells = [text, number(seconds, "s"), *(number(v, "ms") for v in ms + bare), f"{faults:,}",
             f"{operations / seconds:,.0f}/s, {size / seconds / 1e6:.0f} MB/s"]
    return f"| {' | '.join(cells)} |"


def first_read(member: Member) -> str:
    member.wait_ready(PATIENCE_S)
    expect("pods", len(member.api.Range(**PODS, limit=1, timeout=PATIENCE_S).kvs), 1)
    return number(time.monotonic() - member.spawned, "s")


def starts(member: Member, keys: int) -> str:
    with confined(member):
        after_stop = first_read(member)
        with hot_load(member, keys):
            time.sleep(KILL_AFTER_S)
            member.process.kill()
    with confined(member):
        return f"From the start to the first answered read: {after_stop} after SIGTERM, {first_read(member)} after SIGKILL under that load."


def cold(binary: str, args: argparse.Namespace) -> list[str]:
    """Measures once, and returns lines of Markdown."""
    keys = int(args.cold_gb * 1e9 / PAIR_BYTES)
    with tempfile.TemporaryDirectory(dir=SCRATCH) as temporary:
        folder = args.cold_dir or temporary
        os.makedirs(folder, exist_ok=True)
        member = Member(name="cold", binary=binary, directory=os.path.abspath(folder),
                        args=[f"--quota-backend-bytes={int((2 * args.cold_gb + 2) * 1e9)}"])
        member.cluster = f"cold={member.peer_url}"
        prepare(member, keys)
        lines = [f"{args.cold_gb:g} GB in {keys:,} keys, one voter with {MEMORY_BYTES >> 20} MiB; stead only, one run. Reads and writes "
                 f"each get {IOPS:,} operations and {BYTES_PER_S / 1e6:.0f} MB a second. {HOT_KEYS:,} hot keys get {RATE} puts and "
                 f"{RATE} reads a second, in an open loop."]
        if "start" in args.cold_rows:
            lines.append(starts(member, keys))
            say(lines[-1])
        lines += ["", "| meanwhile | for | put, 99% | longest | read, 99% | longest | a bare sync, 99% | major faults of the event loop | disk |",
                  "|---|--:|--:|--:|--:|--:|--:|--:|--:|"]
        for name in filter(ROWS.get, args.cold_rows):
            lines.append(row(member, keys, *ROWS[name]))
            say(lines[-1])
    return lines
