"""The commands of etcdutl that only read work on a read-only mount, as after disk errors."""
import subprocess

import pytest
from test_etcdutl import ETCDUTL, fill, save_snapshot
from test_small_disk import APART

from harness.marks import needs_ours, needs_peer
from harness.server import peer_binary

pytestmark = needs_ours


def read_only(server, *args, good=True):
    done = subprocess.run([*APART, "sh", "-c", 'mount --bind -o ro "$0" "$0" && echo mounted && exec "$@"', server.dir, ETCDUTL, *args],
                          text=True, capture_output=True, timeout=60)
    if not done.stdout.startswith("mounted"):
        pytest.skip("cannot mount here")
    assert (done.returncode == 0) == good, (args, done.stderr)
    return done.stdout + done.stderr


def test_check_reads_the_marked_root_and_finds_damage(fresh):
    revision = fill(fresh, 20)
    fresh.stop()
    check, db = ("check", "--data-dir", fresh.data_dir), fresh.data_dir / "member/snap/db"
    assert f"store: good, revision {revision}, 19 keys" in read_only(fresh, *check)
    mark = db.with_name("db-mark").read_bytes()
    subprocess.run([ETCDUTL.with_name("store-put"), db, "never", "synced"], check=True)
    db.with_name("db-mark").write_bytes(mark)
    assert f"store: good, revision {revision}, 19 keys" in read_only(fresh, *check)
    db.write_bytes(db.read_bytes().replace(b"k/0007v", b"k/0007w"))
    assert "checksum is wrong" in read_only(fresh, *check, good=False)


@pytest.mark.slow
def test_the_other_commands(fresh, tmp_path):
    fill(fresh, 20)
    save_snapshot(fresh, backup := fresh.dir / "backup")
    assert "in use" in read_only(fresh, "check", "--data-dir", fresh.data_dir, good=False)
    fresh.stop()
    db = fresh.data_dir / "member/snap/db"
    assert read_only(fresh, "hashkv", db) == read_only(fresh, "hashkv", backup)
    for args in (("snapshot", "status", db), *(("snapshot", what, backup) for what in ("status", "verify", "last-revision")),
                 ("snapshot", "restore", backup, "--data-dir", tmp_path / "new"), ("export", backup, tmp_path / "exported"),
                 ("migrate", "--data-dir", fresh.data_dir, "--target-version", "3.6")):
        read_only(fresh, *args)


@needs_peer
@pytest.mark.slow
def test_import(new_server, tmp_path):
    fill(old := new_server(binary=peer_binary()).start(), 20)
    old.kill()
    read_only(old, "import", old.data_dir, "--data-dir", tmp_path / "new")
