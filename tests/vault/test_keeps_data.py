"""Refusals that protect data: of a storage directory that is not a whole store, and of requests that would lose something."""
import os
import subprocess

import pytest

from harness.process import START_TIMEOUT_S
from harness.vault import inherited_environment
from harness.wait import until

# ---- the storage directory -----------------------------------------------------------------------


def refusal(server):
    """What a server says that does not start."""
    with pytest.raises(AssertionError, match="vault ended with 1"):
        server.start()
    return server.fresh_log()


def restore(server, snapshot):
    server.write_config()
    return subprocess.run([*server.command(), f"-restore={snapshot}"], capture_output=True, text=True,
                          env=inherited_environment(), timeout=START_TIMEOUT_S)


def snapshot_of(server):
    path = server.dir / "snapshot"
    path.write_bytes(server.client.must(server.client.read("sys/storage/raft/snapshot"), 200).body)
    return path


def put_foreign(server, name):
    (server.storage / name).parent.mkdir(parents=True, exist_ok=True)
    (server.storage / name).write_text("theirs")


@pytest.mark.parametrize("sign,kind", [("core/_keyring", "file"), ("core/_seal-config", "file"),
                                       ("vault.db", "raft"), ("raft/raft.db", "raft")])
def test_the_originals_storage_is_refused_and_left_alone(new_vault, sign, kind):
    server = new_vault()
    put_foreign(server, sign)
    assert f"holds the {kind} storage of HashiCorp Vault" in refusal(server)
    assert "vault operator import" in refusal(server)
    assert os.listdir(server.storage) == [sign.split("/")[0]]


def test_beside_the_originals_storage_only_a_store_with_data_opens(new_vault, fresh):
    empty = new_vault().start()
    empty.stop()
    put_foreign(empty, "vault.db")
    assert "HashiCorp Vault" in refusal(empty)
    assert "HashiCorp Vault" in restore(empty, snapshot_of(fresh)).stderr
    put_foreign(fresh, "vault.db")
    fresh.restart()


def link_to_nothing(db):
    db.unlink()
    db.symlink_to(db.with_name("not-mounted"))


def replacing(old, new):
    return lambda db: db.write_bytes(db.read_bytes().replace(old, new))


@pytest.mark.parametrize("damage,said", [
    (lambda db: db.write_bytes(b""), "is an empty file"),
    (lambda db: db.unlink(), "is missing"),
    (link_to_nothing, "No such file"),
    (replacing(b"keys", b"keyt"), "lacks the tables"),
    (replacing(b"format", b"formau"), "lacks the tables"),
    (replacing(b"core/keyring", b"core/keyrinf"), "no key ring"),
    (lambda db: db.write_bytes(bytes(8192) + db.read_bytes()[8192:]), "move it away and keep it"),
], ids=["empty", "gone", "link", "table", "format", "keyring", "header"])
def test_a_damaged_store_is_not_taken_for_a_new_one(fresh, damage, said):
    fresh.mount("kv", "kv")
    fresh.client.must(fresh.client.write("kv/a", v="kept"))
    snapshot, db = snapshot_of(fresh), fresh.storage / "store.db"
    fresh.stop()
    damage(db)
    for _ in range(2):  # the first start must not make the second succeed
        log = refusal(fresh)
        assert said in log and str(db) in log
    # The advice works.
    if os.path.lexists(db):
        db.rename(fresh.dir / "moved-away")
    assert restore(fresh, snapshot).returncode == 0
    assert fresh.start().unseal().client.read("kv/a").data == {"v": "kept"}


def test_a_store_without_its_seal_configuration_is_still_initialized(fresh):
    fresh.stop()
    replacing(b"core/seal-config", b"core/seal-confih")(fresh.storage / "store.db")
    fresh.spawn()
    until(lambda: "server started" in fresh.fresh_log(), START_TIMEOUT_S)
    assert fresh.client.read("sys/init").json == {"initialized": True}
    assert fresh.client.read("sys/seal-status").status == 500


def test_a_restore_that_fails_leaves_no_empty_store(new_vault):
    server = new_vault()
    (server.dir / "junk").write_text("no snapshot")
    for name in ("junk", "missing"):
        assert restore(server, server.dir / name).returncode == 1
        assert not (server.storage / "store.db").exists()


# ---- requests ------------------------------------------------------------------------------------


def refused(answer, text):
    assert answer.status == 400 and text in answer.errors[0], answer


@pytest.mark.parametrize("buffer", [0, "-9000h"])
def test_automatic_tidying_cannot_be_set_to_reach_valid_issuers(vault, root, name, buffer):
    vault.mount(name, "pki")
    refused(root.write(f"{name}/config/auto-tidy", enabled=True, tidy_expired_issuers=True,
                       issuer_safety_buffer=buffer), "issuer_safety_buffer")


def test_an_empty_version_does_not_downgrade_kv(vault, root, name):
    vault.mount(name, "kv-v2")
    root.must(root.write(f"{name}/data/a", data={"v": 1}))
    refused(root.write(f"sys/mounts/{name}/tune", options={"version": ""}), "options.version")
    assert root.read(f"{name}/data/a").data["data"] == {"v": 1}


def test_a_mount_can_turn_off_the_deletion_of_versions(vault, root, name):
    vault.mount(name, "kv-v2")
    root.must(root.write(f"{name}/metadata/a", delete_version_after="1h"))
    for setting, deleted in (("-1s", False), ("0s", True)):
        root.must(root.write(f"{name}/config", delete_version_after=setting))
        assert root.read(f"{name}/config").data["delete_version_after"] == setting
        assert bool(root.write(f"{name}/data/a", data={"v": 1}).data["deletion_time"]) == deleted


def test_a_new_group_alias_does_not_take_another_groups(root, name):
    accessor = root.read("sys/auth/token").data["accessor"]
    first, second = (root.write("identity/group", type="external").data["id"] for _ in range(2))
    alias = {"name": name, "mount_accessor": accessor}
    made = root.must(root.write("identity/group-alias", alias, canonical_id=first)).data["id"]
    refused(root.write("identity/group-alias", alias, canonical_id=second), "already in use")
    assert root.read(f"identity/group/id/{first}").data["alias"]["id"] == made
    root.must(root.write(f"identity/group-alias/id/{made}", alias, canonical_id=second))


def test_two_audit_devices_do_not_share_a_file(fresh):
    c, file = fresh.client, str(fresh.dir / "audit")
    c.must(c.write("sys/audit/a", type="file", options={"file_path": file}))
    for option in ("file_path", "path"):
        refused(c.write("sys/audit/b", type="file", options={option: file}), "already in use")
    for name in "cd":
        c.must(c.write(f"sys/audit/{name}", type="file", options={"file_path": "discard"}))


def test_the_nonce_of_one_rekey_does_not_cancel_another(root):
    nonce = root.must(root.write("sys/rekey/init", secret_shares=1, secret_threshold=1)).json["nonce"]
    refused(root.call("DELETE", "sys/rekey/init", {"nonce": "other"}), "nonce")
    assert root.read("sys/rekey/init").json["started"]
    root.must(root.call("DELETE", "sys/rekey/init", {"nonce": nonce}))
    assert not root.read("sys/rekey/init").json["started"]


def test_raw_access_does_not_change_the_clusters_identity(new_vault):
    c = new_vault(settings="raw_storage_endpoint = true").start().init_and_unseal().client
    path = "sys/raw/core/cluster/local/info"
    refused(c.write(path, value="x"), "cannot write")
    refused(c.delete(path), "cannot delete")
    assert c.read("sys/seal-status").json["cluster_id"] in c.read(path).data["value"]
