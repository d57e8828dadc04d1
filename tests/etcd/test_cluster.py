"""Several members: they agree, go on without one, and change while clients write."""
import concurrent.futures
import http.client
import pathlib
import select
import socket
import subprocess
import threading
import time

import grpc
import pytest

from harness.api import refused
from harness.cluster import Cluster, eventually
from harness.ctl import our_etcdctl
from harness.wait import PATIENCE_S


@pytest.fixture(scope="module")
def three():
    with Cluster(3) as c:
        yield c.start()


def test_each_member_takes_writes_and_shows_what_others_took(three):
    for i, writer in enumerate(three.members):
        three.ctl(writer)("put", f"from{i}", str(i))
        for reader in three.members:
            assert three.ctl(reader).lines("get", f"from{i}") == [f"from{i}", str(i)]
    three.wait_equal()


def test_followers_pass_on_what_only_the_leader_knows(three):
    follower = three.followers()[0]
    ctl = three.ctl(follower)
    lease = ctl("lease", "grant", "60").split()[1]
    ctl("put", "leased", "1", f"--lease={lease}")
    assert "attached keys([leased])" in ctl("lease", "timetolive", lease, "--keys")
    assert "keepalived with TTL(60)" in ctl("lease", "keep-alive", "--once", lease)
    assert lease in ctl("lease", "list")
    ctl("lease", "revoke", lease)
    assert ctl("get", "leased") == ""
    assert "already expired" in ctl("lease", "timetolive", lease)


def test_the_leader_is_handed_over_on_request(three):
    old = three.wait_leader()
    new = three.followers()[0]
    three.ctl(old)("move-leader", three.id_of(new))
    assert three.wait_leader() is new


def test_a_watch_at_a_follower_sees_every_write_in_order(three):
    follower = three.followers()[0]
    with follower.api.watch() as w:
        w.send(create_request={"key": b"w/", "range_end": b"w0"})
        assert w.recv().created
        for i in range(50):
            three.members[i % 3].api.Put(key=b"w/%d" % i, value=b"x")
        seen = []
        while len(seen) < 50:
            seen += [e.kv.key for e in w.recv().events]
    assert seen == [b"w/%d" % i for i in range(50)]


def test_metrics_tell_of_each_other_member(three):
    leader = three.wait_leader()
    ids = {three.id_of(m) for m in three.followers()}
    own = three.id_of(leader)
    three.ctl(leader)("put", "a", "1")

    def value(name, **labels):
        want = name + "{" + ",".join(f'{k}="{v}"' for k, v in labels.items()) + "} "
        text = leader.page("/metrics")
        return next(float(line[len(want):]) for line in text.splitlines() if line.startswith(want))

    deadline = time.monotonic() + PATIENCE_S
    for peer in ids:
        assert value("etcd_network_active_peers", Remote=peer, Local=own) == 1
        assert value("etcd_network_peer_sent_bytes_total", To=peer) > 0
        assert value("etcd_network_peer_received_bytes_total", From=peer) > 0
        while value("etcd_network_peer_round_trip_time_seconds_count", To=peer) == 0:
            assert time.monotonic() < deadline
            time.sleep(0.2)


def test_the_others_go_on_when_the_leader_dies():
    with Cluster(3) as c:
        c.start()
        leader = c.wait_leader()
        c.ctl()("put", "a", "1")
        leader.kill()
        began = time.monotonic()
        c.ctl()("put", "b", "2")
        assert time.monotonic() - began < 4
        leader.start()
        assert c.ctl(leader).lines("get", "b") == ["b", "2"]
        c.wait_equal()


@pytest.mark.slow
def test_a_leader_that_is_told_to_end_hands_over():
    with Cluster(3, args=("--election-timeout=3000", "--pre-vote=false")) as c:  # no election comes early
        c.start()
        leader = c.wait_leader()
        began = time.monotonic()
        assert leader.stop() == 0
        c.ctl()("put", "b", "2")
        assert time.monotonic() - began < 2.5
        assert "a majority has voted" in c.wait_leader().log


@pytest.mark.slow
@pytest.mark.parametrize("stops", [False, True], ids=["move-leader", "stop"])
def test_writes_that_reach_a_leader_during_its_handover_go_to_the_next(stops):
    with Cluster(3, args=("--election-timeout=3000",)) as c, concurrent.futures.ThreadPoolExecutor() as pool:
        for m in c.members:
            m.may_stall()
        old, (a, b) = c.start().wait_leader(), c.followers()
        successor = c.id_of(a)
        with a.stalled(), b.stalled():  # The successor cannot store the leader's last entry, so the handover lasts.
            pool.submit(old.api.Put, key=b"last", value=b"v")
            eventually(lambda: "etcd_server_proposals_pending 1" in old.page("/metrics"))
            ended = pool.submit(old.stop) if stops else pool.submit(c.ctl(old), "move-leader", successor)
            eventually(lambda: '"leadtransferee":"0"' not in old.page("/debug/vars"))
            puts = [pool.submit(m.api.Put, key=b"k", value=b"v") for m in (a, b)]
            time.sleep(0.5)  # Nothing shows when a write has reached the leader.
        assert len({put.result().header.revision for put in puts}) == 2
        ended.result()
        assert a.api.Range(key=b"k").kvs[0].version == 2


@pytest.mark.slow
def test_a_leader_whose_disk_has_stalled_is_replaced():
    with Cluster(3) as c:
        for m in c.members:
            m.may_stall()
        c.start()
        leader = c.wait_leader()
        others = [m for m in c.members if m is not leader]
        c.ctl()("put", "a", "1")
        with leader.stalled():
            c.ctl(*others).run("put", "b", "2")  # may be lost with the leader
            assert c.wait_leader(members=others) is not leader
            c.ctl(*others)("put", "b", "3")
            # Its clients are told what it knows, at once, and what it does not know once its disk is back.
            assert leader.api.Range(key=b"a", serializable=True).kvs[0].value == b"1"
        assert "the disk takes no writes" in leader.log
        assert c.ctl(leader).lines("get", "b") == ["b", "3"]
        c.wait_equal()


@pytest.mark.slow
def test_a_leader_outlasts_a_slow_backend_but_not_a_hung_one():
    with Cluster(3, args=["--election-timeout=1000"]) as c:
        for m in c.members:
            m.may_stall()
        leader, follower = c.start().wait_leader(), c.followers()[0]
        hung_at = time.monotonic() + 20  # The leader hands over after 20 election timeouts.
        with leader.stalled("snap/db"):
            term = follower.api.Put(key=b"a").header.raft_term
            for _ in range(40):
                assert follower.api.Put(key=b"a", value=b"x" * 1_000_000).header.raft_term == term or time.monotonic() > hung_at
                time.sleep(0.1)
            eventually(lambda: follower.api.Status().raftTerm > term, timeout=30)
            assert "a sync of the backend does not finish" in leader.log
        c.wait_equal()


@pytest.mark.slow
def test_a_follower_with_a_stalled_backend_stops_logging_when_its_backlog_is_full():
    with Cluster(2, args=["--election-timeout=2000"]) as c:
        for m in c.members:
            m.may_stall()
        leader = c.start().wait_leader()
        with c.followers()[0].stalled("snap/db"):
            for _ in range(64):
                leader.api.Put(key=b"a", value=b"x" * 1_000_000)
            for _ in range(40):  # Two checkpoints take up to 25 MB from the backlog.
                put = leader.api.future("Put", timeout=60, key=b"a", value=b"x" * 1_000_000)
                deadline = time.monotonic() + 2
                eventually(lambda: put.done() or time.monotonic() > deadline)
                if not put.done():
                    break
            assert not put.done()
        put.result()


def test_a_member_whose_disk_has_stalled_still_speaks():
    """More than may wait for the store's disk comes at once, and is durable in the log."""
    with Cluster(1, args=["--election-timeout=30000"]) as c:  # requests time out after two of these
        c[0].may_stall()
        api = c.start()[0].api
        api.Put(key=b"a", value=b"1")
        with c[0].stalled("snap/db"):
            time.sleep(0.7)  # a checkpoint has begun
            puts = [api.future("Put", timeout=60, key=b"k%d" % i, value=b"x" * 1_000_000) for i in range(40)]
            eventually(lambda: sum(p.done() for p in puts) >= 10)
            time.sleep(0.5)
            assert not all(p.done() for p in puts)
            assert api.Range(key=b"a", serializable=True).kvs[0].value == b"1"
        assert {p.result().header.revision for p in puts} == set(range(3, 43))


@pytest.mark.slow
def test_a_follower_whose_log_has_stalled_still_answers_heartbeats():
    """Of two members, a linearizable read needs the other's answer."""
    with Cluster(2, args=["--election-timeout=2000"]) as c:
        for m in c.members:
            m.may_stall()
        leader = c.start().wait_leader()
        leader.api.Put(key=b"a", value=b"1")
        with c.followers()[0].stalled():
            put = leader.api.future("Put", timeout=60, key=b"a", value=b"2")
            for _ in range(20):
                assert leader.api.Range(key=b"a").kvs[0].value == b"1"
            assert not put.done()
        put.result()


@pytest.mark.slow
def test_without_a_majority_nothing_is_written():
    with Cluster(3) as c:
        c.start()
        for m in c.members[1:]:
            m.kill()
        p = c.ctl().run("put", "a", "1")
        assert p.returncode != 0
        c[1].start()
        c.ctl(c[1])("put", "a", "2")
        assert c.ctl(c[0]).lines("get", "a") == ["a", "2"]


@pytest.mark.slow
def test_a_write_that_waits_for_a_leader_goes_with_its_client():
    with Cluster(3) as c:
        c.start().wait_leader()
        left, *others = c.followers() + [c.wait_leader()]
        for m in others:
            m.kill()
        eventually(lambda: left.api.Status().leader == 0)
        with pytest.raises(grpc.RpcError):
            left.api.Put(key=b"late", value=b"1", timeout=0.3)
        others[0].start()
        c.ctl(left)("put", "a", "2")
        assert left.api.Range(key=b"late").count == 0


@pytest.mark.slow
def test_streams_that_need_a_leader_end_without_one():
    with Cluster(3) as c:
        api = c.start()[0].api
        streams = {need: [api.watch(need), api.keep_alive(need)] for need in ((), (("hasleader", "true"),))}
        for watch, keep_alive in streams.values():
            watch.create(b"a")
            keep_alive.send(ID=1)
            assert keep_alive.recv().TTL == 0
        for m in c.members[1:]:
            m.kill()
        for stream in streams[("hasleader", "true"),]:
            with refused(grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader"):
                stream.recv(timeout=30)
        with refused(grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader"):
            api.Range(key=b"a", serializable=True, metadata=(("hasleader", "true"),))
        c[1].start()
        api.Put(key=b"a", value=b"1")
        assert streams[()][0].events(1)[0].kv.value == b"1"


@pytest.mark.slow
def test_members_come_and_go():
    with Cluster(1) as c:
        c.start()
        for i in range(20):
            c.ctl()("put", f"k{i}", "v")
        c.join()
        learner = c.join(learner=True)
        assert ", true" in next(line for line in c.ctl(c[0]).lines("member", "list") if learner.name in line)
        c.wait_equal()
        c.ctl(c[0], c[1])("member", "promote", c.id_of(learner))
        gone = c.leave(c[0])
        assert gone.wait_exit() == 0
        c.ctl()("put", "after", "1")
        assert len(c.wait_leader() and c.ctl().lines("member", "list")) == 2
        c.wait_equal()
        gone.remove()


@pytest.mark.slow
def test_a_leader_says_that_it_cannot_read_its_log():
    with Cluster(3, args=("--heartbeat-interval=50", "--election-timeout=2000")) as c:
        away = c.start().followers()[0]
        away.kill()
        for _ in range(8):  # This is more than a member keeps in memory.
            c.living()[0].api.Put(key=b"k", value=bytes(1 << 20))
        segments = [path for member in c.living() for path in member.data_dir.rglob("*.wal")]
        assert segments
        for path in segments:  # The members go on writing to their open files, but cannot open them again.
            path.rename(path.with_suffix(".hidden"))
            path.symlink_to(path.name)
        away.spawn()
        eventually(lambda: any("cannot read the log for a member that is behind" in member.log for member in c.living()))
        for path in segments:
            path.with_suffix(".hidden").rename(path)
        away.wait_ready()
        c.wait_equal()


@pytest.mark.slow
def test_who_is_far_behind_gets_the_store_itself():
    """The log is cut every 50 entries, and 10 are kept: the rest comes as a snapshot, also for one who was away."""
    args = ("--heartbeat-interval=50", "--election-timeout=500", "--snapshot-count=50", "--snapshot-catchup-entries=10")
    with Cluster(3, args=args) as c:
        c.start()
        away = c.followers()[0]
        with away.api.watch() as w:
            w.send(create_request={"key": b"k"})
            w.recv()
        away.kill()
        lease = c.ctl()("lease", "grant", "600").split()[1]
        for i in range(300):
            c.living()[0].api.Put(key=b"k%d" % i, value=b"v" * 100)
            if i % 60 == 0:
                time.sleep(0.7)  # a checkpoint
        c.ctl()("put", "leased", "1", f"--lease={lease}")
        away.start()
        c.wait_equal()
        assert "applied snapshot" in away.fresh_log()
        assert "attached keys([leased])" in c.ctl(away)("lease", "timetolive", lease, "--keys")
        late = c.join(args=args)
        c.wait_equal()
        late.restart()
        c.ctl(late)("put", "z", "1")
        c.wait_equal()


@pytest.mark.slow
def test_who_joins_a_busy_cluster_catches_up():
    """More has been written than the leader keeps in memory, and clients go on writing."""
    with Cluster(1) as c:
        c.start()
        for i in range(6000):
            c[0].api.Put(key=b"k%d" % (i % 100), value=b"v")
        c.join()
        done = threading.Event()

        def write():
            while not done.is_set():
                c[0].api.Put(key=b"busy", value=b"v")

        writer = threading.Thread(target=write)
        writer.start()
        try:
            assert c.join().api.Range(key=b"busy").count == 1  # linearizable: it has caught up
            assert writer.is_alive()
        finally:
            done.set()
            writer.join()
        c.wait_equal()


def test_a_list_that_does_not_fit_is_refused_with_what_to_do():
    with Cluster(1) as c:
        c.start()
        stranger = Cluster(1)
        stranger[0].name = "n1"
        stranger[0].state = "existing"
        stranger[0].cluster = f"n0={c[0].peer_url},n1={stranger[0].peer_url}"
        with stranger:
            stranger[0].spawn()
            assert stranger[0].wait_exit() != 0
            assert "etcdctl member add" in stranger[0].log


@pytest.mark.slow
def test_who_is_left_goes_on_alone_when_told():
    with Cluster(3) as c:
        c.start()
        c.ctl()("put", "a", "1")
        c.wait_equal()
        for m in c.members:
            m.kill()
        left = c[1]
        args = left.args
        left.args = [*args, "--force-new-cluster"]
        left.start()
        ctl = c.ctl(left)
        assert ctl.lines("get", "a") == ["a", "1"]
        ctl("put", "b", "2")
        assert [line.split(", ")[2] for line in ctl.lines("member", "list")] == [left.name]
        left.args = args
        left.restart()
        c.members = [left]
        c.join()
        c.wait_equal()


@pytest.mark.slow
@pytest.mark.parametrize("way_out", ["a start without the flag", "deleting the file"])
def test_a_forgotten_force_new_cluster_does_not_split_the_cluster(way_out):
    with Cluster(1) as c:
        c.start()
        left, args = c[0], c[0].args
        forced = [*args, "--force-new-cluster"]
        left.args = forced
        left.restart().restart()
        c.join()
        c.ctl()("put", "a", "1")
        left.stop()
        left.spawn()
        assert left.wait_exit() != 0 and "--force-new-cluster is still set" in left.log
        if way_out == "deleting the file":
            (pathlib.Path(left.data_dir) / "member/forced").unlink()
        else:
            left.args = args
            left.start()
            assert len(c.ctl(left).lines("member", "list")) == 2
        for m in c.members:
            m.kill()
        left.args = forced
        left.start()
        assert len(c.ctl(left).lines("member", "list")) == 1 and c.ctl(left).lines("get", "a") == ["a", "1"]


@pytest.mark.slow
@pytest.mark.parametrize("joins", [False, True])
def test_a_force_new_cluster_from_the_first_start_does_not_split_the_cluster(joins):
    """A new member may have got a copy of the survivor's settings."""
    with Cluster(1) as c:
        args = c[0].args
        forced = [*args, "--force-new-cluster"]
        c[0].args = args if joins else forced
        c.start()
        c.join(args=forced if joins else args)
        c.ctl()("put", "a", "1")
        c.wait_equal()
        c[joins].stop()
        c[joins].spawn()
        assert c[joins].wait_exit() != 0 and "--force-new-cluster is still set" in c[joins].log


def test_a_snapshot_becomes_a_cluster(tmp_path):
    saved = str(tmp_path / "saved")
    with Cluster(1) as old:
        old.start()
        old.ctl()("put", "a", "1")
        lease = old.ctl()("lease", "grant", "600").split()[1]
        old.ctl()("put", "leased", "1", f"--lease={lease}")
        old.ctl()("snapshot", "save", saved)
    with Cluster(3) as c:
        for m in c.members:
            subprocess.run([pathlib.Path(our_etcdctl()).with_name("etcdutl"), "snapshot", "restore", saved,
                            "--data-dir", m.data_dir, "--name", m.name, "--initial-cluster", m.cluster,
                            "--initial-advertise-peer-urls", m.peer_url, "--initial-cluster-token", "restored"],
                           check=True)
        c.start()
        c.ctl()("put", "b", "2")
        assert c.ctl(c[2]).lines("get", "", "--prefix", "--keys-only") == ["a", "", "b", "", "leased", ""]
        assert "attached keys([leased])" in c.ctl(c.followers()[0])("lease", "timetolive", lease, "--keys")
        c.wait_equal()


def test_health_waits_for_a_majority():
    """A leader takes an election timeout to notice that it is alone. Its pages must not be good meanwhile."""
    with Cluster(2) as c:
        for m in c.start().members:
            eventually(lambda: "true" in m.page("/health") and m.page("/readyz") == "ok\n")
        leader = c.wait_leader()
        other = c.followers()[0]
        other.kill()
        asked = {path: http.client.HTTPConnection(leader.target, timeout=60) for path in ("/health", "/readyz", "/readyz?gone")}
        for path, connection in asked.items():
            connection.request("GET", path)
        asked.pop("/readyz?gone").close()
        assert "true" in leader.page("/health?serializable=true")
        assert leader.page("/livez") == leader.page("/readyz?exclude=linearizable_read") == "ok\n"
        # Had they not waited, they would be answered by now.
        for connection in asked.values():
            if select.select([connection.sock], [], [], 0)[0]:
                assert connection.sock.recv(12, socket.MSG_PEEK) == b"HTTP/1.1 503"
        other.start()
        for connection in asked.values():
            assert connection.getresponse().status in (200, 503)
            connection.close()
