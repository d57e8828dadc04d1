"""etcd grpc-proxy start: calls are passed on to a member, in a namespace, and watches are shared."""
import contextlib
import hashlib
import json
import re
import signal
import socket
import subprocess
import urllib.error
import urllib.request

import grpc
import pytest

from harness.api import Api, cmp, op_del, op_get, op_put, op_txn, refused
from harness.cluster import Cluster
from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours
from harness.pki import Pki, openssl
from harness.ports import free_ports
from harness.server import Server, etcd_binary, peer_binaries
from harness.typed import type_page, types_a_page
from harness.wait import until

pytestmark = needs_ours
UPSTREAM = peer_binaries().get("3.5")
needs_upstream = pytest.mark.skipif(not UPSTREAM, reason="no etcd 3.5 to compare with")
MB = 1 << 20


class Proxy(Server):
    def __init__(self, *members, args=(), **more):
        super().__init__(args=["--endpoints=" + ",".join(m.target for m in members), *args], **more)

    def command(self):
        return [self.binary, "grpc-proxy", "start", "--listen-addr", self.target, "--advertise-client-url", self.target, *self.args]

    def wait_ready(self, timeout):
        self.wait_log("started gRPC proxy", timeout)

    def __enter__(self):
        return self.start()

    def __exit__(self, failure, *more):
        try:
            assert failure or self.binary != etcd_binary() or self.stop() == 0, self.log
        finally:
            self.remove()

    def metric(self, name):
        return int(re.search(rf"^etcd_grpc_proxy_{name} (\d+)$", page(self.url + "/metrics")[1], re.M)[1])


def page(url):
    try:
        with urllib.request.urlopen(url, timeout=20) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as e:
        return e.code, e.read().decode()


def keys(kvs):
    return [kv.key for kv in kvs]


def test_debians_etcdctl_works_through_it(fresh, tmp_path):
    with Proxy(fresh) as p:
        ctl = Ctl(p)
        lease = ctl("lease", "grant", "60").split()[1]
        ctl("put", "k", "v", "--lease", lease)
        assert ctl.lines("get", "k") == ["k", "v"]
        fresh.api.Put(key=b"k", value=b"past the proxy")
        assert ctl.lines("get", "k", "--consistency=s") == ["k", "past the proxy"]
        assert "TTL(60)" in ctl("lease", "keep-alive", "--once", lease)
        assert ctl("lock", "l", "echo", "mine") == "mine\n"
        assert f", {p.target}, " in ctl("member", "list")
        assert f", {p.target}, " in Ctl(p, binary=our_etcdctl())("member", "list")
        assert "future revision" in ctl.run("get", "k", "--rev=1000").stderr
        ctl("snapshot", "save", str(tmp_path / "saved"))
        with refused(grpc.StatusCode.RESOURCE_EXHAUSTED):
            p.api.Put(key=b"k", value=bytes(2 * MB))
        until(lambda: p.metric("calls") == 0)
    with Proxy(fresh, args=["--advertise-client-url="]) as p:
        assert p.api.MemberList().members == fresh.api.MemberList().members


def test_a_response_beyond_its_memory_is_refused(fresh):
    for i in range(17):
        fresh.api.Put(key=b"k%02d" % i, value=bytes(MB))
    with Proxy(fresh, args=[f"--max-client-memory-bytes={16 * MB}"]) as p:
        lists = [p.api.future("Range", key=b"k", range_end=b"l", limit=9) for _ in range(3)]
        assert [len(call.result().kvs) for call in lists] == [9] * 3
        with pytest.raises(grpc.RpcError, match="the proxy has no memory for the response"):
            p.api.Range(key=b"k", range_end=b"l")
        assert p.metric("calls") == 0


def in_a_namespace(binary):
    """What a client is told, and what is in the store afterwards."""
    with Server() as member, Proxy(member.start(), binary=binary, args=["--namespace=app/"]) as p:
        api, said = p.api, []
        api.LeaseGrant(ID=7, TTL=600)
        for outside in (b"a", b"app", b"app0"):
            member.api.Put(key=outside, value=b"outside", lease=7)
        with api.watch() as w:
            w.create(b"\0", range_end=b"\0", prev_kv=True)
            api.Put(key=b"a", value=b"1")
            said += [api.Put(key=b"a", value=b"2", prev_kv=True, lease=7).prev_kv]
            said += [api.txn([cmp(b"a", "VALUE", "EQUAL", b"2")], [op_put(b"b"), op_put(b"c")]).succeeded]
            said += api.txn(then=[op_txn(then=[op_get(b"a", range_end=b"c")])]).responses[0].response_txn.responses[0].response_range.kvs
            said += api.txn(then=[op_del(b"c", prev_kv=True)]).responses[0].response_delete_range.prev_kvs
            said += api.Range(key=b"\0", range_end=b"\0").kvs
            said += api.LeaseTimeToLive(ID=7, keys=True).keys
            said += api.DeleteRange(key=b"b", range_end=b"\0", prev_kv=True).prev_kvs
            said += w.events(6)
        with refused(grpc.StatusCode.INVALID_ARGUMENT if binary == etcd_binary() else grpc.StatusCode.UNKNOWN,
                     "etcdserver: key is not provided"):
            api.Put(key=b"")
        said += [(m.name, list(m.clientURLs) == [p.target], m.ID) for m in api.MemberList().members]
        return said, keys(member.api.Range(key=b"\0", range_end=b"\0").kvs)


def test_a_namespace_is_upstreams():
    said, stored = in_a_namespace(etcd_binary())
    assert stored == [b"a", b"app", b"app/a", b"app0"]
    assert not re.search("app|outside", str(said[:-1]))
    if UPSTREAM:
        assert (said, stored) == in_a_namespace(UPSTREAM)


def test_locks_and_elections_lie_in_the_namespace(fresh):
    with Proxy(fresh, args=["--namespace=app/"]) as p:
        p.api.LeaseGrant(ID=7, TTL=600)
        lock = p.api.Lock(name=b"l", lease=7).key
        leader = p.api.Campaign(name=b"e", lease=7, value=b"1").leader
        assert (lock, leader.name, leader.key) == (b"l/7", b"e", b"e/7")
        assert keys(fresh.api.Range(key=b"\0", range_end=b"\0").kvs) == [b"app/e/7", b"app/l/7"]
        p.api.Proclaim(leader=leader, value=b"2")
        for kv in (p.api.Leader(name=b"e").kv, next(p.api.observe(b"e")).kv):
            assert (kv.key, kv.value) == (b"e/7", b"2")
        p.api.Resign(leader=leader)
        p.api.Unlock(key=lock)
        assert fresh.api.Range(key=b"\0", range_end=b"\0").count == 0


@pytest.mark.parametrize("binary", [None, pytest.param(UPSTREAM, marks=needs_upstream)], ids=["ours", "upstream"])
def test_watches_of_the_same_keys_are_one_at_the_member(new_server, binary):
    member = new_server(binary=binary).start()
    first = member.api.Put(key=b"k", value=b"old").header.revision
    with Proxy(member) as p, p.api.watch() as a, p.api.watch() as b, p.api.watch() as back:
        assert [w.create(b"k").watch_id for w in (a, a, b)] == [0, 1, 0]
        back.create(b"k", start_revision=first)
        assert back.events(1)[0].kv.value == b"old"
        until(lambda: "\netcd_debugging_mvcc_watcher_total 1\n" in page(member.url + "/metrics")[1])
        assert (p.metric("watchers"), p.metric("member_watches")) == (4, 1)
        a.send(cancel_request=dict(watch_id=0))
        assert a.recv().canceled
        p.api.Put(key=b"k", value=b"new")
        assert [(m.watch_id, m.events[0].kv.value) for m in (a.recv(), b.recv(), back.recv())] == [(1, b"new"), (0, b"new"), (0, b"new")]
        now = p.api.Put(key=b"other").header.revision
        b.send(progress_request={})
        told = b.recv()
        assert (told.watch_id, told.header.revision) == (-1, now)
        p.api.Compact(revision=now)
        b.create(b"k", start_revision=first)
        assert b.recv().compact_revision == now
        for w in (a, b, back):
            w.close()
        until(lambda: p.metric("member_watches") == 0)


def test_each_caller_keeps_his_own_rights(new_server):
    member = new_server(args=["--bcrypt-cost=4"]).start()
    with Proxy(member) as p:
        for name in ("root", "guest"):
            p.api.UserAdd(name=name, password="secret")
        p.api.RoleAdd(name="root")
        p.api.UserGrantRole(user="root", role="root")
        p.api.AuthEnable()
        root, guest = ([("token", p.api.Authenticate(name=name, password="secret").token)] for name in ("root", "guest"))
        with p.api.watch(root) as allowed, p.api.watch(guest) as denied, p.api.watch() as nobody:
            assert not allowed.create(b"k").canceled
            assert "permission denied" in denied.create(b"k").cancel_reason
            assert nobody.create(b"k").canceled
            with refused(grpc.StatusCode.PERMISSION_DENIED):
                p.api.Put(key=b"k", metadata=guest)
            Ctl(p)("--user=root:secret", "put", "k", "v")
            assert allowed.events(1) and p.metric("watchers") == 1
        assert page(p.url + "/health")[0] == 200


@pytest.mark.slow
def test_a_client_that_does_not_read_holds_up_nobody_and_loses_nothing(fresh):
    with Proxy(fresh) as p, p.api.watch() as quick:
        quick.create(b"k")
        with open(p.dir / "events", "wb") as out:
            slow = subprocess.Popen([our_etcdctl(), "--endpoints", p.target, "watch", "k"], stdout=out)
        try:
            until(lambda: p.metric("watchers") == 2)
            slow.send_signal(signal.SIGSTOP)
            for i in range(32):
                fresh.api.Put(key=b"k", value=b"%d" % i + b"." * MB)
                quick.events(1)
            quick.close()
            until(lambda: p.metric("member_watches") == 0)  # nothing is fetched for it meanwhile
            slow.send_signal(signal.SIGCONT)
            until(lambda: (p.dir / "events").stat().st_size > 32 * MB)
            assert re.findall(rb"(?m)^\d+", (p.dir / "events").read_bytes()) == [b"%d" % i for i in range(32)]
        finally:
            slow.kill()
            slow.wait()
        snapshot = b"".join(m.blob for m in p.api.snapshot())
        assert len(snapshot) > 32 * MB and hashlib.sha256(snapshot[:-32]).digest() == snapshot[-32:]
        reads = [p.api.future("Range", key=b"k", timeout=60) for _ in range(64)]
        assert all(len(read.result().kvs[0].value) > MB for read in reads)


@pytest.mark.slow
def test_calls_and_watches_go_on_at_another_member():
    with Cluster(args=["--grpc-keepalive-min-time=100ms"]) as c:
        leader = c.start().wait_leader()
        first, second = (m for m in c.members if m is not leader)
        with Proxy(first, second, leader, args=["--dial-keepalive-time=1s", "--dial-keepalive-timeout=3s"]) as p, p.api.watch() as w:
            w.create(b"k")
            p.api.Put(key=b"k", value=b"1")
            first.process.send_signal(signal.SIGSTOP)
            leader.api.Put(key=b"k", value=b"2")
            assert p.api.Range(key=b"k", timeout=60).kvs[0].value == b"2"
            p.api.Put(key=b"k", value=b"3")
            assert [event.kv.value for event in w.events(3)] == [b"1", b"2", b"3"]
            first.process.send_signal(signal.SIGCONT)
            before = p.metric("connections_total")
            second.kill()
            until(lambda: p.metric("connections_total") > before)
            p.api.Put(key=b"k", value=b"4")
            assert w.events(1)[0].kv.value == b"4"


@pytest.mark.slow
def test_a_member_without_a_leader_is_left(fresh):
    with Cluster(2) as c:
        c.start().wait_leader()
        c[1].kill()
        with Proxy(c[0], fresh) as p:
            p.wait_log("the member has no leader", 60)
            assert p.api.Put(key=b"k").header.member_id == fresh.api.Status().header.member_id


@pytest.mark.slow
def test_proxies_list_each_other(fresh):
    flags = ["--resolver-prefix=proxies", "--resolver-ttl=2", "--namespace=app/"]

    def listed(p):
        return sorted((m.name, *m.clientURLs) for m in p.api.MemberList().members)

    def leases():
        return [kv.lease for kv in fresh.api.Range(key=b"app/proxies/" + a.target.encode()).kvs]
    fresh.api.Put(key=b"app/proxies/litter", value=b"[")
    with Proxy(fresh, args=flags) as a, Proxy(fresh, args=flags, binary=UPSTREAM) as b:
        both = sorted((socket.gethostname(), p.target) for p in (a, b))
        until(lambda: listed(a) == both)
        fresh.api.DeleteRange(key=b"app/proxies/litter")
        until(lambda: listed(b) == both)
        first, = until(leases)
        fresh.api.LeaseRevoke(ID=first)
        until(leases)
        b.stop()
        until(lambda: listed(a) == [(socket.gethostname(), a.target)] and leases())


def test_the_list_has_upstreams_records_and_passes_over_others(fresh):
    def record(address, **more):
        return json.dumps({"Op": 0, "Addr": address, **more}).encode()

    for name, value in {"p/a": record("a:1", Metadata='{"name":"first"}'), "p/b": record("b:1"), "p/c": record("c:1", Metadata="{"),
                        "p/d": record(""), "p/e": b"[]", "p/f": b"", "p0": record("beside:1"), "proxies/x": record("other:1")}.items():
        fresh.api.Put(key=name.encode(), value=value)
    with Proxy(fresh, args=["--resolver-prefix=p", "--resolver-ttl=300"]) as p:
        own, = until(lambda: fresh.api.Range(key=b"p/" + p.target.encode()).kvs)
        stored = json.loads(own.value)
        assert json.loads(stored.pop("Metadata")) == {"name": socket.gethostname()} and stored == {"Op": 0, "Addr": p.target}
        assert fresh.api.LeaseTimeToLive(ID=own.lease).grantedTTL == 300
        assert [(m.name, *m.clientURLs) for m in p.api.MemberList().members] == [
            (socket.gethostname(), p.target), ("first", "a:1"), ("", "b:1"), ("", "c:1")]


def test_a_proxy_that_may_not_register_says_so_and_names_itself(new_server):
    member = new_server(args=["--bcrypt-cost=4"]).start()
    for words in "user add root:secret", "auth enable":
        Ctl(member, our_etcdctl())(*words.split())
    with Proxy(member, args=["--resolver-prefix=p", "--resolver-ttl=300"]) as p:
        p.wait_log("cannot register itself")
        assert [list(m.clientURLs) for m in p.api.MemberList().members] == [[p.target]]


def test_renewals_share_a_stream_that_ends_with_the_clients_half(fresh):
    leases = [fresh.api.LeaseGrant(TTL=ttl).ID for ttl in (300, 400)]
    with Proxy(fresh, args=["--namespace=app/"]) as p:
        for api in fresh.api, p.api:
            with api.keep_alive() as stream:
                for lease, ttl in *zip(leases, (300, 400)), (1, 0):
                    stream.send(ID=lease)
                    answer = stream.recv()
                    assert (answer.ID, answer.TTL) == (lease, ttl)
                stream.half_close()
                with pytest.raises(StopIteration):
                    stream.recv()


def test_watches_with_other_filters_are_not_shared(fresh):
    with Proxy(fresh) as p, p.api.watch() as puts, p.api.watch() as deletes:
        puts.create(b"k", filters=["NODELETE"])
        deletes.create(b"k", filters=["NOPUT"])
        puts.half_close()  # It goes on listening.
        first = p.api.Put(key=b"k").header.revision
        p.api.DeleteRange(key=b"k")
        p.api.Put(key=b"k")
        p.api.DeleteRange(key=b"k")
        assert [[e.kv.mod_revision - first for e in w.events(2)] for w in (puts, deletes)] == [[0, 2], [1, 3]]


def test_a_watch_outlasts_a_restart_of_its_only_member(fresh):
    with Proxy(fresh) as p, p.api.watch() as w:
        w.create(b"k")
        fresh.api.Put(key=b"k", value=b"before")
        assert w.events(1)[0].kv.value == b"before"
        fresh.restart().api.Put(key=b"k", value=b"after")
        assert w.events(1)[0].kv.value == b"after"


def test_a_watch_that_insists_on_a_leader_gets_the_members_refusal():
    with Cluster(2) as c, Proxy(c[0].spawn()) as p:
        p.wait_log("connected to a member")
        with p.api.watch(metadata=[("hasleader", "true")]) as w, refused(grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader"):
            w.create(b"k")


def test_a_read_is_repeated_at_the_next_member_but_a_write_is_not(fresh, new_server):
    spare = new_server().start()
    spare.api.Put(key=b"k", value=b"spare")
    with Proxy(fresh, spare) as p:
        p.api.Status()
        fresh.process.send_signal(signal.SIGSTOP)
        read, write = p.api.future("Range", key=b"k"), p.api.future("Put", key=b"k", value=b"again")
        until(lambda: p.metric("calls") == 2)
        fresh.kill()
        assert write.code() == grpc.StatusCode.UNAVAILABLE
        assert read.result().kvs[0].value == p.api.Range(key=b"k").kvs[0].value == b"spare"


def test_the_seventeenth_snapshot_is_refused_until_another_ends(fresh):
    with Proxy(fresh) as p:
        fresh.api.Put(key=b"k")
        fresh.process.send_signal(signal.SIGSTOP)
        waiting = [p.api.snapshot() for _ in range(16)]
        until(lambda: p.metric("calls") == len(waiting))
        with refused(grpc.StatusCode.RESOURCE_EXHAUSTED):
            next(p.api.snapshot())
        for call in waiting:
            call.cancel()
        until(lambda: p.metric("calls") == 0)
        fresh.process.send_signal(signal.SIGCONT)
        snapshot = b"".join(m.blob for m in p.api.snapshot())
        assert hashlib.sha256(snapshot[:-32]).digest() == snapshot[-32:]


@pytest.mark.slow
def test_changed_certificates_are_used_unless_they_name_a_user(new_server, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("server", "server")
    own = tmp_path / "own.pem"

    def renew(subject):
        openssl("req", "-new", "-x509", "-key", key, "-subj", subject, "-CA", pki.ca, "-CAkey", pki.ca_key,
                "-addext", "basicConstraints=CA:FALSE", "-out", tmp_path / "new.pem")
        (tmp_path / "new.pem").replace(own)

    renew("/O=proxy")
    member = new_server(scheme="https", args=[f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={pki.ca}",
                                              "--client-cert-auth", "--bcrypt-cost=4"]).start()
    for words in "user add root:secret", "auth enable":
        Ctl(member, our_etcdctl(), [f"--cacert={pki.ca}", f"--cert={cert}", f"--key={key}"])(*words.split())
    with Proxy(member, args=[f"--cacert={pki.ca}", f"--cert={own}", f"--key={key}"]) as p:
        renew("/CN=root")
        p.wait_log("the old ones stay")
        member.restart()
        with refused(grpc.StatusCode.PERMISSION_DENIED):
            p.api.Range(key=b"k")
        renew("/O=renewed")
        p.wait_log("certificates reloaded")


def test_what_many_clients_send_at_once_is_not_too_much_for_one_connection(fresh):
    with Proxy(fresh) as p, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Api(p.target)) for _ in range(5)]
        p.api.Status()
        fresh.process.send_signal(signal.SIGSTOP)
        puts = [api.future("Put", key=b"k", value=bytes(MB), timeout=60) for api in clients for _ in range(16)]
        until(lambda: p.metric("calls") == len(puts))
        fresh.process.send_signal(signal.SIGCONT)
        assert len({put.result().header.revision for put in puts}) == len(puts)


def test_health_follows_the_member(new_server):
    member, elsewhere = new_server(), "http://127.0.0.1:%d" % free_ports(1)[0]
    with Proxy(member, args=["--metrics-addr", elsewhere, "--debug"]) as p:
        p.wait_log("cannot be reached")
        status, text = page(elsewhere + "/health")
        assert status == 503 and "connection refused" in json.loads(text)["reason"]
        waiting = p.api.future("Put", key=b"k", timeout=60)
        until(lambda: p.metric("calls") == 1)
        member.start()
        waiting.result()
        assert json.loads(page(elsewhere + "/health")[1])["health"] == "true"
        assert 'grpc_method="Put"' in page(elsewhere + "/metrics")[1] and '"flag":"debug"' in p.log


def test_tls_on_both_sides(new_server, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("server", "server")
    nameless = tmp_path / "nameless.pem"
    openssl("req", "-new", "-x509", "-key", key, "-subj", "/O=proxy", "-CA", pki.ca, "-CAkey", pki.ca_key,
            "-addext", "basicConstraints=CA:FALSE", "-out", nameless)
    serving = [f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={pki.ca}"]
    member = new_server(scheme="https", args=[*serving, "--client-cert-auth"]).start()
    with Proxy(member, args=[*serving, f"--cacert={pki.ca}", f"--cert={nameless}", f"--key={key}"]) as p:
        with Api(p.target, grpc.ssl_channel_credentials(pki.ca.read_bytes(), key.read_bytes(), cert.read_bytes())) as api:
            api.Put(key=b"k", value=bytes(MB))
            assert api.Range(key=b"k").kvs[0].value == bytes(MB)
        with Api(p.target, grpc.ssl_channel_credentials(pki.ca.read_bytes())) as api, refused(grpc.StatusCode.UNAVAILABLE):
            api.Range(key=b"k")
    with Proxy(member, args=[f"--cert={nameless}", f"--key={key}", "--auto-tls"]) as p:
        p.wait_log("cannot be reached")  # it does not know the member's authority
        assert "certificate" in p.log and (p.dir / "default.proxy/fixtures/proxy/cert.pem").exists()
    with pytest.raises(AssertionError, match="has a Common Name"):
        p = Proxy(member, args=[f"--cert={cert}", f"--key={key}"], directory=tmp_path).start()


@pytest.mark.parametrize("flag,words", [
    ("--resolver-prefix=x", "belong together"), ("--experimental-leasing-prefix=x", "no reads are cached"),
    ("--cert=x", "belong together"), ("--trusted-ca-file=x", "need --cert-file"), ("--metrics-addr=x", "expected HOST:PORT"),
    ("--discovery-srv=example.test", "not both")])
def test_what_cannot_be_done_is_refused(flag, words):
    p = subprocess.run([etcd_binary(), "grpc-proxy", "start", "--endpoints=127.0.0.1:%d" % free_ports(1)[0], flag],
                       capture_output=True, text=True, timeout=20)
    assert p.returncode == 2 and words in p.stderr


@pytest.mark.parametrize("command", ["gateway", "grpc-proxy"])
def test_help_fits_80_columns(command):
    text = subprocess.run([etcd_binary(), command, "start", "--help"], capture_output=True, text=True, check=True).stdout
    assert "--discovery-srv" in text and max(map(len, text.splitlines())) <= 80


@pytest.mark.slow
@types_a_page
def test_the_guide(tmp_path):
    type_page("docs/guides/cluster.md", tmp_path, section="Running a proxy")
