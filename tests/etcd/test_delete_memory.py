"""However a delete is asked for, its memory does not grow with the number of keys."""
import contextlib
import shutil
import threading

import pytest
from test_auth import CHEAP, add_user, guard, login
from test_moving import good

from harness.api import cmp, op_del, op_get, op_put
from harness.cluster import Cluster, eventually
from harness.marks import needs_ours
from harness.process import memory_kib
from harness.server import Server, etcd_binary
from harness.wait import PATIENCE_S

pytestmark = [needs_ours, pytest.mark.slow]

SANITIZED = "asan" in etcd_binary()  # Its memory says nothing, so the keys need only make a large write.
COUNT, BATCH, LEASE = 30000 if SANITIZED else 100000, 2000, 7
JOBS = dict(key=b"in/jobs/", range_end=b"in/jobs0")
ARGS = (*CHEAP, f"--max-txn-ops={BATCH}")
FIXED_MIB = 32  # This holds a second memtable and the dirty pages. The keys alone have 38 MiB.


def key_of(i):
    return (b"in/jobs/%07d" % i).ljust(400, b".")


def fill(api, count=COUNT, lease=0):
    for at in range(0, count, BATCH):
        api.Txn(success=[op_put(key_of(i), b"v", lease=lease) for i in range(at, at + BATCH)], timeout=PATIENCE_S)


@pytest.fixture(scope="module")
def filled():
    with Server(args=ARGS) as server:
        server.start().api.LeaseGrant(ID=LEASE, TTL=3600)
        fill(server.api, lease=LEASE)
        server.stop()
        yield server.data_dir


@pytest.fixture
def full(new_server, filled):
    server = new_server(args=ARGS)
    shutil.copytree(filled, server.data_dir, dirs_exist_ok=True)
    return server.start()


@contextlib.contextmanager
def grows_by_at_most(server, mib):
    def sample():
        return memory_kib(server.pid, "RssAnon") >> 10

    def watch():
        while not over.wait(0.01):
            samples.append(sample())

    samples, over = [sample()], threading.Event()
    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
    print("MiB more:", max(samples) - samples[0])
    assert max(samples) - samples[0] <= mib or SANITIZED


def test_in_a_transaction(full):
    with full.api.watch() as watch:
        watch.create(key_of(COUNT - 1), range_end=b"z", prev_kv=True)
        with grows_by_at_most(full, FIXED_MIB):
            done = full.api.Txn(compare=[cmp(JOBS["key"], "VERSION", "EQUAL", 1, range_end=JOBS["range_end"])], timeout=PATIENCE_S,
                                success=[op_put(b"x"), op_del(**JOBS), op_get(**JOBS), op_put(b"y")])
        assert [(e.kv.key, e.prev_kv.value) for e in watch.events(3)] == [(b"x", b""), (key_of(COUNT - 1), b"v"), (b"y", b"")]
    assert done.responses[1].response_delete_range.deleted == COUNT and done.responses[2].response_range.count == 0
    assert done.header == full.api.Range(key=b"x").header
    full.stop()
    good("check", "--data-dir", full.data_dir)


def test_previous_pairs_take_the_size_of_the_response(full):
    with grows_by_at_most(full, FIXED_MIB + (420 * COUNT >> 20)):
        done = full.api.DeleteRange(**JOBS, prev_kv=True, timeout=PATIENCE_S)
    assert [(kv.key, kv.value, kv.lease) for kv in done.prev_kvs] == [(key_of(i), b"v", LEASE) for i in range(COUNT)]


@pytest.mark.parametrize("method, fields", [("DeleteRange", JOBS), ("LeaseRevoke", dict(ID=LEASE))], ids=["range", "lease"])
def test_when_it_is_applied_and_replayed(full, filled, method, fields):
    with grows_by_at_most(full, FIXED_MIB):
        getattr(full.api, method)(**fields)
        before = full.api.HashKV(timeout=PATIENCE_S).hash
    full.kill()
    shutil.copytree(filled / "member/snap", full.data_dir / "member/snap", dirs_exist_ok=True)
    with grows_by_at_most(full.spawn(), FIXED_MIB):
        full.wait_ready()
        assert full.api.HashKV(timeout=PATIENCE_S).hash == before


def test_by_a_confined_owner_on_a_member_that_does_not_respond():
    with Cluster(2, args=(*ARGS, "--election-timeout=3000")) as cluster:
        root = guard(leader := cluster.start().wait_leader())
        add_user(root, "app.v")
        root.UserGrantRole(user="app.v", role="ann")
        root.RoleAdd(name="stead-owned.app")
        root.RoleGrantPermission(name="stead-owned.app", perm=JOBS)
        (follower,) = (m for m in cluster.members if m is not leader)
        owner, there = login(leader, "app.v"), login(follower, "root")
        fill(owner, COUNT // 5)  # Each key has a record of its owner too.
        with grows_by_at_most(follower, FIXED_MIB):
            assert len(owner.DeleteRange(**JOBS, prev_kv=True, timeout=PATIENCE_S).prev_kvs) == COUNT // 5
            eventually(lambda: there.Range(key=b"\0", range_end=b"\0", count_only=True, serializable=True).count == 0)
