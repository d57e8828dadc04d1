"""A vulcand on etcd or in memory, its vctl, and small servers to put behind it."""
import collections
import contextlib
import http.client
import http.server
import json
import pathlib
import re
import subprocess
import threading

import pytest

from harness.ports import free_ports
from harness.process import START_TIMEOUT_S, Process, scratch_dir
from harness.ring import program
from harness.server import inherited_environment
from harness.wait import PATIENCE_S, until

SEAL_KEY = "5e" * 32
Response = collections.namedtuple("Response", "status headers body")


def fetch(port, method="GET", path="/", body=None, headers=None):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
    finally:
        connection.close()


def children_of(pid):
    """The ids of a vulcand's children, by their names."""
    found = {}
    for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found[pathlib.Path(f"/proc/{child}/comm").read_text().strip()] = int(child)
    return found


def child_of(pid):
    return children_of(pid).get("vulcand-proxy")


class Vulcand(Process):
    """Without etcd, which is a harness.server.Server, it has the engine memng, whose changes apply before the API responds."""

    def __init__(self, *args, etcd=None, v2=False, prefix="vulcand", binary=None, env=None):
        self.env = env or {}
        self.binary = binary or program("vulcand")
        self.dir = scratch_dir("vulcand")
        self.log_path = self.dir / "log"
        self.port, self.api_port = free_ports(2)
        engine = ["-etcd", etcd.url, "-etcdApiVer", "2" if v2 else "3", "-etcdKey", prefix] if etcd else ["-engine", "memng"]
        self.args = [*engine, "-sealKey", SEAL_KEY, *map(str, args)]

    @property
    def child_pid(self):
        """The process that serves the traffic."""
        return until(lambda: child_of(self.pid))

    def spawn(self):
        places = ["-interface", "127.0.0.1", "-port", str(self.port), "-apiInterface", "127.0.0.1", "-apiPort", str(self.api_port)]
        with open(self.log_path, "ab") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen([self.binary, *places, *self.args], stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            cwd=self.dir, env=inherited_environment() | self.env)
        return self

    def wait_ready(self, timeout=START_TIMEOUT_S):
        def ready():
            assert self.alive(), self.log
            try:
                return self.api("GET", "status")[0] == 200
            except ConnectionError:
                return False
        until(ready)

    def close_clients(self):
        pass

    def api(self, method, path, body=None, headers=None):
        """Returns the status and the JSON. path begins after /v2/."""
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        response = fetch(self.api_port, method, f"/v2/{path}", text, {"Content-Type": "application/json", **(headers or {})})
        return response.status, json.loads(response.body)

    def put(self, path, ttl="", **fields):
        """put("backends/b1/servers", Id="s1", URL=...) upserts an object."""
        status, body = self.api("POST", path, {path.split("/")[-1][:-1].title(): fields, "TTL": ttl})
        assert status == 200, body
        return body

    def route(self, name, route, *urls, backend=None, frontend=None):
        """A backend with these servers and a frontend, both called name. backend and frontend are their Settings."""
        self.put("backends", Id=name, Type="http", Settings=backend)
        for n, url in enumerate(urls, 1):
            self.put(f"backends/{name}/servers", Id=f"s{n}", URL=url)
        self.put("frontends", Id=name, Type="http", BackendId=name, Route=route, Settings=frontend)

    def ids(self, path):
        status, body = self.api("GET", path)
        assert status == 200, body
        return [o.get("Id") or o["Name"] for o in next(iter(body.values())) or []]

    def get(self, path="/", **more):
        """A request to the default listener."""
        return fetch(self.port, path=path, **more)

    def vctl(self, *args, status=0, binary=None):
        """Returns the output without colours. With status None, any exit status will do."""
        done = subprocess.run([binary or program("vctl"), *map(str, args), "--vulcan", f"http://127.0.0.1:{self.api_port}"],
                              capture_output=True, text=True, timeout=PATIENCE_S, env=inherited_environment())
        assert status in (None, done.returncode) and "Sanitizer" not in done.stderr, done.stdout + done.stderr
        return re.sub(r"\033\[\d+m", "", done.stdout)


@pytest.fixture
def new_vulcand():
    """Starts vulcands, which must end well on SIGTERM."""
    made = []

    def make(*args, **more):
        made.append(Vulcand(*args, **more))
        return made[-1].start()
    yield make
    ends = [(v.stop(), v.log) for v in made]
    for v in made:
        v.remove()
    assert all(status == 0 for status, _ in ends), ends


class BackendServer(http.server.ThreadingHTTPServer):
    # With Python's default of 5, the kernel drops some of a dozen connections that come at once, and they are retried a second later.
    request_queue_size = 128


@pytest.fixture
def new_backend():
    """Starts servers. respond is the body of each response, or a function from the request and its body to a status and a body."""
    made = []

    def make(respond=b"ok"):
        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                received = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status, body = respond(self, received) if callable(respond) else (200, respond)
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)
            do_POST = do_PUT = do_DELETE = do_GET

            def log_message(self, *args):
                pass
        made.append(BackendServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=made[-1].serve_forever, args=(0.02,), daemon=True).start()
        return f"http://127.0.0.1:{made[-1].server_port}"
    yield make
    for server in made:
        server.shutdown()
        server.server_close()
