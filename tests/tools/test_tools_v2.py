"""confd and locksmith on the v2 API, of upstream's etcd and of ours."""
import http.client
import json
import shutil
import signal
import ssl
import subprocess
import urllib.parse

import pytest

from harness.marks import needs_peer
from harness.pki import Pki
from harness.ports import free_ports
from harness.ring import confd, needs, program, until  # noqa: F401
from harness.server import Server, peer_binary

pytestmark = [needs_peer, needs("confd"), needs("locksmithctl")]
LOCKS = "/coreos.com/updateengine/rebootlock"


class Old(Server):
    def __init__(self, *args, context=None, ours=False):
        super().__init__(None if ours else peer_binary(), ["--enable-v2", *args], scheme="https" if context else "http")
        self.context = context

    def ask(self, method, path, body=None, kind="application/x-www-form-urlencoded"):
        c = http.client.HTTPSConnection(self.target, context=self.context) if self.context else http.client.HTTPConnection(self.target)
        c.request(method, "/v2" + urllib.parse.quote(path, safe="/?="), body, {"Content-Type": kind})
        answer = c.getresponse()
        text = answer.read()
        c.close()
        assert answer.status < 300, text
        return json.loads(text or "null")

    def set(self, key, value, **more):
        self.ask("PUT", "/keys" + key, urllib.parse.urlencode({"value": value, **more}))

    def get(self, key):
        return self.ask("GET", "/keys" + key)["node"]["value"]


@pytest.fixture(scope="module", params=["upstream", "ours"])
def old(request):
    with Old("--unsafe-no-fsync", ours=request.param == "ours") as s:
        yield s.start()


def test_confd_reads_trees(confd, old):
    for key, value in {"/r/a b+é%/x": "1&2", "/r/d/e/f": "deep", "/r/d/empty": "", "/r/dx": "no", "/r/one": "alone"}.items():
        old.set(key, value)
    old.api.Put(key=b"/r/d/v3", value=b"apart")
    c = confd("-backend", "etcdv2", "-node", f"127.0.0.1:{free_ports(1)[0]}", "-node", old.url)
    c.add("a", '{{getv "/r/a b+é%/x"}} {{ls "/r/d"}} {{getv "/r/d/e/f"}} {{getv "/r/one"}} {{exists "/r/dx"}}',
          keys=["/r/a b+é%", "/r/d/e", "/r/d/", "/r/one", "/r/none"])
    c.add("b", "x", keys=["/"])
    c.once()
    assert c.read("a") == "1&2 [e empty] deep alone false"


def test_confd_follows_what_comes_goes_and_ends(confd, old):
    c = confd("-backend", "etcdv2", "-node", old.url)
    c.add("a", '{{getvs "/w/a/*"}}{{getvs "/w/ab/*"}}', keys=["/w/a", "/w/ab"])
    c.start("-watch")
    for change, want in [(lambda: None, "[][]"), (lambda: old.set("/w/a/1", "x"), "[x][]"), (lambda: old.set("/w/ab/1", "y"), "[x][y]"),
                         (lambda: old.set("/w/a/1", "x", ttl=1), "[][y]"), (lambda: old.ask("DELETE", "/keys/w?recursive=true"), "[][]")]:
        change()
        until(lambda: c.read("a") == want)
    assert c.stop() == 0


@pytest.mark.slow
def test_confd_misses_nothing_that_the_store_has_forgotten(confd, old):
    c = confd("-backend", "etcdv2", "-node", old.url)
    c.add("a", '{{getvs "/f/*/*"}}', keys=["/f/a", "/f/b"])
    c.start("-watch")
    until(lambda: c.read("a") == "[]")
    c.process.send_signal(signal.SIGSTOP)
    try:
        for key in "/f/other", "/f/b/1", *["/elsewhere"] * 1001:
            old.set(key, "x")
    finally:
        c.process.send_signal(signal.SIGCONT)
    until(lambda: c.read("a") == "[x]")


def test_confd_notices_another_store(confd):
    with Old() as s:
        s.start()
        for i in range(10):
            s.set("/app/a", i)
        c = confd("-backend", "etcdv2", "-node", s.url)
        c.add("a", '{{getvs "/app/*"}}')
        c.start("-watch")
        until(lambda: c.read("a") == "[9]")
        s.kill()
        until(lambda: "ERROR" in c.log)
        assert c.read("a") == "[9]"
        shutil.rmtree(s.data_dir)
        s.start().set("/app/b", "new")
        until(lambda: c.read("a") == "[new]")


def test_tls_and_users(confd, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("server", "server")
    with Old(f"--cert-file={cert}", f"--key-file={key}", context=ssl.create_default_context(cafile=pki.ca)) as s:
        s.start().set("/app/a", "1")
        s.wait_log("enabled capabilities for version")
        s.ask("PUT", "/auth/users/root", '{"user": "root", "password": "sesame"}', "application/json")
        s.ask("PUT", "/auth/roles/guest", '{"role": "guest"}', "application/json")
        s.ask("PUT", "/auth/enable")
        c = confd("-backend", "etcdv2", "-node", s.url)
        c.add("a", '{{getvs "/app/*"}}')
        assert "certificate" in c.once(status=1).stderr
        assert "requires user authentication" in c.once("-client-ca-keys", pki.ca, status=1).stderr
        assert c.read("a") is None
        c.start("-watch", "-client-ca-keys", pki.ca, "-basic-auth", "-username", "root", "-password", "sesame")
        until(lambda: c.read("a") == "[1]", patience=60)


@pytest.mark.slow
def test_a_denied_key_fails_only_its_resources(confd):
    with Old("--unsafe-no-fsync", "--bcrypt-cost=4", ours=True) as s:
        s.start()
        for name in "abc":
            s.set(f"/{name}/x", name)
        rights = {"read": ["/a", "/a/*", "/c", "/c/*"], "write": ["/*"]}
        s.ask("PUT", "/auth/users/root", '{"user": "root", "password": "sesame"}', "application/json")
        s.ask("PUT", "/auth/roles/guest", json.dumps({"role": "guest", "permissions": {"kv": rights}}), "application/json")
        s.ask("PUT", "/auth/enable")
        c = confd("-backend", "etcdv2", "-node", s.url)
        for name in "abc":
            c.add(name, '{{ getvs "/%s/*" }}' % name, keys=["/" + name]).write_text("old")
        assert "/b: " in c.once(status=1).stderr and list(map(c.read, "abc")) == ["[a]", "old", "[c]"]
        c.start("-watch")  # The directory that holds /a and /c may not be watched.
        until(lambda: "/b: " in c.log)
        s.set("/c/x", "new")
        until(lambda: c.read("c") == "[new]")


def test_the_wrong_api_is_named(confd, new_server):
    c = confd("-node", new_server(binary=peer_binary()).start().url)
    c.add("a", '{{getv "/app/a"}}')
    assert "this etcd has no v2 API" in c.once("-backend", "etcdv2", status=1).stderr
    assert "read with -backend etcdv2" in c.once(status=1).stderr


def locksmith(old, group, *args):
    return subprocess.Popen([program("locksmithctl"), "-etcd-api", "v2", "-endpoint", old.url, "-group", group, *args],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def said(*args):
    return locksmith(*args).communicate(timeout=60)[0]


@pytest.mark.parametrize("group,key", [("", "/semaphore"), ("a b/c", "/groups/a+b%2Fc/semaphore")])
def test_locksmith_shares_the_semaphore_of_the_original(old, group, key):
    assert said(old, group, "status") == "Available: 1\nMax: 1\n"
    assert old.get(LOCKS + key) == '{"semaphore":1,"max":1,"holders":null}'
    old.set(LOCKS + key, '{"semaphore":0,"max":1,"holders":["theirs"]}')
    assert said(old, group, "lock", "ours") == "Error locking: semaphore is at 0\n"
    assert said(old, group, "unlock", "theirs") + said(old, group, "lock", "ours") == ""
    assert old.get(LOCKS + key).startswith('{"semaphore":0,"max":1,"holders":["ours"]')


def test_locksmith_gives_out_no_more_tickets_than_there_are(old):
    said(old, "many", "set-max", "3")
    tries = [locksmith(old, "many", "lock", f"m{i}") for i in range(10)]
    assert sorted(p.communicate(timeout=60)[0] for p in tries) == [""] * 3 + ["Error locking: semaphore is at 0\n"] * 7


def test_a_ticket_ends_by_itself(old):
    said(old, "ttl", "set-max", "2")
    assert said(old, "ttl", "-lock-ttl", "1h", "lock", "slow") + said(old, "ttl", "-lock-ttl", "1s", "lock", "dead") == ""
    until(lambda: said(old, "ttl", "status") == "Available: 1\nMax: 2\n\nMACHINE ID\nslow\n")
