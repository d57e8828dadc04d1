"""Data directories that earlier versions wrote: they open, with all they hold. One for each version of the format."""
import pathlib
import subprocess
import tarfile

from harness.ctl import Ctl, our_etcdctl
from harness.ring import program
from harness.v2 import V2

STORED = pathlib.Path(__file__).parent / "stored"


def start_on(server, name):
    with tarfile.open(STORED / name) as t:
        t.extraction_filter = lambda member, _: member
        t.extractall(server.data_dir)
    return server.start()


def test_a_member_of_format_1_opens_whole(new_server):
    server = start_on(new_server(), "member-1.tar.xz")
    api = server.api
    for _ in range(2):
        now = api.Range(key=b"\0", range_end=b"\0")
        assert now.header.revision == 9
        assert [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version) for kv in now.kvs] == [
            (b"a", b"2", 2, 3, 2), (b"dir/k1", b"v1", 6, 6, 1), (b"dir/k2", b"v2", 7, 7, 1),
            (b"last", b"z" * 2000, 9, 9, 1), (b"leased", b"yes", 8, 8, 1)]
        assert api.Range(key=b"b", revision=4).kvs[0].value == b"x"
        lease = now.kvs[4].lease
        left = api.LeaseTimeToLive(ID=lease, keys=True)
        assert lease == 0x549aa44a87bb564d and left.grantedTTL == 10**9 and list(left.keys) == [b"leased"]
        server.kill()
        server.start()
        api = server.api
    assert api.Put(key=b"a", value=b"3").header.revision == 10
    assert V2(server).set("/first")["createdIndex"] == 4


def test_the_table_of_the_v2_api_opens_whole(new_server):
    v2 = V2(start_on(new_server(), "member-1-v2.tar.xz"), "root:pw")
    assert v2.ask("GET", "/auth/enable").json == {"enabled": True}
    assert [(n["key"], n["value"], n["modifiedIndex"], n.get("expiration", "")[:4]) for n in v2.get("/dir")["nodes"]] == [
        ("/dir/k", "2", 5, ""), ("/dir/" + "l" * 450, "long", 6, "2262")]
    assert v2.key("GET", "/gone").status == 404
    assert v2.key("GET", "/dir/k", wait=True, waitIndex=5).json["prevNode"]["value"] == "1"


def test_a_journal_and_a_range_tombstone_open_whole(new_server):
    """300 keys under d/ were deleted at revision 303, and only 100 of them have their tombstone."""
    api = start_on(new_server(), "member-2.tar.xz").api
    now = api.Range(key=b"\0", range_end=b"\0")
    assert now.header.revision == 304
    assert [(kv.key, kv.value, kv.mod_revision, kv.version) for kv in now.kvs] == [(b"a", b"1", 2, 1), (b"d/250", b"again", 304, 1)]
    with api.watch() as watch:
        watch.create(b"d/", range_end=b"d0", start_revision=303, prev_kv=True)
        assert [(e.kv.key, e.prev_kv.value) for e in watch.events(301)] == [*((b"d/%03d" % i, b"old") for i in range(300)), (b"d/250", b"")]


def lock_status(server, api):
    words = "-endpoint", server.url, "-etcd-api", api, "-etcd-username", "root", "-etcd-password", "pw", "status"
    return " ".join(subprocess.run([program("locksmithctl"), *words], capture_output=True, text=True, check=True).stdout.split())


def check_users_and_keys(server):
    """ann may use only app/, and the history before revision 5 was compacted."""
    root, ann = (Ctl(server, our_etcdctl(), [f"--user={user}:pw"]) for user in ("root", "ann"))
    assert ann.lines("get", "--prefix", "app/") == ["app/a", "2"] and "permission denied" in ann.run("get", "other").stderr
    assert root.lines("get", "other") == ["other", "o"] and root.lines("get", "app/gone", "--rev=5") == ["app/gone", "x"]
    assert "compacted" in root.run("get", "app/a", "--rev=4").stderr
    assert lock_status(server, "v3") == "Available: 1 Max: 2 MACHINE ID m3"


def test_the_members_users_and_reboot_locks_of_release_0_2_open_whole(new_server):
    server = start_on(new_server(args=["--enable-v2"]), "member-1-users.tar.xz")
    check_users_and_keys(server)
    members = Ctl(server, our_etcdctl(), ["--user=root:pw"]).json("member", "list")["members"]
    assert [(m["ID"], m.get("isLearner", False)) for m in members] == [(0x328b941d6724334a, False), (0x9d5bc8912435719b, True)]
    assert V2(server, "root:pw").get("/old")["value"] == "two" and lock_status(server, "v2") == "Available: 1 Max: 2 MACHINE ID m2"


def test_a_snapshot_and_an_increment_of_release_0_2_are_restored(new_server, tmp_path):
    """They are backups of the member above. The snapshot has revision 4, and all else is in the increment."""
    server = new_server()
    subprocess.run(["tar", "-xf", STORED / "backups-1.tar.xz", "-C", tmp_path], check=True)
    subprocess.run([program("etcdutl"), "snapshot", "restore", "full.db", "later.inc", "--bump-revision=0", "--data-dir", server.data_dir],
                   cwd=tmp_path, check=True)
    check_users_and_keys(server.start())


def test_the_quotas_of_release_0_4_still_hold(new_server):
    server = start_on(new_server(), "member-2-quotas.tar.xz")
    root, ann = (Ctl(server, our_etcdctl(), [f"--user={user}:pw"]) for user in ("root", "ann"))
    assert [(q["kind"], q["name"], q["used_bytes"], q["limit_bytes"]) for q in root.json("quota", "list")["quotas"]] == [
        ("prefix", "app/", 1000, 2000), ("user", "ann", 3000, 4000)]
    assert "prefix app/ uses 1000 of 2000 bytes" in root.run("put", "app/b", "v" * 1000).stderr
    assert "user ann uses 3000 of 4000 bytes" in ann.run("put", "ann/b", "v" * 1000).stderr
