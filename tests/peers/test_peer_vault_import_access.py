"""HashiCorp's Vault makes policies, identities, tokens and leases. Its storage is imported, and then both servers get the same
requests and must respond alike."""
import base64
import hashlib
import hmac
import json
import os
import shutil
import struct
import time
import urllib.parse

import pytest

from compare import findings
from harness.postgres import Postgres
from harness.vault import Tls, VaultServer
from harness.vault_source import EXPORTABLE, run_export, run_import, start_imported
from harness.wait import until
from originals import OriginalVault

pytestmark = pytest.mark.slow

# These depend on the moment, are made anew by a request, or are differences that the other comparisons list.
IGNORED = {"request_id", "ttl", "mount_type", "warnings", "errors", "mfa_request_id", "namespace_id", "external_namespace_policies",
           "scim_client_id", "external_id", "issuer"}
NEW_TOKEN = ("client_token", "accessor")
READ_SECRETS = 'path "secret/*" { capabilities = ["read"] }'


class Source:
    """Writes to the original, and notes the requests that both servers get after the import."""

    def __init__(self, server):
        self.server, self.client, self.requests = server, server.client, []
        server.mount("secret", "kv")
        self.write("secret/a", x=1)
        server.policy("reader", READ_SECRETS)

    def write(self, path, body=None, /, **fields):
        return self.client.must(self.client.write(path, body, **fields)).json

    def keep(self, path, /, varies=(), **fields):
        self.later(200, "GET", path, varies=varies)
        return self.write(path, **fields)

    def later(self, status, method, path, body=None, varies=(), **options):
        self.requests.append((status, method, path, body, {*IGNORED, *varies}, options))

    def enable(self, path, kind, **fields):
        self.write(f"sys/auth/{path}", type=kind, **fields)
        return self.client.read(f"sys/auth/{path}").data["accessor"]

    def token(self, path="auth/token/create", **fields):
        return self.write(path, **{"policies": ["reader"], "ttl": "1h", **fields})["auth"]

    def works(self, auth, renewal=200, varies=()):
        token = auth["client_token"]
        self.later(200, "GET", "auth/token/lookup-self", by=token, varies=varies)
        self.later(200, "POST", "auth/token/lookup", {"token": token}, varies=("id", *varies))
        self.later(200, "POST", "sys/capabilities", {"token": token, "paths": ["secret/a"]})
        self.later(200, "GET", "secret/a", by=token)
        self.later(renewal, "POST", "auth/token/renew-self", {"increment": 600}, by=token, varies=("num_uses", *varies))

    def is_refused(self, auth):
        self.later(403, "GET", "secret/a", by=auth["client_token"])


def settings(s):
    s.server.policy("default", s.client.read("sys/policies/acl/default").data["policy"] + 'path "secret/b" { capabilities = ["read"] }')
    s.later(200, "GET", "sys/policies/acl/default")
    s.keep("sys/policies/acl/team/in.json", policy=json.dumps({"path": {"secret/a": {"capabilities": ["deny"]}}}))
    s.later(403, "GET", "secret/a", by=s.token(policies=["reader", "team/in.json"])["client_token"])
    s.later(404, "GET", "secret/b", by=s.token(policies=["none"])["client_token"])
    s.keep("sys/policies/password/digits", policy='length = 12\nrule "charset" { charset = "0123456789" }')
    s.enable("approle", "approle")
    s.write("auth/approle/role/web", token_policies="reader")
    s.keep("sys/quotas/rate-limit/all", rate=9000.5)
    s.keep("sys/quotas/rate-limit/mount", rate=5000, path="secret/", interval="2s", block_interval="1m")
    s.keep("sys/quotas/rate-limit/below", rate=4000, path="secret/deep/*")
    s.keep("sys/quotas/rate-limit/role", rate=3000, path="auth/approle/", role="web")
    s.keep("sys/quotas/config", enable_rate_limit_response_headers=True, rate_limit_exempt_paths=["sys/health"])
    s.keep("sys/config/cors", allowed_origins=["https://example.com"], allowed_headers=["X-Mine"])
    s.keep("sys/config/auditing/request-headers/x-hashed", hmac=True)
    s.keep("sys/config/auditing/request-headers/x-plain", hmac=False)
    s.keep("sys/config/ui/headers/X-Frame", values=["one"])
    s.keep("sys/rotate/config", interval="48h", max_operations=2000000, enabled=False)


def tokens(s):
    s.server.policy("maker", 'path "auth/token/create" { capabilities = ["update"] }')
    parent = s.token(policies=["reader", "maker"], meta={"for": "tests"}, display_name="parent")
    child = s.token(by=parent["client_token"])
    batch_child = s.token(by=parent["client_token"], type="batch", meta={"a": "b"})
    s.write("sys/rotate")
    renewed = s.token(explicit_max_ttl="2h")
    s.write("auth/token/renew", token=renewed["client_token"], increment="30m")
    for auth in parent, child, renewed, s.token(id="chosen"), s.token(period="20m"), s.token("auth/token/create-orphan"):
        s.works(auth)
        s.later(200, "POST", "auth/token/lookup-accessor", {"accessor": auth["accessor"]},
                varies=("expire_time", "last_renewal", "last_renewal_time"))
    s.works(s.token(renewable=False), renewal=400)
    s.works(batch_child, renewal=400)
    s.works(s.token(type="batch", no_parent=True), renewal=400)

    s.keep("auth/token/roles/full", allowed_policies="reader", disallowed_policies_glob="x*", orphan=True, path_suffix="v-one",
           token_period="15m", token_explicit_max_ttl="3h", token_bound_cidrs=["127.0.0.0/8"], token_num_uses=50,
           token_no_default_policy=False, allowed_entity_aliases=["app-*"], varies=("period", "explicit_max_ttl"))
    s.works(s.token("auth/token/create/full", entity_alias="app-1"), varies=("explicit_max_ttl", "period"))
    s.write("auth/token/roles/far", token_bound_cidrs=["192.0.2.0/24"], orphan=True, renewable=False)
    s.is_refused(s.token("auth/token/create/far"))
    s.is_refused(s.token("auth/token/create/far", type="batch"))

    twice = s.token(num_uses=3)
    s.client.read("secret/a", by=twice["client_token"])
    for status in 200, 200, 403:
        s.later(status, "GET", "secret/a", by=twice["client_token"])
    revoked = s.token(policies=["reader", "maker"])
    for auth in revoked, s.token(by=revoked["client_token"]), s.token(by=revoked["client_token"], type="batch"):
        s.is_refused(auth)
    s.write("auth/token/revoke", token=revoked["client_token"])
    left = s.token(policies=["reader", "maker"])
    s.works(s.token(by=left["client_token"]), varies=["orphan"])  # A renewal at Vault still says false.
    s.write("auth/token/revoke-orphan", token=left["client_token"])

    for token in child["client_token"], "chosen":
        s.write("cubbyhole/dir/note", by=token, mine=token[:6])
        s.later(200, "GET", "cubbyhole/dir/note", by=token)
        s.later(200, "LIST", "cubbyhole/", by=token)
    s.later(200, "LIST", "sys/leases/lookup/auth/token/create-orphan")
    s.later(204, "POST", "auth/token/revoke", {"token": parent["client_token"]})
    for auth in parent, child, batch_child:
        s.is_refused(auth)


def wrapping(s):
    def wrapped(**headers):
        return s.client.must(s.client.read("secret/a", headers={"X-Vault-Wrap-TTL": "1h", **headers})).json["wrap_info"]["token"]

    rewrapped = s.write("sys/wrapping/rewrap", token=wrapped())["wrap_info"]["token"]
    for token in wrapped(), rewrapped, wrapped(**{"X-Vault-Wrap-Format": "jwt"}):
        s.later(200, "POST", "sys/wrapping/lookup", {"token": token}, varies=["creation_time"])
        s.later(200, "POST", "sys/wrapping/unwrap", {"token": token})
        s.later(400, "POST", "sys/wrapping/unwrap", {"token": token})
    s.later(200, "POST", "sys/wrapping/unwrap", by=wrapped())
    s.later(200, "GET", "cubbyhole/response", by=wrapped())
    s.later(200, "POST", "sys/wrapping/rewrap", {"token": wrapped()}, varies=("token", "accessor", "creation_time"))
    spent = wrapped()
    s.write("sys/wrapping/unwrap", token=spent)
    s.later(400, "POST", "sys/wrapping/unwrap", {"token": spent})


def identity(s):
    shared, local = s.enable("userpass", "userpass"), s.enable("here", "userpass", local=True)
    s.server.policy("own", 'path "secret/{{identity.entity.metadata.leaf}}" { capabilities = ["read"] }')

    def entity(name, alias=None, mount=shared, **fields):
        made = s.write("identity/entity", name=name, **fields)["data"]["id"]
        if alias:
            s.write(f"auth/{'here' if mount == local else 'userpass'}/users/{alias.lower()}", password="x")
            s.write("identity/entity-alias", name=alias, mount_accessor=mount, canonical_id=made, custom_metadata={"desk": "7"})
        return made

    def log_in(name, mount="userpass"):
        return s.write(f"auth/{mount}/login/{name}", password="x")["auth"]

    ann, cat = entity("Ann", "ann", policies=["own"], metadata={"leaf": "a"}), entity("cat", "cat", local)
    entity("off", "OFF", disabled=True)
    old, new = entity("old", "old"), entity("new", policies=["reader"])
    before_merge = log_in("old")
    s.write("identity/entity/merge", from_entity_ids=[old], to_entity_id=new)
    inner = s.write("identity/group", name="inner", member_entity_ids=[cat], metadata={"k": "v"})["data"]["id"]
    s.write("identity/group", name="outer", member_group_ids=[inner], policies=["reader"])
    outside = s.write("identity/group", name="outside", type="external", policies=["own"])["data"]["id"]
    s.write("identity/group-alias", name="Builders", mount_accessor=shared, canonical_id=outside)
    # These make a bucket of several Snappy chunks.
    s.keep("identity/entity/name/large", metadata={f"key{i}": hashlib.sha512(bytes([i])).hexdigest() * 4 for i in range(60)},
           policies=[f"policy-{i}" for i in range(9000)], varies=["policies"])
    logins = log_in("ann"), log_in("cat", "here"), before_merge
    for path in "entity/name/ann", "entity/name/cat", "entity/name/new", "group/name/inner", "group/name/outer", "group/name/outside":
        s.later(200, "GET", f"identity/{path}", varies=["modify_index", "local"] if "group" in path else ())
    s.later(200, "POST", "identity/lookup/entity", {"alias_name": "ANN", "alias_mount_accessor": shared})
    s.later(200, "POST", "identity/lookup/group", {"alias_name": "builders", "alias_mount_accessor": shared}, varies=["modify_index", "local"])
    for auth in logins:
        s.works(auth)
    s.later(200, "POST", "auth/userpass/login/ann", {"password": "x"}, varies=NEW_TOKEN)
    s.later(200, "POST", "auth/here/login/cat", {"password": "x"}, varies=NEW_TOKEN)
    s.later(403, "POST", "auth/userpass/login/off", {"password": "x"})
    s.later(204, "DELETE", f"identity/group/id/{inner}")
    s.is_refused(logins[1])
    s.later(204, "DELETE", f"identity/entity/id/{ann}")
    s.is_refused(logins[0])


def totp_code(url):
    key = urllib.parse.parse_qs(urllib.parse.urlsplit(url).query)["secret"][0]
    mac = hmac.digest(base64.b32decode(key + "=" * (-len(key) % 8)), struct.pack(">Q", int(time.time()) // 3600), "sha256")
    return f"{struct.unpack_from('>I', mac, mac[-1] & 15)[0] % 2**31 % 10**8:08}"


def mfa(s):
    accessor = s.enable("userpass", "userpass")
    s.write("auth/userpass/users/ann", password="x")
    entity = s.write("auth/userpass/login/ann", password="x")["auth"]["entity_id"]
    method = s.write("identity/mfa/method/totp", method_name="phone", issuer="Example", algorithm="SHA256", digits=8, period=3600,
                     skew=1, qr_size=100, max_validation_attempts=7)["data"]["method_id"]
    url = s.write("identity/mfa/method/totp/admin-generate", method_id=method, entity_id=entity)["data"]["url"]
    s.later(200, "GET", f"identity/mfa/method/totp/{method}", varies=["enable_self_enrollment"])
    s.keep("identity/mfa/login-enforcement/all", mfa_method_ids=[method], auth_method_accessors=[accessor], identity_entity_ids=[entity])
    s.later(200, "POST", "auth/userpass/login/ann", {"password": "x"}, varies=["self_enrollment_enabled"])
    for status, code in (403, "00000000"), (200, totp_code(url)):
        s.later(status, "POST", "auth/userpass/login/ann", {"password": "x"}, headers={"X-Vault-MFA": f"phone:{code}"}, varies=NEW_TOKEN)


def logins(s):
    s.enable("approle", "approle")
    s.write("auth/approle/role/Web", token_policies="reader", bind_secret_id=False, token_bound_cidrs="127.0.0.1/32", token_period="20m")
    role_id = s.client.read("auth/approle/role/web/role-id").data["role_id"]
    s.works(s.write("auth/approle/login", role_id=role_id)["auth"])
    s.enable("userpass", "userpass")
    for name in "stays", "goes":
        s.write(f"auth/userpass/users/{name}", password="x", token_policies="reader", token_max_ttl="2h")
    s.works(s.write("auth/userpass/login/Stays", password="x")["auth"])
    gone = s.write("auth/userpass/login/goes", password="x")["auth"]
    s.client.delete("auth/userpass/users/goes")
    s.later((400, 204, 500), "POST", "auth/token/renew-self", by=gone["client_token"])


def certificates(s):
    s.server.mount("pki", "pki")
    s.write("pki/root/generate/internal", common_name="root", key_type="ec", ttl="10h")
    s.write("pki/roles/leased", allow_any_name=True, key_type="ec", generate_lease=True, ttl="1h")
    made = s.write("pki/issue/leased", common_name="a.example.com")
    s.later(200, "POST", "sys/leases/lookup", {"lease_id": made["lease_id"]})
    s.later(204, "POST", "sys/leases/revoke", {"lease_id": made["lease_id"], "sync": True})
    s.later(200, "LIST", "pki/certs/revoked")


def import_into(ours, original, *flags):
    """Stops the original, imports its storage and unseals ours. Returns what the command printed.

    With VAULT_ROUND_TRIP=1 the original's storage is replaced by an export of ours, so that each test of an import checks that too."""
    original.stop()
    round_trip = os.environ.get("VAULT_ROUND_TRIP")
    ours.settings += "\n" + EXPORTABLE if round_trip else ""
    done = run_import(ours, original.storage, original.keys, *flags)
    assert done.returncode == 0, done.stdout + done.stderr
    if round_trip:
        shutil.rmtree(original.storage)
        back = run_export(ours, original.storage, original.keys)
        assert back.returncode == 0, back.stdout + back.stderr
    start_imported(ours, original.keys, original.root_token)
    return done.stdout


def without(value, names):
    if isinstance(value, dict):
        return {k: without(v, names) for k, v in value.items() if k not in names and v not in (None, [], {})}
    return [without(v, names) for v in value] if isinstance(value, list) else value


@pytest.fixture
def servers():
    with OriginalVault() as original, VaultServer() as ours:
        original.start().init_and_unseal()
        yield ours, original


@pytest.mark.parametrize("fill", [settings, tokens, wrapping, identity, mfa, logins, certificates])
def test_both_respond_alike_after_the_import(servers, fill):
    ours, original = servers
    source = Source(original)
    fill(source)
    import_into(ours, original)
    original.start().unseal()
    until(lambda: original.client.read("sys/health").status == 200)
    assert_alike(source, servers)


def assert_alike(source, servers):
    problems = []
    for number, (status, method, path, body, varies, options) in enumerate(source.requests):
        responses = [server.client.call(method, path, body, **options) for server in servers]
        if any(r.status not in (status if isinstance(status, tuple) else (status,)) for r in responses):
            problems.append(f"{number} {method} {path}: expected {status}, got {responses}")
        elif status == 200:
            problems += [f"{number} {method} {path}: {line}" for line in findings(*(without(r.json, varies) for r in responses))]
    assert not problems, "\n".join(problems)


def test_a_certificate_login_is_renewed_only_with_its_certificate(servers):
    ours, original = servers
    original.stop()
    ours.tls = original.tls = tls = Tls(original.dir / "tls")
    original.start().unseal()
    for name in "web", "other":
        tls.issue(tls.dir / f"{name}.pem", tls.dir / f"{name}.key", name, "extendedKeyUsage=clientAuth\nsubjectKeyIdentifier=hash")

    def post(server, name, path, token=""):
        with server.new_client(token) as client:
            client._connection = client._connect()
            context = client._connection._context
            context.load_cert_chain(tls.dir / f"{name}.pem", tls.dir / f"{name}.key")
            return client.write(path)

    source = Source(original)
    source.enable("cert", "cert")
    source.write("auth/cert/certs/Web", certificate=tls.ca.read_text(), token_policies="reader")
    token = post(original, "web", "auth/cert/login").auth["client_token"]
    import_into(ours, original)
    assert [post(ours, name, "auth/token/renew-self", token).status for name in ("web", "other")] == [200, 400]


def test_database_users_are_renewed_and_dropped_by_our_server(servers):
    ours, original = servers
    with Postgres() as pg:
        source = Source(original)
        original.mount("db", "database")
        original.policy("db", 'path "db/creds/*" { capabilities = ["read"] }')
        source.write("db/config/pg", plugin_name="postgresql-database-plugin", allowed_roles="*",
                     connection_url=f"postgresql://owner@/postgres?host={pg.socket}")
        create = """CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"""
        source.write("db/roles/app", db_name="pg", creation_statements=create, default_ttl="1h", max_ttl="5h")
        holders = [source.token(policies=["db"], **more)["client_token"] for more in ({}, {}, {"type": "batch"})]
        kept, held, batch = (original.client.must(original.client.read("db/creds/app", by=token)).json for token in holders)
        # The database is away when this token is revoked, so the original leaves its user behind.
        doomed = source.token(policies=["db"])["client_token"]
        left = original.client.read("db/creds/app", by=doomed).json
        pg.stop()
        source.write("auth/token/revoke", token=doomed)
        import_into(ours, original)
        ours.client.must(ours.client.write("sys/leases/lookup", lease_id=left["lease_id"]))
        pg.start()

        def exists(lease):
            return pg.has(lease["data"]["username"])

        def renew(lease):
            return ours.client.must(ours.client.write("sys/leases/renew", lease_id=lease["lease_id"], increment="3h")).json["lease_duration"]

        before = pg.valid_until(kept["data"]["username"])
        assert renew(kept) == 3 * 3600 and pg.valid_until(kept["data"]["username"]) > before
        assert renew(batch) <= 3600
        ours.client.must(ours.client.write("auth/token/revoke", token=holders[1]))
        until(lambda: not exists(held))
        ours.client.must(ours.client.write("sys/leases/revoke", lease_id=left["lease_id"], sync=True))
        assert not exists(left) and exists(kept) and exists(batch)


def test_what_cannot_be_imported_gives_nobody_more(servers):
    ours, original = servers
    source = Source(original)
    original.policy("guarded", 'path "secret/a" {\n capabilities = ["read"]\n mfa_methods = ["phone"]\n}')
    token = source.token(policies=["reader", "guarded"])["client_token"]
    source.write("secret/b", x=2)
    accessor = source.enable("userpass", "userpass")
    source.write("auth/userpass/users/ann", password="x")
    # Nobody logs in at the original, so it never calls this host.
    method = source.write("identity/mfa/method/duo", secret_key="s", integration_key="i", api_hostname="127.0.0.1:1")["data"]["method_id"]
    source.write("identity/mfa/login-enforcement/all", mfa_method_ids=[method], auth_method_accessors=[accessor])
    report = import_into(ours, original, "-accept-omissions")
    for words in "policy guarded is replaced", f"MFA method {method} of type duo", "enforcement all has no method":
        assert words in report
    assert [ours.client.read(f"secret/{name}", by=token).status for name in "ab"] == [403, 200]
    assert not ours.client.write("auth/userpass/login/ann", password="x", by="").auth["client_token"]
