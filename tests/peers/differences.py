"""Every known difference between our programs and the originals, with its reason.

A difference that is not listed here fails its test, and so does a case or a finding of a row that is no longer seen. compare.py
shows the forms of findings, which say what ours does. A star stands for any text.

The rows describe Vault 2.0 and etcd 3.4 and 3.5. Ours implements the API of Vault 1.14 and of etcd 3.6.
"""
from typing import NamedTuple


class Difference(NamedTuple):
    reason: str
    cases: list
    findings: list
    releases: tuple = ()  # The releases of the original that differ in this way. Empty means all.


D = Difference
JSON_WITHOUT_MOUNT_TYPE = ["stdout: adds ' \"warnings\": null'", "stdout: lacks ' \"warnings\": null,'",
                           "stdout: lacks ' \"mount_type\": \"kv\"'", "stdout: lacks 'mount_type: kv'"]

DIFFERENCES = {
    "vault server": [
        # Ours behaves differently.
        D("A renewal without an increment goes back to the token's first TTL. Vault repeats the last increment.",
          ["tokens/renew again"], ["auth.lease_duration: 3600 instead of 72000"]),
        D("The chain of a signed intermediate lacks the intermediate itself.",
          ["pki/sign intermediate"], ['data.ca_chain: ["<CERTIFICATE *CN*root>"] instead of ["<CERTIFICATE *CN*sub>", "<CERTIFICATE *>"]']),
        D("An issuer's certificate has no final newline, so two of them cannot be joined into one file.",
          ["pki/read issuer", "pki/issuer as pem"],
          ['data.certificate: "*>" instead of "*>\\n"', 'data.ca_chain.0: "*>" instead of "*>\\n"', 'body: "*>" instead of "*>\\n"']),
        D("An issuer's usages are not sorted by name.",
          ["pki/read issuer"], ['data.usage: "read-only,issuing-certificates,crl-signing,ocsp-signing" instead of *']),
        D("Policies do not know the capability recover.",
          ["policies/newer capability"], ["HTTP status: 400 instead of 204", "errors: extra", "body: missing", "Content-Type: extra",
                                          "Content-Type of a 204: missing"]),
        D("A mount at a reserved path is refused with another status.", ["errors/path in use"], ["HTTP status: 403 instead of 400"]),
        D("Malformed JSON is the client's error. Vault reports it as the server's.",
          ["errors/bad json"], ["HTTP status: 400 instead of 500"]),
        D("A PATCH without a content type is refused like one with the wrong type.",
          ["errors/patch without type"], ["HTTP status: 415 instead of 400", 'errors.0: "PATCH requires Content-Type *" instead of *']),
        D("A failed AppRole login says which of the two ids was wrong. Vault does not.",
          ["approle/used secret id", "approle/unknown role id"],
          ['errors.0: "invalid secret id" instead of "invalid role or secret ID"',
           'errors.0: "invalid role ID" instead of "invalid role or secret ID"']),

        # The shape of a response differs.
        D("A response without a body has no content type.", ["*"], ['Content-Type of a 204: null instead of "application/json"']),
        D("Responses do not name the type of their mount.", ["*"], ["mount_type: missing"]),
        D("Token accessors are longer.", ["tokens/create"], ["length of auth.accessor: 31 instead of 24"]),
        D("Empty values and null are swapped.", ["kv1/read mount", "tokens/read role", "approle/read role"],
          ["options: null instead of {}", "data.options: null instead of {}", "data.allowed_entity_aliases: [] instead of null",
           "data.secret_id_bound_cidrs: [] instead of null"]),
        D("Engines report the server's version, because they are not plugins with versions of their own.",
          ["kv1/read mount", "kv2/find mount"], ['*running_plugin_version: "v1.14.*+builtin.vault" instead of "v*+builtin"']),
        D("A mount without TTLs of its own shows 0 here. Vault shows the server's defaults.",
          ["kv2/find mount"], ["data.config.default_lease_ttl: 0 instead of 2764800", "data.config.max_lease_ttl: 0 instead of 2764800"]),
        D("A PATCH of a missing secret has a body with an empty list of errors.",
          ["kv2/patch nothing"], ["errors: extra", "body: missing"]),
        D("A PATCH of a deleted version responds like a read. Vault responds with the metadata alone.",
          ["kv2/patch deleted"], ["data.data: extra", "data.metadata: extra", "data.created_time: missing", "data.custom_metadata: missing",
                                  "data.deletion_time: missing", "data.destroyed: missing", "data.version: missing"]),
        D("Roles and users repeat their settings under the deprecated names. Vault does so only if those names were used.",
          ["tokens/read role", "userpass/read user", "approle/read role"],
          ["data.period: 10800 instead of 0", "data.policies: extra", "data.ttl: extra"]),
        D("Data that was wrapped by sys/wrapping/wrap is repeated at the top level when it is unwrapped.",
          ["wrapping/unwrap"], ["x: extra"]),
        D("An AES key shows its mode.", ["transit/create key", "transit/rotate", "transit/configure", "transit/read key"],
          ["data.cipher_mode: extra"]),
        D("A failed item of a batch has no empty plaintext.", ["transit/decrypt batch"], ["data.batch_results.1.plaintext: missing"]),
        D("A certificate that is not revoked names its issuer too.", ["pki/read certificate"], ["data.issuer_id: extra"]),
        D("The defaults for signatures are shown differently: a role shows the size in effect, and an issuer no algorithm.",
          ["pki/write role", "leases/write role", "pki/read issuer"],
          ["data.signature_bits: 256 instead of 0", 'data.revocation_signature_algorithm: "" instead of "ECDSAWithSHA256"']),

        # Vault has features that ours lacks.
        D("kv does not record who changed a secret.", ["kv2/read metadata"],
          ["data.last_updated_by: missing", "data.versions.*.created_by: missing", "data.versions.*.deleted_by: missing"]),
        D("There is no built-in policy default-ceiling.", ["policies/list"],
          ['data.keys: ["default", "reader", "root"] instead of ["default", "default-ceiling", "reader", "root"]']),
        D("Auth methods have no setting alias_metadata.", ["userpass/read user", "approle/read role"], ["data.alias_metadata: missing"]),
        D("Transit has no certificates for keys, and no hybrid keys.", ["transit/create signing key"],
          ["data.keys.1.certificate_chain: missing", "data.keys.1.hybrid_public_key: missing"]),
        D("pki has no delta CRLs and no choice of the serial number's source.", ["pki/read issuer", "pki/write role", "leases/write role"],
          ["data.delta_crl_distribution_points: missing", "data.serial_number_source: missing"]),
        D("Responses with a certificate do not give the id of the key that signed it.",
          ["pki/issue", "pki/issue for too long", "pki/read certificate", "leases/issue", "leases/issue another",
           "leases/read revoked certificate"], ["data.authority_key_id: missing"]),
        D("Health has no fields for replication and the enterprise edition.", ["seal/health"],
          ["clock_skew_ms: missing", "echo_duration_ms: missing", "enterprise: missing", "replication_primary_canary_age_ms: missing"]),

        # Warnings and errors have other texts.
        D("pki does not warn of a mount without URLs, or of a role with leases.",
          ["pki/root", "pki/request intermediate", "pki/sign intermediate", "pki/set intermediate", "leases/root", "leases/write role"],
          ["warnings: null instead of [\"This mount hasn't configured any authority information access *\"]",
           'warnings: null instead of ["it is encouraged to disable generate_lease *"]']),
        D("The warning about a shortened TTL is given once. Vault gives it twice.",
          ["pki/issue for too long"], ['warnings: ["TTL * is being used"] instead of ["TTL * is being used", "TTL * is being used"]']),
        D("An invalid token gets the same error as a token without the right, so a client cannot tell them apart.",
          ["tokens/use revoked", "tokens/use child", "tokens/second use", "userpass/use token", "errors/unknown token"],
          ['errors.0: "permission denied" instead of "2 errors occurred:*permission denied*invalid token*"']),
        D("Syntax errors are in the words of our own parsers. Vault passes on those of its Go libraries.",
          ["policies/bad syntax", "errors/bad json", "errors/json list", "errors/wrong type", "errors/bad duration", "wrapping/bad ttl"],
          ['errors.0: "failed to parse policy: line *" instead of *', 'errors.0: "failed to parse JSON input: line *" instead of *',
           'errors.0: "Field validation failed: *" instead of *', 'errors.0: "error parsing X-Vault-Wrap-TTL: *" instead of *']),
        D("The same refusal is worded differently.",
          ["policies/bad capability", "tokens/create beyond role", "userpass/no password", "transit/encrypt no base64"],
          ["errors.0: \"*invalid capability 'fly'\" instead of *", 'errors.0: "token policies *" instead of "* or glob policies ([])"',
           'errors.0: "missing password" instead of "invalid credentials"',
           'errors.0: "failed to base64-decode plaintext: *" instead of *']),
    ],
    "their vault CLI, our server": [
        D("There is no built-in mount agent-registry.", ["secrets list"], ["stdout: lacks 'agent-registry/ *'"]),
        D("There is no built-in policy default-ceiling.", ["policy list"], ["stdout: lacks 'default-ceiling'"]),
        D("Responses do not name the type of their mount.",
          ["read -format=json kv1/a", "read -format=yaml kv1/a"], JSON_WITHOUT_MOUNT_TYPE),
        D("kv does not record who changed a secret.", ["kv metadata get kv2/a"],
          ["stdout: lacks 'last_updated_by *'", "stdout: lacks 'created_by *'", "stdout: lacks 'deleted_by <nil>'"]),
    ],
    "our vault CLI, their server": [
        D("The command line drops the field mount_type.", ["read -format=json kv1/a", "read -format=yaml kv1/a"], JSON_WITHOUT_MOUNT_TYPE),
        D("In YAML, text that begins with a digit and consists of the characters of numbers and dates is quoted.",
          ["read -format=yaml kv1/a"], ["stdout: adds ' id: \"1a-2b\"'", "stdout: lacks ' id: 1a-2b'"]),
        D("kv rollback prints the path and a heading, as kv put does.", ["kv rollback -version=1 kv2/a"],
          ["stdout: adds '== Secret Path =='", "stdout: adds 'kv2/data/a'", "stdout: adds ''", "stdout: adds '======= Metadata ======='"]),
        D("The author of a version is printed like any other map. Vault prints it as JSON.", ["kv metadata get kv2/a"],
          ["stdout: adds 'created_by map[*]'", "stdout: lacks 'created_by {*}'"]),
    ],
    "etcd server": [],
    "their etcdctl, our server": [
        D("The server reports version 3.6.", ["endpoint status json"],
          ["stdout: adds '*\"version\":\"3.6.*'", "stdout: lacks '*\"version\":\"3.*'"], ("3.4", "3.5")),
        D("The list of alarms has a header, as it has since 3.5.", ["alarm list json"],
          ["stdout: adds '{\"header\":{*}}'", "stdout: lacks '{}'"], ("3.4",)),
        D("The hash at the revision of an earlier compaction is refused. Upstream remembers the hashes of its compactions.",
          ["endpoint hashkv compacted"], ["exit code: 1 instead of 0", 'error: "*required revision has been compacted" instead of ""',
                                          "stdout: lacks '127.0.0.1:PORT, *'"], ("3.5",)),
    ],
    "our etcdctl, their server": [
        D("A healthy endpoint is reported on standard output, as it is since 3.5.", ["endpoint health", "endpoint health cluster"],
          ["stdout: adds '* is healthy: *'", 'error: "" instead of "* is healthy: *"'], ("3.4",)),
        D("defrag also prints how long it took.", ["defrag"],
          ["stdout: adds 'Finished defragmenting *]. took TIME'", "stdout: lacks 'Finished defragmenting *]'"], ("3.4", "3.5")),
        D("hashkv prints a third column, for the revision of the hash.", ["endpoint hashkv compacted"],
          ["stdout: adds '127.0.0.1:PORT, *, 0'", "stdout: lacks '127.0.0.1:PORT, *'"], ("3.5",)),
    ],
}
