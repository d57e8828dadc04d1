/* transit's table: its paths, their fields, and the handlers behind them. */
#include "vault/engine/transit/transit.h"

#include "vault/engine/tools.h"
#include "vault/engine/transit/transit_handlers.h"

static const struct field key_fields[] = {
    {"type", F_STR, "aes256-gcm96", "The type of key to create"},
    {"derived", F_BOOL, NULL, "Enables key derivation mode"},
    {"convergent_encryption", F_BOOL, NULL, "Whether to support convergent encryption"},
    {"exportable", F_BOOL, NULL, "Enables keys to be exportable"},
    {"allow_plaintext_backup", F_BOOL, NULL, "Enables taking a backup in plaintext"},
    {"context", F_STR, NULL, "Base64 encoded context for key derivation"},
    {"auto_rotate_period", F_SECONDS, NULL, "Time a version lives before the next one is made"},
    {"key_size", F_INT, NULL, "Key size in bytes; of type hmac only"},
    {.type = F_END},
};
static const struct field config_fields[] = {
    {"min_decryption_version", F_INT, NULL, "The oldest version that may decrypt and verify"},
    {"min_encryption_version", F_INT, NULL, "The oldest version that may encrypt and sign"},
    {"deletion_allowed", F_BOOL, NULL, "Whether to allow deletion of the key"},
    {"exportable", F_BOOL, NULL, "Enables export of the key; cannot be undone"},
    {"allow_plaintext_backup", F_BOOL, NULL, "Enables backups; cannot be undone"},
    {"auto_rotate_period", F_SECONDS, NULL, "Time a version lives before the next one is made"},
    {.type = F_END},
};
static const struct field trim_fields[] = {
    {"min_available_version", F_INT, NULL, "The oldest version to keep"},
    {.type = F_END},
};
static const struct field csr_fields[] = {
    {"csr", F_STR, NULL, "A request in PEM, whose subject and extensions are repeated"},
    {"version", F_INT, NULL, "The version to use; the latest if none is given"},
    {.type = F_END},
};
static const struct field certificate_fields[] = {
    {"certificate_chain", F_STR, NULL, "Certificates in PEM, the key's own first"},
    {"version", F_INT, NULL, "The version to use; the latest if none is given"},
    {.type = F_END},
};
static const struct field import_fields[] = {
    {"type", F_LOWER, "aes256-gcm96", "The type of key being imported"},
    {"hash_function", F_NAME, "SHA256", "The hash of OAEP: SHA1, SHA224, SHA256, SHA384, SHA512"},
    {"ciphertext", F_STR, NULL, "The wrapped key, base64"},
    {"public_key", F_STR, NULL, "A public key in PEM, to import no private part"},
    {"allow_rotation", F_BOOL, NULL, "Whether new versions may be made here"},
    {"derived", F_BOOL, NULL, "Enables key derivation mode"},
    {"convergent_encryption", F_BOOL, NULL, "Not supported for imported keys"},
    {"exportable", F_BOOL, NULL, "Enables keys to be exportable"},
    {"allow_plaintext_backup", F_BOOL, NULL, "Enables taking a backup in plaintext"},
    {"context", F_STR, NULL, "Base64 encoded context for key derivation"},
    {"auto_rotate_period", F_SECONDS, NULL, "Time a version lives before the next one is made"},
    {.type = F_END},
};
static const struct field import_version_fields[] = {
    {"hash_function", F_NAME, "SHA256", "The hash of OAEP: SHA1, SHA224, SHA256, SHA384, SHA512"},
    {"ciphertext", F_STR, NULL, "The wrapped key, base64"},
    {"public_key", F_STR, NULL, "A public key in PEM, to import no private part"},
    {"version", F_INT, NULL, "The version to give its private part"},
    {.type = F_END},
};
static const struct field encrypt_fields[] = {
    {"plaintext", F_STR, NULL, "Base64 encoded plaintext value to be encrypted"},
    {"context", F_STR, NULL, "Base64 encoded context for key derivation"},
    {"nonce", F_STR, NULL, "Base64 encoded nonce; of old convergent keys only"},
    {"associated_data", F_STR, NULL, "Base64 encoded data to authenticate beside"},
    {"padding_scheme", F_LOWER, NULL, "oaep or pkcs1v15; of RSA keys only"},
    {"type", F_STR, "aes256-gcm96", "The type of key to make when there is none"},
    {"convergent_encryption", F_BOOL, NULL, "Whether a key made here is convergent"},
    {"key_version", F_INT, NULL, "The version to use; 0 is the latest"},
    {"partial_failure_response_code", F_INT, NULL, "HTTP status when only some items fail"},
    {"batch_input", F_ANY, NULL, "Items to encrypt in one request"},
    {.type = F_END},
};
static const struct field decrypt_fields[] = {
    {"ciphertext", F_STR, NULL, "The ciphertext to decrypt"},
    {"context", F_STR, NULL, "Base64 encoded context for key derivation"},
    {"nonce", F_STR, NULL, "Base64 encoded nonce; of old convergent keys only"},
    {"associated_data", F_STR, NULL, "Base64 encoded data to authenticate beside"},
    {"partial_failure_response_code", F_INT, NULL, "HTTP status when only some items fail"},
    {"padding_scheme", F_LOWER, NULL, "oaep or pkcs1v15; of RSA keys only"},
    {"batch_input", F_ANY, NULL, "Items to decrypt in one request"},
    {.type = F_END},
};
static const struct field rewrap_fields[] = {
    {"ciphertext", F_STR, NULL, "The ciphertext to encrypt anew"},
    {"context", F_STR, NULL, "Base64 encoded context for key derivation"},
    {"nonce", F_STR, NULL, "Base64 encoded nonce; of old convergent keys only"},
    {"key_version", F_INT, NULL, "The version to use; 0 is the latest"},
    {"decrypt_padding_scheme", F_LOWER, NULL, "oaep or pkcs1v15, of the old ciphertext"},
    {"encrypt_padding_scheme", F_LOWER, NULL, "oaep or pkcs1v15, of the new ciphertext"},
    {"batch_input", F_ANY, NULL, "Items to rewrap in one request"},
    {.type = F_END},
};
static const struct field datakey_fields[] = {
    {"context", F_STR, NULL, "Base64 encoded context for key derivation"},
    {"nonce", F_STR, NULL, "Base64 encoded nonce; of old convergent keys only"},
    {"padding_scheme", F_LOWER, NULL, "oaep or pkcs1v15; of RSA keys only"},
    {"bits", F_INT, "256", "Number of bits of the key: 128, 256 or 512"},
    {"key_version", F_INT, NULL, "The version to use; 0 is the latest"},
    {.type = F_END},
};
static const struct field sign_fields[] = {
    {"input", F_STR, NULL, "The base64-encoded input data"},
    {"context", F_STR, NULL, "Base64 encoded context for key derivation"},
    {"hash_algorithm", F_STR, "sha2-256", "Hash algorithm to use (POST body parameter)"},
    {"algorithm", F_STR, NULL, "Deprecated: use hash_algorithm", .newer = "hash_algorithm"},
    {"urlalgorithm", F_STR, NULL, "Hash algorithm to use (POST URL parameter)"},
    {"key_version", F_INT, NULL, "The version to use; 0 is the latest"},
    {"prehashed", F_BOOL, NULL, "Whether the input is a hash already"},
    {"signature_algorithm", F_STR, NULL, "pss or pkcs1v15; of RSA keys only"},
    {"marshaling_algorithm", F_STR, "asn1", "asn1 or jws"},
    {"salt_length", F_NAME, "auto", "auto, hash or a number; of pss only"},
    {"batch_input", F_ANY, NULL, "Items to sign in one request"},
    {.type = F_END},
};
static const struct field verify_fields[] = {
    {"input", F_STR, NULL, "The base64-encoded input data to verify"},
    {"signature", F_STR, NULL, "The signature, with its header and key version"},
    {"hmac", F_STR, NULL, "The HMAC, with its header and key version"},
    {"context", F_STR, NULL, "Base64 encoded context for key derivation"},
    {"hash_algorithm", F_STR, "sha2-256", "Hash algorithm to use (POST body parameter)"},
    {"algorithm", F_STR, NULL, "Deprecated: use hash_algorithm", .newer = "hash_algorithm"},
    {"urlalgorithm", F_STR, NULL, "Hash algorithm to use (POST URL parameter)"},
    {"prehashed", F_BOOL, NULL, "Whether the input is a hash already"},
    {"signature_algorithm", F_STR, NULL, "pss or pkcs1v15; of RSA keys only"},
    {"marshaling_algorithm", F_STR, "asn1", "asn1 or jws"},
    {"salt_length", F_NAME, "auto", "auto, hash or a number; of pss only"},
    {"batch_input", F_ANY, NULL, "Items to verify in one request"},
    {.type = F_END},
};
static const struct field hmac_fields[] = {
    {"input", F_STR, NULL, "The base64-encoded input data"},
    {"hash_algorithm", F_STR, "sha2-256", "As algorithm"},
    {"algorithm", F_STR, NULL, "Hash algorithm to use (POST body parameter)",
     .newer = "hash_algorithm"},
    {"urlalgorithm", F_STR, NULL, "Hash algorithm to use (POST URL parameter)"},
    {"key_version", F_INT, NULL, "The version to use; 0 is the latest"},
    {"batch_input", F_ANY, NULL, "Items in one request"},
    {.type = F_END},
};
static const struct field export_fields[] = {
    {"version", F_STR, NULL, "The version to export, or latest"},
    {"format", F_STR, NULL, "raw, der or pem; by default what suits the type"},
    {.type = F_END},
};
static const struct field byok_fields[] = {
    {"version", F_STR, NULL, "The version to export, or latest"},
    {"hash", F_STR, "SHA256", "The hash of OAEP: SHA1, SHA224, SHA256, SHA384, SHA512"},
    {.type = F_END},
};
static const struct field restore_fields[] = {
    {"name", F_STR, NULL, "Restore under this name"},
    {"backup", F_STR, NULL, "What backup gave"},
    {"force", F_BOOL, NULL, "Overwrite an existing key"},
    {.type = F_END},
};
static const struct field config_keys_fields[] = {
    {"disable_upsert", F_BOOL, NULL, "Whether encrypting may not make keys"},
    {.type = F_END},
};
static const struct field cache_fields[] = {
    {"size", F_INT, "0", "Keys to keep decoded; 0 is no limit"},
    {.type = F_END},
};

static const struct route routes[] = {
    {"encrypt/:name", .write = transit_encrypt_write, .exists = transit_key_exists,
     .fields = encrypt_fields, .help = "Encrypt a plaintext or a batch of them"},
    {"decrypt/:name", .write = transit_decrypt_write, .fields = decrypt_fields,
     .help = "Decrypt a ciphertext or a batch of them"},
    {"sign/:name", .write = transit_sign_write, .fields = sign_fields,
     .help = "Generate a signature for input data"},
    {"sign/:name/:urlalgorithm", .write = transit_sign_write, .fields = sign_fields,
     .help = "Generate a signature for input data"},
    {"verify/:name", .write = transit_verify_write, .fields = verify_fields,
     .help = "Verify a signature or HMAC"},
    {"verify/:name/:urlalgorithm", .write = transit_verify_write, .fields = verify_fields,
     .help = "Verify a signature or HMAC"},
    {"hmac/:name", .write = transit_hmac_write, .fields = hmac_fields,
     .help = "Generate an HMAC for input data"},
    {"hmac/:name/:urlalgorithm", .write = transit_hmac_write, .fields = hmac_fields,
     .help = "Generate an HMAC for input data"},
    {"rewrap/:name", .write = transit_rewrap_write, .fields = rewrap_fields,
     .help = "Encrypt a ciphertext anew under the latest version"},
    {"datakey/:plaintext/:name", .write = transit_datakey_write, .fields = datakey_fields,
     .help = "Generate a data key"},
    {"keys/?", .list = transit_keys_list, .help = "The names of the keys"},
    {"keys/:name", .read = transit_key_read, .write = transit_key_write, .del = transit_key_del,
     .fields = key_fields, .help = "Make, read or delete a named key"},
    {"keys/:name/config", .write = transit_key_config, .fields = config_fields,
     .help = "Configure a named key"},
    {"keys/:name/rotate", .write = transit_key_rotate, .help = "Make a new version of a key"},
    {"keys/:name/trim", .write = transit_key_trim, .fields = trim_fields,
     .help = "Forget old versions of a key"},
    {"keys/:name/csr", .write = transit_csr_write, .fields = csr_fields,
     .help = "Make a certificate request for a signing key"},
    {"keys/:name/set-certificate", .write = transit_certificate_write, .fields = certificate_fields,
     .help = "Keep a certificate chain with a signing key"},
    {"keys/:name/import", .write = transit_import_write, .fields = import_fields,
     .help = "Import a key from outside"},
    {"keys/:name/import_version", .write = transit_import_version_write,
     .fields = import_version_fields, .help = "Import a version of an imported key"},
    {"wrapping_key", .read = transit_wrapping_read, .help = "The public key to wrap imports with"},
    {"export/:type/:name", .read = transit_export_read, .fields = export_fields,
     .help = "Export a key"},
    {"export/:type/:name/:version", .read = transit_export_read, .fields = export_fields,
     .help = "Export a version of a key"},
    {"byok-export/:destination/:source", .read = transit_byok_read, .fields = byok_fields,
     .help = "Export a key wrapped under another"},
    {"byok-export/:destination/:source/:version", .read = transit_byok_read, .fields = byok_fields,
     .help = "Export a version of a key wrapped under another"},
    {"backup/:name", .read = transit_backup_read, .help = "Back up a key"},
    {"restore/?", .write = transit_restore_write, .fields = restore_fields,
     .help = "Restore a backup"},
    {"restore/:name", .write = transit_restore_write, .fields = restore_fields,
     .help = "Restore a backup under a name"},
    {"config/keys", .read = transit_config_keys_read, .write = transit_config_keys_write,
     .fields = config_keys_fields, .help = "What holds for all keys"},
    {"cache-config", .read = transit_cache_read, .write = transit_cache_write,
     .fields = cache_fields, .help = "The size of the cache"},
    {NULL},
};

static const struct route *const more[] = {tools_transit_routes, NULL};

const struct engine transit_engine = {
    .type = "transit",
    .description = "Encryption as a service: keys that never leave, and what they do",
    .routes = routes,
    .more = more,
    .tick = transit_tick,
};
