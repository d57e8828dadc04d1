"""All watchers and unread responses of a member share one budget of memory."""
import contextlib
import resource
import socket
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from harness.api import Api, message, op_put
from harness.gateway import Call, b64
from harness.h2raw import DATA, PREFACE, RST_STREAM, SETTINGS, WINDOW_UPDATE, Peer, frame, grpc_message
from harness.marks import needs_ours
from harness.pki import Pki
from harness.process import memory_kib
from harness.server import metric
from harness.wait import PATIENCE_S, until

pytestmark = [needs_ours, pytest.mark.slow]
MIB = 1 << 20
PREFIX = dict(key=b"p/", range_end=b"p0")
FLAGS = ["--unsafe-no-fsync", "--grpc-keepalive-interval=0"]
REFUSED_STREAM = 7


def fill(api, count, size):
    step = max(1, min(100, MIB // size))
    for first in range(0, count, step):
        api.txn(then=[op_put(b"p/%06d" % i, b"x" * size) for i in range(first, min(count, first + step))])


@contextlib.contextmanager
def grows_at_most(server, mib):
    """Checks the peak of anonymous memory, which leaves out the store's file."""
    def sample():
        return memory_kib(server.pid, "RssAnon") / 1024

    def watch():
        while not done.wait(0.01):
            seen.append(sample())

    seen, done = [sample()], threading.Event()
    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    print(f"grew by {max(seen) - seen[0]:.0f} MiB")
    with open(f"/proc/{server.pid}/maps") as f:
        assert max(seen) - seen[0] <= mib or "asan" in f.read()


class Client(Peer):
    """Has one call, and reads only when it is told to. Until then the server is stopped by
    HTTP/2's window or, if that is wide, by TCP."""

    def __init__(self, server, wide=False, tls=None):
        self.socket = socket.socket()
        self.socket.settimeout(PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)  # Loopback's buffers would swallow megabytes.
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.connect(("127.0.0.1", server.port))
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.send(PREFACE + frame(SETTINGS))
        self.wide, self.reset = False, None
        self.messages = self._messages()
        if wide:
            self.widen()

    def widen(self):
        if not self.wide:
            self.send(frame(SETTINGS, 0, 0, b"\0\4\x70\0\0\0") + frame(WINDOW_UPDATE, 0, 0, b"\x70\0\0\0"))
        self.wide = True

    def _messages(self):
        data = bytearray()
        for kind, _, _, payload in self.frames(timeout=PATIENCE_S):
            if kind == RST_STREAM:
                self.reset = payload[3]
                return
            data += payload if kind == DATA else b""
            while len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
                yield message("etcdserverpb.WatchResponse").FromString(bytes(data[5:end]))
                del data[:end]

    def watch(self, count=1, **fields):
        request = grpc_message(message("etcdserverpb.WatchRequest")(create_request=PREFIX | fields).SerializeToString())
        self.call(1, "/etcdserverpb.Watch/Watch", request, flags=0)
        self.send(frame(DATA, 0, 1, request) * (count - 1))
        assert all(next(self.messages).created for _ in range(count))
        return self

    def receives(self, watchers, events, first_revision):
        """Each watcher gets that many events, and no revision is skipped or split."""
        self.widen()
        left, revision = dict.fromkeys(range(watchers), events), [first_revision] * watchers
        while left:
            r = next(self.messages)
            assert r.events[0].kv.mod_revision == revision[r.watch_id]
            revision[r.watch_id] = r.events[-1].kv.mod_revision + (not r.fragment)
            left[r.watch_id] -= len(r.events)
            if not left[r.watch_id]:
                del left[r.watch_id]


@pytest.fixture
def keep():
    """A function that has its argument closed after the test."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        yield stack.enter_context


@pytest.mark.parametrize("connections", [10, 1000])
def test_ten_thousand_watchers_of_one_prefix(new_server, tmp_path, keep, connections):
    pki, each = Pki(tmp_path), 10000 // connections
    cert, key = pki.issue("server", "server")
    server = new_server(scheme="https", args=[*FLAGS, f"--cert-file={cert}", f"--key-file={key}"]).start()
    api = keep(Api(server.target, grpc.ssl_channel_credentials(pki.ca.read_bytes())))
    tls = ssl.create_default_context(cafile=pki.ca)
    with grows_at_most(server, 64), ThreadPoolExecutor(6) as pool:
        clients = list(pool.map(lambda i: keep(Client(server, wide=i % 2, tls=tls)).watch(each, prev_kv=True), range(connections)))
        for i in range(40):
            api.Put(key=b"p/%d" % i, value=b"x" * 1000)
        api.DeleteRange(**PREFIX)
        list(pool.map(lambda client: client.receives(each, 80, 2), clients[::3]))  # The others never read.


@pytest.mark.parametrize("fragment", [False, True])
@pytest.mark.parametrize("count, size", [(10000, 2000), (20, 1000000)])
def test_slow_watchers_hold_no_copy_of_a_large_delete(new_server, keep, fragment, count, size):
    server = new_server(args=FLAGS).start()
    fill(server.api, count, size)
    clients = [keep(Client(server, wide=i % 2)).watch(prev_kv=True, fragment=fragment) for i in range(20)]
    with grows_at_most(server, 48):
        revision = server.api.DeleteRange(**PREFIX).header.revision
        for client in clients:
            client.receives(1, count, revision)


def test_a_revision_beyond_the_largest_response_goes_out_in_fragments(new_server, keep):
    server = new_server(args=FLAGS).start()
    fill(server.api, 520, MIB)
    client = keep(Client(server)).watch(prev_kv=True, fragment=True)
    with grows_at_most(server, 48):
        client.receives(1, 520, server.api.DeleteRange(**PREFIX).header.revision)


def test_a_prompt_compaction_does_not_overtake_a_large_revision(fresh, keep):
    fill(fresh.api, 10, MIB)
    client = keep(Client(fresh)).watch(prev_kv=True)
    fresh.api.DeleteRange(**PREFIX)
    fresh.api.Compact(revision=fresh.api.Put(key=b"other").header.revision)
    client.widen()
    assert [len(e.prev_kv.value) for e in next(client.messages).events] == [MIB] * 10


def test_a_compaction_does_not_overtake_a_revision_that_is_partly_sent_from_history(fresh, keep):
    fill(fresh.api, 10, MIB)
    revision = fresh.api.DeleteRange(**PREFIX).header.revision
    client = keep(Client(fresh)).watch(prev_kv=True, start_revision=revision)
    until(lambda: metric(fresh, "etcd_debugging_mvcc_events_total") == 10)
    fresh.api.Compact(revision=fresh.api.Put(key=b"other").header.revision)
    client.widen()
    assert [len(e.prev_kv.value) for e in next(client.messages).events] == [MIB] * 10


def test_a_compaction_waits_for_the_older_of_two_partly_sent_revisions(fresh, keep):
    revisions, clients = [], []
    for _ in range(2):
        fill(fresh.api, 10, MIB)
        revisions.append(fresh.api.DeleteRange(**PREFIX).header.revision)
    for revision in reversed(revisions):
        sent = metric(fresh, "etcd_debugging_mvcc_events_total")
        clients.append(keep(Client(fresh)).watch(prev_kv=True, start_revision=revision))
        until(lambda: metric(fresh, "etcd_debugging_mvcc_events_total") >= sent + 10)
        # A compaction, however little it removes, pins what the watchers are reading.
        fresh.api.Compact(revision=len(clients))
    fresh.api.Compact(revision=fresh.api.Put(key=b"other").header.revision)
    for client in clients:
        client.widen()
        assert [len(e.prev_kv.value) for e in next(client.messages).events][:10] == [MIB] * 10


@pytest.mark.parametrize("compacts_at_s", [0, 7])
def test_a_compaction_waits_for_a_watcher_on_a_slow_link(fresh, keep, compacts_at_s):
    fill(fresh.api, 20, MIB)
    client = keep(Client(fresh)).watch(prev_kv=True)
    fresh.api.DeleteRange(**PREFIX)
    revision, more = fresh.api.Put(key=b"other").header.revision, (MIB // 4).to_bytes(4, "big")
    # The client reads 1 MiB a second, so it needs longer than a compaction waits for one that is silent.
    with ThreadPoolExecutor(1) as pool:
        response = pool.submit(next, client.messages, None)
        for quarter in range(4 * 8):
            if quarter == 4 * compacts_at_s:
                fresh.api.Compact(revision=revision)
            client.send(frame(WINDOW_UPDATE, 0, 0, more) + frame(WINDOW_UPDATE, 0, 1, more))
            time.sleep(0.25)
        client.widen()
    assert client.reset is None
    assert [len(e.prev_kv.value) for e in response.result().events] == [MIB] * 20
    fresh.wait_log("finished scheduled compaction")


def test_a_prompt_compaction_does_not_overtake_what_the_budget_held_back(fresh, keep):
    clients = [keep(Client(fresh)).watch() for _ in range(30)]
    revision = fresh.api.Put(key=b"p/large", value=b"x" * 400000).header.revision
    fresh.api.Put(key=b"p/small")
    fresh.api.Compact(revision=fresh.api.Put(key=b"other").header.revision)
    for client in clients:
        client.receives(1, 2, revision)


def test_a_message_that_cannot_be_finished_lets_the_client_try_again(fresh, keep):
    fill(fresh.api, 10, MIB)
    client = keep(Client(fresh)).watch(prev_kv=True)
    fresh.api.DeleteRange(**PREFIX)
    until(lambda: metric(fresh, "stead_response_buffer_bytes") > MIB)
    assert fresh.stop() == 0
    assert not list(client.messages) and client.reset == REFUSED_STREAM


@pytest.mark.parametrize("method, count, clients", [("Range", 1, 40), ("Range", 8, 16), ("RangeStream", 8, 40)])
def test_unread_responses_give_way_to_clients_that_read(new_server, keep, method, count, clients):
    server = new_server(args=[*FLAGS, f"--max-response-buffer-bytes={16 * MIB}"]).start()
    fill(server.api, count, MIB)
    request = grpc_message(message("etcdserverpb.RangeRequest")(**PREFIX).SerializeToString())
    watcher = keep(Client(server)).watch()
    with grows_at_most(server, 24 + 6 * count):
        for i in range(clients):
            keep(Client(server, wide=i % 2)).call(1, "/etcdserverpb.KV/" + method, request)
        # The budget is full only until the responses are dropped, so a test that is slow finds it empty again.
        until(lambda: metric(server, "stead_response_buffer_bytes") >= 16 * MIB or metric(server, "stead_responses_dropped_total"))
        watcher.receives(1, 1, server.api.Put(key=b"p/000000", value=b"y" * MIB).header.revision)
        assert len(server.api.Range(**PREFIX, timeout=PATIENCE_S).kvs) == count
    until(lambda: metric(server, "stead_responses_dropped_total") > 0)


def test_one_unread_response_beyond_the_budget_delays_nobody(new_server):
    server = new_server(args=[*FLAGS, f"--max-response-buffer-bytes={4 * MIB}"]).start()
    fill(server.api, 8, MIB)
    with Client(server) as client:
        client.call(1, "/etcdserverpb.KV/Range", grpc_message(message("etcdserverpb.RangeRequest")(**PREFIX).SerializeToString()))
        until(lambda: metric(server, "stead_response_buffer_bytes") > 8 * MIB)
        assert len(server.api.Range(**PREFIX).kvs) == 8
        assert metric(server, "stead_responses_dropped_total") == 0
    until(lambda: metric(server, "stead_response_buffer_bytes") == 0)


def test_the_gateways_watchers_are_in_the_budget(new_server, keep):
    server = new_server(args=[*FLAGS, f"--max-response-buffer-bytes={16 * MIB}"]).start()
    fill(server.api, 8, MIB)
    request = {"create_request": {"key": b64(b"p/"), "range_end": b64(b"p0"), "prev_kv": True}}
    calls = [keep(Call(server, "/v3/watch", request)) for _ in range(16)]
    assert all(call.line()["result"]["created"] for call in calls)
    with grows_at_most(server, 96):
        server.api.DeleteRange(**PREFIX)
        assert len(calls[-1].line()["result"]["events"]) == 8
        until(lambda: metric(server, "etcd_debugging_mvcc_slow_watcher_total") == 0)


def ask_for_range(client, stream=1):
    client.call(stream, "/etcdserverpb.KV/Range", grpc_message(message("etcdserverpb.RangeRequest")(**PREFIX).SerializeToString()))


def over_a_slow_link(client):
    """Yields the frames of a client that reads all its streams, together at up to 800 KiB a second."""
    client.send(frame(SETTINGS, 0, 0, b"\0\4\x70\0\0\0"))
    for kind, _, stream, payload in client.frames(timeout=PATIENCE_S):
        yield kind, stream, payload
        if kind == DATA and payload:
            time.sleep(len(payload) / (800 << 10))
            client.send(frame(WINDOW_UPDATE, 0, 0, len(payload).to_bytes(4, "big")))


def test_events_take_turns_with_a_large_response_on_their_connection(fresh, keep):
    fill(fresh.api, 10, MIB)
    client, listed = keep(Client(fresh)).watch(), 0
    ask_for_range(client, 3)
    until(lambda: metric(fresh, "stead_response_buffer_bytes") > 9 * MIB)
    fresh.api.Put(key=b"p/new", value=bytes(100_000) + b"!")
    for _, stream, payload in over_a_slow_link(client):
        if stream == 1 and payload.endswith(b"\0!"):
            return
        listed += len(payload)
        assert listed < MIB
    pytest.fail("The connection ended.")


def test_streams_that_share_a_slow_link_are_not_dropped(new_server, keep):
    server = new_server(args=[*FLAGS, f"--max-response-buffer-bytes={4 * MIB}"]).start()
    fill(server.api, 1, 100_000)
    client, left = keep(Client(server)), 3 * MIB
    for i in range(100):
        ask_for_range(client, 2 * i + 1)
    frames = over_a_slow_link(client)
    while left > 0:
        kind, _, payload = next(frames)
        assert kind != RST_STREAM
        left -= len(payload)


def test_slow_readers_are_not_dropped_and_hold_up_no_modest_read(new_server, keep):
    server = new_server(args=[*FLAGS, f"--max-response-buffer-bytes={16 * MIB}"]).start()
    fill(server.api, 12, MIB)
    server.api.Put(key=b"modest", value=bytes(100_000))
    clients = [keep(Peer(server)) for _ in range(4)]
    for client in clients:
        client.send(frame(SETTINGS, 0, 0, b"\0\4\x70\0\0\0") + frame(WINDOW_UPDATE, 0, 0, b"\x70\0\0\0"))
        ask_for_range(client)
    with ThreadPoolExecutor() as pool:
        for i in range(80):
            assert all(client.socket.recv(20_000) for client in clients)
            time.sleep(0.05)
            if i == 40:
                read = pool.submit(server.api.Range, key=b"modest")
        assert (metric(server, "stead_responses_dropped_total"), read.done()) == (0, True) and read.result().kvs


def test_an_idle_watcher_on_its_own_connection_is_small(new_server, keep):
    server = new_server(args=FLAGS).start()
    with grows_at_most(server, 14):
        for _ in range(2000):
            keep(Client(server)).watch()


def test_slow_observers_of_an_election_are_in_the_budget(new_server, keep):
    server = new_server(args=FLAGS).start()
    leader = server.api.Campaign(name=b"e", lease=server.api.LeaseGrant(TTL=600).ID).leader
    request = grpc_message(message("v3electionpb.LeaderRequest")(name=b"e").SerializeToString())
    for _ in range(200):
        keep(Client(server)).call(1, "/v3electionpb.Election/Observe", request)
    with grows_at_most(server, 48):
        for _ in range(100):
            server.api.Proclaim(leader=leader, value=bytes(20_000))
