"""Upgrades to other protocols than WebSocket."""
import re
import socket

from harness.vulcand import new_vulcand
from vulcand_wire import connect, raw_server, read_all, read_exactly, read_head

__all__ = ["new_vulcand", "raw_server"]


def ask(peer, protocol, body=b"", path=b"/"):
    peer.sendall(b"POST %s HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: %s\r\nContent-Length: %d\r\n\r\n%s" % (path, protocol, len(body), body))
    return read_head(peer)


def serve(peer):
    """Agrees to any upgrade, or switches to the protocol in the path. Then it sends back the body and what follows."""
    head = read_head(peer)
    body = read_exactly(peer, int(re.search(rb"Content-Length: (\d+)", head)[1]))
    if not (asked := re.search(rb"\r\nConnection: Upgrade\r\nUpgrade: (.*)\r\n", head)):
        peer.sendall(b"HTTP/1.1 426 U\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
        return
    peer.sendall(b"HTTP/1.1 101 S\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n" % (head.split()[1][1:] or asked[1]))
    peer.sendall(body + read_all(peer))


def test_kubectl_and_docker_get_their_tunnels(new_vulcand, raw_server):
    v = new_vulcand()
    v.route("a", 'PathRegexp("/")', raw_server(serve))
    for protocol, body, path in (b"SPDY/3.1", b"", b"/"), (b"tcp", b'{"Tty":true}', b"/"), (b"TCP", b"", b"/tcp"):
        with connect(v.port) as peer:
            head = ask(peer, protocol, body, path)
            assert head.startswith(b"HTTP/1.1 101 ") and b"\r\nUpgrade: %s\r\n" % (path[1:] or protocol) in head
            peer.sendall(b"typed")
            peer.shutdown(socket.SHUT_WR)
            assert read_all(peer) == body + b"typed"


def test_no_tunnel_carries_http_past_the_routes(new_vulcand, raw_server):
    v = new_vulcand()
    v.route("a", 'PathRegexp("/")', raw_server(serve))
    for protocol in b"h2c", b"H2C-14", b"h2", b"HTTP/2.0", b"TLS/1.2", b"tcp, h2c", b"tcp h2c", b"tcp\r\nUpgrade: h2c", b"":
        with connect(v.port) as peer:
            assert ask(peer, protocol).startswith(b"HTTP/1.1 426 "), protocol
    for path in b"/h2c", b"/other", b"/websocket":
        with connect(v.port) as peer:
            assert ask(peer, b"tcp", path=path).startswith(b"HTTP/1.1 502 "), path
