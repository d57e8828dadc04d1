"""The Python client of everybody's scripts, hvac (Debian's python3-hvac), against the server: it
reads both places of sys answers, sends LIST, and maps every status to an exception."""
import base64
import time

import pytest

hvac = pytest.importorskip("hvac", reason="python3-hvac is not installed")
import requests  # noqa: E402 (hvac brings it)
from hvac import exceptions  # noqa: E402

from harness.vault import b64  # noqa: E402
from harness.wait import lasts  # noqa: E402

POLICY = 'path "secret/*" { capabilities = ["read", "list"] }'


def client_of(server, token=None):
    return hvac.Client(url=server.url, token=server.root_token if token is None else token,
                       verify=str(server.tls.ca) if server.tls else True)


@pytest.fixture
def client(vault):
    return client_of(vault)


def done(response):
    """hvac gives back the raw response of a 204."""
    assert isinstance(response, requests.Response) and response.status_code == 204, response


# ---- sys ------------------------------------------------------------------------------------------

def test_life_of_a_server(new_vault):
    server = new_vault(tls=True).start()
    client = client_of(server, "")
    assert client.sys.is_initialized() is False and client.seal_status["initialized"] is False
    keys = client.sys.initialize(secret_shares=5, secret_threshold=3)
    assert len(keys["keys"]) == len(keys["keys_base64"]) == 5
    assert [base64.b64decode(k).hex() for k in keys["keys_base64"]] == keys["keys"]
    assert client.sys.is_initialized() and client.sys.is_sealed()
    with pytest.raises(exceptions.InvalidRequest, match="Vault is already initialized"):
        client.sys.initialize()
    client.token = keys["root_token"]
    with pytest.raises(exceptions.VaultDown):
        client.sys.list_policies()
    assert client.sys.submit_unseal_key(keys["keys"][0])["progress"] == 1
    assert client.sys.submit_unseal_key(reset=True)["progress"] == 0
    status = client.sys.submit_unseal_keys(keys["keys"][1:4])
    assert status["sealed"] is False and status["progress"] == 0 and status["t"] == 3
    assert client.is_authenticated()
    client.sys.seal()
    assert client.sys.is_sealed()
    client.sys.submit_unseal_keys(keys["keys_base64"][:3])
    assert not client.sys.is_sealed()


def test_health_and_leader(client):
    assert client.sys.read_health_status().status_code == 200
    health = client.sys.read_health_status(method="GET")
    assert health["initialized"] is True and health["sealed"] is False
    assert health["version"].startswith("2.0.")
    assert client.sys.read_leader_status()["ha_enabled"] is False
    assert client.ha_status["is_self"] is False
    done(client.sys.step_down())


def test_keys_of_the_server(new_vault):
    server = new_vault().start().init_and_unseal(shares=3, threshold=2)
    client = client_of(server)
    assert client.key_status["term"] == 1
    done(client.sys.rotate_encryption_key())
    assert client.key_status["term"] == 2
    assert client.sys.read_rekey_progress()["started"] is False
    started = client.sys.start_rekey(secret_shares=1, secret_threshold=1)
    assert client.rekey_status["started"] is True
    client.sys.cancel_rekey()
    started = client.sys.start_rekey(secret_shares=1, secret_threshold=1)
    result = client.sys.rekey_multi(server.keys[:2], nonce=started["nonce"])
    assert result["complete"] is True and len(result["keys"]) == 1
    client.sys.seal()
    client.sys.submit_unseal_key(result["keys"][0])
    assert not client.sys.is_sealed()


def test_a_root_token_is_generated(new_vault):
    server = new_vault().start().init_and_unseal(shares=3, threshold=2)
    client = client_of(server)
    assert client.sys.read_root_generation_progress()["started"] is False
    otp = "A" * 28
    started = client.sys.start_root_token_generation(otp=otp)
    assert started["started"] is True and started["required"] == 2
    client.sys.generate_root(server.keys[0], started["nonce"])
    last = client.sys.generate_root(server.keys[1], started["nonce"])
    assert last["complete"] is True
    encoded = last["encoded_root_token"]
    raw = base64.b64decode(encoded + "=" * (-len(encoded) % 4))
    token = bytes(a ^ b for a, b in zip(raw, otp.encode())).decode()
    assert client_of(server, token).lookup_token()["data"]["policies"] == ["root"]
    started = client.sys.start_root_token_generation(otp=otp)
    done(client.sys.cancel_root_generation())
    assert client.sys.read_root_generation_progress()["started"] is False


def test_mounts(client, name):
    client.sys.enable_secrets_engine("kv", path=name, description="mine",
                                     options={"version": "1"}, config={"default_lease_ttl": "1h"})
    listed = client.sys.list_mounted_secrets_engines()
    assert listed[f"{name}/"] == listed["data"][f"{name}/"]
    assert listed[f"{name}/"]["description"] == "mine"
    assert listed[f"{name}/"]["config"]["default_lease_ttl"] == 3600
    assert client.sys.retrieve_mount_option(name, "version") == "1"
    done(client.sys.tune_mount_configuration(name, default_lease_ttl=7200, max_lease_ttl="24h",
                                             description="tuned"))
    tuned = client.sys.read_mount_configuration(name)["data"]
    assert tuned["default_lease_ttl"] == 7200 and tuned["max_lease_ttl"] == 86400
    assert tuned["description"] == "tuned"
    with pytest.raises(exceptions.InvalidRequest, match="path is already in use at"):
        client.sys.enable_secrets_engine("kv", path=name)
    client.secrets.kv.v1.create_or_update_secret("a", {"b": "c"}, mount_point=name)
    client.sys.move_backend(name, f"{name}-moved")
    moved = client.secrets.kv.v1.read_secret("a", mount_point=f"{name}-moved")
    assert moved["data"] == {"b": "c"}
    done(client.sys.disable_secrets_engine(f"{name}-moved"))
    assert f"{name}-moved/" not in client.sys.list_mounted_secrets_engines()["data"]


def test_auth_methods(client, name):
    done(client.sys.enable_auth_method("userpass", path=name, description="people"))
    methods = client.sys.list_auth_methods()
    assert methods[f"{name}/"]["type"] == methods["data"][f"{name}/"]["type"] == "userpass"
    done(client.sys.tune_auth_method(name, default_lease_ttl="30m", description="others"))
    assert client.sys.read_auth_method_tuning(name)["data"]["default_lease_ttl"] == 1800
    done(client.sys.disable_auth_method(name))
    assert f"{name}/" not in client.sys.list_auth_methods()["data"]


def test_policies(client, name):
    done(client.sys.create_or_update_policy(name, POLICY))
    assert name in client.sys.list_policies()["policies"]
    assert name in client.sys.list_policies()["data"]["policies"]
    assert client.sys.read_policy(name)["data"]["rules"] == POLICY
    assert client.get_policy(name) == POLICY
    done(client.sys.create_or_update_policy(name, {"path": {"a/*": {"policy": "read"}}}))
    assert "a/*" in client.get_policy(name, parse=True)["path"]
    done(client.sys.delete_policy(name))
    assert client.get_policy(name) is None
    with pytest.raises(exceptions.InvalidRequest):
        client.sys.delete_policy("root")


def test_capabilities(client, vault, name):
    client.sys.create_or_update_policy(name, POLICY)
    auth = client.auth.token.create(policies=[name])["auth"]
    assert client.sys.get_capabilities(["secret/a"], token=auth["client_token"])[
        "capabilities"] == ["list", "read"]
    assert client.sys.get_capabilities(["secret/a", "x"], accessor=auth["accessor"])["data"] == {
        "secret/a": ["list", "read"], "x": ["deny"]}
    own = client_of(vault, auth["client_token"])
    assert own.sys.get_capabilities(["secret/a"])["data"]["secret/a"] == ["list", "read"]
    assert client.sys.get_capabilities(["x"])["capabilities"] == ["root"]


def test_audit(client, vault, name):
    done(client.sys.enable_audit_device("file", path=name, description="d",
                                        options={"file_path": str(vault.dir / f"{name}.log")}))
    devices = client.sys.list_enabled_audit_devices()
    assert devices["data"][f"{name}/"]["type"] == devices[f"{name}/"]["type"] == "file"
    digest = client.sys.calculate_hash(name, "secret value")["data"]["hash"]
    assert digest.startswith("hmac-sha256:")
    client.lookup_token()
    token_hash = client.sys.calculate_hash(name, client.token)["data"]["hash"]
    assert token_hash in (vault.dir / f"{name}.log").read_text()
    done(client.sys.disable_audit_device(name))
    assert f"{name}/" not in client.sys.list_enabled_audit_devices()["data"]


def test_wrapping(client, vault):
    wrapped = client.auth.token.create(policies=["default"], wrap_ttl="60s")
    token = wrapped["wrap_info"]["token"]
    assert wrapped["wrap_info"]["ttl"] == 60 and wrapped["auth"] is None
    inner = client.sys.unwrap(token=token)
    assert inner["auth"]["client_token"].startswith("hvs.")
    with pytest.raises(exceptions.InvalidRequest, match="wrapping token is not valid"):
        client.sys.unwrap(token=token)
    again = client.write("sys/wrapping/wrap", wrap_ttl="30s", a="b")["wrap_info"]["token"]
    assert client_of(vault, again).sys.unwrap()["data"] == {"a": "b"}


def test_leases(client, name):
    client.sys.enable_secrets_engine("pki", path=name)
    client.secrets.pki.generate_root("internal", "root", {"key_type": "ec", "ttl": "8000h"},
                                     mount_point=name)
    client.secrets.pki.create_or_update_role(
        "r", {"allow_any_name": "true", "generate_lease": "true", "key_type": "ec",
              "max_ttl": "2h", "enforce_hostnames": "false"}, mount_point=name)
    made = [client.secrets.pki.generate_certificate("r", "a.b", {"ttl": "1h"}, mount_point=name)
            for _ in range(3)]
    lease = made[0]["lease_id"]
    assert lease.startswith(f"{name}/issue/r/") and made[0]["lease_duration"] > 3500
    read = client.sys.read_lease(lease)["data"]
    assert read["id"] == lease and 3500 < read["ttl"] <= 3600
    keys = client.sys.list_leases(f"{name}/issue/r")["data"]["keys"]
    assert len(keys) == 3 and lease.rsplit("/", 1)[1] in keys
    with pytest.raises(exceptions.InvalidRequest, match="lease is not renewable"):
        client.sys.renew_lease(lease)
    done(client.sys.revoke_lease(lease))
    with pytest.raises(exceptions.InvalidRequest, match="invalid lease"):
        client.sys.read_lease(lease)
    client.sys.revoke_prefix(f"{name}/issue")  # 200: warned that the body names the prefix too
    with pytest.raises(exceptions.InvalidPath):
        client.sys.list_leases(f"{name}/issue/r")


# ---- secret engines -------------------------------------------------------------------------------

def test_kv1(client, name):
    client.sys.enable_secrets_engine("kv", path=name, options={"version": "1"})
    kv = client.secrets.kv.v1
    done(kv.create_or_update_secret("a/b", {"x": "1", "n": 2}, method="POST", mount_point=name))
    done(kv.create_or_update_secret("c", {"y": "2"}, mount_point=name))
    assert kv.read_secret("a/b", mount_point=name)["data"] == {"x": "1", "n": 2}
    assert kv.list_secrets("", mount_point=name)["data"]["keys"] == ["a/", "c"]
    done(kv.delete_secret("a/b", mount_point=name))
    with pytest.raises(exceptions.InvalidPath):
        kv.read_secret("a/b", mount_point=name)
    with pytest.raises(exceptions.InvalidPath):
        kv.list_secrets("a", mount_point=name)
    # The oldest interface.
    done(client.write(f"{name}/old", value="v", lease="1h"))
    assert client.read(f"{name}/old")["data"]["value"] == "v"
    assert client.read(f"{name}/old")["lease_duration"] == 3600
    assert client.list(name)["data"]["keys"] == ["c", "old"]
    client.delete(f"{name}/old")
    assert client.read(f"{name}/old") is None and client.list(f"{name}/none") is None


def test_kv2(client, name):
    client.sys.enable_secrets_engine("kv-v2", path=name)
    kv, at = client.secrets.kv.v2, {"mount_point": name}
    kv.configure(max_versions=5, cas_required=False, **at)
    assert kv.read_configuration(**at)["data"]["max_versions"] == 5
    first = kv.create_or_update_secret("a", {"x": "1"}, **at)
    assert first["data"]["version"] == 1
    assert kv.create_or_update_secret("a", {"x": "2"}, cas=1, **at)["data"]["version"] == 2
    with pytest.raises(exceptions.InvalidRequest, match="check-and-set parameter did not match"):
        kv.create_or_update_secret("a", {"x": "3"}, cas=1, **at)
    assert kv.patch("a", {"y": "z"}, **at)["data"]["version"] == 3
    assert kv.read_secret_version("a", **at)["data"]["data"] == {"x": "2", "y": "z"}
    assert kv.read_secret_version("a", version=1, **at)["data"]["data"] == {"x": "1"}
    done(kv.delete_latest_version_of_secret("a", **at))
    with pytest.raises(exceptions.InvalidPath):
        kv.read_secret_version("a", **at)
    done(kv.undelete_secret_versions("a", [3], **at))
    assert kv.read_secret_version("a", **at)["data"]["metadata"]["version"] == 3
    done(kv.delete_secret_versions("a", [1, 2], **at))
    done(kv.destroy_secret_versions("a", [1], **at))
    metadata = kv.read_secret_metadata("a", **at)["data"]
    assert metadata["versions"]["1"]["destroyed"] is True
    assert metadata["versions"]["2"]["deletion_time"] != "" and metadata["current_version"] == 3
    done(kv.update_metadata("a", max_versions=2, cas_required=True, **at))
    with pytest.raises(exceptions.InvalidRequest, match="check-and-set parameter required"):
        kv.create_or_update_secret("a", {"x": "4"}, **at)
    assert kv.list_secrets("", **at)["data"]["keys"] == ["a"]
    done(kv.delete_metadata_and_all_versions("a", **at))
    with pytest.raises(exceptions.InvalidPath):
        kv.read_secret_metadata("a", **at)


def test_cubbyhole(client, vault):
    done(client.write("cubbyhole/a/b", x="y"))
    assert client.read("cubbyhole/a/b")["data"] == {"x": "y"}
    assert "a/" in client.list("cubbyhole")["data"]["keys"]
    other = client_of(vault, client.auth.token.create(policies=["default"])["auth"]["client_token"])
    assert other.read("cubbyhole/a/b") is None
    client.delete("cubbyhole/a/b")
    assert client.read("cubbyhole/a/b") is None


def test_transit(client, name):
    client.sys.enable_secrets_engine("transit", path=name)
    t, at = client.secrets.transit, {"mount_point": name}
    t.create_key("k", exportable=True, allow_plaintext_backup=True, **at)
    assert t.read_key("k", **at)["data"]["type"] == "aes256-gcm96"
    assert t.list_keys(**at)["data"]["keys"] == ["k"]
    sealed = t.encrypt_data("k", b64("plain"), **at)["data"]["ciphertext"]
    assert sealed.startswith("vault:v1:")
    assert t.decrypt_data("k", sealed, **at)["data"]["plaintext"] == b64("plain")
    t.rotate_key("k", **at)
    again = t.rewrap_data("k", sealed, **at)["data"]["ciphertext"]
    assert again.startswith("vault:v2:")
    t.update_key_configuration("k", min_decryption_version=2, deletion_allowed=True, **at)
    with pytest.raises(exceptions.InvalidRequest, match="too old"):
        t.decrypt_data("k", sealed, **at)
    batch = t.encrypt_data("k", "", batch_input=[{"plaintext": b64("a")}, {"plaintext": b64("b")}],
                           **at)["data"]["batch_results"]
    assert len(batch) == 2
    assert t.generate_data_key("k", "plaintext", bits=128, **at)["data"]["plaintext"]
    assert len(base64.b64decode(t.generate_random_bytes(16, **at)["data"]["random_bytes"])) == 16
    assert t.hash_data(b64("x"), "sha2-256", output_format="hex", **at)["data"]["sum"] == (
        "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881")
    hmac = t.generate_hmac("k", b64("x"), **at)["data"]["hmac"]
    assert t.verify_signed_data("k", b64("x"), hmac=hmac, **at)["data"]["valid"] is True
    for kind in ("ed25519", "ecdsa-p256", "rsa-2048"):
        t.create_key(kind, key_type=kind, **at)
        signature = t.sign_data(kind, b64("x"), **at)["data"]["signature"]
        good = t.verify_signed_data(kind, b64("x"), signature=signature, **at)
        bad = t.verify_signed_data(kind, b64("y"), signature=signature, **at)
        assert good["data"]["valid"] is True and bad["data"]["valid"] is False
    exported = t.export_key("k", "encryption-key", version="latest", **at)["data"]["keys"]
    assert list(exported) == ["2"]
    backup = t.backup_key("k", **at)["data"]["backup"]
    done(t.delete_key("k", **at))
    done(t.restore_key(backup, name="restored", **at))
    assert t.decrypt_data("restored", again, **at)["data"]["plaintext"] == b64("plain")
    t.update_key_configuration("restored", min_encryption_version=2, **at)
    t.trim_key("restored", 2, **at)
    assert t.read_key("restored", **at)["data"]["min_available_version"] == 2


def test_pki(client, name):
    client.sys.enable_secrets_engine("pki", path=name)
    p, at = client.secrets.pki, {"mount_point": name}
    root = p.generate_root("internal", "root", {"key_type": "ec", "ttl": "8000h"}, **at)["data"]
    assert "BEGIN CERTIFICATE" in root["certificate"]
    assert "BEGIN CERTIFICATE" in p.read_ca_certificate(**at)
    assert p.set_urls({"issuing_certificates": ["http://x/ca"]}, **at)
    assert p.read_urls(**at)["data"]["issuing_certificates"] == ["http://x/ca"]
    assert p.set_crl_configuration(expiry="48h", **at)
    assert p.read_crl_configuration(**at)["data"]["expiry"] == "48h"
    p.create_or_update_role("r", {"allowed_domains": "example.com", "allow_subdomains": "true",
                                  "key_type": "ec", "max_ttl": "24h"}, **at)
    assert p.read_role("r", **at)["data"]["allowed_domains"] == ["example.com"]
    assert p.list_roles(**at)["data"]["keys"] == ["r"]
    leaf = p.generate_certificate("r", "www.example.com", {"ttl": "1h"}, **at)["data"]
    assert leaf["issuing_ca"] == root["certificate"] and "PRIVATE KEY" in leaf["private_key"]
    with pytest.raises(exceptions.InvalidRequest, match="not allowed by this role"):
        p.generate_certificate("r", "www.example.org", **at)
    serial = leaf["serial_number"]
    assert p.read_certificate(serial, **at)["data"]["certificate"] == leaf["certificate"]
    assert serial.replace(":", "-") in [s.replace(":", "-")
                                        for s in p.list_certificates(**at)["data"]["keys"]]
    assert p.revoke_certificate(serial, **at)["data"]["revocation_time"] > 0
    assert "BEGIN X509 CRL" in p.read_crl(**at)
    assert p.rotate_crl(**at)["data"]["success"] is True
    p.tidy({"tidy_revoked_certs": True}, **at)
    done(p.delete_role("r", **at))


def test_an_intermediate_authority(client, name):
    for mount in (f"{name}-root", f"{name}-int"):
        client.sys.enable_secrets_engine("pki", path=mount)
    p = client.secrets.pki
    p.generate_root("internal", "root", {"key_type": "ec", "ttl": "8000h"},
                    mount_point=f"{name}-root")
    csr = p.generate_intermediate("internal", "int", {"key_type": "ec"},
                                  mount_point=f"{name}-int")["data"]["csr"]
    signed = p.sign_intermediate(csr, "int", {"ttl": "4000h"},
                                 mount_point=f"{name}-root")["data"]["certificate"]
    p.set_signed_intermediate(signed, mount_point=f"{name}-int")
    p.create_or_update_role("r", {"allow_any_name": "true", "key_type": "ec",
                                  "enforce_hostnames": "false"}, mount_point=f"{name}-int")
    leaf = p.generate_certificate("r", "x", {"ttl": "1h"}, mount_point=f"{name}-int")["data"]
    assert leaf["issuing_ca"].strip() == signed.strip()
    assert "BEGIN CERTIFICATE" in p.read_ca_certificate_chain(mount_point=f"{name}-int")


def test_database_settings(client, name):
    """No database is asked here: verify_connection is off."""
    client.sys.enable_secrets_engine("database", path=name)
    d, at = client.secrets.database, {"mount_point": name}
    client.write(f"{name}/config/pg", plugin_name="postgresql-database-plugin",
                 connection_url="postgresql://{{username}}:{{password}}@127.0.0.1:1/x",
                 username="u", password="the-password", allowed_roles=["r"], verify_connection=False)
    read = d.read_connection("pg", **at)["data"]
    assert read["plugin_name"] == "postgresql-database-plugin" and read["allowed_roles"] == ["r"]
    assert "the-password" not in str(read) and read["connection_details"]["username"] == "u"
    assert d.list_connections(**at)["data"]["keys"] == ["pg"]
    d.create_role("r", "pg", ["CREATE ROLE \"{{name}}\""], default_ttl="1h", max_ttl="24h", **at)
    role = d.read_role("r", **at)["data"]
    assert role["db_name"] == "pg" and role["default_ttl"] == 3600 and role["max_ttl"] == 86400
    assert d.list_roles(**at)["data"]["keys"] == ["r"]
    with pytest.raises(exceptions.VaultError):
        d.generate_credentials("r", **at)
    with pytest.raises(exceptions.InvalidRequest, match="unknown role"):
        d.generate_credentials("none", **at)
    done(d.delete_role("r", **at))
    done(d.delete_connection("pg", **at))
    with pytest.raises(exceptions.InvalidPath):
        d.list_connections(**at)


def test_identity_entities(client, name):
    i = client.secrets.identity
    made = i.create_or_update_entity(name, metadata={"k": "v"}, policies=["p"])["data"]
    read = i.read_entity(made["id"])["data"]
    assert read["name"] == name and read["metadata"] == {"k": "v"} and read["policies"] == ["p"]
    assert i.read_entity_by_name(name)["data"]["id"] == made["id"]
    i.update_entity(made["id"], metadata={"k": "w"})
    assert i.read_entity(made["id"])["data"]["metadata"] == {"k": "w"}
    assert made["id"] in i.list_entities()["data"]["keys"]
    assert made["id"] in i.list_entities(method="GET")["data"]["keys"]
    assert name in i.list_entities_by_name()["data"]["keys"]
    accessor = client.sys.list_auth_methods()["data"]["token/"]["accessor"]
    alias = i.create_or_update_entity_alias(f"{name}-alias", made["id"], accessor)["data"]["id"]
    assert i.read_entity_alias(alias)["data"]["canonical_id"] == made["id"]
    assert alias in i.list_entity_aliases()["data"]["keys"]
    assert i.lookup_entity(name=name)["data"]["id"] == made["id"]
    assert i.lookup_entity(alias_id=alias)["data"]["id"] == made["id"]
    done(i.delete_entity_alias(alias))
    other = i.create_or_update_entity_by_name(f"{name}-2")["data"]["id"]
    i.merge_entities([other], made["id"])
    assert other in i.read_entity(made["id"])["data"]["merged_entity_ids"]
    done(i.delete_entity(made["id"]))
    with pytest.raises(exceptions.InvalidPath):
        i.read_entity(made["id"])


def test_identity_groups(client, name):
    i = client.secrets.identity
    entity = i.create_or_update_entity(f"{name}-e")["data"]["id"]
    group = i.create_or_update_group(name, policies=["p"], member_entity_ids=[entity])["data"]["id"]
    read = i.read_group(group)["data"]
    assert read["name"] == name and read["member_entity_ids"] == [entity]
    assert i.read_group_by_name(name)["data"]["id"] == group
    assert group in i.list_groups()["data"]["keys"]
    assert name in i.list_groups_by_name()["data"]["keys"]
    assert i.lookup_group(name=name)["data"]["id"] == group
    assert i.read_entity(entity)["data"]["group_ids"] == [group]
    i.update_group(group, name, policies=["q"])
    assert i.read_group(group)["data"]["policies"] == ["q"]
    done(i.delete_group(group))
    with pytest.raises(exceptions.InvalidPath):
        i.read_group(group)


# ---- auth methods ---------------------------------------------------------------------------------

def test_tokens(client, vault, name):
    client.sys.create_or_update_policy(name, POLICY)
    auth = client.auth.token.create(policies=[name], ttl="1h", meta={"a": "b"},
                                    display_name="it", num_uses=10)["auth"]
    assert auth["policies"] == ["default", name] and auth["renewable"] is True
    looked = client.auth.token.lookup(auth["client_token"])["data"]
    assert looked["display_name"] == "token-it" and looked["meta"] == {"a": "b"}
    assert looked["num_uses"] == 10 and 3590 < looked["ttl"] <= 3600
    assert client.auth.token.lookup_accessor(auth["accessor"])["data"]["accessor"] == auth["accessor"]
    assert auth["accessor"] in client.auth.token.list_accessors()["data"]["keys"]
    assert client.auth.token.renew(auth["client_token"], increment="2h")["auth"][
        "lease_duration"] == 7200
    client.auth.token.renew_accessor(auth["accessor"])
    own = client_of(vault, auth["client_token"])
    assert own.lookup_token()["data"]["accessor"] == auth["accessor"]
    own.auth.token.renew_self()
    own.auth.token.revoke_self()
    assert not own.is_authenticated()
    with pytest.raises(exceptions.Forbidden):
        client.auth.token.lookup(auth["client_token"])
    auth = client.auth.token.create(policies=[name])["auth"]
    client.auth.token.revoke_accessor(auth["accessor"])
    with pytest.raises(exceptions.Forbidden):
        client.auth.token.lookup(auth["client_token"])


def test_token_roles(client, name):
    done(client.auth.token.create_or_update_role(name, allowed_policies="default",
                                                 orphan=True, renewable=False))
    assert client.auth.token.read_role(name)["data"]["orphan"] is True
    assert name in client.auth.token.list_roles()["data"]["keys"]
    auth = client.auth.token.create(role_name=name)["auth"]
    assert auth["orphan"] is True and auth["policies"] == ["default"]
    with pytest.raises(exceptions.InvalidRequest, match="must be subset of the role's allowed"):
        client.auth.token.create(role_name=name, policies=["other"])
    done(client.auth.token.delete_role(name))
    client.auth.token.tidy()


def test_revoking_a_parent_and_keeping_its_children(client):
    parent = client.auth.token.create(policies=["root"])["auth"]["client_token"]
    mine = client.__class__(url=client.url, token=parent)
    child = mine.auth.token.create(policies=["default"])["auth"]["client_token"]
    client.auth.token.revoke_and_orphan_children(parent)
    assert client.auth.token.lookup(child)["data"]["orphan"] is True
    client.auth.token.revoke(child)


def test_userpass(client, vault, name):
    client.sys.enable_auth_method("userpass", path=name)
    u, at = client.auth.userpass, {"mount_point": name}
    done(u.create_or_update_user("Ann", "pass", policies=["p"], **at))
    assert u.list_user(**at)["data"]["keys"] == ["ann"]
    assert u.read_user("ann", **at)["data"]["policies"] == ["p"]
    guest = client_of(vault, "")
    login = guest.auth.userpass.login("ANN", "pass", **at)
    assert login["auth"]["metadata"] == {"username": "ann"} and guest.is_authenticated()
    assert login["auth"]["policies"] == ["default", "p"]
    with pytest.raises(exceptions.InvalidRequest, match="invalid username or password"):
        guest.auth.userpass.login("ann", "wrong", **at)
    done(u.update_password_on_user("ann", "next", **at))
    guest.auth.userpass.login("ann", "next", **at)
    done(u.delete_user("ann", **at))
    with pytest.raises(exceptions.InvalidRequest):
        guest.auth.userpass.login("ann", "next", **at)


def test_approle(client, vault, name):
    client.sys.enable_auth_method("approle", path=name)
    a, at = client.auth.approle, {"mount_point": name}
    done(a.create_or_update_approle("Role", token_policies=["p"], secret_id_ttl="1h",
                                    secret_id_num_uses=2, token_ttl="20m", **at))
    assert a.list_roles(**at)["data"]["keys"] == ["role"]
    assert a.read_role("role", **at)["data"]["token_ttl"] == 1200
    role_id = a.read_role_id("role", **at)["data"]["role_id"]
    made = a.generate_secret_id("role", metadata={"k": "v"}, **at)["data"]
    assert a.list_secret_id_accessors("role", **at)["data"]["keys"] == [made["secret_id_accessor"]]
    assert a.read_secret_id("role", made["secret_id"], **at)["data"]["metadata"] == {"k": "v"}
    guest = client_of(vault, "")
    login = guest.auth.approle.login(role_id, made["secret_id"], **at)
    assert login["auth"]["lease_duration"] == 1200
    assert login["auth"]["metadata"] == {"role_name": "role", "k": "v"}
    guest.auth.approle.login(role_id, made["secret_id"], **at)
    with pytest.raises(exceptions.InvalidRequest, match="invalid role or secret ID"):
        guest.auth.approle.login(role_id, made["secret_id"], **at)
    done(a.update_role_id("role", "chosen", **at))
    custom = a.create_custom_secret_id("role", "my-own", **at)
    assert custom["data"]["secret_id"] == "my-own"
    guest.auth.approle.login("chosen", "my-own", **at)
    made = a.generate_secret_id("role", **at)["data"]
    assert a.read_secret_id_accessor("role", made["secret_id_accessor"], **at)["data"]
    done(a.destroy_secret_id_accessor("role", made["secret_id_accessor"], **at))
    done(a.destroy_secret_id("role", "my-own", **at))
    done(a.delete_role("role", **at))


# ---- what exceptions say --------------------------------------------------------------------------

def test_each_status_has_its_exception(client, vault):
    with pytest.raises(exceptions.Forbidden, match="permission denied"):
        client_of(vault, "none").lookup_token()
    with pytest.raises(exceptions.InvalidPath):
        client.sys.read_policy("no-such-policy")
    with pytest.raises(exceptions.InvalidPath, match="no handler for route"):
        client.secrets.kv.v1.read_secret("x", mount_point="nowhere")
    with pytest.raises(exceptions.InvalidRequest, match="lease_id must be specified|invalid lease"):
        client.sys.read_lease("")
    assert client.is_authenticated() and not client_of(vault, "none").is_authenticated()


def test_a_short_token_expires(client, vault):
    began = time.time()
    token = client.auth.token.create(policies=["default"], ttl="1s")["auth"]["client_token"]
    lasts(client_of(vault, token).is_authenticated, 1, began)


def test_snapshots(new_vault):
    v = new_vault().start().init_and_unseal()
    client = client_of(v)
    client.sys.enable_secrets_engine("kv", path="kv", options={"version": "1"})
    client.secrets.kv.v1.create_or_update_secret("a", {"x": "1"}, mount_point="kv")
    with client.sys.take_raft_snapshot() as answer:
        snapshot = answer.content
    client.secrets.kv.v1.create_or_update_secret("a", {"x": "2"}, mount_point="kv")
    done(client.sys.restore_raft_snapshot(snapshot))
    assert client.secrets.kv.v1.read_secret("a", mount_point="kv")["data"] == {"x": "1"}
