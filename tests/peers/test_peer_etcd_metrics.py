"""The names, types, labels and buckets of our metrics, and the names in /debug/vars, against those of the etcd that PEER_ETCD_3_7
names. Many series appear only once something has happened, so both first live through the same events, in a cluster."""
import json
import re
import urllib.request

import grpc
import pytest

from compare import Comparison
from etcd_releases import upstream
from harness.api import Api, op_get
from harness.cluster import Cluster, eventually
from harness.server import etcd_binary
from originals import release

pytestmark = pytest.mark.slow

ARGS = ["--metrics=extensive", "--snapshot-count=10", "--snapshot-catchup-entries=10"]
# The values of these labels are part of a metric's interface, unlike member ids and versions.
FIXED_LABELS = {"op", "success", "type", "name", "stage"}


def page(member, path):
    with urllib.request.urlopen(member.url + path, timeout=60) as answer:
        return answer.read().decode()


def families(text):
    """{name: {"type": ..., "labels": {label: ...}, "buckets": [...]}}"""
    found, family = {}, None
    for line in text.splitlines():
        if line.startswith("# TYPE"):
            name, kind = line.split()[2:]
            family = found[name] = {"type": kind, "labels": {}, "buckets": []}
        elif not line.startswith("#"):
            for label, value in re.findall(r'(\w+)="([^"]*)"', line):
                if label != "le":
                    family["labels"].setdefault(label, {}).update({value: True} if label in FIXED_LABELS else {})
                elif (bound := f"{float(value):.6g}") not in family["buckets"]:
                    family["buckets"].append(bound)
    return found


def use(api):
    for _ in range(40):
        revision = api.Put(key=b"k", value=b"v").header.revision
    api.Range(key=b"k")
    api.txn(then=[op_get(b"k")])
    api.DeleteRange(key=b"k")
    api.LeaseRevoke(ID=api.LeaseGrant(TTL=60).ID)
    for failing in lambda: api.Range(key=b"k", revision=9999), lambda: api.Put(key=b"k", lease=1):
        with pytest.raises(grpc.RpcError):
            failing()
    api.Compact(revision=revision, physical=True)
    api.Hash()
    api.HashKV()
    api.Defragment()
    list(api.snapshot())
    api.RoleAdd(name="r")
    api.RoleGrantPermission(name="r", perm=dict(key=b"k"))
    api.UserAdd(name="u", options=dict(no_password=True))
    api.UserGrantRole(user="u", role="r")
    api.UserRevokeRole(name="u", role="r")
    api.RoleRevokePermission(role="r", key=b"k")
    api.UserDelete(name="u")
    api.RoleDelete(role="r")
    for action in "ACTIVATE", "DEACTIVATE":
        api.Alarm(action=action, memberID=1, alarm="NOSPACE")


def observe(binary):
    """The families of a leader and of a member that it has sent a snapshot, and the leader's variables."""
    with Cluster(1, binaries=[binary], args=ARGS) as c:
        c.start()
        with Api(c[0].url.removeprefix("http://")) as api:
            use(api)
        c.join(binary=binary)
        for path in "/health", "/livez", "/readyz":
            eventually(lambda: page(c[0], path))
        for member, name in (c[0], "snapshot_send_success{"), (c[1], "snapshot_receive_success{"), (c[0], "round_trip_time_seconds_sum"):
            eventually(lambda: name in page(member, "/metrics"), 120)
        variables = json.loads(page(c[0], "/debug/vars"))
        return {**families(page(c[1], "/metrics")), **families(page(c[0], "/metrics")),
                "/debug/vars": {**dict.fromkeys(variables, True), "raft.status": dict.fromkeys(variables["raft.status"], True),
                                "cmdline": {"arguments": len(variables["cmdline"]) > 1}}}


def test_metrics_have_upstreams_names_types_labels_and_buckets():
    binary = upstream("3.7")
    comparison = Comparison("etcd metrics", release(binary, "--version"))
    ours, theirs = observe(etcd_binary()), observe(binary)
    for name in sorted({*ours, *theirs}):
        if name not in theirs and re.search("_failures|_disconnected_", name):
            continue  # Upstream shows these only after the first failure, which may or may not have happened.
        comparison.add(name, *({"metric": side[name]} if name in side else {} for side in (ours, theirs)))
    comparison.check()
