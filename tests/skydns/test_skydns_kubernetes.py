"""skydns serves the services of a mock API server. tests/peers has a real one."""
import contextlib
import json
import queue
import shutil
import signal
import subprocess
import types
import urllib.error
import urllib.request

import pytest

from harness.pki import Pki
from harness.ports import free_port
from harness.ring import needs
from harness.server import Server
from harness.skydns import Keys, Skydns
from harness.wait import until
from harness.web import Answer, Web
from test_skydns_serving import write_key

pytestmark = [needs("skydns"), pytest.mark.skipif(not shutil.which("delv"), reason="no dig and delv")]
D = ".cluster.local"
S = ".shop.svc" + D
SERVICES, SLICES = "/api/v1/services", "/apis/discovery.k8s.io/v1/endpointslices"
HTTP = dict(name="http", port=80, protocol="TCP")


def service(name, *ips, ports=(HTTP,), **spec):
    return dict(metadata=dict(name=name, namespace="shop"), spec=dict(clusterIP=ips and ips[0], clusterIPs=ips, ports=ports) | spec)


def external(name, target):
    return service(name, type="ExternalName", externalName=target)


def endpoints(name, owner, *members, ports=(HTTP | dict(port=8080),), **fields):
    return dict(metadata=dict(name=name, namespace="shop", labels={"kubernetes.io/service-name": owner}), ports=ports, endpoints=members) | fields


def endpoint(ip, ready=True, **fields):
    return dict(addresses=[ip], conditions=dict(ready=ready)) | fields


class Api(Web):
    """Lists come in pages of two. A watch ends after one event. refusals: the status that a path gets instead."""

    def __init__(self, *objects, **how):
        self.objects, self.refusals, self.token = {SERVICES: {}, SLICES: {}}, {}, None
        self.events = {SERVICES: queue.Queue(), SLICES: queue.Queue()}
        for item in objects:
            self.change(item, None)
        super().__init__(**how)

    def change(self, item, event="MODIFIED"):
        path = SERVICES if "spec" in item else SLICES
        self.objects[path][item["metadata"]["name"]] = item = item | dict(metadata=item["metadata"] | dict(resourceVersion="2"))
        if event == "DELETED":
            del self.objects[path][item["metadata"]["name"]]
        if event:
            self.events[path].put(dict(type=event, object=item))

    def end_watch(self, path, code):
        self.events[path].put(dict(type="ERROR", object=dict(code=code, message="the watch is over")))

    def answer(self, request):
        status = self.refusals.get(request.path) or (401 if request.headers.get("authorization") != self.token else None)
        if status:
            return Answer(status, b'{"message":"not for you"}')
        if "watch" in request.query:
            return Answer(pieces=self.watch(request.path))
        items, at = list(self.objects[request.path].values()), int(request.query.get("continue", 0))
        metadata = {"resourceVersion": "1", "continue": str(at + 2) if at + 2 < len(items) else ""}
        return Answer(body=json.dumps(dict(metadata=metadata, items=items[at:at + 2])).encode())

    def watch(self, path):
        yield json.dumps(self.events[path].get()).encode() + b"\n"

    def __exit__(self, *exc):
        for path in self.events:
            self.end_watch(path, 500)
        super().__exit__(*exc)


@contextlib.contextmanager
def skydns(folder, url, *flags, ready="following Kubernetes"):
    s = Skydns(folder, "-machines=", "-domain=cluster.local", f"-kube-api={url}", *flags)
    try:
        yield s.wait_log(ready)
    finally:
        s.stop()


def result(s, name, kind="A", *options):
    response = s.dig(*name.split(), kind, *options)
    return response.data if response.status == "NOERROR" else response.status


OBJECTS = [
    service("web", "10.96.0.1", "fd00::1", ports=[HTTP, dict(name="dns", port=53, protocol="UDP")]), service("any", "10.96.0.2", ports=[dict(port=7)]),
    endpoints("web-1", "web", endpoint("10.0.0.9")), service("db", "None"), service("down", "None"),
    endpoints("db-1", "db", endpoint("10.0.0.1", hostname="a"), endpoint("10.0.0.2", None), endpoint("10.0.0.3", False, hostname="c")),
    endpoints("db-2", "db", endpoint("fd00::a", hostname="a")), endpoints("db-3", "db", endpoint("10.0.0.1", hostname="a")),
    endpoints("db-4", "db", endpoint("db.example.test"), addressType="FQDN"), endpoints("down-1", "down", endpoint("10.0.0.4", False)),
    endpoints("orphan-1", "orphan", endpoint("10.0.0.5")), service("db-2", "None"), endpoints("x", "db-2", endpoint("10.0.0.6"), ports=None),
    external("alias", "web" + S), external("far", "www.example.test."), external("loop", "loop" + S), external("ip", "192.0.2.7"),
    external("dangling", "none" + S), external("short", "db"), external("four", "any" + S),
    service("six", "None"), endpoints("six-1", "six", endpoint("fd00:1::")),
    service("huge", "None"), endpoints("huge-1", "huge", *(endpoint(f"10.2.{n // 256}.{n % 256}") for n in range(5000))),
    service("big", "None"), endpoints("big-1", "big", *(endpoint(f"10.1.{n // 256}.{n % 256}") for n in range(700))),
]
ANSWERS = [  # name, type, and the data or the status
    ("web" + S, "A", ["10.96.0.1"]), ("WEB.Shop.SVC" + D, "AAAA", ["fd00::1"]), ("web" + S, "TXT", []), ("web" + S, "CNAME", []),
    ("_http._tcp.web" + S, "SRV", [f"10 100 80 web{S}."]), ("_dns._udp.web" + S, "SRV", [f"10 100 53 web{S}."]),
    ("_http._udp.web" + S, "SRV", "NXDOMAIN"), ("_http._tcp.web" + S, "A", []), ("_tcp.web" + S, "SRV", []), ("http._tcp.web" + S, "SRV", "NXDOMAIN"),
    ("any" + S, "A", ["10.96.0.2"]), ("any" + S, "SRV", [f"10 100 7 any{S}."]), ("_tcp.any" + S, "SRV", "NXDOMAIN"), ("*" + S, "A", "NXDOMAIN"),
    ("-x 10.96.0.1", "PTR", [f"web{S}."]), ("-x fd00::1", "PTR", [f"web{S}."]), ("10-0-0-9.web" + S, "A", ["10.0.0.9"]),
    ("db" + S, "A", ["10.0.0.1", "10.0.0.2"]), ("db" + S, "AAAA", ["fd00::a"]), ("a.db" + S, "A", ["10.0.0.1"]), ("c.db" + S, "A", "NXDOMAIN"),
    ("10-0-0-2.db" + S, "A", ["10.0.0.2"]), ("10-0-0-2.db" + S, "AAAA", []), ("x.a.db" + S, "A", "NXDOMAIN"), ("db/a" + S, "A", "NXDOMAIN"),
    ("_http._tcp.db" + S, "SRV", [f"10 50 8080 10-0-0-2.db{S}.", f"10 50 8080 a.db{S}."]), ("db-2" + S, "A", ["10.0.0.6"]), ("db-2" + S, "SRV", []),
    ("-x 10.0.0.1", "PTR", [f"a.db{S}."]), ("-x fd00::a", "PTR", [f"a.db{S}."]), ("down" + S, "A", "NXDOMAIN"), ("orphan" + S, "A", "NXDOMAIN"),
    ("-x 10.0.0.9", "PTR", "SERVFAIL"), ("-x 10.0.0.3", "PTR", "SERVFAIL"),  # These are forwarded, and nobody is there.
    ("alias" + S, "A", ["10.96.0.1", f"web{S}."]), ("far" + S, "CNAME", ["www.example.test."]), ("loop" + S, "A", []), ("ip" + S, "A", ["192.0.2.7"]),
    ("dangling" + S, "A", [f"none{S}."]), ("short" + S, "A", ["db."]), ("four" + S, "AAAA", [f"any{S}."]), ("four" + S, "TXT", [f"any{S}."]),
    ("alias" + S, "MX", [f"web{S}."]), ("alias" + S, "HTTPS", [f"web{S}."]), ("web" + S, "MX", []), ("none" + S, "MX", "NXDOMAIN"),
    ("far" + S, "A", "SERVFAIL"), ("-x fd00:1::", "PTR", [f"fd00-1--0.six{S}."]), ("fd00-1--0.six" + S, "AAAA", ["fd00:1::"]),
    ("x.alias" + S, "A", "NXDOMAIN"), (S[1:], "A", []), ("svc" + D, "A", []), ("sho.svc" + D, "A", "NXDOMAIN"), ("web" + D, "A", "NXDOMAIN"),
    ("example.com" + S, "A", "NXDOMAIN"), ("a.b.c.d.e" + S, "A", "NXDOMAIN"), ("dns-version" + D, "TXT", ['"1.1.0"']),
    ("10-0-0-1.shop.pod" + D, "A", ["10.0.0.1"]), ("fd00--1.shop.pod" + D, "AAAA", ["fd00::1"]), ("10-0-0-256.shop.pod" + D, "A", "NXDOMAIN"),
]


SECOND = ("-domain=skydns.local", "-kube-domain=Cluster.Local.")


@pytest.fixture(scope="module", params=[(), SECOND], ids=["domain", "kube-domain"])
def served(tmp_path_factory, request):
    with Api(*OBJECTS) as api, skydns(tmp_path_factory.mktemp("skydns"), api.url, *request.param) as s:
        yield s


@pytest.mark.parametrize("name,kind,expected", ANSWERS)
def test_records(served, name, kind, expected):
    assert result(served, name, kind) == expected


@pytest.mark.parametrize("domain,apex", [("skydns.local", D[1:]), (D[1:], D[1:]), ("fleet" + D, D[1:]), ("local", "local")])
def test_both_domains_have_the_services(tmp_path, domain, apex):
    with Api(service("web", "10.96.0.1")) as api, skydns(tmp_path, api.url, *SECOND, f"-domain={domain}") as s:
        for name in "web" + S, "web.shop.svc." + domain:
            response = s.dig("_http._tcp." + name, "SRV", "+tcp")
            assert (response.data, response.additional) == ([f"10 100 80 {name}."], [f"{name}. 5 A 10.96.0.1"])
        assert result(s, "-x 10.96.0.1", "PTR") == [f"web{S}."] and len(result(s, apex, "SOA")) == 1
        for name, status in (D[1:], "NOERROR"), ("example.com" + D, "NXDOMAIN"), ("none" + S, "NXDOMAIN"):
            response = s.dig(name)
            assert (response.status, response.authority[0].split()[0]) == (status, apex + ".") and "aa" in response.flags


def test_the_second_domain_needs_no_etcd_and_is_not_signed(tmp_path):
    write_key(tmp_path / "K", 15)
    with Api() as api, skydns(tmp_path, api.url, *SECOND, f"-machines=http://127.0.0.1:{free_port()}", "-dnssec", tmp_path / "K") as s:
        response = s.dig("example.com" + D, "A", "+dnssec")
        assert (response.status, len(response.authority)) == ("NXDOMAIN", 1) and "ad" not in response.flags
        assert [result(s, D[1:], kind) for kind in ("NS", "CNAME", "SRV", "DNSKEY")] == [["ns.dns.skydns.local."], [], [], []]


def test_nothing_is_cached_for_long(served):
    assert served.dig("web" + S).answer == [f"web{S}. 5 A 10.96.0.1"]
    assert served.dig("none" + S).authority[0].split()[1] == "5"
    assert sorted(served.dig("_http._tcp.web" + S, "SRV").additional) == [f"web{S}. 5 A 10.96.0.1", f"web{S}. 5 AAAA fd00::1"]
    assert "ignored" not in served.log


@pytest.mark.parametrize("name,kind", [("big", "A"), ("_http._tcp.big", "SRV")])
def test_a_large_service_needs_tcp(served, name, kind):
    assert "tc" in served.dig(name + S, kind, "+ignore").flags
    assert len(result(served, name + S, kind, "+tcp")) == 700


@pytest.mark.parametrize("kind,fitting", [("A", 4000), ("SRV", 1000)])
def test_a_service_that_outgrows_a_message_keeps_what_fits(served, kind, fitting):
    response = served.dig("huge" + S, kind, "+tcp")
    assert response.status == "NOERROR" and "tc" in response.flags and len(response.data) > fitting


def test_no_endpoint_has_the_weight_0(served):
    assert {data.split()[1] for data in result(served, "big" + S, "SRV", "+tcp")} == {"1"}


def test_changes_arrive_in_any_order(tmp_path):
    with Api() as api, skydns(tmp_path, api.url) as s:
        for item, event, expected in [
                (endpoints("one", "db", endpoint("10.0.0.1")), "ADDED", "NXDOMAIN"), (service("db", "None"), "ADDED", ["10.0.0.1"]),
                (endpoints("one", "other", endpoint("10.0.0.1")), "MODIFIED", "NXDOMAIN"), (service("db", "10.96.0.1"), "MODIFIED", ["10.96.0.1"]),
                (service("db", "10.96.0.1"), "DELETED", "NXDOMAIN")]:
            api.change(item, event)
            until(lambda: result(s, "db" + S) == expected)
        assert len([r for r in api.requests if "watch" not in r.query]) == 2


def test_a_version_that_is_gone_leads_to_a_list_without_a_warning(tmp_path):
    with Api(service("web", "10.96.0.1")) as api, skydns(tmp_path, api.url) as s:
        api.objects[SERVICES] = dict(new=service("new", "10.96.0.2"))
        api.end_watch(SERVICES, 410)
        until(lambda: result(s, "new" + S) == ["10.96.0.2"])
        assert result(s, "web" + S) == "NXDOMAIN" and "cannot" not in s.log


def page(port, path):
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}{path}").read().decode()
    except urllib.error.HTTPError as error:
        return error.code


def test_unread_names_fail_and_known_ones_outlast_the_api_server(tmp_path):
    port = free_port()
    with Api(service("web", "10.96.0.1"), service("db", "None"), external("alias", "db" + S)) as api:
        api.refusals = {SLICES: 403}
        with skydns(tmp_path, api.url, f"-metrics-addr=127.0.0.1:{port}", ready="status 403: not for you") as s:
            until(lambda: result(s, "web" + S) == ["10.96.0.1"])
            assert (result(s, "db" + S), result(s, "alias" + S), page(port, "/health")) == ("SERVFAIL", "SERVFAIL", 503)
            api.refusals = {}
            s.wait_log("following Kubernetes")
            assert result(s, "db" + S) == "NXDOMAIN" and "kubernetes_current 1" in page(port, "/metrics")
            api.refusals = {SERVICES: 503}
            api.end_watch(SERVICES, 500)
            s.wait_log("status 503")
            assert (result(s, "web" + S), page(port, "/health")) == (["10.96.0.1"], "OK\n")
            assert "kubernetes_current 0" in page(port, "/metrics") and "kubernetes_services 3" in page(port, "/metrics")


def test_an_address_is_not_denied_before_kubernetes_is_read(tmp_path):
    with Api() as api, skydns(tmp_path, api.url, "-domain=arpa") as far:
        forward = f"-nameservers=127.0.0.1:{far.port}"
        assert result(far, "-x 10.96.0.1", "PTR") == "NXDOMAIN"
        with skydns(tmp_path, f"http://127.0.0.1:{free_port()}", forward, ready="cannot read Kubernetes") as s:
            assert result(s, "-x 10.96.0.1", "PTR") == result(s, "web" + S) == "SERVFAIL"


def test_the_next_server_is_tried_and_a_new_token_is_read(tmp_path):
    pki, token = Pki(tmp_path), tmp_path / "token"
    cert, key = pki.issue("api", "api")
    token.write_text("first-secret\r\n")
    with Api(service("web", "10.96.0.1"), tls=types.SimpleNamespace(cert=cert, key=key)) as api:
        api.token = "Bearer second-secret"
        with skydns(tmp_path, api.url, f"-kube-token-file={token}", ready="cannot read Kubernetes") as s:
            assert "certificate" in s.log and not api.requests
        with skydns(tmp_path, f"https://127.0.0.1:{free_port()},{api.url}/", f"-kube-ca-cert={pki.ca}", f"-kube-token-file={token}",
                    ready="status 401") as s:
            token.write_text("second-secret\n")
            assert result(s.wait_log("following Kubernetes"), "web" + S) == ["10.96.0.1"] and "-secret" not in s.log


def test_etcd_has_the_rest_of_the_domain(tmp_path):
    with Server() as etcd, Api(service("web", "10.96.0.1"), external("old", "legacy" + D)) as api:
        keys = Keys(etcd.start(), v3=True)
        for name, host in ("legacy" + D, "10.0.0.1"), ("www" + D, "web" + S), ("forged" + S, "10.0.0.2"):
            keys.put(name, {"host": host})
        with skydns(tmp_path, api.url, *keys.flags) as s:
            s.wait_log("following etcd")
            assert [result(s, name) for name in ("old" + S, "www" + D, "forged" + S)] == [
                ["10.0.0.1", f"legacy{D}."], ["10.96.0.1", f"web{S}."], "NXDOMAIN"]
        with skydns(tmp_path, api.url, f"-machines=http://127.0.0.1:{free_port()}") as s:
            assert [result(s, name) for name in ("web" + S, "none" + S, "old" + S, "www" + D)] == [["10.96.0.1"], "NXDOMAIN", "SERVFAIL", "SERVFAIL"]


def test_delv_validates(tmp_path):
    (tmp_path / "anchor").write_text(f'trust-anchors {{ skydns.local. static-key 257 3 15 "{write_key(tmp_path / "K", 15)}"; }};\n')
    with Api(service("web", "10.96.0.1")) as api, skydns(tmp_path, api.url, "-domain=skydns.local", "-dnssec", tmp_path / "K") as s:
        for name, kind, exists in ("_http._tcp.web", "SRV", True), ("web", "AAAA", False), ("a.b.web", "A", False):
            done = subprocess.run(["delv", "@127.0.0.1", "-p", str(s.port), "-a", tmp_path / "anchor", "+root=skydns.local",
                                   name + ".shop.svc.skydns.local", kind], capture_output=True, text=True)
            assert ("; fully validated" if exists else "; negative response, fully validated") in done.stdout, (name, done.stderr)


def test_a_reload_without_etcd_keeps_the_services(tmp_path):
    with Api(service("web", "10.96.0.1")) as api, skydns(tmp_path, api.url, "-stubzones") as s:
        s.process.send_signal(signal.SIGHUP)
        assert result(s, "web" + S) == ["10.96.0.1"]


@pytest.mark.parametrize("flags,message", [
    ("-machines=", "expected at least one endpoint"), ("-kube-token-file=/dev/null", "need -kube-api"), ("-kube-api=127.0.0.1:1", "expected a URL"),
    ("-kube-api=http://127.0.0.1:1 -kube-token-file=/dev/null", "need https"), ("-kube-api=https://127.0.0.1:1 -kube-cert=/dev/null", "or neither"),
    ("-kube-domain=k", "need -kube-api"), ("-kube-api=http://127.0.0.1:1 -kube-domain=.", "kube-domain: the root"),
    ("-kube-api=https://127.0.0.1:1 -kube-token-file=/dev/null", "expected one token"),
    ("-kube-api=https://127.0.0.1:1 -kube-token-file=/nonexistent", "No such file"),
    ("-kube-api=https://127.0.0.1:1 -kube-ca-cert=/nonexistent", "/nonexistent")])
def test_wrong_flags_stop_the_start(tmp_path, flags, message):
    s = Skydns(tmp_path, f"-machines=http://127.0.0.1:{free_port()}", *flags.split())
    assert s.refusal() == 1 and message in s.log


def test_no_connection_is_kept_because_its_certificate_would_end(tmp_path):
    with Api(service("web", "10.96.0.1")) as api, skydns(tmp_path, api.url):
        assert {request.headers.get("connection") for request in api.requests} == {"close"}
