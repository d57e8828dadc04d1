#!/usr/bin/python3
"""vault_life.py raft|etcd SEED [SECONDS [FAULT...]]: three vault nodes suffer faults while clients use all of them.

Each fault comes once, in an order that the seed gives, and then again until SECONDS are over. With SECONDS there are more kinds of
faults. A fault lasts until the cluster has done what it should. Needs root and PostgreSQL.

Every acknowledged write has to be there, and no read is older than a write that was acknowledged before it began. No version of a
secret is given twice, and a secret id for one use logs in at most once. A database user exists exactly until its lease expires. A marker
secret, the root token and the key share are in no packet between the servers, and in none of their files.
"""
import base64
import contextlib
import os
import pathlib
import random
import signal
import subprocess
import sys
import time

sys.path[0] = str(pathlib.Path(__file__).parents[1])

from faults.lab import isolate  # noqa: E402
from faults.vault_clients import LEASE_S, MARKER, Clients, prepare  # noqa: E402
from faults.vault_lab import ETCD, PATIENCE_S, Capture, World, served  # noqa: E402
from harness.process import scratch_dir  # noqa: E402
from harness.wait import until  # noqa: E402

HELD_S = (0.1, 0.6)
NEARLY_FULL_BYTES = 16 << 20  # Half of what a node with storage "raft" keeps in reserve.
LARGE = "x" * 400_000  # The store has to grow for it.


def wait(what):
    return until(what, PATIENCE_S, 0.05)


@contextlib.contextmanager
def dead(nodes):
    for node in nodes:
        node.kill()
    yield
    for node in nodes:
        node.start(PATIENCE_S).unseal()


@contextlib.contextmanager
def full(servers, free_bytes):
    with contextlib.ExitStack() as stack:
        for server in servers:
            stack.enter_context(server.disk.leaves(free_bytes))
        yield


class Faults:
    """Each fault begins when all nodes serve. What is called active may have lost the lead by then, which does no harm."""

    def __init__(self, w, clients, seed):
        self.w, self.clients, self.rng = w, clients, random.Random(seed)

    def hold(self):
        time.sleep(self.rng.uniform(*HELD_S))

    def others_go_on(self, node):
        self.clients.wait_for_writes(self.w.others(node))
        self.hold()

    def standby(self):
        return self.rng.choice(self.w.others(self.w.active()))

    def grow(self, node):
        for _ in range(3):
            if not served(node.ask("POST", f"kv/large-{self.rng.randrange(100)}", {"v": LARGE})):
                break

    def cut_off(self, node, ways):
        places = [ETCD, *(n.place for n in self.w.others(node))]
        with self.w.lab.lose([pair for p in places for pair in ways(node.place, p)]):
            self.others_go_on(node)

    def kill_active(self):
        with dead([node := self.w.active()]):
            self.others_go_on(node)

    def kill_all(self):
        with dead(self.w.nodes):
            self.hold()

    def partition_active(self):
        self.cut_off(self.w.active(), lambda a, b: [(a, b), (b, a)])

    def partition_standby(self):
        self.cut_off(self.standby(), lambda a, b: [(a, b), (b, a)])

    def active_hears_nobody(self):
        """Its writes arrive, and it never learns of that."""
        self.cut_off(self.w.active(), lambda a, b: [(b, a)])

    def stop_active(self):
        node = self.w.active()
        node.process.send_signal(signal.SIGSTOP)
        self.others_go_on(node)
        node.process.send_signal(signal.SIGCONT)

    def fill(self, node):
        with full([node], 0):
            self.grow(self.w.active())
            self.others_go_on(node)

    def fill_active(self):
        self.fill(self.w.active())

    def fill_standby(self):
        self.fill(self.standby())

    def fill_all(self):
        with full(self.w.nodes, 0):
            self.grow(self.w.nodes[0])
            self.hold()

    def nearly_fill_active(self):
        node = self.w.active()
        with full([node], NEARLY_FULL_BYTES):
            wait(lambda: any(n.says("sys/health", 200) for n in self.w.others(node)))
            self.clients.wait_for_writes(self.w.nodes)

    def nearly_fill_all(self):
        self.w.put("kv/deleted", v=1)
        with full(self.w.nodes, NEARLY_FULL_BYTES):
            for node in self.w.nodes:
                wait(lambda: (a := node.ask("POST", "kv/refused", {"v": 1})) and "no space left" in a.text)
                wait(lambda: node.says("v2/data/counter", 200))
            assert self.w.call("DELETE", "kv/deleted").status == 204
            self.hold()

    def nobody_serves(self):
        wait(lambda: not any(n.says("sys/health", 200) for n in self.w.nodes))
        self.hold()

    def kill_etcd(self):
        self.w.etcd.kill()
        self.nobody_serves()
        self.w.etcd.start(PATIENCE_S)

    def partition_etcd(self):
        with self.w.lab.lose([pair for n in self.w.nodes for pair in ((n.place, ETCD), (ETCD, n.place))]):
            self.nobody_serves()

    def fill_etcd(self):
        with full([self.w.etcd], 0):
            self.grow(self.w.nodes[0])
            self.hold()

    def step_down(self):
        self.w.active().ask("POST", "sys/step-down")

    def lose_packets(self):
        with self.w.lab.lose([(a, b) for a in range(ETCD + 1) for b in range(ETCD + 1)], self.rng.randrange(5, 40)):
            time.sleep(5)

    def cut_one_link(self):
        """The third node still hears both."""
        a, b, third = self.rng.sample(self.w.nodes, 3)
        with self.w.lab.lose([(a.place, b.place), (b.place, a.place)]):
            time.sleep(4)
            self.clients.wait_for_writes([third])

    def stop_active_past_the_leases_of_users(self):
        """When it goes on, its store says that leases are overdue, which the next node has renewed."""
        node = self.w.active()
        node.process.send_signal(signal.SIGSTOP)
        self.others_go_on(node)
        time.sleep(LEASE_S)
        node.process.send_signal(signal.SIGCONT)

    def rotate_while_one_is_dead(self):
        with dead([node := self.rng.choice(self.w.nodes)]):
            for _ in range(2):
                self.w.put("sys/rotate")
                for i in range(self.rng.choice([1, 300])):
                    self.w.put("kv/filler", v=i)
            self.others_go_on(node)

    def restart_on_a_full_disk(self):
        """It may refuse to start. If it does start, it has to recover by itself."""
        node = self.rng.choice(self.w.nodes)
        with full([node], 0):
            self.grow(node)
            node.kill()
            self.others_go_on(node)
            with contextlib.suppress(AssertionError):
                node.start(PATIENCE_S).ask("PUT", "sys/unseal", {"key": node.keys[0]})
            self.hold()
        (node if node.alive() else node.start(PATIENCE_S)).unseal()

    def kill_active_beside_a_nearly_full_disk(self):
        node = self.w.active()
        with full([self.rng.choice(self.w.others(node))], NEARLY_FULL_BYTES), dead([node]):
            self.others_go_on(node)

    def nearly_fill_all_but_one_that_lags(self):
        node = self.standby()
        with contextlib.ExitStack() as stack:
            with dead([node]):
                for i in range(self.rng.choice([1, 600])):
                    self.w.put("kv/filler", v=i)
                stack.enter_context(full(self.w.others(node), NEARLY_FULL_BYTES))
            self.clients.wait_for_writes(self.w.nodes)

    OF_LONG_RUNS = [step_down, lose_packets, cut_one_link, stop_active_past_the_leases_of_users, rotate_while_one_is_dead,
                    restart_on_a_full_disk, kill_active_beside_a_nearly_full_disk, nearly_fill_all_but_one_that_lags]
    COMMON = [kill_active, kill_all, partition_active, partition_standby, active_hears_nobody, stop_active, fill_active, fill_standby,
              fill_all]
    OF = {"raft": [*COMMON, nearly_fill_active, nearly_fill_all], "etcd": [*COMMON, kill_etcd, partition_etcd, fill_etcd]}

    def suffer(self, faults, seconds):
        began, order = time.monotonic(), self.rng.sample(faults, len(faults))
        self.clients.wait_for_writes(self.w.nodes)
        while order:
            fault = order.pop()
            print(f"{time.strftime('%T')} {time.monotonic() - began:6.1f} s  {fault.__name__}", flush=True)
            fault(self)
            for server in self.w.servers:
                assert server.alive(), f"server {server.place} ended by itself:\n{server.fresh_log()[-3000:]}"
            self.clients.wait_for_writes(self.w.nodes)
            if not order and time.monotonic() < began + seconds:
                order = self.rng.sample(faults, len(faults))


def spellings(secret):
    """As it is, in hexadecimal, and in base64 at each of the three offsets."""
    return [secret, secret.hex().encode(), *(base64.b64encode(secret[i:])[:-4] for i in range(3))]


def check_ciphertext(w, capture):
    assert {MARKER.encode(), w.nodes[0].root_token.encode()} <= capture.with_clients and capture.bytes, "the capture saw nothing"
    assert not capture.between_servers, f"in the clear between the servers: {capture.between_servers}"
    for server in w.servers:
        server.process.send_signal(signal.SIGSTOP)
        os.waitpid(server.pid, os.WUNTRACED)
        opened = pathlib.Path(f"/proc/{server.pid}/fd").iterdir()  # Temporary files have no name.
        for path in filter(pathlib.Path.is_file, [*server.dir.rglob("*"), *(p for p in opened if "(deleted)" in os.readlink(p))]):
            content = path.read_bytes()
            assert not (found := [s for s in capture.secrets if s in content]), f"in the clear in {path}: {found}"


def live(w, faults, seed, seconds):
    capture = Capture()
    first = w.init()
    capture.secrets = [s for secret in (MARKER.encode(), first.root_token.encode(), bytes.fromhex(first.keys[0])) for s in spellings(secret)]
    w.join()
    prepare(w)
    clients = Clients(w, seed)
    try:
        Faults(w, clients, seed).suffer(faults, seconds)
        # A machine that stood still may have left a client without any success so far.
        wait(lambda: clients.raise_failure() or clients.swaps and clients.reads and clients.logins and clients.renewals)
    finally:
        clients.end()
    for check in clients.check_writes, clients.check_logins, clients.check_users:
        print(time.strftime("%T"), check.__name__, flush=True)
        check()
    check_ciphertext(w, capture)
    print(f"{time.strftime('%T')} {clients.summary()}; {capture.bytes >> 20} MiB between the servers", flush=True)


def main():
    isolate()
    storage, seed, seconds = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]) if len(sys.argv) > 3 else 0
    print(f"{time.strftime('%T')} faults of vault: storage {storage}, seed {seed}", flush=True)
    w = World(storage)
    faults = [getattr(Faults, name) for name in sys.argv[4:]] or Faults.OF[storage] + (Faults.OF_LONG_RUNS if seconds else [])
    try:
        live(w, faults, seed, seconds)
    except BaseException:
        folder = scratch_dir("faults")
        for server in w.servers:
            if server.process and not server.alive():
                print(f"server {server.place} had ended with status {server.process.returncode}")
            server.kill()
            subprocess.run(["cp", "-a", server.dir, folder / str(server.place)], check=False)
        print(f"logs and data: {folder}", flush=True)
        raise
    finally:
        w.remove()


if __name__ == "__main__":
    main()
