"""The engines pki, transit and totp."""
from differences.row import Difference as D
from differences.vault_fields import null_is_default

ACCEPTED = "write: accepted instead of refused: *"
IGNORED = "write.ignored: extra"
NULL = null_is_default("*")._replace(findings=["*"])

DIFFERENCES = {
    "vault fields of pki": [
        NULL,
        D("Managed keys, certificate metadata and CMPv2 exist only in Vault's enterprise edition. Here `cert_metadata` and the key "
          "type `kms` are refused, the names of managed keys are ignored with a warning, and their tidying finds nothing to do.",
          ["paths", "* managed_key_*", "* cert_metadata: *", "* tidy_cert_metadata: *", "* tidy_cmpv2_nonce_store: *"],
          ["lacks the parameter managed_key_*", "lacks the parameter cert_metadata *", IGNORED, ACCEPTED, "*.tidy_c*: true instead of false"]),
        D("The OpenAPI document has one path for all forms of a certificate. `cert/SERIAL/raw` and `raw/pem` work.",
          ["paths"], ["lacks GET cert/{serial}/raw*"]),
        D("A parameter that has no effect in Vault either is ignored with a warning: a role's `backend`, `exported` when "
          "cross-signing, and `issuer_ref` where a role names the issuer.",
          ["paths", "roles/{name} backend: *", "issue/{role} issuer_ref: *", "sign/{role} issuer_ref: *"],
          ["lacks the parameter exported of intermediate/cross-sign", IGNORED]),
        D("Internationalized names have to be given as punycode. Vault converts them.",
          ["* common_name: also 7"], ["write: refused: *idna: invalid label*", "*.names: missing"]),
        D("A root needs a subject, because verifiers cannot find an issuer without a name. Vault makes one without.",
          ["root/generate/{exported} common_name: *"], ["write: refused: *the common_name field is required*"]),
        D("An empty item of a list never reaches a certificate: it is left out or refused. Vault keeps some of them.",
          ["*: empty item"], ["write: refused: *", '*: [] instead of [""]', "*.subject: *"]),
        D("A `signature_bits` other than 0, 256, 384 and 512 is refused. Vault checks it only for RSA keys.",
          ["* signature_bits: negative"], ["write: refused: *unsupported hash signature algorithm*"]),
        D("A role shows `signature_bits` as it was written. Vault fills in 256 if the role's issuer does not exist.",
          ["roles/{name} issuer_ref: *"], ["*.signature_bits: 0 instead of 256"]),
        D("An empty name, reference, address or list counts as not given. Vault refuses it.",
          [f"* {field}: {spelling}" for field in ("issuer_name", "key_name", "issuer_ref", "*path") for spelling in ("empty", "then cleared")]
          + ["* extensions: empty"], [ACCEPTED]),
        D("A repeated item counts once. Vault refuses it, repeats it in a CRL, or takes a repeated usage away again.",
          ["*: repeated"], [ACCEPTED, "*.usage: *", "write.data.crl.0.entries: *"]),
        D("The scheme of a cluster's address may be in upper case, and `set-signed` takes a private key beside the certificates. "
          "Vault refuses both.", ["config/cluster *: upper case", "intermediate/set-signed certificate: also 1"], [ACCEPTED]),
        D("An issuer shows its URL settings as they were written, with an empty list for none. Vault shows null beside other URLs, and "
          "drops `enable_aia_url_templating` without any.",
          ["issuer/{issuer_ref} *"], ["*: [] instead of null", "*.enable_aia_url_templating: true instead of false"]),
        D("A CRL has no size limit until `max_crl_entries` sets one, so that the large CRLs of earlier releases are still built. "
          "Vault's default is 100,000 entries.", ["config/crl"], ["*.max_crl_entries: -1 instead of 100000"]),
        D("An empty duration in `config/crl` means the default and reads back empty. Vault shows the default for some.",
          ["config/crl *"], ['read.data.*: "" instead of *']),
        D("Automatic tidying needs an interval above zero, and does not wait after a start, because it works in small steps. The two "
          "backoff settings are only stored.", ["config/auto-tidy interval_duration: *", "config/auto-tidy min_startup_backoff_duration: *"],
          ["write: refused: *interval_duration must be*", ACCEPTED]),
        D("Two responses have a field more: a renamed key has `subject_key_id`, and `config/auto-tidy` has `tidy_revocation_list`.",
          ["key/{key_ref}", "config/auto-tidy"], ["write.data.subject_key_id: extra", "*.tidy_revocation_list: extra"]),
    ],
    "vault fields of transit": [
        NULL,
        D("CMAC, AES-CBC, post-quantum and managed keys, and Ed25519 with a context, exist only in Vault's enterprise edition. Their "
          "parameters are refused, or ignored with a warning where they would change nothing. Vault's community edition ignores them.",
          ["paths", *(f"* {field}: *" for field in ("hybrid_key_type_*", "managed_key_*", "parameter_set", "iv", "signature_context",
                                                    "cmac", "mac_length"))],
          [*(f"lacks the parameter {field} *" for field in ("signature_context", "cmac", "mac_length")), IGNORED,
           "write: refused: *is not supported by this server*"]),
        D("Random bytes always come from the system, so `drbg=hmacdrbg` is refused.",
          ["paths", "random drbg: *"], ["lacks the parameter drbg *", IGNORED, "write: refused: *drbg is not supported*"]),
        D("An AES key shows its `cipher_mode`, and an HMAC key the times of its versions. Vault shows neither.",
          ["keys/*", "encrypt/{name}", "restore/{name}"], ["*.data.cipher_mode: extra", "*.data.keys: extra"]),
        D("An HMAC key without a `key_size` has 32 bytes. Vault refuses it.",
          ["keys/{name} key_size: *", "keys/{name} type: also 5"], ["write: accepted instead of refused: *invalid key size for HMAC*"]),
        D("An empty `ciphertext`, `version`, `algorithm` or `padding_scheme` counts as not given, and a padding may be in upper case. Vault refuses these.",
          ["keys/{name}/import ciphertext: *", "* version: *", "datakey/* padding_scheme: *", "hmac/{name} algorithm: *"], [ACCEPTED]),
        D("A key of a type that cannot be derived is not imported with `derived`. Vault stores it.",
          ["keys/{name}/import derived: *"], ["write: refused: *key derivation*", ACCEPTED]),
        D("In a key's certificate chain, each certificate after the first must be a CA's. Vault lets the key's own appear twice.",
          ["keys/{name}/set-certificate certificate_chain: also 4"], ["write: refused: *must be one of a CA*"]),
        D("A `nonce` is ignored where it cannot be used, in `rewrap` and with RSA keys. Vault refuses it.",
          ["rewrap/{name} nonce: *", "datakey/* nonce: *"], [ACCEPTED]),
        D("The deprecated `algorithm` chooses the hash of a signature unless `hash_algorithm` is given. Vault ignores it.",
          ["* algorithm: *"], ["write: refused: *invalid hash algorithm*", "write.data.valid: false instead of true"]),
        D("The items of a batch of HMACs have no field `valid`. Vault's have one that is always false.",
          ["hmac/{name} batch_input: *"], ["write.data.batch_results.*.valid: missing"]),
    ],
    "vault fields of totp": [NULL],
}
