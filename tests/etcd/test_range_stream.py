"""KV.RangeStream and etcdctl get --stream."""
import grpc
import pytest

from harness.api import Api, op_put, refused
from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours
from harness.server import Server
from test_grpc_proxy import Proxy

pytestmark = needs_ours
ALL = dict(key=b"k", range_end=b"l")
KEYS = 3000
# The client's window stays small, so that the server cannot send far ahead of the reader.
SMALL_WINDOW = [("grpc.http2.bdp_probe", 0)]


def fill(api, keys, value):
    for at in range(0, len(keys), 100):
        api.txn(then=[op_put(key, value) for key in keys[at:at + 100]])


def merged(chunks):
    chunks = [chunk.range_response for chunk in chunks]
    assert chunks[-1].HasField("header")
    for chunk in chunks[:-1]:
        assert chunk.kvs and not (chunk.HasField("header") or chunk.more or chunk.count)
    whole = type(chunks[0])()
    for chunk in chunks:
        whole.MergeFrom(chunk)
    return whole


@pytest.fixture(scope="module")
def filled():
    """The pairs below "t" are so small that a chunk of them is read in another thread."""
    with Server().start() as server:
        fill(server.api, [b"k%05d" % i for i in range(KEYS)], b"v" * 200)
        fill(server.api, [b"k" + b"x" * 1000 + b"%d" % i for i in range(200)], b"long")
        fill(server.api, [b"t%05d" % i for i in range(15000)], b"")
        server.api.DeleteRange(key=b"k01000", range_end=b"k01500")
        server.api.Put(key=b"k00007", value=b"w" * 1_000_000)
        yield server


@pytest.mark.parametrize("fields", [
    {}, dict(limit=1), dict(limit=8), dict(limit=2000), dict(limit=2700), dict(limit=10**6), dict(limit=-1), dict(revision=20),
    dict(revision=-1), dict(revision=40, limit=2900), dict(keys_only=True), dict(count_only=True), dict(serializable=True),
    dict(sort_order="ASCEND"), dict(sort_target="MOD"), dict(range_end=b""), dict(key=b"k00001", range_end=b""),
    dict(range_end=b"a"), dict(range_end=b"\0"), dict(key=b"t", range_end=b"u", limit=14000)], ids=str)
def test_the_chunks_make_the_response_of_range(filled, fields):
    assert merged(filled.api.range_stream(**{**ALL, **fields})) == filled.api.Range(**{**ALL, **fields})


def test_a_chunk_exceeds_its_size_by_one_pair_at_most(filled):
    chunks = [chunk.range_response.kvs for chunk in filled.api.range_stream(key=b"k", range_end=b"\0")]
    assert len(chunks) > 10
    assert all(sum(len(kv.key) + len(kv.value) for kv in kvs[:-1]) < 64 * 1024 for kvs in chunks)


@pytest.mark.parametrize("fields, code, text", [
    (dict(key=b""), "INVALID_ARGUMENT", "etcdserver: key is not provided"),
    (dict(sort_order=7), "INVALID_ARGUMENT", "etcdserver: invalid sort option"),
    (dict(revision=10**6), "OUT_OF_RANGE", "etcdserver: mvcc: required revision is a future revision"),
    (dict(sort_order="DESCEND"), "UNIMPLEMENTED", "RangeStream does not support custom sort orders"),
    (dict(sort_order="ASCEND", sort_target="VALUE"), "UNIMPLEMENTED", "RangeStream does not support custom sort orders"),
    *((dict([(name, 1)]), "UNIMPLEMENTED", "RangeStream does not support revision filters")
      for name in ("min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"))])
def test_refusals(filled, fields, code, text):
    with refused(grpc.StatusCode[code], text):
        list(filled.api.range_stream(**{**ALL, **fields}))


@pytest.fixture
def large(fresh):
    """A server with more data than the buffers between it and a client hold, and such a client."""
    for i in range(40):
        fresh.api.Put(key=b"k%02d" % i, value=b"v" * 500_000)
    with Api(fresh.target, options=SMALL_WINDOW) as slow:
        yield fresh.api, slow


def test_writes_go_on_beside_a_stream_and_do_not_show_in_it(large):
    api, slow = large
    before = api.Range(**ALL)
    stream = slow.range_stream(**ALL)
    first = next(stream)
    api.DeleteRange(key=b"k30", range_end=b"k35")
    api.Put(key=b"k39", value=b"new")
    api.Put(key=b"k99")
    api.Defragment()  # It would wait for a snapshot that the stream held.
    assert merged([first, *stream]) == before


def test_a_compaction_past_its_revision_ends_a_stream(large):
    api, slow = large
    stream = slow.range_stream(**ALL)
    next(stream)
    api.Compact(revision=api.Put(key=b"k99").header.revision)
    with refused(grpc.StatusCode.OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted"):
        list(stream)


def test_a_client_may_leave_in_the_middle(large):
    api, slow = large
    stream = slow.range_stream(**ALL)
    next(stream)
    stream.cancel()
    assert merged(api.range_stream(**ALL)).count == 40


def test_a_stream_needs_the_right_to_read_until_its_end(large):
    api, slow = large
    for name in "root", "ann":
        api.UserAdd(name=name, password="secret")
        api.RoleAdd(name=name)
        api.UserGrantRole(user=name, role=name)
    api.RoleGrantPermission(name="ann", perm=dict(permType="READ", **ALL))
    api.AuthEnable()
    root, ann = ([("token", api.Authenticate(name=name, password="secret").token)] for name in ("root", "ann"))
    with refused(grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: user name is empty"):
        next(slow.range_stream(**ALL))
    with refused(grpc.StatusCode.PERMISSION_DENIED):
        next(slow.range_stream(metadata=ann, key=b"k", range_end=b"m"))
    stream = slow.range_stream(metadata=ann, **ALL)
    next(stream)
    api.UserRevokeRole(name="ann", role="ann", metadata=root)
    with refused(grpc.StatusCode.PERMISSION_DENIED):
        list(stream)


def test_the_proxy_refuses_it_so_that_clients_fall_back_on_range(filled):
    with Proxy(filled, args=["--namespace=other/"]) as proxy:
        with refused(grpc.StatusCode.UNIMPLEMENTED, "RangeStream is not supported by the gRPC proxy"):
            next(proxy.api.range_stream(**ALL))


@pytest.mark.parametrize("args", ["k --prefix", "k --prefix --limit=2000 -w json", "k --prefix --keys-only", "none -w fields",
                                  "k l --count-only -w fields", "k00001 --print-value-only"])
def test_etcdctl_prints_the_same_with_and_without_a_stream(filled, args):
    ctl = Ctl(filled, our_etcdctl())
    assert ctl("get", "--stream", *args.split()) == ctl("get", *args.split())


def test_etcdctl_reports_a_refused_stream(filled):
    done = Ctl(filled, our_etcdctl()).run("get", "k", "--prefix", "--stream", "--order=DESCEND")
    assert (done.returncode, done.stdout) == (1, "")
    assert "code = Unimplemented desc = RangeStream does not support custom sort orders" in done.stderr
