"""Quotas of prefixes and users, fair turns, and etcdctl top."""
import concurrent.futures
import os
import shutil
import signal
import subprocess

import grpc
import pytest

from harness.api import METHODS, message, op_put, op_txn, prefix_end
from harness.behind import leader_and_learner, outrun_log, snapshots_sent
from harness.cluster import Cluster, eventually
from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours, needs_peer
from harness.server import Server, metric, peer_binary
from test_auth import CHEAP, As, Code, add_user, guard, login, password_of
from test_moving import good

pytestmark = needs_ours

PENDING = "etcd_server_proposals_pending"
VALUE, COST = b"v" * 892, 1000  # That is what it counts for with a key of four bytes.


@pytest.fixture
def etcd():
    with Server(args=(*CHEAP, "--quota-backend-bytes=16000000")) as server:
        server.start()
        yield server


def ctl(server, user=None):
    return Ctl(server, our_etcdctl(), [f"--user={user}:{password_of(user)}"] if user else [])


def used(c):
    eventually(lambda: not any(q["counting"] for q in c.json("quota", "list")["quotas"]))
    return {q["name"]: q["used_bytes"] for q in c.json("quota", "list")["quotas"]}


def top(c, *words, table="prefixes"):
    return {row["name"]: row["bytes"] for row in c.json("top", "--sample=0s", *words)[table]}


def refusal(call, **fields):
    with pytest.raises(grpc.RpcError) as caught:
        call(**fields)
    assert caught.value.code() == Code.RESOURCE_EXHAUSTED and caught.value.details().startswith("etcdserver: quota exceeded")
    return caught.value.details()


def repeat(call, times=1000):
    return lambda **fields: [call(**fields) for _ in range(times)]


def send_many(channel, user, method, count, **fields):
    path, request, _ = METHODS[method]
    body = message(request)(**fields).SerializeToString()
    return [channel.unary_unary(path).future(body, metadata=user.metadata) for _ in range(count)]


def test_history_counts_until_it_is_compacted(etcd):
    api, c = etcd.api, ctl(etcd)
    api.Put(key=b"in/a", value=VALUE)
    c("quota", "set", "prefix", "in/", "3kB")
    repeat(api.Put, 2)(key=b"in/a", value=VALUE)
    said = refusal(api.Put, key=b"in/a", value=VALUE)
    assert "prefix in/ uses 3000 of 3000 bytes" in said and "etcdctl quota set" in said
    refusal(api.Txn, failure=[op_txn(then=[op_put(b"in/b")])])
    refusal(api.Lock, name=b"in/lock", lease=api.LeaseGrant(TTL=60).ID)
    assert metric(etcd, 'stead_quota_used_bytes{kind="prefix",name="in/"}') == 3000 and metric(etcd, "stead_quota_refused_total") == 3
    api.Put(key=b"in0", value=VALUE)
    api.Compact(revision=api.DeleteRange(key=b"in/a").header.revision, physical=True)
    repeat(api.Put, 2)(key=b"in/a", value=VALUE)
    refusal(api.Put, key=b"in/a", ignore_value=True)
    c("quota", "set", "prefix", "in/", "4kB")
    api.Put(key=b"in/a", value=VALUE)
    c("quota", "delete", "prefix", "in/")
    api.Put(key=b"in/a", value=VALUE)
    assert not api.Alarm().alarms and not api.RoleList().roles


def test_a_users_quota_follows_its_rights_and_refuses_nobody_else(etcd):
    root, c = guard(etcd), ctl(etcd, "root")
    ann = login(etcd, "ann")
    for key in b"in/a", b"solo", b"sol\0", b"zzzz", b"read":
        root.Put(key=key, value=VALUE)
    c("quota", "set", "user", "ann", "3000")
    assert used(c) == {"ann": COST}
    for perm in dict(key=b"solo"), dict(key=b"z", range_end=b"\0"), dict(key=b"in/a"), dict(key=b"read", permType="READ"):
        root.RoleGrantPermission(name="ann", perm={"permType": "WRITE", **perm})
    assert used(c) == {"ann": 3 * COST} == top(c, table="users")
    assert "user ann" in refusal(ann.Put, key=b"in/b")
    root.Put(key=b"in/b")
    for words in ["top"], ["quota", "list"], ["quota", "set", "user", "ann", "1GB"], ["quota", "delete", "user", "ann"]:
        assert "permission denied" in ctl(etcd, "ann").run(*words).stderr


@pytest.mark.parametrize("key", [b"in/b", b"new/"])
def test_a_quota_holds_while_it_is_counted_again(key):
    with Cluster(1, args=CHEAP) as cluster:
        cluster[0].may_stall()
        server = cluster.start()[0]
        root, ann, c = guard(server), login(server, "ann"), ctl(server, "root")
        c("quota", "set", "user", "ann", "3000")
        ann.Put(key=b"in/a", value=VALUE)
        assert used(c) == {"ann": COST}
        with server.stalled("snap/db"):  # The count needs a commit, which waits for the one that the hash makes.
            root.Put(key=b"other")
            hashed = server.api.future("Hash", metadata=root.metadata, timeout=60)
            root.RoleGrantPermission(name="ann", perm=dict(permType="WRITE", key=b"new/", range_end=b"new0"))
            repeat(ann.Put, 2)(key=key, value=VALUE)
            assert "uses 3000 of 3000" in refusal(ann.Put, key=key, value=VALUE)
        hashed.result()
        assert used(c) == {"ann": 3 * COST}


def test_all_quotas_together_leave_room_for_other_keys(etcd):
    for words in ("outside", "vault/", "100%"), ("prefix", "locks/", "5%"):
        ctl(etcd)("quota", "set", *words)
    assert "kept for keys without a quota" in refusal(lambda: [etcd.api.Put(key=b"%d" % i, value=bytes(100_000)) for i in range(1000)])
    etcd.api.Put(key=b"locks/a", value=bytes(100_000))
    etcd.api.Put(key=b"vault/a", value=bytes(1_000_000))
    etcd.api.Compact(revision=etcd.api.DeleteRange(key=b"locks/a").header.revision)
    etcd.api.Put(key=b"b")  # This makes the revision at which tombstones can be compacted.
    refusal(etcd.api.Put, key=b"b")
    assert not etcd.api.Alarm().alarms


def test_a_full_outside_quota_spares_prefixes_with_their_own(etcd):
    for words in ("outside", "vault/", "3kB"), ("prefix", "locks/", "5%"):
        ctl(etcd)("quota", "set", *words)
    assert "outside vault/" in refusal(repeat(etcd.api.Put), key=b"in/a", value=VALUE)
    etcd.api.Put(key=b"locks/a", value=VALUE)


def test_an_owner_who_floods_a_shared_prefix_leaves_room_for_the_others(etcd):
    root = guard(etcd)
    root.RoleAdd(name="stead-owned.app")
    for name in "app.v", "app.w":
        add_user(root, name, "READWRITE")
    for words in ("prefix", "in/", "2MB"), ("prefix", "large/", "100%"):
        ctl(etcd, "root")("quota", "set", *words)
    v, w = login(etcd, "app.v"), login(etcd, "app.w")
    for size in 100_000, 5000, 0:
        assert "of 1800000 bytes (for heavy writers)" in refusal(repeat(v.Put), key=b"in/v", value=bytes(size))
    w.Put(key=b"in/w")
    # The store's size is an estimate between two checkpoints, and may fall. So each size gets enough puts to fill the whole store.
    for size in 100_000, 500:
        assert "kept for keys without a quota" in refusal(repeat(root.Put, 16_000_000 // size), key=b"large/a", value=bytes(size))
    w.Put(key=b"in/w", value=VALUE)
    root.Compact(revision=2, physical=True)
    v.Put(key=b"in/v")


def test_users_under_quotas_cannot_fill_the_store_with_leases():
    with Server(args=(*CHEAP, "--quota-backend-bytes=1024000")) as etcd:
        etcd.start()
        root = guard(etcd)
        add_user(root, "vault", "READWRITE", b"vault/")
        add_user(root, "reader", "READ", b"vault/")
        ctl(etcd, "root")("quota", "set", "outside", "vault/", "10%")
        for name in "ann", "reader":
            assert "250 leases" in refusal(repeat(login(etcd, name).LeaseGrant), TTL=600)
        assert login(etcd, "vault").LeaseGrant(TTL=600).ID and root.LeaseGrant(TTL=600).ID
        assert login(etcd, "vault").Lock(name=b"vault/lock").key and "leases" in refusal(login(etcd, "ann").Lock, name=b"in/lock")


@pytest.mark.parametrize("words", [("prefix", "", "1"), ("role", "a", "1"), ("user", "nobody", "1"), ("prefix", "a"), *(
    ("prefix", "a", limit) for limit in ("", "MB", "1.5", "0.5%", "1,5GB", "101%", "9223372036854775808", "99999999999GiB", "1" * 30))])
def test_a_bad_quota_is_refused(etcd, words):
    assert ctl(etcd).run("quota", "set", *words).stderr.startswith("Error: ") and not etcd.api.RoleList().roles


def test_a_limit_may_be_typed_as_it_is_listed_or_as_in_kubernetes(etcd):
    for text, size in {"8.6 GB": 8600000000, "1.5GiB": 3 << 29, "500Mi": 500 << 20, "10g": 10**10, "1TB": 10**12, "7": 7}.items():
        assert ctl(etcd).json("quota", "set", "prefix", "a", text)["quotas"][0]["limit_bytes"] == size


@pytest.mark.slow
def test_counters_agree_with_a_scan_after_large_deletes_and_a_crash(etcd):
    c = ctl(etcd)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writes = pool.map(lambda i: etcd.api.Txn(success=[op_put(b"%d/%d-%d" % (i % 3, i, k)) for k in range(100)]), range(180))
        for prefix in "0/", "1/", "2/":
            c("quota", "set", "prefix", prefix, "1GB")
        list(writes)
    etcd.api.DeleteRange(key=b"0/", range_end=prefix_end(b"0/"))
    revision = etcd.api.DeleteRange(key=b"1/", range_end=prefix_end(b"1/"), prev_kv=True).header.revision
    assert top(c) == used(c)
    etcd.api.Compact(revision=revision - 1, physical=True)
    etcd.api.Defragment()
    etcd.api.Put(key=b"2/last")
    etcd.kill()
    etcd.start()
    assert top(c) == used(c) and "counting the keys" not in etcd.fresh_log()


@pytest.mark.slow
def test_a_quota_reaches_a_new_member_and_a_restored_one(tmp_path):
    with leader_and_learner() as (cluster, leader, far):
        leader.api.Put(key=b"in/a", value=VALUE)
        ctl(leader)("quota", "set", "prefix", "in/", "1000")
        outrun_log(leader)
        far.start()
        eventually(lambda: metric(far, 'stead_quota_used_bytes{kind="prefix",name="in/"}', 0) == COST)
        assert snapshots_sent(leader)
        ctl(leader)("snapshot", "save", str(tmp_path / "backup"))
    with Server() as restored:
        good("snapshot", "restore", tmp_path / "backup", "--data-dir", restored.data_dir)
        restored.start()
        assert used(ctl(restored)) == {"in/": COST}
        refusal(restored.api.Put, key=b"in/b")


@pytest.mark.slow
@pytest.mark.skipif(not os.environ.get("OLD_ETCD"), reason="OLD_ETCD names the etcd of release 0.3")
def test_a_store_that_an_earlier_release_wrote_to_is_counted_again(etcd):
    ctl(etcd)("quota", "set", "prefix", "in/", "1MB")
    for etcd.binary in os.environ["OLD_ETCD"], etcd.binary:
        etcd.api.Put(key=b"in/a", value=VALUE)
        etcd.restart()
    assert used(ctl(etcd)) == {"in/": 2 * COST}


@pytest.mark.slow
@needs_peer
def test_upstreams_member_stores_a_quota_and_ignores_it():
    with Cluster(binaries=[None, peer_binary()]) as cluster:
        cluster.start().wait_leader()
        ours, theirs = cluster.members
        ctl(ours)("quota", "set", "prefix", "in/", "1")
        theirs.api.Put(key=b"in/a", value=VALUE)
        cluster.wait_equal()
        assert used(ctl(ours)) == {"in/": COST}
        for words in ["top"], ["quota", "set", "prefix", "a", "1"]:
            assert "neither quotas nor top" in ctl(theirs).run(*words).stderr


def test_top_groups_keys_and_prints_only_text(etcd):
    c = ctl(etcd)
    for key in b"/a/b", b"/a/c", b"a/b/", b"flat", b"\x1b\xff/x":
        etcd.api.Put(key=key, value=VALUE)
    assert top(c) == {"/a/": 2 * COST, "a/b/": COST, "flat": COST, r"\x1b\xff/": COST}
    assert top(c, "/a/") == {"/a/b": COST, "/a/c": COST} and "a/" in top(c, "--depth=1")
    assert top(c, "--limit=1") == {"/a/": 2 * COST, "": 3 * COST}
    assert r"\x1b\xff/" in c("top", "--sample=0s")


@pytest.mark.slow
def test_top_finds_a_large_prefix_among_too_many(etcd):
    for i in range(100):
        etcd.api.Txn(success=[op_put(b"%02d%02d" % (i, k), b"") for k in range(100)])
        if i == 50:
            etcd.api.Put(key=b"in/a", value=VALUE)
    rows = top(ctl(etcd), "--limit=0")
    assert len(rows) <= 4097 and rows["in/"] == COST and sum(rows.values()) == COST + 10000 * (COST - len(VALUE))


@pytest.mark.parametrize("method", ["Put", "Range"])
def test_top_shows_who_takes_the_time(etcd, method):
    guard(etcd)
    ann = login(etcd, "ann")
    assert ctl(etcd, "root").run("top", "--sample=1h", "--command-timeout=200ms").returncode
    with concurrent.futures.ThreadPoolExecutor() as pool:
        asked = pool.submit(ctl(etcd, "root").json, "top", "--time-only", "--sample=500ms")
        while not asked.done():
            getattr(ann, method)(key=b"in/a")
    prefix, user = asked.result()["prefixes"][0], asked.result()["users"][0]
    assert (prefix["name"], user["name"]) == ("in/", "ann") and prefix["time_ns"] == user["time_ns"] > 0


@pytest.fixture
def stallable():
    with Cluster(2, args=("--bcrypt-cost=4", "--election-timeout=5000")) as cluster:
        for member in cluster.members:
            member.may_stall()
        leader = cluster.start().wait_leader()
        with grpc.insecure_channel(leader.target) as channel:
            yield leader, cluster.followers()[0], channel


@pytest.mark.slow
def test_a_write_passes_another_users_flood_which_keeps_to_its_quota(stallable):
    leader, follower, channel = stallable
    root, ann = guard(leader), login(leader, "ann")
    ctl(leader, "root")("quota", "set", "prefix", "in/", "900kB")
    with follower.stalled():
        flood = send_many(channel, ann, "Put", 1000, key=b"in/a", value=VALUE)
        eventually(lambda: metric(leader, "stead_turns_waiting") + metric(leader, PENDING) == 1000)
        ahead = metric(leader, PENDING)
        flood.pop().cancel()
        other, = send_many(channel, root, "Put", 1, key=b"other")
        eventually(lambda: metric(leader, PENDING) == ahead + 1)
    assert other.code() == Code.OK and root.Range(key=b"other").kvs[0].mod_revision == ahead + 2 <= 514
    assert ahead <= [put.code() for put in flood].count(Code.OK) <= 900 and metric(leader, "stead_turns_waiting") == 0


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("h2load"), reason="h2load is not installed")
def test_a_lease_can_end_while_puts_fill_the_log(stallable, tmp_path):
    (tmp_path / "put").write_bytes(b"\0\0\0\0\3" + message(METHODS["Put"][1])(key=b"a").SerializeToString())
    leader, follower, channel = stallable
    nobody, lease = As(leader.api, ""), leader.api.LeaseGrant(TTL=600).ID
    with follower.stalled(), subprocess.Popen(
            ["h2load", "-n5100", "-m5100", "-d", tmp_path / "put", "-Hcontent-type: application/grpc", leader.url + METHODS["Put"][0]],
            stdout=subprocess.DEVNULL) as flood:
        try:
            eventually(lambda: metric(leader, "etcd_server_proposals_failed_total") == 100)
            revoke, = send_many(channel, nobody, "LeaseRevoke", 1, ID=lease)
            eventually(lambda: revoke.done() or metric(leader, PENDING) == 5001)
        finally:
            flood.kill()
    assert revoke.code() == Code.OK


@pytest.mark.slow
def test_writes_that_were_lost_with_a_leader_do_not_keep_their_users_turn():
    with Cluster(args=("--bcrypt-cost=4",)) as cluster:
        leader = cluster.start().wait_leader()
        others = cluster.followers()
        guard(others[0])
        ann = login(others[0], "ann")
        os.kill(leader.pid, signal.SIGSTOP)
        with grpc.insecure_channel(others[0].target) as channel:
            lost = send_many(channel, ann, "Put", 2, key=b"in/a", value=bytes(1_100_000))
            eventually(lambda: metric(others[0], "etcd_server_leader_changes_seen_total") > 1)
            leader.kill()
            ann.Put(key=b"in/b")
            assert not any(put.done() and put.code() != Code.OK for put in lost)
