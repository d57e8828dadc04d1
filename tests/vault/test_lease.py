"""Leases: of certificates, which need no other server to be made."""
import time

import pytest

from harness.wait import until


@pytest.fixture(scope="module")
def leased(vault):
    """pki/issue/r gives leased certificates."""
    c = vault.client
    vault.mount("pki", "pki", config={"max_lease_ttl": "8000h"})
    c.must(c.write("pki/root/generate/internal", common_name="root", key_type="ec", ttl="8000h"))
    c.must(c.write("pki/roles/r", allow_any_name=True, enforce_hostnames=False, key_type="ec",
                   generate_lease=True, ttl="1h", max_ttl="48h"))
    vault.policy("issue", 'path "pki/issue/r" { capabilities = ["update"] }')
    return vault


def issue(client, by=None, **fields):
    a = client.write("pki/issue/r", common_name="a.b", by=by, **fields)
    return client.must(a, 200).json


def there(client, lease):
    a = client.write("sys/leases/lookup", lease_id=lease)
    assert a.status == 200 or (a.status, a.errors) == (400, ["invalid lease"]), a
    return a.status == 200


def wait_gone(client, lease):
    until(lambda: not there(client, lease), pause=0.05)


def test_the_texts_of_unknown_and_ended_leases(leased, root):
    for path in ("sys/leases/renew", "sys/renew"):
        a = root.write(path, lease_id="pki/issue/r/none")
        assert (a.status, a.errors) == (400, ["lease not found"])
        a = root.write(path, {})
        assert a.status == 400 and "lease_id must be specified" in a.errors[0]
    a = root.write("sys/leases/lookup", lease_id="pki/issue/r/none")
    assert (a.status, a.errors) == (400, ["invalid lease"])


def test_a_lease_ends_by_itself(leased, root):
    made = issue(root, ttl="2s")
    assert made["lease_duration"] <= 2
    wait_gone(root, made["lease_id"])


def test_revoking_a_lease_revokes_what_it_stands_for(leased, root):
    made = issue(root)
    serial = made["data"]["serial_number"]
    assert root.read(f"pki/cert/{serial}").data["revocation_time"] == 0
    assert root.write("sys/leases/revoke", lease_id=made["lease_id"]).status == 204
    assert root.read(f"pki/cert/{serial}").data["revocation_time"] > 0


def test_ids_with_slashes_in_the_path_work(leased, root):
    """Of both generations."""
    for path in ("sys/leases/revoke/", "sys/revoke/"):
        lease = issue(root)["lease_id"]
        a = root.write(path.replace("revoke", "renew") + lease)
        assert (a.status, a.errors) == (400, ["lease is not renewable"])
        assert root.write(path + lease).status == 204
        assert not there(root, lease)


def test_revoking_a_token_revokes_its_leases_and_its_childrens(leased, root):
    parent = leased.token("root")["client_token"]
    child = root.must(root.write("auth/token/create", policies=["issue"], by=parent)
                      ).auth["client_token"]
    leases = [issue(root, by=t)["lease_id"] for t in (parent, child, child)]
    assert all(there(root, x) for x in leases)
    assert root.write("auth/token/revoke-self", by=parent).status == 204
    for lease in leases:
        wait_gone(root, lease)


def test_an_ended_token_takes_its_leases_with_it(leased, root):
    t = leased.token("issue", ttl="1h")["client_token"]
    lease = issue(root, by=t, ttl="1h")["lease_id"]
    root.must(root.write("auth/token/renew", token=t, increment="1s"))
    wait_gone(root, lease)


def test_the_last_use_gives_no_lease(leased, root):
    """It would be revoked with the token the moment it is given."""
    t = leased.token("issue", num_uses=1)["client_token"]
    a = root.write("pki/issue/r", common_name="a.b", by=t)
    assert a.status >= 400 or not there(root, a.json["lease_id"]), a


def test_revoke_prefix_takes_exactly_what_is_below(leased, root):
    root.must(root.write("pki/roles/r2", allow_any_name=True, enforce_hostnames=False, key_type="ec",
                         generate_lease=True))
    mine = [issue(root)["lease_id"] for _ in range(5)]
    other = root.must(root.write("pki/issue/r2", common_name="a.b")).json["lease_id"]
    assert set(root.list("sys/leases/lookup/pki/issue").data["keys"]) >= {"r/", "r2/"}
    assert root.write("sys/leases/revoke-prefix/pki/issue/r").status == 204
    assert not any(there(root, x) for x in mine)
    assert there(root, other)
    assert root.write("sys/revoke-force/pki/issue/r2").status == 204
    assert not there(root, other)


def test_revoking_twice_is_no_mistake(leased, root):
    lease = issue(root)["lease_id"]
    for _ in range(2):
        assert root.write("sys/leases/revoke", lease_id=lease).status == 204


def test_unmounting_revokes_the_leases_below(leased, root):
    root.must(root.write("sys/mounts/pki2", type="pki"))
    root.must(root.write("pki2/root/generate/internal", common_name="root", key_type="ec",
                         ttl="760h"))
    root.must(root.write("pki2/roles/r", allow_any_name=True, enforce_hostnames=False,
                         key_type="ec", generate_lease=True, ttl="1h"))
    lease = root.must(root.write("pki2/issue/r", common_name="a.b")).json["lease_id"]
    assert root.delete("sys/mounts/pki2").status == 204
    assert not there(root, lease)
    assert root.read("pki2/roles/r").status == 404


@pytest.mark.slow
def test_leases_are_there_after_a_restart_and_still_end(fresh):
    c = fresh.client
    fresh.mount("pki", "pki")
    c.must(c.write("pki/root/generate/internal", common_name="root", key_type="ec", ttl="8000h"))
    c.must(c.write("pki/roles/r", allow_any_name=True, enforce_hostnames=False, key_type="ec",
                   generate_lease=True))
    long, short = issue(c, ttl="1h")["lease_id"], issue(c, ttl="3s")["lease_id"]
    fresh.restart()
    with fresh.new_client() as c:
        ttl = c.must(c.write("sys/leases/lookup", lease_id=long)).data["ttl"]
        assert 3580 < ttl <= 3600
        wait_gone(c, short)
        assert there(c, long)


@pytest.mark.slow
def test_a_lease_that_ended_while_the_server_was_down_ends_at_unseal(fresh):
    c = fresh.client
    token = fresh.token("default", ttl="2s")["client_token"]
    fresh.stop()
    time.sleep(2.5)
    fresh.start().unseal()
    with fresh.new_client() as c:
        assert c.read("auth/token/lookup-self", by=token).status == 403


def test_a_lease_cannot_be_read_by_the_uninvited(leased, root):
    lease = issue(root)["lease_id"]
    t = leased.token("issue", no_default_policy=True)["client_token"]
    for call in ("sys/leases/lookup", "sys/leases/renew", "sys/leases/revoke"):
        assert root.write(call, lease_id=lease, by=t).status == 403
    assert there(root, lease)
