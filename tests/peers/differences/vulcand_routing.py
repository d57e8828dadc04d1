"""Requests through vulcand."""
from differences.row import Difference

ROUTES = [
    Difference('Bytes above 127 in a path are percent-encoded before routing, so `Path("/%C3%A9")` matches however a client sends `/é`. In the '
               'original, `Path("/é")` matches the few clients that do not encode it.', ["literals: /é"], ["route: 404 instead of *"]),
    Difference('A route matches by itself, whatever other routes exist. The original merges patterns into a tree, where one route can change the '
               "priority of two others, or make them test the wrong header field.",
               ["a wildcard in two routes: /u/new", "fields after paths: /a,X-A:1", "fields after paths: /a,X-B:1"], ["route: *"]),
    Difference('`<int:name>` matches at the end of a path, `Header("Host", …)` sees the host, and a request with a whole URL is routed by its path. '
               "The original matches neither of the first two, and can miss the path of such a URL if it has a `%`.",
               ["wildcards: /i/1", "kinds of wildcards: /x/1", "fields: /,@g", "literals: http://h/a%2Fb?c"], ["route: *"]),
    Difference("Regular expressions may use the additions of PCRE2, such as `(?!a)`. The original refuses them, so avoid them while both share a prefix.",
               ['Route PathRegexp("/(?!a)")'], ["accepted: true instead of false"]),
    Difference("Routes ignore the final dot of a host.", ["hosts: /,@a.test."], ["route: * instead of 404"]),
]
FORWARDING = [
    Difference("`X_Forwarded_For` and similar spellings with underscores or dots are dropped, because CGI servers take them for the real fields. The original "
               "passes them on.", ["*: /,X_Forwarded_For:a"], ["seen.0.fields.x_forwarded_for: missing"]),
    Difference("An untrusted client's `Forwarded` is dropped, and a request from a proxy gets `CDN-Loop`.",
               ["*: /,X-Forwarded-*", "*: /,Forwarded:*"], ["seen.0.fields.forwarded: missing", "seen.0.fields.cdn-loop: extra"]),
    Difference("The server gets the ASCII characters of a target as the client sent them. The original drops a `?` without a query, encodes "
               "characters such as `|`, refuses `%zz`, and responds to `OPTIONS *` itself.",
               ["*: /a?", '*: /é|"', "*: /%zz", "*: *,OPTIONS"], ["seen*", "body: *", "status: 200 instead of 400"]),
    Difference("A target with `#` gets 400, because servers disagree on where its path ends. The original sends `%23`.",
               ["*: /a#b"], ["status: 400 instead of 200", "seen: *", "body: *"]),
    Difference("A chunked response with an empty body is passed on. The original turns it into 500 unless the frontend has `Stream`.",
               ["*: response no chunks"], ["status: 200 instead of 500", "body: *"]),
    Difference("A response with a blank before a field's colon, or with both a length and chunks, gives 502, because parsers read it in different "
               "ways. The original passes it on.",
               ["*: response a blank before the colon", "*: response a length and chunks"], ["status: 502 instead of 200", "body: *"]),
    Difference("A WebSocket handshake keeps its key, and has the same `X-Forwarded-*` fields as any request. The original makes a handshake of its "
               "own without `X-Forwarded-For`, and names the server as the forwarded host unless the frontend has `PassHostHeader`.",
               ["*: WebSocket refused"], ["seen.0.fields.sec-websocket-key: *", "seen.0.fields.x-forwarded-for: extra",
                                          "seen.0.fields.x-forwarded-host: *", "seen.0.fields.x-forwarded-port: *"]),
    Difference("Responses are streamed, so one that the server sends in chunks has no `Content-Length`. The original collects it first unless the "
               "frontend has `Stream`. The status line says `HTTP/1.1` to an HTTP/1.0 client too, as nginx's does.",
               ["framing for HTTP/1.0"], ["length: null instead of 1", "version: 11 instead of 10"]),
    Difference("A server whose certificate is not trusted gives 502 and counts as a network error. The original gives 500.",
               ["a server that is not trusted"], ["status: 502 instead of 500"]),
]
FAILOVER = [
    Difference("Without a predicate, a `GET` that fails goes to each other server once, or to the only server twice. The original makes 11 attempts, "
               "which multiplies the load on a failing server.", ["[] GET 502", "[] GET 504", "[] GET none"], ['attempts: "0 0" instead of *']),
    Difference("A request of any method goes to another server if the connection could not be made, because nothing was sent. The original gives "
               "a `POST` 502.", ["one of two dead POST"], ["statuses: [200] instead of [200, 502]"]),
    Difference("`MaxBodyBytes` also holds for a frontend with `Stream`. The original ignores the limit there.",
               ["stream {'MaxBodyBytes': 4} 5 bytes*"], ["status: 413 instead of 200", "attempts: *"]),
    Difference("A negative `MaxBodyBytes` means no limit. The original accepts it, and then responds with 404.",
               ["{'MaxBodyBytes': -1} *"], ["status: 200 instead of 404", "attempts: *"]),
    Difference("A request is not tried again once more of its body has been sent than `MaxMemBodyBytes` keeps. The original keeps the rest on disk, "
               "where this vulcand writes no bodies.", ["5 bytes with 4 in memory"], ['attempts: "5" instead of "5 5"']),
]
MIDDLEWARES = [
    Difference("A request from a proxy gets `CDN-Loop` behind a middleware too.",
               ["*: /,X-Forwarded-*", "a rate behind a proxy, *"], ["seen.0.fields.cdn-loop: extra"]),
    Difference("A rewrite also applies to a request with a whole URL as its target. In the original, a client evades an anchored rewrite that way.",
               ["re* ^http://h/(.*: http://h/a"], ["seen*", "status: 302 instead of 200", "body: *", "fields.location: extra"]),
    Difference("A rewritten URL without a scheme is a path as a whole. The original forwards `b` as `/`, and takes the `g` of `//g/b` for a host.",
               ["rewrite .* to b: /a", "rewrite .* to //g/b: /a"], ["seen.0.line: *"]),
    Difference("A rewrite to a path with a malformed `%` gives 500, and a redirect to it is sent as it is. The original gives 502 for both.",
               ["re* to /%zz: /a"], ["status: * instead of 502", "body: *", "fields.location: extra"]),
    Difference("Only a rewrite's own replacement is a template. The original also executes template actions that a client puts into its URL.",
               ["re*: /a/{{.Request.Method}}"], ["seen.0.line: *", "fields.location: *"]),
    Difference("With `RewriteBody`, a body that is not a valid template gives 500. The original sends the server's status with an empty body.",
               ["body a {{ name }}: /a?b=c"], ["status: 500 instead of 200", "body: *"]),
    Difference("A rate limit with a `Burst` of 0 allows a burst of `Requests`. The original accepts it, and then responds with 404.",
               ["no burst, *"], ["status: * instead of 404", "body: *", "fields.*", "seen: *"]),
    Difference("`request.host` counts a host without its port and in lower case. In the original, each spelling has a limit of its own.",
               ["a rate by host, request 5", "a rate by host, request 6"], ["status: 429 instead of 200", "body: *", "fields.x-retry-in: extra", "seen: *"]),
    Difference("If a server's response trips a circuit breaker, the client gets that response, and there is no further attempt. The original sends "
               "the fallback in place of the next attempt.",
               ["a breaker during failover, request 1"], ["status: 502 instead of 418", "body: *", "fields.content-type: missing"]),
    Difference("A fallback with `PreservePath` keeps the path's encoding. The original decodes it, which can make `Location` invalid.",
               ["a redirect as fallback, True, request 2"], ["fields.location: *"]),
]
REPORTS = [
    Difference("`trace` finds header fields in any letter case, and counts the bytes of a response without `Content-Length`. The original needs "
               "names such as `X-B`, and reports 0 bytes.", ["trace*"], ["request.headers.x-b: extra", "response.body_bytes: 1 instead of 0"]),
]
DIFFERENCES = {"vulcand routes": ROUTES, "vulcand forwarding": FORWARDING, "vulcand failover": FAILOVER, "vulcand middlewares": MIDDLEWARES,
               "vulcand reports": REPORTS}
