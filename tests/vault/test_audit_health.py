"""A node that cannot audit is not healthy, and leaves the lead to one that can."""
import contextlib
import socket
import time

import pytest

from harness.disk import disk_of, fill_up
from harness.vault_nodes import Relay, active
from harness.vault_raft import by_role
from harness.wait import until

pytestmark = pytest.mark.slow

CHECKS_S = 3  # Three times AUDIT_HEALTH_MS.
HEAD_START_S = 10  # STEP_DOWN_NS in election.c.
UNHEALTHY = 474


@pytest.fixture(params=["raft", "join"], ids=["raft", "etcd"])
def nodes(request):
    """The active one comes first. Each has a small disk at "disk" in its working directory."""
    source = request.getfixturevalue(request.param)
    made = source.voters() if request.param == "raft" else by_role(source(), source(), source())
    with contextlib.ExitStack() as stack:
        for node in made:
            (node.dir / "disk").symlink_to(stack.enter_context(disk_of(1)))
        yield made


def audit_to(node, kind, **options):
    node.client.must(node.client.write("sys/audit/a", type=kind, options=options))


def writes(node):
    return node.client.write("kv/a", x=1).status == 204


def takeovers(nodes):
    return sum(node.log.count("this node is active") for node in nodes)


def keep_asking(nodes, seconds):
    for _ in range(5 * seconds):
        for node in nodes:
            writes(node)
        time.sleep(0.2)


def test_the_lead_stays_while_all_disks_are_full_and_then_goes_to_the_one_with_room(nodes):
    first, _, last = nodes
    audit_to(first, "file", file_path="disk/log")
    ballast, before = [fill_up(node.dir / "disk") for node in nodes], takeovers(nodes)
    time.sleep(CHECKS_S)
    keep_asking(nodes, CHECKS_S)
    assert first.health() == first.health(standbyok="true") == UNHEALTHY and first.health(haunhealthycode=299) == 299
    ballast[-1].unlink()
    until(lambda: last.health() == 200)
    assert writes(last) and takeovers(nodes) == before + 1 and "cannot write its audit log" in first.log


def test_a_standby_with_a_full_disk_gives_way_however_late_it_sees_the_free_lock(etcd, join):
    def keys(prefix):
        return etcd.api.Range(key=f"/vault/state/{prefix}".encode(), range_end=f"/vault/state/{prefix}~".encode()).kvs

    with contextlib.ExitStack() as stack:
        to_full, to_last = stack.enter_context(Relay(etcd.port)), stack.enter_context(Relay(etcd.port))
        nodes = first, full, last = join(), join(to_full.url), join(to_last.url)
        for node in nodes:
            (node.dir / "disk").symlink_to(stack.enter_context(disk_of(1)))
        audit_to(first, "file", file_path="disk/log")
        fill_up(full.dir / "disk")
        # A node writes its key a second time to say that it cannot audit.
        until(lambda: sorted(kv.version for kv in keys("node/")) == [1, 1, 2])
        time.sleep(CHECKS_S)
        to_full.cut()
        time.sleep(HEAD_START_S)
        to_last.cut()
        first.stop()
        until(lambda: not keys("lock"))
        to_full.mend()
        time.sleep(1)
        to_last.mend()
        until(lambda: last.health() == 200)
        assert takeovers([full]) == 0


def test_each_node_tries_a_lost_socket_once_and_health_returns_without_a_request(nodes):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        audit_to(nodes[0], "socket", address=f"127.0.0.1:{address[1]}")
    before = takeovers(nodes)
    until(lambda: keep_asking(nodes, 1) or takeovers(nodes) >= before + 2)
    keep_asking(nodes, CHECKS_S)
    assert takeovers(nodes) == before + 2 and sorted(node.health() for node in nodes) == [429, 429, UNHEALTHY]
    with socket.create_server(address):
        assert writes(active(*nodes))


def test_a_single_server_is_unhealthy_until_its_disk_has_room(fresh):
    fresh.mount("kv", "kv")
    with disk_of(1) as disk:
        audit_to(fresh, "file", file_path=str(disk / "log"))
        ballast = fill_up(disk)
        until(lambda: not writes(fresh) and fresh.client.read("sys/health").status == UNHEALTHY)
        ballast.unlink()
        until(lambda: fresh.client.read("sys/health").status == 200)


def test_one_entry_that_is_too_large_leaves_the_server_healthy(fresh):
    with socket.socket(type=socket.SOCK_DGRAM) as receiver:
        receiver.bind(("127.0.0.1", 0))
        audit_to(fresh, "socket", socket_type="udp", address=f"127.0.0.1:{receiver.getsockname()[1]}")
        assert fresh.client.write("cubbyhole/a", {"k" * 70000: 1}).status == 500
        until(lambda: "audit_failing" not in fresh.client.must(fresh.client.read("sys/health"), 200).json)
