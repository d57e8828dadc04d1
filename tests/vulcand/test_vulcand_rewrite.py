"""Bodies of responses that the rewrite middleware executes as templates."""
from harness.vulcand import new_vulcand
from vulcand_wire import raw_server, read_head

__all__ = ["new_vulcand", "raw_server"]

TEMPLATE = b'{{index .Request.Header "X-A" 0}} {{.Request.FormValue "q"}} {{.Request.ContentLength}}'
LARGE = b"x" * ((4 << 20) + 1)
# For each path: the rest of the server's response, and the status and body that the client gets.
CASES = {
    "/length": (b"Content-Length: %d\r\n\r\n%s" % (len(TEMPLATE), TEMPLATE), 200, b"a b 0"),
    "/chunks": (b"Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(TEMPLATE) - 1, TEMPLATE[1:]), 200, b"a b 0"),
    "/close": (b"\r\n" + TEMPLATE, 200, b"a b 0"),
    "/empty": (b"Content-Length: 0\r\n\r\n", 200, b""),
    "/malformed": (b"\r\n{{", 500, b"Internal Server Error"),
    "/cut": (b"Content-Length: 9\r\n\r\nx", 502, b"Bad Gateway"),
    "/large": (b"\r\n" + LARGE, 502, b"Bad Gateway"),
    "/unmatched": (b"\r\n" + TEMPLATE, 200, TEMPLATE),
}


def test_a_rewritten_body_gets_its_new_length(new_vulcand, raw_server):
    encodings = {}

    def serve(peer):
        head = read_head(peer)
        path = head.split()[1].decode().partition("?")[0]
        encodings[path] = b"gzip" in head
        peer.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\n" + CASES[path][0])
    v = new_vulcand()
    v.route("a", 'PathRegexp("/")', raw_server(serve))
    v.put("frontends/a/middlewares", Id="r", Type="rewrite", Middleware={"Regexp": r"\?(q=.)", "Replacement": "?$1", "RewriteBody": True})
    for path, (_, status, body) in CASES.items():
        response = v.get(path if path == "/unmatched" else path + "?q=b", headers={"x-a": "a", "Accept-Encoding": "gzip"})
        assert (response.status, response.body) == (status, body), path
        assert response.headers["Content-Length"] == (None if path == "/unmatched" else str(len(body))), path
    # A compressed body could not be executed.
    assert [path for path, is_offered in encodings.items() if is_offered] == ["/unmatched"]
