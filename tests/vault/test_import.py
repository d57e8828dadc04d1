"""vault operator import, on sources that the test writes in Vault's format."""
import fcntl
import gzip
import os
import pty
import signal
import subprocess

import grpc
import pytest

from harness.api import Api, op_put
from harness.disk import disk_of
from harness.pki import Pki
from harness.server import Server
from harness.transit_seal import seal_block, serve_keys, wait_unsealed
from harness.typed import type_page, types_a_page
from harness.vault import VaultServer
from harness.vault_source import EXPORTABLE, Source, import_command, message, run_import, start_imported
from harness.wait import until


@pytest.fixture
def source():
    s = Source()
    s.put("logical/kv1/a", {"v": 1})
    return s


@pytest.fixture
def new(new_vault):
    server = new_vault(settings="disable_mlock = true")
    server.storage = server.dir / "lib/storage"
    return server


@pytest.fixture
def snapshot(source, tmp_path):
    return source.write_snapshot(tmp_path / "backup.snap")


def imported(new, source, path, *flags):
    done = run_import(new, path, source.shares, *flags)
    assert done.returncode == 0, done
    return start_imported(new, source.shares[1:], source.root_token)


def refused(new, path, shares, text, *flags):
    done = run_import(new, path, shares, *flags)
    assert done.returncode == 1 and text in done.stderr, done
    assert not new.storage.parent.exists()


def tree(directory):
    return {p: (p.stat().st_mtime_ns, p.is_file() and p.read_bytes()) for p in [directory, *directory.rglob("*")]}


def test_other_shares_of_the_same_set_unseal_what_was_imported(new, source, snapshot):
    client = imported(new, source, snapshot)
    assert client.read("kv1/a").data == {"v": 1}
    status = client.read("sys/seal-status").json
    assert (status["t"], status["n"]) == (2, 3)


def test_counts_for_billing_are_no_omission(new, source, tmp_path):
    source.put("sys/billing/local/2027/01/maxKvCounts", 1)
    assert imported(new, source, source.write_snapshot(tmp_path / "s")).read("kv1/a").data == {"v": 1}


def test_with_a_seal_block_the_first_unseal_is_a_migration(new, source, snapshot, fresh):
    new.settings += "\n" + seal_block(serve_keys(fresh, "key"), "key")
    done = run_import(new, snapshot, source.shares)
    assert done.returncode == 0 and "unseal -migrate" in done.stdout
    with new.start().new_client("") as client:
        for share in source.shares[:2]:
            client.must(client.write("sys/unseal", key=share, migrate=True))
    with wait_unsealed(new.restart()).new_client(source.root_token) as client:
        assert client.read("kv1/a").data == {"v": 1}


def test_file_storage_is_read_whole_and_left_as_it_was(new, source, tmp_path):
    names = ["_x", "a", "a-b", "a.b", "a/b", "a/b/déjà vu", "a0", "b.temp"]
    for name in names:
        source.put(f"logical/kv1/{name}", {"v": name})
    old = source.write_files(tmp_path / "old")
    whole = (old / "logical/kv1/_a").read_text()
    for name, leftover in {"_a.temp": whole, "_c.temp": whole[:20], "_empty": ""}.items():
        (old / "logical/kv1" / name).write_text(leftover)
    before = tree(old)
    client = imported(new, source, old)
    assert [client.read(f"kv1/{name}").data["v"] for name in names] == names
    assert client.list("kv1").data["keys"] == ["_x", "a", "a-b", "a.b", "a/", "a0", "b.temp"]
    assert tree(old) == before


def test_versions_keep_their_numbers_times_and_states(new, source, tmp_path):
    author = message((1, "ann"), (2, "update"), (3, "entity"))
    source.put("logical/kv2/B/config", message((1, 7), (2, 1), (3, message((1, 3600)))))
    source.put_versioned("shop/db", {6: ({"v": 6}, [(4, author)]), 4: ({"v": 4}, [(2, message((1, 1700000001)))]), 5: (None, [(3, 1)])},
                         (4, 4), (7, 3), (10, message((1, "owner"), (2, "me"))))
    client = imported(new, source, source.write_snapshot(tmp_path / "s"))
    assert client.read("kv2/config").data == {"max_versions": 7, "cas_required": True, "delete_version_after": "1h0m0s"}
    meta = client.read("kv2/metadata/shop/db").data
    assert (meta["current_version"], meta["oldest_version"], meta["max_versions"]) == (6, 4, 3)
    assert (meta["custom_metadata"], meta["created_time"]) == ({"owner": "me"}, "2023-11-14T22:13:20.000000005Z")
    assert meta["versions"]["5"]["destroyed"] and meta["versions"]["6"]["created_by"]["actor"] == "ann"
    assert [client.read("kv2/data/shop/db", version=n).status for n in (4, 5, 6)] == [404, 404, 200]
    client.must(client.write("kv2/undelete/shop/db", versions=[4]))
    assert client.read("kv2/data/shop/db", version=4).data["data"] == {"v": 4}
    assert client.write("kv2/data/shop/db", data={"v": 7}, options={"cas": 6}).data["version"] == 7


def test_a_configuration_beyond_our_limit_is_lowered_and_not_dropped(new, source, tmp_path):
    source.put("logical/kv2/B/config", message((1, 5000), (2, 1), (3, message((1, 2**64 - 1)))))
    path = source.write_snapshot(tmp_path / "s")
    assert "max_versions is lowered from 5000 to 1000" in run_import(new, path, source.shares).stdout
    client = imported(new, source, path, "-accept-omissions")
    assert client.read("kv2/config").data == {"max_versions": 1000, "cas_required": True, "delete_version_after": "-1s"}


def test_a_secret_whose_limit_is_beyond_ours_is_listed(new, source, tmp_path):
    source.put_versioned("long", {1: ({"v": 1}, [])}, (7, 5000))
    done = run_import(new, source.write_snapshot(tmp_path / "s"), source.shares, "-accept-omissions")
    assert "long: max_versions is lowered from 5000 to 1000, so a write destroys" in done.stdout
    assert start_imported(new, source.shares[1:], source.root_token).read("kv2/metadata/long").data["max_versions"] == 1000


@pytest.mark.slow
def test_a_secret_may_have_more_data_than_a_request_has_memory(new, source, tmp_path):
    versions = {n: ({"n": n, "v": "x" * 900_000}, []) for n in range(1, 101)}
    source.put_versioned("big", {**versions, 2: (None, []), 50: (None, [(3, 1)])}, (7, 100))
    source.put_versioned("next", {1: ({"v": 1}, []), 2: ({"v": 2}, [])})
    done = run_import(new, source.write_files(tmp_path / "old"), source.shares, "-accept-omissions")
    assert done.returncode == 0 and done.stdout.count("big: the source lacks the data of version 2") == 1, done
    client = start_imported(new, source.shares[1:], source.root_token)
    assert {n for n, v in client.read("kv2/metadata/big").data["versions"].items() if v["destroyed"]} == {"2", "50"}
    for n in versions.keys() - {2, 50}:
        assert client.read("kv2/data/big", version=n).data["data"] == versions[n][0]
    assert [client.read("kv2/data/next", version=n).data["data"] for n in (1, 2)] == [{"v": 1}, {"v": 2}]


def test_cors_allows_each_header_once(new, source, tmp_path):
    source.put("sys/config/cors", {"enabled": 1, "allowed_origins": ["*"], "allowed_headers": ["Content-Type", "X-Vault-Token", "X-Mine"]})
    headers = imported(new, source, source.write_snapshot(tmp_path / "s")).read("sys/config/cors").data["allowed_headers"]
    assert [headers.count(name) for name in ("Content-Type", "X-Vault-Token", "X-Mine")] == [1, 1, 1]


def test_lockouts_are_listed_without_their_names(new, source, tmp_path):
    source.mount("apps", "approle", table="auth")
    for path in "approle_apps/role-id-1", "approle_apps/role-id-2", "userpass_removed/ann":
        source.put(f"core/login/lockedUsers/root/{path}", 1700000000)
    done = run_import(new, source.write_snapshot(tmp_path / "s"), source.shares)
    assert done.returncode == 2
    assert done.stdout.endswith(":\n\nauth/apps/\n  users who are locked out after failed logins can log in again (2)\n")


def test_omissions_are_listed_and_need_a_flag(new, source, tmp_path):
    source.mount("rabbitmq", "rabbitmq")
    source.put_versioned("lost", {1: (None, [])})
    path = source.write_snapshot(tmp_path / "s")
    listed = "kv2/\n  lost: the source lacks the data of version 1\nrabbitmq/\n  the whole mount, of type rabbitmq: the type is not supported\n"
    for flags, code in ([], 2), (["-dry-run"], 0), (["-dry-run", "-accept-omissions"], 0):
        done = run_import(new, path, source.shares, *flags)
        assert done.returncode == code and done.stdout.endswith(listed), done
        assert not new.storage.parent.exists()
    assert imported(new, source, path, "-accept-omissions").read("kv1/a").status == 200


@pytest.mark.parametrize("text,encoding", [("\r\n{}\r\n\r\n{}", "utf-8-sig"), ("{}\r\n{}\r\n", "utf-16"), ("{0}\n{0}\n{1}\n", "ascii"),
                                           ("Unseal Key 1: {}\nUnseal Key 2: {}\n\nInitial Root Token: x\n", "ascii")])
def test_shares_are_read_as_people_save_them(new, source, snapshot, text, encoding):
    new.settings += "\n" + EXPORTABLE
    done = run_import(new, snapshot, text.format(*source.shares).encode(encoding), "-dry-run")
    assert (done.returncode, done.stdout) == (0, "The import leaves out nothing.\n")
    assert all(line.endswith(" records") for line in done.stderr.splitlines()), "a slow run shows its progress, and nothing else"


def test_the_setting_for_the_way_back_is_named_on_the_first_day(new, source, snapshot):
    assert "exportable_tokens = true" in run_import(new, snapshot, source.shares, "-dry-run").stderr
    assert "exportable_tokens = true" in new.start().init().log


def test_shares_are_hidden_on_a_terminal(new, source, snapshot):
    ours, theirs = pty.openpty()
    with subprocess.Popen(import_command(new, snapshot), stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        shown = b""
        for questions, typed in enumerate([source.shares[0], "a slip", source.shares[1]], 1):
            while shown.count(b"(will be hidden): ") < questions:
                shown += os.read(ours, 4096)
            os.write(ours, typed.encode() + b"\n")
        while b"Success!" not in shown:
            shown += os.read(ours, 4096)
    os.close(ours)
    assert process.returncode == 0 and b"no key share" in shown
    assert not any(share.encode() in shown for share in source.shares)


def test_wrong_shares_leave_nothing(new, source, snapshot):
    refused(new, snapshot, [source.shares[0], Source().shares[1]], "the key shares do not open the source")
    refused(new, snapshot, source.shares[:1] * 2, "needs 2 different key shares")
    refused(new, snapshot, ["", "not a share"], "line 2 of standard input is no key share")


def test_a_damaged_snapshot_leaves_nothing(new, source, snapshot):
    whole, members = snapshot.read_bytes(), source.members()
    for content, text in [(whole[:len(whole) // 2], "cut short"), (whole[:-4], "cut short"), (b"", "no raft snapshot"),
                          (whole[:-8] + bytes([whole[-8] ^ 1]) + whole[-7:], "not valid"), (gzip.compress(b"x" * 999), "no tar archive")]:
        snapshot.write_bytes(content)
        refused(new, snapshot, source.shares, text)
    del source.records["logical/kv1/a"]
    for changed, text in [({"state.bin": source.state()}, "does not match SHA256SUMS"), ({"SHA256SUMS.sealed": b""}, "it lacks"),
                          ({**source.members(), "SHA256SUMS.sealed": members["SHA256SUMS.sealed"]}, "was changed after Vault wrote it"),
                          ({"state.bin": source.state() * 2}, "out of order"), ({"state.bin": b"\xff\xff\x7f"}, "wrong length")]:
        refused(new, source.write_snapshot(snapshot, {**members, **changed}), source.shares, text)


def test_sources_that_cannot_be_used_are_explained(new, source, tmp_path):
    refused(new, Source(seal="gcpckms").write_snapshot(tmp_path / "s"), [],
            "cannot reach your databases or the other nodes, migrate that to key shares with vault operator unseal -migrate")
    refused(new, tmp_path, [], "is no data directory of Vault")
    refused(new, tmp_path / "absent", [], "No such file")
    old = source.write_files(tmp_path / "old")
    (old / "logical/kv1/_a").write_text('{"Value":"AAA')
    refused(new, old, source.shares, "the source is damaged: the file of 'logical/kv1/a'")
    with open(tmp_path / "vault.db", "w") as held:
        held.write("x" * 9000)
        held.flush()
        refused(new, tmp_path, [], "vault.db")
        fcntl.flock(held, fcntl.LOCK_EX)
        refused(new, tmp_path, [], "in use by a running Vault")


def test_the_destination_is_never_the_source(new, source, tmp_path):
    old = source.write_files(tmp_path / "old")
    before = tree(old)
    for new.storage in old, old / "new/storage":
        assert "lies within the source" in run_import(new, old, source.shares).stderr
    assert tree(old) == before


def test_only_an_empty_store_is_replaced(new, source, snapshot):
    new.start().stop()
    imported(new, source, snapshot).write("kv1/a", v=2)
    new.stop()
    done = run_import(new, snapshot, source.shares)
    assert done.returncode == 1 and "is not empty" in done.stderr
    assert new.start().unseal().client.read("kv1/a").data == {"v": 2}


@pytest.mark.slow
def test_a_running_server_keeps_its_storage(new, source, snapshot):
    new.start()
    done = run_import(new, snapshot, source.shares)
    assert done.returncode == 1 and "in use by another process" in done.stderr
    new.init_and_unseal()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_an_interrupted_import_can_be_repeated(new, source, snapshot, number):
    with subprocess.Popen(["env", "--default-signal=INT", *import_command(new, snapshot)], stdin=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as process:
        until((new.storage / "store.db.new").exists)
        process.send_signal(number)
        process.wait()
    assert not (new.storage / "store.db" if number == signal.SIGKILL else new.storage.parent).exists()
    assert imported(new, source, snapshot).read("kv1/a").status == 200


@pytest.mark.parametrize("size_mb", [1, 3])
def test_a_full_disk_leaves_nothing(new, source, tmp_path, size_mb):
    """The smaller disk is too small for the copy of the source, the larger one for the store beside it."""
    for i in range(20):
        source.put(f"logical/kv1/{i}", {"v": "x" * 100_000})
    with disk_of(size_mb) as disk:
        new.storage = disk / "lib/storage"
        refused(new, source.write_snapshot(tmp_path / "s"), source.shares, "No space left")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")
def test_what_root_imports_belongs_to_the_owner_of_the_directory(new, source, snapshot):
    new.storage.mkdir(parents=True)
    for directory in new.dir, new.storage.parent, new.storage:
        os.chown(directory, 65534, 65534)
    snapshot.chmod(0o600)
    assert run_import(new, snapshot, source.shares).returncode == 0
    assert {(f.name, f.stat().st_uid, f.stat().st_gid) for f in new.storage.iterdir()} == {("store.db", 65534, 65534),
                                                                                           ("store.lock", 65534, 65534)}


def put_all(api, prefix, records):
    pairs = [op_put((prefix + path).encode(), value) for path, value in records.items()]
    for i in range(0, len(pairs), 100):
        api.txn(then=pairs[i:i + 100])


def test_etcd_is_read_in_pages_below_its_prefix(new, source):
    for i in range(1500):
        source.put(f"logical/kv1/many/{i}", {"v": i})
    with Server() as etcd:
        put_all(etcd.start().api, "/vault/", source.records)
        put_all(etcd.api, "/vault", {"": b"x", "0": b"x", "-other/core/keyring": b"x"})
        refused(new, f"{etcd.url}/elsewhere", source.shares, "etcd has no keys below '/elsewhere/'")
        revision = etcd.api.Range(key=b"x").header.revision
        client = imported(new, source, etcd.url)
        assert etcd.api.Range(key=b"x").header.revision == revision
    assert len(client.list("kv1/many").data["keys"]) == 1500


@pytest.mark.slow
def test_pages_of_etcd_shrink_for_large_values(new, source):
    with Server() as etcd:
        put_all(etcd.start().api, "/vault/", source.records)
        for i in range(40):
            put_all(etcd.api, "/vault/", {f"sys/counters/{i}": b"x" * 1_000_000})
        assert imported(new, source, etcd.url).read("kv1/a").status == 200


def test_etcd_with_tls_and_users(new, source, tmp_path):
    pki = Pki(tmp_path)
    cert, key = pki.issue("etcd", "etcd")
    arguments = ["--cert-file", cert, "--key-file", key, "--trusted-ca-file", pki.ca, "--client-cert-auth", "--bcrypt-cost", "4"]
    tls = [f"-etcd-ca-cert={pki.ca}", f"-etcd-client-cert={cert}", f"-etcd-client-key={key}"]
    (tmp_path / "password").write_text("secret\r\n")
    with Server(args=map(str, arguments), scheme="https") as etcd:
        with Api(etcd.start().target, grpc.ssl_channel_credentials(*(f.read_bytes() for f in (pki.ca, key, cert)))) as api:
            put_all(api, "/team/vault/", source.records)
            api.RoleAdd(name="root")
            api.UserAdd(name="root", password="secret")
            api.UserGrantRole(user="root", role="root")
            api.AuthEnable()
        url = f"{etcd.url}/team/vault/"
        refused(new, url, source.shares, "permission denied", *tls)
        refused(new, url.replace("https", "http"), source.shares, "https://", *tls)
        client = imported(new, source, url, *tls, "-etcd-user=root", f"-etcd-password-file={tmp_path}/password")
    assert client.read("kv1/a").status == 200


@pytest.mark.slow
@types_a_page
def test_the_guide_works_as_typed(source, tmp_path):
    source.mount("rabbitmq", "rabbitmq")
    source.write_snapshot(tmp_path / "backup.snap")
    (tmp_path / "shares.txt").write_text("\n".join(source.shares))
    (tmp_path / "vault.hcl").write_text('storage "file" { path = "data" }\nlistener "tcp" { tls_disable = true }\ndisable_mlock = true\n' + EXPORTABLE)
    type_page("docs/guides/vault-import.md", tmp_path)


def test_settings_outside_the_mounts_are_kept_or_reported(source, tmp_path):
    source.put("core/raft/autopilot/configuration", {"cleanup_dead_servers": True, "min_quorum": 3, "last_contact_threshold": "0s"})
    source.records["core/unseal-keys-backup"] = b'{"Nonce": "n", "Keys": {"fingerprint": ["c1c0"]}}'
    for path in "core/plugin-catalog/secret/mine", "logical/gone/a", "later/a":
        source.put(path, {})
    with VaultServer(settings="raw_storage_endpoint = true") as new:
        done = run_import(new, source.write_snapshot(tmp_path / "s"), source.shares, "-accept-omissions")
        assert [line for line in done.stdout.splitlines() if line.startswith("  ")] == [
            "  plugin-catalog/: 1 record of a kind that is not supported", "  gone/: 1 record of a mount that was removed",
            "  later/: 1 record of a kind that is not supported"], done
        c = start_imported(new, source.shares[:2], source.root_token)
        assert c.read("sys/raw/sys/raft-autopilot").data["value"] == '{"cleanup_dead_servers":true,"min_quorum":3}'
        assert c.read("sys/rekey/backup").data["keys"] == {"fingerprint": ["c1c0"]}


@pytest.mark.slow
def test_tokens_and_entities_of_many_batches_are_merged(new, source, tmp_path):
    count = 3000
    source.put_tokens(count)
    source.put_entities(count)
    assert run_import(new, source.write_snapshot(tmp_path / "s"), source.shares).returncode == 0
    c = start_imported(new, source.shares[:2], source.root_token)
    lists = "auth/token/accessors", "sys/leases/lookup/auth/token/create", "identity/entity/id"
    assert [len(c.list(path).data["keys"]) for path in lists] == [count + 1, count, count]
    for n in range(0, count, 97):
        c.must(c.read("auth/token/lookup-self", by=f"hvs.{n:024}"))
        entity = c.write("identity/lookup/entity", alias_name=f"alias-{n}", alias_mount_accessor="token_token").data
        group = c.read(f"identity/group/name/group-{n // 1000}").data
        assert (entity["name"], entity["group_ids"], len(group["member_entity_ids"])) == (f"entity-{n}", [group["id"]], 1000)
