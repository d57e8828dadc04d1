"""Each flow of the web UI, in Chromium and by keyboard. Its guide is docs/guides/vault.md."""
import json
import subprocess
import urllib.parse

import pytest

from auth_stubs import SigningKey, Stub
from harness.browser import Browser, Tab, needs_chromium
from harness import oidc_provider
from harness.postgres import Postgres, binaries
from harness.slapd import Slapd, password_of
from harness.vault import VaultServer, b64
from harness.vault_raft import by_role
from harness.wait import until
from test_auth_oidc import Mount, Provider
from test_mfa import code

pytestmark = [needs_chromium, pytest.mark.slow]

MARKUP = "<img src=x onerror=alert(1)>\"'&amp;"
TEAM = """
path "secret/data/team/*" { capabilities = ["read", "create", "update"] }
path "secret/metadata/team/*" { capabilities = ["list"] }
path "secret/metadata/team/closed/" { capabilities = ["deny"] }
"""


@pytest.fixture(scope="module")
def browser():
    with Browser() as started:
        yield started


@pytest.fixture(scope="module")
def vault():
    with VaultServer(settings="ui = true") as server:
        server.start().init_and_unseal().mount("secret", "kv-v2", description=MARKUP)
        server.policy("team", TEAM)
        yield server


class Ui(Tab):
    def visit(self, server, path):
        self.server = server
        return self.open(f"{server.url}/ui/vault/{path}")

    def enter(self, server, path, token=None):
        """A link leads through the login to its page."""
        self.visit(server, path).choose("Method", "token").type("Token", token or server.root_token).key("Enter")
        return self.shows("Sign out")

    def value(self, name):
        """Of a row with buttons, once it is shown."""
        return self.until(name, lambda: self.js(
            f"[...document.querySelectorAll('dt')].find(dt => dt.textContent === {json.dumps(name)})?.parentNode.querySelector('pre').textContent"))

    def hold(self, pattern):
        """Requests whose method and address match wait for release()."""
        self.js("""{const send = fetch, released = new Promise(resolve => window.release = resolve);
            window.fetch = async (url, options) => {
                if (new RegExp(%s).test(`${options.method} ${url}`)) window.held = true, await released;
                return send(url, options);
            }; null}""" % json.dumps(pattern))
        return self

    def release(self, meanwhile=lambda: None):
        self.until("request", lambda: self.js("window.held"))
        meanwhile()
        self.js("release()")
        return self

    @property
    def token(self):
        return self.js("JSON.parse(localStorage['vault-session'] ?? '{}').token")


@pytest.fixture
def ui(browser):
    with Ui(browser) as tab:
        yield tab


def put(root, path, **data):
    root.must(root.write(f"secret/data/{path}", data=data))


def test_a_secret_is_created_edited_compared_and_restored(vault, root, ui):
    ui.enter(vault, "secrets").shows(MARKUP).check("engines").press("secret/").press("Create secret")
    ui.type("Path", "shop/database").type("Key", "password").type("Value", "first").press("Add a key")
    ui.type("Key", "password", 1).type("Value", "shop", 1).press("Save").shows("is there twice").check("kv-create")
    ui.type("Key", "user", 1).press("Save").shows("Path in the API")
    assert "first" not in ui.js("document.body.innerHTML") and ui.address == "/ui/vault/secrets/secret/kv/shop%2Fdatabase/details"
    assert ui.press("Show password").check("kv-secret").value("password") == "first"

    mask = "getComputedStyle(document.querySelector('textarea')).webkitTextSecurity"
    assert ui.press("Edit").shows("Edit database", "Show values").js(mask) == "disc" and ui.press("Show values").js(mask) == "none"
    ui.type("Value", "second").press("Save").press("Compare").shows("changed", "same")
    ui.press("Show password of version 1").press("Show password of version 2").shows("first", "second").check("kv-compare")
    ui.press("Versions").shows("newest").check("kv-versions").confirm("Restore version 1").shows("Version 1 is restored", "Path in the API")
    stored = root.read("secret/data/shop/database").data
    assert (stored["data"], stored["metadata"]["version"]) == ({"password": "first", "user": "shop"}, 3)

    ui.press("Delete").shows("until it is undeleted").check("dialog").key("Enter")  # The focus is on "Cancel".
    assert root.read("secret/data/shop/database").status == 200
    ui.confirm("Delete").shows("Version 3 is deleted. “").press("Versions").press("Undelete version 3").shows("readable again")
    ui.confirm("Destroy version 2").shows("Version 2 is destroyed")
    assert [v["destroyed"] or v["deletion_time"] for v in root.read("secret/metadata/shop/database").data["versions"].values()] == ["", True, ""]
    ui.confirm("Delete all versions").shows("There is no secret here yet")


@pytest.mark.parametrize("kind", ["kv", "kv-v2"])
def test_what_is_stored_stays_text_and_an_edit_changes_nothing_else(vault, root, ui, kind):
    mount = vault.mount(f"odd/{kind}", kind)
    path, wrap = (f"{mount}/data", lambda text: f'{{"data":{text}}}') if kind == "kv-v2" else (mount, str)
    names = [MARKUP, "100% #?+é"]
    texts = {MARKUP: MARKUP, "__proto__": "\nline\r\nends\r", "z": "old"}
    exact = '{"n":12345678901234567890,"f":1.10}'
    for name, text in zip(names, (json.dumps(texts), exact)):
        root.must(root.raw("POST", f"/v1/{path}/./{urllib.parse.quote(name)}", wrap(text).encode()))

    ui.enter(vault, "secrets").press(f"{mount}/").press("./").press(MARKUP).press(f"Show {MARKUP}")
    assert ui.value(MARKUP) == MARKUP and ui.js("document.querySelector('main img')") is None
    ui.press("Edit").type("Value", "new", 2).press("Save").shows("The secret is saved", "Details")
    stored = root.read(f"{path}/./{MARKUP}").data
    assert stored.get("data", stored) == texts | {"z": "new"}
    ui.press(".").press(names[1]).press("Edit").press("Edit as keys and values").shows("Not all values are strings")
    ui.press("Save").shows("Details")
    assert exact in root.read(f"{path}/./{names[1]}").text


@pytest.mark.parametrize("kind", ["kv", "kv-v2"])
def test_nobodys_change_is_overwritten(vault, root, ui, kind):
    mount = vault.mount(f"race-{kind}", kind)
    path, body = (f"{mount}/data/a", lambda v: {"data": {"k": v}}) if kind == "kv-v2" else (f"{mount}/a", lambda v: {"k": v})
    root.must(root.write(path, body("1")))
    ui.enter(vault, f"secrets/{mount}").press("Create secret").type("Path", "a").type("Key", "k").press("Save").shows("exists already")
    ui.press("Cancel")
    assert "not saved" in ui.questions[0] and "New secret" in ui.text
    ui.accepts_questions = True
    ui.press("Cancel").press("a").press("Edit").type("Value", "mine")
    root.must(root.write(path, body("theirs")))
    ui.press("Save").shows("Somebody has changed")
    assert "theirs" in root.read(path).text


def test_only_the_version_on_the_screen_is_deleted(vault, root, ui):
    put(root, "moving", k="seen")
    ui.enter(vault, "secrets/secret/kv/moving/details").hold("DELETE|POST").confirm("Delete")
    ui.release(lambda: put(root, "moving", k="new")).shows("Version 1 is deleted")
    assert [root.read("secret/data/moving", version=n).status for n in (1, 2)] == [404, 200]


def test_a_policy_may_allow_only_the_newest_version(vault, root, ui):
    put(root, "newest", k="v")
    vault.policy("newest", 'path "secret/data/*" { capabilities = ["read", "delete"] denied_parameters = {"version" = []} }')
    ui.enter(vault, "secrets/secret/kv/newest/details", vault.token("newest")["client_token"]).confirm("Delete").shows("Version 1 is deleted. “")


def test_a_question_ends_with_its_page(vault, root, ui):
    put(root, "asked/a", k="v")
    ui.enter(vault, "secrets/secret/kv/list/asked/").press("a").press("Delete").shows("until it is undeleted").js("history.back()")
    assert "until it is undeleted" not in ui.shows("Create secret").text


def test_a_slow_action_does_not_take_away_what_is_typed_elsewhere(vault, ui):
    ui.enter(vault, f"policy/acl/{vault.policy('slow', TEAM)}").hold("DELETE").confirm("Delete")
    ui.press("Policies").press("Create policy").type("Name", "typed").release().shows("The policy is deleted")
    assert ui.js("document.querySelector('input')?.value") == "typed"


def test_the_links_of_hashicorps_ui_lead_to_the_secret(vault, root, ui):
    for text in "12":
        put(root, "linked/a", k=text)
    ui.enter(vault, "auth?redirect_to=/vault/secrets/secret/kv/linked%252Fa")
    reached = [ui.shows("Details").address]
    links = {"kv/linked%2Fa/metadata": "details", "kv/linked%2Fa/paths": "details", "edit/linked/a": "details/edit",
             "show/linked/a?version=1": "details?version=1", "kv/linked%2Fa?version=1": "details?version=1"}
    reached += [ui.visit(vault, f"secrets/secret/{link}").shows("Sign out").address for link in [*links, "kv/linked%2F/directory"]]
    assert [address.removeprefix("/ui/vault/secrets/secret/kv/") for address in reached] == [
        f"linked%2Fa/{page}" for page in ["details", *links.values()]] + ["list/linked/"]


def test_a_link_to_logout_asks_first(vault, ui):
    ui.enter(vault, "secrets").visit(vault, "logout").shows("Sign out").visit(vault, "secrets").shows("Secrets engines")
    assert ui.visit(vault, "logout").shows("Sign out").press("Sign out").shows("Method").address == "/ui/vault/auth"


def test_a_long_list_comes_page_by_page(vault, root, ui):
    for i in range(120):
        put(root, f"many/k{i:03}", v="1")
    ui.enter(vault, "secrets/secret/kv/list/many/").shows("1 to 50").press("Next").shows("51 to 100").press("k077").shows("Details")
    ui.js("history.back()")
    ui.shows("51 to 100").press("Next").shows("101 to 120").press("Previous").shows("k050")
    ui.type("Name begins with", "k10").key("Enter").shows("1 to 10", "k100").check("kv-list")
    ui.type("Name begins with", "k110").key("Enter").shows("1 to 1", "k110")
    lists = [name for name in ui.js("performance.getEntriesByType('resource').map(e => e.name)") if "list=true" in name]
    assert lists and all("limit=51" in name for name in lists)


def test_a_team_finds_its_secrets_and_learns_why_others_are_closed(vault, root, ui):
    for path in "team/web/DB-main", "team/web/other", "team/closed/db", "else/db":
        put(root, path, v="1")
    ui.enter(vault, "secrets/secret/kv/list", vault.token("team")["client_token"]).shows("What your policies give you", "team/").check("kv-team")
    ui.type("Search all below", "db").key("Enter").shows("Found 1 secret.", "team/web/DB-main", "may not list 2 directories").check("kv-search")
    assert "Delete" not in ui.press("team/web/DB-main").shows("Edit").text
    ui.visit(vault, "secrets/secret/kv/team%2Fweb%2Fother/metadata/versions").shows("You may not read", 'of policy "team"')
    ui.press("Policies").type("Path", "secret/team/closed").choose("Capability", "list").press("Explain")
    ui.shows('policy "team" says deny', "secret/data/team/*").check("explain")


def test_a_policy_is_written_changed_and_deleted(vault, root, ui):
    ui.enter(vault, "policies/acl").press("Create policy").type("Name", "Team").type("Rules", 'path "a" {').press("Save").shows("exists already")
    ui.type("Name", "New").press("Save").shows("line 1").check("policy-edit").type("Rules", f"# {MARKUP}\n{TEAM}").press("Save").shows(MARKUP)
    ui.press("Edit").type("Rules", TEAM).press("Save").shows("Delete").check("policy")
    assert ui.js("['pre', 'pre .risky'].map(part => document.querySelector(part).textContent)") == [TEAM, '"deny"']
    assert root.read("sys/policies/acl/new").data["policy"] == TEAM
    ui.confirm("Delete").shows("The policy is deleted")
    assert root.read("sys/policies/acl/new").status == 404


def test_a_certificate_is_issued_and_revoked(vault, root, ui, tmp_path):
    vault.mount("pki", "pki")
    root.must(root.write("pki/root/generate/internal", common_name="Example CA", key_type="ec", ttl="720h"))
    root.must(root.write("pki/roles/web", allowed_domains="example.com", allow_subdomains=True, key_type="ec", ttl="1h"))
    ui.enter(vault, "secrets/pki").press("web").type("Common name", "a.example.org").key("Enter").shows("not allowed by this role")
    ui.type("Common name", "a.example.com").type("IP addresses", "10.0.0.1,fd00::1").key("Enter").shows("Save the private key").check("pki-issued")
    ui.press("Show private key")
    public = [subprocess.check_output(["openssl", *words], input=ui.value(name), text=True)
              for name, words in (("Private key", ["pkey", "-pubout"]), ("Certificate", ["x509", "-pubkey", "-noout"]))]
    assert public[0] == public[1]
    ui.press("pki").press("Certificates").shows("a.example.com", "Example CA", "valid").check("pki-certificates")
    assert ui.text.index("a.example.com") < ui.text.index("Example CA")
    serial = ui.js("document.querySelector('td code').title")
    ui.press("a.example.com").shows("10.0.0.1, fd00:0:0:0:0:0:0:1", "Example CA").confirm("Revoke").shows("Revoked")
    assert root.list("pki/certs/revoked").data["keys"] == [serial]


def test_certificates_are_found_by_name_or_among_many_by_serial_number(vault, root, ui):
    vault.mount("serials", "pki")
    root.must(root.write("serials/root/generate/internal", common_name="ca", key_type="ec", ttl="2h"))
    root.must(root.write("serials/roles/r", allow_any_name=True, key_type="ec", ttl="1h"))
    serials = [root.write("serials/issue/r", common_name=f"host{i}", ttl=3000 - 200 * i).data["serial_number"] for i in range(10)]
    ui.enter(vault, "secrets/serials/pki/certificates").shows("host0")
    assert ui.js("[...document.querySelectorAll('td a')].map(a => a.text)") == [f"host{i}" for i in range(9, -1, -1)] + ["ca"]
    ui.type("Name begins with", "HOST3").key("Enter").until("one row", lambda: ui.text.strip().endswith("1 to 1") and "host3" in ui.text)
    for _ in range(290):
        root.must(root.write("serials/issue/r", common_name="other"))
    ui.press("Certificates").shows("more than 300").type("Name begins with", serials[0][:12]).key("Enter")
    ui.until("one row", lambda: ui.text.strip().endswith("1 to 1") and "host0" in ui.text)


def test_transit(vault, root, ui):
    vault.mount("transit", "transit")
    ui.enter(vault, "secrets/transit").press("Create key").type("Name", "orders").press("Create").type("Plaintext", f"é {MARKUP}").press("Encrypt")
    ciphertext = ui.value("Ciphertext")
    assert root.write("transit/decrypt/orders", ciphertext=ciphertext).data["plaintext"] == b64(f"é {MARKUP}")
    ui.check("transit").confirm("Rotate").shows("The key is rotated").choose("Action", "rewrap").type("Ciphertext", ciphertext).press("Rewrap")
    ciphertext = ui.value("New ciphertext")
    assert ciphertext.startswith("vault:v2:")
    ui.choose("Action", "decrypt").type("Ciphertext", f"{ciphertext}\n").press("Decrypt").press("Show plaintext").shows(f"é {MARKUP}")
    root.must(root.write("transit/keys/signer", type="ed25519"))
    signature = ui.visit(vault, "secrets/transit/actions/signer?action=sign").type("Text", "a").press("Sign").value("Signature")
    ui.choose("Action", "verify").type("Signature", signature).type("Text", "a").press("Verify").shows("is valid")
    ui.type("Text", "b").press("Verify").shows("is not valid")


@pytest.mark.skipif(not binaries(), reason="PostgreSQL is not installed")
def test_a_database_user_lives_as_long_as_its_lease(vault, root, ui):
    with Postgres() as pg:
        pg.sql("CREATE ROLE admin LOGIN SUPERUSER PASSWORD 'admin'; CREATE ROLE app LOGIN")
        vault.mount("db", "database")
        root.must(root.write("db/config/c", plugin_name="postgresql-database-plugin", allowed_roles="*", username="admin", password="admin",
                             connection_url="postgresql://{{username}}:{{password}}@/postgres?host=" + urllib.parse.quote(str(pg.socket), "")))
        root.must(root.write("db/roles/reader", db_name="c", default_ttl="1h", creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"))
        root.must(root.write("db/static-roles/app", db_name="c", username="app", rotation_period="24h"))
        ui.enter(vault, "secrets/db").press("reader").shows("Create user")
        assert root.list("sys/leases/lookup/db/").status == 404
        ui.press("Create user").press("Show password").check("database")
        user = ui.value("Username")
        assert pg.works(user, ui.value("Password"))
        lease = root.list("sys/leases/lookup/db/creds/reader").data["keys"][0]
        ui.press("Leases").press("db/").press("creds/").press("reader/").press(lease).type("New lifetime, from now", "2h").key("Enter")
        ui.shows("The lease ends in 2 h").check("lease").confirm("Revoke").shows("There is no lease here")
        assert not pg.has(user)

        old = ui.visit(vault, "secrets/db/list").press("Static roles").press("app").press("Show password").value("Password")
        new = ui.confirm("Rotate").shows("The password is rotated").press("Show password").value("Password")
        assert pg.works("app", new) and not pg.works("app", old)
        root.must(root.delete("sys/mounts/db"))


def test_all_leases_of_a_directory_are_revoked_and_no_others(vault, root, ui):
    tokens = []
    for role in "job", "jobs":
        root.must(root.write(f"auth/token/roles/{role}"))
        tokens.append(root.write(f"auth/token/create/{role}", policies=["default"]).auth["client_token"])
    ui.enter(vault, "access/leases/list/auth/token/create/job").confirm("Revoke all").shows("The leases are revoked")
    assert [root.read("auth/token/lookup-self", by=token).status for token in tokens] == [403, 200]


def test_a_login_that_ends_loses_nothing_that_was_typed(vault, root, browser, ui):
    root.must(root.write("sys/auth/staff", type="userpass", description="Staff", config={"listing_visibility": "unauth"}))
    root.must(root.write("auth/staff/users/ann", password=" pw ", token_policies="team"))
    ui.visit(vault, "auth?redirect_to=//127.0.0.1:1/").type("Username", "ann").type("Password", "pw").key("Enter").shows("invalid username or password")
    ui.check("login").type("Password", " pw ").key("Enter").shows("staff-ann", "Secrets engines")
    ui.visit(vault, "secrets/secret/kv/create").type("Path", "team/late").type("Key", "k").type("Value", "typed")
    root.must(root.write("auth/token/revoke", token=ui.token))
    ui.press("Save").shows("Your login has ended").check("login-ended").key("Escape").shows("Your login has ended.")
    ui.press("Save").type("Username", "ann").type("Password", " pw ").key("Enter").shows("The secret is saved")
    assert root.read("secret/data/team/late").data["data"] == {"k": "typed"}

    token = ui.token
    ui.js("localStorage['vault-session'] = JSON.stringify({...JSON.parse(localStorage['vault-session']), renewAt: 1})")
    with Ui(browser, beside=ui) as second:
        second.visit(vault, "secrets/secret/kv/team%2Flate/details").press("Show k").shows("typed")
        assert root.read("auth/token/lookup-self", by=token).data["last_renewal"]
        ui.press("Sign out").shows("Method")
        assert "typed" not in second.shows("Method").text
    assert ui.token is None and root.read("auth/token/lookup-self", by=token).status == 403


def test_a_token_that_was_typed_is_not_revoked_and_a_root_token_stays_in_its_tab(vault, root, ui):
    ui.visit(vault, "auth?with=token").type("Token", "hvs.none").key("Enter").shows("does not know this token")
    ui.type("Token", f" {vault.root_token} ").key("Enter").shows("Sign out")
    assert vault.root_token not in ui.js("JSON.stringify(localStorage)")
    ui.press("Sign out").shows("Method")
    assert ui.js("sessionStorage.length") == 0 and root.read("auth/token/lookup-self").status == 200


def test_tabs_follow_each_others_logins_and_none_is_left_behind(vault, root, browser, ui):
    root.must(root.write("sys/auth/tabs", type="userpass"))
    root.must(root.write("auth/tabs/users/bo", password="pw"))
    ui.enter(vault, "secrets", vault.token("team", display_name="ann")["client_token"]).shows("token-ann")
    with Ui(browser, beside=ui) as second:
        second.visit(vault, "auth?with=userpass").type("Username", "bo").type("Password", "pw").type("Mount path", "tabs").key("Enter")
        token = ui.shows("tabs-bo").token
        second.enter(vault, "auth").press("Sign out").shows("Method")
    assert root.read("auth/token/lookup-self", by=token).status == 403


def test_signing_out_does_not_wait_for_the_server_to_clear_the_screen(vault, root, ui):
    put(root, "visible", k="on the screen")
    ui.enter(vault, "secrets/secret/kv/visible/details").press("Show k").shows("on the screen").hold("").press("Sign out")
    assert "on the screen" not in ui.text


def test_approle_with_a_second_factor(vault, root, ui):
    root.must(root.write("sys/auth/apps", type="approle"))
    root.must(root.write("auth/apps/role/a", role_id="a"))
    secret_id = root.write("auth/apps/role/a/secret-id").data["secret_id"]
    entity = root.write("auth/apps/login", role_id="a", secret_id=secret_id).auth["entity_id"]
    method = root.write("identity/mfa/method/totp", issuer="stead").data["method_id"]
    url = root.write("identity/mfa/method/totp/admin-generate", method_id=method, entity_id=entity).data["url"]
    root.must(root.write("identity/mfa/login-enforcement/a", mfa_method_ids=[method], identity_entity_ids=[entity]))
    ui.visit(vault, "auth?with=approle").type("Role ID", "a").type("Secret ID (optional)", secret_id).type("Mount path", "/apps/").key("Enter")
    ui.type("Code (TOTP)", "12345").key("Enter").until("error", lambda: ui.js("document.querySelector('dialog [role=alert]') !== null"))
    ui.type("Code (TOTP)", code(urllib.parse.parse_qs(url)["secret"][0])).key("Enter").shows("Sign out")


def test_ldap(vault, root, ui):
    with Slapd() as slapd:
        root.must(root.write("sys/auth/ldap", type="ldap"))
        root.must(root.write("auth/ldap/config", slapd.start().config()))
        ui.visit(vault, "auth?with=ldap/").type("Username", "jürgen").type("Password", password_of("jürgen")).key("Enter").shows("Sign out")


def test_oidc(vault, root, ui, tmp_path):
    provider = Provider(SigningKey(tmp_path, "k"))

    def serve(path, query, *more):
        if path != "/authorize":
            return provider(path, query, *more)
        query = {name: values[0] for name, values in query.items()}
        return 302, f"{query['redirect_uri']}?{urllib.parse.urlencode(provider.authorize(query))}".encode()

    with Stub(serve) as stub:
        provider.url, callback = stub.url, f"{vault.url}/ui/vault/auth/oidc/oidc/callback"
        mount = Mount(vault, root, "oidc", provider)
        ui.visit(vault, "policies/explain").choose("Method", "oidc").press("Sign in").shows(f"allowed_redirect_uris lack {callback}")
        mount.role(allowed_redirect_uris=[callback])
        ui.press("Sign in").shows("oidc-ann", "Ask about a path")
        ui.press("Sign out").shows("Method").open(f"{callback}?state=a&code=b").shows("not begun in this tab")


def test_an_application_signs_its_users_in_at_vaults_provider(vault, root, ui):
    with Stub(lambda *_: (200, b"the application", ("Content-Type", "text/plain"))) as app:
        back = f"{app.url}/cb?own=1"
        provider = oidc_provider.Provider(vault, "wiki", redirect_uris=[back])
        endpoint = root.read(f"{provider.path}/.well-known/openid-configuration").json["authorization_endpoint"]

        def authorize(**fields):
            fields = dict(client_id=provider.client_id, redirect_uri=back, response_type="code", scope="openid", state="a b") | fields
            return ui.open(f"{endpoint}?{urllib.parse.urlencode(fields)}")

        def returned():
            return dict(urllib.parse.parse_qsl(ui.shows("the application").address.partition("?")[2]))

        authorize(prompt="none", redirect_uri=f"{app.url}/other").shows("redirect_uri is not allowed")
        authorize(prompt="none")
        assert (returned()["error"], returned()["state"]) == ("login_required", "a b")
        authorize().shows(f"The application at {app.url.removeprefix('http://')} asks").check("provider")
        ui.choose("Method", "token").type("Token", provider.token).key("Enter")
        query = returned()
        assert (query["own"], query["state"]) == ("1", "a b")
        root.must(root.write(f"{provider.path}/token", by="", client_id=provider.client_id, client_secret=provider.secret,
                             grant_type="authorization_code", code=query["code"], redirect_uri=back), 200)
        authorize(scope="other")
        assert returned()["error"] == "invalid_request"
        authorize(prompt="login").type("Token", provider.token).key("Enter")
        assert "code" in returned()
        app.requests.clear()
        authorize(redirect_uri=f"{app.url}/other").shows("redirect_uri is not allowed")
        authorize(client_id="none", scope="other").shows("not found")
        assert not [path for path in app.requests if "favicon" not in path]
        authorize(prompt="none")
        assert "code" in returned()
        root.must(root.write("auth/token/revoke", token=provider.token))
        authorize(prompt="none")
        assert returned()["error"] == "login_required"


def test_unsealing_shows_the_shares_of_all_holders_and_a_server_that_is_away_is_named(new_vault, ui):
    server = new_vault(settings="ui = true").start()
    ui.visit(server, "secrets").shows("vault operator init")
    server.init(5, 3)
    ui.visit(server, "unseal").shows("0 of 3").type("Key share", server.keys[0]).key("Enter").shows("1 of 3")
    ui.type("Key share", server.keys[0]).key("Enter").shows("given already")
    server.client.must(server.client.write("sys/unseal", key=server.keys[1]))
    ui.shows("2 of 3").check("unseal").type("Key share", server.keys[2]).key("Enter").shows("Method")

    ui.enter(server, "policies/acl/create").type("Name", "a").type("Rules", TEAM)
    server.kill()
    ui.press("Save").shows(f"{server.target} does not respond")
    server.start()
    ui.press("Save").shows("The server has been sealed")
    server.unseal()
    ui.shows("The policy is saved").press("Server").shows("active").check("server").confirm("Seal").shows("Unseal the server")


def test_a_standby_serves_the_page_while_the_active_node_goes_away(raft, ui):
    first, *others = by_role(*raft.voters(settings="ui = true"))
    ui.enter(others[0], "dashboard").shows("standby").press("Policies").press("Create policy").type("Name", "a").type("Rules", TEAM)
    first.kill()
    until(lambda: others[0].leader() in [node.url for node in others], 60)
    ui.press("Save").shows("The policy is saved")
