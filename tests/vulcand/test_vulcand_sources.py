"""vulcand starts while etcd or Kubernetes is unreachable, and their listeners share sockets."""
import base64
import pathlib
import signal
import socket
import ssl
from typing import Any

import pytest

from harness.kube_routes import endpoint_slice, gateway, http_route, ingress, service, tls_secret
from harness.pki import Pki
from harness.ports import free_port
from harness.server import inherited_environment
from harness.vulcand import SEAL_KEY, fetch, new_backend, new_vulcand
from harness.wait import PATIENCE_S, until
from test_vulcand_kubernetes import Cluster, cluster
from test_vulcand_transports import route
from test_vulcand_upgrade import ALL, load
from vulcand_wire import add_listener, connect, raw_server, read_all, read_head, successor

__all__ = ["cluster", "new_backend", "new_vulcand", "raw_server"]


@pytest.mark.slow
@pytest.mark.parametrize("v2", [False, True])
def test_a_copy_stands_in_for_etcd(new_vulcand: Any, new_backend: Any, fresh: Any, tmp_path: pathlib.Path, monkeypatch: Any, v2: bool) -> None:
    monkeypatch.setattr("harness.vulcand.inherited_environment", lambda: {**inherited_environment(), "STATE_DIRECTORY": str(tmp_path)})
    if v2:
        fresh.args = [*fresh.args, "--enable-v2"]
        fresh.restart()
    v, pki = new_vulcand("-workers", 2, "-pidPath", "pid", etcd=fresh, v2=v2), Pki(tmp_path)
    cert, key = (base64.b64encode(f.read_bytes()).decode() for f in pki.issue("web", "web"))
    v.put("hosts", Name="localhost", Settings={"KeyPair": {"Cert": cert, "Key": key}})
    v.route("a", ALL, new_backend())
    port = add_listener(v, "l", "https")
    assert v.stop() == 0
    copy = (tmp_path / "etcd-copy").read_bytes()
    assert key[50:90].encode() not in copy and b"PRIVATE" not in copy
    new_vulcand("-stateDir", "", etcd=fresh, v2=v2).route("a", ALL, new_backend(b"new"))
    fresh.kill()
    v.start()
    assert v.get().body == v.get().body == b"ok" and b"vulcand_store_current 0" in fetch(v.api_port, path="/metrics").body
    ssl.create_default_context(cafile=pki.ca).wrap_socket(connect(port), server_hostname="localhost").close()

    def etcd_returns() -> None:
        until(lambda: v.log.count("cannot follow etcd") >= 2)
        assert int((v.dir / "pid").read_text()) == v.pid
        fresh.start()
    with successor(v, etcd_returns):
        assert v.process.wait(PATIENCE_S) == 0 and v.get().body == v.get().body == b"new"


@pytest.mark.slow
def test_routes_of_kubernetes_do_not_fall_to_stored_ones(new_vulcand: Any, new_backend: Any, fresh: Any, cluster: Cluster) -> None:
    def statuses() -> list[int]:
        return [fetch(cluster.http, path=path, headers={"Host": host}).status
                for host, path in (("a.test", "/"), ("other", "/"), ("other", "/stored"), ("other", "/x"))]
    cluster.put("ingresses", ingress("a.test", "web"))
    v = new_vulcand(*cluster.flags, "-interface", "", "-port", cluster.http, "-workers", 2, "-pidPath", "pid", etcd=fresh)
    v.route("stored", 'Path("/stored")', new_backend(lambda request, body: (202, b"")))
    v.put("frontends", Id="fallback", Type="http", BackendId="stored", Route='Path("/")', Priority=-10)
    until(lambda: statuses() == [200, 202, 202, 404])
    assert v.stop() == 0
    cluster.refuse("ingresses")
    v.start()
    assert statuses() == [503, 503, 202, 503]
    cluster.refuse()
    until(lambda: statuses() == [200, 202, 202, 404])

    def kubernetes_returns() -> None:
        until(lambda: "serves only once" in v.log)
        assert statuses() == [200, 202, 202, 404] and v.alive()
        cluster.refuse()
    cluster.refuse("ingresses")
    with successor(v, kubernetes_returns):
        assert v.process.wait(PATIENCE_S) == 0 and statuses() == [200, 202, 202, 404]


@pytest.mark.slow
def test_routes_that_need_no_secret_serve_while_secrets_cannot_be_listed(new_vulcand: Any, cluster: Cluster, tmp_path: pathlib.Path) -> None:
    def status(host: str, port: int = cluster.http) -> int:
        return int(fetch(port, headers={"Host": host}).status)
    port, guard = free_port(), {"auth-type": "basic", "auth-secret": "users"}
    pki = Pki(tmp_path)
    cluster.put("secrets", tls_secret("tls", *pki.issue("a", "a", "DNS:tls.test")))
    cluster.put("secrets", {"metadata": {"namespace": "default", "name": "users"},
                            "data": {"auth": base64.b64encode(b"u:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=").decode()}})
    cluster.put("ingresses", ingress("plain.test", "web"))
    cluster.put("ingresses", ingress("guarded.test", "web", guard))
    cluster.put("ingresses", ingress("tls.test", "web", tls=[{"hosts": ["tls.test"], "secretName": "tls"}]))
    cluster.put("gateways", gateway("edge", port))
    cluster.put("httproutes", http_route("route.test", "edge", "web"))
    # Its listener demands client certificates, beside an Ingress for any host.
    admin = gateway("admin", cluster.https)
    admin["spec"]["listeners"][0] |= {"protocol": "HTTPS", "hostname": "admin.test", "tls": {"certificateRefs": [{"name": "tls"}]}}
    admin["spec"]["tls"] = {"frontend": {"default": {"validation": {"caCertificateRefs": [{"kind": "ConfigMap", "name": "ca"}]}}}}
    cluster.put("configmaps", {"metadata": {"namespace": "default", "name": "ca"}, "data": {"ca.crt": pki.ca.read_text()}})
    cluster.put("gateways", admin)
    cluster.put("ingresses", ingress("", "web") | {"metadata": {"namespace": "default", "name": "any"}})
    cluster.refuse("secrets")
    assert "only routes without Secrets" in new_vulcand(*cluster.flags).log
    assert status("plain.test") == status("route.test", port) == 200
    assert status("guarded.test") >= 500 and [cluster.https_status(host) for host in ("admin.test", "other.test")] == [503, 200]
    asked = len(cluster.asked("secrets"))
    until(lambda: len(cluster.asked("secrets")) > asked)
    assert {request.method for request in cluster.asked("")} == {"GET"}
    cluster.refuse()
    cluster.status("ingresses", "tls.test")
    ssl.create_default_context(cafile=pki.ca).wrap_socket(connect(cluster.https), server_hostname="tls.test").close()
    assert status("guarded.test") == 401 and not cluster.asked("events")


@pytest.mark.slow
def test_secrets_of_kubernetes_do_not_hide_a_wrong_seal_key(new_vulcand: Any, fresh: Any, cluster: Cluster, tmp_path: pathlib.Path) -> None:
    files, seal = Pki(tmp_path).issue("a", "a", "DNS:a.test"), tmp_path / "seal"
    cert, key = (base64.b64encode(f.read_bytes()).decode() for f in files)
    cluster.put("secrets", tls_secret("tls", *files))
    cluster.put("ingresses", ingress("a.test", "web", tls=[{"hosts": ["a.test"], "secretName": "tls"}]))
    new_vulcand(etcd=fresh).put("hosts", Name="b.test", Settings={"KeyPair": {"Cert": cert, "Key": key}})
    seal.write_text(SEAL_KEY)
    v = new_vulcand(*cluster.flags, "-sealKey", "", "-sealKeyFile", seal, etcd=fresh)
    seal.write_text("11" * 32)
    v.process.send_signal(signal.SIGUSR2)
    until(lambda: "without serving" in v.log or not v.alive())
    assert "can unseal none" in v.log


def test_refused_keys_are_logged_once(new_vulcand: Any, fresh: Any) -> None:
    for backend, value in (b"k8s:web", b'{"URL":"http://127.0.0.1"}'), (b"b", b"{"):
        fresh.api.Put(key=b"vulcand/backends/%s/servers/s" % backend, value=value)
    v = new_vulcand("-workers", 3, etcd=fresh)
    metrics = fetch(v.api_port, path="/metrics").body
    assert b"\nvulcand_bad_values_total 2\n" in metrics and b"k8s:web" not in metrics and v.log.count("/servers/s") == 2


def test_a_socket_passes_between_listeners(new_vulcand: Any, new_backend: Any, cluster: Cluster) -> None:
    cluster.put("ingresses", ingress("a.test", "web"))
    cluster.put("services", service("ok"))
    cluster.put("endpointslices", endpoint_slice("ok", new_backend()))
    cluster.put("ingresses", ingress("127.0.0.1", "ok"))
    v = new_vulcand(*cluster.flags, "-workers", 2)
    with load(cluster.http) as more:
        v.put("listeners", Id="l", Protocol="http", Scope='Host("127.0.0.1")', Address={"Network": "tcp", "Address": f"127.0.0.1:{cluster.http}"})
        more()
        assert cluster.get() == 404
        v.api("DELETE", "listeners/l")
        assert cluster.get() == b"web" and "cannot listen" not in v.log


def test_an_address_has_its_own_protocol_beside_a_wildcard(new_vulcand: Any, raw_server: Any, cluster: Cluster) -> None:
    def status_line() -> bytes:
        with socket.create_connection((address, port), PATIENCE_S) as peer:
            peer.sendall(b"GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
            return bytes(read_head(peer)[:12])
    port = free_port()
    cluster.put("gateways", gateway("g", port))
    cluster.put("httproutes", http_route("a.test", "g", "web"))
    v = new_vulcand(*cluster.flags, "-gatewayAddresses", "127.0.9.0/24", "-workers", 2)
    address = until(lambda: cluster.status("gateways", "g").get("addresses"))[0]["value"]
    until(lambda: f"{address}:{port}".encode() in fetch(v.api_port, path="/metrics").body)
    route(v, "tcp", port, raw_server(lambda peer: peer.sendall(b"tcp")))
    for _ in range(20):  # The address has to be open again by the time that the API responds.
        v.put("listeners", Id="l", Protocol="tcp", Address={"Network": "tcp", "Address": f":{port}"})
        with connect(port) as client:
            assert read_all(client) == b"tcp" and status_line() == status_line() == b"HTTP/1.1 200"
        v.api("DELETE", "listeners/l")
        assert status_line() == b"HTTP/1.1 200"
    assert v.ids("listeners") == [] and "cannot listen" not in v.log
