"""A Vault for the tools that render its secrets, and a proxy that spoils responses."""
import http.client
import http.server
import json
import os
import subprocess
import threading
import urllib.parse

import pytest

from harness.vault import VaultServer, vault_binary
from harness.wait import PATIENCE_S


@pytest.fixture(scope="module")
def vault():
    """It has the mounts one and two, of these versions of kv, and pki."""
    if not os.access(vault_binary(), os.X_OK):
        pytest.skip(f"no {vault_binary()}")
    with VaultServer() as v:
        v.start().init_and_unseal()
        root = v.client
        for mount, version in ("one", "1"), ("two", "2"):
            root.must(root.write(f"sys/mounts/{mount}", type="kv", options={"version": version}))
        root.must(root.write("sys/mounts/pki", type="pki"))
        root.must(root.write("pki/root/generate/internal", common_name="root", ttl="24h", key_type="ec"))
        root.must(root.write("pki/roles/web", allow_any_name=True, key_type="ec", ttl="1h"))
        root.must(root.write("pki/roles/narrow", allowed_domains="example.com", key_type="ec"))
        yield v


def errors(*texts):
    return json.dumps({"errors": texts}).encode()


# The status and the body that take the place of a response.
FAULTS = {
    "denied": (403, errors("permission denied")), "sealed": (503, errors("Vault is sealed")), "internal": (500, errors("internal error")),
    "limited": (429, errors("rate limit quota exceeded")), "unmounted": (404, errors('no handler for route "one/a". route entry not found.')),
    "html 404": (404, b"<html>Not Found</html>"), "json 404": (404, b'{"message": "no route"}'), "empty 404": (404, b""), "html 403": (403, b"<html>No</html>"),
    "html 200": (200, b"<html>Log in</html>"), "json 200": (200, b'{"login": "required"}'), "empty 200": (200, b""), "no content": (204, b""),
    "redirect to a page": (302, b""), "redirect not followed": (303, b""),
}
CUTS = ["cut", "cut without length"]


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = "html 200" if self.path == "/login" else self.server.fault(self.path)
        status, text, headers = *FAULTS.get(fault, (0, b"")), {"Location": "/login"}
        if not status:
            behind = http.client.HTTPConnection(urllib.parse.urlsplit(self.server.behind).netloc, timeout=PATIENCE_S)
            behind.request(self.command, self.path, body, dict(self.headers))
            response = behind.getresponse()
            status, text, headers = response.status, response.read(), {k: v for k, v in response.getheaders() if k.lower().startswith("x-")}
            behind.close()
        self.send_response(status)
        if fault != "cut without length":
            headers["Content-Length"] = len(text)
        for header in headers.items():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(text[:len(text) // 2] if fault in CUTS else text)
    do_PUT = do_LIST = do_GET

    def log_message(self, *args):
        pass


@pytest.fixture
def proxy(vault):
    """It passes requests on to .behind. Where .fault(target) names one of FAULTS or CUTS, the client gets that."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.behind, server.fault, server.url = vault.url, lambda target: None, f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def without_network():
    """The words before a command that reaches no name server, and has no rights beyond those of a file's owner."""
    words = ["unshare", "--user", "--map-user=1", "--map-group=1", "--net"]
    if subprocess.run([*words, "true"], capture_output=True, timeout=PATIENCE_S).returncode:
        pytest.skip("no user namespaces here")
    return words
