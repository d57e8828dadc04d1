"""What is large runs beside the loop, and clients notice nothing of it. The server's counters tell where a request ran."""
import concurrent.futures
import itertools
import pathlib
import subprocess
import threading

import pytest

from harness.api import cmp, message, op_del, op_get, op_put
from harness.cluster import Cluster
from harness.h2raw import DATA, WINDOW_UPDATE, Peer, frame, grpc_message
from harness.marks import needs_ours
from harness.server import Server, metric
from harness.wait import PATIENCE_S, until

pytestmark = needs_ours

KEYS = [b"f/%05d" % i for i in range(12000)]
FOLDER, BIG = dict(key=b"f/", range_end=b"f0"), dict(key=b"big/", range_end=b"big0")
LEASE, BATCH = 7, 1000
ARGS = ["--max-txn-ops=20000"]


def long_reads(server):
    return metric(server, "stead_long_reads_total")


def fill(server):
    """Revisions 2 to 13. Values fall as keys rise."""
    server.api.LeaseGrant(ID=LEASE, TTL=3600)
    for at in range(0, len(KEYS), BATCH):
        server.api.txn(then=[op_put(KEYS[i], KEYS[-1 - i], lease=LEASE) for i in range(at, at + BATCH)])
    return server


@pytest.fixture(scope="module")
def filled():
    with Server(args=ARGS) as server:
        fill(server.start())
        for i in range(3):
            server.api.Put(key=b"big/%d" % i, value=b"%d" % i * 1_000_000)
        yield server
        assert server.stop() == 0


@pytest.mark.parametrize("query,keys,beside", [
    (dict(limit=500), KEYS[:500], 0),
    (dict(count_only=True), [], 0),
    (dict(), KEYS, 1),
    (dict(sort_order="DESCEND", limit=3), KEYS[:-4:-1], 1),
    (dict(sort_target="VALUE", sort_order="ASCEND", limit=700), KEYS[:-701:-1], 1),
    (dict(sort_target="MOD", sort_order="DESCEND", limit=2), KEYS[-BATCH:][:2], 1),
    (dict(min_mod_revision=13), KEYS[-BATCH:], 1),
    (dict(revision=2), KEYS[:BATCH], 1),
])
def test_a_long_read_leaves_the_loop_and_sees_the_newest_write(filled, query, keys, beside):
    before, ranges = long_reads(filled), metric(filled, "etcd_mvcc_range_total")
    revision = filled.api.Put(key=b"other").header.revision
    got = filled.api.Range(**FOLDER, **query)
    assert [(kv.key, kv.value) for kv in got.kvs] == [(k, KEYS[-1 - int(k[2:])]) for k in keys]
    assert (got.header.revision, got.more) == (revision, "limit" in query)
    assert got.count == (BATCH if "revision" in query else len(KEYS))
    assert (long_reads(filled) - before, metric(filled, "etcd_mvcc_range_total") - ranges) == (beside, 1)


def test_large_values_and_reading_transactions_leave_the_loop(filled):
    before = long_reads(filled)
    for _ in range(2):  # the second in the memory of the first
        assert [kv.value for kv in filled.api.Range(**BIG).kvs] == [b"%d" % i * 1_000_000 for i in range(3)]
    assert filled.api.txn([cmp(b"f/", "VERSION", "EQUAL", 1, range_end=b"f0")]).succeeded
    got = filled.api.txn(then=[op_get(k) for k in KEYS[:3000]])
    assert [r.response_range.kvs[0].key for r in got.responses] == KEYS[:3000]
    assert long_reads(filled) - before == 4


def test_long_reads_that_nobody_takes_are_not_all_made(filled):
    asked, before = 40, long_reads(filled)
    body = grpc_message(message("etcdserverpb.RangeRequest")(**BIG).SerializeToString())
    with Peer(filled) as p:  # its windows stay closed
        for i in range(asked):
            p.call(2 * i + 1, "/etcdserverpb.KV/Range", body)
        until(lambda: long_reads(filled) - before >= 20)
        assert len(filled.api.Range(**BIG).kvs) == 3  # came later, and is served
        assert long_reads(filled) - before < 30  # 16 MiB, and 16 calls more
        for stream in 0, *range(1, 2 * asked, 2):
            p.send(frame(WINDOW_UPDATE, 0, stream, b"\x40\0\0\0"))
        answered, frames = set(), p.frames(timeout=PATIENCE_S)
        while len(answered) < asked:
            kind, _, stream, _ = next(frames)
            answered |= {stream} if kind == DATA else set()


def test_a_defragmentation_keeps_what_is_written_meanwhile():
    over = threading.Event()

    def write(api, name):
        """Puts, and deletes of which some run beside the loop. Returns how many keys have to stay."""
        for n in itertools.count(1):
            api.txn(then=[op_put(b"%s/%d" % (name, n), b"%d" % n), *(op_put(name + b"-" + k) for k in KEYS[:BATCH * (1 + n % 6)])])
            api.DeleteRange(key=name + b"-", range_end=name + b".")
            if over.is_set():
                return n

    with Server(args=ARGS) as server, concurrent.futures.ThreadPoolExecutor(4) as pool:
        api = fill(server.start()).api
        writers = {name: pool.submit(write, api, name) for name in (b"x", b"y")}
        try:
            for _ in range(3):
                api.Compact(revision=api.Put(key=b"now").header.revision)
                for call in [pool.submit(api.Defragment, timeout=PATIENCE_S) for _ in range(2)]:
                    call.result()
        finally:
            over.set()
        counts = {name: writer.result() for name, writer in writers.items()}
        assert "the member pauses" not in server.fresh_log() and metric(server, "etcd_disk_defrag_inflight") == 0
        server.kill()
        server.start()
        for name, n in counts.items():
            assert sorted(int(kv.value) for kv in server.api.Range(key=name, range_end=name + b"0").kvs) == list(range(1, n + 1))
        assert server.stop() == 0
        subprocess.run([pathlib.Path(server.binary).with_name("etcdutl"), "check", "--data-dir", server.data_dir], check=True)


def test_long_reads_may_be_given_up_and_let_a_defragmentation_in(filled):
    calls = [filled.api.future("Range", timeout=PATIENCE_S, sort_order="DESCEND", limit=1, **FOLDER) for _ in range(40)]
    calls[0].result()
    for call in calls[1::2]:
        call.cancel()
    filled.api.Defragment(timeout=PATIENCE_S)
    assert {call.result().kvs[0].key for call in calls[::2]} == {KEYS[-1]}
    until(lambda: metric(filled, "etcd_mvcc_db_open_read_transactions") == 0)


WRITES = {  # and how many keys of the folder are left
    "delete": (lambda api: api.txn(then=[op_del(**FOLDER)]), 0),
    "operations": (lambda api: api.txn(then=[op_del(k) for k in KEYS[5999::-1]]), 6000),
    "compare": (lambda api: api.txn([cmp(b"f/", "LEASE", "EQUAL", LEASE, range_end=b"f0")], [op_del(KEYS[5])]), 11999),
    "lease": (lambda api: api.LeaseRevoke(ID=LEASE), 0),
}


@pytest.mark.parametrize("kind", WRITES)
def test_a_long_write_leaves_the_loop_and_is_seen_whole(new_server, kind):
    write, left = WRITES[kind]
    server = fill(new_server(args=ARGS).start())
    api = server.api
    with api.watch() as watch, concurrent.futures.ThreadPoolExecutor(1) as pool:
        watch.create(KEYS[5])
        written = pool.submit(write, api)
        while not written.done():
            assert api.Range(sort_order="DESCEND", limit=1, **FOLDER).count in (len(KEYS), left)
        event, = watch.events(1, PATIENCE_S)
        assert event.kv.mod_revision == written.result().header.revision == 14
    assert metric(server, "stead_long_writes_total") == 1
    for _ in range(2):
        assert server.api.Range(count_only=True, **FOLDER).count == left
        assert len(server.api.LeaseLeases().leases) == (kind != "lease")
        server.kill()
        server.start()


@pytest.mark.slow
def test_a_follower_does_the_same():
    with Cluster(3, args=ARGS).start() as cluster:
        leader, follower = fill(cluster.wait_leader()), cluster.followers()[0]
        leader.api.Put(key=b"f/last")
        assert follower.api.Range(sort_order="DESCEND", limit=1, **FOLDER).kvs[0].key == b"f/last"
        lease = follower.api.LeaseTimeToLive(ID=LEASE, keys=True)
        assert (list(lease.keys), lease.grantedTTL) == (KEYS, 3600)
        assert long_reads(follower) == 2
        follower.api.LeaseRevoke(ID=LEASE)
        assert metric(follower, "stead_long_writes_total") == 1
        cluster.wait_equal()
        assert follower.api.LeaseTimeToLive(ID=LEASE, keys=True).TTL == -1


@pytest.mark.slow
def test_requests_of_upstreams_recommended_maximum():
    value = b"v" * (10 * 2**20 - 100)
    with Cluster(3, args=["--max-request-bytes=10485760"]).start() as cluster:
        follower = cluster.followers()[0]
        for key in b"a", b"b":  # no two fit into a segment of the log
            follower.api.Put(key=key, value=value, timeout=PATIENCE_S)
        follower.kill()
        follower.start()
        assert [kv.value == value for kv in follower.api.Range(key=b"a", range_end=b"c").kvs] == [True, True]


@pytest.mark.parametrize("reason", ["writers", "overtaken"])
def test_a_compaction_that_falls_behind_makes_no_pauses(new_server, reason):
    server = new_server(args=["--compaction-batch-limit=10", "--compaction-sleep-interval=1h"]).start()
    puts = [op_put(k) for k in KEYS[:100]]
    for _ in range(3):
        revision = server.api.txn(then=puts).header.revision
    server.api.Compact(revision=revision - 1)
    assert metric(server, "etcd_debugging_mvcc_db_compaction_keys_total") <= 10
    if reason == "writers":
        server.api.txn(then=puts)
    else:
        server.api.Compact(revision=revision)
    until(lambda: metric(server, "etcd_debugging_mvcc_db_compaction_keys_total") >= 100)
