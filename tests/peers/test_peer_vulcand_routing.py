"""What vulcand does with requests, beside the original. Both get the same configuration and have the same servers."""
import contextlib
import gzip
import http.client
import itertools
import json
import re
import socket
import socketserver
import ssl
import threading

import pytest

from compare import Comparison
from harness.pki import Pki
from harness.ports import free_port
from harness.vulcand import Vulcand
from harness.wait import PATIENCE_S, until
from originals import original

# The routes of a row are configured together. A request is a target, after which come a method, a host, or a field.
ROUTES = {
    "literals": (['Path("/a")', 'Path("/a/")', 'Path("/a%2Fb")', 'Path("/a b")', 'Path("/a%20c")', 'Path("/<a")', 'Path("/é")'],
                 "/a /A /a/ /a// //a /a?b /a;b /%61 /a%2Fb /a%2fb /a/b /a%20b /a%20c /x/../a /<a /é /%C3%A9 http://h/a http://h/a%2Fb?c"),
    "wildcards": (['Path("/s/<a>")', 'Path("/t/<string:a>/x")', 'Path("/i/<int:a>")', 'Path("/j/<int:a>/x")', 'Path("/p/<path:a>")',
                   'Path("/v<a>")', 'Path("/e/<a>.json")', 'Path("/q/<path:a>/x")'],
                  "/s /s/ /s/a /s/a/ /s/%2F /t//x /t/a/x /i/ /i/1 /i/1a /i/-1 /j//x /j/12/x /j/a/x /p /p/ /p/a/b /v /v1 /e/a.json /q/a/x"),
    "a literal and a wildcard": (['Path("/u/new")', 'Path("/u/<id>")', 'Path("/u/1")', 'Path("/u/New")'], "/u/new /u/1 /u/New /u/x"),
    "a wildcard in two routes": (['Path("/u/new")', 'Path("/u/<id>")', 'Path("/u/<id>/x")'], "/u/new /u/1 /u/new/x"),
    "an empty wildcard": (['Path("/")', 'Path("/<path:a>")', 'Path("/u/")', 'Path("/u/<id>")', 'Path("/v")', 'Path("/v<n>")'],
                          "/ /x /u/ /u/1 /v /v1"),
    "an empty wildcard after a host": (['Host("h") && Path("/")', 'Host("h") && Path("/<page>")'], "/ /x"),
    "kinds of wildcards": (['Path("/<int:a>")', 'Path("/<name>")', 'Path("/<path:a>")', 'Path("/x/<id>")', 'Path("/x/<int:id>")'],
                           "/1 /a /a/b /x/1 /x/a"),
    "regular expressions": (['PathRegexp("/a.*")', 'PathRegexp("^/b$")', r'PathRegexp(`\.(css|js)$`)', 'PathRegexp("(?i)^/c")',
                             r'PathRegexp(`^/d/\d{2}[[:alpha:]]\z`)', 'PathRegexp("^/e(?P<n>x)?/")'],
                            "/a /x/a /b /b/ /b?x /x.css /x.js?y /C /d/12x /d/1x /e/ /ex/ /"),
    "a catch-all": (['PathRegexp("/.*")', 'Path("/login")', 'PathRegexp("/api/.*")', 'Host("g") && PathRegexp("/.*")'],
                    "/ /login /api/x /,@g"),
    "quotes and blanks": (['Path(`/<a>`)', 'Path("/a")', ' Path("/b/c")', 'PathRegexp("^/b/")', '(Path("/c/d"))', 'Path ("/d/\\x65")'],
                          "/a /b/c /c/d /d/e"),
    "hosts": (['Host("a.test")', 'Host("<x>.a.test")', 'Host("www.a.test")', 'Host("B.test")', 'Host("c.test:81")', 'Host("127.0.0.1")',
               r'HostRegexp(`^D\.`)', 'Host("e.<path:x>")'],
              "/,@a.test /,@A.TEST:81 /,@a.test. /,@x.a.test /,@x.y.a.test /,@www.a.test /,@b.test /,@c.test:81 /,@127.0.0.1:1 /,@d.test "
              "/,@e.f.g /,@[::1]:81 http://a.test/,@b.test"),
    "hosts with paths": (['Host("h")', 'Host("h") && Path("/a")', 'Host("h") && PathRegexp("/b")', 'Host("<x>.h") && Path("/a")',
                          'Path("/c") && Host("h")', 'Host("g") && Path("/a")', 'Host("<x>") && Path("/d")'],
                         "/ /a /b /c /d /a,@x.h /,@x.h /a,@g /c,@g /d,@g /a,@hh"),
    "methods": (['Method("POST") && Path("/a")', 'Method("GET") && Path("/b")', 'MethodRegexp("PUT|DELETE") && Path("/a")',
                 'Method("get") && Path("/c")', 'Path("/d")', 'Method("POST") && Path("/d")', 'Path("/e")', 'Path("/e") && Method("POST")'],
                "/a /a,POST /a,PUT /a,DELETE /b /b,POST /c /d,POST /e /e,POST"),
    "fields": (['Header("X-A", "b")', 'Header("x-b", "t/<sub>")', 'HeaderRegexp("X-C", "^c")', 'Header("Host", "g")',
                'HeaderRegexp("X-D", "^$") && Path("/none")', 'Header("X-E", "<any>") && Path("/any")'],
               "/,X-A:b /,x-a:b /,X-A:B /,X-A:a,X-A:b /,X-A:b,X-A:a /,X-B:t/x /,X-B:t/x/y /,X-C:cd /,@g /none /none,X-D:d /any /any,X-E:e"),
    "fields after paths": (['Path("/a") && Header("X-A", "1")', 'Path("/a") && Header("X-B", "1")', 'Path("/b") && Header("X-A", "<v>")'],
                           "/a /a,X-A:1 /a,X-B:1 /a,X-A:1,X-B:1 /b /b,X-A:2"),
}
EXPRESSIONS = {
    "Route": ['', '/a', 'Path("")', 'Path()', 'Path(1)', "Path('/a')", 'path("/a")', 'Path("/a", "/b")', 'Path("/a",)', 'Path("/a") &&',
              'Path("/a") || Path("/b")', '!Path("/a")', 'Path("/a") &&\nHost("h")', 'Path("/a")\n', 'Path("/<x:a>")', 'Path("/<int:a:b>")',
              'Path("/<>")', r'PathRegexp("\.")', 'PathRegexp("")', 'PathRegexp("(")', 'PathRegexp("*")', 'PathRegexp("/(?!a)")',
              'PathRegexp("/a{,2}")', r'PathRegexp(`[\w-.]`)', r'PathRegexp(`\pL`)', 'Header("A")', 'Header("A", "")', 'TrieRoute("/a")'],
    "FailoverPredicate": ['IsNetworkError', 'IsNetworkError()', '!IsNetworkError()', 'Attempts()', 'Attempts() < 2.5', '2 > Attempts()',
                          'Attempts() != 0x2', 'Attempts() > -1', 'Attempts(1) < 2', 'RequestMethod() != `GET`', 'RequestMethod() < "P"',
                          'RequestMethod() == 1', 'ResponseCode() == "500"', '(ResponseCode() >= 500 || IsNetworkError()) && Attempts() <= 2',
                          'IsNetworkError() == true', 'true', ' '],
    "Condition": ['', 'NetworkErrorRatio() >= .5', 'NetworkErrorRatio() > 1', 'NetworkErrorRatio() == 0.5', 'LatencyAtQuantileMS(50) > 5',
                  'LatencyAtQuantileMS(50.0) > 5', 'LatencyAtQuantileMS(50.0) > 5.0', 'ResponseCodeRatio(500, 600) > 0.5',
                  'ResponseCodeRatio(500, 600, 0, 600) != 0.5 || NetworkErrorRatio() < 0.1', 'Attempts() > 1'],
}

FORWARDED = "X-Forwarded-For:192.0.2.1,X-Forwarded-Proto:https,X-Forwarded-Host:f,X-Forwarded-Port:1,X-Forwarded-Server:s,X-Real-Ip:192.0.2.2"
WEBSOCKET = "Connection:Upgrade,Upgrade:websocket,Sec-Websocket-Version:13,Sec-Websocket-Key:AAAAAAAAAAAAAAAAAAAAAA=="
FRONTENDS = {"default": {}, "trusting": {"TrustForwardHeader": True}, "named": {"PassHostHeader": True, "Hostname": "lb"}, "stream": {"Stream": True}}
REQUESTS = f"""/ /,@h:81 /,@[::1] /,{FORWARDED} /,X-Forwarded-For:a,X-Forwarded-For:b /,X-Forwarded-Proto:https /,Forwarded:for=a /,Via:1.1
/,Connection:X-A,X-A:1,Keep-Alive:5,Proxy-Authorization:a,Proxy-Connection:b /,Te:trailers /,Te:gzip /,Cookie:a=1,Cookie:b=2 /,X-A: /,X_A:1
/,X_Forwarded_For:a /,Authorization:a /,POST /,PUT /,DELETE /,PATCH /,OPTIONS /,PROPFIND /,HEAD /a%2Fb//../c /%7e%41 /a? /a?b=%zz;c&d /a?b?c /a#b
/é|" /%zz http://g/a http://g *,OPTIONS""".split()
# The server sends these bytes, and closes the connection.
RESPONSES = {
    "until the end": b"200 OK\r\n\r\nabc", "empty": b"200 OK\r\nContent-Length: 0\r\n\r\n", "no reason": b"200\r\n\r\na",
    "chunked": b"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n", "no chunks": b"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "204": b"204 No\r\n\r\n", "204 with a length": b"204 No\r\nContent-Length: 0\r\n\r\n", "204 in chunks": b"204 No\r\nTransfer-Encoding: chunked\r\n\r\n",
    "304": b"304 No\r\nEtag: a\r\nContent-Length: 5\r\n\r\n", "599": b"599 X\r\n\r\na", "999": b"999 X\r\n\r\na",
    "redirect": b"301 M\r\nLocation: http://127.0.0.1/a\r\n\r\na", "unasked 100": b"100 C\r\n\r\nHTTP/1.1 200 OK\r\n\r\na",
    "repeated fields": b"200 OK\r\nSet-Cookie: a=1\r\nSet-Cookie: b=2\r\nServer: s\r\nX-A:\r\n\r\na",
    "hop-by-hop fields": b"407 P\r\nConnection: X-A\r\nX-A: 1\r\nKeep-Alive: 5\r\nProxy-Authenticate: a\r\nUpgrade: h2\r\n\r\na",
    "bytes in a field": b"200 OK\r\nX-A: \xe9\t\xff\r\n\r\na", "a blank before the colon": b"200 OK\r\nX-A : 1\r\n\r\na",
    "a length twice": b"200 OK\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\na",
    "a length and chunks": b"200 OK\r\nContent-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
    "a large field": b"200 OK\r\nX-A: " + b"a" * 60000 + b"\r\n\r\na", "cut off": b"200 OK\r\nContent-Length: 9\r\n\r\na",
    "compressed": b"200 OK\r\nContent-Encoding: gzip\r\n\r\n" + gzip.compress(b"a", mtime=0),
}

# Each row has a regular expression, a replacement and requests, and is tried with and without Redirect.
REWRITES = [
    ("/a(.*)", "$1", "/a/b?c /a /a?c /ab /x/a/a /b"), ("/a/(.*)", "$1", "/a/b /a/b/c /a/"), ("/a/(.*)", "/$1", "/a/b%2Fc?d=%20 /a/ /a//b"),
    ("^http://(.*)$", "https://$1", "/a?b /,@h:81 /,X-Forwarded-Proto:https"), ("^http://h/(.*)", "http://g:81/x/$1", "/a /a,@g http://h/a"),
    ("^/a", "/b", "/a"), ("a", "b", "/a/a?a"), ("(.*)", "$1", "/a"), ("", "", "/a"), (".*", "/b", "/a?c"), (".*", "b", "/a"), (".*", "", "/a"),
    (".*", "//g/b", "/a"), ("/a$", "/b?c=d#e", "/a"), ("/a$", "/b c", "/a"), ("/a$", "/%zz", "/a"), (r"\?.*", "", "/a?b"),
    ("/(?P<n>a)(b)?$", "/${n}x/$1x/${1}x/$2/$9/$$/$", "/a /ab"), ("/a$", '/{{.Request.Header.Get "X-A"}}', "/a /a,X-A:b/c?d"),
    ("/a$", "/{{.Request.Method}}/{{.Request.Host}}{{.Request.URL.Path}}", "/a"), ("/a$", "/{{.Nothing}}", "/a"),
    ("/a/(.*)", "/$1", "/a/{{.Request.Method}}"),
]
TEMPLATES = ["plain", '{{.Request.Header.Get "X-A"}}', "{{.Request.Method}} {{.Request.Host}} {{.Request.Proto}} {{.Request.RequestURI}}",
             '{{.Request.URL}} {{.Request.URL.RawQuery}} {{.Request.URL.Query.Get "b"}}', '{{if eq .Request.Method "GET"}}a{{end}}', "a {{ name }}"]
RATE = {"PeriodSeconds": 3600, "Requests": 2, "Burst": 2, "Variable": "client.ip"}
HOURLY = 'X-R:[{"PeriodSeconds":3600;"Requests":%d}]'  # A semicolon stands for a comma.
LATER = {"Type": "response", "Action": {"StatusCode": 418, "ContentType": "text/x", "Body": "later"}}
BREAKER = {"Condition": "ResponseCodeRatio(500, 600, 0, 600) > 0.5", "Fallback": LATER, "CheckPeriod": 1, "FallbackDuration": 3600 * 10**9}
# Each row has middlewares in the order of their priorities, and requests that are sent one after another.
MIDDLEWARES = {
    "a rate": ([("ratelimit", RATE)], "/ / / /,@g"),
    "a burst above the rate": ([("ratelimit", {**RATE, "Requests": 1, "Burst": 3})], "/ / / /"),
    "a burst below the rate": ([("ratelimit", {**RATE, "Requests": 3, "Burst": 1})], "/ /"),
    "no burst": ([("ratelimit", {**RATE, "Burst": 0})], "/ / /"),
    "a rate by host": ([("ratelimit", {**RATE, "Variable": "request.host"})], "/ / / /,@g /,@h:81 /,@H"),
    "a rate by field": ([("ratelimit", {**RATE, "Variable": "request.header.X-A"})], "/ / / /,X-A:1 /,x-a:1 /,X-A:1 /,X-A:2"),
    "a rate behind a proxy": ([("ratelimit", RATE)], "/,X-Forwarded-For:a /,X-Forwarded-For:b /,X-Real-Ip:c"),
    "a rate in a field": ([("ratelimit", {**RATE, "RateVar": "request.header.X-R"})], f"/,{HOURLY % 3} " * 4),
    "a bad rate in a field": ([("ratelimit", {**RATE, "RateVar": "request.header.X-R"})], f"/,X-R:x /,{HOURLY % 0} /,X-R:x"),
    "connections in turn": ([("connlimit", {"Connections": 1, "Variable": "client.ip"})], "/ / /"),
    "no connections": ([("connlimit", {"Connections": 0, "Variable": "client.ip"})], "/"),
    "two rewrites": ([("rewrite", {"Regexp": "/a", "Replacement": "/b"}), ("rewrite", {"Regexp": "/b", "Replacement": "/c"})], "/a /b"),
    "a rate before a redirect": ([("ratelimit", RATE), ("rewrite", {"Regexp": "/a", "Replacement": "/b", "Redirect": True})], "/a /a /a"),
    "a redirect before a rate": ([("rewrite", {"Regexp": "/a", "Replacement": "/b", "Redirect": True}), ("ratelimit", RATE)], "/a /a /a /"),
    "a breaker": ([("cbreaker", BREAKER)], "/ /,Status:500 /,Status:500 / /,POST /,HEAD"),
    "a breaker for network errors": ([("cbreaker", {**BREAKER, "Condition": "NetworkErrorRatio() > 0.5"})],
                                     "/,POST,Status:500 /,POST,Status:502 /,POST,Status:504 /"),
    "a breaker during failover": ([("cbreaker", BREAKER)], "/,Status:502"),
    "a fallback as text": ([("cbreaker", {**BREAKER, "Fallback": json.dumps(LATER)})], "/,Status:500 /"),
    **{f"a redirect as fallback, {keep}": ([("cbreaker", {**BREAKER, "Fallback": {"Type": "redirect", "Action": {
        "URL": "http://g/x", "PreservePath": keep}}})], "/,Status:500 /a%20b?c") for keep in (False, True)},
}
PREDICATES = ["", "IsNetworkError() && Attempts() <= 2", "Attempts() < 1", "ResponseCode() == 503 && Attempts() < 4", "ResponseCode() >= 200",
              'RequestMethod() == "POST" && ResponseCode() != 200 || Attempts() == 1']


class Origin(socketserver.StreamRequestHandler):
    """Records a request, and responds as its fields Status, Response, Template and Hold say."""

    def handle(self):
        line = self.rfile.readline().decode("latin-1").strip()
        fields = http.client.parse_headers(self.rfile)
        body = self.rfile.read(int(fields["Content-Length"] or 0))
        while fields["Transfer-Encoding"] and (chunk := self.rfile.read(int(self.rfile.readline() or b"0", 16) + 2)[:-2]):
            body += chunk
        self.server.seen.append({"line": line, "fields": joined(fields), "bytes": len(body)})
        if fields["Hold"]:
            self.server.released.wait(PATIENCE_S)
        text = fields.get("Template", "ok").encode()
        usual = b"%s X\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % (fields.get("Status", "200").encode(), len(text))
        if fields["Status"] != "none":
            with contextlib.suppress(ConnectionError):
                self.wfile.write(b"HTTP/1.1 " + RESPONSES.get(fields["Response"], usual + text * (not line.startswith("HEAD"))))


def joined(fields, without=()):
    return {name.lower(): "|".join(fields.get_all(name)) for name in fields if name.lower() not in without}


def exchange(port, request, *more_fields, body=b""):
    """Sends a request in the notation of the tables, and returns the response."""
    target, *words = request.split(",")
    method = next((word for word in words if word.isalpha()), "GET")
    host = next((word[1:] for word in words if word[0] == "@"), "h")
    fields = [word.replace(";", ",") for word in words if ":" in word and word[0] != "@"]
    head = [f"{method} {target} HTTP/1.1", f"Host: {host}", "User-Agent: u", "Accept-Encoding: identity", *fields, *more_fields]
    with socket.create_connection(("127.0.0.1", port), PATIENCE_S) as peer:
        peer.sendall("\r\n".join([*head, "", ""]).encode() + body)
        response = http.client.HTTPResponse(peer, method=method)
        try:
            response.begin()
            text = response.read().decode("latin-1")
        except (http.client.HTTPException, ConnectionError):
            return {"status": "broken off"}
    # The framing is each proxy's own choice, and Go guesses the type of a body that has none.
    fields = joined(response.headers, without=("date", "content-length", "transfer-encoding", "connection"))
    if re.match("text/plain|application/x-gzip", fields.get("content-type", "")):
        del fields["content-type"]
    return {"status": response.status, "fields": fields, "body": text}


class Pair:
    """Ours and the original before one server."""

    def __init__(self, proxies, origin):
        self.proxies, self.origin = proxies, origin
        self.url = f"http://127.0.0.1:{origin.server_address[1]}"
        self.numbers, self.frontends = itertools.count(), []

    def configure(self, routes=('PathRegexp(".*")',), settings=None, middlewares=(), urls=None, backend=None):
        """Replaces all frontends. Without settings, each one sends its number as X-Forwarded-Server."""
        old, self.frontends = self.frontends, [f"f{next(self.numbers)}" for _ in routes]
        marker = self.frontends[0]
        for v in self.proxies:
            assert all(v.api("DELETE", f"frontends/{name}")[0] == 200 for name in old)
            for n, (name, route) in enumerate(zip(self.frontends, routes)):
                v.route(name, route, *([self.url] if urls is None else urls), backend=backend,
                        frontend={"Hostname": str(n)} if settings is None else settings)
            for n, (kind, fields) in enumerate(middlewares):
                v.put(f"frontends/{self.frontends[0]}/middlewares", Id=f"m{9 - n}", Priority=n, Type=kind, Middleware=fields)
            # The original applies changes later, but in order. No route of the tables is after this one in byte order.
            v.route("ready", "PathRegexp(`~|^/ready$`)", self.url, frontend={"Hostname": marker})
            until(lambda: exchange(v.port, "/ready")["status"] == 200 and self.origin.seen[-1]["fields"].get("x-forwarded-server") == marker)

    def send(self, request, *fields, body=b""):
        """For ours and for the original: the response, and as "seen" the requests that the server got."""
        results = []
        for v in self.proxies:
            self.origin.seen = []
            results.append({**exchange(v.port, request, *fields, body=body), "seen": self.origin.seen})
        return results

    def count(self, request, *fields, body=b""):
        """The same, reduced to the status and the size of the body in each attempt."""
        return [{"status": r["status"], "attempts": " ".join(str(s["bytes"]) for s in r["seen"])} for r in self.send(request, *fields, body=body)]


@pytest.fixture
def pair():
    with Vulcand(binary=original("PEER_VULCAND")) as theirs, Vulcand() as ours, socketserver.ThreadingTCPServer(("127.0.0.1", 0), Origin) as origin:
        origin.seen, origin.released = [], threading.Event()
        threading.Thread(target=origin.serve_forever, args=(0.02,)).start()
        try:
            yield Pair((ours.start(), theirs.start()), origin)
        finally:
            origin.released.set()
            origin.shutdown()


def test_routes(pair):
    comparison = Comparison("vulcand routes", "0.9")
    for name, (routes, requests) in ROUTES.items():
        pair.configure(routes)
        for request in requests.split():
            comparison.add(f"{name}: {request}", *({"route": routes[int(r["seen"][0]["fields"]["x-forwarded-server"])] if r["seen"] else r["status"]}
                                                   for r in pair.send(request)))
    pair.configure(['Path("/")'])
    frontend = {"Id": "x", "Type": "http", "BackendId": pair.frontends[0], "Route": 'Path("/x")'}
    for field, texts in EXPRESSIONS.items():
        for text in texts:
            path, body = {
                "Route": ("frontends", {"Frontend": {**frontend, field: text}}),
                "FailoverPredicate": ("frontends", {"Frontend": {**frontend, "Settings": {field: text}}}),
                "Condition": ("frontends/x/middlewares", {"Middleware": {"Id": "m", "Type": "cbreaker", "Middleware": {**BREAKER, field: text}}}),
            }[field]
            comparison.add(f"{field} {text}", *({"accepted": v.api("POST", path, body)[0] == 200} for v in pair.proxies))
    comparison.check()


def test_forwarding(pair, tmp_path):
    comparison = Comparison("vulcand forwarding", "0.9")
    for name, settings in FRONTENDS.items():
        # The server closes connections without notice, and a request that the original sends on such a one fails.
        pair.configure(settings=settings, backend={"KeepAlive": {"MaxIdleConnsPerHost": -1}})
        for request in REQUESTS:
            comparison.add(f"{name}: {request}", *pair.send(request))
        for response in RESPONSES:
            comparison.add(f"{name}: response {response}", *pair.send("/,POST", f"Response: {response}"))
        comparison.add(f"{name}: WebSocket refused", *pair.send(f"/,{WEBSOCKET},Status:403"))
    for suffix in "/", "/base?a=b":
        pair.configure(urls=[pair.url.replace("//", "//user:password@") + suffix])
        comparison.add(f"a server's URL with {suffix}", *pair.send("/a?c"))

    def framing(v):
        with socket.create_connection(("127.0.0.1", v.port), PATIENCE_S) as peer:
            peer.sendall(b"GET / HTTP/1.0\r\nHost: h\r\nResponse: chunked\r\n\r\n")
            response = http.client.HTTPResponse(peer)
            response.begin()
            return {"version": response.version, "length": response.length}
    comparison.add("framing for HTTP/1.0", *map(framing, pair.proxies))

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*Pki(tmp_path).issue("a", "a"))
    pair.configure(urls=[pair.url.replace("http:", "https:")])
    pair.origin.get_request = lambda: (context.wrap_socket(pair.origin.socket.accept()[0], server_side=True), None)
    comparison.add("a server that is not trusted", *pair.count("/"))
    comparison.check()


def test_failover_and_limits(pair):
    comparison = Comparison("vulcand failover", "0.9")
    for predicate, stream in itertools.product(PREDICATES, (False, True)):
        pair.configure(settings={"FailoverPredicate": predicate, "Stream": stream})
        # Where the original tries again, the requests have no body, because now and then it sends a later attempt without it.
        body = b"x" if stream else b""
        for method, status in itertools.product(("GET", "POST"), ("200", "500", "502", "503", "504", "none")):
            comparison.add(f"{'stream ' * stream}[{predicate}] {method} {status}", *pair.count(f"/,{method},Status:{status},Content-Length:{len(body)}", body=body))
    dead = f"http://127.0.0.1:{free_port()}"
    for (name, urls), method in itertools.product({"no server": [], "a dead server": [dead], "one of two dead": [dead, pair.url]}.items(), ("GET", "POST")):
        pair.configure(urls=urls)
        comparison.add(f"{name} {method}", *({"statuses": sorted({exchange(v.port, f"/,{method}")["status"] for _ in range(2)})} for v in pair.proxies))
    for limits, stream in itertools.product(({}, {"MaxBodyBytes": 4}, {"MaxBodyBytes": -1}), (False, True)):
        pair.configure(settings={"Limits": limits, "Stream": stream})
        for size in 0, 4, 5:
            case, chunk = f"{'stream ' * stream}{limits} {size}", b"%x\r\n%s\r\n" % (size, b"x" * size) if size else b""
            comparison.add(f"{case} bytes", *pair.count(f"/,POST,Content-Length:{size}", body=b"x" * size))
            comparison.add(f"{case} bytes in chunks", *({"status": r["status"]} for r in pair.send("/,POST,Transfer-Encoding:chunked", body=chunk + b"0\r\n\r\n")))
    pair.configure(settings={"Limits": {"MaxMemBodyBytes": 4}, "FailoverPredicate": "Attempts() < 2"})
    for size in 4, 5:
        comparison.add(f"{size} bytes with 4 in memory", *pair.count(f"/,POST,Content-Length:{size}", body=b"x" * size))
    pair.configure(backend={"Timeouts": {"Read": "50ms"}})
    comparison.add("timeout", *(exchange(v.port, "/,POST,Hold:1") for v in pair.proxies))
    comparison.check()


def test_middlewares(pair):
    comparison = Comparison("vulcand middlewares", "0.9")
    for (regexp, replacement, requests), redirect in itertools.product(REWRITES, (False, True)):
        pair.configure(middlewares=[("rewrite", {"Regexp": regexp, "Replacement": replacement, "Redirect": redirect})])
        for request in requests.split():
            comparison.add(f"{'redirect' if redirect else 'rewrite'} {regexp} to {replacement}: {request}", *pair.send(request))
    pair.configure(middlewares=[("rewrite", {"Regexp": "/a", "Replacement": "/x", "RewriteBody": True})])
    for template, target in itertools.product(TEMPLATES, ("/a?b=c", "/b")):
        comparison.add(f"body {template}: {target}", *({"status": r["status"], "body": r["body"]} for r in pair.send(f"{target},X-A:<1>", f"Template: {template}")))
    for name, (middlewares, requests) in MIDDLEWARES.items():
        pair.configure(middlewares=middlewares)
        for n, request in enumerate(requests.split(), 1):
            comparison.add(f"{name}, request {n}", *pair.send(request))
    comparison.check()


def test_connlimit_trace_and_webhook(pair):
    comparison = Comparison("vulcand reports", "0.9")
    pair.configure(middlewares=[("connlimit", {"Connections": 1, "Variable": "request.header.X-A"})])
    pair.origin.seen = []
    holders = [threading.Thread(target=exchange, args=(v.port, "/,X-A:1,Hold:1")) for v in pair.proxies]
    for holder in holders:
        holder.start()
    until(lambda: len(pair.origin.seen) == 2)
    for request in "/,X-A:1", "/,X-A:2", "/":
        comparison.add(f"connlimit {request}", *pair.send(request))
    pair.origin.released.set()
    for holder in holders:
        holder.join()

    with socket.socket(type=socket.SOCK_DGRAM) as syslog:
        syslog.bind(("127.0.0.1", 0))
        syslog.settimeout(PATIENCE_S)

        def traced(v, request):
            exchange(v.port, request, "Content-Length: 1", body=b"x")
            priority, prefix, text = re.fullmatch(r"<(\d+)>.*?\]: ([^{]*)(.*)", syslog.recv(65536).decode(), re.S).groups()
            record = json.loads(text)
            return {"priority": priority, "prefix": prefix, **record, "response": {**record["response"], "roundtrip": "roundtrip" in record["response"]}}
        for query in "", "?f=MAIL&sev=INFO&prefix=p":
            pair.configure(middlewares=[("trace", {"Addr": f"syslog://127.0.0.1:{syslog.getsockname()[1]}{query}", "ReqHeaders": ["X-A", "x-b"],
                                                   "RespHeaders": ["Set-Cookie"]})])
            for request in "/a%2F?b&c,POST", "/,X-A:1,X-A:2,X-B:3,Status:404", "/,Response:repeated fields":
                comparison.add(f"trace{query} {request}", *(traced(v, request) for v in pair.proxies))

    def called(v):
        pair.origin.seen = []
        exchange(v.port, "/,Status:500")
        until(lambda: len(pair.origin.seen) == 2)
        return {**pair.origin.seen[1], "fields": {k: v for k, v in pair.origin.seen[1]["fields"].items() if k in ("content-type", "x-a")}}
    for action in {"Method": "GET"}, {"Method": "POST", "Form": {"a": ["b c", "d"]}}, {"Method": "PUT", "Body": "YQ==", "Headers": {"X-A": ["1", "2"]}}:
        pair.configure(middlewares=[("cbreaker", {**BREAKER, "OnTripped": {"Type": "webhook", "Action": {"URL": pair.url + "/hook?a", **action}}})])
        comparison.add(f"webhook {action}", *map(called, pair.proxies))
    comparison.check()
