"""The v2 API in clusters, of ours and with upstream's members, and its keys on their way through files."""
import json
import pathlib
import subprocess
import tarfile

import pytest

from harness.cluster import QUICK, Cluster, eventually
from harness.ctl import Ctl, our_etcdctl
from harness.marks import needs_ours
from harness.server import etcd_binary
from harness.v2 import V2, live
from test_cluster_mixed import PEERS, peer  # noqa: F401

pytestmark = needs_ours
needs_peers = pytest.mark.skipif(not PEERS, reason="no etcd of upstream here: ./dev test fetches Debian's")
SHORT_LOG = ["--snapshot-count=10", "--snapshot-catchup-entries=10"]


def alike(members):
    """Once a write has passed: expiries and what members say of themselves count too."""
    def same():
        first, *others = (V2(m).everything() for m in members)
        return all(other == first for other in others) and first
    return eventually(same)


def etcdutl(*args):
    return subprocess.run([pathlib.Path(etcd_binary()).with_name("etcdutl"), *map(str, args)], text=True, capture_output=True, timeout=60)


@pytest.mark.slow
def test_a_cluster_has_one_tree_through_failures_and_snapshots():
    with Cluster(args=[*QUICK, *SHORT_LOG]) as c:
        live([V2(m) for m in c.start().members], 1, 150)
        V2(c[0]).set("/dir/k")
        eventually(lambda: V2(c[1]).key("PUT", "/dir", dir=True, ttl=5000, prevExist=True).status == 200)
        leader = c.wait_leader()
        stats = V2(leader).ask("GET", "/stats/leader").json
        assert [f["counts"]["success"] > 0 for f in stats["followers"].values()] == [True, True]
        follower = V2(c.followers()[0])
        assert follower.ask("GET", "/stats/leader").status == 403 and follower.ask("GET", "/stats/self").json["recvAppendRequestCnt"] > 0
        assert follower.ask("GET", "/members/leader").json["id"] == stats["leader"]
        assert follower.ask("GET", "/machines").text == ", ".join(sorted(m.url for m in c.members))
        follower.set("/brief", ttl=2)
        leader.kill()
        c.wait_leader()
        eventually(lambda: follower.key("GET", "/brief").status == 404)
        live([V2(m) for m in c.living()], 2, 150)
        leader.start()
        joined = c.join()
        assert "applied snapshot" in joined.log
        live([V2(m) for m in c.members], 3, 100)
        assert alike(c.members)[1]["node"]["nodes"]


def test_members_are_changed_by_the_v2_api():
    with Cluster(args=[*QUICK, "--strict-reconfig-check=false"]) as c:
        v2 = V2(c.start()[0])
        added = v2.ask("POST", "/members", {"peerURLs": ["http://127.0.0.1:1"]})
        assert added.status == 201 and added.json["name"] == ""
        path = "/members/" + added.json["id"]
        assert v2.ask("POST", "/members", {"peerURLs": [c[1].peer_url]}).json == {"message": "membership: peerURL exists"}
        assert v2.ask("PUT", path, {"peerURLs": ["http://127.0.0.1:2"]}).status == 204
        assert ["http://127.0.0.1:2"] in [m["peerURLs"] for m in v2.ask("GET", "/members").json["members"]]
        assert [v2.ask("DELETE", path).status for _ in range(2)] == [204, 410]


@pytest.mark.slow
def test_a_change_of_members_waits_at_a_leader_that_has_not_applied_the_last():
    """The followers alone are a majority, so one of them can acknowledge a change before the leader's own disk has it."""
    with Cluster(args=["--election-timeout=5000", "--strict-reconfig-check=false"]) as c:
        for m in c.members:
            m.may_stall()
        leader = c.start().wait_leader()
        follower = c.followers()[0]
        v2 = V2(follower)
        with leader.stalled():
            added = v2.ask("POST", "/members", {"peerURLs": ["http://127.0.0.1:1"]})
            assert added.status == 201
            v2.connection.request("DELETE", "/v2/members/" + added.json["id"])
            V2(follower).set("/behind")  # Once this is acknowledged, the leader has seen the removal too.
        assert v2.connection.getresponse().status == 204
        assert len(V2(follower).ask("GET", "/members").json["members"]) == 3


@pytest.mark.slow
@needs_peers
def test_members_of_both_makes_agree_on_every_index(peer):
    """Ours gets the keys by upstream's log, and then upstream's by a snapshot of ours."""
    with Cluster(binaries=[peer], args=["--enable-v2"]) as c:
        live([V2(c.start()[0])], 1, 100)
        ours = c.join()
        live([V2(m) for m in c.members], 2)
        V2(ours).set("/brief", ttl=1)
        eventually(lambda: V2(ours).key("GET", "/brief").status == 404)
        before = alike(c.members)
        c.leave(c[0]).remove()
        assert V2(ours).everything()[1] == before[1]
        theirs = c.join(binary=peer)
        live([V2(m) for m in c.members], 3)
        with V2(theirs).watch("/last") as waiting:
            assert waiting and V2(ours).set("/last") == waiting.line()["node"]
        alike(c.members)


@pytest.mark.slow
@needs_peers
def test_keys_and_users_come_with_upstreams_snapshot(peer):
    with Cluster(binaries=[peer], args=["--enable-v2", "--snapshot-count=1"]) as c:
        theirs = V2(c.start()[0])
        live([theirs], 1)
        theirs.set("/deep" * 100, "v")
        theirs.ask("PUT", "/auth/users/root", {"user": "root", "password": "pw"})
        assert theirs.ask("PUT", "/auth/enable").status == 200
        c[0].restart()  # its log begins at its last snapshot now
        ours = c.join(learner=True, args=())
        assert "applied snapshot" in ours.log
        alike(c.members)
        assert [V2(ours, user).ask("GET", "/auth/users").status for user in (None, "root:pw")] == [401, 200]


@needs_peers
@pytest.mark.parametrize("count", [100000, 70], ids=["in the log", "in a file"])
def test_an_import_brings_the_keys(peer, count, new_server):
    """Members come and go meanwhile, which counts as indexes."""
    with Cluster(binaries=[peer], args=["--enable-v2", f"--snapshot-count={count}"]) as c:
        theirs = V2(c.start()[0])
        learner = c.add(learner=True)
        live([theirs], 1)
        c.leave(learner).remove()
        c[0].api.Put(key=b"k", value=b"v3")
        made = theirs.set("/swapped", "old")
        theirs.set("/swapped", "new", prevIndex=made["modifiedIndex"])
        index, tree = theirs.everything()
        c[0].kill()
        files = sorted((c[0].data_dir / "member/snap").glob("*.snap"))
        assert bool(files) == (count < 1000)
        ours = new_server()
        done = etcdutl("import", c[0].data_dir, "--data-dir", ours.data_dir)
        assert (done.returncode, done.stderr) == (0, "")
        assert V2(ours.start()).everything()[1] == tree and ours.api.Range(key=b"k").kvs[0].value == b"v3"
        assert V2(ours).set("/next")["createdIndex"] > int(index)
        if files:
            files[-1].write_bytes(files[-1].read_bytes().replace(b"Root", b"Rout"))
            done = etcdutl("import", c[0].data_dir, "--data-dir", c[0].dir / "other")
            assert done.returncode == 6 and files[-1].name in done.stderr and "checksum" in done.stderr


def test_the_data_of_etcd_2_3_are_imported(new_server, tmp_path):
    """2.3.8 wrote them with --snapshot-count=70, by harness.v2.live and the calls below; keys.json is its own list."""
    with tarfile.open(pathlib.Path(__file__).with_name("stored") / "upstream-2.3.tar.xz") as tar:
        tar.extractall(tmp_path)
    ours = new_server()
    assert etcdutl("import", tmp_path / "old.etcd", "--data-dir", ours.data_dir).returncode == 0
    v2 = V2(ours.start())
    assert v2.everything()[1] == json.loads((tmp_path / "keys.json").read_text())
    assert v2.get("/_hidden")["value"] == "h"
    assert V2(ours, "root:pw").ask("GET", "/auth/users/root").status == 200


def test_backups_hold_the_keys(new_server, tmp_path):
    first = new_server().start()
    ctl = Ctl(first, binary=our_etcdctl())
    first.api.Put(key=b"k", value=b"v")
    live([V2(first)], 1, 100)
    ctl("snapshot", "save", str(tmp_path / "full"))
    at_full = V2(first).everything()[1]
    live([V2(first)], 2, 100)
    ctl("snapshot", "save", "--since", str(tmp_path / "full"), str(tmp_path / "more"))
    for files, tree in (["full"], at_full), (["full", "more"], V2(first).everything()[1]):
        second = new_server()
        done = etcdutl("snapshot", "restore", *[tmp_path / f for f in files], "--data-dir", second.data_dir)
        assert done.returncode == 0, done.stderr
        assert V2(second.start()).everything()[1] == tree
    assert "keys of the v2 API" in etcdutl("export", tmp_path / "full", tmp_path / "theirs").stderr
