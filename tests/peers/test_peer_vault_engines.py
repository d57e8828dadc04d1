"""The secrets engines ldap and kubernetes of HashiCorp's Vault and ours get the same requests, and change real servers."""
import base64
import json
import re

import pytest

from harness.kubernetes_server import ApiServer
from harness.slapd import DYNAMIC_ROLE, PEOPLE, SERVICE, WRITABLE, Slapd
from harness.vault import VaultServer, b64
from harness.wait import until
from originals import START_TIMEOUT_S, OriginalVault, original
from test_peer_vault_kubernetes import RBAC, account

pytestmark = pytest.mark.slow

RANDOM = r'("(?:(?:last_)?password|last_vault_rotation|borrower_client_token|service_account_token|uid)": ")[^"]+|(v[-_]root[-_][a-z]+)[-\w]+'
RULES = "rules:\n- apiGroups: ['']\n  resources: [pods]\n  verbs: [list]\n"
COLLECTIONS = [f"{RBAC}/{kind}" for kind in ("roles", "clusterroles", "rolebindings", "clusterrolebindings")] + ["/api/v1/serviceaccounts"]


class Transcript:
    """The responses of a new mount, without what is random. Refusals are equal whatever their status and words."""

    def __init__(self, server, kind):
        self.client, self.lines = server.start().init_and_unseal().client, []
        server.mount("m", kind)

    def note(self, *values):
        self.lines.append(re.sub(RANDOM, r"\1\2*", json.dumps(values, sort_keys=True)))

    def __call__(self, method, path, by=None, **body):
        response = self.client.call(method, path if path.startswith("sys/") else f"m/{path}", body or None, by=by)
        result = response.json or {}
        if path.startswith("static-cred") and response.status == 200:
            result["data"]["ttl"] = round(result["data"]["ttl"], -2)
        self.note(method, path, min(response.status, 400), [result.get(key) for key in ("data", "lease_duration", "renewable")])
        return result


def compare(kind, scenario):
    with OriginalVault() as theirs, VaultServer() as ours:
        sides = [Transcript(server, kind) for server in (theirs, ours)]
        for side in sides:
            scenario(side)
    different = [f"theirs {a}\nours   {b}" for a, b in zip(*(side.lines for side in sides), strict=True) if a != b]
    assert not different, "\n".join(different)
    print(len(sides[0].lines), "comparisons")


def static_roles(t, slapd):
    for name, fields in {"Team/Ann": dict(username="ann"), "again": dict(username="ann"), "none": dict(username="nobody"),
                         "dn": dict(username="x", dn=f"uid=many,{PEOPLE}"), "later": dict(username="y", skip_import_rotation=True)}.items():
        t("POST", f"static-role/{name}", rotation_period="1h", **fields)
        t("GET", f"static-role/{name}")
        t("GET", f"static-cred/{name}")
    for fields in dict(rotation_period=4), dict(username="Bo"), dict(dn="o=a"), dict(rotation_period="2h"):
        t("POST", "static-role/team/ann", **fields)
    before = t("GET", "static-cred/team/ann")["data"]
    t("POST", "rotate-role/team/ann")
    after = t("GET", "static-cred/team/ann")["data"]
    assert after["last_password"] == before["password"] and slapd.accepts(f"uid=ann,{PEOPLE}", after["password"])
    t("DELETE", "static-role/dn")
    t("POST", "rotate-role/dn")
    t("LIST", "static-role")
    t("LIST", "static-role/team")


def dynamic_roles(t, slapd):
    for text in "", "{{.Other}}", "no LDIF", b64(DYNAMIC_ROLE["creation_ldif"]):
        t("POST", "role/app", **DYNAMIC_ROLE | dict(creation_ldif=text))
    t("GET", "role/app")
    t("LIST", "role")
    t("GET", "creds/none")
    made = t("GET", "creds/app")
    assert slapd.accepts(made["data"]["distinguished_names"][0], made["data"]["password"]) and "description: YQBwAHAA" in slapd.tool("cat")
    t("POST", "role/app", default_ttl="30m")
    t("POST", "sys/leases/renew", lease_id=made["lease_id"])
    t("POST", "sys/leases/revoke", lease_id=made["lease_id"], sync=True)
    assert "v_root" not in slapd.tool("cat")


def library(t, slapd):
    other = t.client.server.token("root")["client_token"]
    for names, ttl in ("", "1h"), ("ann", "1h"), ("Bo", "25h"), ("Bo,lee", "1h"):
        t("POST", "library/team", service_account_names=names, ttl=ttl)
    t("GET", "library/team")
    t("LIST", "library")
    bo, lee, _ = (t("POST", "library/team/check-out", ttl=ttl) for ttl in ("10m", "2h", "1h"))
    assert slapd.accepts(f"uid=Bo,{PEOPLE}", bo["data"]["password"])
    t("DELETE", "library/team")
    for path, by, names in ("team", None, []), ("team", other, []), ("team", other, "Bo"), ("manage/team", other, "Bo"), ("team", None, "Bo"):
        t("POST", f"library/{path}/check-in", by, service_account_names=names)
        t("GET", "library/team/status")
    assert not slapd.accepts(f"uid=Bo,{PEOPLE}", bo["data"]["password"])
    for lease in bo, lee:
        t("POST", "sys/leases/renew", lease_id=lease["lease_id"])
        t("POST", "sys/leases/revoke", lease_id=lease["lease_id"], sync=True)
    t("GET", "library/team/status")
    t("DELETE", "library/team")


def test_ldap():
    def scenario(t):
        with Slapd(access=WRITABLE) as slapd:
            t("GET", "config")
            t("POST", "config", url=slapd.start().url, binddn=SERVICE, bindpass="service-secret", userdn=PEOPLE, userattr="uid")
            configs.append(t.client.read("m/config").data | dict(url=""))
            t("POST", "rotate-root")
            assert not slapd.accepts(SERVICE, "service-secret")
            for part in static_roles, dynamic_roles, library:
                part(t, slapd)

    configs = []
    compare("openldap", scenario)
    assert configs[1] == {key: configs[0][key] for key in configs[1]}  # Vault also shows the settings of logins, which its engine ignores.


@pytest.fixture(scope="module")
def kube():
    with ApiServer(original("PEER_KUBE_APISERVER")) as server:
        server.etcd.start()
        server.start(START_TIMEOUT_S)
        for name in "shop", "bank":
            server.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": {"team": name, name: ""}}}, 201)
            account(server, name, "web")
        server.call("POST", f"{RBAC}/clusterroles", {"metadata": {"name": "issuer"}, "rules": [
            {"apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]},
            {"apiGroups": ["*"], "resources": ["serviceaccounts/token", *(path.split("/")[-1] for path in COLLECTIONS)],
             "verbs": ["create", "delete", "bind", "escalate"]}]}, 201)
        server.config = dict(kubernetes_host=f"https://127.0.0.1:{server.port}", kubernetes_ca_cert=server.pki.ca.read_text(),
                             service_account_jwt=account(server, "bank", "vault", "issuer")(), disable_local_ca_jwt=True)
        yield server


def objects(kube):
    found = [item for path in COLLECTIONS for item in kube.call("GET", f"{path}?labelSelector=app.kubernetes.io/managed-by")["items"]]
    for item in found:
        for key in "creationTimestamp", "managedFields", "resourceVersion":
            item["metadata"].pop(key, None)
    return found


def issue(t, kube, **fields):
    made = t("POST", "creds/app", **fields)
    t.note(objects(kube))
    if "errors" not in made:
        token = made["data"]["service_account_token"]
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
        t.note(claims["aud"], claims["sub"], claims["exp"] - claims["iat"])
        review = {"spec": {"token": token, "audiences": claims["aud"]}}
        until(lambda: kube.call("POST", "/apis/authentication.k8s.io/v1/tokenreviews", review, 201)["status"].get("authenticated"))
        t("POST", "sys/leases/renew", lease_id=made["lease_id"])
        t("POST", "sys/leases/revoke", lease_id=made["lease_id"], sync=True)
    assert not objects(kube)
    return "errors" not in made


def test_kubernetes(kube):
    shop, web = dict(allowed_kubernetes_namespaces="Shop"), dict(service_account_name="web")
    both = [dict(kubernetes_namespace=name) for name in ("shop", "bank", "none")]
    bindings = [{}, dict(cluster_role_binding=True)]
    selectors = ["matchLabels:\n  team: shop\nmatchExpressions:"] + [json.dumps({"matchExpressions": [e]}) for e in (
        dict(key="team", operator="In", values=["shop"]), dict(key="team", operator="NotIn", values=["shop"]),
        dict(key="shop", operator="Exists"), dict(key="shop", operator="DoesNotExist"))]
    cases = [  # A role, requests for it, and how many of them succeed.
        (shop | web | dict(token_default_ttl="1h", token_max_ttl="2h", token_default_audiences="b,a"),
         [*both, dict(ttl="3h", audiences="c"), dict(ttl="1m")], 2),
        (web | dict(allowed_kubernetes_namespaces="*"), [{}, *both], 2),
        (shop | dict(kubernetes_role_name="view", kubernetes_role_type="clusterrole", name_template="x-{{.RoleName}}"), bindings, 2),
        (shop | dict(generated_role_rules=RULES, extra_labels={"a": "b"}, extra_annotations={"c": "d"}), bindings, 1),
        (shop | dict(generated_role_rules=RULES + "  resourceNames: null", kubernetes_role_type="ClusterRole"), bindings, 2),
        *((web | dict(allowed_kubernetes_namespace_selector=text), both, 1) for text in selectors),
        *((role, [{}], 0) for role in (shop, web, shop | web | dict(kubernetes_role_name="a"), shop | dict(generated_role_rules="a"),
                                       shop | web | dict(kubernetes_role_type="a"), shop | web | dict(name_template="{{")))]

    def scenario(t):
        t("GET", "check")
        for config in {}, kube.config:
            t("POST", "config", **config)
            t("GET", "config")
        for role, requests, successes in cases:
            t("POST", "roles/App", **role)
            t("GET", "roles/app")
            assert sum(issue(t, kube, **fields) for fields in requests) == successes, role
            t("LIST", "roles")
            t("DELETE", "roles/app")

    compare("kubernetes", scenario)


def test_kubernetes_loses_all_of_our_objects_and_no_other(kube):
    accounts = "/api/v1/namespaces/shop/serviceaccounts"
    with VaultServer() as ours:
        t = Transcript(ours, "kubernetes")
        t("POST", "config", **kube.config)
        role = dict(allowed_kubernetes_namespaces="*", generated_role_rules=RULES)
        for typo in dict(generated_role_rules=RULES + "  resourceName: [a]"), dict(allowed_kubernetes_namespace_selector="matchLabel: {a: b}"):
            assert "is not known" in t("POST", "roles/app", **role | typo)["errors"][0]
        for name, namespace, ttl, words in (("web", "shop", "1h", "already exists"), ("own", "shop", "1m", "10 minutes"),
                                            ("own", "shop/../bank", "1h", "no name")):
            t("POST", "roles/app", name_template=name, **role)
            assert words in t("POST", "creds/app", kubernetes_namespace=namespace, ttl=ttl)["errors"][0]
            assert not objects(kube)
        lease = t("POST", "creds/app", kubernetes_namespace="shop")["lease_id"]
        t("POST", "config", service_account_jwt="ended")
        assert "status 401" in t("POST", "sys/leases/revoke", lease_id=lease)["errors"][0]
        t("POST", "config", **kube.config)
        kube.call("DELETE", f"{accounts}/own")
        account(kube, "shop", "own")
        assert not t("POST", "sys/leases/revoke", lease_id=lease) and not objects(kube)
        assert [item["metadata"]["name"] for item in kube.call("GET", accounts)["items"]] == ["own", "web"]
