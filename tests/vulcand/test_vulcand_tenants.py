"""A Gateway gains no hold over stored objects or the routes of other tenants, and they do not weaken its guard."""
import base64
import contextlib
import http.client
import pathlib
import socket
import ssl
from typing import Any

import pytest

from harness.kube_routes import endpoint_slice, gateway, http_route, ingress, metadata, tls_secret
from harness.pki import Pki
from harness.ports import free_port
from harness.vulcand import fetch, new_backend, new_vulcand
from harness.wait import PATIENCE_S
from test_vulcand_kubernetes import Cluster, cluster
from vulcand_wire import add_listener, connect, raw_server

__all__ = ["cluster", "new_backend", "new_vulcand", "raw_server"]
KeyPair = tuple[pathlib.Path, pathlib.Path]


def get(port: int, host: str, path: str = "/", client: KeyPair | None = None, server_name: str | None = None) -> bytes | int:
    """Returns the body, or a status other than 200. The server's certificate is not verified."""
    context = ssl._create_unverified_context()
    if client:
        context.load_cert_chain(*client)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.sock = context.wrap_socket(connect(port), server_hostname=server_name or host)
        connection.request("GET", path, headers={"Host": host})
        response = connection.getresponse()
        return response.read() if response.status == 200 else response.status


def stored_pair(pair: KeyPair) -> dict[str, str]:
    return {name: base64.b64encode(path.read_bytes()).decode() for name, path in zip(("Cert", "Key"), pair)}


def listen(vulcand: Any, protocol: str, port: int) -> None:
    vulcand.put("listeners", Id="l", Protocol=protocol, Address={"Network": "tcp", "Address": f"127.0.0.1:{port}"})


def put_gateway(cluster: Cluster, listener: dict[str, Any], **spec: Any) -> None:
    cluster.put("gateways", metadata("g") | {"spec": {"gatewayClassName": "vulcand", "listeners": [{"name": "l", **listener}], **spec}})


def test_a_stored_host_is_not_passed_through(cluster: Cluster, new_vulcand: Any, new_backend: Any, raw_server: Any,
                                             tmp_path: pathlib.Path) -> None:
    def serve(peer: socket.socket) -> None:
        with context.wrap_socket(peer, server_side=True) as tls:
            tls.recv(4096)
            tls.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\npod")
    pair, context = Pki(tmp_path).issue("a", "a", "DNS:alias.test,DNS:*.a.test"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*pair)
    cluster.put("endpointslices", endpoint_slice("web", raw_server(serve)))
    put_gateway(cluster, {"protocol": "TLS", "port": cluster.https, "tls": {"mode": "Passthrough"}})
    cluster.put("tlsroutes", http_route("*.test", "g", "web"))
    cluster.put("ingresses", ingress("alias.test", "web", {"ssl-passthrough": "true"}))
    v = new_vulcand(*cluster.flags, "-workers", 2)
    listen(v, "https", cluster.https)
    v.route("stored", 'Path("/")', new_backend(b"stored"))
    v.put("hosts", Name="a.test", Settings={"KeyPair": stored_pair(pair)})
    v.put("hosts", Name="pending.test")
    names = "a.test", "A.Test.", "alias.test", "x.a.test", "pending.test"
    assert {get(cluster.https, name) for name in names} == {b"stored"}
    assert get(cluster.https, "b.test") == get(cluster.https, "x.y.a.test") == b"pod"
    for name in "a.test", "pending.test":
        v.api("DELETE", f"hosts/{name}")
    assert {get(cluster.https, name) for name in names} == {b"pod"}


def test_only_stored_listeners_serve_stored_frontends(cluster: Cluster, new_vulcand: Any, new_backend: Any) -> None:
    port = free_port()
    cluster.put("gateways", gateway("g", port))
    cluster.put("ingresses", ingress("a.test", "web"))
    v = new_vulcand(*cluster.flags, "-workers", 2)
    v.route("internal", 'Path("/")', new_backend())
    assert [fetch(p).status for p in (v.port, add_listener(v, "inner"), port, port, cluster.http)] == [200, 200, 404, 404, 404]
    assert cluster.get() == b"web"
    listen(v, "http", port)
    assert fetch(port).status == 200
    v.api("DELETE", "listeners/l")
    assert fetch(port).status == 404


@pytest.mark.parametrize("kind, socket_type", [("tcp", socket.SOCK_STREAM), ("udp", socket.SOCK_DGRAM)])
def test_nor_do_connections_reach_stored_frontends(cluster: Cluster, new_vulcand: Any, kind: str, socket_type: int) -> None:
    port = free_port()
    with socket.socket(type=socket_type) as pod, socket.socket(type=socket_type) as client:
        pod.bind(("127.0.0.1", 0))
        pod.settimeout(PATIENCE_S)
        if kind == "tcp":
            pod.listen()
        cluster.put("services", metadata("web") | {"spec": {"ports": [{"port": 80, "protocol": kind.upper()}]}})
        cluster.put("endpointslices", endpoint_slice("web", f"//127.0.0.1:{pod.getsockname()[1]}"))
        put_gateway(cluster, {"protocol": kind.upper(), "port": port})
        route = http_route("r", "g", "web")
        del route["spec"]["hostnames"]
        cluster.put(f"{kind}routes", route)
        new_vulcand(*cluster.flags).put("frontends", Id="f", Type=kind, Route=f'Local(":{port}")', Backends=[{"Status": 503}])
        client.connect(("127.0.0.1", port))
        client.send(b"x")
        with pod.accept()[0] if kind == "tcp" else pod as peer:
            assert peer.recv(1) == b"x"


@pytest.fixture
def alice(cluster: Cluster, new_backend: Any, tmp_path: pathlib.Path) -> KeyPair:
    """The client of a Gateway that guards the path /guarded of *.test. The Service web responds with its client's subject."""
    pki, route = Pki(tmp_path), http_route("*.test", "g", "web")
    pair: KeyPair = pki.issue("alice", "alice", "DNS:*.test")
    url = new_backend(lambda request, _: (200, request.headers.get("X-Forwarded-Client-Subject", "nobody").encode()))
    cluster.put("endpointslices", endpoint_slice("web", url))
    cluster.put("secrets", tls_secret("tls", *pair))
    cluster.put("configmaps", metadata("ca") | {"data": {"ca.crt": pki.ca.read_text()}})
    guard(cluster, "*.test")
    route["spec"]["rules"][0]["matches"] = [{"path": {"value": "/guarded"}}]
    cluster.put("httproutes", route)
    return pair


def guard(cluster: Cluster, host: str) -> None:
    put_gateway(cluster, {"protocol": "HTTPS", "port": cluster.https, "hostname": host, "tls": {"certificateRefs": [{"name": "tls"}]}},
                tls={"frontend": {"default": {"validation": {"caCertificateRefs": [{"name": "ca"}]}}}})


@pytest.mark.parametrize("pattern", ["*.test", "a.test"])
@pytest.mark.parametrize("tls", [[], [{"secretName": "tls"}]])
def test_a_gateway_guards_no_route_of_others(cluster: Cluster, new_vulcand: Any, new_backend: Any, alice: KeyPair, pattern: str, tls: Any) -> None:
    guard(cluster, pattern)
    cluster.put("ingresses", ingress("a.test", "web", tls=tls))
    v = new_vulcand(*cluster.flags)
    assert get(cluster.https, "a.test") == get(cluster.https, "a.test", client=alice) == b"nobody"
    listen(v, "https", cluster.https)
    v.route("stored", 'Host("a.test")', new_backend())
    assert get(cluster.https, "a.test") == b"ok"


def test_nothing_opens_a_guarded_route(cluster: Cluster, new_vulcand: Any, alice: KeyPair, tmp_path: pathlib.Path) -> None:
    def results(**how: Any) -> list[bytes | int]:
        return [get(cluster.https, "a.test", "/guarded", client, **how) for client in (None, stranger, alice)]
    (tmp_path / "other").mkdir()
    other = Pki(tmp_path / "other")
    stranger = other.issue("alice", "alice")
    v = new_vulcand(*cluster.flags)
    assert results() == [403, 403, b"CN=alice"] and results(server_name="open.example") == [421] * 3
    v.put("hosts", Name="a.test", Settings={"ClientAuth": {"Mode": "request", "CA": other.ca.read_text()}})
    assert results() == [403] * 3
    v.api("DELETE", "hosts/a.test")
    cluster.put("ingresses", ingress("b.test", "web", tls=[{"hosts": ["a.test"], "secretName": "tls"}]))
    cluster.status("ingresses", "b.test")
    assert results() == [403] * 3
    listen(v, "http", cluster.https)
    assert fetch(cluster.https, path="/guarded", headers={"Host": "a.test"}).status == 403
