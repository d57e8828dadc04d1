"""Members of ours beside upstream's, of every version there is: joining, leading, leaving, while clients write."""
import threading

import grpc
import pytest

from harness.api import Api
from harness.cluster import Cluster
from harness.server import peer_binaries

PEERS = peer_binaries()

pytestmark = pytest.mark.skipif(not PEERS, reason="no etcd of upstream here: ./dev test fetches Debian's")


@pytest.fixture(params=sorted(PEERS) or ["none"])
def peer(request):
    return PEERS[request.param]


class Writer:
    """A client that writes one key after the other, whoever takes it, and remembers what was acknowledged."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.acknowledged = []
        self.refused = []
        self.over = False
        self.thread = threading.Thread(target=self.run)

    def run(self):
        i = 0
        while not self.over:
            for m in list(self.cluster.members):
                if not m.alive() or self.over:
                    continue
                i += 1
                try:
                    m.api.Put(key=b"w%d" % i, value=b"x" * 50, timeout=10)
                    self.acknowledged.append(b"w%d" % i)
                except Exception as e:  # a member that is going
                    self.refused.append((m.name, str(e)[:200]))

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *exc):
        self.over = True
        self.thread.join()

    def check(self):
        """Every acknowledged key is there, at each member."""
        for m in self.cluster.living():
            with Api(m.target) as api:  # the writer's may still wait, for it was refused while the member started
                found = {kv.key for kv in api.Range(key=b"w", range_end=b"x").kvs}
            assert set(self.acknowledged) <= found


def exchange(cluster, binary):
    """Each member gives its place to one of that make."""
    for old in list(cluster.members):
        cluster.join(binary=binary)
        cluster.wait_equal()
        cluster.leave(old)
        old.wait_exit()
        old.remove()


@pytest.mark.slow
def test_a_cluster_of_upstreams_becomes_ours_and_goes_back(peer):
    with Cluster(3, binaries=[peer] * 3, args=()) as c:  # with short timeouts a busy machine makes elections
        c.start()
        with Writer(c) as w:
            exchange(c, None)
            assert len(w.acknowledged) > 100
        w.check()
        c.wait_equal()
        with Writer(c) as w:
            exchange(c, peer)
        w.check()
        c.wait_equal()


def test_one_of_ours_begins_a_cluster_with_upstreams(peer):
    """All write the same first entries."""
    with Cluster(3, binaries=[None, peer, peer]) as c:
        c.start()
        for m in c.members:
            m.api.Put(key=m.name.encode(), value=b"1")
        c.wait_equal()
        c.ctl(c.wait_leader())("move-leader", c.id_of(c[0])) if c.wait_leader() is not c[0] else None
        for m in c.members:
            m.api.Put(key=m.name.encode(), value=b"2")
        c.ctl()("compaction", "4")
        c.ctl()("del", "n1")
        c.wait_equal()


@pytest.mark.slow
def test_an_entry_that_our_log_cannot_hold_is_refused_and_named():
    with Cluster(1).start() as c:
        theirs = c.join(binary=PEERS[max(PEERS)], args=["--max-request-bytes=20000000"])
        with pytest.raises(grpc.RpcError):
            theirs.api.Put(key=b"huge", value=b"v" * 12_000_000, timeout=30)
        c[0].wait_log("too large for the log")
        assert c[0].api.Range(key=b"huge", serializable=True).count == 0
