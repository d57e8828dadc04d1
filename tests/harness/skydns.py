"""skydns on a free port of loopback, the keys that it serves, and dig."""
import json
import re
import subprocess
import types

from harness.gateway import b64, call
from harness.ports import free_port
from harness.ring import program
from harness.server import inherited_environment
from harness.v2 import V2
from harness.wait import PATIENCE_S, until

D = ".skydns.local"
RECORDS = {
    "1.web.east": {"host": "10.0.0.1", "port": 80}, "2.web.east": {"host": "10.0.0.2", "port": 81, "weight": 300},
    "web-1.east": {"host": "10.0.0.9"}, "1.web.west": {"Host": "fd00::1", "ttl": 7}, "bad.web.east": "{",
    "alias": {"host": "web.east" + D}, "loop": {"host": "loop" + D}, "text": {"text": "x" * 256},
    "mx": {"host": "10.0.1.1", "mail": True, "priority": 5}, "1.strip": {"host": "10.0.2.1", "targetstrip": 1},
    "a.group": {"host": "10.0.3.1", "group": "g"}, "b.x.group": {"host": "10.0.3.2", "group": "h"}, "c.x.group": {"host": "10.0.3.3"},
    "a.mixed": {"host": "10.0.4.1"}, "b.mixed": {"host": "mx" + D}, "1.ns.dns": {"host": "10.0.5.1"},
    "short": {"host": "server"},
}
ANSWERS = [  # name, type, and the data or the status
    ("web.east", "A", ["10.0.0.1", "10.0.0.2"]), ("WEB.East", "A", ["10.0.0.1", "10.0.0.2"]), ("web.east", "AAAA", []),
    ("web.east", "SRV", [f"10 25 80 1.web.east{D}.", f"10 75 81 2.web.east{D}."]), ("we.east", "A", "NXDOMAIN"),
    ("1.web.*", "A", ["10.0.0.1"]), ("web.any", "AAAA", ["fd00::1"]), ("none.*", "A", []), ("*.none", "A", "NXDOMAIN"),
    ("alias", "A", ["10.0.0.1", "10.0.0.2", f"web.east{D}."]), ("alias", "CNAME", [f"web.east{D}."]), ("loop", "A", []),
    ("text", "TXT", [f'"{"x" * 255}" "x"']), ("text", "A", []), ("mx", "MX", [f"5 mx{D}."]), ("strip", "SRV", [f"10 100 0 strip{D}."]),
    ("group", "A", ["10.0.3.1", "10.0.3.3"]), ("mixed", "A", ["10.0.1.1", "10.0.4.1"]), ("east", "HINFO", []), ("east", "ANY", "REFUSED"),
    ("short", "A", []), ("short", "SRV", ["10 100 0 server."]),
]


class Keys:
    """The v2 or v3 keys of an etcd, by domain name or, with a slash in front, by key."""

    def __init__(self, etcd, v3, prefix="skydns"):
        self.etcd, self.v3, self.prefix = etcd, v3, prefix
        self.flags = ["-machines", etcd.url, "-path-prefix", prefix, f"-etcd3={str(v3).lower()}"]

    def key(self, name):
        return f"/{self.prefix}" + (name if name.startswith("/") else "/" + "/".join(reversed(name.split("."))))

    def put(self, name, value, ttl=None):
        text = value if isinstance(value, str) else json.dumps(value)
        if not self.v3:
            return V2(self.etcd).set(self.key(name), text, **({"ttl": ttl} if ttl else {}))
        lease = call(self.etcd, "/lease/grant", TTL=ttl)["ID"] if ttl else 0
        return call(self.etcd, "/kv/put", key=b64(self.key(name).encode()), value=b64(text.encode()), lease=lease)

    def delete(self, name):
        if self.v3:
            return call(self.etcd, "/kv/deleterange", key=b64(self.key(name).encode()))
        return V2(self.etcd).key("DELETE", self.key(name))


def dig(port, *args, host="127.0.0.1"):
    """status, flags, text, and answer, authority and additional as lists of "NAME TTL TYPE DATA". data: of the answer, sorted."""
    text = subprocess.run(["dig", "-r", f"@{host}", "-p", str(port), "+tries=1", "+time=30", *args], capture_output=True, text=True).stdout

    def section(name):
        lines = re.search(rf";; {name} SECTION:\n(.*?)\n\n|$", text, re.S)[1] or ""
        return [" ".join(words[:2] + words[3:]) for words in map(str.split, lines.splitlines())]
    return types.SimpleNamespace(
        text=text, status=re.search(r"status: (\w+)|$", text)[1], flags=(re.search(r";; flags:([^;]*);|$", text)[1] or "").split(),
        answer=section("ANSWER"), authority=section("AUTHORITY"), additional=section("ADDITIONAL"),
        data=sorted(line.split(" ", 3)[3] for line in section("ANSWER")))


class Skydns:
    """Without -nameservers among the flags, it forwards to a port of loopback where nobody listens."""

    def __init__(self, folder, *flags, binary=None, host="127.0.0.1", port=None, env=None):
        self.port, self.must_succeed = port or free_port(), not binary
        self.log_path = folder / f"skydns-{self.port}.log"
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(
                [binary or program("skydns"), "-addr", f"{host}:{self.port}", "-nameservers", f"127.0.0.1:{free_port()}", *map(str, flags)],
                stdout=log, stderr=log, env={**inherited_environment(), **(env or {})})

    @property
    def log(self):
        return self.log_path.read_text()

    def wait_log(self, text):
        until(lambda: text in self.log or self.process.poll() is not None)
        assert text in self.log, self.log
        return self

    def dig(self, *args, **how):
        return dig(self.port, *args, **how)

    def refusal(self):
        """Waits for a start to fail, and returns the exit status."""
        self.must_succeed = False
        return self.process.wait(PATIENCE_S)

    def stop(self):
        self.process.terminate()
        assert self.process.wait(PATIENCE_S) == 0 or not self.must_succeed, self.log
