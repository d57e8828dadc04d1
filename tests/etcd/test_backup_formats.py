"""Which format a client's snapshot has, and that a backup job made of upstream's tools works."""
import base64
import hashlib
import json
import pathlib
import subprocess
import urllib.request

import pytest

from harness.ctl import DEBIAN_ETCDCTL, Ctl, our_etcdctl
from harness.marks import needs_ours, needs_peer
from harness.server import peer_binaries, peer_binary
from harness.snapshot import format_of, snapshot_bytes
from test_etcdutl import ETCDUTL
from test_grpc_proxy import Proxy

pytestmark = needs_ours

ROOT_USER = "--user=root:secret"
LEASE = 0x77


def fill(server):
    """History on both sides of a compaction, a deleted key, a lease and users. Returns the hash of the keys."""
    api, ctl = server.api, Ctl(server, our_etcdctl())
    for value in b"compacted", b"old", b"new":
        api.Put(key=b"k", value=value)
    api.LeaseGrant(ID=LEASE, TTL=3000)
    api.Put(key=b"leased", value=b"v" * 1200000, lease=LEASE)
    api.Put(key=b"gone", value=b"v")
    api.DeleteRange(key=b"gone")
    api.Compact(revision=3, physical=True)
    hashed = api.HashKV().hash
    for line in ("user add root:secret", "user grant-role root root", "role add reader", "role grant-permission reader read k",
                 "user add ann:word", "user grant-role ann reader", "auth enable"):
        ctl(*line.split())
    return hashed


def check_restored(server, hashed):
    root, ann = Ctl(server, our_etcdctl(), [ROOT_USER]), Ctl(server, our_etcdctl(), ["--user=ann:word"])
    assert ann.lines("get", "k") == ["k", "new"] and ann.lines("get", "k", "--rev=3") == ["k", "old"]
    assert "compacted" in ann.run("get", "k", "--rev=2").stderr
    assert "permission denied" in ann.run("get", "leased").stderr
    assert "attached keys([leased])" in root("lease", "timetolive", f"{LEASE:x}", "--keys")
    assert root.json("endpoint", "hashkv")[0]["HashKV"]["hash"] == hashed
    assert root.json("put", "next", "v")["header"]["revision"] == 8


def restore_with(tool, path, server, *flags):
    peer = f"http://127.0.0.1:{server.peer_port}"
    subprocess.run([tool, "snapshot", "restore", path, "--data-dir", server.data_dir, "--initial-cluster", f"default={peer}",
                    "--initial-advertise-peer-urls", peer, *flags], check=True, capture_output=True, env={"ETCDCTL_API": "3"})
    return server


def tool_of(etcd):
    etcdutl = pathlib.Path(etcd).with_name("etcdutl")
    return etcdutl if etcdutl.exists() else DEBIAN_ETCDCTL


def backup_by_upstream(new_server, path):
    server = new_server(args=["--bcrypt-cost=4"]).start()
    hashed = fill(server)
    Ctl(server, flags=[ROOT_USER])("snapshot", "save", str(path))
    return hashed


@pytest.mark.slow
@pytest.mark.parametrize("etcd", [pytest.param(path, id=release) for release, path in peer_binaries().items()])
def test_upstream_restores_what_its_etcdctl_saved(new_server, tmp_path, etcd):
    hashed = backup_by_upstream(new_server, tmp_path / "s.db")
    status = subprocess.run([tool_of(etcd), "snapshot", "status", tmp_path / "s.db", "-w", "json"], check=True, capture_output=True,
                            env={"ETCDCTL_API": "3"})
    assert json.loads(status.stdout)["revision"] == 7
    check_restored(restore_with(tool_of(etcd), tmp_path / "s.db", new_server(binary=etcd)).start(), hashed)


def test_we_restore_what_upstreams_etcdctl_saved(new_server, tmp_path):
    hashed = backup_by_upstream(new_server, tmp_path / "s.db")
    check_restored(restore_with(ETCDUTL, tmp_path / "s.db", new_server(), "--bump-revision=0").start(), hashed)


def test_the_client_chooses_the_format_also_through_the_proxy(fresh, tmp_path):
    path = tmp_path / "s.db"
    with Proxy(fresh) as proxy:
        for server in fresh, proxy:
            for etcdctl, flags, want in [(DEBIAN_ETCDCTL, [], "bbolt"), (our_etcdctl(), [], "native"),
                                         (our_etcdctl(), ["--format=bbolt"], "bbolt")]:
                Ctl(server, etcdctl)("snapshot", "save", str(path), *flags)
                assert format_of(path.read_bytes()) == want


@pytest.mark.parametrize("body, want", [(b"", "bbolt"), (b"{}", "bbolt"), (b'{"native":false}', "bbolt"), (b'{"native":true}', "native")])
def test_the_client_chooses_the_format_in_json(shared, body, want):
    with urllib.request.urlopen(shared.url + "/v3/maintenance/snapshot", body, timeout=60) as response:
        content = b"".join(base64.b64decode(json.loads(line)["result"]["blob"]) for line in response)
    assert format_of(content) == want and hashlib.sha256(content[:-32]).digest() == content[-32:]


def test_an_increment_continues_a_bbolt_snapshot(fresh, new_server, tmp_path):
    base, increment = tmp_path / "s.db", tmp_path / "s.inc"
    fresh.api.Put(key=b"a", value=b"1")
    base.write_bytes(snapshot_bytes(fresh, "bbolt"))
    fresh.api.Put(key=b"b", value=b"2")
    Ctl(fresh, our_etcdctl())("snapshot", "save", str(increment), "--since", str(base))
    restored = restore_with(ETCDUTL, base, new_server(), increment, "--bump-revision=0").start()
    assert restored.api.HashKV().hash == fresh.api.HashKV().hash


def v2_values(server):
    with urllib.request.urlopen(server.url + "/v2/keys/", timeout=60) as response:
        return {node["key"]: node["value"] for node in json.load(response)["node"].get("nodes", [])}


@pytest.fixture
def with_v2_key(new_server, tmp_path):
    server = new_server(args=["--enable-v2"]).start()
    urllib.request.urlopen(urllib.request.Request(server.url + "/v2/keys/two", b"value=2", method="PUT"), timeout=60).close()
    (tmp_path / "s.db").write_bytes(snapshot_bytes(server, "bbolt"))
    return tmp_path / "s.db"


def test_v2_keys_are_in_a_bbolt_snapshot(with_v2_key, new_server):
    assert v2_values(restore_with(ETCDUTL, with_v2_key, new_server(args=["--enable-v2"])).start()) == {"/two": "2"}


@needs_peer
@pytest.mark.slow
def test_v2_keys_that_upstream_never_had_do_not_come_back(with_v2_key, new_server, tmp_path):
    theirs = restore_with(tool_of(peer_binary()), with_v2_key, new_server(binary=peer_binary())).start()
    Ctl(theirs)("snapshot", "save", str(tmp_path / "later.db"))
    assert v2_values(restore_with(ETCDUTL, tmp_path / "later.db", new_server(args=["--enable-v2"])).start()) == {}
