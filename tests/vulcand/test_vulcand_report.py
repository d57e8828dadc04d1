"""Health checks, and what vulcand tells others about its traffic."""
import json
import re
import socket

import pytest

from harness.vulcand import fetch, new_backend, new_vulcand  # noqa: F401
from harness.wait import PATIENCE_S, until

EVERYTHING = 'PathRegexp("/.*")'


def metrics(v):
    return fetch(v.api_port, path="/metrics").body.decode()


def test_health_checks_take_a_server_out_and_bring_it_back(new_vulcand, new_backend):
    v, health = new_vulcand(), [500]
    sick = new_backend(lambda request, _: (health[0] if request.path == "/health?a" else 200, b"sick"))
    v.route("b", EVERYTHING, sick, new_backend(b"well"), backend={"HealthCheck": {"Path": "/health?a", "Interval": "100ms", "Timeout": "30s"}})
    until(lambda: 'vulcand_server_up{backend="b",server="s1"} 0' in metrics(v))
    assert {v.get().body for _ in range(4)} == {b"well"}
    health[0] = 200
    until(lambda: v.get().body == b"sick")


def test_a_request_reaches_the_access_log_syslog_statsd_and_the_metrics(new_vulcand, new_backend):
    with socket.socket(type=socket.SOCK_DGRAM) as syslog, socket.socket(type=socket.SOCK_DGRAM) as statsd:
        for s in syslog, statsd:
            s.bind(("127.0.0.1", 0))
            s.settimeout(PATIENCE_S)
        v = new_vulcand("-accessLog", "access", "-statsdAddr", f"127.0.0.1:{statsd.getsockname()[1]}", "-statsdPrefix", "p")
        v.route("f.1", EVERYTHING, new_backend())
        v.put("frontends/f.1/middlewares", Id="t", Type="trace", Middleware={"Addr": f"syslog://127.0.0.1:{syslog.getsockname()[1]}"})
        assert v.get("/a?secret").body == b"ok"
        assert json.loads(syslog.recv(65536).split(b"@cee: ")[1])["response"]["code"] == 200
        until(lambda: b".frontend.f_1.reqs:" in statsd.recv(65536))
    until(lambda: (v.dir / "access").read_text().endswith("\n"))
    line = json.loads((v.dir / "access").read_text())
    assert (line["path"], line["server"], line["status"]) == ("/a", "f.1/s1", 200)
    assert 'vulcand_frontend_requests_total{frontend="f.1",code="2xx"} 1' in metrics(v)


@pytest.mark.slow
def test_statsd_and_the_metrics_cover_more_frontends_than_one_step(new_vulcand, new_backend):
    with socket.socket(type=socket.SOCK_DGRAM) as statsd:
        statsd.bind(("127.0.0.1", 0))
        statsd.settimeout(PATIENCE_S)
        v, names, seen = new_vulcand("-statsdAddr", f"127.0.0.1:{statsd.getsockname()[1]}"), {f"f{n}" for n in range(150)}, set()
        v.route("b", 'Path("/")', new_backend(b""))
        for name in names:
            v.put("frontends", Id=name, Type="http", BackendId="b", Route=f'Path("/{name}")')
            assert v.get(f"/{name}").status == 200
        until(lambda: seen.update(re.findall(r"\.frontend\.(\w+)\.reqs:", statsd.recv(65536).decode())) or seen == names, pause=0)
    for _ in range(40):
        with socket.create_connection(("127.0.0.1", v.api_port)) as impatient:
            impatient.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n")
    until(lambda: set(re.findall(r'frontend_requests_total{frontend="(\w+)",code="2xx"} 1', metrics(v))) == names)


@pytest.mark.parametrize("action, content_type", [
    ({"Form": {"a": ["b"]}}, "application/x-www-form-urlencoded"), ({"Body": "a=b"}, None),
    ({"Body": "a=b", "Headers": {"content-type": ["text/x"]}}, "text/x")])
def test_a_tripped_circuit_breaker_calls_its_webhook(new_vulcand, new_backend, action, content_type):
    v, calls = new_vulcand(), []
    hook = new_backend(lambda request, body: (calls.append((request.path, request.headers["Content-Type"], body)) or 200, b""))
    v.route("f", EVERYTHING, new_backend(lambda *_: (500, b"")))
    v.put("frontends/f/middlewares", Id="c", Type="cbreaker", Middleware={
        "Condition": "ResponseCodeRatio(500, 600, 0, 600) > 0.5", "FallbackDuration": 10**12,
        "Fallback": {"Type": "response", "Action": {"StatusCode": 418, "Body": "later!"}},
        "OnTripped": {"Type": "webhook", "Action": {"Method": "POST", "URL": f"{hook}/hook", **action}}})
    assert [v.get().status for _ in range(2)] == [500, 418]
    until(lambda: calls)
    assert calls == [("/hook", content_type, b"a=b")]
    assert 'vulcand_cbreaker_state{frontend="f",middleware="c"} 1' in metrics(v)


def test_top_and_the_metrics_point_at_the_failing_server(new_vulcand, new_backend):
    v = new_vulcand()
    v.route("web", 'Path("/")', new_backend(), new_backend(lambda *_: (502, b"")))
    v.route("idle", 'Path("/idle")', new_backend())
    assert v.api("GET", "top/frontends") == (200, {"Frontends": []})
    assert [v.get().status for _ in range(2)] + [v.get("/other").status] == [200, 200, 404]
    assert {'vulcand_requests_total{code="2xx"} 2', "vulcand_requests_unrouted_total 1", "vulcand_retries_total 1",
            'vulcand_server_attempts_total{backend="web",server="s1"} 2', "vulcand_store_current 1",
            'vulcand_server_network_errors_total{backend="web",server="s2"} 1'} <= set(metrics(v).splitlines())

    # The counters of top cover only ten seconds, so each look follows new requests.
    def verdicts():
        v.get()
        return [(s["Id"], [c["Code"] for c in s["Stats"]["Counters"]["StatusCodes"]],
                 2 in [a["Code"] for a in s["Stats"]["Verdict"]["Anomalies"] or []])
                for s in v.api("GET", "top/servers?backendId=web")[1]["Servers"]]
    until(lambda: verdicts() == [("s2", [502], True), ("s1", [200], False)])
    assert v.ids("top/frontends") == ["web"] and v.ids("top/servers?backendId=idle") == []
    assert len(v.ids("top/servers?limit=1")) == 1
    tables = r'\nweb +Path\("/"\) .* 200: .*\[Servers\].*\ns2 .* 502: 100.00 +100.00 .*Error rate stands out[^\n]*\s*$'
    until(lambda: v.get() and re.search(tables, v.vctl("top", "-b", "web", "-refresh", 0, "-limit", 1), re.S))
