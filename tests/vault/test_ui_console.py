"""Administering a server in the web UI, and what it offers to somebody with few rights. test_ui.py has the other flows."""
import json
import subprocess
import urllib.parse

import pytest

from auth_stubs import SigningKey, Stub
from harness import tfstate
from harness.aws import ALLOW_ALL
from harness.browser import needs_chromium
from harness.slapd import DYNAMIC_ROLE, PEOPLE, WRITABLE, Slapd
from harness.vault import Tls
from harness.vault_raft import by_role
from test_auth_oidc import Mount, Provider
from test_mfa import code
from test_ui import MARKUP, browser, put, ui, vault  # noqa: F401

# ruff: noqa: F811
pytestmark = [needs_chromium, pytest.mark.slow]

TOKEN = dict(token_policies=["a", "b"], token_ttl=90, token_max_ttl=86400, token_num_uses=7, token_bound_cidrs=["10.0.0.0/8"], token_type="service",
             alias_metadata={"team": "shop"})
TTL = ("Token TTL", "2h", {"token_ttl": 7200})
NOWHERE = "127.0.0.1:1"
# The type, the path, what is stored, and the edit: a label, what is typed, and the only difference that it may make.
EDITS = [
    ("auth/userpass", "users/x", dict(TOKEN, password="p"), *TTL),
    ("auth/approle", "role/x", dict(TOKEN, bind_secret_id=False, secret_id_num_uses=3, secret_id_ttl=61), *TTL),
    ("auth/jwt", "role/x", dict(TOKEN, role_type="jwt", user_claim="u", bound_claims={"a": ["b*", "c"]}, bound_claims_type="glob",
                                bound_audiences=["a,b"], claim_mappings={"a=b": "c"}, clock_skew_leeway=-1, verbose_oidc_logging=True), *TTL),
    ("auth/jwt", "config", dict(jwt_validation_pubkeys="PEM", bound_issuer="i", jwt_supported_algs=["ES256"]), "Default role", "r", {"default_role": "r"}),
    ("auth/kubernetes", "role/x", dict(TOKEN, bound_service_account_names="a", audience="v", alias_name_source="serviceaccount_name",
                                       bound_service_account_namespace_selector='{"matchLabels":{"a":"b"}}'), *TTL),
    ("auth/cert", "certs/x", dict(TOKEN, certificate="PEM", display_name="d", allowed_organizations=["A, Inc."]), *TTL),
    ("auth/cert", "config", dict(disable_binding=True, role_cache_size=7), "OCSP cache size", "9", {"ocsp_cache_size": 9}),
    ("auth/aws", "role/x", dict(TOKEN, bound_iam_principal_arn="arn:aws:iam::123456789012:role/*", resolve_aws_unique_ids=False), *TTL),
    ("auth/github", "config", dict(TOKEN, organization="o", organization_id=5, base_url=f"https://{NOWHERE}/"), *TTL),
    ("auth/ldap", "config", dict(TOKEN, url=f"ldap://{NOWHERE}", binddn="cn=a,dc=b", bindpass="p", userdn="dc=b", userattr="uid", starttls=True), *TTL),
    ("auth/ldap", "users/x", dict(groups="g,h", policies="a"), "Policies", "b, c", {"policies": ["b", "c"]}),
    ("auth/token", "roles/x", dict(orphan=True, renewable=False, token_period=60, token_type="service"), "Allowed policies", "a", {"allowed_policies": ["a"]}),
    ("kv-v2", "config", dict(cas_required=True, delete_version_after="1h"), "Max versions", "3", {"max_versions": 3}),
    ("pki", "roles/x", dict(allowed_domains="a,b", key_type="ec", key_bits=384, allow_localhost=False, key_usage=[], organization=["A, Inc."],
                            not_before_duration=5, no_store=True, policy_identifiers="1.2.3"), "TTL", "3d", {"ttl": 259200}),
    ("pki", "config/urls", dict(ocsp_servers="http://a/b", enable_templating=True), "Issuing certificates", "http://c", {"issuing_certificates": ["http://c"]}),
    ("ssh", "roles/x", dict(key_type="ca", allow_user_certificates=True, default_critical_options={"force-command": "a=b "}, allowed_users="a,b",
                            allowed_user_key_lengths={"rsa": [2048, 4096]}, not_before_duration=5), "TTL", "10m", {"ttl": 600}),
    ("ssh", "roles/x", dict(key_type="otp", default_user="a", cidr_list="10.0.0.0/8", port=2222), "Default user", "b", {"default_user": "b"}),
    ("database", "roles/x", dict(db_name="c", creation_statements=["a, b", "c\r\n"], max_ttl=99), "Default TTL", "1m", {"default_ttl": 60}),
    ("database", "config/x", dict(plugin_name="postgresql-database-plugin", connection_url=f"postgresql://u:p@{NOWHERE}/d", verify_connection=False,
                                  max_open_connections=9, root_rotation_statements=["a"]), "Allowed roles", "r", {"allowed_roles": ["r"]}),
    ("postgresql", "roles/x", dict(sql="a", revocation_sql="b"), "SQL", "c", {"sql": "c"}),
    ("aws", "roles/x", dict(credential_type="iam_user", iam_groups="g", iam_tags={"a": "b"}), "IAM tags", "c = d=e", {"iam_tags": {"c": "d=e"}}),
    ("aws", "config/lease", dict(lease="1h", lease_max="5h"), "Lease", "2h", {"lease": "2h0m0s"}),
    ("kubernetes", "roles/x", dict(allowed_kubernetes_namespaces="a,b", kubernetes_role_name="r", kubernetes_role_type="ClusterRole",
                                   extra_labels={"a": "b"}), "Token max TTL", "1h", {"token_max_ttl": 3600}),
    ("ldap", "config", dict(url=f"ldap://{NOWHERE}", binddn="cn=a", bindpass="p", schema="ad", starttls=True), "User DN", "dc=b", {"userdn": "dc=b"}),
    ("ldap", "role/x", dict(DYNAMIC_ROLE, max_ttl=9000), "Default TTL", "1m", {"default_ttl": 60}),
    ("terraform-state", "rules/x", dict(hold_deletes=False, max_changes=4), "Hold types", "t", {"hold_types": ["t"]}),
]


def texts(ui, selector):
    return ui.js(f"[...document.querySelectorAll({json.dumps(selector)})].map(one => one.textContent)")


def administrator(vault):
    """Unlike a root token, this one makes the pages ask for each right."""
    return vault.token(vault.policy("admin", 'path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }'))["client_token"]


def jump(ui, address):
    """Opens a page without loading the scripts again."""
    ui.js(f"history.replaceState(null, '', {json.dumps(address)}); dispatchEvent(new Event('popstate'))")
    return ui.shows()


def test_an_edit_changes_only_what_was_touched(vault, root, ui, tmp_path):
    pem = Tls(tmp_path).ca.read_text()
    ui.enter(vault, "secrets")
    for i, (kind, path, stored, label, typed, change) in enumerate(EDITS):
        is_auth, name = kind.startswith("auth/"), "token" if kind == "auth/token" else f"edited{i}"
        if name != "token":
            root.must(root.write(f"sys/{'auth' if is_auth else 'mounts'}/{name}", type=kind.removeprefix("auth/")))
        api, slug = f"{'auth/' * is_auth}{name}/{path}", path.removesuffix("/x").replace("/", "-")
        root.must(root.write(api, {key: pem if value == "PEM" else value for key, value in stored.items()}))
        before = root.read(api).data
        page = f"{'pki/' * (kind == 'pki')}{slug}/show/x" if path.endswith("/x") else slug
        jump(ui, f"/ui/vault/{'access' if is_auth else 'secrets'}/{name}/{page}").press("Edit").shows("Cancel")
        ui.js("document.querySelector('details')?.setAttribute('open', '')")
        ui.type(label, typed).press("Save").until("saved page", lambda: "/edit" not in ui.address.replace(name, ""))
        older = {"ttl": 7200} if "token_ttl" in change and "ttl" in before else {}
        assert root.read(api).data == before | change | older, (kind, path)
        if name != "token":
            root.must(root.delete(f"sys/{'auth' if is_auth else 'mounts'}/{name}"))


def test_a_secret_that_is_never_shown_is_not_lost_unasked(vault, root, ui, tmp_path):
    root.must(root.write("sys/auth/pods", type="kubernetes"))
    root.must(root.write("auth/pods/config", kubernetes_host=f"https://{NOWHERE}", token_reviewer_jwt="a.b.c", disable_local_ca_jwt=True,
                         kubernetes_ca_cert=Tls(tmp_path).ca.read_text()))
    before = root.read("auth/pods/config").data
    ui.enter(vault, "access/pods/config/edit").type("Kubernetes host", "https://127.0.0.1:2").press("Save").shows("is removed, unless").key("Escape")
    assert root.read("auth/pods/config").data == before
    ui.type("Token reviewer JWT", "a.b.c").press("Save").shows("is saved")
    assert root.read("auth/pods/config").data == before | {"kubernetes_host": "https://127.0.0.1:2"}

    provider = Provider(SigningKey(tmp_path, "k"))
    with Stub(provider) as stub:
        provider.url = stub.url
        Mount(vault, root, "sso", provider)
        before = root.read("auth/sso/config").data
        ui.visit(vault, "access/sso/config/edit").type("Default role", "other").press("Save").shows("must be set").check("oidc-edit")
        ui.type("OIDC client secret", "again").press("Save").shows("is saved")
        assert root.read("auth/sso/config").data == before | {"default_role": "other"}


def test_the_mask_in_a_url_does_not_become_its_password(vault, root, ui):
    path = f"{vault.mount('masked', 'database')}/config/c"
    root.must(root.write(path, plugin_name="postgresql-database-plugin", connection_url=f"postgresql://u:p@{NOWHERE}/d", verify_connection=False))
    shown = root.read(path).data["connection_details"]["connection_url"]
    ui.enter(vault, "secrets/masked/config/edit/c").type("Connection URL", f"{shown}2").press("Save").shows("Enter the password again")
    assert root.read(path).data["connection_details"]["connection_url"] == shown


def test_an_engine_is_enabled_set_up_tuned_and_disabled(vault, root, ui):
    ui.enter(vault, "secrets", administrator(vault)).press("Enable secrets engine").choose("Type", "pki")
    ui.type("Path", "/corp/ca/").type("Max lease TTL", "365d").check("enable")
    ui.press("Enable").press("Authority").type("Common name", "Corp").type("Key type", "ec").press("Create root CA").shows("Serial number")
    ui.press("Authority").shows("Valid until").press("Roles").press("Create role").type("Name", "web").type("Allowed domains", "a.example, b.example")
    boxes = ui.tick("Allow subdomains").js("Object.fromEntries([...document.querySelectorAll('[type=checkbox]')].map(box => [box.name, box.checked]))")
    ui.press("More options").check("role-new").press("Create").shows("Issue a certificate").check("role")
    role = root.read("corp/ca/roles/web").data
    assert boxes["allow_subdomains"] and role | boxes == role and role["allowed_domains"] == ["a.example", "b.example"]

    ui.press("Edit").type("TTL", "1h")
    root.must(root.patch("corp/ca/roles/web", {"allow_localhost": False}))
    ui.press("Save").press("Edit").type("TTL", "2h")
    assert root.read("corp/ca/roles/web").data == role | {"ttl": 3600, "allow_localhost": False}
    root.must(root.patch("corp/ca/roles/web", {"ttl": 5}))
    ui.press("Save").shows("Somebody has changed “TTL”")
    root.must(root.delete("corp/ca/roles/web"))
    ui.press("Save").shows("Somebody has deleted").accepts_questions = True

    ui.press("corp/ca").press("Settings").press("Edit").type("Description", MARKUP).press("Save").shows(MARKUP, "365 d").check("settings")
    assert root.read("sys/mounts").data["corp/ca/"]["config"]["default_lease_ttl"] == 0
    ui.press("Disable").type("Type “corp/ca” to confirm", "ca").key("Enter").shows("This is not").check("disable")
    assert "corp/ca/" in root.read("sys/mounts").data
    ui.type("Type “corp/ca” to confirm", "corp/ca").key("Enter").shows("is disabled")
    assert "corp/ca/" not in root.read("sys/mounts").data


def crawl(ui):
    """Follows every link, and gives each page's buttons. No page may fail or warn."""
    pages, wanted = {}, [ui.address]
    while wanted:
        if (address := wanted.pop()) not in pages:
            assert [text for text in texts(jump(ui, address), ".notice.bad, .notice.warn") if "root token" not in text] == [], address
            assert not ui.address.endswith(("/edit", "/create")) or texts(ui, "label, textarea") not in ([], ["Name"]), address
            pages[address] = texts(ui, "main button:not(.small), main .button")
            wanted += ui.js("[...document.links].map(a => a.getAttribute('href'))")
    return pages


def test_each_page_of_each_new_mount_opens(new_vault, ui):
    server = new_vault(settings="ui = true").start().init_and_unseal()
    ui.enter(server, "secrets")
    for section, noun in ("Secrets", "secrets engine"), ("Access", "auth method"):
        for kind in ui.press(section).press(f"Enable {noun}").shows("Cancel").js("[...document.querySelector('select').options].map(o => o.value)"):
            ui.press(section).press(f"Enable {noun}").choose("Type", kind).type("Path", kind).press("Enable").shows("Settings")
    assert len(crawl(ui)) > 100


def test_a_developer_is_offered_what_she_may_use_and_nothing_else(new_vault, ui):
    server = new_vault(settings="ui = true").start().init_and_unseal()
    root = server.client
    for path, kind, about in [("secret", "kv-v2", "The teams' secrets"), ("ssh", "ssh", "Logins to servers"), ("transit", "transit", "Keys of applications"),
                              ("pki", "pki", "Internal certificates"), ("closed", "kv", "")]:
        server.mount(path, kind, description=about)
    for path in "teams/shop/db", "teams/shop/closed/a", "teams/bank/db", "people/ann/notes", "shared/smtp":
        put(root, path, k="v")
    root.must(root.write("sys/auth/userpass", type="userpass"))
    server.policy("dev", "".join(f'path "{path}" {{ capabilities = {json.dumps(given.split())} }}\n' for path, given in {
        "secret/+/teams/shop/*": "read list", "secret/+/teams/shop/closed/*": "deny", "secret/data/shared/smtp": "read", "closed/*": "deny",
        "secret/data/people/{{identity.entity.name}}/*": "create read update", "secret/metadata/people/{{identity.entity.name}}/*": "list",
        "ssh/sign/deploy": "update", "transit/encrypt/orders": "update", "pki/issue/web": "update"}.items()))
    root.must(root.write("auth/userpass/users/ann", password="p", token_policies="dev"))
    auth = root.write("auth/userpass/login/ann", password="p").auth
    root.must(root.write(f"identity/entity/id/{auth['entity_id']}", name="ann"))
    ui.enter(server, "secrets", auth["client_token"]).shows("Tools").check("developer")
    assert texts(ui, "#menu a") == ["Secrets", "Policies", "Tools", "Server"]
    assert texts(ui, "main a") == ["cubbyhole/", "pki/", "web", "secret/", "people/ann/", "shared/smtp", "teams/shop/", "ssh/", "deploy", "transit/", "orders"]
    ui.js("performance.setResourceTimingBufferSize(10000)")
    pages = crawl(ui)
    assert ui.js("performance.getEntriesByType('resource').filter(e => e.responseStatus === 403).map(e => e.name)") == []
    assert {label for address, labels in pages.items() if "ann" not in address and "cubbyhole" not in address for label in labels} == {
        "Filter", "Search", "Issue", "Sign", "Encrypt", "Explain", "Wrap", "Unwrap", "Look up"}
    assert "Create secret" in pages["/ui/vault/secrets/secret/kv/list/people/ann/"]
    assert pages["/ui/vault/secrets/secret/kv/people%2Fann%2Fnotes/details"] == ["Edit"]


def test_a_token_that_may_not_ask_for_its_rights_is_offered_everything(vault, root, ui):
    put(root, "team/plain", k="v")
    ui.enter(vault, "secrets", vault.token("team", no_default_policy=True)["client_token"]).press("secret/")
    ui.type("Name of a secret", "team/").key("Enter").press("plain").confirm("Delete").shows("You may not delete")


def test_a_person_gets_a_login_an_entity_and_a_group(vault, root, ui):
    def policies():
        return root.write("auth/identity/login/bo", password=" pw ").auth["policies"]

    ui.accepts_questions = True
    ui.enter(vault, "access", administrator(vault))
    ui.press("Enable auth method").type("Path", "identity").choose("Listing visibility", "unauth").press("Enable")
    ui.press("Create user").type("Name", "bo").type("Password", " pw ").press("Create").press("Edit").type("Token policies", "own").check("user-edit")
    ui.press("Save").shows("Delete").press("Users").press("Create user").type("Name", "BO").type("Password", "x").press("Create").shows("exists already")
    ui.type("Name", "bo/password").press("Create").shows("cannot have a slash")
    ui.press("People").press("Create entity").type("Name", MARKUP).type("Metadata", "team=shop").press("Create")
    ui.press("Add alias").type("Name", "bo").press("Create").shows("Choose an auth method").type("Auth method", "id").press("Add identity/").check("alias-new")
    ui.press("Create").press("Edit").press("More options").type("Custom metadata", "a=b").press("Save").shows("a=b", "Delete")
    ui.press("People").press("Groups").press("Create group").type("Name", "shop").type("Policies", "team").type("Members", "B").press(f"Add {MARKUP} (bo)")
    ui.check("group-new").press("Create").press(f"{MARKUP} (bo)").shows("team=shop").check("entity")
    assert policies() == ["default", "own", "team"] and ui.js("document.querySelector('main img')") is None
    ui.press("People").press("Groups").press("Create group").type("Name", "Shop").press("Create").shows("exists already")
    ui.type("Name", "outer").choose("Type", "external").press("Create").press("Add alias").type("Name", "cn").type("Auth method", "id").press("Add identity/")
    ui.press("Create").press("outer").press("Edit").type("Policies", "p").press("Save").shows("Aliases")
    outer = root.read("identity/group/name/outer").data
    assert (outer["type"], outer["alias"]["name"], outer["policies"]) == ("external", "cn", ["p"])
    ui.press("Groups").press("shop").confirm("Delete").shows("The group is deleted")
    assert policies() == ["default", "own"]


def test_a_group_of_a_directory_may_have_a_slash(vault, root, ui):
    root.must(root.write("sys/auth/directory", type="ldap"))
    ui.enter(vault, "access/directory/groups/create").type("Name", "ops/eu").type("Policies", "a").press("Create").shows("is saved")
    assert root.read("auth/directory/groups/ops/eu").data["policies"] == ["a"]


def test_a_large_group_keeps_its_other_members(vault, root, ui):
    ids = [root.write("identity/entity", name=f"person{i}").data["id"] for i in range(120)]
    root.must(root.write("identity/group", name="all", member_entity_ids=ids[1:]))
    ui.enter(vault, "access/identity").press("Next").shows("51 to 100").type("Name begins with", "Person77").key("Enter").press("person77").press("all")
    ui.shows("Show all 119").press("Edit").type("Members", "person0").press("Add person0").type("Members", "person2")
    ui.press("Remove person2").press("Save").shows("is saved")
    assert set(root.read("identity/group/name/all").data["member_entity_ids"]) == set(ids) - {ids[2]}


def test_an_application_gets_its_ids(vault, root, ui):
    root.must(root.write("sys/auth/approle", type="approle"))
    ui.enter(vault, "access/approle").press("Create role").type("Name", "ci").type("Token TTL", "soon").press("Create").shows("token_ttl")
    ui.type("Token TTL", "1h").press("Create").press("Create secret ID").press("Show secret id").check("approle")
    assert root.write("auth/approle/login", role_id=ui.value("Role ID"), secret_id=ui.value("Secret ID")).auth["lease_duration"] == 3600


def test_the_accounts_of_a_directory_are_rotated_and_borrowed(vault, root, ui):
    with Slapd("", WRITABLE) as slapd:
        root.must(root.write(f"{vault.mount('ldap', 'ldap')}/config", slapd.start().config()))
        ui.enter(vault, "secrets/ldap").press("Create static role").type("Name", "a/b").type("Username", "ann").type("Rotation period", "1d").press("Create")
        assert slapd.accepts(f"uid=ann,{PEOPLE}", ui.confirm("Rotate").shows("is rotated").press("Show password").value("Password"))
        ui.check("static-role").confirm("Delete").press("Account sets").press("Create account set").type("Name", "s").type("Service account names", "ann")
        password = ui.press("Create").press("Check out").press("Show password").value("Password")
        assert slapd.accepts(f"uid=ann,{PEOPLE}", password)
        ui.press("Check in").shows("Check ins")
        assert not slapd.accepts(f"uid=ann,{PEOPLE}", password)
        root.must(root.delete("sys/mounts/ldap"))


def test_an_access_key_of_aws_is_made(new_vault, aws, ui):
    server = new_vault(settings="ui = true", env=aws.env).start().init_and_unseal()
    server.client.must(server.client.write(f"{server.mount('aws', 'aws')}/config/root", **aws.settings()))
    ui.enter(server, "secrets/aws/config-root/edit").type("Region", "us-east-1").press("Save").press("Roles").press("Create role").type("Name", "ci")
    ui.choose("Credential type", "iam_user").type("Policy document", ALLOW_ALL).press("Create").press("Create credentials").press("Show secret key")
    assert "-ci-" in aws.who(dict(access_key=ui.value("Access key"), secret_key=ui.value("Secret key")))
    aws.refuse("DeleteAccessKey")
    ui.visit(server, "secrets/aws/config-root").confirm("Rotate").shows("the old access key is still valid").press("Continue")


def test_an_ssh_key_is_signed(vault, ui, tmp_path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "id"], check=True)
    ui.enter(vault, f"secrets/{vault.mount('ssh', 'ssh')}").press("Authority").press("Configure").press("Save").shows("ssh-ed25519 ")
    ui.press("Roles").press("Create role").type("Name", "deploy").type("Default user", "deploy").type("Allowed users", "deploy").press("Create")
    ui.type("Public key", (tmp_path / "id.pub").read_text()).press("Sign")
    shown = subprocess.check_output(["ssh-keygen", "-L", "-f", "-"], input=ui.value("Certificate"), text=True)
    assert {"deploy", "permit-pty"} <= set(shown.split())
    ui.check("ssh")


def test_totp(vault, root, ui):
    ui.enter(vault, f"secrets/{vault.mount('totp', 'totp')}").press("Create key").type("Name", "ann").tick("Generate").type("Issuer", "corp")
    url = ui.type("Account name", "ann").check("totp-new").press("Create").press("Show url").check("totp-made").value("URL")
    assert ui.js("new Set(document.querySelector('canvas').getContext('2d').getImageData(0, 0, 200, 200).data).size") == 2
    secret = urllib.parse.parse_qs(url)["secret"][0]
    before, shown = code(secret), ui.press("Continue").press("Show code").value("Code")
    assert shown in (before, code(secret))
    ui.type("Code", shown).press("Check code").shows("is valid").check("totp").type("Code", "1").press("Check code").shows("is not valid")


def test_a_token_is_copied_and_a_secret_is_unwrapped_once(vault, browser, ui):
    token = vault.token("default")["client_token"]
    browser.call("Browser.grantPermissions", permissions=["clipboardReadWrite", "clipboardSanitizedWrite"], browserContextId=ui.context)
    assert ui.enter(vault, "tools", token).press("Copy token").shows("Copied").js("navigator.clipboard.readText()") == token
    ui.js("delete Navigator.prototype.clipboard")
    ui.press("Copy token").press("Show token").shows(token).key("Escape")
    wrapped = ui.type("Secret", MARKUP).press("Wrap", -1).press("Show wrapping token").check("wrap").value("Wrapping token")
    ui.press("Unwrap").type("Wrapping token", wrapped).press("Look up").shows("sys/wrapping/wrap").type("Wrapping token", wrapped).key("Enter")
    assert ui.press("Show value").value("value") == MARKUP
    ui.type("Wrapping token", wrapped).key("Enter").shows("not valid")


def test_plans_are_approved_by_somebody_else_or_rejected(vault, root, ui):
    tfstate.set_up(vault)
    ann, olga = tfstate.login(vault, "ann", "operator"), tfstate.login(vault, "olga", "operator")
    root.must(root.write("terraform/rules/shop/db", hold_all=True))
    rows = [dict(path="size_gb", before="20", after="200"), dict(path="password", after="(sensitive)"), dict(path="note", before=f"\n\u202e{MARKUP}")]
    inputs = dict(commit="c0ffee", dirty=True, rendering=f"1 to add\n\u202e{MARKUP}")
    first, second = (root.must(tfstate.submit(vault, ann, "shop/db", changes=[dict(address="db.orders", type="db", action="replace", attributes=rows)],
                                              provisioners=["db.hook"], inputs=inputs)).data["id"] for _ in range(2))
    ui.enter(vault, "secrets", ann).press("2 plans waiting").press(first).shows("somebody else must approve")
    assert texts(ui, "main button") == ["Reject"]
    ui.confirm("Reject").shows("The plan is rejected").enter(vault, "auth", olga).press("1 plan waiting").shows("rejected").check("plans").press(second)
    ui.shows("+ size_gb = 200", f"- note = ??{MARKUP}", "contain a secret: 1", "db.hook", "not bound").check("plan")
    ui.visit(vault, f"secrets/terraform/plans/{second}").shows(f"1 to add\n?{MARKUP}", "c0ffee, with uncommitted", "the same resources")
    ui.type("Comment (optional)", "fine").press("Approve").shows("The plan is approved")
    plans = [root.read(f"terraform/plan/{plan}").data for plan in (first, second)]
    assert [(plan["status"], plan["comment"]) for plan in plans] == [("rejected", ""), ("approved", "fine")]
    ui.press("terraform").press("Rules").press("shop/db").shows("Hold all")


def test_a_raft_peer_is_removed(raft, ui):
    leader, *_ = by_role(*raft.voters(settings="ui = true"))

    def followers():
        return [node["node_id"] for node in leader.client.read("sys/storage/raft/configuration").data["config"]["servers"] if not node["leader"]]

    gone, stays = followers()
    ui.enter(leader, "dashboard").shows("Raft peers", "healthy").check("raft").confirm(f"Remove {gone}").shows(f"{gone} is removed")
    assert followers() == [stays]
