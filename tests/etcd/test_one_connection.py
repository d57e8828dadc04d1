"""What honest clients and proxies do on one connection, and what they may rely on there."""
import grpc
import pytest

from harness.api import Api, message, refused
from harness.h2raw import (DATA, END_HEADERS, END_STREAM, GOAWAY, HEADERS, RST_STREAM, SETTINGS,
                           WINDOW_UPDATE, Peer, frame, grpc_message, hpack)
from harness.marks import needs_ours

PUT, RANGE = "/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range"
WATCH = "/etcdserverpb.Watch/Watch"
KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive"
WATCH_X = grpc_message(b"\x0a\x03\x0a\x01x")
CANCEL = b"\0\0\0\x08"
GET_X = grpc_message(message("etcdserverpb.RangeRequest")(key=b"x").SerializeToString())


def answered(peer, stream, timeout=5):
    """Whether the stream gets an answer, and not an end before it."""
    last = None
    for last in peer.frames(lambda f: f[2] == stream and f[0] in (DATA, RST_STREAM) or
                            f[0] == GOAWAY, timeout):
        pass
    return bool(last) and last[0] == DATA and last[2] == stream


@pytest.mark.parametrize("authority", [
    b"127.0.0.1:2379", b"http://127.0.0.1:2379", b"#initially=[https://example.com:2379]", b"",
    b"unix:@/run/x", b"/tmp/etcd.sock", None])
def test_grpc_takes_any_authority(shared, authority):
    """Clients send what they were told to connect to, each version in its own way."""
    fields = [(b":method", b"POST"), (b":scheme", b"http"), (b":path", RANGE.encode())]
    fields += [] if authority is None else [(b":authority", authority)]
    fields += [(b"content-type", b"application/grpc"), (b"te", b"trailers")]
    with Peer(shared) as p:
        p.send(frame(HEADERS, END_HEADERS, 1, hpack(*fields)) + frame(DATA, END_STREAM, 1, GET_X))
        assert answered(p, 1)


def test_a_call_given_up_before_it_began(shared):
    """gRPC's C core resets the number of a call whose deadline passed before its HEADERS went out."""
    with Peer(shared) as p:
        p.call(1, WATCH, WATCH_X, flags=0)
        assert answered(p, 1)
        p.send(frame(RST_STREAM, 0, 3, CANCEL))
        p.call(5, RANGE, GET_X)
        assert answered(p, 5)


@pytest.mark.slow
def test_streams_are_cancelled_after_an_answer(shared):
    """clientv3's KeepAliveOnce: open a stream, take one answer, cancel; 5000 times at full speed."""
    with Peer(shared) as p:
        p.send(frame(WINDOW_UPDATE, 0, 0, b"\x40\0\0\0"))
        frames = p.frames()
        for first in range(1, 10001, 100):
            streams = set(range(first, first + 100, 2))
            for i in sorted(streams):
                p.call(i, KEEP_ALIVE, grpc_message(b"\x08\x01"), flags=0)
            while streams:
                kind, _, i, _ = next(frames)
                assert kind != GOAWAY
                if kind == DATA:
                    streams.remove(i)
                    p.send(frame(RST_STREAM, 0, i, CANCEL))
        p.call(20001, RANGE, GET_X)
        assert any(f[0] == DATA and f[2] == 20001 for f in frames)


def test_thousands_of_watches_each_a_stream(shared):
    """A client that is told of a limit waits for a free stream, and watches do not end."""
    count = 3000
    with Peer(shared) as p:
        frames = p.frames()
        p.send(frame(WINDOW_UPDATE, 0, 0, b"\x40\0\0\0"))
        for i in range(count):
            p.call(2 * i + 1, WATCH, WATCH_X, flags=0)
        settings = next(f[3] for f in frames if f[0] == SETTINGS)
        limits = [settings[i + 2:i + 6] for i in range(0, len(settings), 6)
                  if settings[i:i + 2] == b"\0\3"]  # MAX_CONCURRENT_STREAMS
        assert all(int.from_bytes(n, "big") > 10000 for n in limits)
        created = set()
        while len(created) < count:
            kind, _, stream, _ = next(frames)
            assert kind != RST_STREAM and kind != GOAWAY
            if kind == DATA:
                created.add(stream)
        p.call(2 * count + 1, RANGE, GET_X)
        assert any(f[0] == DATA and f[2] == 2 * count + 1 for f in frames)


def put_large(server, key):
    with Api(server.target) as api:
        api.Put(key=key, value=b"v" * 1_000_000)


@pytest.mark.parametrize("path,body,flags", [
    (WATCH, WATCH_X, 0), (RANGE, GET_X, END_STREAM)])
def test_what_one_does_not_read_stops_nobody(shared, path, body, flags):
    """A proxy carries many clients on one connection; one of them is slow to read its events, or its
    lists, 20 MB of them."""
    put_large(shared, b"x")
    with Peer(shared) as p:  # the streams' windows stay at 64 KiB, the connection's is open
        p.send(frame(WINDOW_UPDATE, 0, 0, b"\x40\0\0\0"))
        frames = p.frames()
        for i in range(1, 41, 2):
            p.call(i, path, body, flags=flags)
        for _ in range(3):
            put_large(shared, b"x")
        for i in range(41, 441, 2):
            p.call(i, PUT, grpc_message(b"\x0a\x01y\x12\x01z"))
            assert any(f[0] == DATA and f[2] == i for f in frames)


@pytest.mark.slow
@needs_ours
def test_requests_may_be_compressed(shared):
    """With gzip, as from 3.5 on; the limits are for what comes out."""
    put = message("etcdserverpb.PutRequest")
    with grpc.insecure_channel(shared.target, compression=grpc.Compression.Gzip) as c, \
            Api(shared.target) as api:
        call = c.unary_unary(PUT, lambda m: m.SerializeToString(), bytes)
        for size in (0, 1000, 1_000_000):
            call(put(key=b"packed", value=b"v" * size), timeout=60)
            assert api.Range(key=b"packed").kvs[0].value == b"v" * size
        with refused(grpc.StatusCode.RESOURCE_EXHAUSTED):
            call(put(key=b"packed", value=b"v" * 100_000_000), timeout=60)
