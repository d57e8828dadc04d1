"""The flaws of docs/reference/advisories-vault.md that no other test shows vault to be free of."""
import base64
import json
import resource
import statistics
import time
import types

import pytest

from harness.h2raw import END_HEADERS, END_STREAM, HEADERS, PING, PREFACE, RST_STREAM, SETTINGS, Peer, frame, hpack
from harness.process import memory_kib
from harness.vault import VaultServer, b64
from harness.wait import until
from test_mfa import Person, code

SECRET = "do-not-tell-this"
VALUE = "{{identity.entity.metadata.value}}"
ALLOW_SLASHES, ALLOW_COMMAS = "allow_slashes_in_identity_templates", "allow_commas_in_identity_templates"
EVERYTHING = ("create", "read", "update", "delete", "list", "patch", "sudo")


@pytest.fixture(scope="module")
def vault():
    with VaultServer(settings="raw_storage_endpoint = true") as v:
        v.start().init_and_unseal()
        for kind in "kv-v2", "pki", "ssh", "totp", "transit":
            v.mount(kind, kind)
        for kind in "approle", "cert", "ldap", "userpass":
            put(v, f"sys/auth/{kind}", type=kind)
        put(v, "ssh/config/ca", key_type="ed25519")
        put(v, "pki/root/generate/internal", common_name="CA", key_type="ec", ttl="9h", issuer_name="ca")
        put(v, "auth/token/roles/anybody", allowed_entity_aliases="*")
        yield v


def put(v, path, /, **fields):
    return v.client.must(v.client.write(path, **fields))


def rule(path, *capabilities):
    return f"path {json.dumps(path)} {{ capabilities = {json.dumps(capabilities)} }}\n"


def token_with(v, name, *rules):
    return v.token(v.policy(name, "".join(rules)))["client_token"]


def person(v, name, value):
    """Returns a token with the policy `name`, whose entity has `value` in its metadata."""
    auth = put(v, "auth/token/create/anybody", policies=[name], entity_alias=name).auth
    put(v, f"identity/entity/id/{auth['entity_id']}", metadata={"value": value})
    return auth["client_token"]


def stored_key(v, root, mount, key):
    table = "sys/auth" if mount.startswith("auth/") else "sys/mounts"
    uuid = root.read(table).data[mount.removeprefix("auth/") + "/"]["uuid"]
    return f"sys/raw/{'auth' if mount.startswith('auth/') else 'logical'}/{uuid}/{key}"


def resident_kib(v):
    return memory_kib(v.pid, "RssAnon")


@pytest.fixture
def audit(vault, root, name):
    """The file of an audit device that lasts as long as the test."""
    path = vault.dir / f"{name}.log"
    put(vault, f"sys/audit/{name}", type="file", options={"file_path": str(path)})
    yield path
    root.must(root.delete(f"sys/audit/{name}"))


# ---- policies ------------------------------------------------------------------------------------


def test_a_deny_for_a_directory_hides_its_names(vault, root, name):
    for path in "staff/hr/ann", "staff/shop/db":
        put(vault, f"kv-v2/data/{path}", data={"a": "1"})
    token = token_with(vault, name, rule("kv-v2/metadata/*", "list"), rule("kv-v2/metadata/staff/hr/*", "deny"))
    statuses = [root.list(f"kv-v2/metadata/{path}", by=token).status for path in ("staff", "staff/shop", "staff/hr", "staff/hr/")]
    assert statuses == [200, 200, 403, 403]
    assert root.read("kv-v2/metadata/staff/hr", by=token, list="true").status == 403
    assert root.write("sys/capabilities-self", by=token, path="kv-v2/metadata/staff/hr/").data["capabilities"] == ["deny"]


def test_a_denied_mount_is_not_shown(vault, root, name):
    token = token_with(vault, name, rule("*", "list"), rule("totp/*", "deny"))
    shown = root.read("sys/internal/ui/mounts", by=token).data["secret"]
    assert "transit/" in shown and "totp/" not in shown


@pytest.mark.parametrize("path", ["sys/mounts/totp", "sys/auth/cert", "sys/audit/{name}"], ids=["mount", "auth", "audit"])
def test_a_trailing_slash_does_not_escape_a_deny(vault, root, name, audit, path):
    path = path.format(name=name)
    token = token_with(vault, name, rule("sys/*", *EVERYTHING), rule(path, "deny"))
    for spelling in path, path + "/", path + "//":
        assert root.delete(spelling, by=token).status in (400, 403, 404), spelling
    table, _, mount = path.rpartition("/")
    assert f"{mount}/" in root.read(table).data


@pytest.mark.parametrize("path", ["auth/ldap/users/boss", "auth/ldap/groups/boss", "auth/userpass/users/boss", "auth/approle/role/boss"])
def test_no_spelling_of_a_name_escapes_a_deny(vault, root, name, path):
    fields = {"password": "x"} if "userpass" in path else {}
    put(vault, path, policies="own", **fields)
    token = token_with(vault, name, rule("auth/*", *EVERYTHING), rule(path, "deny"), rule(path + "/*", "deny"))
    directory = path.removesuffix("/boss")
    for spelling in "BOSS", "Boss", "boss/", "/boss", "./boss", "x/../boss", " boss", "boss ", "BOSS/policies":
        root.write(f"{directory}/{spelling}", by=token, policies="taken", **fields)
        assert root.read(path).data["policies"] == ["own"], spelling


def test_a_glob_gives_no_way_to_delete_other_secrets(vault, root, name):
    put(vault, "kv-v2/data/theirs/db", data={"a": "1"})
    token = token_with(vault, name, rule("kv-v2/+/mine/*", *EVERYTHING))
    for path in "mine/../theirs/db", "mine/%2e%2e/theirs/db", "mine/..%2ftheirs/db", "mine/x/../../theirs/db":
        for route in "data", "metadata":
            root.raw("DELETE", f"/v1/kv-v2/{route}/{path}", by=token)
    assert root.read("kv-v2/data/theirs/db").data["data"] == {"a": "1"}


def test_a_policys_name_is_no_path(vault, root, name):
    vault.policy(name, rule("sys/mounts", "read"))
    for spelling, status in (name, 200), (f"x/../{name}", 403), (f"./{name}", 403), (f"../policy/{name}", 403):
        assert root.read("sys/mounts", by=vault.token(spelling)["client_token"]).status == status, spelling


def test_a_denied_policy_is_not_assigned_in_another_spelling(vault, root, name):
    token = token_with(vault, name, 'path "auth/approle/role/*" { capabilities = ["create", "update"]\n'
                                    'denied_parameters = { token_policies = ["admin"] } }')
    assert root.write(f"auth/approle/role/{name}", by=token, token_policies="other").status < 300
    for spelling in "admin", "ADMIN", " admin", "other,Admin":
        assert root.write(f"auth/approle/role/{name}", by=token, token_policies=spelling).status == 403, spelling


@pytest.mark.slow
@pytest.mark.no_sanitizer(reason="a sanitizer has memory of its own")
def test_checks_of_policies_keep_no_memory(vault, root, name):
    token = token_with(vault, name, rule("kv-v2/data/+/open", "read"))
    before = resident_kib(vault)
    for i in range(3000):
        assert root.read(f"kv-v2/data/{i}/closed", by=token, padding="x" * 7000).status == 403
    assert resident_kib(vault) < before + 10_000  # The requests have 20 MB.


@pytest.mark.parametrize("kind", ["entity", "group"])
def test_identities_cannot_get_the_root_policy(vault, root, name, kind):
    for spelling in "root", "ROOT", " root", "Root\t":
        assert root.write(f"identity/{kind}", name=name, policies=[spelling]).status == 400, spelling


# ---- values of identity templates ----------------------------------------------------------------


def test_a_denial_for_a_slash_is_explained(vault, root, name):
    def explanation(path):
        return root.must(root.write("sys/policies/explain", by=token, path=path)).data["explanation"]

    vault.policy(name, rule(f"home/{VALUE}/*", "read") + rule(f"closed/{VALUE}/*", "deny"))
    token = person(vault, name, "bob/mail")
    assert "has a slash" in explanation("home/bob/mail/x") and ALLOW_SLASHES in explanation("home/bob/mail/x")
    assert explanation("closed/bob/mail/x").endswith("says deny")
    assert root.read("home/bob/mail/x", by=token).status == 403
    until(lambda: any(ALLOW_SLASHES in line and "path=home/bob/mail/x" in line for line in vault.log.splitlines()))


def test_a_slash_in_a_value_reaches_no_paths_of_others(vault, root, name):
    def may_read(value):
        return root.write("sys/capabilities-self", by=person(vault, name, value), path=f"home/{value}/x").data["capabilities"] == ["read"]

    path, text = f"sys/policies/acl/{name}", rule(f"home/{VALUE}/*", "read")
    vault.policy(name, rule("other", "read"))
    vault.policy(name, text)
    assert may_read("bob") and not may_read("bob/mail") and root.read(path).data[ALLOW_SLASHES] is False
    vault.policy(name, text)
    assert not may_read("bob/mail")
    put(vault, path, policy=text, **{ALLOW_SLASHES: True})
    assert may_read("bob/mail")
    put(vault, path, policy=text, **{ALLOW_SLASHES: False})
    assert not may_read("bob/mail")

    root.must(root.delete(path))
    put(vault, f"sys/raw/sys/policy/{name}", value=text)  # Release 0.4 stored nothing else.
    assert may_read("bob/mail")
    vault.policy(name, text)
    assert may_read("bob/mail") and ALLOW_SLASHES not in root.read(path).data


@pytest.mark.parametrize("method,attribute,value,rights", [
    ("kubernetes", "name", "shop/web", ["read"]), ("kubernetes", "name", "shop/web/db", ["deny"]),
    ("kubernetes", "custom_metadata.k", "shop/web", ["deny"]), ("jwt", "name", "shop/web", ["deny"])], ids=["account", "deeper", "metadata", "jwt"])
def test_only_the_alias_of_a_service_account_may_have_a_slash(vault, root, name, method, attribute, value, rights):
    put(vault, f"sys/auth/{name}", type=method)
    accessor = root.read("sys/auth").data[f"{name}/"]["accessor"]
    vault.policy(name, rule("home/{{identity.entity.aliases.%s.%s}}/*" % (accessor, attribute), "read"))
    token = person(vault, name, "")
    entity = root.read("auth/token/lookup-self", by=token).data["entity_id"]
    put(vault, "identity/entity-alias", name=value, canonical_id=entity, mount_accessor=accessor, custom_metadata={"k": value})
    assert root.write("sys/capabilities-self", by=token, path=f"home/{value}/x").data["capabilities"] == rights


@pytest.mark.parametrize("value", ["*", "+", "a/b", "a*"], ids=["star", "plus", "slash", "glob"])
def test_an_odd_value_neither_widens_a_grant_nor_drops_a_deny(vault, root, name, value):
    vault.policy(name, rule(f"own/{VALUE}", "read") + rule("open/*", "read") + rule(f"open/{VALUE}/private", "deny"))
    paths = {"own/ab": ["deny"], f"open/{value}/private": ["deny"], "open/other": ["read"]}
    assert root.write("sys/capabilities-self", by=person(vault, name, value), paths=list(paths)).data == paths


@pytest.fixture
def ssh(vault, root, name):
    """A role for certificates. `signs` tells whether somebody with that value gets one."""
    def write(**fields):
        put(vault, f"ssh/roles/{name}", key_type="ca", allow_user_certificates=True, allow_host_certificates=True, **fields)

    def signs(value, **fields):
        response = root.write(f"ssh/issue/{name}", by=person(vault, name, value), key_type="ed25519", **fields)
        return root.must(response, 200, 400).status == 200

    vault.policy(name, rule("ssh/issue/*", "update"))
    return types.SimpleNamespace(write=write, signs=signs)


@pytest.mark.parametrize("role,asked", [
    (dict(allowed_users=VALUE, allowed_users_template=True), dict(valid_principals="root")),
    (dict(allowed_users="*", default_user=VALUE, default_user_template=True), {}),
    (dict(allowed_domains=VALUE, allowed_domains_template=True, allow_bare_domains=True), dict(valid_principals="root", cert_type="host")),
], ids=["users", "default", "domains"])
def test_a_comma_in_a_value_adds_no_ssh_principal(vault, root, name, ssh, role, asked):
    ssh.write(**role)
    assert ssh.signs("root", **asked) and not ssh.signs("ann,root", **asked)
    ssh.write(**role)
    assert not ssh.signs("ann,root", **asked)
    ssh.write(**role, **{ALLOW_COMMAS: True})
    assert ssh.signs("ann,root", **asked)

    key = stored_key(vault, root, "ssh", f"roles/{name}")
    as_in_0_4 = json.loads(root.read(key).data["value"])
    del as_in_0_4[ALLOW_COMMAS]
    put(vault, key, value=json.dumps(as_in_0_4))
    assert ssh.signs("ann,root", **asked) and root.read(f"ssh/roles/{name}").data[ALLOW_COMMAS] is True
    ssh.write(**role)
    assert ssh.signs("ann,root", **asked)


def test_a_value_puts_no_wildcard_into_an_ssh_certificate(ssh):
    ssh.write(allowed_domains=VALUE, allowed_domains_template=True, allow_bare_domains=True,
              allowed_users="*", default_user=VALUE, default_user_template=True)
    for value, signs in ("db.example", True), ("*", False), ("*.example", False), ("d?.example", False):
        assert ssh.signs(value, cert_type="host", valid_principals=value) == signs, value
        assert ssh.signs(value) == signs, value


def test_a_value_adds_no_names_to_a_pki_role(vault, root, name):
    vault.policy(name, rule("pki/issue/*", "update"))
    put(vault, f"pki/roles/{name}", key_type="ec", ttl="1h", require_cn=False, allow_bare_domains=True, allow_glob_domains=True,
        allowed_domains=VALUE, allowed_domains_template=True, allowed_uri_sans=f"spiffe://x/{VALUE}", allowed_uri_sans_template=True)
    for value, status in ("db.example", 200), ("*.example", 400), ("*", 400), ("a.example,db.example", 400):
        for asked in {"common_name": "db.example"}, {"uri_sans": "spiffe://x/db.example"}:
            assert root.write(f"pki/issue/{name}", asked, by=person(vault, name, value)).status == status, (value, asked)


# ---- logins --------------------------------------------------------------------------------------


def secret_id(v, role, **fields):
    put(v, f"auth/approle/role/{role}", **fields)
    login = {"role_id": v.client.read(f"auth/approle/role/{role}/role-id").data["role_id"]}
    made = put(v, f"auth/approle/role/{role}/secret-id").data
    return login | {"secret_id": made["secret_id"]}, made["secret_id_accessor"]


def test_a_secret_id_is_destroyed_only_through_its_role(vault, root, name):
    login, accessor = secret_id(vault, name)
    secret_id(vault, "other")
    for role, status in ("other", 200), (name, 400):
        root.write(f"auth/approle/role/{role}/secret-id-accessor/destroy", secret_id_accessor=accessor)
        assert root.write("auth/approle/login", login, by="").status == status


def test_an_expired_secret_id_fails_before_it_is_tidied(vault, root, name):
    lasting, _ = secret_id(vault, name)
    login, _ = secret_id(vault, name, secret_id_ttl=1)
    time.sleep(1.1)
    assert [root.write("auth/approle/login", each, by="").status for each in (lasting, login)] == [200, 400]


def test_a_quota_for_a_role_counts_logins_sent_as_forms(vault, root, name):
    login, _ = secret_id(vault, name)
    put(vault, f"sys/quotas/rate-limit/{name}", path="auth/approle", role=name, rate=1, interval="1h")
    form = "&".join(f"{key}={value}" for key, value in login.items())
    headers = {"Content-Type": "application/x-www-form-urlencoded"}
    assert [root.raw("POST", "/v1/auth/approle/login", form, headers, by="").status for _ in range(2)] == [200, 429]


def test_a_login_does_not_get_the_entity_of_an_alias_in_another_case(vault, root, name):
    def entity_of(role, role_id):
        """An AppRole's alias is its role ID."""
        put(vault, f"auth/approle/role/{name}-{role}", role_id=role_id)
        secret = put(vault, f"auth/approle/role/{name}-{role}/secret-id").data["secret_id"]
        return root.write("auth/approle/login", by="", role_id=role_id, secret_id=secret).auth["entity_id"]
    assert entity_of("a", "kim") == entity_of("a", "kim") != entity_of("b", "Kim")


def test_other_letters_do_not_escape_a_lockout(vault, root):
    put(vault, "auth/userpass/users/locked", password="right")
    for spelling in "locked", "Locked", "lOcked", "loCked", "LOCKED":
        assert root.write(f"auth/userpass/login/{spelling}", by="", password="wrong").status == 400
    assert root.write("auth/userpass/login/lockeD", by="", password="right").status == 403


def test_an_unknown_user_takes_as_long_as_a_wrong_password(vault, root):
    def seconds(user):
        began = time.monotonic()
        assert root.write(f"auth/userpass/login/{user}", by="", password="wrong").status == 400
        return time.monotonic() - began

    put(vault, "auth/userpass/users/known", password="right")
    known, unknown = zip(*((seconds("known"), seconds("unknown")) for _ in range(4)))
    assert statistics.median(unknown) > min(known) / 4  # Without a hash it would take a hundredth.


def test_blanks_do_not_make_a_used_totp_code_new(vault, root, name):
    put(vault, f"totp/keys/{name}", key=base64.b32encode(b"x" * 20).decode())
    used = root.read(f"totp/code/{name}").data["code"]
    assert put(vault, f"totp/code/{name}", code=used).data["valid"]
    for spelling in used, f" {used}", f"{used} ", f"{used}\n", f"+{used}", f"0{used}":
        response = root.write(f"totp/code/{name}", code=spelling)
        assert response.status == 400 or not response.data["valid"], spelling


def test_blanks_do_not_make_a_used_mfa_code_new(vault):
    ann = Person(vault, "blanks", max_validation_attempts=10)
    used = code(ann.secret)
    for spelling, status in (used, 200), (f" {used}", 403), (f"{used} ", 403), (f"0{used}", 403):
        request = ann.log_in().auth["mfa_requirement"]["mfa_request_id"]
        assert ann.validate(request, spelling).status == status, spelling


def test_a_login_does_not_wait_for_its_second_factor_for_ever(vault, root):
    ann = Person(vault, "late")
    request = ann.log_in().auth["mfa_requirement"]["mfa_request_id"]
    key = f"sys/raw/identity/mfa/pending/{request}"
    pending = json.loads(root.must(root.read(key)).data["value"])
    assert pending["until"] <= time.time() + 300
    put(vault, key, value=json.dumps(pending | {"until": pending["until"] - 301}))
    assert ann.validate(request, code(ann.secret)).errors == ["invalid request ID"]


def test_cert_logins_refuse_ocsp(vault, root):
    ca = root.read("pki/cert/ca").data["certificate"]
    refusal = root.write("auth/cert/certs/ocsp", certificate=ca, ocsp_enabled=True)
    assert refusal.status == 400 and "ocsp" in refusal.errors[0].lower()


# ---- engines -------------------------------------------------------------------------------------


def test_an_issuer_is_not_changed_through_its_public_paths(root):
    before = root.read("pki/issuer/ca").data
    for suffix in "", "/json", "/der", "/pem":
        for method in "DELETE", "POST", "PATCH":
            headers = {"Content-Type": "application/merge-patch+json"}
            assert root.call(method, f"pki/issuer/ca{suffix}", {"issuer_name": "taken"}, headers, by="").status in (403, 405)
    assert root.read("pki/issuer/ca").data == before


def test_transit_takes_no_nonce_from_the_caller(vault, root, name):
    put(vault, f"transit/keys/{name}")
    assert root.write(f"transit/encrypt/{name}", plaintext=b64("a"), nonce=b64("n" * 12)).status == 400
    batch = root.write(f"transit/encrypt/{name}", batch_input=[{"plaintext": b64("a"), "nonce": b64("n" * 12)}])
    assert "vault:v1:" not in batch.text


@pytest.mark.parametrize("kind", ["rsa-2048", "ecdsa-p256"])
def test_a_key_that_cannot_be_derived_is_refused(vault, root, name, kind):
    assert root.write(f"transit/keys/{name}", type=kind, derived=True).status in (400, 500)
    assert root.read(f"transit/keys/{name}").status == 404


def test_a_restored_key_gets_no_name_but_the_one_that_was_judged(vault, root, name):
    put(vault, "transit/keys/source", exportable=True, allow_plaintext_backup=True)
    put(vault, "transit/keys/victim")
    backup, before = root.read("transit/backup/source").data["backup"], root.read("transit/keys/victim").data
    token = token_with(vault, name, rule("transit/restore/mine*", "update"), rule("transit/keys/mine*", *EVERYTHING))
    root.must(root.write("transit/restore/mine", by=token, backup=backup))
    for path, fields in [("restore/mine/../victim", {}), ("restore/mine", {"name": "victim"}), ("restore/mine", {"name": "mine/../victim"}),
                         ("keys/mine/../victim/import", {}), ("keys/mine2/import", {"name": "mine/../victim"})]:
        root.write(f"transit/{path}", by=token, backup=backup, force=True, **fields)
        assert root.read("transit/keys/victim").data == before, path


def test_the_settings_are_shown_without_secrets(new_vault):
    v = new_vault(listener=f'tls_acme_eab_mac_key = "{SECRET}"').start().init_and_unseal()
    shown = v.client.must(v.client.read("sys/config/state/sanitized"), 200)
    assert shown.data["listeners"] and SECRET not in shown.text


# ---- logs ----------------------------------------------------------------------------------------


def test_log_raw_holds_only_for_its_own_device(vault, root, audit):
    raw = vault.dir / "raw.log"
    put(vault, "sys/audit/raw", type="file", options={"file_path": str(raw), "log_raw": "true"})
    put(vault, "kv-v2/data/raw", data={"a": SECRET})
    root.must(root.delete("sys/audit/raw"))
    assert SECRET in raw.read_text()
    assert "kv-v2/data/raw" in audit.read_text() and SECRET not in audit.read_text() and vault.root_token not in audit.read_text()


@pytest.mark.parametrize("path,body", [
    ("kv-v2/data/bad", {"data": SECRET}),
    ("kv-v2/data/bad", {"data": [SECRET]}),
    ("kv-v2/data/bad", {"data": {}, "options": {"cas": SECRET}}),
    ("kv-v2/metadata/bad", {"max_versions": SECRET}),
    ("identity/entity", {"metadata": [SECRET]}),
    ("identity/entity", {"metadata": {"a": {"b": SECRET}}}),
    ("auth/userpass/users/bad", {"password": {"a": SECRET}}),
    ("auth/userpass/users/bad", {"password": "x", "token_ttl": SECRET}),
    ("transit/encrypt/bad", {"batch_input": [{"plaintext": [SECRET]}]}),
], ids=range(9))
def test_a_malformed_value_reaches_no_log(vault, root, audit, path, body):
    assert root.write(path, body).status == 400
    assert path in audit.read_text() and SECRET not in audit.read_text() + vault.log


def test_bytes_in_a_response_are_hashed(vault, root, audit):
    put(vault, "sys/raw/test", value=SECRET)
    value = root.read("sys/raw/test", encoding="base64").data["value"]
    put(vault, "transit/keys/derived", type="ed25519", derived=True)
    public_key = put(vault, "transit/sign/derived", input=b64("a"), context=b64("c")).data["public_key"]
    assert value == b64(SECRET) and not any(text in audit.read_text() for text in (SECRET, value, public_key))


def test_a_root_generation_is_audited_before_and_after(vault, root, audit):
    begun = root.must(root.write("sys/generate-root/attempt", by="")).json
    assert root.write("sys/generate-root/update", by="", key=vault.keys[0], nonce=begun["nonce"]).json["complete"]
    root.must(root.delete("sys/rekey/init", by=""))
    entries = [json.loads(line) for line in audit.read_text().splitlines()]
    for path in "sys/generate-root/attempt", "sys/generate-root/update", "sys/rekey/init":
        assert [entry["type"] for entry in entries if entry["request"]["path"] == path] == ["request", "response"]
    assert vault.keys[0] not in audit.read_text() and begun["otp"] not in audit.read_text()


def test_a_root_token_is_withheld_if_its_response_cannot_be_audited(fresh):
    """The log may grow by the size of a request's entry, but not by that of the response as well."""
    def give(key):
        return c.write("sys/generate-root/update", by="", key=key, nonce=nonce)

    c, log = fresh.client, fresh.dir / "audit.log"
    log.write_bytes(b"\n" * (64 << 20))  # The limit holds for all files, so this has to be the largest.
    put(fresh, "sys/audit/file", type="file", options={"file_path": str(log)})
    nonce = c.write("sys/generate-root/attempt", by="").json["nonce"]
    assert give("00" * 32).status == 400
    request_bytes = len(log.read_bytes()[64 << 20:].splitlines()[-2])
    limit = log.stat().st_size + request_bytes + 50
    resource.prlimit(fresh.pid, resource.RLIMIT_FSIZE, (limit, limit))
    response = give(fresh.keys[0])
    assert json.loads(log.read_bytes()[64 << 20:].splitlines()[-1])["type"] == "request"
    assert response.status == 500 and "encoded_token" not in response.text


@pytest.mark.parametrize("prefix", ["a\nb", "a\rb", "\x1b[2K", '{"type":"response"}'], ids=["newline", "return", "escape", "entry"])
def test_an_audit_prefix_cannot_forge_an_entry(vault, root, name, prefix):
    refusal = root.write(f"sys/audit/{name}", type="file", options={"file_path": str(vault.dir / name), "prefix": prefix})
    assert refusal.status == 400 and "prefix" in refusal.errors[0]


# ---- Raft ----------------------------------------------------------------------------------------


def test_a_join_request_cannot_use_the_servers_credentials(raft):
    node = raft.new().start()
    with node.new_client("") as c:
        refusal = c.write("sys/storage/raft/join", auto_join="provider=k8s host=http://127.0.0.1:1")
    assert refusal.status == 400 and "auto_join is not supported in a request" in refusal.errors[0]


@pytest.mark.slow
@pytest.mark.no_sanitizer(reason="a sanitizer has memory of its own")
def test_challenges_of_a_join_take_no_memory(raft):
    node = raft.new().start().init_and_unseal()
    with node.new_client("") as c:
        before = resident_kib(node)
        for i in range(1000):
            c.must(c.write("sys/storage/raft/bootstrap/challenge", server_id=f"{i}" + "x" * 50_000), 200)
    assert resident_kib(node) < before + 20_000  # The names alone have 50 MB.


@pytest.mark.parametrize("bits,status", [(16384, 200), (16385, 400), (200000, 400)])
def test_an_oversized_ssh_key_is_refused(vault, root, name, bits, status):
    fields = b"ssh-rsa", b"\x01\x00\x01", ((1 << bits) - 1).to_bytes(bits // 8 + 1, "big")
    key = b"".join(len(field).to_bytes(4, "big") + field for field in fields)
    put(vault, f"ssh/roles/{name}", key_type="ca", allow_user_certificates=True, allowed_users="ann", default_user="ann")
    assert root.write(f"ssh/sign/{name}", public_key=f"ssh-rsa {b64(key)}").status == status


@pytest.mark.slow
def test_a_flood_of_reset_streams_is_refused(new_vault):
    v, streams, refused_stream = new_vault(tls=True).start().init_and_unseal(), 20000, (7).to_bytes(4, "big")
    head = hpack((b":method", b"POST"), (b":scheme", b"https"), (b":path", b"/v1/auth/token/create"), (b":authority", b"x"))
    with Peer(v, preface=False) as p:
        p.socket = v.tls.context(["h2"]).wrap_socket(p.socket, server_hostname="127.0.0.1")
        assert p.send(PREFACE + frame(SETTINGS) + frame(PING, payload=bytes(8)))
        assert [*p.frames(until=lambda f: f[0] == PING)][-1][0] == PING
        p.send(b"".join(frame(HEADERS, END_HEADERS, n, head) + frame(RST_STREAM, 0, n, bytes(4)) for n in range(1, 2 * streams, 2)) +
               frame(HEADERS, END_HEADERS | END_STREAM, 2 * streams + 1, head))
        last = [f for f in p.frames(until=lambda f: f[2] > 2 * streams) if f[2] > 2 * streams]
    assert [(f[0], f[3]) for f in last] == [(RST_STREAM, refused_stream)]
    assert v.client.read("auth/token/lookup-self").status == 200
