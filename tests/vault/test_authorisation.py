"""Who may call what. Every route of every table, with every kind of caller: nothing but what is
documented answers without a token, nothing but what is documented answers while sealed, and what
needs sudo needs it."""
import itertools

import pytest

from harness.vault import VaultServer
from routes import all_routes, handlers_in_source

ROUTES = all_routes()

PLAIN_403 = ["permission denied"]
TOKEN_403 = ["2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n"]
POLICY_403 = ["1 error occurred:\n\t* permission denied\n\n"]
# What handlers say themselves, about the token or the path that they were asked about.
OWN_REFUSALS = [["bad token"], ["invalid accessor"],
                ["preflight capability check returned 403, please ensure client's policies grant "
                 "access to path \"x1/\""],
                ["error fetching CA certificate: no default issuer currently configured"],
                ["unable to find PKI issuer for reference: x1"],
                ["exporting is disallowed on the policy"]]
SEALED_503 = ["Vault is sealed"]

# What answers without a token, by mount: logins, what unseals, what tells the state, what the world
# has to read of an authority.
ANYONE = {
    "sys/": {"init", "seal-status", "seal-backend-status", "unseal", "health", "leader",
             "rekey/init", "rekey/update",
             "rekey/verify", "rekey-recovery-key/init", "rekey-recovery-key/update",
             "rekey-recovery-key/verify", "generate-root", "generate-root/attempt",
             "generate-root/update",
             "generate-recovery-token/attempt", "generate-recovery-token/update", "decode-token", "wrapping/lookup", "wrapping/pubkey",
             "replication/status", "replication/dr/status", "replication/performance/status",
             "internal/ui/mounts/?", "internal/ui/mounts/*path", "internal/specs/openapi",
             "mfa/validate", "storage/raft/join", "storage/raft/bootstrap/challenge",
             "storage/raft/bootstrap/answer"},
    "pki/": {"ca", "ca/pem", "ca_chain", "crl", "crl/pem", "crl/delta", "crl/delta/pem",
             "cert/*serial", "issuers/?", "ocsp", "ocsp/*req",
             *(f"issuer/:issuer_ref/{x}" for x in
               ("json", "pem", "der", "crl", "crl/der", "crl/pem", "crl/delta", "crl/delta/der",
                "crl/delta/pem")),
             *(f"{issuer}{role}acme/{x}" for issuer in ("", "issuer/:issuer_ref/") for role in ("", "roles/:role/") for x in
               ("directory", "new-nonce", "new-account", "account/:kid", "key-change", "new-order", "orders", "order/:order_id",
                "authorization/:auth_id", "challenge/:auth_id/:challenge_type", "order/:order_id/finalize", "order/:order_id/cert",
                "revoke-cert"))},
    "ssh/": {"public_key", "verify"},
    "identity/": {"oidc/.well-known/keys/?", "oidc/.well-known/openid-configuration/?",
                  *(f"oidc/provider/:name/{x}" for x in (".well-known/keys", ".well-known/openid-configuration", "token", "userinfo",
                                                         "authorize/signed-out"))},
    "auth/approle/": {"login"},
    "auth/userpass/": {"login/@username"},
    "auth/app-id/": {"login", "login/*app_id"},
    "auth/aws/": {"login"},
    "auth/cert/": {"login"},
    "auth/github/": {"login"},
    "auth/jwt/": {"login", "oidc/auth_url", "oidc/callback"},
    "auth/kubernetes/": {"login"},
    "auth/ldap/": {"login/*username"},
}
# What answers while sealed.
SEALED = {"sys/generate-recovery-token/attempt", "sys/generate-recovery-token/update",
          "sys/init", "sys/seal-status", "sys/unseal", "sys/health", "sys/leader",
          "sys/seal-backend-status", "sys/storage/raft/join"}
# What needs sudo beside the capability; some of it only in some of its uses, which the handler sees.
SUDO = {"sys/auth/*path", "sys/remount", "sys/audit/?", "sys/audit/*path", "sys/audit-chain/*path",
        "sys/audit-chain-key/*path", "sys/rotate", "sys/seal", "sys/step-down",
        "sys/config/auditing/request-headers/?", "sys/config/auditing/request-headers/*header",
        "sys/revoke-prefix/*prefix", "sys/revoke-force/*prefix",
        "sys/leases/revoke-prefix/*prefix", "sys/leases/revoke-force/*prefix",
        "sys/leases/lookup/", "sys/leases/lookup/*prefix", "sys/leases",
        "sys/plugins/catalog/:type/?", "sys/plugins/catalog/:type/:name", "sys/config/cors",
        "sys/config/ui/headers/?", "sys/config/ui/headers/:header",
        "sys/internal/inspect/router/:tag", "sys/raw/?", "sys/raw/*path",
        "auth/token/accessors/?", "auth/token/revoke-prefix/*prefix", "pki/root",
        "pki/root/sign-self-issued"}
# What only some setting makes (raw storage and introspection are on in these tests), or opens to anyone.
CONDITIONAL = {"sys/metrics", "sys/raw/?", "sys/raw/*path", "sys/internal/inspect/router/:tag",
               "sys/generate-recovery-token/attempt", "sys/generate-recovery-token/update",
               *(f"sys/storage/raft/{x}" for x in
                 ("configuration", "autopilot/state", "autopilot/configuration", "remove-peer",
                  "join", "bootstrap/challenge", "bootstrap/answer"))}
MOUNTS = {"kv1": {"type": "kv"}, "kv2": {"type": "kv-v2"}, "transit": {"type": "transit"},
          "totp": {"type": "totp"}, "database": {"type": "database"},
          "postgresql": {"type": "postgresql"}, "pki": {"type": "pki"}, "ssh": {"type": "ssh"},
          "terraform": {"type": "terraform-state"}, "aws": {"type": "aws"}, "kubernetes": {"type": "kubernetes"}, "ldap": {"type": "ldap"}}
METHODS = ["approle", "userpass", "app-id", "cert", "github", "jwt", "kubernetes", "ldap", "aws"]

ENDS = {"auth/token/revoke-self", "sys/seal"}  # of the token, of the answers
CALLS = sorted({(m, p, r) for r in ROUTES for m, p in r.calls()}, key=lambda x: x[:2])
OPEN = [c for c in CALLS if c[2].anon]
# These take a wrapping token, and what is none gets one answer, whoever asks.
WRAPPING = {"sys/wrapping/unwrap", "sys/wrapping/rewrap"}
NOT_WRAPPING = (400, ["wrapping token is not valid or does not exist"])
CLOSED = [c for c in CALLS if not c[2].anon and c[1] not in WRAPPING]


def mount_all(server):
    for path, fields in MOUNTS.items():
        server.mount(path, **{("kind" if k == "type" else k): v for k, v in fields.items()})
    for method in METHODS:
        server.client.must(server.client.write(f"sys/auth/{method}", type=method))


@pytest.fixture(scope="module")
def vault():
    with VaultServer(settings="raw_storage_endpoint = true\nintrospection_endpoint = true") as s:
        yield s.start().init_and_unseal()
        assert s.alive(), "the server died during these tests:\n" + s.log[-4000:]


@pytest.fixture(scope="module")
def mounted(vault):
    mount_all(vault)
    return vault


def wrong(answers, expected):
    """Those that differ, told shortly."""
    return [f"{method} {path}: {answer}" for method, path, answer in answers
            if (answer.status, answer.json and answer.json.get("errors")) != expected]


def ask_one(client, method, path, **kw):
    if method == "PATCH":
        return client.patch(path, {}, **kw)
    if path == "sys/monitor":  # whoever may, would listen for ever
        return client.call(method, path, query={"log_level": "none"}, **kw)
    return client.call(method, path, {} if method == "POST" else None, **kw)


def ask(client, calls, **kw):
    return [(m, p, ask_one(client, m, p, **kw)) for m, p, *_ in calls]


def denied(answer):
    """By policy; a handler may have a 403 of its own, about what it was asked."""
    return answer.status == 403 and answer.errors == POLICY_403


# ---- the tables -----------------------------------------------------------------------------------

def test_the_tables_were_read_completely():
    seen = {h for r in ROUTES for h in r.handlers}
    # Other tables' members of the same names: an audit device's write.
    others = {(op, h) for op, h in handlers_in_source() - seen
              if h in ("file_write", "socket_write", "syslog_write", "json_arr", "patch_of")}
    assert handlers_in_source() - seen - others == set()
    assert len(ROUTES) > 250 and len(CALLS) > 350


def test_only_what_is_documented_is_open_to_anyone():
    assert {r.shown for r in ROUTES if r.anon} <= {b + p for b, ps in ANYONE.items() for p in ps}


def test_only_what_is_documented_answers_while_sealed():
    assert {r.shown for r in ROUTES if r.sealed_ok} == SEALED


def test_conditions_are_few():
    assert {r.shown for r in ROUTES if r.conditional} == CONDITIONAL


def test_what_needs_sudo_is_what_is_documented():
    assert {r.shown for r in ROUTES if r.sudo} == SUDO


# ---- no token, a wrong one, one without rights ----------------------------------------------------

@pytest.mark.parametrize("token", ["", "hvs.AAAAAAAAAAAAAAAAAAAAAAAA", "hvb.AAAA", "x", "root",
                                   "hvs.", "a" * 5000],
                         ids=["none", "unknown", "batch-like", "short", "name", "prefix", "long"])
def test_no_route_answers_without_a_good_token(mounted, root, token):
    assert wrong(ask(root, CLOSED, by=token), (403, TOKEN_403 if token else PLAIN_403)) == []


def test_no_route_answers_without_a_token_whatever_is_asked_beside(mounted, root):
    """Help, lists by query, methods that a route does not have, other spellings."""
    paths = sorted({p for _, p, _ in CLOSED if p[-1] != "/"} - {p for _, p, _ in OPEN})
    found = []
    for path in paths:
        for method, target in [("GET", path + "?help=1"), ("GET", path + "?list=true"),
                               ("PUT", path), ("GET", path + "/"), ("LIST", path + "/"),
                               ("DELETE", path + "/")]:
            found.append((method, target, root.raw(method, "/v1/" + target, b"", by="")))
        found.append(("PATCH", path, root.patch(path, {}, by="")))
    assert wrong(found, (403, PLAIN_403)) == []


@pytest.mark.parametrize("token", ["", "hvs.AAAAAAAAAAAAAAAAAAAAAAAA", "x"])
def test_what_opens_answers_opens_nothing_without_a_wrapping_token(mounted, root, token):
    for path in WRAPPING:
        a = root.write(path, by=token)
        assert (a.status, a.errors) == NOT_WRAPPING
        a = root.write(path, {"token": mounted.root_token}, by=token)
        assert a.status in (400, 403) and "data" not in a.json, a


def test_mounts_are_told_only_to_those_who_may_see_them(mounted, root):
    a = root.read("sys/internal/ui/mounts", by="")
    assert a.status == 403 or a.data == {"secret": {}, "auth": {}}, a
    for token in ("", "hvs.AAAAAAAAAAAAAAAAAAAAAAAA"):
        a = root.read("sys/internal/ui/mounts/kv1/x", by=token)
        assert a.status == 403 and "data" not in a.json, a
    mounted.policy("sees-kv1", 'path "kv1/a" { capabilities = ["read"] }')
    token = mounted.token("sees-kv1", no_default_policy=True)["client_token"]
    shown = root.read("sys/internal/ui/mounts", by=token)
    assert shown.status == 403 or set(shown.data["secret"]) == {"kv1/"}, shown


@pytest.mark.parametrize("path", [
    "", "nowhere", "nowhere/at/all", "sys", "sys/", "sys/nothing", "auth", "auth/", "auth/nowhere",
    "auth/nowhere/login/x", "auth/userpass", "auth/userpass/users", "identity", "cubbyhole",
    "kv1", "kv2", "kv2/", "sys/raw", "sys/raw/core/keyring", "sys/pprof/", "sys/metrics",
    "sys/monitor", "sys/host-info", "sys/internal/counters/activity", "sys/storage/raft/snapshot",
    "sys/health/x", "sys/init/x", "sys/sealed", "SYS/mounts", "sys/Mounts", "auth/token/login",
    "auth/userpass/login", "auth/userpass/login/", "auth/userpass/login/a/b", "pki/issuer/x",
    "pki/issuer/x/json/y", "pki/ca/x", "pki/key/x", "sys/unseal/x"])
@pytest.mark.parametrize("method", ["GET", "LIST", "POST", "DELETE"])
def test_paths_between_the_routes_do_not_answer_either(mounted, root, method, path):
    if method == "POST" and (path.endswith("/") or path == ""):
        pytest.skip("refused before it is looked at")
    a = root.call(method, path, {} if method == "POST" else None, by="")
    assert (a.status, a.json["errors"]) == (403, PLAIN_403), a


def test_a_token_without_policies_may_nothing(mounted, root):
    token = mounted.token("nothing-of-that-name", no_default_policy=True)["client_token"]
    assert wrong(ask(root, CLOSED, by=token), (403, POLICY_403)) == []


def test_the_default_policy_lets_a_token_see_to_itself_and_nothing_else(mounted, root):
    token = mounted.token("default")["client_token"]
    calls = [c for c in CLOSED if c[1] != "auth/token/revoke-self"]
    allowed = {f"{m} {p}" for m, p, a in ask(root, calls, by=token) if not denied(a)}
    assert allowed == {
        "GET auth/token/lookup-self", "POST auth/token/renew-self", "POST sys/capabilities-self",
        "GET sys/internal/ui/resultant-acl", "POST sys/renew", "POST sys/leases/renew",
        "POST sys/leases/lookup", "GET cubbyhole/x1", "POST cubbyhole/x1", "DELETE cubbyhole/x1",
        "LIST cubbyhole/x1", "LIST cubbyhole/", "POST sys/wrapping/wrap", "POST sys/tools/hash", "POST sys/tools/hash/x1",
        "GET identity/oidc/provider/x1/authorize", "POST identity/oidc/provider/x1/authorize",
        "POST sys/policies/explain"}, allowed
    assert root.write("auth/token/revoke-self", by=token).status == 204


@pytest.mark.slow
def test_everything_but_sudo(mounted, root):
    """A token with every capability but sudo is refused on exactly the paths that need it."""
    everything = '["create", "read", "update", "patch", "delete", "list"]'
    mounted.policy("no-sudo", f'path "*" {{ capabilities = {everything} }}')
    token = mounted.token("no-sudo", no_default_policy=True)["client_token"]
    calls = [c for c in CLOSED if c[1] != "auth/token/revoke-self"]
    refused = {r.shown for (m, p, r), (_, _, a) in zip(calls, ask(root, calls, by=token))
               if denied(a)}
    assert refused == SUDO, refused ^ SUDO


def test_sudo_opens_what_needs_it(mounted, root):
    everything = '["create", "read", "update", "patch", "delete", "list", "sudo"]'
    mounted.policy("with-sudo", f'path "*" {{ capabilities = {everything} }}')
    token = mounted.token("with-sudo", no_default_policy=True)["client_token"]
    calls = [c for c in CLOSED if c[2].sudo and c[1] not in ENDS]
    assert [f"{m} {p}: {a}" for m, p, a in ask(root, calls, by=token) if a.status == 403] == []


def test_sudo_alone_is_no_capability(mounted, root):
    mounted.policy("only-sudo", 'path "*" { capabilities = ["sudo"] }')
    token = mounted.token("only-sudo", no_default_policy=True)["client_token"]
    assert wrong(ask(root, CLOSED, by=token), (403, POLICY_403)) == []


@pytest.mark.parametrize("capability, method", [
    ("read", "GET"), ("list", "LIST"), ("update", "POST"), ("delete", "DELETE")])
def test_one_capability_opens_one_method(mounted, root, capability, method):
    mounted.policy(f"only-{capability}", f'path "*" {{ capabilities = ["{capability}"] }}')
    token = mounted.token(f"only-{capability}", no_default_policy=True)["client_token"]
    calls = [c for c in CLOSED if not c[2].sudo and c[0] != method]
    open_ = [f"{m} {p}: {a}" for m, p, a in ask(root, calls, by=token) if a.status != 403]
    assert open_ == []


def test_deny_wins_over_a_wider_allow(mounted, root):
    mounted.policy("but", '''path "*" { capabilities = ["create", "read", "update", "list", "delete", "sudo"] }
                             path "kv1/x1" { capabilities = ["deny"] }
                             path "sys/mounts" { capabilities = ["deny"] }''')
    token = mounted.token("but")["client_token"]
    assert root.read("kv1/x1", by=token).status == 403
    assert root.write("kv1/x1", by=token, a=1).status == 403
    assert root.read("sys/mounts", by=token).status == 403
    assert root.read("kv1/x2", by=token).status == 404
    assert root.read("sys/auth", by=token).status == 200


# ---- ways around ----------------------------------------------------------------------------------

@pytest.mark.parametrize("target", [
    "kv1//guarded", "kv1/./guarded", "kv1/a/../guarded", "kv1/%2e%2e/kv1/guarded", "kv1/guarded/",
    "kv1%2fguarded", "kv1/guarded%00", "kv1/guarded%2f", "kv1/guarded?list=true",
    "kv1/%67uarded", "/kv1/guarded", "kv1/guarded#x", "kv1/guarded;x", "kv1/a/%2e%2e/guarded",
    "KV1/guarded", "kv1/GUARDED", "kv1/guarded%20"])
def test_no_spelling_of_a_path_gets_around_its_rule(mounted, root, target):
    """May read all of kv1 but one path."""
    root.must(root.write("kv1/guarded", value="must not be read"))
    mounted.policy("all-but-one", '''path "kv1/*" { capabilities = ["read", "list"] }
                                     path "kv1/guarded" { capabilities = ["deny"] }''')
    token = mounted.token("all-but-one")["client_token"]
    a = root.raw("GET", "/v1/" + target, by=token)
    assert "must not be read" not in a.text and a.status in (400, 403, 404), a


@pytest.mark.parametrize("header", ["Authorization", "authorization"])
def test_bearer_is_a_token_too(mounted, root, header):
    a = root.read("sys/mounts", by="", headers={header: f"Bearer {mounted.root_token}"})
    assert a.status == 200
    a = root.read("sys/mounts", by="", headers={header: mounted.root_token})
    assert a.status == 403


def test_the_vault_header_wins_over_bearer(mounted, root):
    a = root.read("sys/mounts", by="x", headers={"Authorization": f"Bearer {mounted.root_token}"})
    assert a.status == 403


def test_a_token_in_query_or_body_is_none(mounted, root):
    assert root.read("sys/mounts", by="", **{"X-Vault-Token": mounted.root_token}).status == 403
    assert root.write("kv1/y", {"token": mounted.root_token}, by="").status == 403
    cookie = {"Cookie": f"token={mounted.root_token}"}
    assert root.read("sys/mounts", by="", headers=cookie).status == 403


def test_open_paths_ignore_any_token(mounted, root):
    for token in ("", "x", "hvs.AAAAAAAAAAAAAAAAAAAAAAAA", mounted.root_token):
        assert root.read("sys/health", by=token).status == 200
        assert root.write("auth/userpass/login/nobody", password="x", by=token).status == 400


def test_help_is_for_anybody_with_a_token(mounted, root):
    token = mounted.token("nothing-of-that-name", no_default_policy=True)["client_token"]
    assert "engines" in root.read("sys/mounts", help=1, by=token).json["help"]
    assert root.read("sys/mounts", help=1, by="").status == 403


# ---- root -----------------------------------------------------------------------------------------

@pytest.mark.slow
def test_root_may_everything(mounted, root):
    """No body and made-up names: never refused, never an internal error."""
    calls = [c for c in CALLS if c[1] not in ENDS and
             not (c[1].startswith(("sys/auth", "sys/mounts", "sys/remount")) and c[0] == "DELETE")]
    bad = [f"{m} {p}: {a}" for m, p, a in ask(root, calls)
           if a.status not in (200, 202, 204, 400, 404) and not p.endswith("/userinfo")  # It takes only access tokens.
           and a.errors not in OWN_REFUSALS]
    assert bad == []


# ---- sealed, and not initialised ------------------------------------------------------------------

@pytest.fixture(scope="module")
def sealed():
    with VaultServer() as s:
        s.start().init_and_unseal()
        mount_all(s)
        s.seal()
        yield s


@pytest.mark.parametrize("who", ["nobody", "root"])
def test_nothing_else_answers_while_sealed(sealed, who):
    calls = [c for c in CALLS if not c[2].sealed_ok]
    with sealed.new_client("" if who == "nobody" else None) as c:
        assert wrong(ask(c, calls), (503, SEALED_503)) == []
        assert c.read("sys/health").status == 503
        assert c.read("sys/seal-status").json["sealed"] is True
        assert c.read("sys/init").json == {"initialized": True}
        assert c.read("sys/leader").status == 200
        assert c.write("sys/init", secret_shares=1, secret_threshold=1).status == 400


def test_nothing_else_answers_before_init(new_vault):
    server = new_vault().start()
    calls = [c for c in CALLS if not c[2].sealed_ok]
    with server.new_client("") as c:
        assert wrong(ask(c, calls), (503, SEALED_503)) == []
        assert c.read("sys/health").status == 501
        assert c.read("sys/init").json == {"initialized": False}
        a = c.write("sys/unseal", key="00" * 33)
        assert (a.status, a.errors) == (400, ["Vault is not initialized"])


# ---- one row of the reference each ----------------------------------------------------------------

STATUS = [
    # method, path, body, root's status, text in it
    ("GET", "sys/health", None, 200, "cluster_id"),
    ("GET", "sys/init", None, 200, '"initialized":true'),
    ("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1}, 400,
     "Vault is already initialized"),
    ("GET", "sys/seal-status", None, 200, '"sealed":false'),
    ("GET", "sys/seal-backend-status", None, 200, '"name":"shamir"'),
    ("PUT", "sys/unseal", {}, 400, "'key' must be specified in request body as JSON, or 'reset' set "
                                   "to true"),
    ("PUT", "sys/unseal", {"reset": True}, 400, "vault is unsealed"),
    ("PUT", "sys/unseal", {"key": "zz!"}, None, ""),
    ("GET", "sys/leader", None, 200, '"ha_enabled":false'),
    ("GET", "sys/rekey/init", None, 200, '"started":false'),
    ("DELETE", "sys/rekey/init", None, 204, ""),
    ("PUT", "sys/rekey/update", {"key": "00" * 33, "nonce": "x"}, 400, "no barrier rekey in progress"),
    ("GET", "sys/rekey/backup", None, 400, "no backed-up keys found"),
    ("DELETE", "sys/generate-root/attempt", None, 204, ""),
    ("GET", "sys/generate-root/attempt", None, 200, '"otp_length":28'),
    ("PUT", "sys/generate-root/update", {"key": "00" * 33, "nonce": "x"}, 400,
     "no root generation in progress"),
    ("PUT", "sys/rotate", None, 204, ""),
    ("GET", "sys/rotate/config", None, 200, "max_operations"),
    ("GET", "sys/key-status", None, 200, '"term":'),
    ("GET", "sys/mounts", None, 200, '"cubbyhole/"'),
    ("GET", "sys/mounts/none", None, 400, "No secret engine mount at none/"),
    ("POST", "sys/mounts/kv1", {"type": "kv"}, 400, "path is already in use at kv1/"),
    ("POST", "sys/mounts/kv1/below", {"type": "kv"}, 400, "existing mount at kv1/"),
    ("POST", "sys/mounts/new", {"type": "nothing"}, 400, "plugin not found in the catalog: nothing"),
    ("POST", "sys/mounts/sys/x", {"type": "kv"}, 400, 'cannot mount \\"sys/x/\\"'),
    ("POST", "sys/mounts/cubbyhole", {"type": "kv"}, 400, "cannot mount"),
    ("DELETE", "sys/mounts/none", None, 204, ""),
    ("GET", "sys/mounts/kv1/tune", None, 200, '"default_lease_ttl":2764800'),
    ("GET", "sys/auth", None, 200, '"token/"'),
    ("GET", "sys/auth/none", None, 400, "No auth engine at none/"),
    ("GET", "sys/policies/acl", None, None, '"keys"'),
    ("LIST", "sys/policies/acl", None, 200, '"root"'),
    ("GET", "sys/policies/acl/none", None, 404, '{"errors":[]}'),
    ("DELETE", "sys/policies/acl/root", None, 400, 'cannot delete \\"root\\" policy'),
    ("DELETE", "sys/policies/acl/default", None, 400, "cannot delete default policy"),
    ("POST", "sys/policies/acl/root", {"policy": 'path "a" { capabilities = ["read"] }'}, 400,
     'cannot update \\"root\\" policy'),
    ("POST", "sys/policies/acl/p", {}, 400, "'policy' parameter not supplied or empty"),
    ("POST", "sys/policies/acl/p", {"policy": "path {"}, 400, "failed to parse policy: "),
    ("GET", "sys/policy", None, 200, '"policies":['),
    ("POST", "sys/capabilities-self", {"path": "sys/mounts"}, 200, '"capabilities":["root"]'),
    ("POST", "sys/capabilities-self", {}, 400, "paths must be supplied"),
    ("POST", "sys/capabilities", {"token": "none", "path": "x"}, 400, "invalid token"),
    ("POST", "sys/capabilities-accessor", {"accessor": "none", "path": "x"}, 400,
     "invalid accessor"),
    ("PUT", "sys/leases/lookup", {"lease_id": "none"}, 400, "invalid lease"),
    ("PUT", "sys/leases/renew", {"lease_id": "none"}, 400, "lease not found"),
    ("PUT", "sys/leases/renew", {}, 400, "lease_id must be specified"),
    ("PUT", "sys/leases/revoke", {"lease_id": "none"}, 204, ""),
    ("PUT", "sys/leases/tidy", None, 202, "warnings"),
    ("GET", "sys/audit", None, 200, '"data":{}'),
    ("POST", "sys/audit/x", {"type": "none"}, 400, "none"),
    ("DELETE", "sys/audit/none", None, 204, ""),
    ("POST", "sys/audit-hash/none", {"input": "x"}, 400, 'unknown audit backend \\"none/\\"'),
    ("POST", "sys/wrapping/wrap", {"a": 1}, 400,
     "endpoint requires response wrapping to be used"),
    ("POST", "sys/wrapping/lookup", {"token": "none"}, 400,
     "wrapping token is not valid or does not exist"),
    ("POST", "sys/wrapping/unwrap", {"token": "none"}, 400,
     "wrapping token is not valid or does not exist"),
    ("POST", "sys/tools/random/5", None, 200, "random_bytes"),
    ("POST", "sys/tools/hash", {"input": "YQ=="}, 200,
     "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"),
    ("GET", "sys/internal/ui/resultant-acl", None, 200, '"root":true'),
    ("GET", "sys/internal/ui/mounts/kv1", None, 200, '"path":"kv1/"'),
    ("GET", "sys/config/state/sanitized", None, 200, '"storage"'),
    ("GET", "sys/replication/status", None, 200, '"disabled"'),
    ("GET", "sys/ha-status", None, 200, '"nodes"'),
    ("POST", "sys/step-down", None, 204, ""),
    ("GET", "sys/nothing", None, 404, "1 error occurred:\\n\\t* unsupported path\\n\\n"),
    ("DELETE", "sys/health", None, 405, "1 error occurred:\\n\\t* unsupported operation\\n\\n"),
    ("DELETE", "sys/mounts", None, 405, "unsupported operation"),
    ("POST", "sys/seal-status", {}, 405, "unsupported operation"),
    ("GET", "nowhere/x", None, 404, 'no handler for route \\"nowhere/x\\". route entry not found.'),
    ("GET", "kv1/nothing", None, 404, '{"errors":[]}'),
    ("LIST", "kv1/nothing", None, 404, '{"errors":[]}'),
    ("POST", "kv1/a", {}, 400, "missing data fields"),
    ("GET", "kv2/nothing", None, 404, "Invalid path for a versioned K/V secrets engine"),
    ("GET", "kv2/data/nothing", None, 404, '{"errors":[]}'),
    ("POST", "kv2/data/a", {"x": 1}, 400, "no data provided"),
    ("POST", "transit/decrypt/none", {"ciphertext": "vault:v1:AAAA"}, 400,
     "encryption key not found"),
    ("GET", "database/creds/none", None, 400, "unknown role: none"),
    ("POST", "pki/issue/none", {"common_name": "a"}, 400, "unknown role: none"),
    ("POST", "auth/userpass/login/none", {"password": "x"}, 400, "invalid username or password"),
    ("POST", "auth/userpass/login/none", {}, 400, "missing password"),
    ("POST", "auth/approle/login", {"role_id": "x", "secret_id": "y"}, 400, "invalid role or secret ID"),
    ("POST", "auth/approle/login", {}, 400, "missing role_id"),
    ("POST", "auth/token/lookup", {"token": "none"}, 403, "bad token"),
    ("POST", "auth/token/create/none", {}, 400, "unknown role none"),
    ("POST", "auth/token/lookup-accessor", {"accessor": "none"}, 400, "invalid accessor"),
]


@pytest.mark.parametrize("method, path, body, status, text", STATUS,
                         ids=[f"{m} {p} {i}" for i, (m, p, *_) in enumerate(STATUS)])
def test_status_and_text_as_documented(mounted, root, method, path, body, status, text):
    a = root.call(method, path, body)
    if status is not None:
        assert a.status == status, a
    assert text in a.text, a
    assert a.headers["Cache-Control"] == "no-store"
    assert a.headers["Content-Type"] == "application/json"
    assert a.body == b"" if a.status == 204 else a.body.endswith(b"\n")


def test_every_mount_is_walked():
    walked = {r.base for r in ROUTES}
    assert {f"{m}/" for m in MOUNTS} | {f"auth/{m}/" for m in METHODS} <= walked
    assert set(itertools.chain(ANYONE)) <= walked
