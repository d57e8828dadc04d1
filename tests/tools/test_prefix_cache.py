"""A prefix cache stays true to its store whatever happens to connection, members, history and users.

ETCD_BIN=/usr/bin/etcd runs these against upstream's etcd."""
import contextlib
import os
import pathlib
import queue
import shutil
import signal
import subprocess
import threading
import time

import grpc
import pytest

from harness.api import Api, op_del, op_put, prefix_end
from harness.cluster import Cluster, eventually
from harness.ctl import DEBIAN_ETCDCTL, our_etcdctl
from harness.pki import Pki
from harness.ports import free_port
from harness.slow_start import SlowStart
from harness.v2 import V2

PROGRAM = pathlib.Path(our_etcdctl()).with_name("cache-prefix")
pytestmark = pytest.mark.skipif(not PROGRAM.exists(), reason=f"no {PROGRAM}: a build with -Dtests=true makes it")
PATIENCE_S = 30
LARGE = 10100  # keys: more than PREFIX_SMALL_KEYS and PREFIX_BATCH_MAX
QUICK = ("--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4")


class Cache:
    """The driver program, tests/tools/prefix_cache/main.c."""

    def __init__(self, *endpoints, prefix="/p/", password="", **settings):
        settings = {"heartbeat_ms": 100, **settings}
        command = [PROGRAM, prefix, *(f"endpoint={e}" for e in endpoints), *(f"{k}={v}" for k, v in settings.items())]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env={**os.environ, "PASSWORD": password})
        self.lines = queue.Queue()
        threading.Thread(target=lambda: [self.lines.put(line.rstrip("\n")) for line in self.process.stdout], daemon=True).start()
        self.first = self.lines.get(timeout=PATIENCE_S)

    def until(self, start, containing=""):
        """Returns the lines up to and including the next such line."""
        seen, deadline = [], time.monotonic() + PATIENCE_S
        while not (seen and seen[-1].startswith(start) and containing in seen[-1]):
            try:
                seen.append(self.lines.get(timeout=max(0, deadline - time.monotonic())))
            except queue.Empty:
                raise AssertionError(f"no line {start!r} with {containing!r} after {seen[-20:]}") from None
        return seen

    def dump(self):
        self.process.send_signal(signal.SIGUSR1)
        return self.until("dumped")

    def keys(self):
        """Returns the copy, or None if there is none. Nothing may have changed since the last line that was read."""
        seen = self.dump()
        assert not changes(seen)
        return dict(line[4:].split("=", 1) for line in seen if line.startswith("has ")) if "dumped copy" in seen[-1] else None


def changes(lines):
    return [line for line in lines if line.startswith(("put ", "gone "))]


@contextlib.contextmanager
def frozen(*processes):
    for p in processes:
        p.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        for p in processes:
            p.process.send_signal(signal.SIGCONT)


@pytest.fixture
def cache():
    """Starts caches. At the end each must close cleanly, in whatever state it is."""
    made = []

    def start(*args, **kw):
        made.append(Cache(*args, **kw))
        return made[-1]
    yield start
    try:
        for c in made:
            c.process.terminate()
        assert [c.process.wait(PATIENCE_S) for c in made] == [0] * len(made)
    finally:
        for c in made:
            c.process.kill()


@pytest.fixture
def server(new_server):
    s = new_server(args=QUICK).start()
    s.api.Put(key=b"/p/a", value=b"1")
    return s


def fill(server, count):
    for first in range(0, count, 100):
        server.api.Txn(success=[op_put(b"/p/n%05d" % i, b"v") for i in range(first, first + 100)])


def test_it_lists_and_applies_each_revision_whole(server, cache):
    fill(server, 1200)
    server.api.Put(key=b"/p0", value=b"outside")
    c = cache(server.target)
    assert c.until("current") == ["put /p/a=1", *("put /p/n%05d=v" % i for i in range(1200)), "changed 1201 of 1201", "current"]
    server.api.Put(key=b"/p", value=b"outside")
    server.api.Txn(success=[op_put(b"/p/b", b""), op_del(b"/p/a"), op_put(b"/p/n00000", b"w")])
    assert c.until("changed") == ["put /p/b=", "gone /p/a=1", "put /p/n00000=w", "changed 3 of 1201"]


def test_an_empty_prefix_is_all_keys_and_a_prefix_may_have_none(server, cache):
    assert cache(server.target, prefix="").until("current") == ["put /p/a=1", "changed 1 of 1", "current"]
    assert cache(server.target, prefix="/none/").until("current") == ["changed 0 of 0", "current"]


def test_it_waits_for_a_store_and_serves_through_an_outage(server, cache):
    server.kill()
    c = cache(f"localhost:{server.port}")
    c.until("loading", "connection refused")
    assert c.keys() is None
    server.start()
    c.until("current")
    server.kill()
    c.until("stale")
    assert c.keys() == {"/p/a": "1"}
    server.start()
    server.api.Put(key=b"/p/b", value=b"2")
    assert changes(c.until("put")) == ["put /p/b=2"]


@pytest.mark.slow
def test_a_large_copy_resumes_its_watch_and_survives_compaction(server, cache):
    fill(server, LARGE)
    c = cache(server.target)
    c.until("current")
    with frozen(c):
        server.restart()
        for value in b"2", b"3":
            server.api.Put(key=b"/p/a", value=value)
    assert changes(c.until("put /p/a=3")) == ["put /p/a=2", "put /p/a=3"]
    with frozen(c):
        server.restart()
        server.api.DeleteRange(key=b"/p/n00007")
        revisions = [server.api.Put(key=b"/p/a", value=value).header.revision for value in (b"4", b"5")]
        server.api.Compact(revision=revisions[-1], physical=True)
    seen = c.until("current")
    assert changes(seen) == ["put /p/a=5", "gone /p/n00007=v"]
    assert any("compacted" in line for line in seen)


def test_progress_keeps_a_quiet_prefix_ahead_of_compaction(new_server, cache):
    server = new_server(args=[*QUICK, "--experimental-watch-progress-notify-interval=100ms"]).start()
    c = cache(server.target)
    c.until("current")
    revision = server.api.Put(key=b"/other").header.revision
    eventually(lambda: f" revision={revision} " in c.dump()[-1], PATIENCE_S)


@pytest.mark.slow
@pytest.mark.parametrize("size", [0, LARGE])
@pytest.mark.parametrize("how", ["behind", "ahead", "other cluster"])
def test_a_restore_is_noticed(server, cache, tmp_path, how, size):
    fill(server, size)
    backup = tmp_path / "backup"
    subprocess.run([our_etcdctl(), "--endpoints", server.target, "snapshot", "save", backup], check=True, capture_output=True)
    c = cache(server.target)
    c.until("current")
    server.api.Put(key=b"/p/a", value=b"lost")
    c.until("changed")
    with frozen(c):
        server.kill()
        shutil.rmtree(server.data_dir)
        peer = f"http://{server.host}:{server.peer_port}"
        ours = pathlib.Path(server.binary).parent == PROGRAM.parent
        restore = ([PROGRAM.with_name("etcdutl"), "snapshot", "restore", "--bump-revision=0"] if ours else
                   [DEBIAN_ETCDCTL, "snapshot", "restore"])
        subprocess.run([*restore, backup, "--data-dir", server.data_dir, "--name", server.name,
                        "--initial-cluster", f"{server.name}={peer}", "--initial-advertise-peer-urls", peer,
                        *["--initial-cluster-token=other"] * (how == "other cluster")], check=True, capture_output=True)
        server.start()
        for _ in range(0 if how == "behind" else 5):
            server.api.Put(key=b"/other", value=b"x")
    seen = c.until("current")
    assert changes(seen) == ["put /p/a=1"]
    reason = {"behind": "future revision", "ahead": "another history", "other cluster": "cluster ID has changed"}[how]
    assert not size or any(reason in line for line in seen)
    server.api.Put(key=b"/p/a", value=b"watched")
    assert changes(c.until("changed")) == ["put /p/a=watched"]


@pytest.mark.slow
def test_it_fails_over_and_leaves_a_member_without_a_leader(cache):
    with Cluster(3) as cluster:
        cluster.start().wait_leader()
        cluster[0].api.Put(key=b"/p/a", value=b"1")
        c = cache(f"127.0.0.1:{free_port()}", *(m.target for m in cluster.members), heartbeat_ms=600000)
        c.until("current")
        cluster[0].kill()
        c.until("stale", cluster[0].target)
        assert not changes(c.until("current"))
        cluster[1].api.Put(key=b"/p/b", value=b"2")
        assert changes(c.until("changed")) == ["put /p/b=2"]
        cluster[2].kill()
        c.until("stale", "no leader")  # No heartbeat is due, so the member has ended the watch.
        assert c.keys() == {"/p/a": "1", "/p/b": "2"}
        cluster[0].start()
        assert not changes(c.until("current"))


@pytest.mark.slow
def test_a_frozen_member_is_left(cache):
    with Cluster(3) as cluster:
        leader = cluster.start().wait_leader()
        follower = cluster.followers()[0]
        c = cache(follower.target, leader.target, timeout_ms=1000)
        c.until("current")
        with frozen(follower):
            began = time.monotonic()
            leader.api.Put(key=b"/p/a", value=b"1")
            c.until("stale", follower.target)
            assert time.monotonic() - began < 5
            assert changes(c.until("current")) == ["put /p/a=1"]


@pytest.mark.slow
def test_a_server_whose_handshakes_are_all_slow_is_reached(server, cache):
    with SlowStart(server.port) as relay:
        assert changes(cache(relay.target).until("current")) == ["put /p/a=1"]


PERMISSION = {"key": b"/p/", "range_end": prefix_end(b"/p/")}


def enable_users(server):
    """Returns a function that makes root's metadata. The user reader may read the prefix."""
    for name in "root", "reader":
        server.api.UserAdd(name=name, password="sesame")
        server.api.RoleAdd(name=name)
        server.api.UserGrantRole(user=name, role=name)
    server.api.RoleGrantPermission(name="reader", perm=PERMISSION)
    server.api.AuthEnable()
    return lambda: [("token", server.api.Authenticate(name="root", password="sesame").token)]


@pytest.mark.slow
def test_an_expired_token_is_replaced_unnoticed(new_server, cache, tmp_path):
    (tmp_path / "key").write_text("k" * 32)
    server = new_server(args=[*QUICK, f"--auth-token=jwt,sign-method=HS256,priv-key={tmp_path}/key,ttl=2s"]).start()
    root = enable_users(server)
    c = cache(server.target, user="reader", password="sesame")
    c.until("current")
    time.sleep(3.5)
    server.api.Put(key=b"/p/a", value=b"1", metadata=root())
    assert c.until("changed") == ["put /p/a=1", "changed 1 of 1"]


def test_a_changed_password_ends_the_token(server, cache):
    c = cache(server.target, user="reader", password="sesame")
    c.until("current")  # The store has no users yet.
    root = enable_users(server)
    server.api.UserChangePassword(name="reader", password="other", metadata=root())
    assert "sesame" not in " ".join(c.until("stale", "authentication failed"))
    assert c.keys() == {"/p/a": "1"}
    server.api.UserChangePassword(name="reader", password="sesame", metadata=root())
    assert not changes(c.until("current"))


def test_a_revoked_permission_is_not_an_empty_prefix(server, cache):
    root = enable_users(server)
    c = cache(server.target, user="reader", password="sesame")
    c.until("current")
    server.api.RoleRevokePermission(role="reader", **PERMISSION, metadata=root())
    assert not changes(c.until("stale", "permission denied"))
    late, nobody = cache(server.target, user="reader", password="sesame"), cache(server.target)
    late.until("loading", "permission denied")
    nobody.until("loading", "user name is empty")
    server.api.Put(key=b"/p/a", value=b"2", metadata=root())
    assert (c.keys(), late.keys(), nobody.keys()) == ({"/p/a": "1"}, None, None)
    server.api.RoleGrantPermission(name="reader", perm=PERMISSION, metadata=root())
    assert changes(c.until("current")) == changes(late.until("current")) == ["put /p/a=2"]


def test_it_works_through_a_grpc_proxy(server, new_server, cache):
    proxy = new_server()
    proxy.command = lambda: [proxy.binary, "grpc-proxy", "start", f"--endpoints={server.target}", f"--listen-addr={proxy.target}"]
    proxy.spawn()
    c = cache(proxy.target)
    assert changes(c.until("current")) == ["put /p/a=1"]
    time.sleep(0.3)  # for some heartbeats
    server.api.Put(key=b"/p/b", value=b"2")
    assert c.until("changed") == ["put /p/b=2", "changed 1 of 2"]


@pytest.mark.slow
def test_tls_checks_both_sides_and_takes_a_renewed_certificate(new_server, cache, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("both", "both")
    server = new_server(scheme="https", args=[*QUICK, f"--cert-file={cert}", f"--key-file={key}", "--client-cert-auth",
                                              f"--trusted-ca-file={pki.ca}"]).start()
    with Api(server.target, grpc.ssl_channel_credentials(*(p.read_bytes() for p in (pki.ca, key, cert)))) as api:
        api.Put(key=b"/p/a", value=b"1")
    assert changes(cache(server.url, cacert=pki.ca, cert=cert, key=key).until("current")) == ["put /p/a=1"]
    for settings in {"cacert": pki.ca}, {"cert": cert, "key": key}:
        c = cache(server.url, **settings)
        c.until("loading")
        assert c.keys() is None
    renewed, renewed_key = pki.issue("client", "client", usage="serverAuth")
    c = cache(server.url, cacert=pki.ca, cert=renewed, key=renewed_key)
    c.until("loading")
    pki.issue("client", "client")
    assert changes(c.until("current")) == ["put /p/a=1"]


@pytest.mark.parametrize("limit, text", [({"keys_max": 2}, "more than 2 keys"), ({"bytes_max": 10}, "more than 10 bytes")])
def test_past_a_limit_the_old_copy_stays(server, cache, limit, text):
    c = cache(server.target, **limit)
    c.until("current")
    server.api.Txn(success=[op_put(b"/p/b", b"2"), op_put(b"/p/c", b"3")])
    assert not changes(c.until("stale", text))
    cache(server.target, **limit).until("loading", text)
    assert c.keys() == {"/p/a": "1"}
    server.api.DeleteRange(key=b"/p/b")
    assert changes(c.until("current")) == ["put /p/c=3"]


@pytest.mark.slow
def test_large_values_make_smaller_pages(server, cache):
    for i in range(20):
        server.api.Put(key=b"/p/large%d" % i, value=b"x" * 2**20)
    assert cache(server.target, quiet=1).until("current") == ["changed 21 of 21", "current"]


@pytest.mark.slow
def test_a_huge_revision_is_replaced_by_a_list(server, cache):
    fill(server, LARGE)
    c = cache(server.target, quiet=1)
    c.until("current")
    server.api.DeleteRange(key=b"/p/n", range_end=b"/p/o")
    seen = c.until("current")
    assert "too much has changed" in seen[0] and seen[1:] == [f"changed {LARGE} of 1", "current"]


@pytest.mark.parametrize("key", ["/p/a", "/p/b"])
def test_it_may_be_closed_within_a_callback(server, cache, key):
    c = cache(server.target, close_at=key)
    c.until("changed")
    server.api.Put(key=b"/p/b", value=b"2")
    assert c.until("closed")[-2:] == (["closed"] if key == "/p/a" else ["changed 1 of 2", "closed"])
    assert c.process.wait(PATIENCE_S) == 0


@pytest.mark.parametrize("endpoints", [[], ["127.0.0.1:70000"], ["127.0.0.1:port"], ["ftp://127.0.0.1"]])
def test_an_invalid_endpoint_is_refused(cache, endpoints):
    c = cache(*endpoints)
    assert c.first.startswith("refused") and "endpoint" in c.first
    assert c.process.wait(PATIENCE_S) == 0


@pytest.fixture
def v2(new_server):
    v2 = V2(new_server(args=(*QUICK, "--enable-v2")).start())
    assert v2.ask("PUT", "/keys/p/a", "value=1").node
    return v2


def test_v2_keys_are_followed_through_directories(v2, cache):
    c = cache(v2.server.target, v2=1)
    assert changes(c.until("current")) == ["put /p/a=1"]
    for method, path, body, expected in [
            ("PUT", "p/d/x", "value=2", ["put /p/d/x=2"]),
            ("PUT", "p/d/e/y", "value=", ["put /p/d/e/y="]),
            ("PUT", "p/d1", "value=3&ttl=1000", ["put /p/d1=3"]),
            ("PUT", "p/d/_hidden", "value=4", []),
            ("PUT", "p1", "value=outside", []),
            ("PUT", "p/d", "dir=true&prevExist=true&ttl=1000", []),
            ("PUT", "p/a?prevValue=1", "value=5", ["put /p/a=5"]),
            ("DELETE", "p/d?recursive=true", None, ["gone /p/d/e/y=", "gone /p/d/x=2"]),
            ("DELETE", "p/d1?prevValue=3", None, ["gone /p/d1=3"]),
            ("PUT", "p/a", "dir=true", ["gone /p/a=5"]),
            ("PUT", "p/z", "value=6&ttl=1", ["put /p/z=6"])]:
        assert v2.ask(method, "/keys/" + path, body).node
        assert not expected or changes(c.until("changed")) == expected
    assert changes(c.until("changed")) == ["gone /p/z=6"]
    assert c.keys() == {}


def test_a_v2_copy_outlasts_its_server_and_a_history_that_is_gone(v2, cache):
    c = cache(v2.server.target, v2=1)
    c.until("current")
    v2.server.kill()
    c.until("stale")
    assert c.keys() == {"/p/a": "1"}
    v2 = V2(v2.server.start())
    assert changes(c.until("current")) == []
    with frozen(c):
        for i in range(1100):
            v2.ask("PUT", "/keys/p/a", f"value=n{i}")
    assert changes(c.until("put /p/a=n1099"))[-1] == "put /p/a=n1099"
    assert c.keys() == {"/p/a": "n1099"}


def test_a_v2_cache_notices_a_silent_server_and_keeps_its_limit(v2, cache):
    c = cache(v2.server.target, v2=1, keys_max=1, timeout_ms=300)
    c.until("current")
    with frozen(v2.server):
        c.until("stale")
    c.until("current")
    v2.ask("PUT", "/keys/p/b", "value=2")
    c.until("stale", "more than 1 keys")
    assert c.keys() == {"/p/a": "1"}


def test_a_v2_cache_says_that_the_api_is_off_and_closes_in_a_callback(new_server, v2, cache):
    assert cache(new_server(args=(*QUICK, "--enable-v2=false")).start().target, v2=1).until("loading", "no v2 API")
    c = cache(v2.server.target, v2=1, close_at="/p/a")
    assert c.until("closed") and c.process.wait(PATIENCE_S) == 0


def stop(c: Cache) -> None:
    c.process.terminate()
    assert c.process.wait(PATIENCE_S) == 0


def save(c: Cache) -> None:
    c.until("current")
    stop(c)


def test_the_file_serves_until_etcd_returns(server, new_server, cache, tmp_path):
    file = tmp_path / "state" / "copy"
    c = cache(server.target, file=file)
    c.until("current")
    server.api.Put(key=b"/p/b", value=b"2")
    c.until("changed")
    stop(c)
    assert file.stat().st_mode & 0o777 == 0o600
    file.with_name("copy.1.tmp").touch()
    other = new_server(args=QUICK).start()  # Its revision is below that of the file.
    other.api.Put(key=b"/p/c", value=b"3")
    other.kill()
    c, closing = cache(other.target, file=file), cache(other.target, file=file, close_at="/p/a")
    assert c.until("stale")[:-1] == closing.until("closed")[:-1] == ["put /p/a=1", "put /p/b=2", "changed 2 of 2"]
    assert closing.process.wait(PATIENCE_S) == 0
    other.start()
    assert changes(c.until("current")) == ["gone /p/a=1", "gone /p/b=2", "put /p/c=3"]
    stop(c)
    assert b"/p/c" in file.read_bytes() and b"/p/a" not in file.read_bytes()
    assert list(file.parent.iterdir()) == [file]


def test_a_v2_file_serves_while_etcd_is_silent(v2, cache, tmp_path):
    save(cache(v2.server.target, v2=1, file=tmp_path / "copy"))
    with frozen(v2.server):
        c = cache(v2.server.target, v2=1, file=tmp_path / "copy", timeout_ms=900)
        assert changes(c.until("stale")) == ["put /p/a=1"]
    assert not changes(c.until("current"))


def test_a_file_is_not_used_if_it_is_unfit_or_etcd_refuses(server, cache, tmp_path, capfd):
    file, nowhere = tmp_path / "copy", f"127.0.0.1:{free_port()}"
    save(cache(server.target, file=file))
    enable_users(server)
    caches = [cache(nowhere, server.target, file=file, user="reader", password="wrong"), cache(server.target, file=file),
              cache(nowhere, file=file, prefix="/"), cache(nowhere, file=file, v2=1), cache(nowhere, file=file, bytes_max=2)]
    good = file.read_bytes()
    for i, bad in enumerate([b"", good[:-1], good.replace(b"/p/a1", b"/p/a2"), good[:11] + b"\2" + good[12:]]):
        (tmp_path / f"bad{i}").write_bytes(bad)
        caches.append(cache(nowhere, file=tmp_path / f"bad{i}"))
    assert [changes(c.until("loading")) for c in caches] == [[]] * len(caches)
    assert [c.keys() for c in caches] == [None] * len(caches)
    log = capfd.readouterr().err
    assert [log.count(text) for text in ("is damaged", "another prefix", "version 2", "more than 2 bytes")] == [3, 2, 1, 1]


def test_a_refused_certificate_is_a_refused_login(server, new_server, cache, tmp_path):
    save(cache(server.target, file=tmp_path / "copy"))
    pki = Pki(tmp_path)
    cert, key = pki.issue("both", "both")
    strict = new_server(scheme="https", args=[*QUICK, f"--cert-file={cert}", f"--key-file={key}", "--client-cert-auth",
                                              f"--trusted-ca-file={pki.ca}"]).start()
    assert cache(strict.url, cacert=pki.ca, file=tmp_path / "copy").until("")[0].startswith("loading")


@pytest.mark.parametrize("value, failures", [(b"1", 0), (b"2", 1)])
def test_only_a_new_value_is_written_and_a_failure_keeps_the_file(server, cache, tmp_path, capfd, value, failures):
    file = tmp_path / "copy"
    c = cache(server.target, file=file)
    c.until("current")
    eventually(file.exists)
    before = file.read_bytes()
    file.with_name(f"copy.{c.process.pid}.tmp").mkdir()  # It makes the next write fail.
    server.api.Put(key=b"/p/a", value=value)
    c.until("changed")
    stop(c)
    assert (file.read_bytes(), capfd.readouterr().err.count("cannot write the copy")) == (before, failures)
