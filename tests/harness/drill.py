"""Experiments for stead-drill, a web server for them to ask, and a way to run them."""
import contextlib
import http.server
import json
import os
import subprocess
import threading

from harness.ring import program

WAIT_S = 120


def shell(name, script, kind="action", **more):
    return {"type": kind, "name": name, "provider": {"type": "process", "path": "sh", "arguments": ["-c", script]}, **more}


def probe(script, tolerance=0, name="it holds"):
    return shell(name, script, "probe", tolerance=tolerance)


def step(provider, name=None, **settings):
    return {"type": "action", "name": name or provider, "provider": {"type": provider, **settings}}


def fault(kind, duration=600, **settings):
    return step("fault", kind, fault=kind, duration=duration, **settings)


def experiment(*method, probes=(), **more):
    hypothesis = {"steady-state-hypothesis": {"title": "all is well", "probes": list(probes)}} if probes else {}
    return {"title": "a trial", "description": "of something", **hypothesis, "method": list(method), **more}


class Drill:
    """Runs a program with the command line of `chaos` in a directory."""

    def __init__(self, directory, *command):
        self.dir, self.command = directory, list(command) or [program("stead-drill")]
        self.env = {"PATH": os.environ["PATH"], "HOME": str(directory), "STEAD_CLIENT_SETTINGS": "", "LC_ALL": "C.UTF-8",
                    **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}}

    def write(self, content, name=None):
        """A text is YAML, and anything else is written as JSON."""
        name = name or ("x.yaml" if isinstance(content, str) else "x.json")
        (self.dir / name).write_bytes((content if isinstance(content, str) else json.dumps(content, indent=1)).encode())
        return name

    def call(self, *words, status=0, **env):
        """Returns both outputs as one text. A status of None accepts any, and the last one is kept in self.status."""
        done = subprocess.run([*self.command, *words], cwd=self.dir, env={**self.env, **env}, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=WAIT_S)
        assert status in (None, done.returncode), f"status {done.returncode}\n{done.stdout[-3000:]}"
        self.status = done.returncode
        return done.stdout

    def run(self, content, *flags, **kw):
        return self.call("run", *flags, self.write(content), **kw)

    @contextlib.contextmanager
    def started(self, content, *flags, stdin=subprocess.DEVNULL):
        """The running process, whose messages go to the file `log`."""
        with open(self.dir / "log", "w") as log, subprocess.Popen([*self.command, "run", *flags, self.write(content)], cwd=self.dir,
                                                                  env=self.env, stdin=stdin, stdout=log, stderr=log) as process:
            try:
                yield process
            finally:
                process.kill()

    def has(self, name):
        return (self.dir / name).exists()

    def read(self, name):
        return (self.dir / name).read_text()

    @property
    def journal(self):
        return json.loads(self.read("journal.json"))


class Echo(http.server.BaseHTTPRequestHandler):
    """Responds with the request as JSON. The paths /text, /missing, /moved, /silent and /endless do what they say."""

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        if self.path == "/silent":
            self.rfile.read(1)
            return
        self.send_response_only({"/missing": 404, "/moved": 302}.get(self.path, 200))
        self.send_header("Content-Type", "text/plain" if self.path == "/text" else "application/json")
        if self.path == "/moved":
            self.send_header("Location", "/text")
        self.end_headers()
        kind = self.headers.get("Content-Type")
        request = {"method": self.command, "path": self.path, "type": kind, "key": self.headers.get("X-Key"),
                   "body": json.loads(body) if kind == "application/json" and body else body}
        with contextlib.suppress(OSError):
            while self.path == "/endless":
                self.wfile.write(b"x" * 65536)
            self.wfile.write(b"41.5\n" if self.path == "/text" else json.dumps(request).encode())

    do_GET = do_POST = do_PUT = do_DELETE = respond


@contextlib.contextmanager
def web_server():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Echo) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()
