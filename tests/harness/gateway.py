"""Clients of the store's JSON over HTTP: single calls, streams of lines, WebSocket."""
import base64
import hashlib
import http.client
import json
import os
import socket
import struct

TIMEOUT_S = 60


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


class Call(http.client.HTTPConnection):
    """A request that has been sent. body: bytes, or what becomes JSON."""

    def __init__(self, server, path, body=b"", headers=None, method="POST"):
        super().__init__(server.target, timeout=TIMEOUT_S)
        self.request(method, path, body if isinstance(body, bytes) else json.dumps(body), headers or {})
        self._answer = None

    @property
    def answer(self):
        self._answer = self._answer or self.getresponse()
        return self._answer

    def line(self):
        """The next one of a stream; None at its end."""
        text = self.answer.readline()
        return json.loads(text) if text else None

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        if self._answer:
            self._answer.close()
        self.close()


def post(server, path, body=b"", **how):
    """(status, the answer decoded if it is JSON)"""
    with Call(server, path, body, **how) as c:
        text = c.answer.read()
        return c.answer.status, json.loads(text) if "json" in c.answer.getheader("Content-Type", "") else text


def call(server, path, **fields):
    """The answer of a call below /v3 that must succeed."""
    status, answer = post(server, "/v3" + path, fields)
    assert status == 200, answer
    return answer


class WebSocket:
    TEXT, CLOSE, PING, PONG = 1, 8, 9, 10

    def __init__(self, server, path):
        key = b64(os.urandom(16))
        self.sock = socket.create_connection((server.host, server.port), TIMEOUT_S)
        self.sock.sendall(f"GET {path} HTTP/1.1\r\nHost: {server.target}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                          f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n\r\n".encode())
        self.file = self.sock.makefile("rb")
        assert self.file.readline().startswith(b"HTTP/1.1 101 ")
        accept = http.client.parse_headers(self.file)["Sec-WebSocket-Accept"]
        assert accept == b64(hashlib.sha1(key.encode() + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11").digest())

    def send_frame(self, opcode, payload, last=True):
        n, mask = len(payload), os.urandom(4)
        length = bytes([0x80 | n]) if n < 126 else struct.pack(">BH", 0xfe, n) if n < 65536 else struct.pack(">BQ", 0xff, n)
        self.sock.sendall(bytes([opcode | last << 7]) + length + mask + bytes(b ^ mask[i % 4] for i, b in enumerate(payload)))

    def send(self, **fields):
        self.send_frame(self.TEXT, json.dumps(fields).encode())

    def message(self):
        """(opcode, payload), put together."""
        first, n = self.file.read(2)
        if n >= 126:
            n = int.from_bytes(self.file.read(2 if n == 126 else 8), "big")
        payload = self.file.read(n)
        if not first & 0x80:
            opcode, rest = self.message()
            assert opcode == 0
            payload += rest
        return first & 0x0f, payload

    def recv(self):
        opcode, payload = self.message()
        assert opcode == self.TEXT, payload
        return json.loads(payload)

    def closed_with(self):
        opcode, payload = self.message()
        assert opcode == self.CLOSE, payload
        return int.from_bytes(payload[:2], "big")

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.file.close()
        self.sock.close()
