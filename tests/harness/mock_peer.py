"""An HTTP server at the peer port of a member that is down."""
import contextlib
import http.server
import threading


@contextlib.contextmanager
def mock_peer(member, respond):
    """respond(path, body) gives the status and the text of each response."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, text = respond(self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))))
            self.send_response(status)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text.encode())

        do_POST = do_GET

        def log_message(self, *args):
            pass

    with http.server.ThreadingHTTPServer((member.host, member.peer_port), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
