"""Keys that belong to the user who wrote them. One cluster serves all tests."""
import types

import pytest

from harness.api import cmp, op_del, op_put, op_txn, prefix_end, refused
from harness.cluster import Cluster
from harness.marks import needs_ours
from test_auth import CHEAP, DENIED, Code, add_user, guard, login

pytestmark = needs_ours

RECORDS = b"/stead/owners/"
KEY, NEW, LEASE = b"in/own/v", b"in/own/new", 7


def below(prefix):
    return dict(key=prefix, range_end=prefix_end(prefix))


@pytest.fixture(scope="module")
def site():
    """All users may write in/. Keys below in/own/ have owners, and v has KEY on LEASE."""
    with Cluster(args=CHEAP) as cluster:
        cluster.start()
        leader = cluster.wait_leader()
        root = guard(leader)
        users = dict(v=("app.v", "ann"), w=("app.w", "ann"), v_net=("net.v", "ann"), admin=("app.a", "root"), other=("else.w", "ann"))
        for name, role in users.values():
            add_user(root, name)
            root.UserGrantRole(user=name, role=role)
        for role in "stead-owned.app", "stead-owned.net":
            root.RoleAdd(name=role)
            root.RoleGrantPermission(name=role, perm=below(b"in/own/"))
        site = types.SimpleNamespace(cluster=cluster, root=root, **{who: login(leader, name) for who, (name, _) in users.items()})
        site.v.LeaseGrant(ID=LEASE, TTL=3600)
        # With so many keys, etcd remembers the lease's prefix.
        for key in [KEY] + [KEY + b"%d" % i for i in range(12)]:
            site.v.Put(key=key, lease=LEASE)
        yield site


def owners(site, prefix):
    return [kv.value for kv in site.root.Range(**below(RECORDS + prefix)).kvs]


@pytest.mark.parametrize("method, fields", [
    ("Put", dict(key=KEY)),
    ("Put", dict(key=KEY, ignore_value=True, ignore_lease=True)),
    ("Put", dict(key=NEW, lease=LEASE)),
    ("Put", dict(key=RECORDS + KEY, value=b"w")),
    ("Put", dict(key=NEW.ljust(1025, b"x"))),
    ("DeleteRange", dict(key=KEY)),
    ("DeleteRange", below(b"in/")),
    ("Txn", dict(success=[op_put(NEW), op_txn(then=[op_put(KEY)])])),
    ("Txn", dict(compare=[cmp(KEY, "MOD", "EQUAL", 0)], failure=[op_put(NEW), op_txn(then=[op_del(KEY)])])),
    ("Txn", dict(success=[op_put(NEW, lease=LEASE)])),
    ("LeaseRevoke", dict(ID=LEASE)),
    ("Lock", dict(name=NEW, lease=LEASE)),
    ("Unlock", dict(key=KEY)),
    ("Proclaim", dict(leader=dict(name=b"in/own", key=KEY, rev=2))),
    ("Resign", dict(leader=dict(name=b"in/own", key=KEY, rev=2))),
])
def test_no_request_changes_the_key_of_another_owner(site, method, fields):
    before = site.root.Range(key=KEY).header.revision
    # Locks and elections report every failure of their write as unknown.
    with refused(Code.UNKNOWN if method in ("Lock", "Unlock", "Proclaim", "Resign") else DENIED[0], DENIED[1]):
        getattr(site.w, method)(**fields)
    assert site.root.Range(key=KEY).header.revision == before


def test_the_loser_of_a_race_to_create_a_key_gets_no_error(site):
    assert not site.w.Txn(compare=[cmp(KEY, "MOD", "EQUAL", 0)], success=[op_put(KEY)]).succeeded


def test_an_owners_users_share_a_key_until_it_ends(site):
    key, lease = b"in/own/moves", site.v.LeaseGrant(TTL=3600).ID
    site.v.Put(key=key, lease=lease)
    site.v_net.Put(key=key, ignore_lease=True)
    assert owners(site, key) == [b"v"]
    site.v.LeaseRevoke(ID=lease)
    assert owners(site, key) == []
    site.w.Put(key=key)
    assert site.w.DeleteRange(key=key).deleted == 1 and owners(site, key) == []


def test_a_key_that_someone_else_overwrites_is_lost_until_it_is_assigned(site):
    key = b"in/own/taken"
    for user in site.admin, site.other:
        site.w.Put(key=key)
        user.Put(key=key)
        with refused(*DENIED):
            site.w.Put(key=key)
        site.root.Put(key=RECORDS + key, value=b"w")


def test_root_owns_only_what_expires_and_other_ranges_have_no_owners(site):
    site.admin.Put(key=b"in/own/admin1")
    site.admin.Put(key=b"in/own/admin2", lease=site.admin.LeaseGrant(TTL=3600).ID)
    site.v.Put(key=b"in/own0")
    site.w.Put(key=b"in/own0")
    assert (owners(site, b"in/own/admin"), owners(site, b"in/own0")) == ([b"a"], [])


def test_members_agree_after_a_large_delete_and_a_restart(site):
    for i in range(100):
        site.w.Txn(success=[op_put(b"in/own/many/%d.%d" % (i, j)) for j in range(120)])
    done = site.w.DeleteRange(**below(b"in/own/many/"))
    assert done.deleted == 12000 and owners(site, b"in/own/many/") == []
    site.cluster[0].restart()
    assert len({login(site.cluster[i], "root").HashKV(revision=done.header.revision).hash for i in range(3)}) == 1
