"""A full disk: writes fail with the protocol's error, reads go on, and all recovers when space
returns. On a small tmpfs."""
import os
import pathlib
import subprocess
import time

import grpc
import pytest

from harness.disk import disk_of, fill_up
from harness.marks import needs_ours, needs_root
from harness.server import etcd_binary
from harness.snapshot import format_of, snapshot_parts

pytestmark = [needs_ours, needs_root]

SIZE_MB = 96
RECOVERY_S = 15


@pytest.fixture
def small_disk(request):
    with disk_of(getattr(request, "param", SIZE_MB)) as path:
        yield path


def write_until_refused(api, limit=4000):
    """{key: value} of what was acknowledged, and the refusal."""
    written = {}
    for i in range(limit):
        key, value = b"k%05d" % i, b"%d" % i + b"v" * 20000
        try:
            api.Put(key=key, value=value)
        except grpc.RpcError as e:
            return written, e
        written[key] = value
    return written, None


def wait_writable(api):
    deadline = time.monotonic() + RECOVERY_S
    while True:
        try:
            return api.Put(key=b"after", value=b"space is back")
        except grpc.RpcError as e:
            assert e.code() == grpc.StatusCode.RESOURCE_EXHAUSTED, e
            assert time.monotonic() < deadline, "still refused with space again"
            time.sleep(0.2)


def read_all(api):
    return {kv.key: kv.value for kv in api.Range(key=b"k", range_end=b"l").kvs}


def test_full_disk_and_back(small_disk, new_server):
    server = new_server()
    server.data_dir = small_disk / "data"
    server.start()
    server.api.Put(key=b"k-before", value=b"x")
    ballast = fill_up(small_disk)
    written, error = write_until_refused(server.api)
    assert error, "the disk was never full"
    assert (error.code(), error.details()) == (grpc.StatusCode.RESOURCE_EXHAUSTED,
                                               "etcdserver: mvcc: database space exceeded")
    written[b"k-before"] = b"x"
    assert server.alive()
    assert read_all(server.api) == written, "reads go on, with everything acknowledged"
    with server.api.watch() as w:
        w.create(b"k-before", start_revision=2)
        assert w.events(1)
    os.unlink(ballast)
    wait_writable(server.api)
    server.kill()
    server.start()
    assert read_all(server.api) == written
    assert server.api.Range(key=b"after").count == 1


def test_kill_and_restart_on_a_full_disk(small_disk, new_server):
    """It starts (or says that it cannot for want of space), and loses nothing either way."""
    server = new_server()
    server.data_dir = small_disk / "data"
    server.start()
    ballast = fill_up(small_disk)
    written, error = write_until_refused(server.api)
    assert error
    server.kill()
    server.spawn()
    try:
        server.wait_ready()
        assert read_all(server.api) == written
        server.kill()
    except AssertionError:
        assert server.process.poll() not in (None, 0)
        assert "space" in server.fresh_log().lower(), server.fresh_log()[-2000:]
    os.unlink(ballast)
    server.start()
    assert read_all(server.api) == written
    wait_writable(server.api)


def fill(api, megabytes):
    for i in range(megabytes):
        api.Put(key=b"k%02d" % i, value=b"%d" % i + b"v" * 1000000)
    return read_all(api)


# Half full, and what is left is less than a copy and its spare room need.
half_full = pytest.mark.parametrize("small_disk", [200], indirect=True)
each_format = pytest.mark.parametrize("form", ["native", "bbolt"])


@pytest.mark.slow
@half_full
@each_format
def test_a_backup_needs_no_room(small_disk, new_server, tmp_path, form):
    """When there is none for a copy; others write meanwhile."""
    server, restored = new_server(), new_server()
    server.data_dir = small_disk / "data"
    want = fill(server.start().api, 40)
    with open(tmp_path / "s.db", "wb") as f:
        for i, part in enumerate(snapshot_parts(server, form)):
            f.write(part)
            if i % 50 == 0:
                server.api.Put(key=b"k%02d" % (i // 50 % 40), value=b"later")
    assert "no room on the disk for a copy" in server.log and format_of((tmp_path / "s.db").read_bytes()) == form
    done = subprocess.run([pathlib.Path(etcd_binary()).with_name("etcdutl"), "snapshot", "restore", tmp_path / "s.db",
                           "--data-dir", restored.data_dir], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert read_all(restored.start().api) == want


@pytest.mark.slow
@half_full
@each_format
def test_a_backup_that_nobody_takes_holds_no_room(small_disk, new_server, form):
    server = new_server()
    server.data_dir = small_disk / "data"
    fill(server.start().api, 40)
    call = snapshot_parts(server, form)
    next(call)  # and no more: the client's window fills up
    server.wait_log("failed to send a snapshot", 30)
    server.api.Put(key=b"after", value=b"v")
    with pytest.raises(grpc.RpcError):
        list(call)


@pytest.mark.slow
@half_full
def test_clients_that_leave_a_backup_without_room_hold_nothing(small_disk, new_server):
    server = new_server()
    server.data_dir = small_disk / "data"
    fill(server.start().api, 40)
    for parts in 1, 2, 33, 34, 100:  # at and around the end of a chunk
        call = snapshot_parts(server, "bbolt")
        for _ in range(parts):
            next(call)
        call.close()
    assert "no room on the disk for a copy" in server.log
    server.api.Defragment(timeout=120)  # It needs every view to have ended.
    assert server.stop() == 0
