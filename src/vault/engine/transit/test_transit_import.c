#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "crypto/rsa.h"
#include "vault/engine/engine_testing.h"
#include "vault/engine/transit/transit.h"
#include "vault/engine/transit/transit_kwp.h"
#include "vault/engine/transit/transit_testing.h"

#define HELLO "aGVsbG8="

/* What an importer does: an AES key under the wrapping key, the key under that. */
struct fixture {
    struct rig *rig;
    struct arena arena;
    EVP_PKEY *wrapping;
};

/* Made once: 4096 bits take their time. */
static char *wrapping_text;

static int make_wrapping_key(void **state)
{
    struct rig *g = rig_new(&transit_engine);
    struct json *stored;

    (void)state;
    rig_does(g, 200, OP_READ, "wrapping_key", NULL);
    rig_forget(g);
    assert_int_equal(vault_internal_begin(&g->vault, &g->arena, &g->rq), 0);
    g->rq.view = view_sub(&g->rq.root, "logical/rig/");
    assert_int_equal(view_get_json(&g->rq.view, SLICE_LIT("import/wrapping-key"), &stored), 0);
    wrapping_text = text_of(json_text(&g->arena, stored));
    assert_int_equal(vault_internal_end(&g->rq, 0), 0);
    rig_free(g);
    return 0;
}

static int free_wrapping_key(void **state)
{
    (void)state;
    free(wrapping_text);
    return 0;
}

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    struct rig *g = f->rig = rig_new(&transit_engine);

    arena_init(&f->arena, 64 << 20);
    assert_int_equal(vault_internal_begin(&g->vault, &g->arena, &g->rq), 0);
    g->rq.view = view_sub(&g->rq.root, "logical/rig/");
    assert_int_equal(
        view_put(&g->rq.view, SLICE_LIT("import/wrapping-key"), slice_str(wrapping_text)), 0);
    assert_int_equal(vault_internal_end(&g->rq, 0), 0);
    rig_does(g, 200, OP_READ, "wrapping_key", NULL);
    assert_int_equal(
        pkey_read_public_pem(json_get_str(g->rq.resp.data, "public_key"), &f->wrapping), 0);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    EVP_PKEY_free(f->wrapping);
    arena_deinit(&f->arena);
    rig_free(f->rig);
    free(f);
    return 0;
}

static char *wrap(struct fixture *f, const EVP_MD *md, struct slice key)
{
    uint8_t aes[TRANSIT_KWP_KEY] = {7}, both[512 + 8192];
    struct slice sealed, wrapped;

    assert_int_equal(rsa_oaep_seal(f->wrapping, md, &f->arena, slice_of(aes, sizeof(aes)), &sealed),
                     0);
    assert_int_equal(sealed.n, 512);
    assert_int_equal(transit_kwp_seal(aes, &f->arena, key, &wrapped), 0);
    memcpy(both, sealed.p, 512);
    memcpy(both + 512, wrapped.p, wrapped.n);
    return text_of(text_to_base64(&f->arena, slice_of(both, 512 + wrapped.n)));
}

static void import(struct fixture *f, int status, const char *path, const char *blob,
                   const char *more)
{
    cleanup_free char *body = xasprintf("{\"ciphertext\":\"%s\"%s}", blob, more);

    rig_does(f->rig, status, OP_UPDATE, path, body);
}

static struct slice der_of(struct fixture *f, const struct transit_type *t)
{
    struct transit_material m;

    assert_int_equal(transit_material_make(&f->arena, t, 0, &m), 0);
    return m.key;
}

static void wrapped_keys_open_only_whole(void **state)
{
    struct fixture *f = *state;
    uint8_t key[TRANSIT_KWP_KEY] = {1}, changed[64];
    struct slice wrapped, plain;

    for (size_t n = 1; n <= 40; n++) {
        struct slice in = slice_of("0123456789012345678901234567890123456789", n);
        assert_int_equal(transit_kwp_seal(key, &f->arena, in, &wrapped), 0);
        assert_int_equal(transit_kwp_open(key, &f->arena, wrapped, &plain), 0);
        assert_true(slice_eq(plain, in));
        memcpy(changed, wrapped.p, wrapped.n);
        changed[n % wrapped.n] ^= 1;
        assert_int_equal(transit_kwp_open(key, &f->arena, slice_of(changed, wrapped.n), &plain),
                         -EINVAL);
    }
    assert_int_equal(transit_kwp_seal(key, &f->arena, SLICE_EMPTY, &wrapped), -EINVAL);
}

static void every_type_is_imported(void **state)
{
    struct fixture *f = *state;
    const struct transit_type *t;

    for (size_t i = 0; (t = transit_type_nth(i)); i++) {
        cleanup_free char *blob = wrap(f, EVP_sha256(), der_of(f, t));
        cleanup_free char *path = xasprintf("keys/k%zu/import", i);
        cleanup_free char *read = xasprintf("keys/k%zu", i);
        cleanup_free char *more = xasprintf(",\"type\":\"%s\"", t->name);

        import(f, 204, path, blob, more);
        rig_does(f->rig, 200, OP_READ, read, NULL);
        assert_true(rig_bool(f->rig, "imported_key"));
        assert_int_equal(rig_i64(f->rig, "latest_version"), 1);
    }
}

static void imported_material_is_the_one_sent(void **state)
{
    struct fixture *f = *state;
    cleanup_free char *sha1 = wrap(f, EVP_sha1(), SLICE_LIT("0123456789abcdef0123456789abcdef"));
    cleanup_free char *blob = wrap(f, EVP_sha256(), SLICE_LIT("fedcba9876543210fedcba9876543210"));

    import(f, 204, "keys/a/import", sha1, ",\"hash_function\":\"SHA1\",\"exportable\":true");
    rig_does(f->rig, 200, OP_READ, "export/encryption-key/a/1", NULL);
    assert_true(slice_eq_str(json_get_str(json_get(f->rig->rq.resp.data, "keys"), "1"),
                             "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="));
    rig_refuses(f->rig, 400, "imported key a does not allow rotation within Vault", OP_UPDATE,
                "keys/a/rotate", NULL);
    import(f, 204, "keys/a/import_version", blob, "");
    rig_does(f->rig, 200, OP_READ, "keys/a", NULL);
    assert_int_equal(rig_i64(f->rig, "latest_version"), 2);
}

static void refuse_import(struct fixture *f, const char *error, const char *path, const char *blob,
                          const char *more)
{
    cleanup_free char *body = xasprintf("{\"ciphertext\":\"%s\"%s}", blob, more);

    rig_refuses(f->rig, 400, error, OP_UPDATE, path, body);
}

static void bad_imports_are_refused(void **state)
{
    struct fixture *f = *state;
    cleanup_free char *blob = wrap(f, EVP_sha256(), SLICE_LIT("0123456789abcdef0123456789abcdef"));
    cleanup_free char *short_key = wrap(f, EVP_sha256(), SLICE_LIT("0123456789abcdef"));
    cleanup_free char *p256 =
        wrap(f, EVP_sha256(), der_of(f, transit_type_find(SLICE_LIT("ecdsa-p256"))));

    refuse_import(f, "provided ciphertext is too short", "keys/a/import", "AAAA", "");
    refuse_import(f, "illegal base64 data at input byte 0", "keys/a/import", "*", "");
    refuse_import(f, "unknown hash function: MD5", "keys/a/import", blob,
                  ",\"hash_function\":\"MD5\"");
    refuse_import(f, "crypto/rsa: decryption error", "keys/a/import", blob,
                  ",\"hash_function\":\"SHA512\"");
    refuse_import(f, "unknown key type: rot13", "keys/a/import", blob, ",\"type\":\"rot13\"");
    refuse_import(f, "invalid key size 16 bytes for key type aes256-gcm96", "keys/a/import",
                  short_key, "");
    refuse_import(f, "error parsing asymmetric key: not in PKCS#8 format", "keys/a/import", blob,
                  ",\"type\":\"ecdsa-p256\"");
    refuse_import(f, "invalid curve: expected P-384", "keys/a/import", p256,
                  ",\"type\":\"ecdsa-p384\"");
    refuse_import(f, "invalid key type: expected ed25519", "keys/a/import", p256,
                  ",\"type\":\"ed25519\"");
    refuse_import(f, "import cannot be used on keys with convergent encryption enabled",
                  "keys/a/import", blob, ",\"convergent_encryption\":true");
    refuse_import(f, "allow_rotation must be set to true if auto-rotation is enabled",
                  "keys/a/import", blob, ",\"auto_rotate_period\":\"2h\"");
    refuse_import(f, "no key found with name a; to import a new key, use the import/ endpoint",
                  "keys/a/import_version", blob, "");
    rig_does(f->rig, 200, OP_UPDATE, "keys/own", NULL);
    refuse_import(f, "the import_version endpoint can only be used with an imported key",
                  "keys/own/import_version", blob, "");
    refuse_import(f,
                  "the import path cannot be used with an existing key; use import-version to "
                  "rotate an existing imported key",
                  "keys/own/import", blob, "");
}

/* The PEM of a public key as a JSON string's content. */
static char *escaped_pem(struct fixture *f, EVP_PKEY *pkey)
{
    char *pem = text_of(pkey_pem(&f->arena, pkey, PKEY_SPKI));
    char *out = xcalloc(2, strlen(pem) + 1), *p = out;

    for (const char *c = pem; *c; c++) {
        if (*c == '\n') {
            *p++ = '\\';
            *p++ = 'n';
        } else {
            *p++ = *c;
        }
    }
    free(pem);
    return out;
}

static void a_public_key_verifies_until_its_private_part_comes(void **state)
{
    struct fixture *f = *state;
    cleanup_pkey EVP_PKEY *pkey = NULL;
    cleanup_free char *pem = NULL, *body = NULL, *blob = NULL, *other = NULL;
    const struct transit_type *t = transit_type_find(SLICE_LIT("ecdsa-p256"));

    assert_int_equal(transit_pkey_make(t, &pkey), 0);
    pem = escaped_pem(f, pkey);
    body = xasprintf("{\"public_key\":\"%s\",\"type\":\"ecdsa-p256\"}", pem);
    rig_does(f->rig, 204, OP_UPDATE, "keys/a/import", body);
    rig_refuses(f->rig, 400, "requested version for signing does not contain a private part",
                OP_UPDATE, "sign/a", "{\"input\":\"" HELLO "\"}");
    other = wrap(f, EVP_sha256(), der_of(f, t));
    refuse_import(f, "cannot import key, key pair does not match", "keys/a/import_version", other,
                  ",\"version\":1");
    blob = wrap(f, EVP_sha256(), pkey_der(&f->arena, pkey, PKEY_PKCS8));
    import(f, 204, "keys/a/import_version", blob, "");
    rig_does(f->rig, 200, OP_UPDATE, "sign/a", "{\"input\":\"" HELLO "\"}");
    assert_int_equal(rig_i64(f->rig, "key_version"), 1);
    refuse_import(f, "private key imported, key version cannot be updated", "keys/a/import_version",
                  blob, ",\"version\":1");
}

static void keys_travel_wrapped_from_vault_to_vault(void **state)
{
    struct fixture *f = *state;
    cleanup_free char *pem = escaped_pem(f, f->wrapping), *body = NULL, *blob = NULL, *text = NULL;

    body = xasprintf("{\"public_key\":\"%s\",\"type\":\"rsa-4096\"}", pem);
    rig_does(f->rig, 204, OP_UPDATE, "keys/there/import", body);
    rig_does(f->rig, 200, OP_UPDATE, "keys/here", "{\"exportable\":true}");
    rig_does(f->rig, 200, OP_UPDATE, "encrypt/here", "{\"plaintext\":\"" HELLO "\"}");
    text = rig_str(f->rig, "ciphertext");
    rig_does(f->rig, 200, OP_READ, "byok-export/there/here", NULL);
    blob = text_of(json_get_str(json_get(f->rig->rq.resp.data, "keys"), "1"));
    import(f, 204, "keys/copy/import", blob, "");
    free(body);
    body = xasprintf("{\"ciphertext\":\"%s\"}", text);
    rig_does(f->rig, 200, OP_UPDATE, "decrypt/copy", body);
    rig_does(f->rig, 200, OP_UPDATE, "keys/closed", NULL);
    rig_refuses(f->rig, 400, "key is not exportable", OP_READ, "byok-export/there/closed", NULL);
    rig_refuses(f->rig, 400, "unsupported key type in use; must be a rsa key", OP_READ,
                "byok-export/closed/here", NULL);
    rig_refuses(f->rig, 400, "no such source key for export", OP_READ, "byok-export/there/x", NULL);
    rig_refuses(f->rig, 400, "no such destination key to export to", OP_READ, "byok-export/x/here",
                NULL);
}

static void exports_have_the_form_of_their_type(void **state)
{
    static const struct {
        const char *type, *what, *begins;
        int64_t length; /* 0: not looked at */
    } cases[] = {
        {"aes256-gcm96", "encryption-key", "", 44},
        {"aes128-gcm96", "encryption-key", "", 24},
        {"aes256-gcm96", "hmac-key", "", 44},
        {"hmac", "hmac-key", "", 44},
        {"ed25519", "signing-key", "", 88},
        {"ed25519", "public-key", "", 44},
        {"ecdsa-p256", "signing-key", "-----BEGIN EC PRIVATE KEY-----", 0},
        {"ecdsa-p256", "signing-key?format=pem", "-----BEGIN PRIVATE KEY-----", 0},
        {"ecdsa-p256", "public-key", "-----BEGIN PUBLIC KEY-----", 0},
        {"rsa-2048", "encryption-key", "-----BEGIN RSA PRIVATE KEY-----", 0},
        {"rsa-2048", "signing-key?format=der", "MII", 0},
        {"ed25519", "signing-key?format=pem", "-----BEGIN PRIVATE KEY-----", 119 - 1},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *key = xasprintf("keys/k%zu", i);
        cleanup_free char *body = xasprintf("{\"type\":\"%s\",\"exportable\":true}", cases[i].type);
        const char *query = strchr(cases[i].what, '?');
        cleanup_free char *path =
            xasprintf("export/%.*s/k%zu", (int)strcspn(cases[i].what, "?"), cases[i].what, i);
        cleanup_free char *format =
            query ? xasprintf("{\"format\":\"%s\"}", query + strlen("?format=")) : NULL;
        struct slice got;

        rig_does(f->rig, 200, OP_UPDATE, key, body);
        rig_does(f->rig, 200, OP_READ, path, format);
        got = json_get_str(json_get(f->rig->rq.resp.data, "keys"), "1");
        assert_true(slice_starts(got, slice_str(cases[i].begins)));
        if (cases[i].length)
            assert_int_equal(got.n, cases[i].length);
    }
}

static void exports_have_their_rules(void **state)
{
    struct fixture *f = *state;

    rig_does(f->rig, 404, OP_READ, "export/encryption-key/a", NULL);
    rig_does(f->rig, 200, OP_UPDATE, "keys/a", NULL);
    rig_refuses(f->rig, 400, "private key material is not exportable", OP_READ,
                "export/encryption-key/a", NULL);
    rig_does(f->rig, 200, OP_UPDATE, "keys/a/config", "{\"exportable\":true}");
    rig_refuses(f->rig, 400, "signing not supported for the key", OP_READ, "export/signing-key/a",
                NULL);
    rig_refuses(f->rig, 400, "invalid export type: house-key", OP_READ, "export/house-key/a", NULL);
    rig_refuses(f->rig, 400, "invalid format: xml", OP_READ, "export/encryption-key/a",
                "{\"format\":\"xml\"}");
    rig_refuses(f->rig, 400, "invalid key version", OP_READ, "export/encryption-key/a/x", NULL);
    rig_refuses(f->rig, 400, "version does not exist or cannot be found", OP_READ,
                "export/encryption-key/a/2", NULL);
    rig_refuses(f->rig, 400, "version for export is below minimum decryption version", OP_READ,
                "export/encryption-key/a/0", NULL);
    rig_does(f->rig, 200, OP_UPDATE, "keys/a/rotate", NULL);
    rig_does(f->rig, 200, OP_READ, "export/encryption-key/a", NULL);
    assert_int_equal(json_get(f->rig->rq.resp.data, "keys")->n, 2);
    rig_does(f->rig, 200, OP_READ, "export/encryption-key/a/latest", NULL);
    assert_non_null(json_get(json_get(f->rig->rq.resp.data, "keys"), "2"));
    assert_int_equal(json_get(f->rig->rq.resp.data, "keys")->n, 1);
}

static void backups_come_back(void **state)
{
    struct fixture *f = *state;
    struct rig *g = f->rig;
    cleanup_free char *text = NULL, *backup = NULL, *body = NULL, *forced = NULL, *open = NULL;

    rig_does(g, 200, OP_UPDATE, "keys/a", NULL);
    rig_refuses(g, 500, "exporting is disallowed on the policy", OP_READ, "backup/a", NULL);
    rig_does(g, 200, OP_UPDATE, "keys/a/config", "{\"exportable\":true,\"deletion_allowed\":true}");
    rig_refuses(g, 500, "plaintext backup is disallowed on the policy", OP_READ, "backup/a", NULL);
    rig_does(g, 200, OP_UPDATE, "keys/a/config", "{\"allow_plaintext_backup\":true}");
    rig_does(g, 200, OP_UPDATE, "encrypt/a", "{\"plaintext\":\"" HELLO "\"}");
    text = rig_str(g, "ciphertext");
    rig_does(g, 200, OP_READ, "backup/a", NULL);
    backup = rig_str(g, "backup");
    rig_does(g, 200, OP_READ, "keys/a", NULL);
    assert_non_null(json_get(g->rq.resp.data, "backup_info"));
    body = xasprintf("{\"backup\":\"%s\"}", backup);
    forced = xasprintf("{\"backup\":\"%s\",\"force\":true}", backup);
    open = xasprintf("{\"ciphertext\":\"%s\"}", text);
    rig_refuses(g, 500, "key \"a\" already exists", OP_UPDATE, "restore", body);
    rig_does(g, 204, OP_UPDATE, "restore", forced);
    rig_does(g, 204, OP_UPDATE, "restore/b", body);
    rig_does(g, 200, OP_UPDATE, "decrypt/b", open);
    rig_does(g, 204, OP_DELETE, "keys/a", NULL);
    rig_does(g, 204, OP_UPDATE, "restore", body);
    rig_does(g, 200, OP_UPDATE, "decrypt/a", open);
    rig_does(g, 200, OP_READ, "keys/a", NULL);
    assert_non_null(json_get(g->rq.resp.data, "restore_info"));
}

static void damaged_backups_are_refused(void **state)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {"", "'backup' must be supplied"},
        {"*", "failed to decode the backup: it is no base64 of JSON"},
        {"{", "failed to decode the backup: it is no base64 of JSON"},
        {"{}", "failed to decode the backup: it holds no key"},
        {"{\"policy\":7}", "failed to decode the backup: it holds no key"},
        {"{\"policy\":{}}", "failed to decode the backup: it names no key"},
        {"{\"policy\":{\"name\":\"../x\"}}", "failed to decode the backup: it names no key"},
        {"{\"policy\":{\"name\":\"a\"}}", "failed to decode the backup: its key is damaged"},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *coded = text_of(text_to_base64(&f->arena, slice_str(cases[i].text)));
        cleanup_free char *body = xasprintf("{\"backup\":\"%s\"}", i == 1 ? cases[i].text : coded);

        rig_refuses(f->rig, 400, cases[i].error, OP_UPDATE, "restore", body);
    }
}

#define IMPORT_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IMPORT_TEST(wrapped_keys_open_only_whole),
        IMPORT_TEST(every_type_is_imported),
        IMPORT_TEST(imported_material_is_the_one_sent),
        IMPORT_TEST(bad_imports_are_refused),
        IMPORT_TEST(a_public_key_verifies_until_its_private_part_comes),
        IMPORT_TEST(keys_travel_wrapped_from_vault_to_vault),
        IMPORT_TEST(exports_have_the_form_of_their_type),
        IMPORT_TEST(exports_have_their_rules),
        IMPORT_TEST(backups_come_back),
        IMPORT_TEST(damaged_backups_are_refused),
    };

    return cmocka_run_group_tests(tests, make_wrapping_key, free_wrapping_key);
}
