"""The requests that external-secrets and cert-manager make of a vault, with the checks that they make of the responses."""
from harness.pki import openssl

POLICY = """
path "apps/*"          { capabilities = ["create", "read", "update", "delete", "list"] }
path "issuer/sign/web" { capabilities = ["update"] }
"""


def prepare(server):
    """Makes the mounts, and returns the name of a policy that allows both programs their work."""
    c = server.client
    server.mount("apps", "kv", options={"version": "2"})
    server.mount("issuer", "pki")
    c.must(c.write("issuer/root/generate/internal", common_name="ca", key_type="ec", ttl="700h"))
    c.must(c.write("issuer/roles/web", allowed_domains="example.com", allow_subdomains=True, key_type="any", require_cn=False, max_ttl="72h"))
    return server.policy("operators", POLICY)


class GoClient:
    """HashiCorp's library marks each request, and gives a body no content type."""

    def __init__(self, client, method, mount, role, jwt):
        self.client, self.token = client, ""
        self.token = self.call(method, f"{mount}/login", {"role": role, "jwt": jwt}).auth["client_token"]

    def call(self, method, path, body=None, status=200, **query):
        return self.client.must(self.client.call(method, path, body, {"X-Vault-Request": "true"}, self.token, query), status)


def external_secrets(client, mount, role, jwt):
    """Checks a store, pushes a secret, reads it in each way, deletes it, and gives up the token."""
    go = GoClient(client, "PUT", mount, role, jwt)
    own = go.call("GET", "auth/token/lookup-self").data
    assert own["type"] == "service" and type(own["ttl"]) is int and own["ttl"] >= 60 and own["expire_time"]

    # It takes a 404 for "no secret" only if that has neither warnings nor data.
    assert go.call("GET", "apps/data/shop/db", status=404).json == {"errors": []}
    label = {"managed-by": "external-secrets"}
    for version, password in enumerate(["first", "second"]):
        go.call("PUT", "apps/metadata/shop/db", {"custom_metadata": label}, 204)
        if not version:
            assert go.call("GET", "apps/data/shop/db", status=404).json == {"errors": []}
        go.call("PUT", "apps/data/shop/db", {"data": {"password": password}})
    assert go.call("GET", "apps/data/shop/db").data["data"] == {"password": "second"}
    assert go.call("GET", "apps/data/shop/db", version="1").data["data"] == {"password": "first"}
    assert go.call("GET", "apps/metadata/shop/db").data["custom_metadata"] == label
    assert [go.call("GET", path, list="true").data["keys"] for path in ("apps/metadata", "apps/metadata/shop")] == [["shop/"], ["db"]]

    go.call("DELETE", "apps/data/shop/db", status=204)
    assert go.call("GET", "apps/data/shop/db", status=404).data["data"] is None
    go.call("DELETE", "apps/metadata/shop/db", status=204)
    go.call("PUT", "auth/token/revoke-self", status=204)
    go.call("GET", "auth/token/lookup-self", status=403)


def cert_manager(client, mount, role, jwt, directory):
    """Checks an issuer, and has a certificate signed that has no common name. All fields are strings, also the empty ones."""
    go = GoClient(client, "POST", mount, role, jwt)
    go.call("GET", "sys/health")
    csr = directory / "csr"
    openssl("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", directory / "key", "-subj", "/", "-out", csr,
            "-addext", "subjectAltName=DNS:a.example.com,DNS:b.example.com")
    signed = go.call("POST", "issuer/sign/web", {"csr": csr.read_text(), "common_name": "", "alt_names": "a.example.com,b.example.com", "ip_sans": "",
                                                 "uri_sans": "", "ttl": "2160h0m0s", "exclude_cn_from_sans": "true"}).data
    assert signed["ca_chain"] == [signed["issuing_ca"]] and "private_key" not in signed
    for name in "certificate", "issuing_ca":
        (directory / name).write_text(signed[name])
    openssl("verify", "-CAfile", directory / "issuing_ca", "-verify_hostname", "b.example.com", directory / "certificate")
