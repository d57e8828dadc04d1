"""Each metric of etcd 3.6 and 3.7 moves with what it names."""
import json
import time
import urllib.request

import grpc
import pytest

from harness.api import op_get, refused
from harness.behind import SHORT_LOG
from harness.cluster import QUICK, Cluster, eventually
from harness.disk import disk_of, fill_up
from harness.marks import needs_ours, needs_root
from harness.v2 import V2

pytestmark = needs_ours


def page(server, path):
    with urllib.request.urlopen(f"http://{server.target}{path}", timeout=60) as answer:
        return answer.read().decode()


def metrics(server):
    rows = [line.rpartition(" ") for line in page(server, "/metrics").splitlines() if not line.startswith("#")]
    found = {name: float(value) for name, _, value in rows}
    assert len(found) == len(rows), "Prometheus refuses a page that has a series twice"
    return found


@pytest.fixture
def server(new_server):
    return new_server(args=["--unsafe-no-fsync"]).start()


@pytest.mark.slow
@needs_root
def test_a_full_disk_shows_until_a_write_is_accepted(new_server):
    def puts():
        try:
            return bool(server.api.Put(key=b"k", value=bytes(1 << 20)))
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
            return False

    with disk_of(250) as disk:
        server = new_server()
        server.data_dir = disk / "data"
        assert metrics(server.start())["stead_disk_full"] == 0
        ballast = fill_up(disk)
        assert not all(puts() for _ in range(250))
        assert metrics(server)["stead_disk_full"] == 1
        ballast.unlink()
        eventually(puts, 60)
        assert metrics(server)["stead_disk_full"] == 0
        server.kill()


def test_alarms_show_while_they_stand_also_after_a_restart(server):
    own = server.api.Status().header.member_id

    def alarms():
        return {name.partition("{")[2]: value for name, value in metrics(server).items() if name.startswith("etcd_debugging_server_alarms")}

    nospace, corrupt, other = (f'alarm_type="{kind}",server_id="{member:x}"}}' for kind, member in (
        ("NOSPACE", own), ("CORRUPT", own), ("NOSPACE", 255)))
    assert alarms() == {nospace: 0, corrupt: 0}
    for member in own, 255:
        server.api.Alarm(action="ACTIVATE", memberID=member, alarm="NOSPACE")
    server.restart()
    assert alarms() == {nospace: 1, corrupt: 0, other: 1}
    for member in own, 255:
        server.api.Alarm(action="DEACTIVATE", memberID=member, alarm="NOSPACE")
    assert alarms() == {nospace: 0, corrupt: 0}


def renew(server):
    with server.api.keep_alive() as stream:
        stream.send(ID=7)
        assert stream.recv().TTL == 600


def refused_put(server):
    with refused(grpc.StatusCode.NOT_FOUND):
        server.api.Put(key=b"k", lease=8)


def refused_range(server):
    with refused(grpc.StatusCode.OUT_OF_RANGE):
        server.api.Range(key=b"k", revision=99)


APPLIED = 'etcd_server_apply_duration_seconds_count{op="%s",success="%s",version="v3"}'
REQUESTS = 'etcd_server_request_duration_seconds_count{success="%s",type="%s"}'
RANGES = 'etcd_server_range_duration_seconds_count{success="%s"}'
CLIENTS = 'etcd_server_client_requests_total{client_api_version="%s",type="%s"}'
STEPS = [
    (lambda s: s.api.Put(key=b"key", value=b"value"),
     {APPLIED % ("Put", "true"): 1, REQUESTS % ("true", "Put"): 1, "etcd_debugging_mvcc_total_put_size_in_bytes": 8,
      CLIENTS % ("unknown", "unary"): 1}),
    (refused_put, {APPLIED % ("Put", "false"): 1, REQUESTS % ("false", "Put"): 1, APPLIED % ("Put", "true"): 0}),
    (lambda s: s.api.Range(key=b"key", metadata=[("client-api-version", "3.7")]),
     {RANGES % "true": 1, REQUESTS % ("true", "Range"): 1, CLIENTS % ("3.7", "unary"): 1, CLIENTS % ("unknown", "unary"): 0}),
    (refused_range, {RANGES % "false": 1, REQUESTS % ("false", "Range"): 1, RANGES % "true": 0}),
    (lambda s: s.api.txn(then=[op_get(b"key")]), {REQUESTS % ("true", "ReadonlyTxn"): 1, REQUESTS % ("true", "Txn"): 0}),
    (lambda s: s.api.LeaseGrant(ID=7, TTL=600), {"etcd_debugging_lease_ttl_total_sum": 600, "etcd_debugging_lease_renewed_total": 0}),
    (renew, {"etcd_debugging_lease_renewed_total": 1, CLIENTS % ("unknown", "stream"): 1}),
    (lambda s: s.api.Hash(), {"etcd_mvcc_hash_duration_seconds_count": 1, "etcd_mvcc_hash_rev_duration_seconds_count": 0}),
    (lambda s: s.api.HashKV(), {"etcd_mvcc_hash_duration_seconds_count": 0, "etcd_mvcc_hash_rev_duration_seconds_count": 1}),
    (lambda s: s.api.Compact(revision=2, physical=True), {"etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count": 1}),
    (lambda s: s.api.Defragment(), {"etcd_disk_backend_defrag_duration_seconds_count": 1, "etcd_disk_defrag_inflight": 0}),
    (lambda s: list(s.api.snapshot()), {"etcd_disk_backend_snapshot_duration_seconds_count": 1}),
    (lambda s: V2(s).set("/k"), {'etcd_debugging_store_writes_total{action="set"}': 1}),
    (lambda s: V2(s).key("GET", "/none"),
     {'etcd_debugging_store_reads_total{action="get"}': 1, 'etcd_debugging_store_reads_failed_total{action="get"}': 1}),
    (lambda s: page(s, "/livez"), {'etcd_server_healthchecks_total{name="serializable_read",status="success",type="livez"}': 1,
                                   'etcd_server_healthcheck{name="serializable_read",type="livez"}': 1}),
]


def test_each_action_moves_its_own_metrics(server):
    began = int(time.time())
    for action, expected in STEPS:
        before = metrics(server)
        action(server)
        after = metrics(server)
        assert {name: after.get(name, 0) - before.get(name, 0) for name in expected} == expected
    assert after["etcd_debugging_mvcc_db_compaction_last"] >= began
    assert after["etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count"] > 0
    assert after["etcd_disk_wal_write_duration_seconds_count"] == after["etcd_disk_wal_fsync_duration_seconds_count"] > 0
    with V2(server).watch("/k"):
        found = metrics(server)
        assert found["etcd_debugging_store_watchers"] == found["etcd_debugging_store_watch_requests_total"] == 1
    eventually(lambda: metrics(server)["etcd_debugging_store_watchers"] == 0)


def test_clients_cannot_make_labels_without_limit(server):
    for version in ["x" * 100, 'a"b\\', *map(str, range(30))]:
        server.api.Status(metadata=[("client-api-version", version)])
    counts = {name: n for name, n in metrics(server).items() if name.startswith("etcd_server_client_requests_total") and "unary" in name}
    assert len(counts) == 16 and counts[CLIENTS % ('a\\"b\\\\', "unary")] == 1 and counts[CLIENTS % ("unknown", "unary")] >= 17


def test_gates_and_debug_vars(new_server):
    server = new_server(args=["--feature-gates=CompactHashCheck=false"]).start()
    found, own = metrics(server), server.api.Status()
    assert found['etcd_server_feature_enabled{name="CompactHashCheck",stage="ALPHA"}'] == 0
    assert found['etcd_server_feature_enabled{name="InitialCorruptCheck",stage="ALPHA"}'] == 1
    variables = json.loads(page(server, "/debug/vars"))
    raft = variables["raft.status"]
    assert (raft["lead"], raft["term"], raft["raftState"]) == (f"{own.leader:x}", own.raftTerm, "StateLeader")
    assert variables["file_descriptor_limit"] == found["os_fd_limit"] and len(variables["cmdline"]) == 1


@pytest.mark.slow
def test_members_and_their_snapshots_are_counted():
    with Cluster(1, args=[*QUICK, *SHORT_LOG]) as c:
        ctl = c.start().ctl()
        for _ in range(50):
            ctl("put", "k", "v")
        c.join()
        c.wait_equal()
        sender, receiver = c.id_of(c[0]), c.id_of(c[1])
        eventually(lambda: metrics(c[0])[f'etcd_network_snapshot_send_total_duration_seconds_count{{To="{receiver}"}}'] >= 1)
        eventually(lambda: metrics(c[0])[f'etcd_network_snapshot_send_inflights_total{{To="{receiver}"}}'] == 0)
        found = metrics(c[1])
        assert found[f'etcd_network_snapshot_receive_success{{From="{sender}"}}'] >= 1
        assert found["etcd_snap_db_fsync_duration_seconds_count"] >= 1
        assert [found[f'etcd_network_known_peers{{Local="{receiver}",Remote="{m}"}}'] for m in (sender, receiver)] == [1, 1]
