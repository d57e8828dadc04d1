"""What auth methods ask outside: GitHub's API and an issuer of tokens, as small servers here."""
import base64
import http.server
import json
import ssl
import subprocess
import threading
import urllib.parse


class Stub:
    """A server on loopback. answer(path, query, headers) gives (status, body), and also gets the data of a POST or PUT; requests are kept."""

    def __init__(self, answer, cert=None, key=None):
        self.requests = []
        stub = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"])).decode()
                self.do_GET(dict(urllib.parse.parse_qsl(body)) if "form" in self.headers["Content-Type"] else json.loads(body))

            def do_PUT(self):
                self.do_GET(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

            def do_GET(self, *posted):
                url = urllib.parse.urlsplit(self.path)
                stub.requests.append(self.path)
                status, body, *more = answer(url.path, urllib.parse.parse_qs(url.query), self.headers, *posted)
                data = body if isinstance(body, bytes) else json.dumps(body).encode()
                self.send_response(status)
                if status in (301, 302):
                    self.send_header("Location", data.decode())
                for name, value in more:
                    self.send_header(name, value)
                self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

            def log_message(self, *args):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        scheme = "http"
        if cert:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(cert, key)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
            scheme = "https"
        self.url = f"{scheme}://127.0.0.1:{self.server.server_port}"
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *exc):
        self.server.shutdown()
        self.server.server_close()
        self.thread.join()


ACME = {"id": 7, "login": "acme"}
OTHER = {"id": 8, "login": "other"}


class GitHub:
    """Accounts by token: {"login", "orgs", "teams"}; lists come in pages as GitHub's do, of page_max at most."""

    def __init__(self):
        self.page_max, self.says_next = 100, True
        self.accounts = {}
        self.agents = set()

    def team(self, name, slug=None, org=ACME):
        return {"name": name, "slug": slug or name.lower(), "organization": org}

    def __call__(self, path, query, headers):
        self.agents.add(headers.get("User-Agent"))
        if path == "/orgs/acme":
            return 200, ACME
        account = self.accounts.get((headers.get("Authorization") or "").removeprefix("Bearer "))
        if not account:
            return 401, {"message": "Bad credentials"}
        if path == "/user":
            return 200, {"login": account["login"], "id": 1}
        lists = {"/user/orgs": account["orgs"], "/user/teams": account["teams"]}
        if path not in lists:
            return 404, {"message": "Not Found"}
        size, page = min(int(query["per_page"][0]), self.page_max), int(query.get("page", [1])[0])
        more = [("Link", f'<https://api.example.com{path}?per_page={size}&page={page + 1}>; rel="next", '
                         f'<https://api.example.com{path}?page=99>; rel="last"')]
        return 200, lists[path][(page - 1) * size:page * size], *(more if self.says_next and page * size < len(lists[path]) else [])


def b64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class SigningKey:
    """An RSA key of openssl's, its JWK, and tokens signed with it."""

    def __init__(self, directory, kid):
        self.kid, self.path = kid, directory / f"{kid}.key"
        self._openssl("genrsa", "-out", str(self.path), "2048")
        modulus = self._openssl("rsa", "-in", str(self.path), "-noout", "-modulus")
        n = bytes.fromhex(modulus.decode().strip().split("=")[1])
        self.jwk = {"kty": "RSA", "use": "sig", "kid": kid, "n": b64url(n), "e": "AQAB"}
        self.pem = self._openssl("rsa", "-in", str(self.path), "-pubout").decode()

    @staticmethod
    def _openssl(*words, text=None):
        return subprocess.run(["openssl", *words], input=text, check=True,
                              capture_output=True).stdout

    def token(self, claims, **header):
        head = {"alg": "RS256", "typ": "JWT", "kid": self.kid, **header}
        text = f"{b64url(json.dumps(head).encode())}.{b64url(json.dumps(claims).encode())}"
        signature = self._openssl("dgst", "-sha256", "-sign", str(self.path), text=text.encode())
        return f"{text}.{b64url(signature)}"


class Issuer:
    """Discovery and a key set that can be changed."""

    def __init__(self):
        self.url, self.keys = None, []

    def __call__(self, path, query, headers):
        if path == "/.well-known/openid-configuration":
            return 200, {"issuer": self.url, "jwks_uri": self.url + "/keys"}
        if path == "/keys" and self.keys is not None:
            return 200, {"keys": [k.jwk for k in self.keys]}
        if path == "/moved":
            return 302, b"/keys"
        if path == "/elsewhere":
            return 302, b"file:///etc/passwd"
        if path == "/endless":
            return 200, b" " * (2 << 20)
        return 404, {}
