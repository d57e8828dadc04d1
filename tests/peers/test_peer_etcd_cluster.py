"""Clusters of our members with those of etcd 3.6 and 3.7, and with those of an earlier release of stead."""
import json
import pathlib
import sys

import grpc
import pytest

from etcd_releases import earlier_stead, upstream
from harness.api import METHODS, message, refused
from harness.cluster import Cluster, eventually
from harness.server import etcd_binary

sys.path.append(str(pathlib.Path(__file__).parents[1] / "etcd"))
from test_cluster_mixed import Writer, exchange  # noqa: E402
from test_differential import OPS, Requests, ask  # noqa: E402

pytestmark = pytest.mark.slow
ARGS = ["--bcrypt-cost=4", "--strict-reconfig-check=false"]
LEASE = 7


@pytest.fixture(params=["3.6", "3.7"])
def release(request):
    return request.param


def stands_at(cluster, release):
    for member in cluster.members:
        eventually(lambda: json.loads(member.page("/version"))["etcdcluster"] == release + ".0")


def lead(cluster, member):
    if (leader := cluster.wait_leader()) is not member:
        leader.api.MoveLeader(targetID=member.api.Status().header.member_id)
    assert cluster.wait_leader() is member


def fill(api):
    """Users, a lease and some history. Authentication stays off, because the harness has no password."""
    for name in "root", "ann":
        api.UserAdd(name=name, password="secret")
        api.RoleAdd(name=name)
        api.UserGrantRole(user=name, role=name)
    api.RoleGrantPermission(name="ann", perm=dict(permType="READWRITE", key=b"ann/", range_end=b"ann0"))
    api.LeaseGrant(ID=LEASE, TTL=3600)
    api.Put(key=b"ann/leased", lease=LEASE)
    api.Put(key=b"ann/old", value=b"1")
    api.DeleteRange(key=b"ann/old")


def check(cluster):
    """What fill has written works through each member, with a token from each."""
    cluster.wait_equal()
    cluster[0].api.AuthEnable()
    for member in cluster.members:
        ann = [("token", member.api.Authenticate(name="ann", password="secret").token)]
        for other in cluster.members:
            other.api.Range(key=b"ann/old", metadata=ann)  # Upstream judges a watch by what the member has applied so far.
            with other.api.watch(ann) as watch, other.api.keep_alive(ann) as renewal:
                assert not watch.create(b"ann/old", start_revision=1).canceled, other.name
                assert [event.type for event in watch.events(2, 60)] == [0, 1]
                watch.create(b"ann/new")
                member.api.Put(key=b"ann/new", value=member.name.encode(), metadata=ann)
                assert watch.events(1, 60)[0].kv.value == member.name.encode()
                renewal.send(ID=LEASE)
                assert renewal.recv(60).TTL == 3600
            assert other.api.LeaseTimeToLive(ID=LEASE, keys=True, metadata=ann).keys == [b"ann/leased"]
            with refused(grpc.StatusCode.PERMISSION_DENIED):
                other.api.Put(key=b"bob", metadata=ann)
    cluster[0].api.AuthDisable(metadata=[("token", cluster[0].api.Authenticate(name="root", password="secret").token)])
    for member in cluster.members:
        member.api.Range(key=b"brief")  # A read waits until the member has applied that change.
        member.api.Put(key=b"brief", lease=member.api.LeaseGrant(TTL=60).ID)
    cluster.wait_equal()


def expire_a_lease(cluster):
    api = cluster[0].api
    api.Put(key=b"brief", lease=api.LeaseGrant(TTL=3).ID)
    for member in cluster.members:
        eventually(lambda: member.api.Range(key=b"brief").count == 0)


def check_under_each_leader(cluster, *leaders):
    for leader in leaders:
        lead(cluster, leader)
        check(cluster)
        expire_a_lease(cluster)


@pytest.mark.parametrize("by", ["log", "snapshot"])
def test_ours_joins_theirs(release, by):
    cut = ["--snapshot-count=5", "--snapshot-catchup-entries=2"] * (by == "snapshot")
    with Cluster(binaries=[upstream(release)] * 2, args=ARGS + cut).start() as c:
        fill(c[0].api)
        stands_at(c, release)
        ours = c.join(args=ARGS)
        check_under_each_leader(c, ours, c[0])
        stands_at(c, release)
        ours.restart()
        check(c)


@pytest.mark.parametrize("count", [1, 2])
def test_theirs_joins_ours(release, count):
    with Cluster(count, args=ARGS).start() as c:
        fill(c[0].api)
        theirs = c.join(binary=upstream(release))
        stands_at(c, release)
        check_under_each_leader(c, c[0], theirs)
        theirs.restart()
        check(c)


def test_a_learner_of_either_make_is_promoted_through_the_other(release):
    with Cluster(1, args=ARGS).start() as c:
        fill(c[0].api)
        for binary in upstream(release), None:
            lead(c, c[-1])
            learner = c.join(binary=binary, learner=True)
            member_id = f"{learner.api.Status().header.member_id:x}"
            eventually(lambda: c.ctl(c[0]).run("member", "promote", member_id).returncode == 0)
            eventually(lambda: not learner.api.Status().isLearner)
        check(c)


@pytest.mark.parametrize("theirs", [1, 2])
def test_both_makes_found_a_cluster(release, theirs):
    with Cluster(binaries=[None] * (3 - theirs) + [upstream(release)] * theirs, args=ARGS).start() as c:
        fill(c[0].api)
        stands_at(c, release)
        check_under_each_leader(c, c[0], c[2])
        c[2].restart()
        check(c)


def test_their_founder_starts_late(release):
    """Until then it might be of 3.4, so our members log what they say of themselves in both forms."""
    with Cluster(binaries=[None, None, upstream(release)], args=ARGS) as c:
        for member in c[:2]:
            member.spawn()
        for member in c[:2]:
            member.wait_ready()
        fill(c[0].api)
        c[2].start()
        stands_at(c, release)
        c[2].restart()
        check(c)


def test_random_requests_through_either_make_leave_the_same_data(release):
    with Cluster(binaries=[None, upstream(release)], args=[*ARGS, "--unsafe-no-fsync"]).start() as c:
        requests = Requests(1)
        for number in range(OPS):
            method, fields = requests.next()
            response = ask(c[number % 2].api, method, message(METHODS[method][1])(**fields).SerializeToString())
            if response[0] == "ok":
                requests.revision = max(requests.revision, response[2])
                requests.compacted = fields["revision"] if method == "Compact" else requests.compacted
        assert c.wait_equal() > 100
        assert c[0].api.Range(key=b"\0", range_end=b"\0").kvs == c[1].api.Range(key=b"\0", range_end=b"\0").kvs


@pytest.mark.parametrize("first", ["ours", "theirs"])
def test_a_cluster_changes_its_make_and_changes_back_while_clients_write(release, first):
    makes = [None, upstream(release)] if first == "ours" else [upstream(release), None]
    with Cluster(binaries=[makes[0]] * 2, args=ARGS).start() as c:
        fill(c[0].api)
        for binary in reversed(makes):
            with Writer(c) as writer:
                exchange(c, binary)
            writer.check()
            for member in c.members:
                member.restart()
            check(c)
            stands_at(c, release)


@pytest.mark.parametrize("leader", ["ours", "theirs"])
def test_their_member_is_upgraded_to_3_7_and_downgraded_in_place(leader):
    with Cluster(binaries=[None, None, upstream("3.6")], args=ARGS).start() as c:
        fill(c[0].api)
        stands_at(c, "3.6")
        theirs = c[2]
        theirs.binary = upstream("3.7")
        theirs.restart()
        lead(c, c[0] if leader == "ours" else theirs)
        stands_at(c, "3.7")
        check(c)
        c.ctl(c[1])("downgrade", "enable", "3.6")
        stands_at(c, "3.6")
        eventually(lambda: theirs.api.Status().storageVersion == "3.6.0")
        theirs.binary = upstream("3.6")
        theirs.restart()
        eventually(lambda: not any(m.api.Status().downgradeInfo.enabled for m in c.members))
        check(c)


def test_an_earlier_release_is_upgraded_beside_3_7_and_comes_back():
    earlier, newest = earlier_stead(), upstream("3.7")
    with Cluster(binaries=[earlier] * 2, args=ARGS).start() as c:
        fill(c[0].api)
        stands_at(c, "3.5")
        c[0].binary = etcd_binary()
        c[0].restart()
        lead(c, c[0])
        theirs = c.join(binary=newest)
        stands_at(c, "3.6")
        check_under_each_leader(c, c[1], theirs, c[0])
        stands_at(c, "3.6")
        c[1].binary = c[0].binary
        c[1].restart()
        stands_at(c, "3.7")
        c.leave(theirs).remove()
        c.wait_leader()
        eventually(lambda: c.ctl().run("downgrade", "enable", "3.6").returncode == 0)
        stands_at(c, "3.6")
        eventually(lambda: not c[0].api.Status().downgradeInfo.enabled)
        for member in c.members:
            member.binary = earlier
            member.restart()
            check(c)
