"""A response that would exceed the cgroup's memory is refused. The member is shown a limit that the kernel does not enforce."""
import os
import pathlib

import grpc
import pytest

from harness.api import op_get, op_put, refused
from harness.cluster import Cluster
from harness.marks import needs_ours
from harness.server import metric

pytestmark = [needs_ours, pytest.mark.skipif(os.geteuid() != 0, reason="a mount namespace needs root")]

SHOW_LIMIT = 'mount -t tmpfs none /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory; echo 10000000 >"/sys/fs/cgroup/$0"; exec "$@"'


@pytest.mark.parametrize("hierarchy, file", [("0::/", "memory.max"), (":memory:/", "memory/memory.limit_in_bytes")])
def test_a_response_takes_at_most_half_of_the_memory(hierarchy, file):
    if hierarchy not in pathlib.Path("/proc/self/cgroup").read_text():
        pytest.skip("this machine has the other version of cgroups")
    with Cluster(1) as cluster:
        cluster[0].prefix = ("unshare", "--mount", "sh", "-ec", SHOW_LIMIT, file)
        api = cluster.start()[0].api
        for i in range(6):
            api.Put(key=b"k%d" % i, value=b"v" * 1_000_000)
        with refused(grpc.StatusCode.RESOURCE_EXHAUSTED,
                     "etcdserver: the response is too large for this member's memory: ask for fewer keys at a time"):
            api.Range(key=b"k", range_end=b"l")
        assert len(api.Range(key=b"k", range_end=b"l", limit=4).kvs) == 4
        with refused(grpc.StatusCode.RESOURCE_EXHAUSTED, "etcdserver: applied, but the answer is too large to be sent"):
            api.txn(then=[op_get(b"k0")] * 20 + [op_put(b"done")])
        assert api.Range(key=b"done").count == metric(cluster[0], "stead_long_writes_total") == 1
