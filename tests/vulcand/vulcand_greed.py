"""Clients that are slow or greedy, and a server for them. Each runs as a process, which ends with its standard input.

usage: vulcand_greed.py server PORT | WAY HTTP_PORT HTTPS_PORT TCP_PORT UDP_PORT
"""
import asyncio
import contextlib
import functools
import resource
import socket
import ssl
import sys
import threading
from collections.abc import Callable
from typing import NamedTuple

from harness import h2raw

GREEDY = "127.0.0.2"
PIECE = bytes(32768)
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


class Ports(NamedTuple):
    http: int
    https: int
    tcp: int
    udp: int


async def read_head(reader: asyncio.StreamReader) -> bytes:
    """Of a head beyond asyncio's limit, only the first line is read."""
    try:
        return await reader.readuntil(b"\r\n\r\n")
    except asyncio.LimitOverrunError:
        return await reader.readline()


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """/endless never stops sending, /stall never responds, and a number gets so many bytes once the body has come."""
    with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):
        while head := await read_head(reader):
            path = head.split()[1]
            if path == b"/stall":
                await asyncio.sleep(60)
            if path == b"/endless":
                upgrade = b"HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n"
                writer.write(upgrade if b"websocket" in head else b"HTTP/1.1 200 OK\r\n\r\n")
            while path == b"/endless":
                writer.write(PIECE)
                await writer.drain()
                await asyncio.sleep(0)
            await reader.readexactly(int(head.partition(b"Content-Length:")[2].partition(b"\r")[0] or 0))
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %s\r\n\r\n" % path[1:] + bytes(int(path[1:])))


class Echo(asyncio.DatagramProtocol):
    def connection_made(self, transport: asyncio.DatagramTransport) -> None:  # type: ignore[override]
        self.transport = transport

    def datagram_received(self, data: bytes, address: tuple[str, int]) -> None:
        if data == b"echo":
            self.transport.sendto(data, address)


async def run_server(port: int) -> None:
    listener = socket.create_server(("127.0.0.1", port))
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, len(PIECE))
    await asyncio.start_server(serve, sock=listener, backlog=4096)
    await asyncio.get_running_loop().create_datagram_endpoint(Echo, ("127.0.0.1", port))
    print(flush=True)
    await asyncio.to_thread(sys.stdin.read)


def hold(port: int, data: bytes, source: str = GREEDY, tls: bool = False, patience_s: float = 0.002) -> socket.socket:
    """Sends as much of the data as is taken soon, and never reads."""
    peer = socket.socket()
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    peer.setsockopt(socket.IPPROTO_IP, 24, 1)  # IP_BIND_ADDRESS_NO_PORT
    peer.bind((source, 0))
    peer.settimeout(5)
    with contextlib.suppress(OSError):
        peer.connect(("127.0.0.1", port))
        peer = TLS.wrap_socket(peer, server_hostname="localhost") if tls else peer
        peer.settimeout(patience_s)
        peer.sendall(data)
    return peer


def push(port: int, data: bytes) -> socket.socket:
    """Goes on sending in the background, so that the amount does not depend on how fast vulcand is."""
    def send() -> None:
        with contextlib.suppress(OSError):
            peer.sendall(data)
    peer = hold(port, b"", patience_s=600)
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, len(PIECE))
    threading.Thread(target=send, daemon=True).start()
    return peer


def head(path: str, fields: str = "", method: str = "GET") -> bytes:
    return f"{method} {path} HTTP/1.1\r\nHost: files\r\n{fields}\r\n".encode()


def streams(path: bytes, window: int = 65535, first: bytes = b"", later: bytes = b"", body: bytes = b"", n: int = 250) -> bytes:
    """An HTTP/2 connection with n requests. first and later are more fields of the first request and of the others."""
    block = h2raw.hpack((b":method", b"POST" if body else b"GET"), (b":scheme", b"http"), (b":path", path), (b":authority", b"files"))
    frames = [h2raw.PREFACE, h2raw.frame(h2raw.SETTINGS, payload=b"\0\4" + window.to_bytes(4, "big"))]
    for stream in range(1, 2 * n, 2):
        flags = h2raw.END_HEADERS | (0 if body else h2raw.END_STREAM)
        frames.append(h2raw.frame(h2raw.HEADERS, flags, stream, block + (first if stream == 1 else later)))
        frames += [h2raw.frame(h2raw.DATA, 0, stream, body)] * 3 if body else []
    return b"".join(frames)


@functools.cache
def client_hello() -> bytes:
    out = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        TLS.wrap_bio(ssl.MemoryBIO(), out, server_hostname="localhost").do_handshake()
    return out.read()


def flow(port: int) -> socket.socket:
    peer = socket.socket(type=socket.SOCK_DGRAM)
    peer.bind((GREEDY, 0))
    peer.sendto(b"x", ("127.0.0.1", port))
    peer.settimeout(0.0002)
    with contextlib.suppress(TimeoutError):
        peer.recv(1)
    return peer


def many(n: int) -> str:
    return f"127.1.{n // 250}.{n % 250 + 1}"


# The first request puts a field of 4,000 bytes into HPACK's table, and each other names it 200 times.
REPEATED = streams(b"/stall", first=b"\x40" + h2raw.hpack((b"x", b"y" * 4000))[1:], later=b"\xbe" * 200)
UPGRADE = "Connection: upgrade\r\nUpgrade: websocket\r\n"
UNFINISHED_UPLOAD = head("/stall", "Content-Length: 1000000\r\n", "POST") + bytes(999999)
# Each way has how many sockets it takes, and what makes the nth.
WAYS: dict[str, tuple[int, Callable[[Ports, int], socket.socket]]] = {
    "paused downloads": (1500, lambda p, n: hold(p.http, head("/endless"))),
    "paused downloads with TLS": (1000, lambda p, n: hold(p.https, head("/endless"), tls=True)),
    "paused downloads with HTTP/2": (12, lambda p, n: hold(p.http, streams(b"/endless"))),
    "unread last responses": (4000, lambda p, n: hold(p.http, head("/80000", "Connection: close\r\n"))),
    "zero windows": (30, lambda p, n: hold(p.http, streams(b"/30000", window=0))),
    "many streams": (30, lambda p, n: hold(p.http, streams(b"/stall"))),
    "repeated fields": (12, lambda p, n: hold(p.http, REPEATED)),
    "unfinished uploads with HTTP/2": (20, lambda p, n: hold(p.http, streams(b"/stall", body=bytes(16384)), patience_s=1)),
    "slow heads": (4000, lambda p, n: hold(p.http, b"GET / HT")),
    "huge heads": (600, lambda p, n: hold(p.http, b"GET / HTTP/1.1\r\nX: " + b"x" * 1000000)),
    "slow uploads": (4000, lambda p, n: hold(p.http, head("/1", "Content-Length: 2000\r\n", "POST") + b"abc")),
    "unfinished large uploads": (600, lambda p, n: push(p.http, UNFINISHED_UPLOAD)),
    "idle connections": (4000, lambda p, n: hold(p.http, b"")),
    "idle connections with HTTP/2": (4000, lambda p, n: hold(p.http, streams(b"", n=0))),
    "unfinished handshakes": (3000, lambda p, n: hold(p.https, client_hello())),
    "announced handshakes": (3000, lambda p, n: hold(p.https, b"\x16\3\1\0\6\1\2\0\0\3\3")),
    "pipelining": (1000, lambda p, n: hold(p.http, head("/30000") * 3000)),
    "WebSockets": (1500, lambda p, n: hold(p.http, head("/endless", UPGRADE))),
    "tunnels": (1500, lambda p, n: hold(p.tcp, head("/endless"))),
    "UDP flows": (3000, lambda p, n: flow(p.udp)),
    "many clients of a stalled site": (3000, lambda p, n: hold(p.http, head("/stall"), many(n))),
    "many clients that pause": (1500, lambda p, n: hold(p.http, head("/endless"), many(n))),
}


def main(way: str, *ports: str) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    if way == "server":
        asyncio.run(run_server(int(ports[0])))
        return
    count, make = WAYS[way]
    with contextlib.ExitStack() as stack:
        for n in range(count):
            stack.enter_context(make(Ports(*map(int, ports)), n))
        print(flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    main(*sys.argv[1:])
