"""Everything at once: many clients on many parts of one server. In the build with ThreadSanitizer this is what finds
races; elsewhere it shows that nothing is lost or mixed up."""
import functools

import grpc

import pytest

from harness.api import Api
from harness.crowd import Crowd
from harness.marks import needs_ours

SECONDS = 6


def own_key(api, number, count):
    key, value = b"own/%d" % number, b"%d" % count
    api.Put(key=key, value=value * 50)
    assert api.Range(key=key).kvs[0].value == value * 50


def move(api, number, count):
    """Between two keys whose sum stays the same, whoever else does so."""
    kvs = api.Range(key=b"sum/", range_end=b"sum0").kvs
    a, b = (int(kv.value) for kv in kvs)
    assert a + b == 1000
    api.Txn(compare=[dict(result="EQUAL", target="MOD", key=kv.key, mod_revision=kv.mod_revision) for kv in kvs],
            success=[dict(request_put=dict(key=kv.key, value=b"%d" % n)) for kv, n in zip(kvs, (a - 1, b + 1))])


def lease(api, number, count):
    lease = api.LeaseGrant(TTL=60).ID
    key = b"leased/%d" % number
    api.Put(key=key, value=b"x", lease=lease)
    api.LeaseRevoke(ID=lease)
    assert not api.Range(key=key).kvs


def watch(api, number, count):
    key = b"seen/%d" % number
    with api.watch() as w:
        w.send(create_request=dict(key=key))
        assert w.recv(30).created
        api.Put(key=key, value=b"%d" % count)
        assert w.recv(30).events[0].kv.value == b"%d" % count


def lock(api, number, count):
    session = api.LeaseGrant(TTL=60).ID
    held = api.Lock(name=b"lock", lease=session, timeout=60)
    n = int(api.Range(key=b"count").kvs[0].value)
    api.Put(key=b"count", value=b"%d" % (n + 1))
    assert int(api.Range(key=b"count").kvs[0].value) == n + 1
    api.Unlock(key=held.key)
    api.LeaseRevoke(ID=session)


def care(api, number, count):
    """What reads or rewrites the whole store in other threads."""
    revision = api.Status().header.revision
    api.HashKV()
    api.Hash()
    assert sum(len(r.blob) for r in api.snapshot())
    api.Defragment(timeout=60)  # waits while others read
    if revision > 100:
        api.Compact(revision=revision - 50 + number, physical=True)


def careful(api, number, count):
    try:
        care(api, number, count)
    except grpc.RpcError as e:
        assert e.code() == grpc.StatusCode.OUT_OF_RANGE, e  # compacted by the other


@pytest.mark.slow
@needs_ours
def test_many_clients_of_many_kinds_do_not_disturb_each_other(fresh):
    for key, value in {b"sum/a": b"500", b"sum/b": b"500", b"count": b"0"}.items():
        fresh.api.Put(key=key, value=value)
    crowd = Crowd(functools.partial(Api, fresh.target))
    for what, step in {"own": own_key, "move": move, "lease": lease, "watch": watch, "lock": lock}.items():
        crowd.add(what, step)
    crowd.add("care", careful, workers=2)
    crowd.run(SECONDS)
    crowd.check()
    assert fresh.stop() == 0
