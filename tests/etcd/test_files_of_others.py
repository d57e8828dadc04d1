"""Data directories and files of other programs: refused with whose they are, and left as they were."""
import hashlib
import pathlib
import struct
import subprocess
import time

import pytest

from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours, needs_peer
from harness.server import etcd_binary, peer_binary
from harness.wait import PATIENCE_S

pytestmark = needs_ours

ETCDUTL = pathlib.Path(etcd_binary()).with_name("etcdutl")


def bbolt_page(number, flags, content):
    return (struct.pack("<QHHI", number, flags, 0, 0) + content).ljust(4096, b"\0")


def bbolt_database():
    """Two root records, as the etcd written in Go begins its store, and a page with a key."""
    root = struct.pack("<IIIIQQQQQ", 0xED0CDAED, 2, 4096, 0, 3, 0, 2, 4, 1)
    return b"".join([bbolt_page(0, 4, root), bbolt_page(1, 4, root), bbolt_page(2, 16, b""),
                     bbolt_page(3, 2, b"\0\0\0\x10key" + b"services/ten-years-of-work")])


# The first record of its log: a length, and a protobuf of type crc.
LOG_OF_GO = bytes.fromhex("0400000000000084 0804100000000000 1d00000000000083 080110a2d2b7111a")
SEGMENT_OF_GO = "member/wal/0000000000000000-0000000000000000.wal"

# What stands in the data directory, and what the refusal says of it.
FOLDERS = {
    "another etcd": ({"member/snap/db": bbolt_database(), SEGMENT_OF_GO: LOG_OF_GO,
                      "member/snap/0000000000000002-0000000000000001.snap": b"snap"},
                     "another etcd (bbolt format)"),
    "its log alone": ({SEGMENT_OF_GO: LOG_OF_GO}, "the log of another etcd"),
    "something else": ({"member/snap/db": b"the members of our choir", "letter.txt": b"Dear all"},
                       "no store of ours"),
    "a lock of others": ({"member/snap/db-lock": b"4711\n"}, "no file of a store of ours"),
    "a spare of others": ({"member/wal/spare": b"tyre, jack"}, "no file of a log of ours"),
}


def lay_down(folder, files):
    for name, content in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)


def content_of(folder):
    """Every name with its mode and, of files, a sum of the content."""
    return {str(p.relative_to(folder)): (p.stat().st_mode, p.is_file() and
                                         hashlib.sha256(p.read_bytes()).hexdigest())
            for p in sorted(folder.rglob("*"))}


def refusal_of(server):
    server.spawn()
    assert server.wait_exit() > 0
    return server.fresh_log()


@pytest.mark.parametrize("name", FOLDERS)
def test_a_directory_of_others_is_refused_and_stays(new_server, name):
    files, says = FOLDERS[name]
    server = new_server()
    lay_down(server.data_dir, files)
    before = content_of(server.data_dir)
    log = refusal_of(server)
    assert says in log and "--data-dir" in log, log
    for command in ["defrag"], ["check"]:
        done = subprocess.run([ETCDUTL, *command, "--data-dir", server.data_dir], text=True,
                              capture_output=True, timeout=20)
        assert done.returncode == 6 and says in done.stderr, done.stderr
    assert content_of(server.data_dir) == before


@pytest.mark.slow
@needs_peer
def test_a_real_directory_of_another_etcd_stays_and_its_keys_can_be_copied(new_server):
    theirs = new_server(binary=peer_binary()).start()
    for i in range(50):
        theirs.api.Put(key=b"service/%d" % i, value=b"10.0.0.%d" % i)
    theirs.stop()
    before = content_of(theirs.data_dir)
    log = refusal_of(new_server(directory=theirs.dir))
    assert "another etcd (bbolt format)" in log and "make-mirror" in log, log
    assert f"etcdutl import {theirs.data_dir} --data-dir" in log, log
    assert content_of(theirs.data_dir) == before

    theirs.start()
    ours = new_server().start()
    mirror = Ctl(theirs, binary=our_etcdctl()).spawn("make-mirror", ours.target)
    deadline = time.monotonic() + PATIENCE_S
    while ours.api.Range(key=b"service/49").count == 0 and time.monotonic() < deadline:
        time.sleep(0.02)
    mirror.kill()
    mirror.communicate()
    assert ours.api.Range(key=b"service/", range_end=b"service0").count == 50


def test_a_log_directory_of_others_is_refused_and_stays(new_server):
    server = new_server()
    elsewhere = server.dir / "photos"
    lay_down(elsewhere, {"spare.tmp": b"wedding", "0.jpg": b"\xff\xd8"})
    before = content_of(elsewhere)
    server.args += ["--wal-dir", str(elsewhere)]
    assert "no file of a log of ours" in refusal_of(server)
    assert content_of(elsewhere) == before
    assert not server.data_dir.exists()
