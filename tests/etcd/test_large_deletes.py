"""A large delete is answered at once and writes its tombstones afterwards. Clients can tell only by the time that it saves."""
import functools
import signal
import time

import grpc
import pytest

from harness.api import message, op_del, op_put, refused
from harness.cluster import Cluster
from harness.h2raw import Peer, grpc_message
from harness.marks import needs_ours
from harness.server import metric
from harness.wait import until

pytestmark = needs_ours

KEYS = [b"f/%05d" % i for i in range(40000)]
FOLDER = dict(key=b"f/", range_end=b"f0")
LEASE, BATCH = 7, 2000
ARGS = [f"--max-txn-ops={BATCH}"]
WAYS = pytest.mark.parametrize("way", ["range", "lease"])


@functools.cache
def batches():
    """Python takes longer to build these than the server to apply them."""
    return [message("etcdserverpb.TxnRequest")(success=[op_put(key, b"old", lease=LEASE) for key in KEYS[at:at + BATCH]])
            for at in range(0, len(KEYS), BATCH)]


def fill(server):
    server.api.LeaseGrant(ID=LEASE, TTL=3600)
    for batch in batches():
        server.api.Txn(batch)
    return server


def delete(server, way):
    """Returns the revision of the delete. A transaction writes its tombstones before it is answered."""
    if way == "lease":
        return server.api.LeaseRevoke(ID=LEASE).header.revision
    if way == "txn":
        return server.api.txn(then=[op_del(**FOLDER)]).header.revision
    response = server.api.DeleteRange(**FOLDER)
    assert response.deleted == len(KEYS)
    return response.header.revision


def write_again(server):
    for key in KEYS[-1], b"f/new", KEYS[-2], b"other", KEYS[-1]:
        server.api.Put(key=key, value=b"new")


@WAYS
def test_readers_and_hashes_see_what_a_transaction_would_have_left(new_server, way):
    server, twin = (fill(new_server(args=ARGS).start()) for _ in range(2))
    assert delete(twin, "txn") == (revision := delete(server, way))
    write_again(server)
    assert [(kv.key, kv.version) for kv in server.api.Range(**FOLDER).kvs] == [(KEYS[-2], 1), (KEYS[-1], 2), (b"f/new", 1)]
    assert [server.api.Range(**FOLDER, revision=at, count_only=True).count for at in (revision - 1, revision)] == [len(KEYS), 0]
    write_again(twin)
    assert server.api.HashKV().hash == twin.api.HashKV().hash
    assert metric(server, "stead_delete_tombstones_left") == 0 and metric(server, "etcd_debugging_mvcc_keys_total") == 4


@WAYS
def test_watchers_get_the_whole_revision_before_later_events(new_server, way):
    server = fill(new_server(args=ARGS).start())
    with server.api.watch() as all_keys, server.api.watch() as one, server.api.watch() as other, server.api.watch() as late:
        all_keys.create(**FOLDER)
        one.create(KEYS[-1], prev_kv=True)
        other.create(b"other")
        revision = delete(server, way)
        late.create(KEYS[-2], start_revision=revision)
        write_again(server)
        first = all_keys.recv().events
        assert [(e.type, e.kv.key, e.kv.mod_revision) for e in first[:len(KEYS)]] == [(1, key, revision) for key in KEYS]
        assert [(e.type, e.prev_kv.value) for e in one.events(3)] == [(1, b"old"), (0, b""), (0, b"new")]
        assert [(e.type, e.kv.mod_revision) for e in late.events(2)] == [(1, revision), (0, revision + 3)]
        assert [e.kv.mod_revision for e in other.events(1)] == [revision + 4]


@WAYS
@pytest.mark.parametrize("later", [0, 2])
def test_a_compaction_right_afterwards_cancels_no_watcher_that_was_up_to_date(new_server, way, later):
    server = fill(new_server(args=ARGS).start())
    with server.api.watch() as watch:
        watch.create(KEYS[-1], prev_kv=True)
        revision = delete(server, way)
        for _ in range(later):
            server.api.Put(key=b"other")
        server.api.Compact(revision=revision + later, physical=True)
        assert [(e.type, e.prev_kv.value) for e in watch.events(1)] == [(1, b"old")]
    assert "no hash of a compaction" not in server.log_path.read_text()


@WAYS
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_a_member_that_ends_meanwhile_finishes_the_delete(new_server, way, end):
    server, twin = (fill(new_server(args=ARGS).start()) for _ in range(2))
    delete(twin, "txn")
    delete(server, way)
    server.api.Put(key=b"other")
    getattr(server, end)()
    twin.api.Put(key=b"other")
    assert server.start().api.Range(**FOLDER, count_only=True).count == 0
    assert server.api.HashKV().hash == twin.api.HashKV().hash


@pytest.mark.slow
def test_deletes_in_a_row_and_a_compaction_leave_the_members_equal():
    with Cluster(3, args=[*ARGS, "--election-timeout=3000"]) as cluster:
        api = fill(cluster.start().wait_leader()).api
        assert api.DeleteRange(key=KEYS[0], range_end=KEYS[20000]).deleted == 20000
        assert api.DeleteRange(**FOLDER).deleted == 20000
        revision = api.Put(key=KEYS[-1]).header.revision
        api.Compact(revision=revision, physical=True)
        assert cluster.wait_equal() == revision


@pytest.mark.slow
def test_a_compaction_pauses_for_each_batch_and_not_for_each_step(new_server):
    """The keys are a small part of a batch, but take many steps."""
    server = fill(new_server(args=[*ARGS, "--compaction-batch-limit=1000000", "--compaction-sleep-interval=20s"]).start())
    server.api.Compact(revision=delete(server, "range"), physical=True)
    assert metric(server, "etcd_debugging_mvcc_db_compaction_keys_total") == len(KEYS)


@pytest.mark.slow
def test_a_write_behind_a_long_expansion_does_not_time_out(new_server):
    server = fill(new_server(args=[*ARGS, "--heartbeat-interval=10", "--election-timeout=100"]).start())
    delete(server, "lease")
    put = server.api.future("Put", key=KEYS[-1])
    for _ in range(14):  # The member hardly runs for 7 s, and its requests time out after 5.2.
        time.sleep(0.005)
        server.process.send_signal(signal.SIGSTOP)
        time.sleep(0.5)
        server.process.send_signal(signal.SIGCONT)
    assert put.result().header.revision == server.api.Range(key=KEYS[-1]).kvs[0].create_revision


@pytest.mark.slow
@pytest.mark.parametrize("watched", [b"big", KEYS[0]])
def test_a_stalled_watcher_and_a_row_of_deletes_do_not_stop_a_compaction(new_server, watched):
    server = new_server(args=["--max-txn-ops=6000"]).start()

    def large_delete():
        server.api.txn(then=[op_put(key) for key in KEYS[:6000]])
        return server.api.DeleteRange(**FOLDER).header.revision

    with Peer(server) as peer:  # It reads nothing, so its window stays closed.
        create = message("etcdserverpb.WatchRequest")(create_request=dict(key=watched))
        peer.call(1, "/etcdserverpb.Watch/Watch", grpc_message(create.SerializeToString()))
        until(lambda: server.api.Put(key=watched, value=bytes(1 << 20)) and metric(server, "etcd_debugging_mvcc_slow_watcher_total"))
        large_delete()
        compaction = server.api.future("Compact", revision=2, physical=True)
        until(lambda: compaction.done() or not large_delete(), pause=2)
        assert compaction.exception() is None


def test_a_compaction_that_waits_behind_a_large_transaction_cancels_no_watcher(new_server):
    api = fill(new_server(args=ARGS).start()).api
    with api.watch() as watch:
        watch.create(**FOLDER)
        deleted = api.future("Txn", success=[op_del(**FOLDER), op_put(b"other")])
        while not deleted.done():
            api.Compact(revision=api.Put(key=b"other").header.revision)
        assert len(watch.recv().events) == len(KEYS)


def test_an_idle_member_empties_its_memtable(new_server):
    server = new_server().start()
    server.api.Put(key=b"k", value=b"v")
    until(lambda: metric(server, "stead_memtable_bytes") == 0, pause=0.2)
    server.kill()
    assert server.start().api.Range(key=b"k").kvs[0].value == b"v"


def test_a_compaction_makes_room_under_the_quota_without_a_defragmentation(new_server):
    quota, value = 16 << 20, bytes(20000)
    api = new_server(args=[f"--quota-backend-bytes={quota}", "--auto-disarm-nospace"]).start().api
    with refused(grpc.StatusCode.RESOURCE_EXHAUSTED):
        for _ in range(1000):
            revision = api.Put(key=b"k", value=value).header.revision
    until(lambda: api.Alarm().alarms)
    api.Compact(revision=revision, physical=True)
    until(lambda: not api.Alarm().alarms)
    for _ in range(300):
        api.Put(key=b"k", value=value)
    assert quota * 0.9 < api.Status().dbSize < quota * 1.5


def compact_and_disarm(api, revision):
    alarm, = until(lambda: api.Alarm().alarms)
    api.Compact(revision=revision, physical=True)
    api.Defragment()
    api.Alarm(action="DEACTIVATE", alarm="NOSPACE", memberID=alarm.memberID)


def test_small_keys_that_fill_the_quota_can_be_deleted_to_make_room(new_server):
    """If the memtable did not count, the tombstones alone would exceed the quota."""
    api = new_server(args=[*ARGS, f"--quota-backend-bytes={10 << 20}"]).start().api
    with refused(grpc.StatusCode.RESOURCE_EXHAUSTED):
        for at in range(0, 200000, 500):
            api.txn(then=[op_put(b"f/%032x" % (i * 0x9E3779B1 % 2**32), bytes(60)) for i in range(at, at + 500)])
    compact_and_disarm(api, api.DeleteRange(**FOLDER).header.revision)
    assert api.Put(key=b"k").header.revision < api.Put(key=b"k").header.revision


def test_one_put_passes_a_quota_that_only_tombstones_fill(new_server):
    server = new_server(args=ARGS).start()
    server.api.txn(then=[op_put(key.ljust(400)) for key in KEYS[:BATCH]])
    server.args = [f"--quota-backend-bytes={1 << 20}"]
    api = server.restart().api
    api.Compact(revision=api.DeleteRange(**FOLDER).header.revision, physical=True)
    revision = api.Put(key=b"k").header.revision
    with refused(grpc.StatusCode.RESOURCE_EXHAUSTED):
        api.Put(key=b"k")
    compact_and_disarm(api, revision)
    assert api.Put(key=b"k").header.revision == revision + 1
