"""Where members of ours and upstream's differ: versions and certificates."""
import json

import grpc
import pytest

from harness.api import op_del, op_put, op_txn, refused
from harness.cluster import Cluster, eventually
from harness.pki import Pki
from test_cluster_mixed import PEERS, peer, pytestmark  # noqa: F401


def stands_at(member, version):
    eventually(lambda: json.loads(member.page("/version"))["etcdcluster"] == version)


@pytest.mark.parametrize("kind", ["auto", "mutual"])
def test_members_of_both_makes_talk_with_tls(peer, kind, tmp_path):
    """The third still listens in clear text, as while a cluster changes over."""
    pki = Pki(tmp_path)
    cert, key = pki.issue("member", "member")
    args = ["--peer-auto-tls"] if kind == "auto" else [
        f"--peer-cert-file={cert}", f"--peer-key-file={key}", f"--peer-trusted-ca-file={pki.ca}",
        "--peer-client-cert-auth", "--peer-cert-allowed-cn=member"]
    with Cluster(binaries=[peer, None, None], args=args) as c:
        c[0].peer_scheme = c[1].peer_scheme = "https"
        c.tell()
        for m in c.start().members:
            m.api.Put(key=b"k", value=m.name.encode())
        assert c.wait_equal() == 4


def test_what_would_stop_upstreams_members_stays_out_of_the_log(peer):
    with Cluster(1, args=()) as c:
        api = c.start()[0].api
        api.Put(key=b"k", value=b"v")
        c.join(binary=peer)
        clear, keep = op_del(b"b", range_end=b"\0"), op_put(b"k", ignore_value=True)
        for ops in [clear, keep], [op_txn(then=[clear]), op_txn(then=[keep])]:
            with refused(grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: key not found"):
                api.txn(then=ops)
        with refused(grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: unknown alarm type"):
            api.Alarm(action="ACTIVATE", alarm=9)
        api.txn(then=[op_del(b"l", range_end=b"\0"), keep], other=[clear])
        assert c[1].api.Range(key=b"k").kvs[0].version == 2


@pytest.mark.slow
@pytest.mark.skipif(not {"3.4", "3.5"} <= set(PEERS), reason="needs upstream's etcd 3.4 and 3.5")
def test_a_cluster_goes_down_for_an_older_member_and_up_with_it():
    with Cluster(2, args=["--strict-reconfig-check=false"]) as c:
        c.start()[0].api.Put(key=b"k", value=b"v")
        stands_at(c[0], "3.5.0")
        ctl = c.ctl(c[0])
        assert "invalid downgrade target version" in ctl.run("downgrade", "enable", "3.3").stderr
        eventually(lambda: ctl.run("downgrade", "validate", "3.4").returncode == 0)  # the other has said what it is
        assert ctl("downgrade", "validate", "3.4") == "Downgrade validate success, cluster version 3.5\n"
        ctl("downgrade", "enable", "3.4")
        for m in c.members:
            stands_at(m, "3.4.0")
            eventually(lambda: not m.api.Status().downgradeInfo.enabled)
        old = c.join(binary=PEERS["3.4"])
        assert c.wait_equal() == 2
        old.binary = PEERS["3.5"]
        old.restart()
        for m in c.members:
            stands_at(m, "3.5.0")


@pytest.mark.skipif("3.5" not in PEERS, reason="needs upstream's etcd 3.5")
def test_no_downgrade_stops_upstreams_member():
    """Ours refuse to begin one. One that upstream's has begun waits until it is cancelled, or until that member has gone."""
    with Cluster(binaries=[None], args=["--strict-reconfig-check=false"]) as c:
        theirs = c.start().join(binary=PEERS["3.5"])
        ours, ctl = c[0], c.ctl(c[0])

        def enable_through_theirs():
            call = theirs.api.future("Downgrade", action="ENABLE", version="3.4")
            eventually(lambda: ours.api.Status().downgradeInfo.enabled)
            call.cancel()  # 3.5 does it, but never answers

        stands_at(theirs, "3.5.0")
        for action in "validate", "enable":
            assert "would stop the members that run upstream's etcd 3.5" in ctl.run("downgrade", action, "3.4").stderr
        enable_through_theirs()
        assert "downgrade job in progress" in ctl.run("downgrade", "enable", "3.4").stderr
        assert ctl("downgrade", "cancel") == "Downgrade cancel success, cluster version 3.5\n"
        assert not ours.api.Status().downgradeInfo.enabled
        enable_through_theirs()
        c.join(learner=True)  # a change of members: all are asked for their versions at once
        theirs.api.Put(key=b"alive")
        assert ours.api.Status().downgradeInfo.enabled
        stands_at(ours, "3.5.0")
        c.leave(theirs).remove()
        stands_at(ours, "3.4.0")
        eventually(lambda: not ours.api.Status().downgradeInfo.enabled)
