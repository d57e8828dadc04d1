"""A member stops as removed only when it was: not because another member, a copy or a proxy answers at an address."""
import shutil
import urllib.error
import urllib.request

import pytest

from harness.cluster import QUICK, Cluster, eventually
from harness.mock_peer import mock_peer
from harness.server import peer_binaries

PEERS = peer_binaries()
MAKES = pytest.mark.parametrize("other", [None, *PEERS.values()], ids=["ours", *PEERS])
WRONG_ADDRESS = "another member answers at a member's address"


def lines(member, text):
    return [line for line in member.fresh_log().splitlines() if text in line]


def run_on(c, *members):
    """These members take writes, and none believes that it was removed."""
    for m in members:
        eventually(lambda: c.ctl(m).run("put", "a", "b").returncode == 0)
    for m in members:
        assert m.alive() and not lines(m, "was removed from") and not lines(m, "permanently removed")


@pytest.mark.slow
@MAKES
def test_members_that_swap_addresses_stop_nobody(other):
    with Cluster(binaries=[other, None, None]) as c:
        third, a, b = c.start().members
        ids = c.id_of(a), c.id_of(b)
        for m in c.members:
            m.kill()
        a.args = [*QUICK, "--listen-peer-urls", b.peer_url]
        b.args = [*QUICK, "--listen-peer-urls", a.peer_url]
        for m in (a, b):
            m.command = lambda m=m: without_first(type(m).command(m), "--listen-peer-urls")
        for m in c.members:
            m.spawn()
        said = eventually(lambda: lines(a, WRONG_ADDRESS))[0]
        assert b.peer_url in said and f'"expected-member-id":"{ids[1]}","answering-member-id":"{ids[0]}"' in said
        eventually(lambda: lines(b, "meant for another member"))
        eventually(lambda: c.ctl(third).run("get", "a").returncode == 0)
        assert third.alive() and a.alive() and b.alive() and len(lines(a, WRONG_ADDRESS)) < 3


def without_first(command, flag):
    at = command.index(flag)
    return command[:at] + command[at + 2:]


@pytest.mark.slow
def test_a_copy_of_a_members_disk_stops_neither_it_nor_the_leader():
    with Cluster(3) as c:
        leader = c.start().wait_leader()
        original, copy = c.followers()
        original.stop()
        copy.stop()
        shutil.rmtree(copy.data_dir)
        shutil.copytree(original.data_dir, copy.data_dir)
        original.start()
        run_on(c, leader, original)
        copy.spawn()
        eventually(lambda: not copy.alive() or lines(copy, "another process with this member ID"))
        for _ in range(5):
            run_on(c, leader, original)


@pytest.mark.slow
@pytest.mark.parametrize("status", [403, 410])
def test_a_proxys_refusal_is_no_removal(status):
    with Cluster(3) as c:
        c.start()[2].kill()
        with mock_peer(c[2], lambda path, body: (status, "removed member\n")):
            c[1].kill()  # the first member has no majority, so it asks for votes
            eventually(lambda: lines(c[0], f"refused with status {status}") and lines(c[0], "whether an election"))
            c[1].spawn()
            run_on(c, c[0], c[1])


@pytest.mark.slow
def test_a_member_that_is_forced_to_stand_alone_does_not_stop_the_majority():
    with Cluster(3) as c:
        c.start()[2].stop()
        c[2].args = [*QUICK, "--force-new-cluster"]
        c[2].start()
        for m in c[:2]:
            eventually(lambda: lines(m, "refused with status 410"))
        run_on(c, c[0], c[1])


@MAKES
@pytest.mark.parametrize("ours_leaves", [True, False])
def test_a_member_that_was_removed_while_it_was_down_stops(other, ours_leaves):
    with Cluster(binaries=[other, other, None] if ours_leaves else [None, None, other]) as c:
        gone = c.start()[2]
        gone.kill()
        c.leave(gone)
        try:
            status = gone.spawn().wait_exit()
            assert "removed" in gone.fresh_log()
            if ours_leaves:
                assert status == 0 and "aside" in gone.fresh_log()
        finally:
            gone.remove()


@MAKES
def test_a_misdirected_message_is_not_refused_with_the_status_of_a_removal(other):
    with Cluster(binaries=[other]) as c:
        cluster_id = c.start().statuses()[0]["header"]["cluster_id"]
        heartbeat_response = b"\x08\x09\x10\x0d\x18\x0b\x20\x01"  # from member b to member d
        request = urllib.request.Request(c[0].peer_url + "/raft", heartbeat_response, {
            "X-Etcd-Cluster-ID": f"{cluster_id:x}", "X-Server-Version": "3.5.0", "X-Min-Cluster-Version": "3.0.0"})
        try:
            status = urllib.request.urlopen(request, timeout=30).status
        except urllib.error.HTTPError as refusal:
            status = refusal.code
        assert status == 500 or (other and status == 204)  # upstream's older releases do not look
