"""Members compare what they have stored, and say so when one has something else."""
import json
import pathlib
import shutil
import signal
import subprocess
import urllib.request

import pytest

from harness.cluster import QUICK, Cluster, eventually
from harness.mock_peer import mock_peer
from harness.server import etcd_binary, metric
from harness.v2 import V2
from harness.wait import PATIENCE_S
from test_cluster_mixed import PEERS

STORE_PUT = pathlib.Path(etcd_binary()).with_name("store-put")
CORRUPT = "CORRUPT"
ETCDUTL = STORE_PUT.with_name("etcdutl")
OTHER_BACKUP = "restored from another backup than the others"
OTHER_HISTORY = "another history than the others"
DIFFERS = "a member has another history"
SAME = "a member has the same history"


def compared(leader, text="compared the data of all members"):
    """A comparison that began later than this call has found nothing."""
    before = leader.log.count(text)
    eventually(lambda: leader.log.count(text) > before + 1)


@pytest.mark.slow
@pytest.mark.parametrize("how", ["--corrupt-check-time=300ms", "--experimental-compact-hash-check-time=300ms"])
def test_a_member_with_other_data_is_named_by_an_alarm(how):
    with Cluster(3, args=(*QUICK, how)) as c:
        ctl = c.start().ctl()
        for i in range(5):
            ctl("put", "a", str(i))
        ctl("compaction", "4")
        eventually(lambda: "compared the data of all members" in c.wait_leader().log)
        assert ctl("alarm", "list") == ""
        wrong = c.followers()[0]
        wrong_id = c.id_of(wrong)
        wrong.stop()  # with other data it would not start again, so a mock gives its hashes
        leader = c.wait_leader()

        def another_hash(path, body):
            if path != "/members/hashkv":
                return 404, ""
            with urllib.request.urlopen(urllib.request.Request(leader.peer_url + path, body, method="GET")) as answer:
                said = json.load(answer)
            return 200, json.dumps({**said, "hash": said["hash"] ^ 1})

        # The third member decides the vote, so it must have both hashes before the mock gives its own.
        ctl = c.ctl(next(m for m in c.members if m not in (leader, wrong)))
        for i in range(5):
            ctl("put", "a", str(i))
        ctl("compaction", "--physical", "8")
        with mock_peer(wrong, another_hash):
            eventually(lambda: CORRUPT in ctl("alarm", "list"))
        assert ctl.lines("alarm", "list") == [f"memberID:{int(wrong_id, 16)} alarm:CORRUPT "]
        assert "corrupt cluster" in ctl.run("put", "a", "b").stderr
        assert "etcdctl member remove" in c.wait_leader().log


@pytest.mark.slow
def test_members_of_ours_compare_without_hashing_the_store():
    with Cluster(3, args=(*QUICK, "--compact-hash-check-time=300ms", "--snapshot-count=5", "--snapshot-catchup-entries=1")) as c:
        c.start()
        for i in range(30):
            c[0].api.Put(key=b"k%d" % (i % 4), value=b"%d" % i, timeout=PATIENCE_S)
        rev = c[0].api.DeleteRange(key=b"k1").header.revision
        c.ctl()("compaction", "--physical", str(rev))
        eventually(lambda: "compared the data of all members" in c.wait_leader().log)
        new = c.join()
        eventually(lambda: new.log.count(SAME) == 3)
        assert c.ctl()("alarm", "list") == ""
        assert [metric(m, "etcd_mvcc_hash_rev_duration_seconds_count") for m in c.members] == [0] * 4
        (answer,) = {(h.hash, h.compact_revision) for h in (m.api.HashKV(revision=rev) for m in c.members)}
        assert answer[1] == rev


@pytest.mark.slow
def test_the_v2_keys_are_compared_only_with_members_that_hash_them():
    with Cluster(3, args=(*QUICK, "--corrupt-check-time=300ms")) as c:
        before = c.start().ctl(c[0])("endpoint", "hashkv")
        V2(c[0]).set("/k", "v")
        assert c.ctl(c[0])("endpoint", "hashkv") == before
        wrong = c.followers()[0]
        wrong_id = c.id_of(wrong)
        wrong.stop()
        leader, like_0_2 = c.wait_leader(), True

        def hashes(path, body):
            if path != "/members/hashkv":
                return 404, ""
            with urllib.request.urlopen(urllib.request.Request(leader.peer_url + path, body, method="GET")) as answer:
                said = json.load(answer)
            v2 = said.pop("stead_v2")
            return 200, json.dumps(said if like_0_2 else {**said, "stead_v2": {**v2, "hash": v2["hash"] ^ 1}})

        with mock_peer(wrong, hashes):
            compared(leader)
            assert c.ctl()("alarm", "list") == ""
            like_0_2 = False
            eventually(lambda: CORRUPT in c.ctl()("alarm", "list"))
        assert c.ctl().lines("alarm", "list") == [f"memberID:{int(wrong_id, 16)} alarm:CORRUPT "]
        assert '"v2-keys-differ":true' in leader.log


@pytest.mark.slow
def test_a_member_with_damaged_data_says_how_to_rejoin():
    with Cluster(3) as c:
        ctl = c.start().ctl()
        ctl("put", "a", "1")
        damaged = c.followers()[0]
        damaged.kill()
        with open(next((damaged.data_dir / "member/wal").glob("0*.wal")), "r+b") as f:
            f.seek(100)
            f.write(b"damage" * 20)
        assert damaged.spawn().wait_exit() > 0
        assert "etcdctl member remove" in damaged.fresh_log()
        c.leave(damaged)
        c.join()
        c.wait_equal()
        damaged.remove()


@pytest.mark.slow
@pytest.mark.skipif(not PEERS, reason="no etcd of upstream here: ./dev test fetches Debian's")
@pytest.mark.parametrize("version", sorted(PEERS))
def test_members_of_upstream_compare_with_ours(version):
    args = (*QUICK, "--experimental-corrupt-check-time=300ms")
    with Cluster(3, binaries=[None, PEERS[version], PEERS[version]], args=args) as c:
        ctl = c.start().ctl()
        for i in range(5):
            ctl("put", "a", str(i))
        ctl("compaction", "4")
        eventually(lambda: V2(c[0]).key("PUT", "/k", value="v").status < 300 or version >= "3.6")
        for m, text in ((c[0], "compared the data of all members"), (c[1], "finished peer corruption check")):
            if c.wait_leader() is not m:
                ctl = c.ctl(c.wait_leader())
                ctl("move-leader", c.id_of(m))
            compared(m, text)
            assert c.ctl()("alarm", "list") == ""
        if version >= "3.5":  # These keep a hash of each compaction, and so must we.
            c.ctl(c[0])("compaction", "--physical", "5")
            eventually(lambda: [m.api.HashKV(revision=5).compact_revision for m in c[:2]] == [4, 4])
            assert c[0].api.HashKV(revision=5).hash == c[1].api.HashKV(revision=5).hash
        c[0].restart()
        eventually(lambda: c[0].fresh_log().count(SAME) == 2)


@pytest.mark.slow
@pytest.mark.parametrize("other", [None, *PEERS.values()], ids=["ours", *PEERS])
def test_a_member_whose_store_was_changed_does_not_come_back(other):
    with Cluster(binaries=[None, other, other]) as c:
        c.start().ctl()("put", "a", "1")
        c.wait_equal()
        c[0].stop()
        c.wait_leader()
        c.ctl()("put", "a", "2")
        c.wait_equal()
        subprocess.run([STORE_PUT, c[0].data_dir / "member/snap/db", "a", "another"], check=True)
        refuses(c, c[0].spawn(), OTHER_HISTORY, "a")
        assert "type 'stead leave' and join again" in c[0].log
        serve(c, c[1:], "a", "2")


# ---- members with equal ids and different histories ----------------------------------------------


def backups(directory, *commands):
    """Of one store, after each of these commands of etcdctl."""
    directory.mkdir(exist_ok=True)
    with Cluster(1) as c:
        ctl = c.start().ctl()
        for i, command in enumerate(commands):
            ctl(*command.split())
            ctl("snapshot", "save", str(directory / f"{i}.db"))
    return [directory / f"{i}.db" for i in range(len(commands))]


def restore(member, backup, *flags):
    shutil.rmtree(member.data_dir, ignore_errors=True)
    subprocess.run([ETCDUTL, "snapshot", "restore", backup, "--name", member.name, "--data-dir", member.data_dir,
                    "--initial-cluster", member.cluster, "--initial-advertise-peer-urls", member.peer_url, *flags],
                   check=True, capture_output=True)
    return member


def refuses(c, member, why, key):
    """It answers no linearizable read, says why, and ends."""
    def ended():
        assert c.ctl(member).run("get", key, "--command-timeout=300ms", "--dial-timeout=300ms").returncode != 0
        return not member.alive()

    eventually(ended)
    assert member.wait_exit() == 6 and why in member.fresh_log() and "keep this data directory" in member.fresh_log()


def serve(c, members, key, value):
    c.wait_leader(members=members)
    for m in members:
        assert c.ctl(m).lines("get", key) == [key, value]
        c.ctl(m)("put", "later", "write")


@pytest.mark.slow
@pytest.mark.parametrize("flags", [(), ("--bump-revision=1000", "--mark-compacted")], ids=["plain", "bumped"])
def test_another_backup_of_the_same_revision_is_refused(tmp_path, flags):
    (right,), (wrong,) = backups(tmp_path / "a", "put k a"), backups(tmp_path / "b", "put k b")
    with Cluster(3) as c:
        for m in c[:2]:
            restore(m, right, *flags).spawn()
        c.wait_leader()
        refuses(c, restore(c[2], wrong, *flags).spawn(), OTHER_BACKUP, "k")
        serve(c, c[:2], "k", "a")
        restore(c[2], right, *flags).spawn()
        serve(c, c.members, "k", "a")


def backup_with_v2(path, value):
    with Cluster(1) as c:
        V2(c.start()[0]).set("/k", value)
        c.ctl()("put", "k", "a")
        c.ctl()("snapshot", "save", str(path))
    return path


@pytest.mark.slow
def test_a_backup_that_differs_only_in_the_v2_api_is_refused(tmp_path):
    right, wrong = backup_with_v2(tmp_path / "a.db", "a"), backup_with_v2(tmp_path / "b.db", "b")
    with Cluster(3) as c:
        for m in c[:2]:
            restore(m, right).spawn()
        c.wait_leader()
        restore(c[2], wrong).spawn()
        eventually(lambda: not c[2].alive())
        assert c[2].wait_exit() == 6 and "their keys of the v2 API differ" in c[2].log
        serve(c, c[:2], "k", "a")


@pytest.mark.slow
def test_one_against_one_serves_nothing_until_the_third_decides(tmp_path):
    (right,), (wrong,) = backups(tmp_path / "a", "put k a"), backups(tmp_path / "b", "put k b")
    with Cluster(3) as c:
        restore(c[0], wrong).spawn()
        eventually(lambda: c.ctl(c[0]).run("get", "k", "--consistency=s").returncode == 0)
        restore(c[1], right).spawn()
        for m in c[:2]:
            m.wait_log(DIFFERS)
        for m in c[:2]:
            assert "corrupt cluster" in c.ctl(m).run("get", "k", "--consistency=s").stderr
            assert c.ctl(m).run("endpoint", "hashkv").returncode == 0
            assert "elected leader" not in m.log
        restore(c[2], right).spawn()
        refuses(c, c[0], OTHER_BACKUP, "k")
        serve(c, c[1:], "k", "a")


@pytest.mark.slow
def test_a_member_that_alone_is_restored_with_a_raised_revision_is_refused(tmp_path):
    with Cluster(3) as c:
        c.start().ctl()("put", "k", "a")
        c.wait_equal()
        c.ctl(c[2])("snapshot", "save", str(tmp_path / "db"))
        c[2].stop()
        restore(c[2], tmp_path / "db", "--bump-revision=1000000000", "--mark-compacted")
        refuses(c, c[2].spawn(), OTHER_BACKUP, "k")
        serve(c, c[:2], "k", "a")


@pytest.mark.slow
@pytest.mark.parametrize("newest", ["put k c", "lease grant 600"])
def test_each_member_restored_from_its_own_backup(tmp_path, newest):
    files = backups(tmp_path, "put k a", "put k b", newest)
    with Cluster(3) as c:
        for m, file in zip(c[:2], files):
            restore(m, file).spawn()
        serve(c, c[:2], "k", "b")
        refuses(c, restore(c[2], files[2]).spawn(), OTHER_BACKUP, "k")
        serve(c, c[:2], "k", "b")


@pytest.mark.slow
@pytest.mark.parametrize("old_writes, compacted", [(3, False), (40, True)])
def test_an_old_member_does_not_mix_with_a_cluster_that_was_bootstrapped_again(old_writes, compacted):
    with Cluster(3, args=(*QUICK, "--snapshot-count=5", "--snapshot-catchup-entries=1")) as c:
        c.start()
        for i in range(old_writes):
            c[0].api.Put(key=b"k", value=b"old", timeout=PATIENCE_S)
        if compacted:
            c.ctl()("compaction", str(old_writes))
        c.wait_equal()
        for m in c.members:
            m.kill()
        for m in c[:2]:
            shutil.rmtree(m.data_dir)
            m.spawn()
        c.wait_leader()
        for i in range(3):
            c.ctl()("put", "k", "new")
        refuses(c, c[2].spawn(), OTHER_HISTORY, "k")
        serve(c, c[:2], "k", "new")


@pytest.mark.slow
def test_a_running_member_finds_out_when_it_is_reached_again():
    with Cluster(3) as c:
        c.start().ctl()("put", "k", "old")
        c.wait_equal()
        c[2].process.send_signal(signal.SIGSTOP)
        try:
            for m in c[:2]:
                m.kill()
            for m in c[:2]:
                shutil.rmtree(m.data_dir)
                m.spawn()
            c.wait_leader(members=c[:2], timeout=PATIENCE_S)
            c.ctl(*c[:2])("put", "k", "new")
        finally:
            c[2].process.send_signal(signal.SIGCONT)
        refuses(c, c[2], OTHER_HISTORY, "k")
        serve(c, c[:2], "k", "new")


@pytest.mark.slow
def test_a_member_that_lags_behind_a_compaction_comes_back():
    with Cluster(3) as c:
        c.start().ctl()("put", "k", "a")
        c.wait_equal()
        c[2].stop()
        c.wait_leader()
        for value in "bcd":
            c.ctl()("put", "k", value)
        c.ctl()("compaction", "4")
        c[2].spawn()
        serve(c, c.members, "k", "d")
        eventually(lambda: c[2].fresh_log().count(SAME) == 2)
        assert not any(DIFFERS in m.log for m in c.members)
