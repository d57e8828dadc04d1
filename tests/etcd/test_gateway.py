"""The API as JSON over HTTP: beside upstream's answers, as known clients call it, and with bad input."""
import base64
import hashlib
import json
import re
import socket
import subprocess

import pytest

from harness.api import ROOT, op_put
from harness.cluster import Cluster, eventually
from harness.gateway import TIMEOUT_S, Call, WebSocket, b64, call, post
from harness.h2raw import DATA, END_HEADERS, END_STREAM, HEADERS, PING, Peer, frame, hpack
from harness.marks import needs_ours, needs_peer
from harness.server import Server, peer_binary
from test_auth import guard, password_of

pytestmark = needs_ours
A, B, ALL = b64("a"), b64("b"), b64("\0")


def metric(server, name):
    text = post(server, "/metrics", method="GET")[1].decode()
    return float(re.search("^" + re.escape(name) + r" (\S+)$", text, re.M)[1])


def ended(server, service, method, code):
    return metric(server, f'grpc_server_handled_total{{grpc_code="{code}",grpc_method="{method}",grpc_service="{service}",'
                          f'grpc_type="{"bidi_stream" if method == "Watch" else "unary"}"}}')


def curl(url, *args):
    return subprocess.run(["curl", "-sS", "-m", str(TIMEOUT_S), *args, url], check=True, capture_output=True).stdout


# ---- beside upstream --------------------------------------------------------------------------------

LEADER = {"name": A, "key": b64("a/7"), "rev": "9", "lease": 7}
SAME = [
    ("/v3/kv/put", {"key": A, "value": b64(bytes(range(256)))}),
    ("/v3/kv/range", {"key": "YWFh\nYWFh"}),
    ("/v3beta/kv/put", {"key": A, "value": B, "prev_kv": True, "unknown": [{}]}),
    ("/v3/lease/grant", {"ID": 7, "TTL": "600"}),
    ("/v3/kv/put", {"key": B, "lease": "7", "value": None}),
    ("/v3/kv/range", {"key": ALL, "rangeEnd": ALL, "sort_order": "DESCEND", "sort_target": 3}),
    ("/v3/kv/range", {"key": ALL, "range_end": ALL, "limit": 1, "keys_only": True}),
    ("/v3/kv/range", {"key": A, "revision": "2"}),
    ("/v3/kv/range", {"key": b64("none")}),
    ("/v3/kv/txn", {"compare": [{"key": b64("c"), "target": "CREATE", "create_revision": 0}],
                    "success": [{"request_put": {"key": b64("c")}}, {"request_txn": {"success": [{"request_range": {"key": A}}]}}]}),
    ("/v3/kv/txn", {"compare": [{"key": A, "target": "VALUE", "result": "NOT_EQUAL", "value": B}],
                    "failure": [{"request_range": {"key": B}}]}),
    ("/v3/kv/deleterange", {"key": b64("c"), "prev_kv": True}),
    ("/v3/lease/keepalive", {"ID": 7}),
    ("/v3/lease/keepalive", {"ID": 8}),
    ("/v3/lease/timetolive", {"ID": 8}),
    ("/v3/kv/lease/leases", b""),
    ("/v3/lock/lock", {"name": B, "lease": 7}),
    ("/v3/lock/unlock", {"key": b64("b/7")}),
    ("/v3/election/campaign", {"name": A, "lease": 7, "value": A}),
    ("/v3/election/proclaim", {"leader": LEADER, "value": B}),
    ("/v3/election/leader", {"name": A}),
    ("/v3/election/resign", {"leader": LEADER}),
    ("/v3/kv/compaction", {"revision": 3}),
    ("/v3/maintenance/defragment", {}),
    ("/v3/election/leader", {"name": A}),
    ("/v3/kv/range", {"key": A, "revision": 2}),
    ("/v3/kv/range", {"key": A, "revision": 99}),
    ("/v3/kv/put", {}),
    ("/v3/kv/put", {"key": A, "lease": 8}),
    ("/v3/kv/put", {"key": A, "value": b64(bytes(1_600_000))}),
    ("/v3/kv/lease/revoke", {"ID": 7}),
    ("/v3/lease/revoke", {"ID": 7}),
    ("/v3/cluster/member/remove", {"ID": "18446744073709551615"}),
]


def comparable(answer):
    """Without what tells one server from another, and "error", which some versions leave out."""
    if isinstance(answer, dict):
        return {k: comparable(v) for k, v in answer.items() if k not in ("cluster_id", "member_id", "raft_term", "error")}
    return [comparable(v) for v in answer] if isinstance(answer, (list, tuple)) else answer


@needs_peer
def test_answers_are_those_of_upstream(new_server):
    both = [new_server().start(), new_server(binary=peer_binary(), args=["--heartbeat-interval=10", "--election-timeout=100"]).start()]
    for path, body in SAME:
        ours, theirs = (comparable(post(s, path, body)) for s in both)
        assert ours == theirs, (path, str(body)[:200])
    seen = []
    for s in both:
        with Call(s, "/v3/watch", {"create_request": {"key": b64("c"), "start_revision": 4, "prev_kv": True}}) as w, \
                WebSocket(s, "/v3/watch") as ws:
            ws.send(create_request={"key": A, "start_revision": 1})
            seen.append(comparable([w.line(), w.line(), ws.recv(), ws.recv()]))
    assert seen[0] == seen[1]


def test_every_route_leads_to_a_method(fresh):
    routes = re.findall(r'\{"(/[^"]+)",\s+"/\w+\.', (ROOT / "src/etcd/api/routes.c").read_text())
    assert len(routes) > 40
    for path in routes:
        if not re.match("/(auth|watch|election/observe|maintenance/snapshot)", path):
            status, answer = post(fresh, "/v3" + path, {"ID": 1, "name": b64(path)})
            assert status == 200 or answer["code"] not in (12, 13) and answer["message"] != "Not Found", (path, answer)
    assert call(fresh, "/auth/status")["authRevision"] == "1"


# ---- as clients call it -----------------------------------------------------------------------------

def test_as_patroni_calls_it_at_a_follower():
    with Cluster(2) as c:
        s = c.start().followers()[0]
        assert sorted(m["clientURLs"][0] for m in call(s, "/cluster/member/list")["members"]) == sorted(m.url for m in c.members)
        lease = call(s, "/lease/grant", TTL=600)["ID"]
        assert call(s, "/lease/keepalive", ID=lease)["result"]["TTL"] == "600"
        key, folder = b64("/service/db/leader"), {"key": b64("/service/db/"), "range_end": b64("/service/db0")}
        revision = int(call(s, "/kv/range", **folder, serializable=True)["header"]["revision"])
        with Call(s, "/v3/watch", {"create_request": {**folder, "start_revision": revision + 1, "filters": []}}) as w:
            assert w.line()["result"]["created"] and w.answer.chunked
            take = {"compare": [{"key": key, "target": "CREATE", "create_revision": "0"}],
                    "success": [{"request_put": {"key": key, "value": A, "lease": lease}}]}
            assert call(s, "/kv/txn", **take)["succeeded"]
            assert "succeeded" not in call(s, "/kv/txn", **take)
            assert w.line()["result"]["events"][0]["kv"]["lease"] == lease
            assert call(s, "/lease/timetolive", ID=lease, keys=True)["keys"] == [key]
            call(s, "/lease/revoke", ID=lease)
            assert w.line()["result"]["events"][0]["type"] == "DELETE"


def test_as_apisix_calls_it(shared):
    """It reads a watch chunk by chunk, so a line must be one chunk, also a long one."""
    assert post(shared, "/version", method="GET")[1]["etcdcluster"].startswith("3.")
    assert post(shared, "/health", method="GET")[1]["health"] == "true"
    folder = {"key": b64("/apisix/routes/"), "range_end": b64("/apisix/routes0")}
    call(shared, "/kv/put", key=folder["key"], value=b64("init_dir"), lease=0, prev_kv=True, ignore_value=False)
    assert call(shared, "/kv/range", **folder, limit=0, revision=0, sort_order="NONE", sort_target="KEY")["count"] == "1"
    with Call(shared, "/v3/watch", {"create_request": {**folder, "progress_notify": True, "fragment": False}}) as w:
        def chunk():
            return json.loads(w.answer.fp.read(int(w.answer.fp.readline(), 16) + 2))["result"]
        assert chunk()["created"]
        call(shared, "/kv/put", key=b64("/apisix/routes/1"), value=b64(bytes(300_000)))
        if set(result := chunk()) == {"header"}:  # A progress notification may come first.
            result = chunk()
        assert result["events"][0]["kv"]["value"] == b64(bytes(300_000))


def test_text_instead_of_base64(shared):
    url = shared.url + "/v3/kv/%s?encoding=text"
    curl(url % "put", "-d", '{"key": "text/é", "value": "two\\nlines"}')
    curl(url % "put", "-d", '{"key": "text/raw", "value": {"base64": "/wA="}}')
    assert [kv.value for kv in shared.api.Range(key=b"text/", range_end=b"text0").kvs] == [b"\xff\0", b"two\nlines"]
    kvs = json.loads(curl(url % "range", "-d", '{"key": "text/", "range_end": "text0"}'))["kvs"]
    assert [(kv["key"], kv["value"]) for kv in kvs] == [("text/raw", {"base64": "/wA="}), ("text/é", "two\nlines")]


def test_pipelined_requests_run_in_order(shared):
    def request(path, more="", **fields):
        body = json.dumps(fields)
        return f"POST /v3/kv/{path}?encoding=text HTTP/1.1\r\nHost: x\r\n{more}Content-Length: {len(body)}\r\n\r\n{body}"
    text = "".join(request("put", key="pipe", value=str(i)) + request("range", key="pipe") for i in range(20))
    with socket.create_connection((shared.host, shared.port), TIMEOUT_S) as s:
        s.sendall((text + request("put", "Connection: close\r\n")).encode())
        assert re.findall(rb'"value":"(\d+)"', s.makefile("rb").read()) == [b"%d" % i for i in range(20)]


# ---- streams ----------------------------------------------------------------------------------------

def test_a_body_may_hold_several_requests(shared):
    with Call(shared, "/v3/watch?encoding=text", b'{"create_request":{"key":"one"}}\n{"create_request":{"key":"two"}}') as w:
        assert [w.line()["result"].get("watch_id") for _ in range(2)] == [None, "1"]
        shared.api.Put(key=b"two", value=b"2")
        assert w.line()["result"]["events"][0]["kv"]["value"] == "2"


def test_observe(shared):
    leader = call(shared, "/election/campaign", name=b64("observed"), value=A)["leader"]
    with Call(shared, "/v3/election/observe", {"name": b64("observed")}) as o:
        assert o.line()["result"]["kv"]["value"] == A
        call(shared, "/election/proclaim", leader=leader, value=B)
        assert o.line()["result"]["kv"]["value"] == B


@pytest.mark.parametrize("headers", [{}, {"Connection": "close"}])
def test_calls_go_with_their_clients(shared, headers):
    watch, lock = ("etcdserverpb.Watch", "Watch", "Canceled"), ("v3lockpb.Lock", "Lock", "Canceled")
    name = f"held{len(headers)}"
    before = ended(shared, *watch), ended(shared, *lock)
    call(shared, "/lock/lock", name=b64(name), lease=call(shared, "/lease/grant", TTL=600)["ID"])
    with Call(shared, "/v3/watch", {"create_request": {"key": b64("quiet")}}, headers) as w, \
            Call(shared, "/v3/lock/lock", {"name": b64(name)}, headers):
        assert w.line()["result"]["created"]
        eventually(lambda: shared.api.Range(key=f"{name}/".encode(), range_end=f"{name}0".encode()).count == 2)
    eventually(lambda: ended(shared, *watch) > before[0] and ended(shared, *lock) > before[1])


def test_a_stop_is_the_last_line_of_a_stream(fresh):
    with Call(fresh, "/v3/watch", {"create_request": {"key": A}}) as w:
        assert w.line()["result"]["created"]
        assert fresh.stop() == 0
        assert w.line() == {"error": {"code": 14, "grpc_code": 14, "http_code": 503, "http_status": "Service Unavailable",
                                      "message": "etcdserver: server stopped"}}
        assert w.line() is None


def test_a_websocket_goes_both_ways(shared):
    with WebSocket(shared, "/v3/watch?encoding=text") as ws:
        ws.send_frame(ws.TEXT, b'{"create_request":', last=False)
        ws.send_frame(ws.PING, b"here?")
        ws.send_frame(0, b'{"key":"socket","watch_id":5,"prev_kv":true}}')
        assert ws.message() == (ws.PONG, b"here?")
        assert ws.recv()["result"]["created"]
        for _ in range(2):  # the second is long enough for fragments
            shared.api.Put(key=b"socket", value="é".encode() * 50_000)
            assert ws.recv()["result"]["events"][0]["kv"]["value"] == "é" * 50_000
        ws.send(cancel_request={"watch_id": 5})
        assert ws.recv()["result"]["canceled"]
        ws.send_frame(ws.CLOSE, b"")
        assert ws.closed_with() == 1000 and ws.file.read() == b""
    with WebSocket(shared, "/v3/kv/put") as ws:
        ws.send(key=A, value=b64(bytes(100_000)))
        assert "revision" in ws.recv()["header"] and ws.closed_with() == 1000


def test_a_websocket_that_breaks_the_rules_is_closed(shared):
    with WebSocket(shared, "/v3/watch") as ws:
        ws.send_frame(ws.TEXT, b"{")
        assert ws.recv()["error"]["code"] == 3 and ws.closed_with() == 1000
    for frame, status in ((b"\x81\x02{}", 1002), (b"\x81\xff" + (1 << 40).to_bytes(8, "big") + bytes(4), 1009)):
        with WebSocket(shared, "/v3/watch") as ws:
            ws.sock.sendall(frame)
            assert ws.closed_with() == status


# ---- much data --------------------------------------------------------------------------------------

VALUE, COUNT = bytes(range(250)) * 40, 800  # more than sockets hold
EVERYTHING = {"key": ALL, "range_end": ALL}


@pytest.fixture(scope="module")
def filled():
    with Server() as s:
        s.start()
        for first in range(0, COUNT, 100):
            s.api.txn(then=[op_put(b"%04d" % i, VALUE) for i in range(first, first + 100)])
        yield s


@pytest.mark.parametrize("version", ["--http1.0", "--http1.1", "--http2-prior-knowledge"])
def test_large_answers_come_whole(filled, version):
    kvs = json.loads(curl(filled.url + "/v3/kv/range", version, "-d", json.dumps(EVERYTHING)))["kvs"]
    assert [kv["value"] for kv in kvs] == [b64(VALUE)] * COUNT


@pytest.mark.parametrize("version", ["--http1.1", "--http2-prior-knowledge"])
def test_snapshot(filled, version):
    lines = curl(filled.url + "/v3/maintenance/snapshot", version, "-d", "").splitlines()
    file = b"".join(base64.b64decode(json.loads(line)["result"]["blob"]) for line in lines)
    assert len(file) > COUNT * len(VALUE) and hashlib.sha256(file[:-32]).digest() == file[-32:]


def test_a_slow_reader_holds_up_nobody_and_misses_nothing(filled):
    with Call(filled, "/v3/kv/range", EVERYTHING) as r, \
            Call(filled, "/v3/watch", {"create_request": {**EVERYTHING, "start_revision": 1}}) as w:
        assert r.answer.status == w.answer.status == 200
        assert call(filled, "/kv/range", key=b64("0007"))["count"] == "1"
        keys = []
        while len(keys) < COUNT:
            keys += [e["kv"]["key"] for e in w.line()["result"].get("events", [])]
        assert keys == [b64("%04d" % i) for i in range(COUNT)]
        assert len(json.load(r.answer)["kvs"]) == COUNT


def test_who_reads_no_answers_gets_few_made(filled):
    started = 'grpc_server_started_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
    head = hpack((b":method", b"POST"), (b":scheme", b"http"), (b":path", b"/v3/kv/range"), (b":authority", b"x"))
    body = json.dumps({"key": b64("0000"), "range_end": b64("0015")}).encode()
    before = metric(filled, started)
    with Peer(filled) as p:
        p.send(b"".join(frame(HEADERS, END_HEADERS, i, head) + frame(DATA, END_STREAM, i, body) for i in range(1, 400, 2)) +
               frame(PING, 0, 0, bytes(8)))
        assert any(f[0] == PING for f in p.frames(timeout=TIMEOUT_S))
        assert 0 < metric(filled, started) - before < 40


def test_many_large_answers_on_one_connection_with_tls(new_server, tmp_path):
    """More than are made at a time: the others wait for their turn."""
    s = new_server(scheme="https", args=["--auto-tls"]).start()
    body = json.dumps({"key": A, "value": b64(bytes(100_000))})
    (tmp_path / "body").write_text(body)
    curl(s.url + "/v3/kv/put", "-k", "--http1.1", "-d", f"@{tmp_path}/body")
    for version in ("--http1.1", "--http2"):
        curl(s.url + "/v3/kv/range?n=[1-24]", "-k", version, "--parallel", "-d", json.dumps({"key": A}), "-o", f"{tmp_path}/#1")
        for n in range(1, 25):
            assert json.loads((tmp_path / str(n)).read_text())["kvs"][0]["value"] == b64(bytes(100_000))


# ---- refusals ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("path,body,status,code,words", [
    ("/v3/kv/put", b"key=a", 400, 3, "line 1, column 1: expected an object"),
    ("/v3/kv/put", b'{"key":"YQ=="', 400, 3, "the text ends"),
    ("/v3/kv/put", b'{"key":"YQ=="}{"key":"Yg=="}', 400, 3, "text follows"),
    ("/v3/kv/put", b'{"key":"not base64"}', 400, 3, 'expected base64 for "key"'),
    ("/v3/kv/put?encoding=text", b'{"key":"\xff"}', 400, 3, "UTF-8"),
    ("/v3/kv/put?encoding=text", b'{"key":"\\ud800"}', 400, 3, "both halves"),
    ("/v3/kv/put?encoding=%", b"", 400, 3, "base64 or text"),
    ("/v3/kv/put?encoding=text", b'{"key":"%s"}' % (b"k" * 2_200_000), 429, 8, "larger than max"),
    ("/v3/kv/txn", b'{"success":[{"request_txn":' * 10_000, 400, 3, "nested too deeply"),
    ("/v3/kv/txn", b'{"x":[' + b"0," * 1_000_000 + b"0]}", 400, 3, "too large"),
    ("/v3/watch", b"{}" * 1001, 400, 3, "text follows request 1000"),
    ("/v3/kv/get", b"", 404, 5, "Not Found"),
    ("/v3/", b"", 404, 5, "Not Found"),
], ids=lambda v: v if isinstance(v, str) else "")
def test_bad_input(shared, path, body, status, code, words):
    got, answer = post(shared, path, body)
    assert (got, answer["code"]) == (status, code) and words in answer["message"] and answer["error"] == answer["message"]


def test_only_post_calls(shared):
    assert post(shared, "/v3/kv/range", method="GET")[0] == 405


def test_who_may_call(new_server):
    http, metrics = (Server() for _ in range(2))  # for their addresses
    s = new_server(args=["--cors=http://good.example", "--host-whitelist=127.0.0.1", "--listen-client-http-urls", http.url,
                         "--listen-metrics-urls", metrics.url])
    with http, metrics:
        s.start()
        for method in ("OPTIONS", "POST"):
            with Call(http, "/v3/kv/put", {"key": A}, {"Origin": "http://good.example"}, method) as c:
                assert (c.answer.status, c.answer.getheader("Access-Control-Allow-Origin")) == (200, "http://good.example")
        assert post(s, "/v3/kv/put", {"key": B}, headers={"Origin": "http://other.example"})[0] == 403
        assert post(s, "/v3/kv/put", {"key": B}, headers={"Host": "other.example"})[0] == 421
        assert post(metrics, "/v3/kv/put", {"key": B})[0] == 404
        assert [kv["key"] for kv in call(s, "/kv/range", **EVERYTHING)["kvs"]] == [A]


def test_it_can_be_turned_off(new_server):
    assert post(new_server(args=["--enable-grpc-gateway=false"]).start(), "/v3/kv/range", {"key": A})[0] == 404


@pytest.mark.parametrize("args,env,foreign", [([], {}, 403), ([], {"ETCD_CORS": ""}, 403), (["--cors="], {}, 403), (["--cors=*"], {}, 200)])
def test_web_pages_call_only_where_somebody_has_asked_for_it(new_server, args, env, foreign):
    s = new_server(args=args, env=env).start()
    for origin, status in [("http://other.example", foreign), ("null", foreign), (s.url + ".example", foreign)]:
        assert post(s, "/v3/kv/put", {"key": A}, headers={"Origin": origin})[0] == status, origin
    assert args or post(s, "/v3/kv/put", {"key": A}, headers={"Origin": s.url})[0] == 200


def test_users_and_roles(new_server):
    s = new_server(args=["--bcrypt-cost=4"]).start()
    for name in ("root", "reader"):
        call(s, "/auth/user/add", name=name, password="secret")
        call(s, "/auth/role/add", name=name)
        call(s, "/auth/user/grant", user=name, role=name)
    call(s, "/auth/role/grant", name="reader", perm={"permType": "READ", "key": A})
    assert call(s, "/auth/role/get", role="reader")["perm"] == [{"key": A}]
    assert call(s, "/auth/user/list")["users"] == ["reader", "root"]
    call(s, "/auth/enable")
    reader = {"Authorization": call(s, "/auth/authenticate", name="reader", password="secret")["token"]}
    for path, headers, status in (("range", reader, 200), ("put", reader, 403), ("range", {}, 400),
                                  ("range", {"Authorization": "wrong.1"}, 401)):
        assert post(s, "/v3/kv/" + path, {"key": A}, headers=headers)[0] == status
    for key, allowed in ((A, True), (B, False)):
        with Call(s, "/v3/watch", {"create_request": {"key": key}}, reader) as w:
            assert ("canceled" not in w.line()["result"]) == allowed


def test_as_patroni_and_apisix_begin_with_users(new_server):
    """Patroni asks for the members before it logs in, also after an outage, and adds a field of its own to each request.
    APISIX looks for the word "error" in the answers to its first puts, which have no Content-Type."""
    s = new_server(args=["--bcrypt-cost=4"]).start()
    guard(s)
    versions = post(s, "/version", method="GET")[1]
    assert all(re.fullmatch(r"3\.\d+\.\d+", versions[which]) for which in ("etcdserver", "etcdcluster"))
    for headers in {}, {"authorization": "ended.1"}:
        assert post(s, "/v3/cluster/member/list", {}, headers=headers)[1]["members"] == [{"clientURLs": [s.url]}]
    token = {"authorization": call(s, "/auth/authenticate", name="ann", password=password_of("ann"), retry=None)["token"]}
    assert post(s, "/v3/cluster/member/list", {}, headers=token)[1]["members"][0]["name"] == s.name
    status, answer = post(s, "/v3/kv/put", {"key": b64("in/"), "value": b64("init_dir"), "retry": None}, headers=token)
    assert status == 200 and "error" not in json.dumps(answer)
    status, answer = post(s, "/v3/kv/range", {"key": b64("in/")}, headers={"authorization": "ended.1"})
    assert (answer["code"], answer["error"]) == (16, "etcdserver: invalid auth token")  # by which Patroni logs in again
