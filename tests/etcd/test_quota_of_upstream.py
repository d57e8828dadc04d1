"""Data that fits the quota of upstream's etcd fits ours, and the quota still limits growth."""
import os
import random
import re

import grpc
import pytest
from google.protobuf.unknown_fields import UnknownFieldSet
from test_moving import good

from harness.api import op_put, refused
from harness.cluster import Cluster
from harness.marks import needs_ours, needs_peer
from harness.server import peer_binary

pytestmark = needs_ours
QUOTA = 12 << 20
ARGS = (f"--quota-backend-bytes={QUOTA}", "--backend-batch-limit=100")


def put_some(api, key_bytes, value_bytes, leased):
    lease = api.LeaseGrant(TTL=3600).ID if leased else 0
    api.txn(then=[op_put(os.urandom(key_bytes), bytes(value_bytes), lease=lease) for _ in range(128 if value_bytes < 1000 else 16)])


@needs_peer
@pytest.mark.slow
@pytest.mark.parametrize("shape", [(110, 30, True), (40, 4100, False)], ids=str)
def test_a_nearly_full_cluster_takes_writes_after_a_join_and_an_import(new_server, shape):
    with Cluster(binaries=[peer_binary()], args=ARGS) as cluster:
        old, batches = cluster.start()[0], 0
        while old.api.Status().dbSize < QUOTA * 0.9:
            put_some(old.api, *shape)
            batches += 1
        for member in cluster.join(), old:
            member.api.Put(key=b"k")
        old.kill()
        imported = new_server(args=ARGS)
        good("import", old.data_dir, "--data-dir", imported.data_dir)
    api = imported.start().api
    api.Put(key=b"k")
    with refused(grpc.StatusCode.RESOURCE_EXHAUSTED):
        for _ in range(batches):
            put_some(api, *shape)
    assert api.Status().dbSize < 5 * QUOTA


def puts_that_fit(server, key_bytes, sizes, keys):
    """With a number of keys, these get many versions."""
    choose, count = random.Random(1), 0
    with refused(grpc.StatusCode.RESOURCE_EXHAUSTED):
        while count < QUOTA // 100:
            server.api.txn(then=[op_put(b"%0*d" % (key_bytes, i % keys) if keys else choose.randbytes(key_bytes), bytes(choose.choice(sizes)))
                                 for i in range(count, count + 100)])
            count += 100
    return count


@needs_peer
@pytest.mark.slow
@pytest.mark.parametrize("shape", [(1000, [0], 0), (40, [1930], 200), (40, [4100, 2100, 1500], 0)], ids=str)
def test_as_many_puts_fit_as_at_upstream(new_server, shape):
    ours, theirs = (puts_that_fit(new_server(binary=binary, args=ARGS).start(), *shape) for binary in (None, peer_binary()))
    assert 0.95 * theirs <= ours < 2 * theirs  # Both pass the quota by what they have not committed.


@pytest.mark.slow
def test_the_pages_of_a_deleted_index_do_not_begin_to_count(new_server):
    server = new_server(args=[*ARGS, "--unsafe-no-fsync"]).start()
    for _ in range(160):
        put_some(server.api, 400, 0, False)
    api = server.restart().api
    status = api.Status()
    overhead = {field.field_number: field.data for field in UnknownFieldSet(status)}[1000]
    assert status.dbSize > 1.5 * QUOTA and QUOTA / 2 < status.dbSizeInUse - overhead < QUOTA
    api.DeleteRange(key=b"\0", range_end=b"\xff")
    api.Compact(revision=api.DeleteRange(key=b"\0", range_end=b"\0").header.revision, physical=True)
    server.restart().api.Put(key=b"k")


def test_without_a_quota_the_store_may_fill_the_disk(new_server):
    server = new_server(args=["--quota-backend-bytes=-1"]).start()
    with open(f"/proc/{server.process.pid}/maps") as maps:
        mapped = sum(int(end, 16) - int(begin, 16) for begin, end in re.findall(r"^(\w+)-(\w+) .*/snap/db$", maps.read(), re.M))
    disk = os.statvfs(server.data_dir)
    assert mapped >= disk.f_blocks * disk.f_frsize


@pytest.mark.parametrize("quota", [1 << 45, (1 << 63) - 1])
def test_a_quota_may_exceed_the_address_space(new_server, quota):
    new_server(args=[f"--quota-backend-bytes={quota}"]).start().api.Put(key=b"k")
