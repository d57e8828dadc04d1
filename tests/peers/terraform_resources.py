"""Each resource of terraform-provider-vault whose API we serve, with the arguments that it needs and with options.

A group maps TYPE.NAME, without the prefix vault_, to (required, options). An option replaces a required argument of its name."""
import json

from harness.slapd import DYNAMIC_ROLE, PEOPLE, SERVICE


def ref(text):
    return f"${{vault_{text}}}"


def on(names):
    return dict.fromkeys(names.split(), True)


def off(names):
    return dict.fromkeys(names.split(), False)


CA, CERT, KEY, CSR = (f'${{file("{name}")}}' for name in ("ca.pem", "client.pem", "client.key", "client.csr"))
PUBLIC_KEY = '${trimspace(file("client.pub"))}'
TOKEN = dict(token_ttl=600, token_max_ttl=7200, token_explicit_max_ttl=9000, token_period=300, token_num_uses=50, token_type="service",
             token_policies=["web", "base"], token_bound_cidrs=["127.0.0.0/8", "10.1.2.3", "fd00::/8"], token_no_default_policy=True)
HEADERS = dict(audit_non_hmac_request_keys=["b", "a"], audit_non_hmac_response_keys=["d", "c"], listing_visibility="unauth",
               passthrough_request_headers=["x-trace", "Accept"], allowed_response_headers=["x-trace", "Link"])
MOUNT = dict(HEADERS, description="Für <alle>", default_lease_ttl_seconds=5400, max_lease_ttl_seconds=90000)
TUNE = dict(description="Logins", tune=[dict(HEADERS, default_lease_ttl="90m", max_lease_ttl="25h", token_type="default-batch")])
RULES = 'rule "charset" { charset = "abcdefgh12345678" }'

APPROLE = dict(backend=ref("auth_backend.approle.path"), role_name=ref("approle_auth_backend_role.a.role_name"))
GITHUB, LDAP = dict(backend=ref("github_auth_backend.a.id")), dict(backend=ref("ldap_auth_backend.a.path"))
KUBERNETES = dict(backend=ref("auth_backend.kubernetes.path"))
AUTH = {
    **{f"auth_backend.{name}": (dict(type=name), TUNE) for name in ("approle", "cert", "kubernetes")},
    "auth_backend.moved": (dict(type="userpass", path="old"), dict(path="people/new")),
    "auth_backend.local": (dict(type="userpass"), on("local")),
    "approle_auth_backend_role.a": (dict(APPROLE, role_name="a"), dict(
        TOKEN, role_id="own", secret_id_bound_cidrs=["127.0.0.0/8", "10.1.2.3/32"], secret_id_num_uses=9, secret_id_ttl=7200)),
    "approle_auth_backend_role.b": (dict(APPROLE, role_name="Mixed.Case"), dict(
        bind_secret_id=False, token_bound_cidrs=["10.0.0.0/8"], token_type="batch")),
    "approle_auth_backend_role.plain": (dict(APPROLE, role_name="plain"), {}),
    "approle_auth_backend_role_secret_id.a": (APPROLE, dict(cidr_list=["127.0.0.1/32"], metadata='{"a":"b"}', num_uses=5, ttl=3600, secret_id="own")),
    "approle_auth_backend_role_secret_id.wrapped": (dict(APPROLE, role_name=ref("approle_auth_backend_role.plain.role_name")),
                                                    dict(wrapping_ttl="1h", with_wrapped_accessor=True)),
    "cert_auth_backend_role.a": (dict(backend=ref("auth_backend.cert.path"), name="a", certificate=CA), dict(
        TOKEN, display_name="Web", allowed_names=["b", "A"], allowed_common_names=["B.example.com"], allowed_dns_sans=["*.example.com"],
        allowed_email_sans=["*@example.com"], allowed_organizational_units=["Web, EU"], allowed_uri_sans=["spiffe://a/*"],
        required_extensions=["1.2.3:x"])),
    "cert_auth_backend_role.ocsp": (dict(backend=ref("auth_backend.cert.path"), name="ocsp", certificate=CA), dict(
        on("ocsp_fail_open ocsp_query_all_servers"), ocsp_ca_certificates=CA, ocsp_max_retries=2, ocsp_this_update_max_age=600,
        ocsp_servers_override=["http://${var.vault}/v1/pki/ocsp"])),
    "github_auth_backend.a": (dict(organization="Example", organization_id=42, base_url="http://${var.vault}/"), TOKEN),
    "github_team.a": (dict(GITHUB, team="web"), dict(policies=["web", "Base"])),
    "github_user.a": (dict(GITHUB, user="Bot"), dict(policies=["web", "base"])),
    "jwt_auth_backend.a": (dict(jwt_validation_pubkeys=[PUBLIC_KEY]), dict(
        TUNE, bound_issuer="ci", default_role="a", jwt_supported_algs=["RS256", "ES256"], namespace_in_state=False)),
    "jwt_auth_backend_role.a": (dict(backend=ref("jwt_auth_backend.a.path"), role_name="a", role_type="jwt", user_claim="sub", bound_subject="a"), dict(
        TOKEN, bound_audiences=["b", "a"], bound_claims={"/a/b": "x,y", "c": "true"}, bound_claims_type="glob", claim_mappings={"/a/b": "b"},
        clock_skew_leeway=-1, expiration_leeway=30, not_before_leeway=-1, groups_claim="/g", user_claim="/u", user_claim_json_pointer=True)),
    "identity_oidc_provider.own": (dict(name="own", https_enabled=False, issuer_host="${var.vault}"), {}),
    "jwt_auth_backend.oidc": (dict(type="oidc", path="oidc", oidc_discovery_url=ref("identity_oidc_provider.own.issuer")), dict(
        oidc_client_id="vault", oidc_client_secret="secret", oidc_discovery_ca_pem=CA, oidc_response_mode="form_post",
        oidc_response_types=["code"], provider_config={"provider": "azure"})),
    "jwt_auth_backend_role.oidc": (
        dict(backend=ref("jwt_auth_backend.oidc.path"), role_name="a", user_claim="sub", allowed_redirect_uris=["http://localhost:8250/"]),
        dict(max_age=600, oidc_scopes=["profile", "email"], verbose_oidc_logging=True)),
    "kubernetes_auth_backend_config.a": (dict(KUBERNETES, kubernetes_host="https://${var.vault}", kubernetes_ca_cert=CA, disable_local_ca_jwt=True), dict(
        disable_iss_validation=False, issuer="api", pem_keys=[PUBLIC_KEY], use_annotations_as_alias_metadata=True)),
    "kubernetes_auth_backend_role.a": (dict(KUBERNETES, role_name="a", bound_service_account_names=["*"], bound_service_account_namespaces=["a"]), dict(
        TOKEN, alias_name_source="serviceaccount_name", audience="vault", bound_service_account_namespace_selector='{"matchLabels":{"a":"b"}}')),
    "ldap_auth_backend.a": (dict(url="ldap://${var.vault}"), dict(
        TOKEN | on("anonymous_group_search case_sensitive_names discoverdn enable_samaccountname_login insecure_tls starttls "
                          "use_token_groups username_as_alias"),
        binddn="CN=vault", bindpass="secret", certificate=CA, client_tls_cert=CERT, client_tls_key=KEY, connection_timeout=7, request_timeout=9,
        dereference_aliases="always", groupattr="memberOf", groupdn="OU=Groups", groupfilter="(member={{.UserDN}})", max_page_size=100,
        tls_min_version="tls13", tls_max_version="tls13", upndomain="EXAMPLE.COM", userattr="sAMAccountName", userdn="OU=Users",
        userfilter="({{.UserAttr}}={{.Username}})")),
    "ldap_auth_backend_group.a": (dict(LDAP, groupname="domain admins"), dict(policies=["web", "base"])),
    "ldap_auth_backend_user.a": (dict(LDAP, username="ann"), dict(policies=["web"], groups=["Ops", "dev"])),
    "token_auth_backend_role.a": (dict(role_name="a"), dict(
        {name: value for name, value in TOKEN.items() if name not in ("token_ttl", "token_max_ttl", "token_policies")},
        allowed_entity_aliases=["b*", "a"], allowed_policies=["web"], allowed_policies_glob=["t-*"], disallowed_policies=["default"],
        disallowed_policies_glob=["x*"], orphan=True, renewable=False, path_suffix="second")),
    "token.a": (dict(policies=["web"], ttl="1h"), dict(
        on("no_default_policy no_parent renewable"), display_name="job", explicit_max_ttl="9h", metadata={"a": "b"}, num_uses=9, period="2h",
        renew_increment=600, renew_min_lease=60)),
    "token.wrapped": (dict(policies=["web"], ttl="1h"), dict(wrapping_ttl="1h")),
}

ENTITY, GROUP, ACCESSOR = ref("identity_entity.a.id"), ref("identity_group.a.id"), ref("auth_backend.a.accessor")
SHARED, OIDC_KEY = dict(group_id=ref("identity_group.shared.id")), ref("identity_oidc_key.a.name")
TEMPLATE = '{"name": {{identity.entity.name}}}'
SYSTEM = {
    "audit_request_header.a": (dict(name="X-Trace"), on("hmac")),
    "auth_backend.a": (dict(type="approle"), {}),
    "password_policy.a": (dict(name="a", policy=f"length = 20\n{RULES}"), dict(policy=f"length = 30\r\n{RULES}\r\n")),
    "policy.a": (dict(name="Team/a", policy="# Nothing.\n"), dict(policy=json.dumps({"path": {"a/*": {"capabilities": ["read"]}}}))),
    "quota_config.a": ({}, dict(on("enable_rate_limit_audit_logging enable_rate_limit_response_headers"),
                                rate_limit_exempt_paths=["sys/leader", "sys/health"], absolute_rate_limit_exempt_paths=["sys/init"])),
    "quota_rate_limit.a": (dict(name="a", rate=9000), dict(
        path=f"auth/{ref('auth_backend.a.path')}/", role="web", rate=0.5, interval=90, block_interval=30)),
    "raft_autopilot.a": ({}, dict(cleanup_dead_servers=True, dead_server_last_contact_threshold="1h30m0s", last_contact_threshold="20s",
                                  max_trailing_logs=500, min_quorum=5, server_stabilization_time="1m0s")),
    "sys_config_cors.a": (dict(allowed_origins=["*"]), dict(allowed_origins=["https://b.example", "https://a.example"], allowed_headers=["X-Trace"])),
    "identity_entity.a": ({}, dict(name="Ann Lee", disabled=True, metadata={"a": "b"}, policies=["web", "Base"])),
    "identity_entity.b": (on("external_policies"), {}),
    "identity_entity_alias.a": (dict(name="a", canonical_id=ENTITY, mount_accessor=ACCESSOR), dict(
        name="Ann@example.com", canonical_id=ref("identity_entity.b.id"), custom_metadata={"a": "b"})),
    "identity_entity_policies.a": (dict(entity_id=ref("identity_entity.b.id"), policies=["a"]), dict(policies=["c", "b"], exclusive=False)),
    "identity_group.a": ({}, dict(name="Web Team", metadata={"a": "b"}, policies=["web", "Base"], member_entity_ids=[ENTITY],
                                  member_group_ids=[ref("identity_group.external.id")])),
    "identity_group.external": (dict(type="external"), dict(name="outside", policies=["a"])),
    "identity_group.shared": (on("external_member_entity_ids external_member_group_ids external_policies"), dict(name="shared")),
    "identity_group_alias.a": (dict(name="a", canonical_id=ref("identity_group.external.id"), mount_accessor=ACCESSOR), dict(name="/Org/B")),
    "identity_group_member_entity_ids.a": (SHARED, dict(member_entity_ids=[ENTITY])),
    "identity_group_member_group_ids.a": (SHARED, dict(member_group_ids=[GROUP])),
    "identity_group_policies.a": (dict(SHARED, policies=["a"]), dict(policies=["c", "b"], exclusive=False)),
    "identity_mfa_totp.a": (dict(issuer="a"), dict(algorithm="SHA512", digits=8, key_size=30, max_validation_attempts=2, period=45, qr_size=100, skew=0)),
    "identity_mfa_login_enforcement.a": (dict(name="a", mfa_method_ids=[ref("identity_mfa_totp.a.method_id")], auth_method_accessors=[ACCESSOR]), dict(
        auth_method_types=["approle"], identity_entity_ids=[ENTITY], identity_group_ids=[GROUP])),
    "identity_oidc.a": (dict(issuer="http://a.example"), dict(issuer="https://vault.example.com:8200")),
    "identity_oidc_assignment.a": (dict(name="a"), dict(entity_ids=[ENTITY], group_ids=[GROUP])),
    "identity_oidc_key.a": (dict(name="a"), dict(algorithm="EdDSA", allowed_client_ids=["*"], rotation_period=36000, verification_ttl=90000)),
    "identity_oidc_key.b": (dict(name="b", algorithm="ES384"), {}),
    "identity_oidc_key_allowed_client_id.a": (dict(key_name=ref("identity_oidc_key.b.name"), allowed_client_id="a"), dict(allowed_client_id="b")),
    "identity_oidc_client.a": (dict(name="a"), dict(
        access_token_ttl=600, id_token_ttl=900, assignments=["allow_all"], redirect_uris=["https://b.example/", "app://a"])),
    "identity_oidc_client.public": (dict(name="public", key=OIDC_KEY, client_type="public"), dict(id_token_ttl=900)),
    "identity_oidc_provider.a": (dict(name="a", scopes_supported=[ref("identity_oidc_scope.a.name")]), dict(
        allowed_client_ids=["*"], issuer_host="vault.example.com")),
    "identity_oidc_role.a": (dict(name="a", key=OIDC_KEY), dict(client_id="own", template=TEMPLATE, ttl=600)),
    "identity_oidc_scope.a": (dict(name="a", template="{}"), dict(description="Names", template=TEMPLATE)),
}

KV1, KV2, SSH = ref("mount.kv.path"), ref("kv_secret_backend_v2.a.mount"), dict(backend=ref("mount.ssh.path"))
TRANSIT = dict(backend=ref("transit_secret_cache_config.a.backend"), deletion_allowed=True)
DATA, OTHER_DATA = dict(data_json='{"a":"b"}'), dict(data_json='{"a":null,"b":[1.5,{}],"c":"<ü>","d":12345678901}')
SECRETS = {
    **{f"mount.{name}": (dict(type=name, path=name), MOUNT) for name in ("kv", "kv-v2", "ssh", "transit", "totp")},
    "mount.moved": (dict(type="kv", path="old"), dict(path="teams/new")),
    "mount.generic": (dict(type="generic", path="generic"), on("local seal_wrap external_entropy_access force_no_cache")),
    "generic_endpoint.a": (dict(DATA, path=f"{KV1}/endpoint"), OTHER_DATA | on("ignore_absent_fields")),
    "generic_secret.a": (dict(DATA, path=f"{KV2}/generic"), OTHER_DATA | on("delete_all_versions")),
    "kv_secret.a": (dict(DATA, path=f"{KV1}/a b/c"), OTHER_DATA),
    "kv_secret_backend_v2.a": (dict(mount=ref("mount.kv-v2.path")), dict(delete_version_after=90000, max_versions=4)),
    "kv_secret_v2.a": (dict(DATA, mount=KV2, name="a b/c"), dict(
        OTHER_DATA, cas=1, delete_all_versions=True, custom_metadata=dict(data={"a": "b"}, delete_version_after=5400, max_versions=2))),
    "ssh_secret_backend_ca.a": (dict(SSH, generate_signing_key=True, key_type="ed25519"), dict(key_type="ec", key_bits=384)),
    "ssh_secret_backend_role.ca": (dict(SSH, name="ca", key_type="ca", allow_user_certificates=True), dict(
        on("allow_bare_domains allow_empty_principals allow_host_certificates allow_subdomains allow_user_key_ids allowed_domains_template "
           "allowed_users_template default_extensions_template default_user_template"),
        algorithm_signer="rsa-sha2-256", allowed_critical_options="force-command", allowed_domains="b.example, a.example", allowed_extensions="*",
        allowed_users="bo, ann", default_critical_options={"force-command": "ls"}, default_extensions={"permit-pty": ""}, default_user="ann",
        key_id_format="{{role_name}}", max_ttl="7200", ttl="600", not_before_duration="90",
        allowed_user_key_config=[dict(type="rsa", lengths=[4096, 2048]), dict(type="ed25519", lengths=[0])])),
    "ssh_secret_backend_role.otp": (dict(SSH, name="otp", key_type="otp", default_user="ann"), dict(
        cidr_list="10.0.0.0/8,192.168.0.0/16", exclude_cidr_list=["10.1.0.0/16", "10.2.0.0/16"], port=2222, allowed_users="bo")),
    "transit_secret_cache_config.a": (dict(backend=ref("mount.transit.path"), size=0), dict(size=100)),
    "transit_secret_backend_key.a": (dict(TRANSIT, name="a"), dict(auto_rotate_period=7200, min_encryption_version=1)),
    "transit_secret_backend_key.b": (dict(TRANSIT | on("exportable allow_plaintext_backup"), name="b"), dict(type="ed25519", derived=True, context="YQ==")),
    "transit_secret_backend_key.c": (dict(TRANSIT, name="c"), dict(type="ecdsa-p521")),
}

ROOT, EC = dict(backend=ref("pki_secret_backend_root_cert.root.backend")), dict(key_type="ec", key_bits=256)
ISSUER, SUB = ref("pki_secret_backend_root_cert.root.issuer_id"), dict(backend=ref("mount.sub.path"))
SUBJECT = dict(country="NL", locality="Utrecht", organization="Example", ou="Web", postal_code="3511", province="U", street_address="Main 1")
NAMES = dict(alt_names=["b.example.com"], ip_sans=["10.1.2.3"], uri_sans=["spiffe://a/b"], other_sans=["1.2.3;UTF8:x"], exclude_cn_from_sans=True)
URLS = {name: ["http://b.example/{{issuer_id}}", "http://a.example"] for name in ("crl_distribution_points", "issuing_certificates", "ocsp_servers")}
LEAF = dict(ROOT, name=ref("pki_secret_backend_role.any.name"), common_name="a.example.com", ttl="1h")
LEAF_OPTIONS = dict(NAMES, auto_renew=True, min_seconds_remaining=60, issuer_ref=ISSUER, remove_roots_from_chain=True)
PKI = {
    **{f"mount.{name}": (dict(type="pki", path=name), {}) for name in ("root", "sub", "other", "imported")},
    "pki_secret_backend_config_cluster.a": (dict(backend=ref("mount.root.path"), path="https://a.example/v1/root", aia_path="http://a.example"),
                                            dict(aia_path="http://b.example/")),
    "pki_secret_backend_root_cert.root": (dict(EC, backend=ref("pki_secret_backend_config_cluster.a.backend"), type="internal", common_name="root"), {}),
    "pki_secret_backend_root_cert.other": (dict(backend=ref("mount.other.path"), type="internal", common_name="other"), dict(
        SUBJECT | NAMES, type="exported", issuer_name="other", key_name="other", max_path_length=1, not_after="2099-01-01T00:00:00Z",
        private_key_format="pkcs8", signature_bits=384, use_pss=True, permitted_dns_domains=["example.com"])),
    "pki_secret_backend_config_acme.a": (dict(ROOT, enabled=True), dict(
        allow_role_ext_key_usage=True, allowed_issuers=[ISSUER], allowed_roles=[LEAF["name"]], default_directory_policy="role:any",
        challenge_excluded_ip_ranges=["10.1.0.0/16"], challenge_permitted_ip_ranges=["10.0.0.0/8"], dns_resolver="${var.vault}",
        eab_policy="new-account-required", max_ttl=7200)),
    "pki_secret_backend_acme_eab.a": (dict(backend=ref("pki_secret_backend_config_acme.a.backend")), dict(issuer=ISSUER, role=LEAF["name"])),
    "pki_secret_backend_config_auto_tidy.a": (dict(ROOT, enabled=False, tidy_cert_store=True), dict(
        on("enabled maintain_stored_certificate_counts publish_stored_certificate_count_metrics tidy_acme tidy_cert_store tidy_expired_issuers "
           "tidy_move_legacy_ca_bundle tidy_revoked_cert_issuer_associations tidy_revoked_certs"),
        acme_account_safety_buffer="48h", interval_duration="90m", issuer_safety_buffer="9h", pause_duration="2s",
        revocation_queue_safety_buffer="5h", safety_buffer="3h")),
    "pki_secret_backend_config_ca.a": (dict(backend=ref("mount.imported.path"), pem_bundle=CA), dict(pem_bundle=CA + '${file("ca.key")}')),
    "pki_secret_backend_config_issuers.a": (dict(ROOT, default=ISSUER), on("default_follows_latest_issuer")),
    "pki_secret_backend_config_urls.a": (ROOT, URLS | on("enable_templating")),
    "pki_secret_backend_crl_config.a": (dict(ROOT, expiry="72h"), dict(
        on("auto_rebuild disable enable_delta ocsp_disable"), auto_rebuild_grace_period="90m", delta_rebuild_interval="600s", expiry="2d",
        max_crl_entries=-1, ocsp_expiry="0")),
    "pki_secret_backend_intermediate_cert_request.a": (dict(SUB | EC, type="internal", common_name="sub"), dict(
        SUBJECT | NAMES, type="exported", add_basic_constraints=True, key_name="sub", serial_number="7", key_usage=["CertSign"])),
    "pki_secret_backend_root_sign_intermediate.a": (dict(ROOT, common_name="sub", ttl="9h", csr=ref("pki_secret_backend_intermediate_cert_request.a.csr")),
                                                    dict(SUBJECT | NAMES | on("revoke use_csr_values"), format="pem_bundle", max_path_length=0)),
    "pki_secret_backend_intermediate_set_signed.a": (dict(SUB, certificate=ref("pki_secret_backend_root_sign_intermediate.a.certificate")), {}),
    "pki_secret_backend_issuer.a": (dict(ROOT, issuer_ref=ISSUER, issuer_name="root"), dict(
        URLS, enable_aia_url_templating=True, issuer_name="first", leaf_not_after_behavior="permit", manual_chain=[ISSUER],
        revocation_signature_algorithm="ECDSAWithSHA256", usage="crl-signing,issuing-certificates,read-only")),
    "pki_secret_backend_key.a": (dict(ROOT | EC, type="internal"), dict(key_name="spare")),
    "pki_secret_backend_role.any": (dict(ROOT | EC, name="any", allow_any_name=True, allowed_uri_sans=["*"], allowed_other_sans=["*"]), {}),
    "pki_secret_backend_role.a": (dict(ROOT, name="a"), dict(
        on("allow_any_name allow_bare_domains allow_glob_domains allow_subdomains allowed_domains_template allowed_uri_sans_template use_pss "
           "basic_constraints_valid_for_non_ca code_signing_flag email_protection_flag generate_lease") |
        off("allow_ip_sans allow_localhost allow_wildcard_certificates client_flag enforce_hostnames require_cn server_flag use_csr_common_name "
            "use_csr_sans") | {name: [value, "A, b"] for name, value in SUBJECT.items()},
        allowed_domains=["B.example", "a.example"], allowed_serial_numbers=["*"], allowed_user_ids=["b", "a"], cn_validations=["disabled"],
        ext_key_usage=["serverauth", "ClientAuth"], ext_key_usage_oids=["1.2.3"], issuer_ref=ISSUER, key_bits=4096, key_usage=[], max_ttl="7200",
        ttl="600", not_after="2099-01-01T00:00:00Z", not_before_duration="2h", policy_identifiers=["1.2.4"], signature_bits=512)),
    "pki_secret_backend_cert.a": (LEAF, dict(LEAF_OPTIONS, format="pem_bundle", private_key_format="pkcs8", revoke=True)),
    "pki_secret_backend_sign.a": (dict(LEAF, csr=CSR), dict(LEAF_OPTIONS, format="der")),
}

POSTGRES = dict(connection_url="postgresql://{{username}}:{{password}}@/postgres?host=${var.postgres}", username="admin", password="first-password")
MYSQL = dict(connection_url="{{username}}:{{password}}@tcp(${var.vault})/", username="admin", password="unused")
MYSQLS = ("mysql", "mysql_aurora", "mysql_rds", "mysql_legacy")
POOL = dict(max_connection_lifetime=90, max_idle_connections=1, max_open_connections=5, username_template="v-{{random 9}}")
CONNECTION = dict(backend=ref("mount.a.path"), allowed_roles=["*"])
USER = dict(backend=ref("mount.a.path"), db_name=ref("database_secret_backend_connection.a.name"))
SQL = ["SELECT 2, 3;", "SELECT 1"]
DATABASE = {
    "mount.a": (dict(type="database", path="a"), MOUNT),
    "password_policy.a": (dict(name="a", policy=f"length = 20\n{RULES}"), {}),
    "database_secret_backend_connection.a": (dict(CONNECTION, name="a", postgresql=POSTGRES), dict(
        allowed_roles=["s*", "a"], password_policy=ref("password_policy.a.name"), root_rotation_statements=SQL,
        postgresql=dict(POSTGRES | POOL, disable_escaping=True, password_authentication="scram-sha-256"))),
    **{f"database_secret_backend_connection.{name}": (dict(CONNECTION, name=name, verify_connection=False, **{name: MYSQL}),
                                                      {name: dict(MYSQL | POOL, tls_ca=CA, tls_certificate_key=CERT + KEY)})
       for name in MYSQLS},
    "database_secret_backend_role.a": (dict(USER, name="a", creation_statements=SQL), dict(
        credential_type="password", default_ttl=600, max_ttl=7200, renew_statements=SQL, revocation_statements=SQL, rollback_statements=SQL)),
    "database_secret_backend_static_role.a": (dict(USER, name="static", username="reports", rotation_period=7200), dict(
        rotation_period=None, rotation_schedule="0 3 * * SAT", rotation_window=3600, rotation_statements=SQL)),
    "database_secrets_mount.a": (dict(path="both"), dict(
        MOUNT, postgresql=dict(POSTGRES | POOL, name="a", allowed_roles=["b", "a"]), mysql=dict(MYSQL, name="b", verify_connection=False))),
}

ACCOUNT = {name: f"${{var.aws.{name}}}" for name in ("access_key", "secret_key", "iam_endpoint", "sts_endpoint", "sts_region")}
IAM, ARN = dict(backend=ref("aws_auth_backend_client.a.backend")), "arn:aws:iam::123456789012:"
ENGINE = dict(backend=ref("aws_secret_backend.a.path"))
AWS = {
    "auth_backend.a": (dict(type="aws"), {}),
    "aws_auth_backend_client.a": (dict(ACCOUNT, backend=ref("auth_backend.a.path")), dict(
        allowed_sts_header_values=["X-B", "X-A"], ec2_endpoint=ACCOUNT["iam_endpoint"], max_retries=2)),
    "aws_auth_backend_config_identity.a": (IAM, dict(iam_alias="unique_id", iam_metadata=["client_arn"], ec2_alias="image_id", ec2_metadata=["region"])),
    "aws_auth_backend_role.a": (dict(IAM, role="a", bound_iam_principal_arns=[ARN + "user/app"]), dict(
        TOKEN, bound_iam_principal_arns=[ARN + "user/*", ARN + "role/*"])),
    "aws_auth_backend_login.a": (dict(IAM, role=ref("aws_auth_backend_role.a.role"), iam_http_request_method="POST", **{
        name: f"${{var.login.{name}}}" for name in ("iam_request_body", "iam_request_headers", "iam_request_url")}), {}),
    "aws_auth_backend_sts_role.a": (dict(IAM, account_id="111122223333", sts_role=ARN + "role/a"), dict(external_id="own")),
    "aws_secret_backend.a": (ACCOUNT, dict(MOUNT, max_retries=2, region="us-east-1", username_template="v-{{random 9}}")),
    "aws_secret_backend_role.user": (dict(ENGINE, name="user", credential_type="iam_user", policy_arns=[ARN + "policy/a"]), dict(
        iam_groups=["b", "a"], iam_tags={"a": "b"}, permissions_boundary_arn=ARN + "policy/b", user_path="/apps/",
        policy_document='{ "Version": "2012-10-17", "Statement": [] }')),
    "aws_secret_backend_role.role": (dict(ENGINE, name="role", credential_type="assumed_role", role_arns=[ARN + "role/a"]), dict(
        default_sts_ttl=900, max_sts_ttl=3600, external_id="own", session_tags={"a": "b"})),
    "aws_secret_backend_static_role.a": (dict(ENGINE, name="a", username="app", rotation_period=3600), dict(rotation_period=7200)),
}

DIRECTORY = dict(mount=ref("ldap_secret_backend.a.path"))
CLUSTER = dict(backend=ref("kubernetes_secret_backend.a.path"), allowed_kubernetes_namespaces=["*"])
ACCOUNTS = {
    "password_policy.a": (dict(name="a", policy=f"length = 20\n{RULES}"), {}),
    "ldap_secret_backend.a": (dict(url="${var.ldap}", binddn=SERVICE, bindpass="service-secret", userdn=PEOPLE, userattr="uid"), MOUNT),
    "ldap_secret_backend.b": (dict(path="b", url="${var.ldap}", binddn="CN=vault", bindpass="unused"), dict(
        on("insecure_tls starttls skip_static_role_import_rotation"), certificate=CA, client_tls_cert=CERT, client_tls_key=KEY,
        connection_timeout=7, request_timeout=9, password_policy=ref("password_policy.a.name"), schema="ad", upndomain="EXAMPLE.COM",
        userattr="samaccountname", userdn="OU=Users")),
    "ldap_secret_backend_dynamic_role.a": (dict(DIRECTORY, role_name="a", **{name: DYNAMIC_ROLE[name] for name in ("creation_ldif", "deletion_ldif")}), dict(
        default_ttl=600, max_ttl=7200, rollback_ldif=DYNAMIC_ROLE["deletion_ldif"], username_template="v-{{random 9}}")),
    "ldap_secret_backend_library_set.a": (dict(DIRECTORY, name="a", service_account_names=["many"]), dict(
        service_account_names=["many", "Bo"], disable_check_in_enforcement=True, ttl=600, max_ttl=7200)),
    "ldap_secret_backend_static_role.a": (dict(DIRECTORY, role_name="ann", username="ann", dn=f"uid=ann,{PEOPLE}", rotation_period=3600), dict(
        rotation_period=7200)),
    "ldap_secret_backend_static_role.b": (dict(DIRECTORY, role_name="lee", username="lee", rotation_period=3600, skip_import_rotation=True), {}),
    "kubernetes_secret_backend.a": (dict(path="a", kubernetes_host="https://${var.vault}", disable_local_ca_jwt=True), dict(
        MOUNT, kubernetes_ca_cert=CA, service_account_jwt="unused")),
    "kubernetes_secret_backend_role.account": (dict(CLUSTER, name="account", service_account_name="web"), dict(
        allowed_kubernetes_namespaces=["a", "b"], allowed_kubernetes_namespace_selector='{"matchLabels":{"a":"b"}}', token_default_ttl=600,
        token_max_ttl=7200)),
    "kubernetes_secret_backend_role.role": (dict(CLUSTER, name="role", kubernetes_role_name="view"), dict(
        kubernetes_role_name=None, generated_role_rules='rules:\n- apiGroups: [""]\n  resources: [pods]\n  verbs: [list]\n',
        kubernetes_role_type="ClusterRole", extra_annotations={"a": "b"}, extra_labels={"c": "d"}, name_template="v-{{random 9 | lowercase}}")),
}

# Vault fails requests that are under way while its only audit device comes or goes.
AUDIT = {
    "audit.a": (dict(type="file", options={"file_path": "discard"}), dict(path="logs/a", description="All", local=True, options=dict(
        file_path="discard", mode="0640", format="json", log_raw="false", elide_list_responses="true"))),
}

GROUPS = {"audit": AUDIT, "auth": AUTH, "system": SYSTEM, "secrets": SECRETS, "pki": PKI, "database": DATABASE, "aws": AWS, "accounts": ACCOUNTS}

# When these options are taken away again, both servers keep their values, so the plan is not empty.
KEPT = {
    "cert_auth_backend_role.ocsp": "ocsp_ca_certificates ocsp_servers_override ocsp_this_update_max_age",
    "database_secret_backend_connection.a": "password_policy root_rotation_statements",
    **{f"database_secret_backend_connection.{name}": name for name in MYSQLS},
    "identity_mfa_login_enforcement.a": "auth_method_types identity_entity_ids identity_group_ids",
    "identity_oidc_client.a": "assignments redirect_uris",
    "identity_oidc_provider.a": "allowed_client_ids",
    "jwt_auth_backend_role.a": "claim_mappings",
    "jwt_auth_backend_role.oidc": "max_age oidc_scopes",
    "ldap_secret_backend.b": "password_policy userdn",
    "ldap_secret_backend_dynamic_role.a": "default_ttl max_ttl rollback_ldif username_template",
    "raft_autopilot.a": "cleanup_dead_servers",
}
