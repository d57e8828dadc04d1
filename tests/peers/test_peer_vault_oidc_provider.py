"""Identity tokens and the OpenID Connect provider beside HashiCorp's Vault: the same requests to both, each as the other's verifier,
and the import. test_peer_vault_fields.py compares the fields of their settings."""
import json
import re

import pytest

from compare import Comparison
from harness.oidc_login import CALLBACK, login, return_to
from harness.oidc_provider import OIDC, PKCE, REDIRECT, VERIFIER, Provider, part_of
from harness.vault import VaultServer, b64
from originals import OriginalVault, release
from test_peer_vault_import_access import import_into

pytestmark = pytest.mark.slow

HEADERS = ("Content-Type", "Cache-Control", "Pragma", "WWW-Authenticate")
RANDOM = {"request_id", "code", "access_token", "at_hash", "c_hash", "kid", "x", "y", "iat", "exp", "auth_time", "client_secret"}
AUTHORIZATIONS = [{}, {"method": "POST"}, {"state": None, "nonce": None}, {"client_id": None}, {"client_id": "x"}, {"redirect_uri": None},
                  {"redirect_uri": REDIRECT + "/"}, {"redirect_uri": "http://127.0.0.1:1/cb"}, {"redirect_uri": "http://localhost/cb"},
                  {"path": f"{OIDC}/provider/none"}, {"path": f"{OIDC}/provider/public"}, {"request": "x"}, {"request_uri": "x"},
                  {"scope": None}, {"scope": "app"}, {"scope": "x  openid"}, {"response_type": None}, {"response_type": "token"},
                  {"by": ""}, {"code_challenge": ""}, {"code_challenge": VERIFIER}, {**PKCE, "code_challenge_method": "x"},
                  {"max_age": 0}, {"max_age": ""}, {"max_age": 3600}, {"prompt": "login"}]
EXCHANGES = [{}, {"client_id": None}, {"client_id": "x"}, {"client_secret": None}, {"basic": ("x", "y")}, {"grant_type": None},
             {"grant_type": "password"}, {"redirect_uri": None}, {"redirect_uri": "http://127.0.0.1/cb"}, {"code_verifier": VERIFIER},
             *({"path": f"{OIDC}/provider/{name}"} for name in ("none", "public", "default"))]
TEMPLATES = ["", '{"a": {{identity.entity.name}}, "b": {{ identity.entity.metadata }}, "c": {{identity.entity.metadata.none}}}',
             '{"a": {{identity.entity.aliases.$accessor.name}}, "b": {{identity.entity.aliases.$accessor.custom_metadata}} }',
             '{"a": {{identity.entity.aliases.none.metadata}}, "b": {{identity.entity.aliases.none.id}} }', '{"a": 1, "a": [null]}',
             b64('{"a": {{identity.entity.groups.ids}}}'), '{"sub": 1}', '{"c_hash": 1}', '{"a": {{time.then}}}', "[]", "{",
             '{"a": {{identity.groups.names.app.id}}}', '{"a": "{{identity.entity.id}}"}', '{"a": {"b": 1}}', "{{identity.entity.metadata}}"]


def plain(value):
    if isinstance(value, dict):
        return {k: "RANDOM" if k in RANDOM else [part_of(v, 0)["alg"], plain(part_of(v))] if k in ("token", "id_token") else plain(v)
                for k, v in value.items() if k != "warnings"}
    return [plain(v) for v in value] if isinstance(value, list) else value


def transcript(server):
    """What the server responds, by case, without what is random."""
    c, p, public = server.client, Provider(server, "app"), Provider(server, "public", client_type="public")
    words = {server.url: "URL", p.entity: "ENTITY", public.entity: "ENTITY", p.client_id: "CLIENT", public.client_id: "PUBLIC",
             p.group: "GROUP", p.team: "TEAM"}
    cases = {}

    def note(case, response):
        body = {"errors": True} if "errors" in (response.json or {}) else plain(response.json)
        text = json.dumps({"status": response.status, "body": body, **{h: response.headers[h] for h in HEADERS if response.body}})
        cases[case] = json.loads(re.sub("|".join(map(re.escape, words)), lambda m: words[m[0]], text))

    for path in ("config", "key/default", "assignment/allow_all", "provider/default", "provider/app", "client/app", "client/public", "role/app",
                 "token/none", "token/app", ".well-known/openid-configuration", "provider/app/.well-known/openid-configuration",
                 "provider/app/.well-known/keys", "provider/default/.well-known/keys", "provider/none/.well-known/keys"):
        note(f"read {path}", c.read(f"{OIDC}/{path}"))
    for kind in "key", "role", "scope", "assignment", "client", "provider":
        listed = c.list(f"{OIDC}/{kind}").data
        cases[f"list {kind}"] = [sorted(listed["keys"]), {name: sorted(info) for name, info in listed.get("key_info", {}).items()}]
    note("list by client", c.list(f"{OIDC}/provider", allowed_client_id="x"))
    for path in "key/default", "key/app", "key/none", "assignment/allow_all", "assignment/app", "scope/app", "provider/default", "client/none":
        note(f"delete {path}", c.delete(f"{OIDC}/{path}"))

    for fields in AUTHORIZATIONS:
        note(f"authorize {fields}", p.authorize(**fields))
    note("authorize root", p.authorize(by=server.root_token))
    note("authorize stranger", p.authorize(by=public.token))
    note("authorize public", public.authorize())
    for fields in EXCHANGES:
        code = p.code(max_age=3600)
        note(f"token {fields}", p.exchange(code, **fields))
        note(f"token again after {fields}", p.exchange(code, basic=(p.client_id, p.secret)))
    for verifier in None, "x", VERIFIER:
        note(f"token with verifier {verifier}", public.exchange(public.code(**PKCE, scope="openid", nonce=None), code_verifier=verifier))
    note("token without code", p.exchange(None))

    access, token = p.tokens()["access_token"], p.identity_token()
    for case, response in {"get": p.userinfo(access), "post": p.userinfo(access, "POST"), "wrong": p.userinfo("x"),
                           "elsewhere": public.userinfo(access), "header": c.read(f"{p.path}/userinfo", by=access),
                           "none": c.read(f"{p.path}/userinfo", by=""), "user": p.userinfo(p.token)}.items():
        note(f"userinfo {case}", response)
    note("access token at lookup-self", c.read("auth/token/lookup-self", by=access))
    for case, fields in {"good": {}, "audience": {"client_id": "x"}, "malformed": {"token": "x"}}.items():
        note(f"introspect {case}", c.write(f"{OIDC}/introspect", {"token": token, **fields}))

    for template in TEMPLATES:
        written = c.write(f"{OIDC}/role/app", template=template.replace("$accessor", p.accessor))
        note(f"template {template}", c.read(f"{OIDC}/token/app", by=p.token) if written.status == 204 else written)
    for step, (path, fields) in {"groupless": (f"identity/group/id/{p.team}", {"member_entity_ids": []}),
                                 "disabled": (f"identity/entity/id/{p.entity}", {"disabled": True})}.items():
        p.put(f"identity/group/id/{p.team}", member_entity_ids=p.entity)
        code = p.code()
        p.put(path, fields)
        p.put(f"{OIDC}/role/app", template='{"a": {{identity.entity.groups.names}} }')
        for case, response in {"token": p.exchange(code), "userinfo": p.userinfo(access), "identity token": c.read(f"{OIDC}/token/app", by=p.token),
                               "introspect": c.write(f"{OIDC}/introspect", token=token)}.items():
            note(f"{case} when {step}", response)
    return cases


@pytest.fixture
def servers():
    with OriginalVault() as theirs, VaultServer() as ours:
        yield ours, theirs.start().init_and_unseal()


def test_both_respond_alike(servers):
    servers[0].start().init_and_unseal()
    comparison = Comparison("vault as an OIDC provider", release(servers[1].binary, "version"))
    ours, theirs = map(transcript, servers)
    for case in theirs:
        comparison.add(case, ours[case], theirs[case])
    comparison.check()


def test_the_original_logs_in_with_our_provider_and_our_identity_tokens(servers):
    ours, theirs = servers
    p, c = Provider(ours.start().init_and_unseal(), "app", "RS256", redirect_uris=CALLBACK), theirs.client
    p.put(f"{OIDC}/config", issuer=ours.url)
    for kind in "oidc", "jwt":
        c.must(c.write(f"sys/auth/{kind}", type=kind))
    role = dict(user_claim="sub", bound_claims={"groups": "app"}, claim_mappings={"email": "email"})
    c.must(c.write("auth/oidc/config", oidc_discovery_url=p.issuer, oidc_client_id=p.client_id, oidc_client_secret=p.secret, default_role="r"))
    c.must(c.write("auth/oidc/role/r", role, allowed_redirect_uris=CALLBACK, oidc_scopes="app", max_age=3600))
    c.must(c.write("auth/jwt/config", oidc_discovery_url=f"{ours.url}/v1/{OIDC}"))
    c.must(c.write("auth/jwt/role/r", role, role_type="jwt", bound_audiences="app"))
    for auth in (login(theirs.binary, theirs, "oidc", lambda query: return_to(query["redirect_uri"], p.authorize(**query).json)),
                 c.must(c.write("auth/jwt/login", role="r", jwt=p.identity_token(), by="")).auth):
        assert auth["metadata"] == {"email": "ann@example.com", "role": "r"}, auth


def settings(c):
    found = {path: sorted(c.read(f"{OIDC}/{path}").json["keys"], key=lambda key: key["kid"])
             for path in (".well-known/keys", "provider/default/.well-known/keys")}
    for kind in "key", "role", "scope", "assignment", "client", "provider":
        found |= {f"{kind}/{name}": c.read(f"{OIDC}/{kind}/{name}").data for name in c.list(f"{OIDC}/{kind}").data["keys"]}
    return {**found, "config": c.read(f"{OIDC}/config").data}


def test_the_import_keeps_keys_tokens_and_secrets(servers):
    ours, theirs = servers
    providers = [Provider(theirs, name.lower(), name) for name in ("RS256", "ES256", "ES384", "ES512", "EdDSA")]
    Provider(theirs, "public", client_type="public").put(f"{OIDC}/config", issuer="https://vault.example")
    providers[1].put(f"{OIDC}/key/es256/rotate")
    tokens = {p: [p.identity_token()] for p in providers}
    providers[2].put(f"{OIDC}/key/es384/rotate")
    providers[3].put(f"{OIDC}/key/es512", algorithm="EdDSA")
    for p in providers:
        tokens[p].append(p.identity_token())
    expected = settings(theirs.client)
    import_into(ours, theirs)
    assert settings(ours.client) == expected

    for p in providers:
        p.server = ours
        tokens[p].append(p.identity_token())
        assert part_of(tokens[p][-1], 0)["kid"] == part_of(tokens[p][-2], 0)["kid"]
        p.put(f"{OIDC}/key/{p.name}/rotate")
        tokens[p].append(p.identity_token())
        assert [p.introspect(token) for token in tokens[p]] == [{"active": True}] * 4
        assert p.userinfo(p.tokens()["access_token"]).json["email"] == "ann@example.com"
    # The original knows the next pairs too, so it verifies what they sign here.
    theirs.start().unseal()
    assert all(theirs.client.write(f"{OIDC}/introspect", token=token).json["active"] for p in providers for token in tokens[p])


def test_a_default_provider_that_is_left_out_allows_no_client(servers):
    ours, theirs = servers
    c = theirs.client
    c.must(c.write(f"{OIDC}/scope/all", template="{{identity.entity.metadata}}"))
    c.must(c.write(f"{OIDC}/provider/default", scopes_supported="all", allowed_client_ids="one"))
    report = import_into(ours, theirs, "-accept-omissions")
    assert "oidc/scope/all" in report and "oidc/provider/default" in report
    assert ours.client.read(f"{OIDC}/provider/default").data["allowed_client_ids"] == []
