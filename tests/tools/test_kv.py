"""etcd-client/kv.h gives the same outcomes on v3 and on v2 keys.

ETCD_BIN=/usr/bin/etcd runs these against upstream's etcd."""
import pathlib
import subprocess

import pytest

from harness.api import op_put
from harness.ctl import our_etcdctl
from harness.wait import until

PROGRAM = pathlib.Path(our_etcdctl()).with_name("kv-steps")
pytestmark = pytest.mark.skipif(not PROGRAM.exists(), reason=f"no {PROGRAM}: a build with -Dtests=true makes it")
CREATE = -1


def steps(server, api):
    return lambda *words: subprocess.run([PROGRAM, api, server.target, *map(str, words)], check=True, text=True,
                                         stdout=subprocess.PIPE, timeout=60).stdout.strip()


@pytest.fixture
def server(new_server):
    return new_server(args=("--enable-v2", "--heartbeat-interval=10", "--election-timeout=100")).start()


@pytest.fixture(params=["v3", "v2"])
def kv(server, request):
    return steps(server, request.param)


def test_a_write_happens_only_under_its_condition(kv):
    assert [kv("get", "/d/a"), kv("delete", "/d/a"), kv("put", "/d/a", "x", 0, 1)] == ["absent", "absent", "conflict"]
    first = int(kv("put", "/d/a", "1 & 2=+%", 0, CREATE).split()[0])
    assert [kv("put", "/d/a", "x", 0, CREATE), kv("put", "/d/a", "x", 0, first + 1)] == ["conflict"] * 2
    assert kv("get", "/d/a") == "/d/a=1 & 2=+% ok"
    second = int(kv("put", "/d/a", "2", 0, first).split()[0])
    assert [kv("delete", "/d/a", "", 0, when) for when in (first, second, second)] == ["conflict", "ok", "absent"]


def test_lists_and_deletes_end_at_the_slash(kv):
    for key in ("/d/s1", "/d/s10", "/d/f/x", "/d/f/y/z", "/d/f1/x", "/d0"):
        kv("put", key, "v")
    assert [kv("get", "/d/f"), kv("list", "/none/"), kv("list", "/d0/"), kv("rmdir", "/d0/")] == ["absent", "ok", "ok", "absent"]
    assert [kv("delete", "/d/s1"), kv("rmdir", "/d/f/"), kv("rmdir", "/d/f/")] == ["ok", "ok", "absent"]
    assert [kv("list", "/d/"), kv("get", "/d0")] == ["/d/f1/x=v /d/s10=v ok", "/d0=v ok"]


def test_a_refresh_keeps_the_value_and_touches_no_other(kv):
    kv("put", "/kept", "v")
    kv("put", "/leased", "v", 1000)
    assert [kv("ttl", "/kept"), kv("ttl", "/none")] == ["-1 ok", "absent"]
    assert [kv("refresh", key, value, 1000) for key, value in (("/kept", "v"), ("/leased", "w"), ("/none", "v"), ("/leased", "v"))] \
        == ["conflict", "conflict", "absent", "ok"]
    assert 500 < int(kv("ttl", "/leased").split()[0]) <= 1000
    assert [kv("get", "/leased"), kv("ttl", "/kept")] == ["/leased=v ok", "-1 ok"]


@pytest.mark.slow
def test_a_key_with_a_ttl_expires(kv):
    kv("put", "/short", "v", 1)
    until(lambda: kv("get", "/short") == "absent")


def test_a_list_of_several_pages_is_whole(server):
    for first in range(0, 4100, 100):
        server.api.Txn(success=[op_put(b"/d/%04d" % i, b"") for i in range(first, first + 100)])
    assert steps(server, "v3")("list", "/d/").split() == [f"/d/{i:04}=" for i in range(4100)] + ["ok"]


def test_a_failed_condition_leaves_no_lease(server):
    assert steps(server, "v3")("put", "/a", "v", 1000, 7) == "conflict"
    assert not server.api.LeaseLeases().leases


@pytest.mark.parametrize("key", ["/d/../e", "/d//e", "/d/.", "d"])
def test_a_v2_key_that_etcd_would_read_as_another_is_refused(server, key):
    assert "a v2 key begins with a slash" in steps(server, "v2")("put", key, "v")
