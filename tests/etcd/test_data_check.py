"""A member verifies its own data, and a restore verifies a snapshot's."""
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import time

import grpc
import pytest

from harness.behind import SHORT_LOG, outrun_log
from harness.cluster import QUICK, Cluster, eventually
from harness.damage import damage, flip, forge, named_as_corrupt
from harness.marks import needs_ours
from harness.server import etcd_binary, metric
from harness.snapshot import snapshot_parts

pytestmark = needs_ours

ETCDUTL = pathlib.Path(etcd_binary()).with_name("etcdutl")
VALUE = b"a certificate " * 80
PASSED, PROGRESS, DAMAGED = ("stead_data_check_last_success_timestamp_seconds", "stead_data_check_progress_percent",
                             "stead_data_damaged")


def with_value(server):
    server.start().api.Put(key=b"certificate", value=VALUE)
    server.api.Put(key=b"other", value=b"good")
    server.api.Hash()  # It waits until the value is in the file.
    return server


def wait_until_named(server):
    own = server.api.Status().header.member_id
    eventually(lambda: named_as_corrupt(server) == [own], 60)
    assert metric(server, DAMAGED) == 1
    return own


def test_the_background_check_finds_what_nobody_reads(new_server):
    server = with_value(new_server(args=["--data-check-interval=200ms"]))
    server.wait_log("all stored data verified")
    assert abs(metric(server, PASSED) - time.time()) < 600
    damage(server, VALUE)
    wait_until_named(server)
    assert "revision 2.0: checksum is wrong" in server.log and "member remove" not in server.log


def test_a_refused_read_starts_a_check_and_restarts_repeat_it_until_it_passes(new_server):
    server = with_value(new_server())
    damage(server, VALUE)
    with pytest.raises(grpc.RpcError, match="checksum is wrong; replace this member, or restore a backup if"):
        server.api.Range(key=b"certificate")
    own = wait_until_named(server)
    server.api.Alarm(action="DEACTIVATE", alarm="CORRUPT", memberID=own)
    assert list(server.api.Status().errors) == ["stored data is damaged"]
    server.kill()
    wait_until_named(server.start())
    server.api.Alarm(action="DEACTIVATE", alarm="CORRUPT", memberID=own)
    server.kill()
    flip(server.data_dir / "member/snap/db", VALUE[:50] + bytes([VALUE[50] ^ 1]) + VALUE[51:])
    server.start().wait_log("all stored data verified")
    assert not named_as_corrupt(server) and metric(server, DAMAGED) == 0
    assert not (server.data_dir / "member/snap/db-suspect").exists()


@pytest.mark.parametrize("form", ["native", "bbolt"])
def test_damaged_data_give_no_backup(new_server, form):
    server = with_value(new_server())
    damage(server, VALUE)
    with pytest.raises(grpc.RpcError, match="stored data is damaged: keep your earlier snapshots"):
        next(snapshot_parts(server, form))
    wait_until_named(server)


def test_a_restart_remembers_the_last_pass(new_server):
    server = new_server().start()
    assert metric(server, PASSED) == 0
    passed = server.data_dir / "member/snap/db-checked"
    passed.touch()
    os.utime(passed, (1_700_000_000, 1_700_000_000))
    assert metric(server.restart(), PASSED) == 1_700_000_000


@pytest.mark.slow
def test_a_large_store_is_read_in_steps_without_a_lasting_view(new_server):
    server = new_server().start()
    for i in range(36):
        server.api.Put(key=b"k%02d" % i, value=bytes(1_000_000))
    server.stop()
    server.args = [*server.args, "--data-check-interval=100ms"]
    server.start()
    eventually(lambda: metric(server, "etcd_mvcc_db_open_read_transactions") == 0 and metric(server, PROGRESS) > 0, 60)
    server.api.Defragment(timeout=60)
    eventually(lambda: metric(server, PASSED) > 0, 60)
    assert "damaged" not in server.log


@pytest.mark.slow
def test_now_and_then_a_pass_compares_the_sums_of_large_tables(new_server):
    server = with_value(new_server())
    for i in range(140):
        server.api.Put(key=b"k%03d" % i, value=bytes(1_000_000))
    server.stop()
    forge(server.data_dir / "member/snap/db", 2, VALUE)
    passed = server.data_dir / "member/snap/db-checked"
    passed.touch()
    os.utime(passed, (1_700_000_000, 1_700_000_000))
    server.args = [*server.args, "--data-check-interval=1s"]
    wait_until_named(server.start())
    assert "table history: its records are not those that were written" in server.log
    assert "all stored data verified" not in server.log


def test_the_advice_to_a_single_member_saves_its_keys(new_server, tmp_path):
    server, restored, path = new_server().start(), new_server(), tmp_path / "s.db"
    key = b"a key with a long name " * 4
    server.api.Put(key=key, value=VALUE)
    server.stop()
    data = bytearray((server.data_dir / "member/snap/db").read_bytes())
    for found in re.finditer(re.escape(key) + b"(?!a certificate)", bytes(data)):  # These are the copies in the index.
        data[found.end()] ^= 1
    (server.data_dir / "member/snap/db").write_bytes(data)
    with pytest.raises(grpc.RpcError, match="stored data is damaged"):
        next(snapshot_parts(server.start(), "native"))
    own = wait_until_named(server)
    assert "--format=bbolt" in server.log and "alarm disarm" in server.log
    path.write_bytes(b"".join(snapshot_parts(server, "bbolt")))
    subprocess.run([ETCDUTL, "snapshot", "restore", path, "--data-dir", restored.data_dir], check=True)
    assert restored.start().api.Range(key=key).kvs[0].value == VALUE
    restored.api.Alarm(action="DEACTIVATE", alarm="CORRUPT", memberID=own)
    restored.api.Put(key=b"after", value=b"the restore")


@pytest.mark.slow
def test_the_advice_to_a_damaged_leader_repairs_its_cluster():
    with Cluster(3, args=QUICK + SHORT_LOG) as c:
        leader = c.start().wait_leader()
        leader.api.Put(key=b"certificate", value=VALUE)
        outrun_log(leader)
        damage(leader, VALUE)
        with pytest.raises(grpc.RpcError, match="stored data is damaged"):
            next(snapshot_parts(leader, "native"))
        wait_until_named(leader)
        assert "member remove" in leader.log and "--format=bbolt" in leader.log
        c.leave(leader).remove()
        new = c.join()
        c.ctl()("alarm", "disarm")
        new.api.Put(key=b"after", value=b"the repair")
        assert new.api.Range(key=b"certificate").kvs[0].value == VALUE


@pytest.mark.parametrize("name", ["member-1", "member-1-v2", "member-1-users", "member-2", "member-2-quotas"])
def test_the_data_of_earlier_releases_pass(new_server, name):
    server = new_server(args=["--data-check-interval=1ms"])
    shutil.unpack_archive(pathlib.Path(__file__).parent / f"stored/{name}.tar.xz", server.data_dir)
    server.start().wait_log("all stored data verified")
    assert "damaged" not in server.log and "could not be verified" not in server.log


def test_a_restore_refuses_damage_that_is_older_than_the_snapshot(new_server, tmp_path):
    """Release 0.4 saved such snapshots."""
    server, restored, path = with_value(new_server()), new_server(), tmp_path / "s.db"
    path.write_bytes(b"".join(snapshot_parts(server, "native"))[:-32])
    flip(path, VALUE)
    path.write_bytes(path.read_bytes() + hashlib.sha256(path.read_bytes()).digest())
    restore = [ETCDUTL, "snapshot", "restore", path, "--data-dir", restored.data_dir]
    done = subprocess.run(restore, capture_output=True, text=True, check=False)
    assert done.returncode == 6 and "revision 2.0: checksum is wrong" in done.stderr
    assert not (restored.data_dir / "member").exists()
    done = subprocess.run([*restore, "--skip-hash-check", "--bump-revision=0"], capture_output=True, text=True, check=True)
    assert "Warning" in done.stderr and "checksum is wrong" in done.stderr
    assert restored.start().api.Range(key=b"other").kvs[0].value == b"good"
