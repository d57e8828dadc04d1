"""Fills HashiCorp's Vault for the test of an import, with every field of every role set.

Each part takes a Source, writes through its client, and notes the requests that both servers get after the import.
"""
import base64
import json
import subprocess
import time
import urllib.parse

from harness.postgres import Postgres
from harness.vault import b64
from originals import OriginalVault
from vault.auth_stubs import ACME, GitHub, Stub

LOOPBACK = ["127.0.0.0/8", "10.0.0.1/32"]
TOKENS = {"token_ttl": 3600, "token_max_ttl": 7200, "token_explicit_max_ttl": 10800, "token_period": 1800, "token_num_uses": 9,
          "token_policies": ["b", "a"], "token_bound_cidrs": LOOPBACK, "token_no_default_policy": True, "token_type": "service",
          "alias_metadata": {"team": "x"}}
OLD_TOKENS = {"policies": "b,a", "ttl": 3600, "max_ttl": 7200, "bound_cidrs": LOOPBACK}
TEXT, CONTEXT = b64("some text"), b64("a context")
PARTS = {}


class Source:
    def __init__(self, server, stack, fixture=None):
        """fixture(name) gives one of pytest's fixtures."""
        self.server, self.client, self.stack, self.fixture = server, server.client, stack, fixture
        self.requests, self.omitted, self.checks = [], [], []

    def write(self, path, body=None, /, **fields):
        response = self.client.must(self.client.write(path, body, **fields))
        return response.body and response.json["data"]

    def read(self, path):
        return self.client.must(self.client.read(path)).data

    def keep(self, path, body=None, /, **fields):
        """Writes an object that both servers must show alike."""
        self.later("GET", path)
        return self.write(path, body, **fields)

    def later(self, method, path, body=None, /, varies=(), ok=True, certificate=None):
        """ok says whether the request succeeds, so that two refusals do not pass by accident."""
        self.requests.append((method, path, body, varies, ok, certificate))

    def unsupported(self, path, /, **fields):
        """Writes an object that only HashiCorp's Vault takes, and that an import has to report."""
        if isinstance(self.server, OriginalVault):
            self.write(path, **fields)
            self.omitted.append("/" + path.split("/")[-1] + ":")

    def mount(self, kind):
        self.write(f"sys/mounts/{kind}", type=kind, config={"max_lease_ttl": "87600h"})

    def enable(self, kind):
        self.write(f"sys/auth/{kind}", type=kind)


def part(fill):
    PARTS[fill.__name__] = fill
    return fill


def openssl(*words, text=b""):
    return subprocess.run(["openssl", *map(str, words)], input=text, check=True, capture_output=True).stdout


def use_transit_key(s, name, kind, context):
    """What the newest version makes now must be accepted later."""
    if kind.startswith(("aes", "chacha", "rsa")):
        made = s.write(f"transit/encrypt/{name}", context, plaintext=TEXT)
        s.later("POST", f"transit/decrypt/{name}", {"ciphertext": made["ciphertext"], **context})
    if kind.startswith(("ed", "ecdsa", "rsa")):
        made = s.write(f"transit/sign/{name}", context, input=TEXT)
        s.later("POST", f"transit/verify/{name}", {"input": TEXT, "signature": made["signature"], **context})
    s.later("POST", f"transit/verify/{name}", {"input": TEXT, "hmac": s.write(f"transit/hmac/{name}", input=TEXT)["hmac"]})


@part
def transit(s):
    s.mount("transit")
    kinds = "aes128-gcm96 aes256-gcm96 chacha20-poly1305 ed25519 ecdsa-p256 ecdsa-p384 ecdsa-p521 rsa-2048 rsa-3072 rsa-4096".split()
    keys = {kind: {"type": kind} for kind in kinds} | {"hmac": {"type": "hmac", "key_size": 64}}
    keys |= {f"derived-{kind}": {"type": kind, "derived": True} for kind in kinds[:4]}
    keys |= {f"convergent-{kind}": {"type": kind, "derived": True, "convergent_encryption": True} for kind in kinds[:3]}
    for name, key in keys.items():
        context = {"context": CONTEXT} if "derived" in key else {}
        s.keep(f"transit/keys/{name}", key, exportable=True, allow_plaintext_backup=True, auto_rotate_period="48h")
        s.later("GET", f"transit/export/hmac-key/{name}")
        use_transit_key(s, name, key["type"], context)
        if name not in ("rsa-3072", "rsa-4096"):
            s.write(f"transit/keys/{name}/rotate")
            use_transit_key(s, name, key["type"], context)
        if "convergent_encryption" in key:
            s.later("POST", f"transit/encrypt/{name}", {"plaintext": TEXT, **context})
    for name, available in (("archived", 0), ("trimmed", 2)):
        s.keep(f"transit/keys/{name}")
        old = []
        for _ in range(4):
            old.append({"ciphertext": s.write(f"transit/encrypt/{name}", plaintext=TEXT)["ciphertext"]})
            s.write(f"transit/keys/{name}/rotate")
        s.write(f"transit/keys/{name}/config", min_decryption_version=4, min_encryption_version=4, deletion_allowed=True)
        if available:
            s.write(f"transit/keys/{name}/trim", min_available_version=available)
        s.later("POST", f"transit/decrypt/{name}", old[2], ok=False)
        s.later("POST", f"transit/keys/{name}/config", {"min_decryption_version": available or 1})
        for version, ciphertext in enumerate(old, 1):
            s.later("POST", f"transit/decrypt/{name}", ciphertext, ok=version >= available)
    for kind in ("ed25519", "ecdsa-p256", "rsa-2048"):
        public = s.read(f"transit/keys/{kind}")["keys"]["1"]["public_key"]
        if kind == "ed25519":
            public = f"-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA{public}\n-----END PUBLIC KEY-----\n"
        s.write(f"transit/keys/public-{kind}/import", type=kind, public_key=public)
        s.later("GET", f"transit/keys/public-{kind}")
        signature = s.write(f"transit/sign/{kind}", input=TEXT, key_version=1)["signature"]
        s.later("POST", f"transit/verify/public-{kind}", {"input": TEXT, "signature": signature})
    private, key_file = s.read("transit/export/signing-key/ecdsa-p256/2")["keys"]["2"], s.server.dir / "transit.key"
    key_file.write_text(private)
    s.write("transit/keys/ecdsa-p256/set-certificate", certificate_chain=openssl("req", "-x509", "-key", key_file, "-subj", "/CN=t",
                                                                                     "-addext", "basicConstraints=CA:FALSE").decode())
    s.later("GET", "transit/export/certificate-chain/ecdsa-p256/2")
    backup = s.read("transit/backup/ecdsa-p384")["backup"]
    s.write("transit/restore/restored", backup=backup)
    s.later("GET", "transit/keys/restored")
    s.later("POST", "transit/restore/afterwards", {"backup": backup})
    s.later("GET", "transit/export/signing-key/afterwards")
    s.write("transit/keys/wrapper/import", type="rsa-4096", public_key=s.read("transit/wrapping_key")["public_key"])
    for kind in kinds[:3]:
        wrapped = s.read(f"transit/byok-export/wrapper/{kind}")["keys"]["1"]
        s.write(f"transit/keys/brought-{kind}/import", type=kind, ciphertext=wrapped, derived=True, allow_rotation=True)
        s.later("GET", f"transit/keys/brought-{kind}")
        use_transit_key(s, f"brought-{kind}", kind, {"context": CONTEXT})
    s.later("POST", "transit/keys/late/import", {"type": kind, "ciphertext": wrapped})
    s.later("GET", "transit/wrapping_key")
    s.keep("transit/config/keys", disable_upsert=True)
    s.keep("transit/cache-config", size=50)
    s.later("LIST", "transit/keys")


PKI_ROLE = {
    "issuer_ref": "middle", "ttl": "1h", "max_ttl": "2h", "allow_localhost": False, "allowed_domains": ["a.test", "*.b.test"],
    **dict.fromkeys("allowed_domains_template allow_bare_domains allow_subdomains allow_glob_domains allow_any_name use_pss no_store "
                    "allowed_uri_sans_template code_signing_flag email_protection_flag basic_constraints_valid_for_non_ca".split(), True),
    **dict.fromkeys("allow_wildcard_certificates enforce_hostnames allow_ip_sans server_flag client_flag use_csr_common_name "
                    "use_csr_sans require_cn".split(), False),
    **{name: [f"{name} 1, inc", "2"] for name in "ou organization country locality province street_address postal_code".split()},
    "allowed_uri_sans": ["spiffe://*"], "allowed_other_sans": ["1.2.3;UTF8:*"], "allowed_serial_numbers": ["1*"], "allowed_user_ids": ["u"],
    "serial_number_source": "json", "key_type": "rsa", "key_bits": 3072, "signature_bits": 384, "key_usage": ["DigitalSignature"],
    "ext_key_usage": ["TimeStamping"], "ext_key_usage_oids": ["1.2.3.4"], "cn_validations": ["email"],
    "policy_identifiers": '[{"oid": "1.2.3", "notice": "a, b"}]', "not_before_duration": "90s", "not_after": "2040-01-01T00:00:00Z"}
URLS = {name: [f"http://127.0.0.1:1/{name}/{{{{issuer_id}}}}"]
        for name in ("issuing_certificates", "crl_distribution_points", "delta_crl_distribution_points", "ocsp_servers")}


def crl_of(client, issuer):
    """The number of an issuer's CRL, and its serial numbers with the times of their revocation."""
    lines = [line.strip() for line in openssl("crl", "-noout", "-text", text=client.read(f"pki/issuer/{issuer}/crl/pem").body).decode().splitlines()]
    return (int(lines[lines.index("X509v3 CRL Number:") + 1]),
            sorted((line, lines[i + 1]) for i, line in enumerate(lines) if line.startswith("Serial Number:")))


@part
def pki(s):
    s.mount("pki")
    s.keep("pki/config/cluster", path="http://127.0.0.1:1/v1/pki", aia_path="http://127.0.0.1:1/aia")
    for name, kind in (("root", "ec"), ("second", "rsa"), ("third", "ed25519")):
        s.write("pki/root/generate/internal", common_name=name, issuer_name=name, key_name=name, key_type=kind, ttl="80000h")
        s.later("GET", f"pki/key/{name}")
    for name in ("middle", "lost"):
        request = s.write("pki/intermediate/generate/internal", common_name=name, key_type="ec")["csr"]
        signed = s.write("pki/issuer/root/sign-intermediate", csr=request, ttl="70000h")
        issuer = s.write("pki/intermediate/set-signed", certificate=signed["certificate"])["imported_issuers"][0]
        s.write(f"pki/issuer/{issuer}", issuer_name=name)
    s.write("pki/issuer/lost/revoke")
    s.write("pki/issuers/import/cert", pem_bundle=s.server.tls.ca.read_text())
    s.write("pki/keys/generate/internal", key_type="ec", key_name="spare")
    s.write("pki/issuer/second", URLS, issuer_name="second", enable_aia_url_templating=True, leaf_not_after_behavior="truncate",
            revocation_signature_algorithm="SHA384WithRSAPSS", manual_chain="self,third", usage="issuing-certificates,crl-signing")
    s.write("pki/issuer/third", issuer_name="third", leaf_not_after_behavior="always_enforce_err", usage="read-only")
    s.write("pki/issuer/root", issuer_name="root", leaf_not_after_behavior="permit")
    for issuer in s.client.list("pki/issuers").data["keys"]:
        s.later("GET", f"pki/issuer/{issuer}")
    s.keep("pki/config/issuers", default="middle", default_follows_latest_issuer=True)
    s.keep("pki/config/keys", default="spare")
    s.keep("pki/config/urls", URLS, enable_templating=True)
    s.keep("pki/roles/full", PKI_ROLE)
    s.keep("pki/roles/Bare", key_usage=[], not_before_duration=0, policy_identifiers="1.2.3,1.2.4")
    s.keep("pki/roles/web", allowed_domains="web.test", allow_subdomains=True, key_type="ec", ttl="1h", generate_lease=True)
    serials = [s.write(f"pki/issuer/{issuer}/issue/web", common_name="a.web.test")["serial_number"] for issuer in ["middle", "second"] * 3]
    for serial in serials[:4]:
        s.write("pki/revoke", serial_number=serial)
    for serial in serials:
        s.later("GET", f"pki/cert/{serial}")
    s.keep("pki/config/crl", expiry="50h", ocsp_disable=True, ocsp_expiry="3h", auto_rebuild=True, auto_rebuild_grace_period="5h",
           enable_delta=True, delta_rebuild_interval="20m", max_crl_entries=5000)
    s.keep("pki/config/auto-tidy", dict.fromkeys("enabled tidy_cert_store tidy_revoked_certs tidy_revoked_cert_issuer_associations "
                                                 "tidy_expired_issuers tidy_move_legacy_ca_bundle tidy_acme maintain_stored_certificate_counts "
                                                 "publish_stored_certificate_count_metrics".split(), True),
           interval_duration="5h", safety_buffer="6h", issuer_safety_buffer="7h", acme_account_safety_buffer="8h", pause_duration="20ms",
           revocation_queue_safety_buffer="9h", min_startup_backoff_duration="1h", max_startup_backoff_duration="2h")
    for path in ("issuers", "keys", "roles", "certs", "certs/revoked"):
        s.later("LIST", f"pki/{path}")
    s.later("POST", "pki/issue/web", {"common_name": "b.web.test"},
            varies=("certificate", "private_key", "serial_number", "expiration", "not_before"))
    s.later("POST", "pki/issue/web", {"common_name": "b.other.test"}, ok=False)
    s.later("POST", "pki/issuer/lost/issue/web", {"common_name": "b.web.test"}, ok=False)
    s.read("pki/crl/rotate")
    before = {issuer: crl_of(s.client, issuer) for issuer in ("root", "middle", "second")}

    def crls_go_on(client):
        for issuer, (number, entries) in before.items():
            assert entries and crl_of(client, issuer)[1] == entries and crl_of(client, issuer)[0] > number, issuer
    s.checks.append(crls_go_on)


@part
def database(s):
    pg = s.stack.enter_context(Postgres())
    pg.sql("CREATE ROLE admin LOGIN SUPERUSER PASSWORD 'secret'; CREATE ROLE one LOGIN; CREATE ROLE two LOGIN")
    s.mount("database")
    s.write("sys/policies/password/long", policy='length = 30\nrule "charset" { charset = "abcdefgh" }')
    change = ["ALTER ROLE \"{{name}}\" WITH PASSWORD '{{password}}'"]
    s.keep("database/config/pg", plugin_name="postgresql-database-plugin", username="admin", password="secret", allowed_roles="r*,s*",
           connection_url="postgresql://{{username}}:{{password}}@/postgres?host=" + urllib.parse.quote(str(pg.socket), ""), password_policy="long",
           max_open_connections=3, max_idle_connections="2", max_connection_lifetime="5m", username_template="u-{{random 12}}",
           disable_escaping=True, password_authentication="scram-sha-256", root_rotation_statements=change)
    s.write("database/rotate-root/pg")
    s.keep("database/roles/r", db_name="pg", default_ttl="1h", max_ttl="2h", creation_statements=["CREATE ROLE \"{{name}}\" LOGIN", *change],
           revocation_statements=["DROP ROLE \"{{name}}\""], rollback_statements=["SELECT 1, 2"], renew_statements=["SELECT 3"])
    s.keep("database/static-roles/s1", db_name="pg", username="one", rotation_period="100h", rotation_statements=change)
    s.keep("database/static-roles/s2", db_name="pg", username="two", rotation_schedule=f"0 3 1 {(time.gmtime().tm_mon + 5) % 12 + 1} *",
           rotation_window="2h")
    for name in ("s1", "s2"):
        s.later("GET", f"database/static-creds/{name}", varies=("ttl",))
    due = {name: time.time() + s.read(f"database/static-creds/{name}")["ttl"] for name in ("s1", "s2")}

    def rotations_keep_their_times(client):
        for name, moment in due.items():
            assert abs(time.time() + client.read(f"database/static-creds/{name}").data["ttl"] - moment) < 1800, name
    s.checks.append(rotations_keep_their_times)
    s.later("GET", "database/creds/r", varies=("username", "password"))
    s.later("POST", "database/rotate-role/s1")
    s.unsupported("database/config/ms", plugin_name="mssql-database-plugin", connection_url="sqlserver://u:p@127.0.0.1:1", verify_connection=False)


@part
def totp(s):
    s.mount("totp")
    for name, algorithm in (("a@b.test", "SHA1"), ("B", "SHA256"), ("c", "SHA512")):
        s.keep(f"totp/keys/{name}", generate=True, issuer="i", account_name="n", algorithm=algorithm, digits=8, period="8760h", skew=0)
        s.later("GET", f"totp/code/{name}")
    s.keep("totp/keys/d", url="otpauth://totp/i:n?secret=mfrggzdfmy&period=31536000")
    s.later("GET", "totp/code/d")


@part
def userpass(s):
    s.enable("userpass")
    for name, fields in (("full", TOKENS), ("Old", OLD_TOKENS), ("batch", {"token_type": "batch"})):
        s.keep(f"auth/userpass/users/{name}", fields, password="right")
        s.later("POST", f"auth/userpass/login/{name}", {"password": "right"})
        s.later("POST", f"auth/userpass/login/{name}", {"password": "wrong"}, ok=False)
    s.write("auth/userpass/users/far", password="right", token_bound_cidrs="10.0.0.0/8,fd00::/8")
    s.later("POST", "auth/userpass/login/far", {"password": "right"}, ok=False)


@part
def approle(s):
    s.enable("approle")
    roles = {"full": {**TOKENS, "secret_id_bound_cidrs": LOOPBACK, "secret_id_num_uses": 3, "secret_id_ttl": "5h"},
             "Local": {"local_secret_ids": True, "policies": "a", "period": 1800, "role_id": "chosen", "token_type": "service"}}
    for name, fields in roles.items():
        role = f"auth/approle/role/{name}"
        s.keep(role, fields)
        login = {"role_id": s.read(f"{role}/role-id")["role_id"]}
        kept = s.write(f"{role}/secret-id", metadata='{"a": "b"}', cidr_list="127.0.0.1/32", token_bound_cidrs="127.0.0.0/24", num_uses=3, ttl="4h")
        gone = s.write(f"{role}/secret-id")["secret_id"]
        s.write(f"{role}/secret-id/destroy", secret_id=gone)
        s.write(f"{role}/custom-secret-id", secret_id="my own")
        s.write("auth/approle/login", login, secret_id=kept["secret_id"])
        s.later("LIST", f"{role}/secret-id")
        s.later("POST", f"{role}/secret-id/lookup", {"secret_id": "my own"})
        s.later("POST", f"{role}/secret-id-accessor/lookup", {"secret_id_accessor": kept["secret_id_accessor"]}, varies=("last_updated_time",))
        s.later("POST", f"{role}/custom-secret-id", {"secret_id": "my own"}, ok=False)
        s.later("POST", f"{role}/custom-secret-id", {"secret_id": "new"}, varies=("secret_id_accessor",))
        for secret, ok in ((kept["secret_id"], True), (kept["secret_id"], True), (kept["secret_id"], False), (gone, False), ("my own", True),
                           ("new", True)):
            s.later("POST", "auth/approle/login", {**login, "secret_id": secret}, ok=ok)
    s.keep("auth/approle/role/open", bind_secret_id=False, secret_id_bound_cidrs=LOOPBACK, role_id="open")
    s.later("POST", "auth/approle/login", {"role_id": "open"})


@part
def cert(s):
    s.enable("cert")
    s.mount("pki")
    ca = s.write("pki/root/generate/internal", common_name="clients", key_type="ec", ttl="100h")["certificate"]
    s.write("pki/roles/any", allow_any_name=True, key_type="ec", ttl="1h", organization="o", ou="u")
    good, revoked, other = (s.write("pki/issue/any", common_name=name) for name in ("a.test", "b.test", "c.other"))
    s.write("pki/revoke", serial_number=revoked["serial_number"])
    s.keep("auth/cert/crls/list", crl=s.read("pki/cert/crl")["certificate"])
    s.keep("auth/cert/config", disable_binding=True, enable_identity_alias_metadata=True, ocsp_cache_size=7, role_cache_size=8)
    s.keep("auth/cert/certs/web", TOKENS, certificate=ca, display_name="shown", allowed_common_names="*.test", allowed_organizations="o",
           allowed_organizational_units="u", allowed_dns_sans="*.test", allowed_names="*.test", allowed_metadata_extensions="1.2.3")
    s.keep("auth/cert/certs/strict", OLD_TOKENS, certificate=ca, period=1800, allowed_email_sans="a@b", allowed_uri_sans="spiffe://a",
           required_extensions="1.2.3:x", ocsp_ca_certificates=ca, ocsp_servers_override="http://127.0.0.1:1", ocsp_fail_open=True,
           ocsp_query_all_servers=True, ocsp_max_retries=2, ocsp_this_update_max_age="1h")
    for shown, name, ok in ((good, "web", True), (good, "", True), (good, "strict", False), (revoked, "web", False), (other, "web", False)):
        s.later("POST", "auth/cert/login", {"name": name}, ok=ok, certificate=shown["certificate"] + "\n" + shown["private_key"])
    # No client has a certificate of this authority, so Vault asks no responder.
    s.unsupported("auth/cert/certs/ocsp", certificate=s.server.tls.ca.read_text(), ocsp_enabled=True)


@part
def jwt(s):
    def url64(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    def token(**claims):
        claims = {"iss": "issuer", "sub": "me", "aud": "us", "nbf": 1, "exp": int(time.time()) + 86400, "team": "a1", "groups": ["g"], **claims}
        signed = url64(b'{"alg":"RS256"}') + b"." + url64(json.dumps(claims).encode())
        return (signed + b"." + url64(openssl("dgst", "-sha256", "-sign", key, text=signed))).decode()

    key = s.server.dir / "jwt.key"
    openssl("genrsa", "-out", key, 2048)
    s.enable("jwt")
    s.keep("auth/jwt/config", jwt_validation_pubkeys=[openssl("pkey", "-pubout", "-in", key).decode()], bound_issuer="issuer",
           jwt_supported_algs="RS256", default_role="full", namespace_in_state=False)
    s.keep("auth/jwt/role/full", TOKENS, role_type="jwt", bound_audiences="us", bound_subject="me", bound_claims={"team": ["a*", "b"]},
           bound_claims_type="glob", claim_mappings={"team": "t"}, user_claim="/sub", user_claim_json_pointer=True, groups_claim="groups",
           oidc_scopes="s", allowed_redirect_uris="http://127.0.0.1:1/", expiration_leeway=10, not_before_leeway=20, clock_skew_leeway=-1,
           verbose_oidc_logging=True, max_age=60)
    s.keep("auth/jwt/role/old", OLD_TOKENS, role_type="jwt", user_claim="sub", bound_audiences="us", period=1800,
           **{"num_uses" if isinstance(s.server, OriginalVault) else "token_num_uses": 4})
    for role, claims, ok in (("", {}, True), ("old", {}, True), ("full", {"team": "c"}, False), ("full", {"iss": "other"}, False)):
        s.later("POST", "auth/jwt/login", {"role": role, "jwt": token(**claims)}, ok=ok)
    s.write("auth/jwt/role/browser", user_claim="sub", allowed_redirect_uris="http://127.0.0.1:1/")
    account = json.dumps({"type": "service_account", "client_email": "a@b.test", "private_key": key.read_text(), "token_uri": "http://127.0.0.1:1/"})
    for name, more in ("azure", {}), ("gsuite", {"gsuite_service_account": account, "gsuite_admin_impersonate": "c@b.test", "groups_recurse_max_depth": 2}):
        s.write(f"sys/auth/{name}", type="oidc")
        s.keep(f"auth/{name}/config", jwt_validation_pubkeys=[openssl("pkey", "-pubout", "-in", key).decode()],
               provider_config={"provider": name, "fetch_groups": True, **more})


@part
def github(s):
    s.enable("github")
    hub = GitHub()
    hub.accounts["t"] = {"login": "ann", "orgs": [ACME], "teams": [hub.team("dev")]}
    # Vault asks for the first page without naming it.
    stub = s.stack.enter_context(Stub(lambda path, query, headers: hub(path, {"page": ["1"], **query}, headers)))
    s.write("auth/github/config", TOKENS, organization="acme", base_url=f"{stub.url}/")
    # As releases before 1.10 stored it. The first login asks for the id.
    raw = f"sys/raw/auth/{s.read('sys/auth')['github/']['uuid']}/config"
    s.write(raw, value=json.dumps({**json.loads(s.read(raw)["value"]), "organization_id": 0}))
    s.later("POST", "auth/github/login", {"token": "t"})
    s.later("POST", "auth/github/login", {"token": "other"}, ok=False)
    s.later("GET", "auth/github/config")
    s.keep("auth/github/map/teams/dev", value="b,a")
    s.keep("auth/github/map/users/ann", value="c")
    s.later("LIST", "auth/github/map/teams")
