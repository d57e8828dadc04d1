"""Nodes with storage "raft" where two features meet: a disk that is nearly full, refused joins, and lost responses."""
import concurrent.futures
import contextlib
import ctypes
import errno
import os
import signal
import socket
import threading
import time

import pytest

from harness.disk import disk_of
from harness.slow_start import SlowStart
from harness.vault_nodes import Relay, active
from harness.vault_raft import RAFT, RaftCluster, RaftNode
from harness.wait import until

MIB = 1 << 20
LARGE = "x" * 900_000


@pytest.fixture
def disk():
    with disk_of(256) as path:
        yield path


def leave_free(disk, size):
    """The server can take space between the measurement and the allocation, which then fails as a whole and is measured again."""
    def allocate_surplus():
        fs = os.statvfs(disk)
        surplus = fs.f_bavail * fs.f_frsize - size
        try:
            with open(disk / "ballast", "ab") as f:
                if surplus > 0:
                    os.posix_fallocate(f.fileno(), f.tell(), surplus)
        except OSError as error:
            assert error.errno == errno.ENOSPC, error
            return False
        return True
    until(allocate_surplus)


def run_low(raft, first, disk):
    """Makes the node the only voter of a cluster, with less than the reserve free. Its own use of the disk settles first."""
    second = raft.new().start().join(first, non_voter=True)
    until(lambda: "installed a snapshot" in second.log)
    until(lambda: sum(f.stat().st_blocks * 512 for f in (first.storage / "raft/wal").iterdir()) >= 32 * MIB)
    leave_free(disk, 28 * MIB)
    until(lambda: first.client.write("kv/small", x=1).status == 500)


def test_the_lead_goes_only_to_a_node_that_is_known_to_have_room(raft, disk):
    with disk_of(256) as other:
        first = raft.first(storage=disk / "storage", multiplier=20)
        second = raft.new(storage=other / "storage", multiplier=20).start().join(first)
        until(lambda: all(s["voter"] for s in first.get("sys/storage/raft/configuration")["config"]["servers"]))
        os.kill(second.pid, signal.SIGSTOP)  # Its last greeting says that it has room.
        leave_free(other, 20 * MIB)
        leave_free(disk, 20 * MIB)
        until(lambda: first.client.read("sys/health").json.get("storage_full"))
        assert "no longer active" not in first.log
        (other / "ballast").unlink()
        os.kill(second.pid, signal.SIGCONT)
        until(lambda: second.health() == 200)
        assert "its disk is nearly full" in first.log


def test_writes_go_on_once_deletes_have_made_room_in_the_store(raft, disk):
    first = raft.first(storage=disk / "storage")
    for i in range(10):
        first.put(f"kv/{i}", x=LARGE)
    run_low(raft, first, disk)
    assert first.health() == 200 and first.client.read("sys/health").json["storage_full"]
    for i in range(10):
        first.client.must(first.client.delete(f"kv/{i}"))
    until(lambda: first.client.write("kv/small", x=1).status == 204)
    assert "storage_full" not in first.client.read("sys/health").json


@pytest.mark.slow
def test_a_standby_that_cannot_write_is_unhealthy_until_it_can(raft, disk):
    first = raft.first()
    full = raft.new(storage=disk / "storage").start().join(first, non_voter=True)
    for i in range(100):
        leave_free(disk, 0)
        first.put(f"kv/{i}", x=LARGE)
        if "has left Raft" in full.log:
            break
    until(lambda: full.log.count("has left Raft") >= 2)
    seen = set()
    until(lambda: seen.add(full.health()) or full.log.count("has left Raft") >= 4)
    assert seen == {474}
    (disk / "ballast").unlink()
    until(lambda: full.health() == 429)


def test_a_mount_is_disabled_on_a_disk_that_is_nearly_full(raft, disk):
    first = raft.first(storage=disk / "storage")
    run_low(raft, first, disk)
    first.client.must(first.client.delete("sys/mounts/kv"))


def test_a_large_write_is_refused_although_it_deletes_an_old_version(raft, disk):
    first = raft.first(storage=disk / "storage")
    first.mount("v2", "kv", options={"version": "2"})
    first.put("v2/config", max_versions=1)
    first.put("v2/data/a", data={"x": 1})
    run_low(raft, first, disk)
    assert "no space left in the storage" in first.client.write("v2/data/a", data={"x": LARGE}).text
    blocks = (first.storage / "store.db").stat().st_blocks
    assert first.client.write("v2/data/a", data=dict.fromkeys("abcd", LARGE)).status == 500
    assert (first.storage / "store.db").stat().st_blocks == blocks  # A refused write takes no space.
    first.client.must(first.client.write("v2/destroy/a", versions=[1]))


@pytest.mark.parametrize("node_id, free, reason", [("n1", 200 * MIB, "same node_id"), ("n2", 8 * MIB, "MiB free")])
def test_a_refused_join_leaves_the_first_node_alone(raft, disk, node_id, free, reason):
    first = raft.first(storage=disk / "storage")
    leave_free(disk, free)
    second = raft.new(node_id).start()
    assert second.ask_to_join(first).status == 200
    refusal = second.client.write("sys/unseal", key=first.keys[0])
    assert first.restart().health() == 200 and not (first.storage / "raft").exists()
    assert reason in refusal.text


class LossyRelay(Relay):
    """Ends the first connection that brings back more than a third of LARGE."""

    def __init__(self, port):
        self.lost = threading.Event()
        super().__init__(port)

    def _carry(self, source, target, passes):
        carried = 0
        with contextlib.suppress(OSError):
            while piece := source.recv(65536):
                carried += len(piece)
                if passes is self.responses and carried > len(LARGE) // 3 and not self.lost.is_set():
                    self.lost.set()
                    break
                target.sendall(piece)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


class NodeBehindRelay(RaftNode):
    """The other nodes reach it through its relay."""
    relay = None

    def write_config(self):
        super().write_config()
        self.config_path.write_text(self.config_path.read_text().replace(f"https://127.0.0.1:{self.cluster_port}", self.relay.url))


@pytest.mark.parametrize("uses, status", [(0, 200), (1, 500)])
def test_a_read_whose_response_is_lost_is_sent_again_unless_it_spends_a_use(raft, uses, status):
    first = NodeBehindRelay("n1", multiplier=600)
    raft.nodes.append(first)
    with LossyRelay(first.cluster_port) as first.relay:
        first.start().init_and_unseal().mount("kv", "kv")
        first.put("kv/a", x=LARGE)
        token = first.token("root", num_uses=uses)["client_token"]
        second = raft.new(multiplier=600, settings="disable_standby_reads = true").start().join(first, non_voter=True)
        active(first, second)
        assert second.client.read("kv/a", by=token).status == status and first.relay.lost.is_set()


class StallingRelay(Relay):
    """Holds up each connection once it has carried a MiB of requests, until flows is set."""

    def __init__(self, port):
        self.stalled, self.flows = threading.Event(), threading.Event()
        super().__init__(port)

    def _carry(self, source, target, passes):
        carried = 0
        with contextlib.suppress(OSError):
            while piece := source.recv(65536):
                carried += len(piece)
                if carried > MIB and not self.flows.is_set():
                    self.stalled.set()
                    self.flows.wait()
                target.sendall(piece)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


@pytest.mark.slow
def test_a_leader_with_little_room_fills_a_new_node_and_a_slow_one_does_not_fill_its_disk(raft, disk):
    first = raft.first(storage=disk / "storage", multiplier=600)
    for i in range(50):
        first.put(f"kv/{i}", x=LARGE)
    leave_free(disk, 72 * MIB)  # The log takes 32 MiB of it.
    second = NodeBehindRelay("n2", multiplier=600)
    raft.nodes.append(second)
    with concurrent.futures.ThreadPoolExecutor() as pool, StallingRelay(second.cluster_port) as second.relay:
        joined = pool.submit(second.start().join, first, non_voter=True)  # The unseal returns once the data is there.
        assert second.relay.stalled.wait(10)
        before = (first.storage / "store.db").stat().st_size
        until(lambda: first.client.must(first.client.write("kv/busy", x="x" * 100_000)) and "was cut off" in first.log)
        assert (first.storage / "store.db").stat().st_size - before < 8 * MIB
        second.relay.flows.set()
        joined.result()
        until(lambda: "installed a snapshot" in second.log)
        until(lambda: second.client.read("kv/49", headers={"X-Vault-No-Request-Forwarding": "1"}).status == 200)


@pytest.mark.slow
def test_a_member_that_is_heard_but_not_reached_is_unhealthy_and_says_so(raft):
    first = raft.first(multiplier=1)
    second = NodeBehindRelay("n2", multiplier=1)
    raft.nodes.append(second)

    def healthy():
        return first.get(f"{RAFT}/autopilot/state")["servers"]["n2"]["healthy"]
    with Relay(second.cluster_port) as second.relay:
        second.start().join(first, non_voter=True)
        until(healthy)
        second.relay.cut()
        until(lambda: not healthy() and "this node hears no leader" in second.log and second.health() == 474)
        second.relay.mend()
        until(lambda: healthy() and second.health() == 429)


@pytest.mark.slow
def test_retry_join_goes_on_after_a_request_for_a_wrong_address(raft):
    first, never_started = raft.new(), raft.new()
    second = raft.new(block=f'retry_join {{ leader_api_addr = "{first.url}" }}').start()
    assert second.ask_to_join(never_started, retry=True).status == 200
    first.start().init_and_unseal()
    until(lambda: second.health() == 503)


@pytest.mark.slow
def test_retry_join_does_not_replace_a_join_that_was_asked_for(raft):
    first, other = raft.first(), raft.new()
    second = raft.new(block=f'retry_join {{ leader_api_addr = "{other.url}" }}').start()
    assert second.ask_to_join(first, non_voter=True).status == 200
    other.start().init_and_unseal()
    other.client.must(other.client.write("sys/audit/f", type="file", options={"file_path": "audit.log"}))
    until(lambda: (other.dir / "audit.log").read_text().count("bootstrap/challenge") >= 2)  # Its request and the response.
    assert set(second.knows(first).unseal().members()) == {"n1", second.node_id}


class SlowRelay(Relay):
    """Holds up only the responses to requests of more than a third of LARGE."""

    def __init__(self, port):
        self.large = set()
        super().__init__(port)

    def _carry(self, source, target, passes):
        carried = 0
        with contextlib.suppress(OSError):
            while piece := source.recv(65536):
                carried += len(piece)
                if carried > len(LARGE) // 3:
                    self.large.add(target)
                if source in self.large:
                    passes.wait()
                target.sendall(piece)


def test_a_standby_passes_on_the_response_to_its_own_removal(raft):
    first = NodeBehindRelay("n1", multiplier=600)
    raft.nodes.append(first)
    with concurrent.futures.ThreadPoolExecutor() as pool, SlowRelay(first.cluster_port) as first.relay:
        second = raft.new(multiplier=600).start().join(first.start().init_and_unseal(), non_voter=True)
        active(first, second)
        first.relay.responses.clear()
        began = time.monotonic()
        removal = pool.submit(second.client.write, f"{RAFT}/remove-peer", server_id=second.node_id, padding=LARGE)
        until(lambda: "vault is sealed" in second.log)
        first.relay.mend()
        assert removal.result().status < 300 or time.monotonic() - began > 1.9  # It waits for two seconds.


@pytest.mark.slow
def test_a_burst_at_a_standby_opens_connections_to_the_active_node_gradually(raft):
    first = raft.first(multiplier=600)
    second = raft.new(multiplier=600).start().join(first, non_voter=True)
    active(first, second)

    def descriptors():
        return len(os.listdir(f"/proc/{second.pid}/fd"))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(second.new_client("")) for _ in range(250)]
        assert {c.read("sys/seal-status").status for c in clients} == {200}
        first.process.send_signal(signal.SIGSTOP)  # No connection can be used twice.
        before, began = descriptors(), time.monotonic()
        for c in clients:
            c._connection.request("GET", "/v1/sys/mounts")
        while time.monotonic() - began < 0.8:  # There are 32 at first, and 200 more each second.
            assert descriptors() - before <= 50 + 220 * (time.monotonic() - began)
            time.sleep(0.01)
        first.process.send_signal(signal.SIGCONT)
        assert {c._connection.getresponse().status for c in clients} <= {403, 307}


def test_a_child_with_copies_of_the_descriptors_does_not_keep_the_cluster_port(raft):
    """The HSM's process has them for a moment, just when the node has unsealed."""
    node, pidfd_getfd = raft.new().start(), 438
    process = os.pidfd_open(node.process.pid)
    copies = [fd for number in range(128) if (fd := ctypes.CDLL(None).syscall(pidfd_getfd, process, number, 0)) >= 0]
    try:
        if not copies:
            pytest.skip("copying the server's descriptors needs root")
        node.init_and_unseal()
        until(lambda: "for other nodes" in node.log)
        assert "cannot listen" not in node.log
    finally:
        for fd in process, *copies:
            os.close(fd)


@pytest.mark.slow
def test_a_node_whose_handshakes_are_all_slow_becomes_a_voter():
    with RaftCluster(multiplier=3) as cluster:  # A message may then take six seconds.
        first, slow = cluster.first(), cluster.new()
        with SlowStart(slow.cluster_port) as relay:
            slow.env = {**slow.env, "VAULT_CLUSTER_ADDR": f"https://{relay.target}"}
            slow.start().join(first)
            until(lambda: list(first.members().values()) == [True, True])
