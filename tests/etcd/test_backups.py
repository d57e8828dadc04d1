"""Incremental backups: etcdctl snapshot save --since, and what etcdutl makes of the files."""
import json
import pathlib
import shutil
import subprocess

import grpc
import pytest

from harness.api import refused
from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours, needs_peer
from harness.process import memory_kib
from harness.server import Server, etcd_binary, peer_binary

pytestmark = needs_ours


def etcdutl(folder, *args):
    return subprocess.run([pathlib.Path(etcd_binary()).with_name("etcdutl"), *args], cwd=folder, text=True,
                          capture_output=True, timeout=60)


def save(server, path, since=None):
    flags = [] if since is None else [f"--since={since}"]
    return Ctl(server, binary=our_etcdctl()).run("snapshot", "save", str(path), *flags)


def content(server):
    api, hashed = server.api, server.api.HashKV()
    leases = {x.ID: list(api.LeaseTimeToLive(ID=x.ID, keys=True).keys) for x in api.LeaseLeases().leases}
    return hashed.header.revision, hashed.compact_revision, hashed.hash, list(api.Range(key=b"\0", range_end=b"\0").kvs), leases


@pytest.fixture(scope="module")
def week(tmp_path_factory):
    """(a folder of backups, {name: what the store held then})"""
    folder, held = tmp_path_factory.mktemp("backups"), {}

    def backup(name, since=None):
        p = save(s, folder / name, folder / since if isinstance(since, str) else since)
        assert p.returncode == 0, p.stderr
        held[name] = content(s)

    def begin(filler):
        s.api.LeaseGrant(ID=1, TTL=3600)
        for i in range(40):
            s.api.Put(key=b"k%02d" % i, value=filler * 50_000, lease=int(i == 30))

    with Server().start() as s:  # the same keys at the same revisions
        begin(b"w")
        backup("foreign", 41)
    with Server().start() as s:
        backup("empty")
        begin(b"v")
        backup("full")
        backup("all", "empty")
        s.api.Put(key=b"k00", value=b"monday")
        s.api.Put(key=b"new")
        backup("1", "full")
        s.api.DeleteRange(key=b"k1", range_end=b"k2")
        s.api.LeaseRevoke(ID=1)
        s.api.LeaseGrant(ID=2, TTL=3600)
        s.api.Compact(revision=s.api.Put(key=b"k00", lease=2).header.revision, physical=True)
        backup("2", "1")
        s.api.LeaseGrant(ID=3, TTL=3600)  # no new revision
        backup("3", held["2"][0])
        backup("since-full", "full")
    assert etcdutl(folder, "export", "full", "upstreams").returncode == 0
    for name in "full", "1":
        raw = bytearray((folder / name).read_bytes())
        (folder / f"cut-{name}").write_bytes(raw[:16384])
        raw[len(raw) // 2] ^= 1
        (folder / f"changed-{name}").write_bytes(raw)
    return folder, held


@pytest.mark.parametrize("files", ["full 1", "full 1 2 3", "full since-full", "full 1 2 since-full", "upstreams 1 2", "empty all 1"])
def test_a_chain_restores_the_store_of_its_last_file(week, new_server, files):
    folder, held = week
    names, s = files.split(), new_server()
    assert f"revision {held[names[-1]][0]}:" in etcdutl(folder, "snapshot", "verify", *names).stdout
    p = etcdutl(folder, "snapshot", "restore", *names, "--data-dir", s.data_dir, "--bump-revision=0")
    assert p.returncode == 0, p.stderr
    assert etcdutl(folder, "check", "--data-dir", s.data_dir).returncode == 0
    assert content(s.start()) == held[names[-1]]


def test_an_increment_is_small(week):
    folder, held = week
    assert (folder / "2").stat().st_size < (folder / "full").stat().st_size / 20
    status = json.loads(etcdutl(folder, "snapshot", "status", "1", "-w", "json").stdout)
    assert (status["revision"], status["totalKey"]) == (held["1"][0], 2)


@pytest.mark.parametrize("files,said", [
    ("full 2", "there is a gap: 'full' ends at revision 41"),
    ("full 1 3", "there is a gap: '1' ends"),
    ("full 1 2 1", "is older than '2'"),
    ("full 1 2 3 2", "is older than '3'"),
    ("full foreign", "'foreign' does not continue 'full'"),
    ("1", "'1' is an increment"),
    ("1 2", "'1' is an increment"),
    ("full full", "'full' is a whole snapshot"),
    ("full changed-1 2", "'changed-1': the SHA-256"),
    ("changed-full 1", "'changed-full': the SHA-256"),
    ("full cut-1", "cut short"),
    ("cut-full 1 --skip-hash-check", "cut short"),
    ("full missing", "No such file"),
])
def test_what_is_no_chain_is_refused(week, tmp_path, files, said):
    for command in ["verify"], ["restore", "--data-dir", tmp_path / "data"]:
        p = etcdutl(week[0], "snapshot", *command, *files.split())
        assert p.returncode > 0 and said in p.stderr, p.stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("command", [["hashkv", "1"], ["export", "1", "exported"]])
def test_an_increment_is_not_taken_for_a_store(week, command):
    assert "'1' is an increment" in etcdutl(week[0], *command).stderr


@pytest.mark.parametrize("since,said", [
    ("0", "from 1"), ("", "from 1"), ("9" * 30, "from 1"), ("1000000000", "has not reached revision 1000000000"),
    ("missing.db", "No such file"), (__file__, "is no snapshot")])
def test_nothing_is_saved_since_what_is_no_base(shared, tmp_path, since, said):
    p = save(shared, tmp_path / "new", since)
    assert p.returncode > 0 and said in p.stderr, p.stderr
    assert not list(tmp_path.iterdir())


def test_the_server_refuses_a_request_without_a_base(api):
    with refused(grpc.StatusCode.INVALID_ARGUMENT):
        api.raw("/steadpb.Backup/Increment", b"")


def test_an_increment_replaces_no_backup(shared, week, tmp_path):
    base = pathlib.Path(shutil.copy(week[0] / "empty", tmp_path))
    assert "replaces no file" in save(shared, base, base).stderr
    assert base.read_bytes() == (week[0] / "empty").read_bytes()


@needs_peer
def test_upstreams_etcd_is_named_as_the_reason(new_server, tmp_path):
    p = save(new_server(binary=peer_binary()).start(), tmp_path / "new", 1)
    assert p.returncode > 0 and "makes no increments" in p.stderr


@pytest.mark.no_sanitizer(reason="It measures memory.")
def test_repeated_backups_do_not_add_to_the_members_memory(new_server, tmp_path):
    def anonymous_mib_after(backups):
        for _ in range(backups):
            Ctl(server, binary=our_etcdctl())("snapshot", "save", "--format=native", str(tmp_path / "s.db"))
        return memory_kib(server.pid, "RssAnon") >> 10

    server = new_server().start()
    for number in range(100):
        server.api.Put(key=b"%d" % number, value=bytes(16000))
    early = anonymous_mib_after(1)
    assert anonymous_mib_after(60) < early + 4
