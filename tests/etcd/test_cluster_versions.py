"""Which cluster version is decided, and what clients and other members are told. A learner that only answers /version stands in
for the members of other releases; tests/peers has the real ones."""
import json
import urllib.request

import grpc

from harness.api import refused
from harness.cluster import Cluster, eventually
from harness.marks import needs_ours
from harness.v2 import V2
from harness.web import Answer, Web

pytestmark = needs_ours
UPSTREAM_3_7 = dict(etcdserver="3.7.4", etcdcluster="3.7.0")
STEAD_0_2 = dict(etcdserver="3.6.0", etcdcluster="3.6.0", stead="0.1.0", v2=True)


def versions(member):
    return json.loads(member.page("/version"))


def stands_at(member, version):
    eventually(lambda: versions(member)["etcdcluster"] == version)


def told_to_peers(member, field="etcdserver"):
    with urllib.request.urlopen(member.peer_url + "/version") as response:
        return json.load(response)[field]


def stand_in(says):
    return Web({"/version": Answer(200, json.dumps(says).encode())})


def add_learner(cluster, url):
    return cluster.change(cluster.ctl(), "add", "other", "--learner", f"--peer-urls={url}").split()[1]


def test_a_member_that_is_alone_can_be_downgraded():
    with Cluster(1).start() as c:
        assert c.ctl()("downgrade", "validate", "3.5") == "Downgrade validate success, cluster version 3.6\n"
        assert c.ctl()("downgrade", "cancel") == "Downgrade cancel success, cluster version 3.6\n"
        with refused(grpc.StatusCode.UNKNOWN, "etcdserver: unknown method"):
            c[0].api.Downgrade(action=9, version="3.5")
        c.ctl()("downgrade", "enable", "3.5")
        stands_at(c[0], "3.5.0")
        eventually(lambda: not c[0].api.Status().downgradeInfo.enabled)


def test_a_member_that_never_came_leaves_no_version_behind():
    with Cluster(1).start() as c, Web() as silent:
        added = add_learner(c, silent.url)
        stands_at(c[0], "3.0.0")
        c.ctl()("member", "remove", added)
        assert versions(c[0])["etcdcluster"] == "3.6.0"


def test_the_cluster_goes_up_to_3_7_and_comes_back():
    with Cluster(1).start() as c, stand_in(UPSTREAM_3_7) as upstream:
        added = add_learner(c, upstream.url)
        stands_at(c[0], "3.7.0")
        assert versions(c[0]) == dict(etcdserver="3.7.4", etcdcluster="3.7.0", storage="3.7.0")
        assert c[0].api.Status().version == "3.7.4"
        assert 'etcd_server_version{server_version="3.7.4"} 1' in c[0].page("/metrics")
        c.ctl()("member", "remove", added)
        c[0].restart()
        assert (versions(c[0])["etcdcluster"], told_to_peers(c[0])) == ("3.7.0", "3.7.0")
        c.ctl()("downgrade", "enable", "3.6")
        stands_at(c[0], "3.6.0")
        assert (versions(c[0])["etcdserver"], told_to_peers(c[0])) == ("3.6.17", "3.6.0")
        assert 'etcd_server_version{server_version="3.6.17"} 1' in c[0].page("/metrics")


def test_the_first_v2_write_continues_from_the_index_of_a_member_that_has_had_writes():
    """A member is left with an unused tree beside such a one by a snapshot from etcd 3.6 or 3.7."""
    ours = dict(STEAD_0_2, newest="3.7", v2_index=500)
    with Cluster(1, args=["--max-learners=2"]).start() as c, stand_in(ours) as other, stand_in(UPSTREAM_3_7) as upstream:
        add_learner(c, other.url)
        stands_at(c[0], "3.5.0")
        added = add_learner(c, upstream.url)
        stands_at(c[0], "3.7.0")
        c.ctl()("member", "remove", added)
        assert told_to_peers(c[0], "v2_index") == 0
        index = eventually(lambda: V2(c[0]).key("PUT", "/k", value="v").json.get("node"))["modifiedIndex"]
        assert index > 500 and told_to_peers(c[0], "v2_index") >= index


def test_a_member_of_release_0_2_keeps_the_cluster_at_3_6():
    """It would exit at 3.7."""
    with Cluster(1, args=["--max-learners=2"]).start() as c, stand_in(STEAD_0_2) as old, stand_in(UPSTREAM_3_7) as upstream:
        added = add_learner(c, old.url)
        stands_at(c[0], "3.5.0")
        add_learner(c, upstream.url)
        eventually(lambda: versions(c[0])["etcdcluster"] != "3.5.0")
        assert versions(c[0])["etcdcluster"] == "3.6.0"
        c.ctl()("member", "remove", added)
        stands_at(c[0], "3.7.0")
