"""Users and roles. What is not marked as ours also passes with upstream's etcd as ETCD_BIN."""
import base64
import concurrent.futures
import hashlib
import hmac
import json
import os
import pathlib
import pty
import select
import subprocess
import termios
import time

import grpc
import pytest

from harness.api import METHODS, Api, cmp, message, op_del, op_get, op_put, op_txn, prefix_end, refused
from harness.behind import SHORT_LOG, leader_and_learner, snapshots_sent
from harness.cluster import QUICK, Cluster, eventually
from harness.ctl import DEBIAN_ETCDCTL, Ctl, our_etcdctl
from harness.gateway import Call, b64, post
from harness.marks import OURS, VERSION, needs_ours, needs_peer
from harness.pki import Pki, openssl
from harness.server import Server, etcd_binary, peer_binaries, peer_binary, version_of
from test_moving import good, restore_with_theirs

SYNCING = ("--bcrypt-cost=4", *QUICK)
CHEAP = (*SYNCING, "--unsafe-no-fsync")
PEERS = peer_binaries()
Code = grpc.StatusCode
DENIED = Code.PERMISSION_DENIED, "etcdserver: permission denied"
NO_USER = Code.INVALID_ARGUMENT, "etcdserver: user name is empty"
BAD_TOKEN = Code.UNAUTHENTICATED, "etcdserver: invalid auth token"
BAD_PASSWORD = Code.INVALID_ARGUMENT, "etcdserver: authentication failed, invalid user ID or password"
OLD = Code.INVALID_ARGUMENT, "etcdserver: revision of auth store is old"


class As:
    """The unary calls of an Api, with a token."""

    def __init__(self, api, token):
        self.api, self.token = api, token
        self.metadata = [("token", token)] if token else []

    def __getattr__(self, name):
        return lambda **fields: getattr(self.api, name)(metadata=self.metadata, **fields)


def password_of(name):
    return f"word-of-{name}"


def login(server, name):
    return As(server.api, server.api.Authenticate(name=name, password=password_of(name)).token)


def add_user(api, name, kind=None, prefix=b"in/"):
    """With a role of the same name, if he is to have a kind of permission."""
    api.UserAdd(name=name, password=password_of(name))
    if kind:
        api.RoleAdd(name=name)
        api.RoleGrantPermission(name=name, perm=dict(permType=kind, key=prefix, range_end=prefix_end(prefix)))
        api.UserGrantRole(user=name, role=name)


def guard(server):
    """Turns authentication on, with root, and ann who has in/. Gives root."""
    add_user(server.api, "root")
    add_user(server.api, "ann", "READWRITE")
    server.api.UserGrantRole(user="root", role="root")
    server.api.AuthEnable()
    return login(server, "root")


def assert_guarded(server):
    """As guard has left it."""
    ann = login(server, "ann")
    ann.Put(key=b"in/k", value=b"v")
    with refused(*DENIED):
        ann.Put(key=b"out")
    with refused(*NO_USER):
        server.api.Range(key=b"in/k")


def succeeds(call):
    try:
        return bool(call())
    except grpc.RpcError:
        return False


@pytest.fixture
def server(new_server):
    return new_server(args=CHEAP).start()


# ---- who may, and who may not ------------------------------------------------------------------------------------------

# reader, writer and both have that permission to the keys below in/, stranger has none.
USERS = {"stranger", "reader", "writer", "both", "root"}
EVERYBODY = USERS | {"nobody", "stale"}  # no token, and one that is none
READERS, WRITERS = {"reader", "both", "root"}, {"writer", "both", "root"}
BOTH, ROOT = READERS & WRITERS, {"root"}
INSIDE, OUTSIDE, EMPTY = 1, 2, 3  # leases, by their keys
ALWAYS, HARDENED, NEWEST = (3, 4), (3, 5, 30), (3, 6, 14)  # from which release on upstream has the check
ALL_IN = dict(key=b"in/", range_end=b"in0")
LEADER = dict(name=b"in/e", key=b"in/e/1", rev=1)

TABLE = [
    ("KV/Range", dict(key=b"in/k"), READERS),
    ("KV/Range", ALL_IN, READERS),
    ("KV/Range", dict(key=b"in/k", serializable=True, count_only=True), READERS),
    ("KV/Range", dict(key=b"in0"), ROOT),
    ("KV/Range", dict(key=b"in/", range_end=b"in0\0"), ROOT),
    ("KV/Range", dict(key=b"in/", range_end=b"\0"), ROOT),
    ("KV/RangeStream", ALL_IN, READERS, (3, 7)),
    ("KV/RangeStream", dict(key=b"in/", range_end=b"in0\0"), ROOT, (3, 7)),
    ("KV/Put", dict(key=b"in/k"), WRITERS),
    ("KV/Put", dict(key=b"in/k", prev_kv=True), BOTH),
    ("KV/Put", dict(key=b"in/leased", lease=INSIDE), WRITERS),
    ("KV/Put", dict(key=b"in/k", lease=OUTSIDE), ROOT),
    ("KV/Put", dict(key=b"in"), ROOT),
    ("KV/DeleteRange", dict(key=b"in/x", range_end=b"in/y"), WRITERS),
    ("KV/DeleteRange", dict(key=b"in/x", prev_kv=True), BOTH),
    ("KV/DeleteRange", dict(key=b"in/x", range_end=b"j"), ROOT),
    ("KV/Txn", dict(success=[op_get(b"in/k")]), READERS),
    ("KV/Txn", dict(success=[op_put(b"in/k")]), WRITERS),
    ("KV/Txn", dict(compare=[cmp(b"in/k", "VERSION", "EQUAL", 0)], success=[op_put(b"in/k")]), BOTH),
    ("KV/Txn", dict(compare=[cmp(b"in/", "VERSION", "EQUAL", 0, range_end=b"j")]), ROOT),
    ("KV/Txn", dict(success=[op_del(b"in/x", prev_kv=True)]), BOTH),
    ("KV/Txn", dict(success=[op_put(b"in/k")], failure=[op_del(b"never")]), ROOT),
    ("KV/Txn", dict(success=[op_put(b"in/k", prev_kv=True)]), BOTH, HARDENED),
    ("KV/Txn", dict(success=[op_put(b"in/k", lease=OUTSIDE)]), ROOT, HARDENED),
    ("KV/Txn", dict(success=[op_txn(then=[op_put(b"in/k")])]), WRITERS, HARDENED),
    ("KV/Txn", dict(success=[op_txn(other=[op_txn(then=[op_get(b"out")])])]), ROOT, HARDENED),
    ("KV/Compact", dict(revision=1 << 40), ROOT, HARDENED),
    ("Watch/Watch", dict(create_request=ALL_IN), READERS),
    ("Watch/Watch", dict(create_request=dict(key=b"in/", range_end=b"j")), ROOT),
    ("Watch/Watch", dict(create_request=dict(key=b"in/", range_end=b"\0")), ROOT, NEWEST),
    ("Watch/Watch", dict(create_request=dict(key=b"", range_end=b"in0")), ROOT),
    ("Lease/LeaseGrant", dict(TTL=600), USERS, HARDENED),
    ("Lease/LeaseRevoke", dict(ID=99), USERS, HARDENED),
    ("Lease/LeaseRevoke", dict(ID=INSIDE), WRITERS),
    ("Lease/LeaseRevoke", dict(ID=OUTSIDE), ROOT),
    ("Lease/LeaseKeepAlive", dict(ID=EMPTY), USERS, HARDENED),
    ("Lease/LeaseKeepAlive", dict(ID=INSIDE), WRITERS, HARDENED),
    ("Lease/LeaseKeepAlive", dict(ID=OUTSIDE), ROOT, HARDENED),
    ("Lease/LeaseTimeToLive", dict(ID=OUTSIDE), USERS, HARDENED),
    ("Lease/LeaseTimeToLive", dict(ID=INSIDE, keys=True), READERS, HARDENED),
    ("Lease/LeaseTimeToLive", dict(ID=OUTSIDE, keys=True), ROOT, HARDENED),
    ("Lease/LeaseLeases", {}, ROOT, HARDENED),
    ("Lock/Lock", dict(name=b"in/l", lease=EMPTY), BOTH),
    ("Lock/Lock", dict(name=b"l", lease=EMPTY), ROOT),
    ("Lock/Unlock", dict(key=b"in/l/3"), WRITERS),
    ("Election/Campaign", dict(name=b"in/e", lease=EMPTY), BOTH),
    ("Election/Campaign", dict(name=b"e", lease=EMPTY), ROOT),
    ("Election/Proclaim", dict(leader=LEADER), BOTH),
    ("Election/Resign", dict(leader=LEADER), BOTH),
    ("Election/Leader", dict(name=b"in/led"), READERS),
    ("Election/Observe", dict(name=b"in/led"), READERS, None),  # upstream's ends without a word
    ("Cluster/MemberList", {}, USERS, HARDENED),
    ("Cluster/MemberAdd", dict(peerURLs=["OWN"]), ROOT),
    ("Cluster/MemberRemove", dict(ID=1), ROOT),
    ("Cluster/MemberUpdate", dict(ID=1, peerURLs=["OWN"]), ROOT),
    ("Cluster/MemberPromote", dict(ID=1), ROOT),
    ("Maintenance/Status", {}, USERS, NEWEST),
    ("Maintenance/Alarm", dict(action="GET"), USERS, NEWEST),
    ("Maintenance/Alarm", dict(action="DEACTIVATE", alarm="NOSPACE"), ROOT, HARDENED),
    ("Maintenance/Defragment", {}, ROOT),
    ("Maintenance/Hash", {}, ROOT),
    ("Maintenance/HashKV", {}, ROOT),
    ("Maintenance/Snapshot", {}, ROOT),
    ("Maintenance/MoveLeader", dict(targetID=1), ROOT, NEWEST),
    ("Maintenance/Downgrade", dict(action="VALIDATE", version="1.0"), ROOT, NEWEST),
    ("Backup/Increment", {}, ROOT, None),
    ("Usage/Quotas", {}, ROOT, None),
    ("Usage/Top", {}, ROOT, None),
    ("Health/Check", {}, EVERYBODY),
    ("Health/Watch", {}, EVERYBODY),
    ("Auth/Authenticate", dict(name="both", password=password_of("both")), EVERYBODY, HARDENED),
    ("Auth/AuthEnable", {}, ROOT),
    ("Auth/AuthDisable", {}, ROOT),
    ("Auth/AuthStatus", {}, EVERYBODY, None),
    ("Auth/UserAdd", dict(name="root", password="p"), ROOT),
    ("Auth/UserGet", dict(name="reader"), {"reader", "root"}),
    ("Auth/UserList", {}, ROOT),
    ("Auth/UserDelete", dict(name="none"), ROOT),
    ("Auth/UserChangePassword", dict(name="ann", password="p"), ROOT),
    ("Auth/UserGrantRole", dict(user="none", role="root"), ROOT),
    ("Auth/UserRevokeRole", dict(name="none", role="root"), ROOT),
    ("Auth/RoleAdd", dict(name="reader"), ROOT),
    ("Auth/RoleGet", dict(role="writer"), {"writer", "root"}),
    ("Auth/RoleList", {}, ROOT),
    ("Auth/RoleDelete", dict(role="none"), ROOT),
    ("Auth/RoleGrantPermission", dict(name="none", perm=ALL_IN), ROOT),
    ("Auth/RoleRevokePermission", dict(role="none", **ALL_IN), ROOT),
]
OTHER_METHODS = {"Backup/Increment": ("/steadpb.Backup/Increment", "etcdserverpb.SnapshotRequest"),
                 **{name: ("/steadpb." + name, "etcdserverpb.StatusRequest") for name in ("Usage/Quotas", "Usage/Top")},
                 "Health/Watch": ("/grpc.health.v1.Health/Watch", "grpc.health.v1.HealthCheckRequest")}


def method_of(name):
    """(path, request)"""
    return OTHER_METHODS.get(name) or METHODS[name.split("/")[1]][:2]


@pytest.fixture(scope="module")
def peopled():
    with Server(args=CHEAP) as s:
        api = s.start().api
        for name, kind in ("stranger", None), ("reader", "READ"), ("writer", "WRITE"), ("both", "READWRITE"):
            add_user(api, name, kind)
        api.Put(key=b"in/led/1")
        guard(s)
        s.callers = {"nobody": As(api, ""), "stale": As(api, "a" * 16 + ".1"), **{u: login(s, u) for u in USERS}}
        yield s


def lay_leases(root):
    for lease, key in (INSIDE, b"in/leased"), (OUTSIDE, b"out"), (EMPTY, None):
        succeeds(lambda: root.LeaseRevoke(ID=lease))
        root.LeaseGrant(ID=lease, TTL=600)
        if key:
            root.Put(key=key, lease=lease)


def refusal(server, caller, name, fields):
    """The words with which the caller is turned away; None if he gets an answer, or an error of another kind."""
    path, request = method_of(name)
    if "peerURLs" in fields:  # taken already, so no member comes of it
        fields = {**fields, "peerURLs": [f"http://{server.host}:{server.peer_port}"]}
    call = server.api._channel.stream_stream(path)(iter([message(request)(**fields).SerializeToString()]),
                                                   metadata=caller.metadata, timeout=60)
    try:
        first = next(call)
        said = message("etcdserverpb.WatchResponse").FromString(first).cancel_reason if name == "Watch/Watch" else ""
    except grpc.RpcError as e:
        assert e.code() not in (Code.UNIMPLEMENTED, Code.DEADLINE_EXCEEDED, Code.INTERNAL), e
        said = e.details()
    call.cancel()
    return next((words for words in ("permission denied", "user name is empty", "invalid auth token") if words in said), None)


@pytest.mark.parametrize("row", TABLE, ids=[f"{i}-{row[0]}" for i, row in enumerate(TABLE)])
def test_who_may(peopled, row):
    name, fields, allowed, since = (*row, ALWAYS)[:4]
    if not OURS and (not since or VERSION < since):
        pytest.skip("this release of upstream has no such check")
    for who in sorted(EVERYBODY, key=lambda who: (who in allowed, who == "root", who)):
        if who == "nobody" and "ease" in f"{name}{fields}" or who == "root" and name.endswith("Revoke"):
            lay_leases(peopled.callers["root"])
        said = refusal(peopled, peopled.callers[who], name, fields)
        expected = {"nobody": "user name is empty", "stale": "invalid auth token"}.get(who, "permission denied")
        if who in allowed:
            assert not said, who
        else:
            assert said == expected or said and not OURS, who
    if name == "Auth/AuthDisable":
        peopled.api.AuthEnable()
        peopled.callers.update({u: login(peopled, u) for u in USERS})


@needs_ours
def test_the_table_has_every_method():
    text = (pathlib.Path(__file__).parents[2] / "src/etcd/api/access.c").read_text()
    assert {part.split('"')[0] for part in text.split('PATH("')[1:]} == {method_of(row[0])[0] for row in TABLE}


def test_a_refused_watch_leaves_its_stream_open(peopled):
    with peopled.api.watch(peopled.callers["reader"].metadata) as w:
        no = w.create(b"out")
        assert no.created and no.canceled and no.watch_id == -1
        assert no.cancel_reason == "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
        assert not w.create(b"in/seen").canceled
        peopled.callers["writer"].Put(key=b"in/seen")
        assert w.events(1)[0].kv.key == b"in/seen"


@needs_ours
def test_a_deleted_user_loses_the_open_streams(server):
    root = guard(server)
    add_user(root, "bob", "READ")
    ann, bob = login(server, "ann"), login(server, "bob")
    root.Put(key=b"in/e/1", value=b"first")
    observer = server.api._server_stream("Observe", metadata=bob.metadata, name=b"in/e")
    assert next(observer).kv.value == b"first"
    with server.api.watch(ann.metadata) as hers, server.api.watch(bob.metadata) as his:
        for watch in hers, his:
            assert not watch.create(b"in/k").canceled
        root.UserDelete(name="bob")
        root.Put(key=b"in/k", value=b"secret")
        assert hers.events(1)[0].kv.value == b"secret"
        root.Put(key=b"in/e/1", value=b"secret")
        with refused(*DENIED):
            his.recv()
        with refused(*DENIED):
            next(observer)


@needs_ours
def test_a_large_write_is_judged_like_a_small_one(server):
    """The keys of a lease are looked at only when it is applied, which for so many happens in another thread."""
    server.api.LeaseGrant(ID=1, TTL=600)
    for i in range(50):
        server.api.txn(then=[op_put(b"in/%d/%d" % (i, k), lease=1) for k in range(120)])
    server.api.Put(key=b"out", lease=1)
    root, ann = guard(server), login(server, "ann")
    with refused(*DENIED):
        ann.LeaseRevoke(ID=1)
    assert root.DeleteRange(key=b"out").deleted == 1
    ann.LeaseRevoke(ID=1)
    assert ann.Range(**ALL_IN).count == 0


@needs_ours
@pytest.mark.parametrize("how", ["put", "other branch", "large transaction", "while off"])
def test_a_foreign_key_on_a_lease_with_many_is_noticed(new_server, how):
    """The member remembers a prefix of such a lease's keys, and reads them no more."""
    s = new_server(args=[*CHEAP, "--max-txn-ops=6000"]).start()
    root, ann = guard(s), login(s, "ann")
    ann.LeaseGrant(ID=1, TTL=600)
    for i in range(12):
        ann.Put(key=b"in/%d" % i, lease=1)
    foreign = op_put(b"in", lease=1)
    if how == "put":
        root.Put(**foreign["request_put"])
    elif how == "other branch":
        root.Txn(compare=[cmp(b"in/0", "VERSION", "EQUAL", 0)], failure=[op_txn(then=[foreign])])
    elif how == "large transaction":
        root.Txn(success=[foreign, *(op_put(b"%d" % i) for i in range(5500))])
    else:
        root.AuthDisable()
        s.api.txn(then=[foreign])
        s.api.AuthEnable()
        root, ann = login(s, "root"), login(s, "ann")
    for call in (lambda: ann.Put(key=b"in/k", lease=1), lambda: ann.LeaseRevoke(ID=1),
                 lambda: ann.LeaseTimeToLive(ID=1, keys=True)):
        with refused(*DENIED):
            call()
    root.DeleteRange(key=b"in")
    ann.Put(key=b"in/k", lease=1)
    root.RoleRevokePermission(role="ann", **ALL_IN)
    root.RoleGrantPermission(name="ann", perm=dict(permType="WRITE", key=b"in/1", range_end=b"in0"))
    with refused(*DENIED):
        ann.LeaseRevoke(ID=1)


def test_leases_and_abandoned_locks_end_under_authentication(server):
    root, ann = guard(server), login(server, "ann")
    eventually(lambda: succeeds(lambda: ann.Put(key=b"in/brief", lease=ann.LeaseGrant(TTL=1).ID)))
    ann.Lock(name=b"in/l", lease=ann.LeaseGrant(TTL=600).ID)
    if OURS:
        waiting = server.api.future("Lock", timeout=60, metadata=ann.metadata, name=b"in/l", lease=ann.LeaseGrant(TTL=600).ID)
        eventually(lambda: ann.Range(key=b"in/l/", range_end=b"in/l0").count == 2)
        root.RoleAdd(name="a-new-revision")
        waiting.cancel()
    eventually(lambda: ann.Range(**ALL_IN).count == 1)


# ---- passwords and tokens ----------------------------------------------------------------------------------------------

def test_tokens_end_with_password_user_and_authentication(server):
    with refused(Code.FAILED_PRECONDITION, "etcdserver: authentication is not enabled"):
        login(server, "root")
    root, ann = guard(server), login(server, "ann")
    for name, password in ("ann", "wrong"), ("ann", ""), ("ann", password_of("ann") + "\0"), ("none", "p"):
        with refused(*BAD_PASSWORD):
            server.api.Authenticate(name=name, password=password)
    root.UserChangePassword(name="ann", password="new")
    with refused(*BAD_TOKEN):
        ann.Range(key=b"in/k")
    with refused(*BAD_PASSWORD):
        login(server, "ann")
    ann = As(server.api, server.api.Authenticate(name="ann", password="new").token)
    server.api.Range(key=b"in/k", metadata=[("authorization", "Bearer " * OURS + ann.token)])
    root.UserDelete(name="ann")
    with refused(*BAD_TOKEN):
        ann.Range(key=b"in/k")
    root.AuthDisable()
    server.api.AuthEnable()
    with refused(*BAD_TOKEN):
        root.Range(key=b"k")


@needs_ours
def test_no_password_reaches_a_file_and_bad_ones_are_refused(server):
    root = guard(server)
    root.UserAdd(name="cn", password=password_of("cn"), options=dict(no_password=True))
    root.UserChangePassword(name="ann", password=password_of("anew"))
    for name in "cn", "ann", password_of("name"):
        assert not succeeds(lambda: login(server, name))
    for password in "a\0b", "x" * 73:
        with refused(Code.INVALID_ARGUMENT, "etcdserver: a password may have up to 72 bytes, and no NUL"):
            root.UserAdd(name="bob", password=password)
    with refused(Code.RESOURCE_EXHAUSTED):
        root.RoleAdd(name="r" * 2000)
    assert server.stop() == 0
    for path in server.dir.rglob("*"):
        assert path.is_dir() or b"word-of-" not in path.read_bytes(), path


@needs_ours
def test_others_are_served_while_logins_wait(new_server):
    """An unknown name takes as long as the default cost: a minute of processor time for all."""
    s = new_server(args=CHEAP).start()
    guard(s)
    s.args = []
    root = login(s.restart(), "root")
    logins = [s.api.future("Authenticate", timeout=600, name="none", password="p") for _ in range(1000)]
    root.Put(key=b"k", value=b"v")
    assert root.Range(key=b"k").count == 1 and root.HashKV().hash
    assert not logins[-1].done()
    threads = [int(t) for t in os.listdir(f"/proc/{s.process.pid}/task")]
    assert {os.getpriority(os.PRIO_PROCESS, t) for t in threads} == {os.getpriority(os.PRIO_PROCESS, s.process.pid)}
    assert s.stop() == 0


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def signed(secret, alg="HS256", **claims):
    text = ".".join(encode(json.dumps(part).encode()) for part in (dict(alg=alg), claims))
    return text + "." + encode(hmac.new(secret, text.encode(), hashlib.sha256).digest())


@pytest.mark.slow
@needs_ours
def test_signed_tokens_and_a_key_that_changes(new_server, tmp_path):
    (key := tmp_path / "key").write_bytes(b"first")
    s = new_server(args=[*CHEAP, f"--auth-token=jwt,sign-method=HS256,priv-key={key},ttl=1h"]).start()
    root, ann = guard(s), login(s, "ann")
    claims = dict(username="ann", revision=root.AuthStatus().authRevision, exp=int(time.time()) + 3600)
    As(s.api, signed(b"first", **claims)).Put(key=b"in/k")
    for token in (signed(b"other", **claims), signed(b"first", alg="none", **claims), "a.b.c",
                  signed(b"first", **{**claims, "exp": 1}), signed(b"first", **claims, nbf=1 << 40)):
        with refused(*BAD_TOKEN):
            As(s.api, token).Range(key=b"in/k")
    brief = As(s.api, signed(b"first", **{**claims, "exp": int(time.time()) + 1}))
    eventually(lambda: not succeeds(lambda: brief.Range(key=b"in/k")))
    root.RoleAdd(name="a-new-revision")
    with refused(*OLD):
        ann.Range(key=b"in/k")
    ann = login(s, "ann")
    (tmp_path / "new").write_bytes(b"second")
    (tmp_path / "new").rename(key)
    eventually(lambda: not succeeds(lambda: ann.Range(key=b"in/k")))
    assert_guarded(s)
    assert s.stop() == 0


@needs_ours
@needs_peer
@pytest.mark.parametrize("method, kind", [("PS256", ["RSA"]), ("ES512", ["EC", "-pkeyopt", "ec_paramgen_curve:P-521"])])
def test_signed_tokens_pass_between_the_makes(new_server, tmp_path, method, kind):
    openssl("genpkey", "-algorithm", *kind, "-out", tmp_path / "pkcs8")
    openssl("pkey", "-in", tmp_path / "pkcs8", "-traditional", "-out", tmp_path / "key")
    args = [*CHEAP, f"--auth-token=jwt,sign-method={method},priv-key={tmp_path}/key"]
    ours, theirs = new_server(args=args).start(), new_server(binary=peer_binary(), args=args).start()
    tokens = guard(ours).token, guard(theirs).token
    As(theirs.api, tokens[0]).UserList()
    As(ours.api, tokens[1]).UserList()


@needs_ours
def test_a_key_that_is_none_stops_the_start(new_server, tmp_path):
    (tmp_path / "key").write_text("not-a-key")
    s = new_server(args=[f"--auth-token=jwt,sign-method=RS256,priv-key={tmp_path}/key"]).spawn()
    assert s.wait_exit() == 3 and "priv-key is no key for RS256" in s.log and "not-a-key" not in s.log


def test_a_certificate_names_the_user(new_server, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("server", "root")
    s = new_server(scheme="https", args=[*CHEAP, f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={pki.ca}",
                                         "--client-cert-auth"]).start()

    def holder(cert, key):
        return Api(s.target, grpc.ssl_channel_credentials(pki.ca.read_bytes(), key.read_bytes(), cert.read_bytes()))
    with holder(cert, key) as s._api, holder(*pki.issue("ann", "ann")) as ann:
        root = guard(s)
        s.api.UserList()
        ann.Put(key=b"in/k")
        with refused(*DENIED):
            ann.Put(key=b"out")
        As(ann, root.token).Put(key=b"out")
        with refused(*BAD_TOKEN):
            As(ann, "none.1").Put(key=b"in/k")
        with refused(*NO_USER):
            ann.Put(key=b"in/k", metadata=[("grpcgateway-accept", "*/*")])
    assert s.stop() == 0 or not OURS


# ---- restarts, backups, other members ------------------------------------------------------------------------------------

@pytest.mark.parametrize("end", [Server.kill, Server.stop])
def test_users_survive(server, end):
    guard(server)
    end(server)
    assert_guarded(server.start())


def saved(server, path, *flags):
    Ctl(server, our_etcdctl(), [f"--user=root:{password_of('root')}"])("snapshot", "save", str(path), *flags)
    return path


@needs_ours
def test_backups_have_the_users_unless_they_are_dropped(server, new_server, tmp_path):
    server.api.Put(key=b"k")
    before = saved(server, tmp_path / "before")
    guard(server)
    whole, increment = saved(server, tmp_path / "whole"), saved(server, tmp_path / "increment", f"--since={before}")
    for files in [whole], [before, increment]:
        s = new_server(args=CHEAP)
        good("snapshot", "restore", *files, "--data-dir", s.data_dir)
        assert_guarded(s.start())
    s = new_server()
    good("snapshot", "restore", whole, "--data-dir", s.data_dir, "--drop-auth")
    assert s.start().api.Range(key=b"k").count == 1 and not s.api.UserList().users


@needs_ours
@needs_peer
def test_users_move_out_and_in(server, new_server, tmp_path):
    guard(server)
    good("export", saved(server, tmp_path / "ours"), tmp_path / "theirs")
    theirs = restore_with_theirs(new_server(binary=peer_binary(), args=SYNCING), tmp_path / "theirs").start()
    assert_guarded(theirs)
    add_user(login(theirs, "root"), "bob", "READ")
    theirs.kill()  # bob may be in its log only
    back = new_server(args=CHEAP)
    good("import", theirs.data_dir, "--data-dir", back.data_dir)
    assert_guarded(back.start())
    assert login(back, "bob").Range(key=b"in/k").count == 1


@pytest.mark.slow
@needs_ours
def test_a_member_that_is_far_behind_gets_the_users_by_snapshot():
    def catch_up():
        for _ in range(5):  # the log is cut at checkpoints, and a hash waits for one
            for _ in range(12):
                root.Put(key=b"again")
            root.Hash()
        far.start()

    with leader_and_learner(args=SHORT_LOG + CHEAP) as (c, leader, far):
        root = guard(leader)
        catch_up()
        assert_guarded(far)
        far.stop()
        root.UserRevokeRole(name="ann", role="ann")
        catch_up()
        with refused(*DENIED):
            login(far, "ann").Range(key=b"in/k")
        whole, *_, increment = snapshots_sent(leader)
        assert whole[1] == 0 and increment[1] > 0


@needs_ours
def test_a_member_that_lags_serves_nothing_on_revoked_rights():
    with leader_and_learner(args=SYNCING) as (c, leader, far):
        far.may_stall()
        root, ann = guard(leader), login(far.start(), "ann")
        with far.stalled():
            root.UserRevokeRole(name="ann", role="ann")
            root.Put(key=b"in/k", value=b"not for her")
            calls = [far.api.future(method, timeout=60, metadata=ann.metadata, key=b"in/k") for method in ("Range", "Put")]
            far.api.Check()  # on the same connection: they have arrived
        assert all(call.exception() for call in calls)
        assert root.Range(key=b"in/k").kvs[0].value == b"not for her"


@needs_ours
def test_a_member_that_lags_waits_for_a_token_and_a_grant():
    with leader_and_learner(args=SYNCING) as (c, leader, far):
        far.may_stall()
        root, ann = guard(leader), login(far.start(), "ann")
        root.LeaseGrant(ID=1, TTL=600)
        with far.stalled():
            fresh = login(leader, "ann")
            root.RoleGrantPermission(name="ann", perm=dict(permType="READ", key=b"granted"))
            good = [far.api.future("Range", timeout=60, metadata=ann.metadata, key=b"granted", serializable=True),
                    far.api.future("Put", timeout=60, metadata=fresh.metadata, key=b"in/k")]
            bad = far.api.future("Range", timeout=60, metadata=fresh.metadata, key=b"out")
            far.api.future("Range", metadata=fresh.metadata, key=b"in/given-up").cancel()
            watch, renewals = far.api.watch(fresh.metadata), far.api.keep_alive(fresh.metadata)
            for key in b"out", b"granted":
                watch.send(create_request=dict(key=key))
            renewals.send(ID=1)
            renewals.half_close()
            as_json = Call(far, "/v3/kv/range", {"key": b64("in/k")}, {"Authorization": fresh.token})
            far.api.Check()  # on the same connection: they have arrived
        with watch, renewals, as_json:
            assert all(call.result().header for call in good) and bad.exception().details() == DENIED[1]
            assert [watch.recv(60).canceled for _ in range(2)] == [True, False]
            assert renewals.recv(60).TTL == 600 and as_json.answer.status == 200
        with refused(*BAD_TOKEN):
            As(far.api, "a" * 16 + ".1000000").Range(key=b"in/k")


@needs_ours
def test_long_reads_take_turns_and_are_bounded_for_each_user(tmp_path):
    with Cluster(1, args=[*SYNCING, "--max-long-reads-per-user=20", "--max-txn-ops=12000", f"--access-log={tmp_path}/log"]) as c:
        c[0].may_stall()
        s = c.start()[0]
        s.api.txn(then=[op_put(b"in/%d" % i) for i in range(12000)])
        root, ann = guard(s), login(s, "ann")
        root.Hash()  # waits until the store is synced

        def long_read(who):
            return s.api.future("Range", timeout=60, metadata=who.metadata, **ALL_IN)
        with s.stalled("snap/db"):
            ann.Put(key=b"in/new")
            first = long_read(ann)  # commits the store; those behind the next write wait until that is synced
            ann.Put(key=b"in/newer")
            calls = [first, *(long_read(ann) for _ in range(30)), long_read(root)]
            assert ann.Range(key=b"in/new").count == 1
        errors = [(e.code(), e.details()) for call in calls if (e := call.exception())]
        assert errors in ([(Code.RESOURCE_EXHAUSTED, "etcdserver: too many requests")] * n for n in (10, 11))
        assert f"stead_long_reads_refused_total {len(errors)}\n" in s.page("/metrics")
        assert long_read(ann).result().count == 12002 and s.stop() == 0
    lines = map(json.loads, (tmp_path / "log").read_text().splitlines())
    served = [line["user"] for line in lines if line.get("end") == "in0" and line["call"] == "KV/Range" and line["code"] == "OK"]
    assert served.index("root") < len(served) - 2  # asked last, but for the one at the end


@needs_ours
@pytest.mark.parametrize("version", [None, *sorted(PEERS)])
def test_members_judge_alike(version):
    """One voter, so that no election comes between. Upstream's learners serve no clients, so theirs leads."""
    with Cluster(binaries=[PEERS.get(version)], args=CHEAP) as c:
        first = c.start()[0]
        ours = c.join(learner=True)
        root = guard(first)

        # Upstream's 3.5 sometimes refuses even root just after a change of users. Hash makes it commit its store.
        def has_committed():
            try:
                return root.Hash()
            except grpc.RpcError as error:
                assert version and error.code() == DENIED[0], error
        eventually(has_committed)
        if version == "3.4":
            eventually(lambda: '"etcdcluster":"3.4' in ours.page("/version"))
            with refused(Code.FAILED_PRECONDITION):
                login(ours, "root").UserAdd(name="bob", password="p")
        add_user(root if version == "3.4" else login(ours, "root"), "bob", "WRITE", b"in/bob/")
        root = login(first, "root")  # The learner may have applied those changes before the leader has.
        eventually(has_committed)
        root.Put(key=b"out", lease=root.LeaseGrant(ID=1, TTL=600).ID)
        for m, other in (first, ours), (ours, first):
            assert_guarded(m)
            bob = login(m, "bob")
            for fields in dict(key=b"in/k"), dict(key=b"in/bob/k", lease=1), dict(key=b"in/bob/k", prev_kv=True):
                with refused(*DENIED):
                    bob.Put(**fields)
            with refused(*DENIED):
                bob.LeaseRevoke(ID=1)
            login(other, "root")  # by which it has applied all before
            revision = As(other.api, bob.token).Put(key=b"in/bob/k").header.revision
        assert len({login(m, "root").HashKV(revision=revision).hash for m in c.members}) == 1
        if version != "3.4":
            assert len({login(m, "root").AuthStatus().authRevision for m in c.members}) == 1


@needs_ours
def test_a_promotion_takes_the_token_to_a_leader_of_upstreams():
    found = pathlib.Path(os.environ.get("PEER_ETCDS", pathlib.Path(__file__).parents[2] / ".cache/peers")).glob("*/usr/bin/etcd")
    newest = max(map(str, found), key=version_of, default=None)
    if not newest or version_of(newest) < (3, 5, 30):
        pytest.skip("older releases of upstream ignore the token")
    with Cluster(binaries=[newest], args=CHEAP) as c:
        first = c.start()[0]
        ours = c.join(learner=True)
        member = c.id_of(ours)
        guard(first)
        ctl = Ctl(ours, our_etcdctl(), [f"--user=root:{password_of('root')}", "--command-timeout=30s"])
        eventually(lambda: "in sync" not in ctl.run("member", "promote", member).stderr)
        assert not any(m.isLearner for m in login(ours, "root").MemberList().members)


# ---- clients -------------------------------------------------------------------------------------------------------------

AS_ROOT, AS_ANN = "--user=root:r", "--user=ann:a"
SESSION = [
    ("auth enable",), ("user add root:r",), ("user add root:again",), ("user add ann --interactive=false", "a\n"),
    ("user add bob", "b\nb\n"), ("user add eve", "e\nf\n"), ("user add cn --no-password",),
    ("user add dan --new-user-password=d",), ("role add web",), ("role grant-permission web readwrite in/ --prefix",),
    ("role grant-permission web read a c",), ("role grant-permission web write x --from-key",),
    ("role grant-permission web READ k",), ("role grant-permission web all k",), ("user grant-role ann web",),
    ("user grant-role ann none",), ("role get web",), ("user get ann",), ("user get ann --detail",), ("user list",),
    ("role revoke-permission web a c",), ("role revoke-permission web k",), ("role revoke-permission web x --from-key",),
    ("role revoke-permission web k",), ("auth enable",), ("get in/k",), (f"{AS_ROOT} role list",), (f"{AS_ANN} put in/k v",),
    (f"{AS_ANN} put out v",), ("--user=ann get in/k", "a\n"), ("--user=ann --password=a get in/k",), ("--user=ann:b get in/k",),
    (f"{AS_ANN} lock in/l true",), (f"{AS_ROOT} user passwd bob", "c\nc\n"), ("--user=bob:c user get bob",),
    (f"{AS_ROOT} user revoke-role ann web",), (f"{AS_ROOT} user delete root",), (f"{AS_ROOT} user delete dan",),
    (f"{AS_ROOT} role delete web",), (f"{AS_ROOT} auth disable",), ("get in/k",)]


def at_terminal(ctl, words, typed):
    """(status, what it has shown, its error). Each line is typed once it is asked for."""
    outer, inner = pty.openpty()
    with subprocess.Popen([ctl.binary, *ctl.flags, *words], stdin=inner, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          env=ctl.env, bufsize=0) as p:
        shown = b""
        for line in typed.splitlines(keepends=True):
            while "--interactive=false" not in words and not shown.endswith(b": "):
                assert (piece := p.stdout.read(100)), shown
                shown += piece
            shown += b"|"
            if "--interactive=false" not in words:
                eventually(lambda: not termios.tcgetattr(inner)[3] & termios.ECHO)
            os.write(outer, line.encode())
        rest, errors = p.communicate(timeout=60)
    assert termios.tcgetattr(inner)[3] & termios.ECHO
    os.close(outer)
    os.close(inner)
    return p.returncode, shown + rest, [line for line in errors.splitlines() if line.startswith(b"Error")]


@needs_ours
@pytest.mark.skipif(not os.access(DEBIAN_ETCDCTL, os.X_OK), reason="Debian's etcd-client is not installed")
def test_both_etcdctls_say_the_same(new_server):
    ours, theirs = (Ctl(new_server(args=CHEAP).start(), binary) for binary in (our_etcdctl(), DEBIAN_ETCDCTL))

    def session(ctl):
        return [(line, at_terminal(ctl, line.split(), "".join(typed))) for line, *typed in SESSION]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        said, expected = pool.map(session, (ours, theirs))
    assert said == expected
    assert ours("auth", "status").startswith("Authentication Status: false\nAuthRevision: ")


@needs_ours
def test_a_watch_of_etcdctl_logs_in_again(server):
    def event():
        assert select.select([watch.stdout], [], [], 60)[0]
        return " ".join(watch.stdout.readline().strip() for _ in range(3))

    root = guard(server)
    ctl = Ctl(server, our_etcdctl(), [f"--user=ann:{password_of('ann')}"])
    ctl("endpoint", "health")  # though she may not read the key that it asks for
    with ctl.spawn("watch", "--rev=1", "in/k") as watch:
        try:
            root.Put(key=b"in/k", value=b"1")
            assert event() == "PUT in/k 1"
            root.UserChangePassword(name="ann", password=password_of("ann"))  # ends her token
            server.kill()
            login(server.start(), "root").Put(key=b"in/k", value=b"2")
            assert event() == "PUT in/k 2"
        finally:
            watch.kill()


@needs_ours
def test_the_tools_log_in(server, tmp_path):
    add_user(server.api, "smith", "READWRITE", b"\x01")
    server.api.RoleGrantPermission(name="smith", perm=dict(permType="READWRITE", key=b"\0", range_end=b"\0"))
    guard(server).Put(key=b"/a", value=b"rendered")
    (tmp_path / "in").write_text('{{key "/a"}}')
    password = password_of("smith")

    def tool(name, *args):
        return subprocess.run([pathlib.Path(etcd_binary()).with_name(name), *args], capture_output=True, text=True, timeout=60)
    assert tool("locksmithctl", f"-endpoint={server.url}", "lock", "m").returncode != 0
    assert tool("locksmithctl", f"-endpoint={server.url}", "-etcd-username=smith", f"-etcd-password={password}",
                "lock", "m").returncode == 0
    done = tool("consul-template", "-once", f"-etcd-endpoints={server.url}", f"-etcd-user=smith:{password}",
                f"-template={tmp_path}/in:{tmp_path}/out")
    assert done.returncode == 0 and (tmp_path / "out").read_text() == "rendered", done.stderr


def test_json_over_http_passes_the_same_gate(server):
    def ask(path, token=None, **body):
        return post(server, "/v3" + path, body, headers={"Authorization": token} if token else {})
    root = guard(server)
    assert ask("/auth/user/add", root.token, name="bob", password="p")[0] == 200
    assert ask("/auth/role/grant", root.token, name="ann", perm=dict(permType="WRITE", key=b64("bob")))[0] == 200
    assert ask("/auth/user/grant", root.token, user="bob", role="ann")[0] == 200
    assert ask("/auth/user/get", root.token, name="bob")[1]["roles"] == ["ann"]
    bob = ask("/auth/authenticate", name="bob", password="p")[1]["token"]
    for token, key, status in (bob, "bob", 200), (bob, "out", 403), ("none.1", "bob", 401), (None, "bob", 400):
        assert ask("/kv/put", token, key=b64(key))[0] == status


def test_python_etcd3(new_server, tmp_path):
    """It sends tokens over TLS only."""
    import etcd3
    pki = Pki(tmp_path)
    cert, key = pki.issue("server", "server")
    s = new_server(scheme="https", args=[*CHEAP, f"--cert-file={cert}", f"--key-file={key}"]).start()
    s._api = Api(s.target, grpc.ssl_channel_credentials(pki.ca.read_bytes()))
    guard(s)
    client = etcd3.client(s.host, s.port, ca_cert=str(pki.ca), user="ann", password=password_of("ann"))
    client.put("in/k", "v")
    assert client.get("in/k")[0] == b"v"
    with refused(*DENIED):
        client.get("out")
    client.close()
