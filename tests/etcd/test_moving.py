"""Data moves between upstream's etcd and ours, in and out: random lives, then equal hashes at every revision that is
kept, equal histories, equal leases."""
import json
import os
import pathlib
import subprocess
import sys

import pytest
from test_differential import Requests, ask, history

from harness.api import METHODS, message, op_put
from harness.ctl import DEBIAN_ETCDCTL, Ctl
from harness.marks import needs_ours, needs_peer
from harness.server import etcd_binary, peer_binary
from harness.snapshot import snapshot_bytes

pytestmark = [needs_ours, needs_peer]

ETCDUTL = pathlib.Path(etcd_binary()).with_name("etcdutl")


def run(*args):
    return subprocess.run([ETCDUTL, *map(str, args)], text=True, capture_output=True, timeout=60)


def good(*args):
    done = run(*args)
    assert done.returncode == 0, done.stderr
    return done.stdout


def live(api, seed, count=700):
    requests = Requests(seed)
    for _ in range(count):
        method, fields = requests.next()
        answer = ask(api, method, message(METHODS[method][1])(**fields).SerializeToString())
        if answer[0] == "ok":
            requests.revision = max(requests.revision, answer[2])
            if method == "Compact":
                requests.compacted = fields["revision"]


def save_snapshot(server, path):
    """In the server's own format."""
    path.write_bytes(snapshot_bytes(server, "native"))
    return path


def restore_with_theirs(server, snapshot):
    """By the tool that came with the server: etcdutl since 3.5, etcdctl before."""
    peer = f"http://127.0.0.1:{server.peer_port}"
    etcdutl = pathlib.Path(peer_binary()).with_name("etcdutl")
    subprocess.run([etcdutl if etcdutl.exists() else DEBIAN_ETCDCTL, "snapshot", "restore", snapshot,
                    "--data-dir", server.data_dir, "--name", "default", "--initial-cluster", f"default={peer}",
                    "--initial-advertise-peer-urls", peer], check=True, capture_output=True, timeout=60,
                   env={**os.environ, "ETCDCTL_API": "3"})
    return server


def leases_of(api):
    ids = sorted(lease.ID for lease in api.LeaseLeases().leases)
    return [(i, t.grantedTTL, sorted(t.keys)) for i in ids for t in [api.LeaseTimeToLive(ID=i, keys=True)]]


def content_of(api):
    """All that a client can learn, and the hash at every revision that is kept."""
    everything = message("etcdserverpb.RangeRequest")(key=b"\0", range_end=b"\0").SerializeToString()
    now = api.HashKV()
    kept = range(max(now.compact_revision, 1) + 1, now.header.revision + 1)
    return {"history": history(api), "keys": ask(api, "Range", everything), "leases": leases_of(api),
            "compacted": now.compact_revision, "hashes": {r: api.HashKV(revision=r).hash for r in kept}}


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_a_snapshot_of_upstream_goes_on_as_ours(new_server, tmp_path, seed):
    theirs = new_server(binary=peer_binary()).start()
    live(theirs.api, seed)
    snapshot = save_snapshot(theirs, tmp_path / "s.db")
    ours = new_server()
    assert "restored" in good("snapshot", "restore", snapshot, "--data-dir", ours.data_dir, "--bump-revision=0")
    good("check", "--data-dir", ours.data_dir)
    ours.start()
    assert content_of(ours.api) == content_of(theirs.api)
    revision = theirs.api.Range(key=b"x").header.revision
    for server in ours, theirs:
        assert server.api.Put(key=b"on", value=b"").header.revision == revision + 1
        server.api.Compact(revision=revision, physical=True)
        live(server.api, seed + 100, 100)
    assert content_of(ours.api) == content_of(theirs.api)


def test_status_is_what_upstreams_tool_says(new_server, tmp_path):
    theirs = new_server(binary=peer_binary()).start()
    live(theirs.api, 4, 200)
    snapshot = save_snapshot(theirs, tmp_path / "s.db")
    ctl = Ctl(theirs, flags=["-w", "json"])
    want = json.loads(ctl("snapshot", "status", str(snapshot)))
    got = json.loads(good("snapshot", "status", snapshot, "-w", "json"))
    assert got["totalKey"] == theirs.api.Range(key=b"\0", range_end=b"\0").count  # 3.4 counts records
    del want["totalKey"]
    assert {name: got[name] for name in want} == want


@pytest.mark.slow
@pytest.mark.parametrize("seed", [5, 6])
def test_a_data_directory_is_taken_over_with_what_only_its_log_holds(new_server, seed):
    theirs = new_server(binary=peer_binary(), args=["--backend-batch-interval=1000s"]).start()
    live(theirs.api, seed)
    before = content_of(theirs.api)  # after its restart 3.4 may have another history than it had told
    theirs.kill()
    ours = new_server()
    good("import", theirs.data_dir, "--data-dir", ours.data_dir)
    good("check", "--data-dir", ours.data_dir)
    assert content_of(ours.start().api) == before


@pytest.mark.parametrize("seed", [7, 8, 9])
def test_an_export_goes_on_in_upstream(new_server, tmp_path, seed):
    ours = new_server().start()
    live(ours.api, seed)
    snapshot = save_snapshot(ours, tmp_path / "s.db")
    out = tmp_path / "out.db"
    assert "exported" in good("export", snapshot, out)
    theirs = restore_with_theirs(new_server(binary=peer_binary()), out)
    assert content_of(ours.api) == content_of(theirs.start().api)
    assert "is there already" in run("export", snapshot, out).stderr
    assert "snapshot save" in run("export", ours.data_dir, tmp_path / "other.db").stderr
    assert sorted(p.name for p in tmp_path.iterdir()) == ["out.db", "s.db"]


@pytest.mark.slow
def test_a_raised_revision_stays_raised(new_server, tmp_path):
    """What clients have seen after the snapshot was taken is not given out again, wherever the data goes."""
    theirs = new_server(binary=peer_binary()).start()
    live(theirs.api, 12, 100)
    revision = theirs.api.Range(key=b"x").header.revision
    ours = new_server()
    good("snapshot", "restore", save_snapshot(theirs, tmp_path / "s.db"), "--data-dir", ours.data_dir,
         "--bump-revision", 1000, "--mark-compacted")
    assert ours.start().api.Range(key=b"x").header.revision == revision + 1000
    good("export", save_snapshot(ours, tmp_path / "ours.db"), tmp_path / "out.db")
    back = restore_with_theirs(new_server(binary=peer_binary()), tmp_path / "out.db").start()
    assert back.api.Range(key=b"x").header.revision == revision + 1000
    for server in ours, back:
        assert server.api.Put(key=b"on", value=b"").header.revision == revision + 1001
    assert content_of(back.api) == content_of(ours.api)


def test_a_running_etcd_is_left_alone(new_server):
    theirs = new_server(binary=peer_binary()).start()
    ours = new_server()
    done = run("import", theirs.data_dir, "--data-dir", ours.data_dir)
    assert done.returncode != 0 and "in use by a running etcd" in done.stderr and "snapshot save" in done.stderr
    assert not ours.data_dir.exists()


def test_an_import_of_v3_keys_has_nothing_to_warn_of(new_server):
    theirs = new_server(binary=peer_binary(), args=["--snapshot-count=20"]).start()
    live(theirs.api, 13, 100)
    theirs.stop()
    done = run("import", theirs.data_dir, "--data-dir", new_server().data_dir)
    assert done.returncode == 0 and done.stderr == ""


# Prints a command's largest memory, in KiB. A process of its own, for the kernel also counts what stood before the exec.
MEASURE = """import os, subprocess, sys
process = subprocess.Popen(sys.argv[1:])
_, status, usage = os.wait4(process.pid, 0)
print(usage.ru_maxrss)
sys.exit(status != 0)"""


@pytest.mark.slow
@pytest.mark.no_sanitizer(reason="AddressSanitizer takes memory of its own")
def test_memory_does_not_grow_with_the_data(new_server, tmp_path):
    """The largest bound is for a million keys; here the file is three times as large."""
    ours = new_server().start()
    for i in range(160):
        ours.api.txn(then=[op_put(b"%d/%d" % (j, i), os.urandom(10000)) for j in range(128)])
    snapshot = save_snapshot(ours, tmp_path / "s.db")
    for mib, *command in ([52, "export", snapshot, tmp_path / "out.db"], [52, "snapshot", "status", tmp_path / "out.db"],
                          [64, "snapshot", "restore", tmp_path / "out.db", "--data-dir", tmp_path / "data"]):
        done = subprocess.run([sys.executable, "-c", MEASURE, ETCDUTL, *map(str, command)], text=True, check=True,
                              capture_output=True, timeout=60)
        assert int(done.stdout.splitlines()[-1]) < mib * 1024, f"{command[:2]}: {done.stdout}"


def test_damage_is_refused_with_its_place(new_server, tmp_path):
    theirs = new_server(binary=peer_binary()).start()
    live(theirs.api, 10, 200)
    snapshot = save_snapshot(theirs, tmp_path / "s.db")
    whole = snapshot.read_bytes()
    root = whole[4096 + 16 + 16] if whole[4096 + 16 + 48] > whole[16 + 48] else whole[16 + 16]
    at = root * 4096 + 8  # what kind of page it is
    snapshot.write_bytes(whole[:at] + b"\x20" + whole[at + 1:])
    ours = new_server()
    for command in ["status", snapshot], ["restore", snapshot, "--data-dir", ours.data_dir]:
        done = run("snapshot", *command)
        assert done.returncode == 6 and "SHA-256" in done.stderr, done.stderr
        done = run("snapshot", *command, "--skip-hash-check")
        assert done.returncode == 6 and f"page {root} (offset {root * 4096})" in done.stderr, done.stderr
        assert str(snapshot) in done.stderr
    assert not ours.data_dir.exists()


def test_a_log_that_does_not_reach_the_database_is_refused(new_server):
    theirs = new_server(binary=peer_binary(), args=["--backend-batch-interval=1000s"]).start()
    live(theirs.api, 11, 100)
    theirs.kill()
    (segment,) = (theirs.data_dir / "member/wal").glob("*.wal")
    raw = bytearray(segment.read_bytes())
    at = raw.index(b"key/1")
    raw[at] ^= 1
    segment.write_bytes(raw)
    done = run("import", theirs.data_dir, "--data-dir", new_server().data_dir)
    assert done.returncode == 6 and "checksum is wrong" in done.stderr and segment.name in done.stderr
    segment.unlink()
    done = run("import", theirs.data_dir, "--data-dir", new_server().data_dir)
    assert done.returncode == 6 and "no log in" in done.stderr
