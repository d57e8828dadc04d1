"""etcdctl make-mirror, Debian's and ours, between two servers."""
import contextlib
import time

import pytest

from harness.api import op_del, op_put
from harness.ctl import DEBIAN_ETCDCTL, Ctl, our_etcdctl
from harness.wait import PATIENCE_S


@pytest.fixture
def pair(new_server):
    return new_server().start(), new_server().start()


@contextlib.contextmanager
def mirror(binary, source, target, *flags):
    process = Ctl(source, binary=binary).spawn("make-mirror", *flags, target.target)
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def everything(server):
    return {kv.key: kv.value for kv in server.api.Range(key=b"\0", range_end=b"\0").kvs}


def wait_for(server, expected):
    deadline = time.monotonic() + PATIENCE_S
    while everything(server) != expected:
        assert time.monotonic() < deadline, "the copy does not become like the source"
        time.sleep(0.02)


@pytest.mark.parametrize("binary", [DEBIAN_ETCDCTL, our_etcdctl()], ids=["debian", "ours"])
@pytest.mark.parametrize("flags, new", [([], b"a/"), (["--dest-prefix", "copy/"], b"copy/"),
                                        (["--no-dest-prefix"], b"")])
def test_what_stands_below_a_prefix_is_copied_and_followed(pair, binary, flags, new):
    source, target = pair
    for i in range(250):
        source.api.Put(key=b"a/%03d" % i, value=b"%d" % i)
    source.api.Put(key=b"b", value=b"not below it")
    expected = {new + b"%03d" % i: b"%d" % i for i in range(250)}
    with mirror(binary, source, target, "--prefix", "a/", *flags):
        wait_for(target, expected)
        source.api.Put(key=b"a/a/1", value=b"the prefix twice")
        source.api.txn(then=[op_put(b"a/002", b"both"), op_del(b"a/003"), op_put(b"c", b"")])
        source.api.DeleteRange(key=b"a/010", range_end=b"a/110")
        expected = {new + b"%03d" % i: b"%d" % i for i in [*range(10), *range(110, 250)]}
        expected |= {new + b"a/1": b"the prefix twice", new + b"002": b"both"}
        del expected[new + b"003"]
        wait_for(target, expected)


@pytest.mark.slow
def test_a_mirror_goes_on_after_the_source_was_away(pair):
    source, target = pair
    source.api.Put(key=b"k", value=b"1")
    with mirror(our_etcdctl(), source, target, "--max-txn-ops", "30") as process:
        wait_for(target, {b"k": b"1"})
        source.restart()
        source.api.txn(then=[op_put(b"%d" % i) for i in range(100)])
        wait_for(target, {b"k": b"1", **{b"%d" % i: b"" for i in range(100)}})
        target.stop()
        source.api.Put(key=b"k", value=b"3")
        assert process.wait(20) == 1, "what cannot be written ends it"


def test_a_mirror_from_a_revision_on(pair):
    source, target = pair
    for i in range(5):
        source.api.Put(key=b"%d" % i, value=b"")
    with mirror(our_etcdctl(), source, target, "--rev", "4"):  # the first key is revision 2
        wait_for(target, {b"2": b"", b"3": b"", b"4": b""})
    source.api.Compact(revision=5)
    done = Ctl(source, binary=our_etcdctl()).run("make-mirror", "--rev", "3", target.target)
    assert done.returncode == 1 and "required revision has been compacted" in done.stderr


def test_wrong_words_are_refused(pair):
    ctl = Ctl(pair[0], binary=our_etcdctl())
    assert ctl.run("make-mirror").returncode == 128
    assert ctl.run("make-mirror", "--no-dest-prefix", "--dest-prefix", "x", "y").returncode == 128
