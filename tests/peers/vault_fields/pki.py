"""The engines pki, transit and totp."""
import functools
import subprocess

from harness.vault import b64
from vault_fields.table import Engine, Resource
from x509_values import described


def openssl(*arguments, stdin=None):
    return subprocess.run(["openssl", *arguments], input=stdin, check=True, capture_output=True, text=True).stdout


@functools.cache
def made_outside():
    """A key, a request and a root that both servers get."""
    key = openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256")
    request = ("req", "-new", "-key", "/dev/stdin")
    return {"key": key, "public": openssl("pkey", "-pubout", stdin=key),
            "csr": openssl(*request, "-subj", "/O=Asked/CN=csr.example.com/serialNumber=s-1", "-addext",
                           "subjectAltName=DNS:other.example.com,IP:10.0.0.9", stdin=key),
            "plain_csr": openssl(*request, "-subj", "/CN=csr.example.com", stdin=key),
            "root": openssl(*request, "-x509", "-subj", "/CN=Outside", "-days", "30", "-addext", "keyUsage=critical,keyCertSign,cRLSign", stdin=key)}


ANYTHING = {"key_type": "ec", "allow_any_name": True, "allowed_uri_sans": "*", "allowed_other_sans": "*", "allowed_user_ids": "*",
            "allowed_serial_numbers": "*", "ttl": "24h"}


def new_root(client):
    client.must(client.write("pki/root/generate/internal", common_name="Root", key_type="ec", ttl="9000h", issuer_name="root",
                             key_name="root", not_before_duration="100h"))
    client.must(client.write("pki/roles/any", ANYTHING))
    return made_outside()


def further_root(client, name):
    client.must(client.write("pki/root/generate/internal", common_name=name, key_type="ec", ttl="100h", issuer_name=name, key_name=name))


def new_leaf(client, _):
    data = client.must(client.write("pki/issue/any", common_name="leaf")).data
    return {"serial": data["serial_number"], "leaf": data["certificate"], "leaf_key": data["private_key"]}


def cluster_path(client, _):
    client.must(client.write("pki/config/cluster", path="https://a.example.com/v1/pki"))


def current_crl(client, _):
    return {"crl": client.read("pki/issuer/root/crl").data["crl"]}


ACTION = {"read": None, "same_mount": True}
URLS = {field: ["http://b.example.com/x", "ldap://a.example.com/y"]
        for field in ("issuing_certificates", "crl_distribution_points", "delta_crl_distribution_points", "ocsp_servers")}
NAMES = {"common_name": "www.example.com", "alt_names": "b.example.com,a@example.com,A.example.com", "ip_sans": ["10.0.0.2", "::1"],
         "uri_sans": ["spiffe://b/x", "https://a/"], "other_sans": ["1.2.3.5;UTF8:b", "1.2.3.4;utf8:a"], "ttl": 7200,
         "not_after": "2040-01-01T00:00:00Z", "format": "der"}
FURTHER_NAMES = {"common_name": ["*.example.com", "f*.example.com", "a@example.com", "10.0.0.1", "two words", "example.com.",
                                 "bücher.example.com", "a_b.example.com"],
                 "format": ["pem_bundle"], "not_after": ["2001-01-01T00:00:00Z"]}
KEY_FORMAT = {"private_key_format": "pkcs8"}
LEAF = {**NAMES, "cert_metadata": b64("x")}
SIGNATURE = {"signature_bits": 384}
CA = {**NAMES, **SIGNATURE, **KEY_FORMAT, "not_before_duration": 7200, "key_usage": ["DigitalSignature", "CRLSign"]}
CONSTRAINTS = {f"{kind}_{field}": values for kind in ("permitted", "excluded") for field, values in {
    "dns_domains": ["b.example.com", ".a.example.com"], "ip_ranges": ["10.0.0.0/8", "fd00::/8"],
    "email_addresses": ["b.example.com", "a@example.com"], "uri_domains": ["b.example.com", ".a.example.com"]}.items()}
# sign-intermediate reads these with the same code, and needs no new mount for each case.
SUBJECT = ("country", "locality", "organization", "ou", "postal_code", "province", "street_address", "ip_sans", "uri_sans", "other_sans")
NEW_KEY = {"key_type": "ed25519", "key_bits": 384, "key_name": "n$name", "key_ref": "root"}
USAGES = {"key_usage": ["KeyAgreement", "DigitalSignature"], "ext_key_usage": ["TimeStamping", "codesigning"],
          "ext_key_usage_oids": ["1.2.3.5", "1.2.3.4"]}
CRL = {"next_update": "48h", "format": "der"}
TIDY = {"pause_duration": "1m", "safety_buffer": 7200, "issuer_safety_buffer": 7200, "revocation_queue_safety_buffer": 7200,
        "acme_account_safety_buffer": 7200}
REVOCATION = {"read": "cert/$serial", "setup": new_leaf, "same_mount": True, "samples": {"serial_number": "$serial", "certificate": "$leaf"},
              "needs": {"certificate": {"serial_number": None}}}
IMPORT = {"read": None, "new_mount": True, "varies": ("mapping",)}
EXTENSION = {"id": "1.2.3.4", "value": "BQA="}

PKI = [
    Resource("roles/{name}", {"key_type": "ec"}, needs={"not_after": {"ttl": None}},
             samples={**USAGES, **SIGNATURE, "key_type": "rsa", "key_bits": 384, "issuer_ref": "root", "not_after": NAMES["not_after"],
                      "allowed_other_sans": NAMES["other_sans"], "cn_validations": ["hostname", "email"],
                      "policy_identifiers": ["1.2.3.5", "1.2.3.4"], "serial_number_source": "json"},
             also={"key_type": ["any", "ed25519"], "cn_validations": ["disabled"], "not_after": ["soon"], "issuer_ref": ["unknown"],
                   "policy_identifiers": ['[{"oid":"1.2.3.4","cps":"https://example.com/a,b","notice":"x"},{"oid":"1.2.3.5"}]', "x",
                                          ['{"oid":"1.2.3.4","notice":"x"}'], '[{"cps":"x"}]', "[]"]}),
    Resource("issue/{role}", {"common_name": "a.example.com"}, {**LEAF, **KEY_FORMAT, "issuer_ref": "root"}, FURTHER_NAMES,
             write="issue/any", read="cert/$data_serial_number", same_mount=True),
    Resource("sign/{role}", {"csr": "$csr"}, {**LEAF, **KEY_FORMAT, "issuer_ref": "root"}, write="sign/any", **ACTION),
    Resource("sign-verbatim", {"csr": "$csr"}, {**LEAF, **KEY_FORMAT, **USAGES, **SIGNATURE, "issuer_ref": "root"},
             {"csr": ["$plain_csr"]},             **ACTION),
    Resource("root/generate/{exported}", {"common_name": "$name", "key_type": "ec"},
             {**CA, **CONSTRAINTS, **NEW_KEY, "issuer_name": "i$name"}, FURTHER_NAMES, write="root/generate/exported",
             read="issuer/$data_issuer_id", new_mount=True, skip=SUBJECT),
    Resource("intermediate/generate/{exported}", {"common_name": "$name", "key_type": "ec"}, {**CA, **NEW_KEY},
             write="intermediate/generate/exported", read="key/$data_key_id", new_mount=True, skip=SUBJECT),
    Resource("root/sign-intermediate", {"csr": "$csr", "common_name": "Sub"},
             {**CA, **CONSTRAINTS, "issuer_ref": "root", "skid": "0a:0B:0c"}, {"skid": ["0a0b", "0a-0b", "xy"], "ttl": ["20000h"]}, **ACTION),
    Resource("issuer/{issuer_ref}/sign-self-issued", {"certificate": "$root"}, write="issuer/root/sign-self-issued", **ACTION),
    Resource("issuer/{issuer_ref}", {"issuer_name": "$name"}, setup=further_root, new_mount=True,
             samples={**URLS, "leaf_not_after_behavior": "truncate", "usage": ["ocsp-signing", "crl-signing"],
                      "manual_chain": ["self", "root"], "revocation_signature_algorithm": "ECDSAWithSHA384"},
             also={"leaf_not_after_behavior": ["permit", "always_enforce_err"], "ocsp_servers": ["no URL"],
                   "revocation_signature_algorithm": ["SHA256WithRSA", "md5"]}),
    Resource("issuer/{issuer_ref}/sign-revocation-list", {"crl_number": 7}, write="issuer/root/sign-revocation-list", **ACTION,
             samples={**CRL, "extensions": [EXTENSION, {"id": "1.2.3.5", "critical": True, "value": "AgEB"}],
                      "revoked_certs": [{"serial_number": "0a:0b", "revocation_time": "2020-01-01T00:00:00Z", "extensions": [EXTENSION]},
                                        {"serial_number": "1234", "revocation_time": 1600000000, "extensions": [EXTENSION]}]},
             also={"extensions": [[{"id": "2.5.29.20", "value": "AgEB"}], [{"id": "1.2.3"}]],
                   "revoked_certs": [[{"serial_number": serial, "revocation_time": "1600000000"}] for serial in ("0a-0b", 77, "x")]}),
    Resource("issuer/{issuer_ref}/resign-crls", {"crl_number": 7, "crls": ["$crl"]}, CRL, write="issuer/root/resign-crls", **ACTION,
             setup=current_crl, skip=("crls",)),  # The original panics at a text that is no CRL.
    Resource("key/{key_ref}", {"key_name": "$name"}, setup=further_root, new_mount=True),
    Resource("keys/generate/exported", {"key_type": "ec"}, {"key_type": "ed25519", "key_bits": 384}, read="key/$data_key_id"),
    Resource("keys/import", {"pem_bundle": "$key"}, read="key/$data_key_id"),
    Resource("issuers/import/bundle", {"pem_bundle": "$key$root"}, also={"pem_bundle": ["$root", "$key", "$csr"]}, **IMPORT),
    Resource("intermediate/set-signed", {"certificate": "$root"}, also={"certificate": ["$key$root"]}, **IMPORT),
    Resource("revoke", {"serial_number": "$serial"}, **REVOCATION),
    Resource("revoke-with-key", {"serial_number": "$serial", "private_key": "$leaf_key"}, also={"private_key": ["$key"]}, **REVOCATION),
    Resource("config/urls", {"enable_templating": False}, URLS, {"ocsp_servers": ["no URL", "{{cluster_path}}/ocsp"]}),
    Resource("config/crl", {"disable": False}, needs={"enable_delta": {"auto_rebuild": True}},
             samples={"expiry": "48h", "ocsp_expiry": "1h", "auto_rebuild_grace_period": "1h", "delta_rebuild_interval": "1h"},
             also={"expiry": ["2d", 3600, "0"], "ocsp_expiry": ["0"], "max_crl_entries": [-2]}),
    Resource("config/cluster", {"path": "https://a.example.com/v1/pki"}, {"aia_path": "http://a.example.com/v1/pki"}, {"path": ["no URL"]}),
    Resource("config/acme", {"enabled": False}, setup=cluster_path,
             samples={"allowed_roles": ["any"], "allowed_issuers": ["root"], "default_directory_policy": "role:any", "dns_resolver": "127.0.0.1:5353",
                      "eab_policy": "always-required", "challenge_permitted_ip_ranges": ["10.0.0.0/8", "::1"],
                      "challenge_excluded_ip_ranges": ["10.1.0.0/16", "10.0.0.1"]},
             also={"default_directory_policy": ["forbid", "role:none", "external-policy"], "dns_resolver": ["[::1]:53", "10.0.0.1", "a:53"]}),
    Resource("config/issuers", {"default": "root"}),
    Resource("config/keys", {"default": "root"}),
    Resource("config/auto-tidy", {"tidy_cert_store": True},
             {**TIDY, "interval_duration": 7200, "min_startup_backoff_duration": 600, "max_startup_backoff_duration": 7200},
             {"pause_duration": ["90s", 5, "-1s"]}, {"publish_stored_certificate_count_metrics": {"maintain_stored_certificate_counts": True}}),
    Resource("tidy", {"tidy_cert_store": True}, TIDY, read=None),
]
# These are other paths to the handlers above.
PKI_ALIASES = ("issuer/{issuer_ref}/issue/*", "issuer/{issuer_ref}/sign/*", "issuer/{issuer_ref}/sign-verbatim*", "sign-verbatim/*",
               "issuer/{issuer_ref}/sign-intermediate", "root/sign-self-issued", "root/rotate/*", "root/replace", "issuers/generate/*",
               "issuers/import/cert", "config/ca", "intermediate/cross-sign", "keys/generate/internal", "keys/generate/kms",
               "acme/*", "*/acme/*")  # test_peer_vault_acme.py compares the last two.


def transit_keys(client):
    for name, kind in {"aes": "aes256-gcm96", "rsa": "rsa-2048", "ec": "ecdsa-p256"}.items():
        client.must(client.write(f"transit/keys/{name}", type=kind, exportable=True, allow_plaintext_backup=True))
        client.must(client.write(f"transit/keys/{name}/rotate"))
    signed = client.write("transit/sign/rsa", input=TEXT).data["signature"]
    return {**made_outside(), "signature": signed, "hmac": client.write("transit/hmac/rsa", input=TEXT).data["hmac"],
            "ciphertext": client.write("transit/encrypt/aes", plaintext=TEXT).data["ciphertext"],
            "backup": client.read("transit/backup/aes").data["backup"]}


def three_versions(client, name):
    client.must(client.write(f"transit/keys/{name}"))
    for _ in range(2):
        client.must(client.write(f"transit/keys/{name}/rotate"))


def ready_to_trim(client, name):
    three_versions(client, name)
    client.must(client.write(f"transit/keys/{name}/config", min_decryption_version=3, min_encryption_version=3))


def certified_key(client, name):
    """A signing key, and its certificate from a pki mount."""
    if "ca/" not in client.read("sys/mounts").data:
        client.must(client.write("sys/mounts/ca", type="pki"))
        client.must(client.write("ca/root/generate/internal", common_name="Root", key_type="ec", ttl="100h"))
    client.must(client.write(f"transit/keys/{name}", type="ecdsa-p256"))
    csr = client.must(client.write(f"transit/keys/{name}/csr", csr=made_outside()["csr"])).data["csr"]
    data = client.must(client.write("ca/sign-verbatim", csr=csr, ttl="10h")).data
    return {"leaf": data["certificate"] + "\n", "ca": data["issuing_ca"] + "\n"}


TEXT = b64("thirty-two bytes, as long as one")
DATA = {"context": b64("context"), "nonce": b64("twelve bytes"), "key_version": 1}
PADDING = {"padding_scheme": "pkcs1v15"}
SIGNING = {"context": b64("context"), "hash_algorithm": "sha2-512", "algorithm": "sha2-384",
           "signature_algorithm": "pkcs1v15", "marshaling_algorithm": "jws", "salt_length": "hash", "signature_context": b64("x")}
TYPES = ["aes128-gcm96", "chacha20-poly1305", "ed25519", "ecdsa-p384", "hmac", "aes256-cmac", "aes256-cbc", "ml-dsa", "managed_key"]
RANDOM_TEXTS = ("public_key", "random_bytes")

TRANSIT = [
    Resource("keys/{name}", {"type": "aes256-gcm96"}, {"context": DATA["context"], "key_size": 64}, {"type": TYPES},
             {"key_size": {"type": "hmac"}, "convergent_encryption": {"derived": True}}, varies=RANDOM_TEXTS),
    Resource("keys/{name}/config", {"deletion_allowed": False}, {"min_decryption_version": 2, "min_encryption_version": 2},
             read="keys/$name", setup=three_versions),
    Resource("keys/{name}/rotate", read="keys/$name", setup=three_versions),
    Resource("keys/{name}/trim", {"min_available_version": 2}, read="keys/$name", setup=ready_to_trim),
    Resource("keys/{name}/import", {"type": "ecdsa-p256", "public_key": "$public"}, {"hash_function": "SHA1", "context": DATA["context"]},
             read="keys/$name"),
    Resource("keys/{name}/csr", {"csr": "$csr"}, {"version": 1}, read=None, setup=certified_key),
    Resource("keys/{name}/set-certificate", {"certificate_chain": "$leaf$ca"}, {"version": 1},
             {"certificate_chain": ["$leaf", "$ca", "$ca$leaf", "$leaf$leaf", "$key"]}, read="export/certificate-chain/$name",
             setup=certified_key),
    Resource("encrypt/{name}", {"plaintext": TEXT}, read="keys/$name",
             samples={**DATA, **PADDING, "associated_data": b64("x"), "type": "chacha20-poly1305", "iv": b64("x" * 16),
                      "partial_failure_response_code": 202, "batch_input": [{"plaintext": TEXT, "reference": "r"}, {"plaintext": ""}]}),
    Resource("decrypt/{name}", {"ciphertext": "$ciphertext"}, write="decrypt/aes", **ACTION,
             samples={"context": DATA["context"], "nonce": DATA["nonce"], **PADDING, "associated_data": b64("x"),
                      "partial_failure_response_code": 202, "batch_input": [{"ciphertext": "$ciphertext", "reference": "r"}]}),
    Resource("rewrap/{name}", {"ciphertext": "$ciphertext"}, write="rewrap/aes", **ACTION,
             samples={**DATA, "encrypt_padding_scheme": "pkcs1v15", "decrypt_padding_scheme": "pkcs1v15",
                      "batch_input": [{"ciphertext": "$ciphertext", "reference": "r"}]}),
    Resource("datakey/{plaintext}/{name}", {}, {**DATA, **PADDING, "bits": 128}, write="datakey/wrapped/rsa", **ACTION),
    Resource("sign/{name}", {"input": TEXT}, {**SIGNING, "key_version": 1, "batch_input": [{"input": TEXT, "reference": "r"}]},
             write="sign/rsa", **ACTION),
    Resource("verify/{name}", {"input": TEXT, "signature": "$signature"}, needs={"hmac": {"signature": None}}, write="verify/rsa",
             samples={**SIGNING, "hmac": "$hmac", "batch_input": [{"input": TEXT, "signature": "$signature"}]}, **ACTION),
    Resource("hmac/{name}", {"input": TEXT}, write="hmac/aes", **ACTION,
             samples={"algorithm": "sha2-512", "key_version": 1, "batch_input": [{"input": TEXT}]}),
    Resource("hash", {"input": TEXT}, {"algorithm": "sha3-256", "format": "base64"}, **ACTION),
    Resource("random", {}, {"format": "hex", "drbg": "hmacdrbg"}, **ACTION, varies=RANDOM_TEXTS),
    Resource("restore/{name}", {"backup": "$backup"}, read="keys/$name"),
    Resource("config/keys", {"disable_upsert": False}, same_mount=True),
    Resource("cache-config", {"size": 0}, {"size": 50}, same_mount=True),
]
TRANSIT_ALIASES = ("*/{urlalgorithm}", "random/*", "restore", "keys/{name}/import_version")

SECRET = "JBSWY3DPEHPK3PXP"
GENERATED = {"generate": True, "key": None, "issuer": "Example", "account_name": "app"}


def totp_key(client, name):
    """The period is so long that the code does not change during the case."""
    client.must(client.write(f"totp/keys/{name}", key=SECRET, period="8000h"))
    return {"code": client.read(f"totp/code/{name}").data["code"]}


TOTP = [
    Resource("keys/{name}", {"key": SECRET}, varies=("barcode", "url"),
             samples={"algorithm": "SHA256", "digits": 8, "skew": 1, "qr_size": 100, "key_size": 32,
                      "url": f"otpauth://totp/Example:app?secret={SECRET}&period=60&digits=8&algorithm=SHA512"},
             also={"key": [SECRET.lower(), SECRET[:-3], SECRET[:-3] + "===", "1"], "url": [f"otpauth://totp/app?secret={SECRET}&issuer=A%20B"]},
             needs={"url": {"key": None}, **{field: GENERATED for field in ("generate", "exported", "key_size", "qr_size")}}),
    Resource("code/{name}", {"code": "$code"}, also={"code": ["000000", "1", " $code"]}, setup=totp_key, read=None),
]

ENGINES = [
    Engine("pki", "pki", {"type": "pki", "config": {"max_lease_ttl": "200000h"}}, PKI, setup=new_root, actions=PKI_ALIASES,
           describe=described),
    Engine("transit", "transit", {"type": "transit"}, TRANSIT, setup=transit_keys, actions=TRANSIT_ALIASES, describe=described),
    Engine("totp", "totp", {"type": "totp"}, TOTP),
]
