#!/usr/bin/python3
"""life.py SEED [SECONDS]: a cluster suffers, in an order that the seed gives, while clients write, read and watch.

An even seed makes three members, an odd one five. Needs root. The network is a namespace of its own, which ends with the program.

At the end, writes succeed and all members have the same hash. Every acknowledged write is in the history at the revision that its
response named, the responses are linearizable, and no client saw half a transaction. Each watch has seen every event once and in order,
and no lease expired sooner than its last renewal promised. Slowness is no failure, unless the cluster has not recovered after two minutes.
The same seed brings the same faults, though not at the same moments.
"""
import contextlib
import pathlib
import random
import signal
import subprocess
import sys
import time

sys.path[0] = str(pathlib.Path(__file__).parents[1])

from faults.clients import Client, Keeper, Watcher, Writer  # noqa: E402
from faults.lab import Lab, isolate  # noqa: E402
from harness.cluster import QUICK, Cluster  # noqa: E402
from harness.ctl import our_etcdctl  # noqa: E402
from harness.server import scratch_dir  # noqa: E402

LINEAR = pathlib.Path(our_etcdctl()).resolve().parents[1] / "tests/sim/linear"
# The log is cut early: who was away for long needs the store itself.
ARGS = (*QUICK, "--snapshot-count=500", "--snapshot-catchup-entries=100")
WRITERS, KEEPERS = 4, 2
SMALL_DISK = "160m"  # of the first member: fits what is written, until it is filled
HELD_S, PAUSE_S = (0.5, 4), (0.2, 2)
PATIENCE_S = 120  # until what must happen counts as never: no test of speed


class World:
    def __init__(self, seed):
        self.seed = seed
        self.rng = random.Random(seed)
        count = 5 if seed % 2 else 3
        self.lab = Lab(count)
        self.cluster = Cluster(count, args=ARGS)
        for i, m in enumerate(self.cluster.members):
            m.host, m.prefix = self.lab.address(i), self.lab.inside(i)
            m.may_stall()
        self.cluster.tell()
        self.disk = self.cluster[0].dir / "disk"
        self.disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SMALL_DISK}", "small", self.disk], check=True)
        self.cluster[0].data_dir = self.disk / "data"

    def places(self):
        return range(len(self.cluster.members))

    def some(self):
        """Any of the members, but not all."""
        return self.rng.sample(self.places(), self.rng.randrange(1, len(self.places())))

    def leader(self):
        """Who leads, or any when that is not to be told."""
        with contextlib.suppress(AssertionError):
            return self.cluster.wait_leader(timeout=2)
        return self.rng.choice(self.cluster.members)


# ---- what happens: each is a context, the fault lasts as long as it -----------------------------------

def partition(w):
    side = w.some()
    pairs = [(a, b) for a in w.places() for b in w.places() if (a in side) != (b in side)]
    return f"partition {sorted(side)}", w.lab.lose(pairs)


def one_way(w):
    a = w.rng.choice(w.places())
    ways = {"hears nobody": [(b, a) for b in w.places()], "is not heard": [(a, b) for b in w.places()]}
    how = w.rng.choice(sorted(ways))
    return f"{a} {how}", w.lab.lose(ways[how])


def loss(w):
    percent = w.rng.randrange(5, 50)
    return f"{percent}% lost", w.lab.lose([(a, b) for a in w.places() for b in w.places()], percent)


def delay(w):
    a, ms = w.rng.choice(w.places()), w.rng.randrange(5, 300)
    return f"{a} late by {ms} ms", w.lab.delay(a, ms)


@contextlib.contextmanager
def dead(members):
    for m in members:
        m.kill()
    yield
    for m in members:
        m.spawn()


def kill(w):
    members = [w.cluster[i] for i in w.some()]
    return "kill -9 " + " ".join(m.name for m in members), dead(members)


def kill_leader(w):
    m = w.leader()
    return f"kill -9 {m.name}, the leader", dead([m])


@contextlib.contextmanager
def stopped(m):
    m.process.send_signal(signal.SIGSTOP)
    yield
    m.process.send_signal(signal.SIGCONT)


def stop_leader(w):
    """It wakes up and knows nothing of the next one."""
    m = w.leader()
    return f"SIGSTOP {m.name}, the leader", past_an_election(w, m, stopped(m))


@contextlib.contextmanager
def filled(disk):
    ballast = disk / "ballast"
    with open(ballast, "ab", buffering=0) as f, contextlib.suppress(OSError):
        while f.write(b"x" * 4096):
            pass
    yield
    ballast.unlink()


@contextlib.contextmanager
def past_an_election(w, m, fault):
    """Until the others have another leader."""
    with fault:
        with contextlib.suppress(AssertionError):
            w.cluster.wait_leader(timeout=10, members=[x for x in w.cluster.members if x is not m])
        yield


def stalled_disk(w):
    m = w.leader()
    return f"stalled disk of {m.name}, the leader", past_an_election(w, m, m.stalled())


def full_disk(w):
    return "full disk of 0", filled(w.disk)


FAULTS = [partition, one_way, loss, delay, kill, kill_leader, stop_leader, stalled_disk, full_disk]


def suffer(w, clients, seconds):
    """One after the other; each comes once before any comes again."""
    end, order = time.monotonic() + seconds, []
    while time.monotonic() < end:
        order = order or w.rng.sample(FAULTS, len(FAULTS))
        said, fault = order.pop()(w)
        print(f"{seconds - (end - time.monotonic()):6.1f} s  {said}", flush=True)
        with fault:
            time.sleep(w.rng.uniform(*HELD_S))
        time.sleep(w.rng.uniform(*PAUSE_S))
        for m in w.cluster.members:
            assert m.alive(), f"{m.name} ended by itself:\n{m.fresh_log()[-3000:]}"
        for c in clients:
            if c.error:
                raise c.error


# ---- the judgement -------------------------------------------------------------------------------------

def settle(w):
    """Once the faults are over, writing goes on and all become equal."""
    deadline = time.monotonic() + PATIENCE_S
    while w.cluster.ctl().run("put", "last", "1").returncode:
        assert time.monotonic() < deadline, f"no progress {PATIENCE_S} s after the last fault"
    return w.cluster.wait_equal(PATIENCE_S)


def history(w, revision):
    """All events there ever were."""
    truth = Watcher(99, w.cluster, 0)
    read_to(truth, revision)
    return truth.events


def read_to(watcher, revision):
    if not watcher.is_alive():
        watcher.start()
    deadline = time.monotonic() + PATIENCE_S
    while watcher.revision < revision:
        assert watcher.is_alive(), watcher.error
        assert time.monotonic() < deadline, f"a watcher stays at revision {watcher.revision} of {revision}"
        time.sleep(0.05)
    watcher.end(PATIENCE_S)


def judge_watchers(truth, watchers):
    for w in watchers:
        wrong = next((i for i, (a, b) in enumerate(zip(truth, w.events)) if a != b), None)
        assert wrong is None, f"watcher {w.number} saw {w.events[wrong]}, expected {truth[wrong]}"
        assert len(w.events) == len(truth), f"watcher {w.number} saw {len(w.events)} events of {len(truth)}"


def judge_writes(truth, writers):
    """What was acknowledged is in the history, at the revision that the answer named."""
    happened = {}
    for revision, key, value in truth:
        happened.setdefault(revision, {})[key] = value
    for w in writers:
        for revision, change in w.changes.items():
            assert happened.get(revision) == change, \
                f"acknowledged at revision {revision}: {change}, there is {happened.get(revision)}"


def judge_answers(folder, writers):
    path = folder / "history"
    path.write_text("".join(line + "\n" for w in writers for line in w.lines))
    done = subprocess.run([LINEAR, path], capture_output=True, text=True, check=False)
    print(done.stdout.strip())
    assert done.returncode == 0, done.stdout + done.stderr


def live(w, folder, seconds):
    watchers = [Watcher(10 + i, w.cluster, i) for i in w.places()]
    writers = [Writer(i, w.cluster, w.seed) for i in range(WRITERS)]
    keepers = [Keeper(20 + i, w.cluster, w.seed) for i in range(KEEPERS)]
    clients: list[Client] = [*watchers, *writers, *keepers]
    for c in clients:
        c.start()
    suffer(w, clients, seconds)
    for c in [*writers, *keepers]:
        c.end(PATIENCE_S)
    revision = settle(w)
    for x in watchers:
        read_to(x, revision)
    truth = history(w, revision)
    truth = [e for e in truth if e[0] <= revision]
    for x in watchers:
        x.events = [e for e in x.events if e[0] <= revision]
    judge_watchers(truth, watchers)
    judge_writes(truth, writers)
    judge_answers(folder, writers)
    print(f"all members equal at revision {revision}; {sum(len(x.changes) for x in writers)} acknowledged writes, "
          f"none lost; {sum(x.answers for x in keepers)} renewals", flush=True)


def main():
    isolate()
    seed = int(sys.argv[1])
    seconds = float(sys.argv[2]) if len(sys.argv) > 2 else 40
    print(f"faults: seed {seed}, {seconds:.0f} s", flush=True)
    w = World(seed)
    folder = scratch_dir("faults")
    try:
        w.cluster.start()
        live(w, folder, seconds)
    except BaseException:
        for m in w.cluster.members:
            m.kill()
            subprocess.run(["cp", "-a", m.dir, folder / m.name], check=False)
        print(f"logs, data and answers: {folder}", flush=True)
        raise
    finally:
        for m in w.cluster.members:
            m.kill()
        subprocess.run(["umount", w.disk], check=True)
        w.cluster.remove()
    subprocess.run(["rm", "-rf", folder], check=False)


if __name__ == "__main__":
    main()
