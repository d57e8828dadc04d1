"""A way to run felt, and a site with known delays."""
import contextlib
import http.server
import json
import os
import pathlib
import subprocess
import threading
import time
import urllib.parse
from typing import Any, Iterator

from harness.ring import program

WAIT_S = 300


def action(name: str, selector: str | None = None, **more: Any) -> dict[str, Any]:
    return {"action": name, **({"selector": selector} if selector else {}), **more}


def recorded(kind: str, *selectors: str | list[str], **more: Any) -> dict[str, Any]:
    return {"type": kind, **({"selectors": selectors} if selectors else {}), **more}


def felt(directory: pathlib.Path, scenario: list[Any] | bytes, *flags: str, status: int = 0, **env: str) -> tuple[Any, str]:
    """Returns the results, if there are any, and the messages. Of a list, step N is on line N + 1."""
    if isinstance(scenario, list):
        scenario = ('{"steps": [\n' + ",\n".join(map(json.dumps, scenario)) + "]}").encode()
    (directory / "s.json").write_bytes(scenario)
    done = subprocess.run([program("felt"), "--json=-", *flags, "s.json"], cwd=directory, env=os.environ | env,
                          capture_output=True, text=True, timeout=WAIT_S)
    assert done.returncode == status and "Sanitizer" not in done.stderr, done.stderr
    return json.loads(done.stdout or "null"), done.stderr


class Handler(http.server.BaseHTTPRequestHandler):
    """The query may have a delay as `ms`, a `status`, a false `length`, and a location as `to`."""
    server: "Site"

    def do_GET(self) -> None:
        path, _, text = self.path.partition("?")
        query = dict(urllib.parse.parse_qsl(text))
        self.server.requests.append((path, {"time": time.monotonic(), **dict(self.headers), **query}))
        time.sleep(int(query.get("ms", 0)) / 1000)
        with contextlib.suppress(ConnectionError):
            self.send_response(302 if "to" in query else int(query.get("status", 200)))
            for name, value in ("Content-Type", "text/html; charset=utf-8"), ("Set-Cookie", "seen=1"), ("Location", query.get("to", "")):
                self.send_header(name, value)
            if "length" in query:
                self.send_header("Content-Length", query["length"])
            self.end_headers()
            self.wfile.write(b"<!doctype html>" + self.server.pages.get(path, "<h1>Welcome</h1>").encode())

    def log_message(self, *_: Any) -> None:
        pass


class Site(http.server.ThreadingHTTPServer):
    def __init__(self, address: str) -> None:
        super().__init__((address, 0), Handler)
        self.url = f"http://{address}:{self.server_port}"
        self.pages: dict[str, str] = {}
        self.requests: list[tuple[str, dict[str, Any]]] = []

    def seen(self, path: str) -> list[dict[str, Any]]:
        """The time, headers and query of each request for that path."""
        return [fields for name, fields in self.requests if name == path]

    def open(self, page: str) -> dict[str, Any]:
        """Makes that the home page, and returns the step that opens it."""
        self.pages["/"] = page
        return action("open_url", value=self.url)


@contextlib.contextmanager
def serving(address: str = "127.0.0.1") -> Iterator[Site]:
    with Site(address) as site:
        threading.Thread(target=site.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield site
        finally:
            site.shutdown()
