"""What is renewed in time outlives a stall of the member, and nothing else does."""
import concurrent.futures
import contextlib
import http.client
import signal
import time

import pytest
from test_auth import BAD_TOKEN, CHEAP, add_user, guard, login

from harness.api import op_del, op_put, refused
from harness.cluster import Cluster, eventually
from harness.marks import needs_ours

pytestmark = [needs_ours, pytest.mark.slow]


def enable_auth(server):
    add_user(server.api, "root")
    server.api.RoleAdd(name="root")
    server.api.UserGrantRole(user="root", role="root")
    server.api.AuthEnable()
    return login(server, "root")


def test_renewals_are_answered_while_the_leader_cannot_apply():
    with Cluster(3, args=("--bcrypt-cost=4",)) as cluster:
        for member in cluster.members:
            member.may_stall()
        leader, follower = cluster.start().wait_leader(), cluster.followers()[0]
        for i in range(160):
            leader.api.txn(then=[op_put(b"big/%d/%d" % (i, k)) for k in range(128)])
        root = enable_auth(leader)
        elsewhere = login(follower, "root")
        for lease, ttl in (1, 3), (2, 3), (3, 3), (4, 600):
            root.LeaseGrant(ID=lease, TTL=ttl)
        with (leader.api.keep_alive(root.metadata) as direct, follower.api.keep_alive(root.metadata) as forwarded,
              leader.api.keep_alive(root.metadata) as revoked):
            with leader.stalled("db"):  # A large transaction waits until the backend is synced.
                root.Put(key=b"unsynced")
                elsewhere.Txn(success=[op_del(b"big/", range_end=b"big0"), op_put(b"done")])
                elsewhere.LeaseRevoke(ID=4)
                revoked.send(ID=4)
                for _ in range(10):
                    for lease, stream in (1, direct), (2, forwarded):
                        stream.send(ID=lease)
                        assert stream.recv(timeout=3).TTL == 3
                    time.sleep(0.4)
                assert root.Range(key=b"done", serializable=True).count == 0
            assert revoked.recv().TTL == 0
        eventually(lambda: root.LeaseTimeToLive(ID=3).grantedTTL == 0)
        assert {lease.ID for lease in root.LeaseLeases().leases} == {1, 2}


def test_leases_outlive_a_stalled_sync_of_a_lone_member():
    """After a fast sync, a lone member makes the next one on its event loop, so the renewal waits in the socket."""
    with Cluster(1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster[0].may_stall()
        api = cluster.start()[0].api
        for lease in 1, 2:
            api.LeaseGrant(ID=lease, TTL=2)
        with api.keep_alive() as stream:
            with cluster[0].stalled(".wal"):
                put = pool.submit(api.Put, key=b"k", lease=1)
                for _ in range(6):
                    time.sleep(0.5)
                    stream.send(ID=1)
                assert not put.done()
            assert [stream.recv().TTL for _ in range(6)] == [2] * 6
        eventually(lambda: api.LeaseTimeToLive(ID=2).grantedTTL == 0)
        assert api.Range(key=b"k").count == 1


@pytest.mark.parametrize("kind", ["follower", "checkpointed", "elected"])
def test_the_renewal_of_a_user_waits_for_no_apply(kind):
    with Cluster(3, args=("--bcrypt-cost=4",)) as cluster:
        for member in cluster.members:
            member.may_stall()
        leader, (follower, third) = cluster.start().wait_leader(), cluster.followers()
        slow, follower_id = leader if kind == "checkpointed" else follower, int(cluster.id_of(follower), 16)
        for i in range(80):
            leader.api.txn(then=[op_put(b"big/%d/%d" % (i, k)) for k in range(128)])
        root, elsewhere, ann = guard(leader), login(third, "root"), login(slow, "ann")
        ann.LeaseGrant(ID=1, TTL=10)
        ann.Put(key=b"in/k", lease=1)
        if kind != "follower":
            eventually(lambda: root.LeaseTimeToLive(ID=1).TTL < 4)
        with slow.stalled("db"):
            ann.Put(key=b"in/unsynced")
            elsewhere.Txn(success=[op_del(b"big/", range_end=b"big0"), op_put(b"in/done")])
            if kind == "elected":
                root.MoveLeader(targetID=follower_id)
            for member in slow, third:
                with member.api.keep_alive(ann.metadata) as stream:
                    stream.send(ID=1)
                    assert stream.recv(timeout=3).TTL == 10
            assert ann.Range(key=b"in/done", serializable=True).count == 0
        assert root.LeaseTimeToLive(ID=1).TTL > 6


@contextlib.contextmanager
def stopped(server):
    """For longer than a TTL of 2 s."""
    server.process.send_signal(signal.SIGSTOP)
    try:
        time.sleep(0.2)
        yield
        time.sleep(2.5)
    finally:
        server.process.send_signal(signal.SIGCONT)


def test_leases_and_tokens_outlive_a_stalled_loop(new_server):
    server = new_server(args=[*CHEAP, "--auth-token-ttl=2"]).start()
    root, idle = enable_auth(server), login(server, "root")
    for lease in 1, 2:
        root.LeaseGrant(ID=lease, TTL=2)
    with server.api.keep_alive(root.metadata) as stream:
        with stopped(server):
            stream.send(ID=1)
        assert stream.recv().TTL == 2
    eventually(lambda: root.LeaseTimeToLive(ID=2).grantedTTL == 0)
    with refused(*BAD_TOKEN):
        idle.Range(key=b"k")


def test_v2_keys_outlive_a_stalled_loop(new_server):
    server = new_server(args=CHEAP).start()
    with contextlib.closing(http.client.HTTPConnection(server.target, timeout=10)) as v2:
        v2.request("PUT", "/v2/keys/k?value=v&ttl=2")
        v2.getresponse().read()
        v2.close()
        with stopped(server):
            v2.request("PUT", "/v2/keys/k?refresh=true&prevExist=true&ttl=2")
        assert v2.getresponse().status == 200
