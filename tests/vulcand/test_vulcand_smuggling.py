"""Messages that parsers read differently are refused, or reach nginx and HAProxy as exactly one request."""
import os
import re
import subprocess

import pytest

from harness import h2raw
from harness.ports import free_port
from harness.vulcand import new_vulcand
from harness.wait import until
from vulcand_wire import listens, raw_server, read_head, talk

__all__ = ["new_vulcand", "raw_server"]

HIDDEN = b"GET /hidden HTTP/1.1\r\nHost: a\r\n\r\n"
LAST = b"GET /last HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
CHUNKS = b"0\r\n\r\n" + HIDDEN
LENGTH = b"Content-Length: %d\r\n" % len(CHUNKS)
TE = b"Transfer-Encoding: chunked\r\n"


def post(fields, body=CHUNKS, line=b"POST /one HTTP/1.1"):
    """The connection stays open, so a parser that ends the body too early goes on to the hidden request."""
    return line + b"\r\nHost: a\r\n" + fields + b"\r\n" + body


REFUSED = [
    *(post(fields) for fields in (
        LENGTH + TE, TE + LENGTH, TE + TE, LENGTH + b"Content-Length: 5\r\n", b"Content-Length: 5, 5\r\n", b"Content-Length: +5\r\n",
        b"Content-Length: 0x5\r\n", b"Content-Length: 18446744073709551621\r\n", b"Content-Length:\r\n", b"Content-Length : 5\r\n",
        b"Transfer-Encoding: chunked, identity\r\n", b"Transfer-Encoding: gzip, chunked\r\n", b"Transfer-Encoding: xchunked\r\n",
        LENGTH + b"Transfer-Encoding:\x0bchunked\r\n", LENGTH + b"Transfer-Encoding\t: chunked\r\n", LENGTH + b" " + TE,
        LENGTH + b"X: y\n" + TE, LENGTH + b"X: y\r" + TE, LENGTH + b"X: \0\r\n", LENGTH + b"Host: b\r\n", LENGTH + b"Expect: y 100-continue\r\n")),
    *(post(TE, body + CHUNKS) for body in (
        b"1\nx\r\n", b"1;a\nx\r\n", b"1\r\nxy\r\n", b"1\r\nx\n", b"0x1\r\nx\r\n", b"-1\r\nx\r\n", b"1 \r\nx\r\n", b"10000000000000001\r\nx\r\n")),
    post(TE, b"0\r\n" + HIDDEN),
    *(post(TE, line=line) for line in (b"POST /one HTTP/1.0", b"POST /one two HTTP/1.1", b"POST\t/one HTTP/1.1", b"CONNECT a:80 HTTP/1.1")),
]
ONE_REQUEST = [
    post(LENGTH), post(LENGTH + LENGTH), post(LENGTH, line=b"GET /one HTTP/1.1"), post(LENGTH, line=b"POST http://b/one HTTP/1.1"),
    post(LENGTH + b"Transfer_Encoding: chunked\r\n"), post(LENGTH + b"Connection: Content-Length\r\n"),
    post(LENGTH + b"Connection: Upgrade\r\nUpgrade: h2c\r\n"), post(LENGTH + b"Connection: Upgrade\r\nUpgrade: websocket\r\n"),
    post(b"transfer-encoding:\tCHUNKED \r\n", b'%x;a="b"\r\n%s\r\n0\r\nContent-Length: 0\r\n\r\n' % (len(HIDDEN), HIDDEN)),
]
PSEUDO = {b":method": b"POST", b":scheme": b"http", b":path": b"/one", b":authority": b"a"}
REFUSED_IN_HTTP2 = [
    {b"content-length": b"5"}, {b"content-length": b"0"}, {b"transfer-encoding": b"chunked"}, {b"x": b"y\r\ncontent-length: 0"},
    {b"x: y\r\ncontent-length": b"0"}, {b"x:y": b"z"}, {b"host": b"b"}, {b":path": b"/one HTTP/1.1\r\nHost: a\r\n\r\nGET /hidden"},
    {b":path": b"http://b/one"}, {b":method": b"GET /hidden HTTP/1.1\r\nX:"}, {b":authority": b"a\r\nX: y"},
]

NGINX = """daemon off; master_process off; pid {dir}/pid; error_log stderr; events {{}}
http {{ access_log off; client_body_temp_path {dir}/t; proxy_temp_path {dir}/t; fastcgi_temp_path {dir}/t; uwsgi_temp_path {dir}/t;
        scgi_temp_path {dir}/t; server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://{origin}; }} }} }}"""
HAPROXY = """global\n maxconn 100\n nbthread 1\ndefaults\n mode http\n timeout connect 1m\n timeout client 1m\n timeout server 1m
listen a\n bind 127.0.0.1:{port}\n option http-buffer-request\n server a {origin}\n"""
BACKENDS = {"PEER_NGINX": (NGINX, ["-e", "stderr", "-c"]), "PEER_HAPROXY": (HAPROXY, ["-db", "-f"])}


@pytest.fixture(params=BACKENDS)
def backend(request, raw_server, tmp_path):
    """The port of nginx or HAProxy, and the paths of the whole requests that it has read."""
    if not os.access(os.environ.get(request.param, ""), os.X_OK):
        pytest.skip(f"{request.param} names no program")
    paths = []

    def origin(peer):
        while head := read_head(peer):
            paths.append(head.split()[1])
            if length := re.search(rb"content-length: (\d+)", head.lower()):
                peer.makefile("rb").read(int(length[1]))
            elif b"chunked" in head:
                while not read_head(peer).endswith(b"0\r\n\r\n") and peer.recv(1, 2):
                    pass
            peer.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
    text, flags = BACKENDS[request.param]
    port = free_port()
    (tmp_path / "conf").write_text(text.format(dir=tmp_path, port=port, origin=raw_server(origin).removeprefix("http://")))
    with subprocess.Popen([os.environ[request.param], *flags, tmp_path / "conf"]) as process:
        try:
            until(lambda: listens(port))
            yield port, paths
        finally:
            process.kill()


def statuses(responses):
    return [int(status) for status in re.findall(rb"HTTP/1.1 (\d+) ", responses)]


def test_a_hidden_request_would_be_seen(backend):
    port, paths = backend
    assert statuses(talk(port, post(b"Content-Length: 5\r\n") + LAST)) == [200] * 3 and paths == [b"/one", b"/hidden", b"/last"]


@pytest.mark.parametrize("stream", [False, True])
def test_no_request_is_smuggled(new_vulcand, backend, stream):
    v, (port, paths) = new_vulcand(), backend
    v.route("a", 'PathRegexp("/.*")', f"http://127.0.0.1:{port}", frontend={"Stream": stream})
    for message in ONE_REQUEST:
        assert statuses(talk(v.port, message + LAST)) == [200, 200] and paths == [b"/one", b"/last"], message
        paths.clear()
    for message in REFUSED:
        # The refusal must be vulcand's own. Those of nginx and HAProxy are HTML.
        response = talk(v.port, message + LAST)
        assert statuses(response) in ([400], [417], [501]) and b"<html>" not in response, message
        assert v.get("/next").status == 200 and paths == [b"/next"], message
        paths.clear()
    for fields in REFUSED_IN_HTTP2:
        with h2raw.Peer(v) as peer:
            peer.send(h2raw.frame(1, 4, 1, h2raw.hpack(*{**PSEUDO, **fields}.items())) + h2raw.frame(0, 1, 1, CHUNKS))
            kind, _, _, payload = list(peer.frames(until=lambda f: f[0] in (1, 3, 7), timeout=30))[-1]
            assert kind in (3, 7) or payload[0] == 0x8c, fields  # RST_STREAM, GOAWAY, or ":status: 400"
    # The head of an HTTP/2 request may have left before its body contradicts its length.
    assert v.get("/next").status == 200 and [path for path in paths if path != b"/one"] == [b"/next"]
