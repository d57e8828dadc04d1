"""Clients of the URLs that a CRI server returns for Exec, Attach and PortForward.

Both have send(name, data), end(name), read(name, until) and finish(). A stream's name is its type, such as "stdin".
"""
import base64
import collections
import http.client
import itertools
import os
import socket
import struct
import urllib.parse
import zlib

from harness.rkt import TIMEOUT_S

CHANNELS = ("stdin", "stdout", "stderr", "error", "resize")
SPDY_UPGRADE = ["Connection: Upgrade", "Upgrade: SPDY/3.1"]
V4, V5, FORWARD = "v4.channel.k8s.io", "v5.channel.k8s.io", "portforward.k8s.io"
SUCCESS = b'{"metadata":{},"status":"Success"}'


class Client:
    def __init__(self, url, headers, method="GET"):
        url = urllib.parse.urlsplit(url)
        self.sock = socket.create_connection((url.hostname, url.port), TIMEOUT_S)
        self.sock.sendall("\r\n".join([f"{method} {url.path} HTTP/1.1", f"Host: {url.netloc}", *headers, "", ""]).encode())
        self.file = self.sock.makefile("rb")
        self.status = int(self.file.readline().split()[1])
        self.headers = http.client.parse_headers(self.file)
        self.got, self.ended, self.pongs = collections.defaultdict(bytearray), set(), []
        self.others = []  # the kinds of the control frames that the server has sent unasked
        self.goodbye = None  # the status of GOAWAY or of the close frame

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.file.close()
        self.sock.close()

    def until(self, condition):
        while not condition():
            assert self.goodbye is None, dict(self.got)
            self.receive()

    def read(self, name, until=None):
        """Takes what a stream has up to those bytes, or up to its end."""
        self.until(lambda: until in self.got[name] if until else name in self.ended)
        return bytes(self.got.pop(name, b""))

    def finish(self):
        """Reads to the end of the session, and returns what is left of each stream."""
        self.until(lambda: self.goodbye is not None)
        if isinstance(self, Spdy):  # The server leaves it to the client to close.
            self.sock.shutdown(socket.SHUT_WR)
        assert self.file.read() == b""
        return {name: bytes(data) for name, data in self.got.items() if data}


class Spdy(Client):
    def __init__(self, url, protocol, streams=()):
        super().__init__(url, [*SPDY_UPGRADE, f"X-Stream-Protocol-Version: {protocol}"], "POST")
        assert self.status == 101 and self.headers["Upgrade"] == "SPDY/3.1"
        self.protocol = self.headers["X-Stream-Protocol-Version"]
        self.zlib, self.numbers, self.ids, self.names, self.resets = zlib.compressobj(), itertools.count(1, 2), {}, {}, set()
        for name in streams:
            self.open(name, streamtype=name)

    def control(self, kind, payload):
        self.sock.sendall(struct.pack(">HHI", 0x8003, kind, len(payload)) + payload)

    def open(self, name, **headers):
        self.ids[name] = number = next(self.numbers)
        self.names[number] = name
        words = (str(word).encode() for pair in headers.items() for word in pair)
        block = struct.pack(">I", len(headers)) + b"".join(struct.pack(">I", len(word)) + word for word in words)
        self.control(1, struct.pack(">IIH", number, 0, 0) + self.zlib.compress(block) + self.zlib.flush(zlib.Z_SYNC_FLUSH))

    def forward(self, name, port):
        """Opens the streams NAME and NAME-error."""
        self.open(f"{name}-error", streamtype="error", port=port, requestid=name)
        self.end(f"{name}-error")
        self.open(name, streamtype="data", port=port, requestid=name)

    def send(self, name, data, flags=0):
        self.sock.sendall(struct.pack(">II", self.ids[name], flags << 24 | len(data)) + data)

    def end(self, name):
        self.send(name, b"", 1)

    def ping(self):
        self.control(6, struct.pack(">I", 7))

    def receive(self):
        word, size = struct.unpack(">II", self.file.read(8))
        payload = self.file.read(size & 0xffffff)
        if word < 1 << 31:
            self.got[self.names[word]] += payload
            if size >> 24:
                self.ended.add(self.names[word])
        elif word == 0x80030003:
            self.resets.add(self.names[int.from_bytes(payload[:4], "big")])
        elif word == 0x80030006 and payload[3] == 7:
            self.pongs.append(payload)
        elif word == 0x80030007:
            self.goodbye = payload[7]
        elif word in (0x80030004, 0x80030006):
            self.others.append("settings" if word == 0x80030004 else "ping")


class WebSocket(Client):
    def __init__(self, url, protocol, names=CHANNELS):
        offer = [f"Sec-WebSocket-Protocol: {protocol}"] if protocol else []
        super().__init__(url, ["Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
                               f"Sec-WebSocket-Key: {base64.b64encode(os.urandom(16)).decode()}", *offer])
        assert self.status == 101
        self.protocol, self.names, self.first = self.headers["Sec-WebSocket-Protocol"] or "", names, None
        self.base64 = "base64" in self.protocol

    def frame(self, opcode, payload):
        n = len(payload)
        length = bytes([0x80 | n]) if n < 126 else struct.pack(">BH", 0xfe, n) if n < 65536 else struct.pack(">BQ", 0xff, n)
        self.sock.sendall(bytes([0x80 | opcode]) + length + bytes(4) + payload)

    def send(self, name, data):
        channel = self.names.index(name)
        self.frame(*((1, b"%d" % channel + base64.b64encode(data)) if self.base64 else (2, bytes([channel]) + data)))

    def end(self, name):
        self.frame(2, bytes([0xff, self.names.index(name)]))

    def ping(self):
        self.frame(9, b"hi")

    def receive(self):
        first, n = self.file.read(2)
        payload = self.file.read(n if n < 126 else int.from_bytes(self.file.read(2 if n == 126 else 8), "big"))
        if first == 0x88:
            self.goodbye = int.from_bytes(payload, "big")
        elif first == 0x8a and payload:
            self.pongs.append(payload)
        elif first in (0x89, 0x8a):
            self.others.append("ping" if first == 0x89 else "pong")
        else:
            assert first == (0x81 if self.base64 else 0x82)
            name = self.names[payload[0] - ord("0") * self.base64]
            self.first = self.first or (name, payload[1:])
            self.got[name] += base64.b64decode(payload[1:]) if self.base64 else payload[1:]


class Node:
    """A server with one container."""

    def __init__(self, cri):
        self.cri, self.sandbox = cri, cri.sandbox()
        self.container = cri.start(self.sandbox, "exec sleep 1000", security=dict(run_as_username="web"), working_dir="/etc")

    def avoid_monitor(self):
        """ExecSync then starts `rkt-stage1 enter`, as it does for a pod of release 0.3."""
        (self.cri.rkt.folder(self.sandbox) / "stage1-level-2").unlink()

    def sync(self, script, **fields):
        return self.cri.ExecSync(id=self.container, cmd=["/bin/sh", "-c", script], **fields)

    def url(self, script, streams=("stdout",), tty=False):
        return self.cri.Exec(id=self.container, cmd=["/bin/sh", "-c", script], tty=tty, **{f"has_{s}": True for s in streams}).url

    def exec(self, transport, script, streams=("stdin", "stdout", "stderr"), tty=False, protocol=f"{V5}, {V4}"):
        return connect(transport, self.url(script, streams, tty), streams, tty, protocol)

    def attach(self, transport, container, streams=("stdin", "stdout", "stderr"), tty=False):
        return connect(transport, self.cri.Attach(id=container, tty=tty, **{f"has_{s}": True for s in streams}).url, streams, tty)

    def runs(self, word):
        return word.encode() in self.sync("cat /proc/[0-9]*/cmdline").out


def connect(transport, url, streams, tty, protocol=f"{V5}, {V4}"):
    return Spdy(url, protocol, ["error", *streams, *["resize"] * tty]) if transport is Spdy else WebSocket(url, protocol)


def accept(listener):
    sock = listener.accept()[0]
    sock.settimeout(TIMEOUT_S)
    return sock
