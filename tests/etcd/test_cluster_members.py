"""Who may be a member, and what clients get from one that does not lead."""
import http.client
import shutil
import signal
import socket
import time
import urllib.request

import grpc
import pytest

from harness.api import refused
from harness.behind import leader_and_learner, outrun_log
from harness.cluster import Cluster, eventually


@pytest.fixture
def pair():
    """One voter and a learner: no election comes between, however busy the machine is."""
    with Cluster(1, args=()) as c:
        c.start().join(learner=True)
        yield c


def test_renewals_are_answered_in_order_also_behind_the_clients_last_word(pair):
    leases = {pair[0].api.LeaseGrant(TTL=ttl).ID: ttl for ttl in range(600, 620)} | {77: 0}
    with pair[1].api.keep_alive() as stream:
        for lease in leases:
            stream.send(ID=lease)
        stream.half_close()
        assert [(r.ID, r.TTL) for r in (stream.recv(30) for _ in leases)] == list(leases.items())
        with pytest.raises(StopIteration):
            stream.recv(30)


@pytest.mark.slow
def test_a_renewal_waits_while_there_is_no_leader():
    with Cluster(2, args=()) as c:
        lease = c.start()[0].api.LeaseGrant(TTL=600).ID
        c[1].kill()
        eventually(lambda: not c[0].api.Status().leader)
        with c[0].api.keep_alive() as stream:
            stream.send(ID=lease)
            assert stream.silent()


@pytest.mark.parametrize("words", [["remove"], ["update", "--peer-urls=http://127.0.0.1:1"]])
def test_no_member_has_the_id_0(ctl, words):
    assert "member not found" in ctl.run("member", words[0], "0", *words[1:]).stderr


def test_a_promotion_is_passed_on_to_the_leader(pair):
    ctl = pair.ctl(pair[1])
    assert "etcd_server_is_learner 1" in pair[1].page("/metrics")
    assert "member not found" in ctl.run("member", "promote", "123").stderr
    assert "can only promote a learner member\n" in ctl.run("member", "promote", pair.id_of(pair[0])).stderr
    eventually(lambda: "in sync" not in ctl.run("member", "promote", pair.id_of(pair[1])).stderr)
    eventually(lambda: "etcd_server_is_learner 0" in pair[1].page("/metrics"))
    counted = pair[0].page("/metrics").splitlines()
    assert "etcd_server_learner_promote_successes 1" in counted and "etcd_debugging_auth_revision 1" in counted
    assert 'etcd_server_learner_promote_failures{Reason="etcdserver: member not found"} 1' in counted
    assert "etcd_server_learner_promote_successes 0" in pair[1].page("/metrics").splitlines()


@pytest.mark.parametrize("state", ["new", "existing"])
def test_a_member_that_has_lost_its_data_is_told_how_to_come_back(state):
    with Cluster(2) as c:
        c.start()
        eventually(lambda: all(m.clientURLs for m in c[0].api.MemberList().members))
        c[1].kill()
        shutil.rmtree(c[1].data_dir)
        c[1].state = state
        assert c[1].spawn().wait_exit() == 3
        assert "has already been bootstrapped" in c[1].fresh_log() and "etcdctl member remove" in c[1].fresh_log()


def test_a_member_that_was_removed_stops_at_each_start(pair):
    with pair.leave(pair[1]) as gone:
        assert gone.wait_exit() == 0
        assert gone.spawn().wait_exit() == 0
        assert "was removed from its cluster" in gone.fresh_log()


def test_who_joins_may_know_the_machines_by_other_names():
    with Cluster(1) as c:
        new = c.start().add(learner=True)
        new.cluster = new.cluster.replace("127.0.0.1", "localhost")
        new.start().api.Put(key=b"k", value=b"v")
        assert c.wait_equal() == 2


@pytest.mark.slow
def test_who_waits_at_a_member_learns_what_a_snapshot_has_brought():
    """A compaction has taken all that would tell of it."""
    with leader_and_learner() as (c, leader, far):
        far.start()
        api = leader.api
        holder, waiter, unlucky = (api.LeaseGrant(TTL=600).ID for _ in range(3))
        for name, lease in (b"free", holder), (b"taken", waiter):
            api.Lock(name=name, lease=lease)
        api.Campaign(name=b"chair", lease=holder, value=b"first")
        seen = far.api.observe(b"chair")
        assert next(seen).kv.value == b"first"
        lock = far.api.future("Lock", name=b"free", lease=waiter, timeout=120)
        lost = far.api.future("Lock", name=b"taken", lease=unlucky, timeout=120)
        campaign = far.api.future("Campaign", name=b"chair", lease=waiter, value=b"second", timeout=120)
        eventually(lambda: far.api.Range(key=b"a", range_end=b"z").count == 6)

        # The leader goes on under another peer port, and the line to the learner is down.
        port, far.line.to = far.line.to, leader.peer_port
        leader.args += ["--listen-peer-urls=http://127.0.0.1:0"]
        api = leader.restart().api
        for lease in holder, unlucky:
            api.LeaseRevoke(ID=lease)
        outrun_log(leader)
        api.Compact(revision=api.Status().header.revision, physical=True)
        assert not lock.done()
        leader.args.pop()
        leader.stop()
        far.line.to = port
        leader.start()

        assert lock.result().key == b"free/%x" % waiter
        assert campaign.result().leader.lease == waiter
        assert next(seen).kv.value == b"second"
        with refused(grpc.StatusCode.UNKNOWN, "mutex: session is expired"):
            lost.result()
        far.wait_log("applied snapshot")


def test_heartbeats_that_come_late_are_counted(pair):
    def late():
        page = urllib.request.urlopen(pair[0].url + "/metrics").read().decode()
        return page.split("\netcd_server_heartbeat_send_failures_total ")[1].split()[0]

    before = late()
    for _ in range(20):
        pair[0].process.send_signal(signal.SIGSTOP)
        time.sleep(0.3)
        pair[0].process.send_signal(signal.SIGCONT)
        if late() != before:
            break
    assert late() != before


def test_bad_input_on_the_peer_port_changes_nothing(pair):
    leader, learner = pair[0], pair[1].api.Status().header
    good = {"X-Server-Version": "3.5.0", "X-Min-Cluster-Version": "3.0.0", "X-Etcd-Cluster-ID": f"{learner.cluster_id:x}"}
    for path, wrong, body, status in [
            ("/raft", {"X-Etcd-Cluster-ID": "1"}, b"", 412),
            ("/raft", {"X-Min-Cluster-Version": "4.0.0"}, b"", 412),
            ("/raft", {}, b"\xff" * 100, 400),
            ("/raft", {}, b"\x08\x03\x3a\x20\x10", 400),  # an append that ends within its entry
            ("/leases", {}, b"\xff", 400),
            ("/leases", {"X-Etcd-Cluster-ID": "1"}, b"", 412),
            (f"/members/promote/{learner.member_id}", {"X-Etcd-Cluster-ID": "1"}, b"", 412),
            (f"/members/promote/{learner.member_id}x", {}, b"", 404),
            (f"/members/promote/{learner.member_id + 2**64}", {}, b"", 404)]:
        port = http.client.HTTPConnection(leader.host, leader.peer_port, timeout=30)
        port.request("POST", path, body, good | wrong)
        assert port.getresponse().status == status, (path, wrong)
        port.close()
    with socket.create_connection((leader.host, leader.peer_port), timeout=30) as s:
        s.sendall(bytes(range(256)) + b"\r\n\r\n")
        assert s.recv(12) == b"HTTP/1.1 400"
    for line in "cluster ID mismatch", "incompatible version", "error unmarshalling request":
        leader.wait_log(line)
    assert sum(m.isLearner for m in leader.api.MemberList().members) == 1
    assert pair[1].api.Put(key=b"k").header.revision == 2


@pytest.mark.slow
def test_max_learners_is_judged_alike_by_members_that_were_not_told():
    with Cluster(1, args=["--max-learners=2"]) as c:
        first = c.start().join(learner=True, args=())

        def add(port):
            return c.ctl(c[0]).run("member", "add", "more", "--learner", f"--peer-urls=http://127.0.0.1:{port}")
        eventually(lambda: add(1).returncode == 0)  # once the first has said what it is
        assert "too many learner members" in add(2).stderr
        eventually(lambda: first.page("/v2/members").count("peerURLs") == 3)
