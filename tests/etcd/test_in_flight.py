"""Everything at once: long work, its cancellation and the end of the server while writes go on."""
import concurrent.futures
import contextlib
import os
import pathlib
import random
import threading
import time

import grpc

import pytest

from harness.api import Api, op_put, refused
from harness.marks import needs_ours

KEYS = 600
VALUE = b"v" * 20000
ROUNDS = 12


def fill(api):
    for i in range(KEYS):
        api.Put(key=b"big%04d" % i, value=VALUE)


class Writer:
    """Puts in a thread; what was acknowledged and the longest wait."""

    def __init__(self, server):
        self.server, self.done, self.slowest, self.count = server, threading.Event(), 0, 0
        self.thread = threading.Thread(target=self.run)

    def run(self):
        while not self.done.is_set():
            begin = time.monotonic()
            try:
                self.server.api.Put(key=b"w%d" % (self.count % 50), value=b"%d" % self.count)
            except grpc.RpcError:
                return
            self.count += 1
            self.slowest = max(self.slowest, time.monotonic() - begin)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *exc):
        self.done.set()
        self.thread.join()


def snapshot_when_there_is_room(api):
    """Copies that were canceled count until they have noticed."""
    for _ in range(100):
        try:
            return [r.blob for r in api.snapshot()]
        except grpc.RpcError as e:
            if "too many requests" not in e.details():
                raise
            time.sleep(0.1)
    raise AssertionError("canceled snapshots are never given up")


@needs_ours
def test_canceled_snapshots_and_compactions_under_writes(fresh):
    """Each is canceled at another moment of its life: while copied, between, while sent."""
    fill(fresh.api)
    rng = random.Random(1)
    with Writer(fresh) as writer:
        for _ in range(ROUNDS):
            calls = [fresh.api.snapshot() for _ in range(3)]
            revision = fresh.api.Range(key=b"x").header.revision
            try:
                fresh.api.Compact(revision=revision - 1, physical=True, timeout=0.003)
            except grpc.RpcError:
                pass
            for call in calls:
                time.sleep(rng.random() * 0.02)
                call.cancel()
    assert fresh.alive() and writer.count > 0
    blobs = snapshot_when_there_is_room(fresh.api)
    assert sum(map(len, blobs)) % 512 == 32
    assert fresh.api.HashKV().hash == fresh.restart().api.HashKV().hash


def copies_on_disk(server):
    files = []
    for link in pathlib.Path(f"/proc/{server.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            files.append(os.readlink(link))
    return sum("copy.tmp" in f for f in files)


@pytest.mark.slow
@needs_ours
def test_slow_clients_keep_a_bounded_number_of_copies(fresh):
    """One that takes nothing more gives way, but not at once."""
    fill(fresh.api)
    # Without the probe the client takes no more than it was asked for.
    slow = Api(fresh.target, options=[("grpc.http2.bdp_probe", 0)])
    calls = [slow.snapshot() for _ in range(4)]
    for call in calls:
        next(call)
    assert copies_on_disk(fresh) == 4
    with refused(grpc.StatusCode.UNKNOWN, "etcdserver: too many requests"):
        next(fresh.api.snapshot())
    time.sleep(10.2)
    assert sum(len(r.blob) for r in fresh.api.snapshot()) % 512 == 32
    deadline = time.monotonic() + 60
    while copies_on_disk(fresh) != 3:  # another thread closes them
        assert time.monotonic() < deadline
        time.sleep(0.01)
    ends = []
    for call in calls:
        try:
            ends.append(bool([r.blob for r in call]))
        except grpc.RpcError as e:
            ends.append(e.details())
    slow.close()
    assert sorted(map(str, ends)) == ["True"] * 3 + ["etcdserver: request timed out"]


@needs_ours
def test_an_idle_store_can_be_copied_again_and_again(fresh):
    """No copy waits for the next write."""
    fresh.api.Put(key=b"k", value=b"v")
    for _ in range(3):
        assert fresh.api.Range(key=b"k").kvs
        assert sum(len(r.blob) for r in fresh.api.snapshot()) % 512 == 32


@needs_ours
def test_many_hashes_do_not_stop_writes(fresh):
    fill(fresh.api)
    with Writer(fresh) as writer, concurrent.futures.ThreadPoolExecutor(12) as pool:
        jobs = [pool.submit(fresh.api.HashKV, revision=KEYS, timeout=60) for _ in range(12)]
        hashes = {j.result().hash for j in jobs}
    assert len(hashes) == 1 and writer.count > 0


@pytest.mark.slow
@needs_ours
def test_the_end_comes_with_everything_in_flight(fresh):
    fill(fresh.api)
    with Writer(fresh) as writer, concurrent.futures.ThreadPoolExecutor(8) as pool:
        calls = [fresh.api.snapshot() for _ in range(3)]
        jobs = [pool.submit(fresh.api.HashKV, timeout=20) for _ in range(6)]
        time.sleep(0.1)
        process = fresh.process
        process.terminate()
        assert process.wait(20) == 0
        for j in jobs:
            j.exception()
        for c in calls:
            c.cancel()
    fresh._api = None
    fresh.start()
    last = writer.count - 1
    values = [int(kv.value) for kv in fresh.api.Range(key=b"w", range_end=b"x").kvs]
    assert last < 0 or max(values) >= last, "what was acknowledged is there"


@pytest.mark.slow
@needs_ours
def test_a_large_delete_is_seen_as_a_whole(new_server):
    """It is applied in a thread of its own, while others read what was there before and write what comes after."""
    keys = 30000
    server = new_server().start()
    for i in range(0, keys, 100):
        server.api.txn(then=[op_put(b"folder/%06d" % k) for k in range(i, i + 100)])
    folder = dict(key=b"folder/", range_end=b"folder0")
    with server.api.watch() as watch, concurrent.futures.ThreadPoolExecutor(20) as pool:
        watch.send(create_request=folder)
        watch.recv()
        delete = pool.submit(server.api.DeleteRange, **folder)
        puts = [pool.submit(server.api.Put, key=b"folder/new%02d" % i) for i in range(10)]
        seen = set()
        while not delete.done():
            seen.add(server.api.Range(count_only=True, serializable=True, **folder).count)
        revision = delete.result().header.revision
        after = [p.result().header.revision > revision for p in puts]
        events = {}
        while sum(map(len, events.values())) < keys + 10 + after.count(False):
            for event in watch.recv().events:
                events.setdefault(event.kv.mod_revision, []).append(event.kv.key)
    assert delete.result().deleted == keys + after.count(False) == len(events[revision])
    assert events[revision] == sorted(events[revision]) and list(events) == sorted(events)
    assert all(n <= 10 or n >= keys for n in seen), seen  # never a part of it
    assert server.api.Range(**folder).count == after.count(True)
    before = server.api.HashKV().hash
    server.kill()
    server.start()
    assert server.api.HashKV().hash == before and server.api.Range(**folder).count == after.count(True)
