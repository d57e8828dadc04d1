"""Logins in a browser, with a provider that goes wrong in each way. tests/peers has them with a real one."""
import base64
import concurrent.futures
import hashlib
import json
import secrets
import socket
import threading
import time
import urllib.parse

import pytest

from auth_stubs import SigningKey, Stub, b64url
from harness.oidc_login import CALLBACK, login, query_of, return_to
from harness.oidc_provider import part_of

SECRET = "client: s3cret+"
ROLE = dict(allowed_redirect_uris=[CALLBACK, "https://app.example.com/back"], user_claim="sub", oidc_scopes="email,openid", token_policies="p")


class Provider:
    """Its codes work once, and only with the client's secret and the verifier of PKCE."""

    def __init__(self, key):
        self.key, self.url, self.codes, self.wants_header, self.user_info = key, None, {}, True, {}
        self.discovery = {}

    def id_token(self, query, key=None, **claims):
        claims = dict(iss=self.url, sub="ann", aud="vault", iat=int(time.time()), exp=int(time.time()) + 300, nonce=query["nonce"]) | claims
        return (key or self.key).token({name: value for name, value in claims.items() if value is not None})

    def authorize(self, query, **claims):
        code = secrets.token_hex()
        self.codes[code] = query, self.id_token(query, **claims)
        return dict(state=query["state"], code=code)

    def __call__(self, path, _, headers, form=None):
        if path == "/token":
            basic = "Basic " + base64.b64encode(f"vault:{urllib.parse.quote_plus(SECRET)}".encode()).decode()
            if (headers["Authorization"] != basic) if self.wants_header else (form.get("client_secret") != SECRET):
                return 401, {"error": "invalid_client", "error_description": f"{form} {headers}"}
            query, token = self.codes.pop(form["code"], ({}, None))
            sent = b64url(hashlib.sha256(form["code_verifier"].encode()).digest()), form["redirect_uri"]
            if sent != (query.get("code_challenge"), query.get("redirect_uri")):
                return 400, {"error": "invalid_grant"}
            return 200, {"id_token": token, "access_token": "access"}
        return 200, {"/keys": {"keys": [self.key.jwk]}, "/info": self.user_info}.get(path, {
            "issuer": self.url, "jwks_uri": f"{self.url}/keys", "authorization_endpoint": f"{self.url}/authorize?tenant=1",
            "token_endpoint": f"{self.url}/token", "userinfo_endpoint": f"{self.url}/info"} | self.discovery)


class Mount:
    def __init__(self, vault, root, name, provider):
        self.vault, self.root, self.path, self.provider = vault, root, f"auth/{name}", provider
        root.must(root.write(f"sys/{self.path}", type="oidc"))
        self.configure()
        self.role()

    def configure(self, status=204, **fields):
        config = dict(oidc_discovery_url=self.provider.url, oidc_client_id="vault", oidc_client_secret=SECRET, default_role="r")
        self.root.must(self.root.write(f"{self.path}/config", config | fields), status)

    def role(self, **fields):
        self.root.must(self.root.write(f"{self.path}/role/r", ROLE | fields), 204)

    def begin(self, uri=CALLBACK):
        return query_of(self.root.must(self.root.write(f"{self.path}/oidc/auth_url", by="", redirect_uri=uri, client_nonce="n")).data["auth_url"])

    def end(self, returned, status=200, **more):
        with self.vault.new_client("") as c:
            return c.must(c.read(f"{self.path}/oidc/callback", **dict(returned, client_nonce="n") | more), status)

    def login(self, status=200, **claims):
        return self.end(self.provider.authorize(self.begin(), **claims), status)


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return [SigningKey(tmp_path_factory.mktemp("key"), "k") for _ in range(2)]


@pytest.fixture
def mount(vault, root, name, keys):
    provider = Provider(keys[0])
    with Stub(provider) as stub:
        provider.url, provider.requests = stub.url, stub.requests
        yield Mount(vault, root, name, provider)


def test_a_provider_without_an_authorization_endpoint_is_named(root, mount):
    mount.provider.discovery["authorization_endpoint"] = None
    mount.configure()
    response = root.must(root.write(f"{mount.path}/oidc/auth_url", by="", redirect_uri=CALLBACK))
    assert response.data["auth_url"].startswith("?client_id=") and "no authorization_endpoint" in response.text


def test_a_state_serves_one_login_of_its_own_client(vault, root, mount):
    query = mount.begin()
    assert (query["tenant"], query["scope"], query["response_type"]) == ("1", "openid email", "code")
    returned = mount.provider.authorize(query)
    mount.end(returned, 400, client_nonce="other")
    mount.end(returned, 400, state=query["state"][:-8])
    assert "invalid_grant" in mount.end(mount.provider.authorize(mount.begin()), 400, state=query["state"]).text
    mount.configure()
    auth = mount.end(returned).auth
    assert auth["policies"] == ["default", "p"]
    root.must(root.write("auth/token/renew-self", by=auth["client_token"]))
    for again in returned, mount.provider.authorize(query):
        assert "OAuth state" in mount.end(again, 400).text
    assert "s3cret" not in root.read(f"{mount.path}/config").text + vault.log


def test_only_a_listed_redirect_begins_a_login_and_that_costs_the_provider_nothing(mount):
    assert mount.begin("http://localhost:1/oidc/callback") and mount.begin("https://app.example.com/back")
    mount.provider.requests.clear()
    for uri in ("http://localhost:8250@evil.example/oidc/callback", "http://localhost.evil.example/oidc/callback", CALLBACK + "/x",
                "https://app.example.com:444/back", CALLBACK + "\n"):
        assert mount.begin(uri) == {}
    returned = mount.provider.authorize(mount.begin())
    assert mount.provider.requests == []
    mount.role(allowed_redirect_uris="https://app.example.com/back")
    mount.end(returned, 400)


def test_an_id_token_has_to_be_for_this_login(mount, keys):
    for claims in (dict(key=keys[1]), dict(iss="other"), dict(aud="other"), dict(aud=None), dict(aud=["vault", "other"]), dict(azp="other"),
                   dict(nonce=None), dict(nonce=mount.begin()["nonce"]), dict(exp=None), dict(exp=1000), dict(sub=None)):
        mount.login(400, **claims)
    mount.configure(bound_issuer="localhost")  # GitLab's instructions have it, and it is for logins with a token.
    mount.login(aud=["vault", "other"], azp="vault", exp=time.time() + 99.5)
    mount.role(max_age=60)
    for auth_time, status in (None, 400), (int(time.time()) - 1000, 400), (time.time(), 200):
        mount.login(status, auth_time=auth_time)


def test_case_matters_in_a_redirect_except_in_its_host(mount):
    mount.role(allowed_redirect_uris=["https://VAULT01.example.com/Back", "http://LocalHost:1/a", "https://Ann@example.com/"])
    assert mount.begin("https://vault01.example.com/Back") and mount.begin("http://localhost:2/a")
    assert mount.begin("https://vault01.example.com/back") == mount.begin("https://ann@example.com/") == {}


def test_the_access_token_has_to_match_at_hash(mount):
    for token, status in (b"access", 200), (b"other", 400):
        mount.login(status, at_hash=b64url(hashlib.sha256(token).digest()[:16]))


def map_groups(mount, *names):
    """Gives each external group a policy of its name."""
    c = mount.root
    accessor = c.read(f"sys/{mount.path}").data["accessor"]
    for name in names:
        group = c.must(c.write("identity/group", type="external", policies=name)).data["id"]
        c.must(c.write("identity/group-alias", name=name, mount_accessor=accessor, canonical_id=group))
    mount.role(groups_claim="groups")


def test_a_token_may_have_ten_thousand_groups(mount):
    groups = [f"{n:035}" for n in range(10000)]  # With the blank after its comma, each is as long as a UUID.
    map_groups(mount, groups[-1])
    assert mount.login(groups=groups).auth["identity_policies"] == groups[-1:]
    assert "longer than" in mount.login(400, groups=groups + groups[:500]).text


def test_groups_come_from_entra_id(root, mount):
    def graph(path, query, headers, body):
        assert (headers["Authorization"], body) == ("Bearer access", {"securityEnabledOnly": False})
        return second if query else (200, {"value": ["a"], "@odata.nextLink": f"{stub.url}{path}?page=2"})

    map_groups(mount, "a", "b", "listed")
    overage = dict(_claim_names={"groups": "src1"})
    with Stub(graph) as stub:
        settings = dict(provider="azure", api_url=stub.url)
        mount.configure(provider_config=settings)
        assert mount.login(groups=["listed"]).auth["identity_policies"] == ["listed"] and not stub.requests
        for second in [(429, {"error": {"message": "Too many"}}), (200, {}), (200, b""), (200, {"value": [1]}), (200, {"value": ["b"] * 11000}),
                       (200, {"value": [], "@odata.nextLink": f"{mount.provider.url}/page"})]:
            mount.login(502, **overage)
        assert "status 429: Too many" in mount.vault.log and "/page" not in mount.provider.requests
        second = 200, {"value": ["b"]}
        assert mount.login(**overage).auth["identity_policies"] == ["a", "b"]
        mount.configure(provider_config=settings | dict(fetch_groups=True))
        assert mount.login(groups=["listed"]).auth["identity_policies"] == ["a", "b"]
        assert stub.requests[-2] == "/v1.0/me/getMemberObjects"
        mount.role(role_type="jwt", bound_audiences="vault", bound_claims={"groups": "b"})
        for oid, access, status in ("id", "", 400), (None, "access", 400), ("id", "access", 200):
            jwt = mount.provider.id_token(dict(nonce=None), oid=oid)
            root.must(root.write(f"{mount.path}/login", jwt=jwt, distributed_claim_access_token=access), status)
        assert stub.requests[-2] == "/v1.0/users/id/getMemberObjects"


def test_groups_and_schemas_come_from_google(root, mount, keys, tmp_path):
    def google(path, query, headers, form=None):
        if form:
            signed, signature = form["assertion"].rsplit(".", 1)
            assert b64url(keys[1]._openssl("dgst", "-sha256", "-sign", keys[1].path, text=signed.encode())) == signature
            assert part_of(signed).items() >= dict(iss="vault@example.com", sub="admin@example.com", aud=stub.url + path).items()
            assert form["grant_type"] == "urn:ietf:params:oauth:grant-type:jwt-bearer"
            return 200, {"access_token": "google"}
        assert headers["Authorization"] == "Bearer google"
        if path == "/admin/directory/v1/users/ann":
            return 200, {"customSchemas": {query["customFieldMask"][0]: {"team": "ops"}, "sub": "bo"}}
        assert (path, query["domain"]) == ("/admin/directory/v1/groups", ["example.com"])
        if query["userKey"][0] not in parents:
            return 403, {"error": {"message": "Not Authorized"}}
        page = int(query.get("pageToken", "0")[0])
        rest = parents[query["userKey"][0]][page:]
        return 200, ({"groups": [{"email": rest[0]}], "nextPageToken": str(page + 1)} if rest else {})

    parents = {"ann": ["a", "b+c"], "a": ["b+c"], "b+c": ["d"], "d": ["a", "e"], "e": []}
    map_groups(mount, "a", "b+c", "d", "e")
    with Stub(google) as stub:
        account = json.dumps(dict(client_email="vault@example.com", private_key=keys[1].path.read_text(), token_uri=f"{stub.url}/token"))
        settings = dict(provider="gsuite", api_url=stub.url, gsuite_service_account="\ufeff" + account, gsuite_admin_impersonate="admin@example.com",
                        fetch_groups=True, domain="example.com")
        for wrong in dict(gsuite_service_account=""), dict(impersonate_principal="a"), dict(groups_recurse_max_depth=-1), dict(fetch_groups="yes"):
            mount.configure(400, provider_config=settings | wrong)
        for depth, count in (0, 2), (1, 3), (9, 4):
            mount.configure(provider_config=settings | dict(groups_recurse_max_depth=depth))
            assert mount.login().auth["identity_policies"] == ["a", "b+c", "d", "e"][:count]
        assert "PRIVATE" not in root.read(f"{mount.path}/config").text
        assert mount.login(sub="e").auth["policies"] == ["default", "p"]
        del parents["e"]
        mount.login(502)
        mount.configure(provider_config=settings | dict(gsuite_service_account=str(tmp_path / "key"), fetch_user_info=True, user_custom_schemas="Job"))
        mount.role(claim_mappings={"/Job/team": "team"}, bound_subject="ann")
        mount.login(502)
        (tmp_path / "key").write_text("\ufeff" + account)
        assert mount.login().auth["metadata"]["team"] == "ops"


def test_the_user_info_counts_only_for_its_own_subject(mount):
    mount.role(bound_claims={"team": "ops"})
    for mount.provider.user_info, status in ({}, 400), (dict(sub="bo", team="ops"), 400), (dict(sub="ann", team="ops"), 200):
        mount.login(status)


def test_the_secret_goes_where_the_provider_wants_it_and_is_in_no_error(vault, mount):
    mount.provider.wants_header = False
    mount.configure(oidc_client_secret=SECRET + "\r\n")
    mount.login()
    mount.configure(oidc_client_secret="wrong-s3cret")
    error = mount.login(400).text
    assert "invalid_client" in error and "s3cret" not in error + vault.log
    for fields in dict(oidc_client_id=""), dict(oidc_client_secret=""), dict(oidc_response_types="id_token"), dict(provider_config={"provider": "gsuite"}):
        mount.configure(400, **fields)


def test_keys_that_come_after_a_new_configuration_are_not_used(mount, keys):
    def slowly(path, *more):
        if path == "/keys" and held.is_set():
            asked.set()
            released.wait()
        return old(path, *more)

    old, held, asked, released = Provider(keys[1]), threading.Event(), threading.Event(), threading.Event()
    with Stub(slowly) as stub, mount.vault.new_client("") as c, concurrent.futures.ThreadPoolExecutor(1) as pool:
        old.url = stub.url
        mount.configure(oidc_discovery_url=old.url)
        held.set()
        begun = pool.submit(c.write, f"{mount.path}/oidc/auth_url", redirect_uri=CALLBACK)
        assert asked.wait(60)
        mount.configure()
        released.set()
        begun.result()
        mount.login()
        assert "/token" not in stub.requests


def test_a_form_of_somebody_else_does_not_become_the_login(root, mount):
    mount.configure(oidc_response_mode="form_post")
    query = mount.begin()
    root.must(root.write(f"{mount.path}/oidc/callback", mount.provider.authorize(query, sub="other"), by=""))
    own = mount.provider.authorize(query)
    root.must(root.write(f"{mount.path}/oidc/callback", own, by=""), 400)
    mount.end(own, 400)


def test_logins_that_conflict_exchange_their_codes_once(root, mount):
    mount.role(groups_claim="groups")
    group = root.write("identity/group", type="external", policies="staff").data["id"]
    root.must(root.write("identity/group-alias", name="staff", canonical_id=group, mount_accessor=root.read(f"sys/{mount.path}").data["accessor"]))
    returns = [mount.provider.authorize(mount.begin(), sub=f"user{n}", groups=["staff"]) for n in range(12)]
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        assert all(response.auth["identity_policies"] == ["staff"] for response in pool.map(mount.end, returns))
    assert mount.provider.requests.count("/token") == 12


@pytest.mark.parametrize("settings", [{}, dict(oidc_response_mode="form_post"), dict(oidc_response_mode="form_post", oidc_response_types="id_token")],
                         ids=["query", "form", "implicit"])
def test_the_command_waits_for_its_own_callback(vault, name, mount, settings):
    def browser(query):
        uri = query["redirect_uri"]
        with socket.create_connection(("localhost", urllib.parse.urlsplit(uri).port)):
            assert return_to(uri, dict(state="other", error="access_denied")) == 404
            returned = mount.provider.authorize(query) if "code_challenge" in query else dict(state=query["state"], id_token=mount.provider.id_token(query))
            assert return_to(uri, returned, post="response_mode" in query) == 200

    mount.configure(**settings)
    assert login(vault.binary, vault, name, browser)["policies"] == ["default", "p"]


def test_the_command_says_why_a_login_has_failed(vault, name, mount):
    def error(**returned):
        return login(vault.binary, vault, name, lambda query: return_to(query["redirect_uri"], dict(returned, state=query["state"])))

    assert "access_denied: not ?[2Jyou" in error(error="access_denied", error_description="not \x1b[2Jyou")
    said = error(code="made-up")
    assert "invalid_grant" in said and "made-up" not in said
