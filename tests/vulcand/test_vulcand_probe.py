"""The requests by which a fleet's agent has vulcand try pods."""
import http.server
import socket
import threading

import pytest

from harness.vulcand import new_backend, new_vulcand

__all__ = ["new_backend", "new_vulcand"]
PROBE = "/.well-known/stead-probe"


def probe(v, query, **more):
    response = v.get(f"{PROBE}?{query}", method="OPTIONS", **more)
    return response.status, response.body.decode()


@pytest.fixture
def closed_port():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield unused.getsockname()[1]


def test_it_connects_to_the_servers_in_a_network_and_sends_them_nothing(new_vulcand, new_backend, closed_port):
    v, asked = new_vulcand(), []
    v.route("a", 'Path("/")', new_backend(lambda request, _: asked.append(request)), f"http://127.0.1.1:{closed_port}", "http://localhost:1")
    assert probe(v, "network=127.0.0.0/24") == (200, "servers reached: 1")
    assert probe(v, "network=10.0.0.0/8") == (200, "servers reached: 0")
    assert probe(v, "network=127.0.0.0/8") == (502, f"the server 127.0.1.1:{closed_port} of the backend a: Connection refused")
    assert not asked
    v.api("DELETE", "frontends/a")
    assert probe(v, "network=127.0.0.0/8") == (200, "servers reached: 0")


def test_a_large_backend_is_sampled(new_vulcand):
    v = new_vulcand()
    with socket.create_server(("127.0.0.1", 0), backlog=200) as listener:
        v.route("a", 'Path("/")', *[f"http://127.0.0.1:{listener.getsockname()[1]}"] * 70)
        assert probe(v, "network=127.0.0.0/8") == (200, "servers reached: 64")


def test_the_response_of_a_pod_is_passed_on(new_vulcand):
    class Pod(http.server.BaseHTTPRequestHandler):
        def do_OPTIONS(self):
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 300\r\n\r\n" + b"p" * 300)

    v = new_vulcand()
    with http.server.HTTPServer(("127.77.0.1", 2390), Pod) as pod:
        threading.Thread(target=pod.handle_request, daemon=True).start()
        assert probe(v, "pod=127.77.0.1") == (200, "p" * 100)
        assert probe(v, "pod=127.77.0.1") == (502, "127.77.0.1:2390: Connection timed out")
    assert probe(v, "pod=127.77.0.1") == (502, "127.77.0.1:2390: Connection refused")


@pytest.mark.parametrize("query", ["pod=", "pod=localhost", "pod=127.0.0.1:80", "network=", "network=x"])
def test_only_addresses_are_taken(new_vulcand, query):
    assert probe(new_vulcand(), query)[0] == 400


@pytest.mark.parametrize("query", ["pod=127.0.0.1", "network=0.0.0.0/0"])
def test_a_request_that_has_passed_a_proxy_gets_only_the_fixed_text(new_vulcand, query):
    v = new_vulcand()
    assert probe(v, query, headers={"X-Forwarded-For": "192.0.2.1"})[0] == 403
    assert probe(v, "other", headers={"X-Forwarded-For": "192.0.2.1"}) == (200, "vulcand serves")


def test_the_rules_for_local_servers_hold(new_vulcand):
    status, text = probe(new_vulcand("-denyLocalServers"), "pod=127.77.0.2")
    assert status == 502 and "loopback" in text
