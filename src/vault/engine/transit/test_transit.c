#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/engine/engine_testing.h"
#include "vault/engine/transit/transit.h"
#include "vault/engine/transit/transit_type.h"

#define HELLO "aGVsbG8=" /* "hello" */

static int setup(void **state)
{
    *state = rig_new(&transit_engine);
    return 0;
}

static int teardown(void **state)
{
    rig_free(*state);
    return 0;
}

/* {"FIELD": "VALUE" MORE} */
static char *body_of(const char *field, const char *value, const char *more)
{
    return xasprintf("{\"%s\":\"%s\"%s}", field, value, more);
}

static char *encrypt(struct rig *g, const char *path, const char *body)
{
    rig_does(g, 200, OP_UPDATE, path, body);
    return rig_str(g, "ciphertext");
}

static void make(struct rig *g, const char *name, const char *body)
{
    cleanup_free char *path = xasprintf("keys/%s", name);

    rig_does(g, 200, OP_UPDATE, path, body);
}

static void assert_str(struct rig *g, const char *key, const char *want)
{
    cleanup_free char *got = rig_str(g, key);

    assert_string_equal(got, want);
}

static void a_key_is_made_read_listed_and_deleted(void **state)
{
    struct rig *g = *state;

    rig_does(g, 404, OP_LIST, "keys/", NULL);
    rig_does(g, 404, OP_READ, "keys/a", NULL);
    make(g, "a", NULL);
    assert_str(g, "type", "aes256-gcm96");
    assert_int_equal(rig_i64(g, "latest_version"), 1);
    assert_int_equal(rig_i64(g, "min_decryption_version"), 1);
    assert_int_equal(rig_i64(g, "min_encryption_version"), 0);
    assert_true(rig_bool(g, "supports_encryption"));
    assert_false(rig_bool(g, "supports_signing"));
    assert_int_equal(json_get_i64(json_get(g->rq.resp.data, "keys"), "1", 0), RIG_START_S);
    make(g, "a", "{\"type\":\"rsa-2048\"}"); /* stays what it is */
    assert_str(g, "type", "aes256-gcm96");
    assert_int_equal(g->rq.resp.warnings->n, 1);
    rig_does(g, 200, OP_LIST, "keys/", NULL);
    assert_int_equal(json_get(g->rq.resp.data, "keys")->n, 1);
    rig_refuses(g, 400, "error deleting policy a: deletion is not allowed for this key", OP_DELETE,
                "keys/a", NULL);
    rig_does(g, 200, OP_UPDATE, "keys/a/config", "{\"deletion_allowed\":true}");
    rig_does(g, 204, OP_DELETE, "keys/a", NULL);
    rig_does(g, 404, OP_READ, "keys/a", NULL);
    rig_refuses(g, 400, "error deleting policy a: could not delete key; not found", OP_DELETE,
                "keys/a", NULL);
    rig_refuses(g, 400, "unknown key type rot13", OP_UPDATE, "keys/b", "{\"type\":\"rot13\"}");
}

static void every_type_shows_what_it_can(void **state)
{
    struct rig *g = *state;
    const struct transit_type *t;

    for (size_t i = 0; (t = transit_type_nth(i)); i++) {
        cleanup_free char *body = body_of("type", t->name, "");
        cleanup_free char *path = xasprintf("keys/k%zu", i);
        const struct json *one;

        rig_does(g, 200, OP_UPDATE, path, body);
        rig_does(g, 200, OP_READ, path, NULL);
        assert_str(g, "type", t->name);
        assert_int_equal(rig_bool(g, "supports_encryption"), t->encrypts);
        assert_int_equal(rig_bool(g, "supports_decryption"), t->encrypts);
        assert_int_equal(rig_bool(g, "supports_signing"), t->signs);
        assert_int_equal(rig_bool(g, "supports_derivation"), t->derives);
        one = json_get(json_get(g->rq.resp.data, "keys"), "1");
        assert_non_null(one);
        if (transit_type_asymmetric(t)) {
            assert_true(slice_eq_str(json_get_str(one, "name"), t->shown));
            assert_true(json_get_str(one, "public_key").n > 40);
            assert_true(slice_eq_str(json_get_str(one, "creation_time"), "2023-07-22T04:26:40Z"));
        }
    }
}

static void data_goes_round_through_rotation(void **state)
{
    struct rig *g = *state;
    cleanup_free char *old = NULL, *new = NULL, *body = NULL, *again = NULL;

    make(g, "a", NULL);
    old = encrypt(g, "encrypt/a", "{\"plaintext\":\"" HELLO "\"}");
    assert_int_equal(rig_i64(g, "key_version"), 1);
    body = body_of("ciphertext", old, "");
    rig_does(g, 200, OP_UPDATE, "keys/a/rotate", NULL);
    assert_int_equal(rig_i64(g, "latest_version"), 2);
    rig_does(g, 200, OP_UPDATE, "decrypt/a", body);
    assert_str(g, "plaintext", HELLO);
    rig_does(g, 200, OP_UPDATE, "rewrap/a", body);
    assert_int_equal(rig_i64(g, "key_version"), 2);
    new = rig_str(g, "ciphertext");
    assert_memory_equal(new, "vault:v2:", 9);
    rig_does(g, 200, OP_UPDATE, "keys/a/config", "{\"min_decryption_version\":2}");
    rig_refuses(g, 400, "ciphertext or signature version is disallowed by policy (too old)",
                OP_UPDATE, "decrypt/a", body);
    again = body_of("ciphertext", new, "");
    rig_does(g, 200, OP_UPDATE, "decrypt/a", again);
    assert_str(g, "plaintext", HELLO);
    /* lowered again, the old version is there again */
    rig_does(g, 200, OP_UPDATE, "keys/a/config", "{\"min_decryption_version\":1}");
    rig_does(g, 200, OP_UPDATE, "decrypt/a", body);
}

static void encrypting_makes_a_key_where_it_may(void **state)
{
    struct rig *g = *state;

    rig_does(g, 200, OP_UPDATE, "encrypt/a", "{\"plaintext\":\"" HELLO "\"}");
    assert_int_equal(g->rq.op, OP_CREATE);
    rig_does(g, 200, OP_UPDATE, "encrypt/a", "{\"plaintext\":\"" HELLO "\"}");
    assert_int_equal(g->rq.op, OP_UPDATE);
    rig_does(g, 200, OP_UPDATE, "encrypt/b",
             "{\"plaintext\":\"" HELLO "\",\"context\":\"" HELLO
             "\",\"type\":\"chacha20-poly1305\",\"convergent_encryption\":true}");
    rig_does(g, 200, OP_READ, "keys/b", NULL);
    assert_true(rig_bool(g, "derived"));
    assert_true(rig_bool(g, "convergent_encryption"));
    assert_str(g, "type", "chacha20-poly1305");
    rig_refuses(
        g, 400, "convergent encryption requires derivation to be enabled, so context is required",
        OP_UPDATE, "encrypt/c", "{\"plaintext\":\"" HELLO "\",\"convergent_encryption\":true}");
    rig_refuses(g, 400, "key type ecdsa-p256 not supported for this operation", OP_UPDATE,
                "encrypt/c", "{\"plaintext\":\"" HELLO "\",\"type\":\"ecdsa-p256\"}");
    rig_does(g, 200, OP_UPDATE, "config/keys", "{\"disable_upsert\":true}");
    rig_does(g, 200, OP_READ, "config/keys", NULL);
    assert_true(rig_bool(g, "disable_upsert"));
    rig_refuses(g, 400, "encryption key not found", OP_UPDATE, "encrypt/c",
                "{\"plaintext\":\"" HELLO "\"}");
    rig_refuses(g, 400, "encryption key not found", OP_UPDATE, "decrypt/c",
                "{\"ciphertext\":\"vault:v1:AAAA\"}");
}

static void encryption_refuses_what_it_cannot_take(void **state)
{
    struct rig *g = *state;

    make(g, "a", NULL);
    make(g, "r", "{\"type\":\"rsa-2048\"}");
    rig_refuses(g, 400, "missing plaintext to encrypt", OP_UPDATE, "encrypt/a", NULL);
    rig_refuses(g, 400, "missing ciphertext to decrypt", OP_UPDATE, "decrypt/a",
                "{\"ciphertext\":\"\"}");
    rig_refuses(g, 400, "failed to base64-decode plaintext: illegal base64 data at input byte 3",
                OP_UPDATE, "encrypt/a", "{\"plaintext\":\"not base64\"}");
    rig_refuses(g, 400, "failed to base64-decode context", OP_UPDATE, "encrypt/a",
                "{\"plaintext\":\"\",\"context\":\"?\"}");
    rig_refuses(g, 400, "nonce provided when not allowed", OP_UPDATE, "encrypt/a",
                "{\"plaintext\":\"\",\"nonce\":\"AAAAAAAAAAAAAAAA\"}");
    rig_refuses(g, 400, "'[0].associated_data' provided for non-AEAD cipher suite rsa-2048",
                OP_UPDATE, "encrypt/r", "{\"plaintext\":\"\",\"associated_data\":\"AAAA\"}");
    rig_does(g, 200, OP_UPDATE, "encrypt/a", "{\"plaintext\":\"\"}");
}

static void convergent_encryption_gives_one_text_for_one_plaintext(void **state)
{
    struct rig *g = *state;
    cleanup_free char *one = NULL, *same = NULL, *other = NULL;

    make(g, "a", "{\"derived\":true,\"convergent_encryption\":true}");
    assert_int_equal(rig_i64(g, "convergent_encryption_version"), -1);
    one = encrypt(g, "encrypt/a", "{\"plaintext\":\"" HELLO "\",\"context\":\"AAAA\"}");
    same = encrypt(g, "encrypt/a", "{\"plaintext\":\"" HELLO "\",\"context\":\"AAAA\"}");
    other = encrypt(g, "encrypt/a", "{\"plaintext\":\"" HELLO "\",\"context\":\"AAAB\"}");
    assert_string_equal(one, same);
    assert_string_not_equal(one, other);
}

/* The nonce is made of what is encrypted. An input that has no part in it would give two texts one
 * nonce, which gives GCM's key away: so every field is tried, new ones too. */
static void texts_that_differ_differ_in_their_nonce(void **state)
{
    static const char same[] = "\"plaintext\":\"" HELLO "\",\"context\":\"AAAA\"";
    struct rig *g = *state;
    size_t changed = 0;

    make(g, "a", "{\"derived\":true,\"convergent_encryption\":true}");
    cleanup_free char *begin = xasprintf("{%s}", same);
    cleanup_free char *one = encrypt(g, "encrypt/a", begin);
    const struct route *r = transit_engine.routes;
    while (strcmp(r->pattern, "encrypt/:name") != 0)
        r++;
    for (const struct field *f = r->fields; f->type != F_END; f++) {
        const char *value = f->type == F_STR ? "\"BBBB\"" : f->type == F_INT ? "1" : "true";
        cleanup_free char *body = xasprintf("{%s,\"%s\":%s}", same, f->name, value);
        if (rig_call(g, OP_UPDATE, "encrypt/a", body) != 200)
            continue;
        cleanup_free char *other = rig_str(g, "ciphertext");
        if (strcmp(one, other) == 0)
            continue;
        changed++;
        /* 12 bytes are 16 characters. */
        if (strncmp(one, other, strlen("vault:v1:") + 16) == 0)
            fail_msg("%s changes the text and not its nonce", f->name);
    }
    assert_true(changed >= 3); /* plaintext, context, associated_data */
}

static const struct json *result(struct rig *g, size_t i)
{
    const struct json *all = json_get(g->rq.resp.data, "batch_results");

    assert_non_null(all);
    all = all->first;
    for (; all && i; i--)
        all = all->next;
    assert_non_null(all);
    return all;
}

static void one_bad_item_does_not_hinder_the_others(void **state)
{
    struct rig *g = *state;
    static const char body[] =
        "{\"batch_input\":[{\"plaintext\":\"" HELLO
        "\",\"reference\":\"one\"},{\"plaintext\":\"*\"},{\"plaintext\":\"\","
        "\"key_version\":7}]";
    cleanup_free char *plain = xasprintf("%s}", body);
    cleanup_free char *partial = xasprintf("%s,\"partial_failure_response_code\":202}", body);
    cleanup_free char *odd = xasprintf("%s,\"partial_failure_response_code\":1000}", body);

    make(g, "a", NULL);
    rig_does(g, 400, OP_UPDATE, "encrypt/a", plain);
    assert_null(g->rq.resp.errors);
    assert_true(slice_starts(json_get_str(result(g, 0), "ciphertext"), SLICE_LIT("vault:v1:")));
    assert_int_equal(json_get_i64(result(g, 0), "key_version", 0), 1);
    assert_true(slice_eq_str(json_get_str(result(g, 0), "reference"), "one"));
    assert_null(json_get(result(g, 0), "error"));
    assert_null(json_get(result(g, 1), "ciphertext"));
    assert_true(
        slice_eq_str(json_get_str(result(g, 1), "error"),
                     "failed to base64-decode plaintext: illegal base64 data at input byte 0"));
    assert_true(
        slice_eq_str(json_get_str(result(g, 2), "error"),
                     "requested version for encryption is higher than the latest key version"));
    rig_does(g, 202, OP_UPDATE, "encrypt/a", partial);
    rig_does(g, 400, OP_UPDATE, "encrypt/a", odd);
    assert_int_equal(g->rq.resp.warnings->n, 1);
}

static void a_batch_goes_there_and_back(void **state)
{
    struct rig *g = *state;
    cleanup_free char *one = NULL, *two = NULL, *body = NULL;

    make(g, "a", NULL);
    rig_does(g, 200, OP_UPDATE, "encrypt/a",
             "{\"batch_input\":[{\"plaintext\":\"AAAA\"},{\"plaintext\":\"AAAB\"}]}");
    one = text_of(json_get_str(result(g, 0), "ciphertext"));
    two = text_of(json_get_str(result(g, 1), "ciphertext"));
    body =
        xasprintf("{\"batch_input\":[{\"ciphertext\":\"%s\"},{\"ciphertext\":\"%s\"}]}", one, two);
    rig_does(g, 200, OP_UPDATE, "decrypt/a", body);
    assert_true(slice_eq_str(json_get_str(result(g, 0), "plaintext"), "AAAA"));
    assert_true(slice_eq_str(json_get_str(result(g, 1), "plaintext"), "AAAB"));
    rig_does(g, 200, OP_UPDATE, "keys/a/rotate", NULL);
    rig_does(g, 200, OP_UPDATE, "rewrap/a", body);
    assert_true(slice_starts(json_get_str(result(g, 1), "ciphertext"), SLICE_LIT("vault:v2:")));
}

static void malformed_batches_are_refused_whole(void **state)
{
    static const struct {
        const char *path, *body, *error;
    } cases[] = {
        {"encrypt/a", "{\"batch_input\":[]}", "missing batch input to process"},
        {"encrypt/a", "{\"batch_input\":[7]}",
         "failed to parse batch input: [0] expected a map, got 'json.Number'"},
        {"encrypt/a", "{\"batch_input\":\"x\"}",
         "failed to parse batch input: source data must be an array or slice, got string"},
        {"encrypt/a", "{\"batch_input\":[{}]}",
         "failed to parse batch input: 1 error(s) decoding:\n\n* '[0].plaintext' missing plaintext "
         "to encrypt"},
        {"encrypt/a", "{\"batch_input\":[{\"plaintext\":7}]}",
         "failed to parse batch input: 1 error(s) decoding:\n\n* '[0].plaintext' expected type "
         "'string', got unconvertible type 'json.Number'"},
        {"encrypt/a", "{\"batch_input\":[{\"plaintext\":\"\",\"key_version\":\"1\"}]}",
         "failed to parse batch input: 1 error(s) decoding:\n\n* '[0].key_version' expected type "
         "'int', got unconvertible type 'string'"},
        {"decrypt/a", "{\"batch_input\":[{}]}",
         "failed to parse batch input: 1 error(s) decoding:\n\n* '[0].ciphertext' missing "
         "ciphertext to decrypt"},
        {"encrypt/a",
         "{\"batch_input\":[{\"plaintext\":\"\"},{\"plaintext\":\"\",\"context\":\"AAAA\"}]}",
         "context should be set either in all the request blocks or in none"},
    };
    struct rig *g = *state;

    make(g, "a", NULL);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        rig_refuses(g, 400, cases[i].error, OP_UPDATE, cases[i].path, cases[i].body);
}

static void configuration_has_its_rules(void **state)
{
    static const struct {
        const char *body, *error;
    } cases[] = {
        {"{\"min_decryption_version\":4}",
         "cannot set min decryption version of 4, latest key version is 3"},
        {"{\"min_encryption_version\":4}",
         "cannot set min encryption version of 4, latest key version is 3"},
        {"{\"min_decryption_version\":-1}", "min decryption version cannot be negative"},
        {"{\"min_encryption_version\":-1}", "min encryption version cannot be negative"},
        {"{\"min_decryption_version\":3,\"min_encryption_version\":2}",
         "cannot set min encryption/decryption values; min encryption version of 2 must be greater "
         "than or equal to min decryption version of 3"},
        {"{\"auto_rotate_period\":\"59m\"}",
         "auto rotate period must be 0 to disable or at least an hour"},
    };
    struct rig *g = *state;

    make(g, "a", NULL);
    rig_does(g, 200, OP_UPDATE, "keys/a/rotate", NULL);
    rig_does(g, 200, OP_UPDATE, "keys/a/rotate", NULL);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        rig_refuses(g, 400, cases[i].error, OP_UPDATE, "keys/a/config", cases[i].body);
    rig_refuses(g, 400, "no existing key named b could be found", OP_UPDATE, "keys/b/config", "{}");
    rig_refuses(g, 400, "key not found", OP_UPDATE, "keys/b/rotate", NULL);
    rig_does(g, 200, OP_UPDATE, "keys/a/config",
             "{\"exportable\":true,\"auto_rotate_period\":\"2h\",\"min_decryption_version\":0}");
    assert_int_equal(rig_i64(g, "auto_rotate_period"), 7200);
    assert_int_equal(rig_i64(g, "min_decryption_version"), 1);
    assert_int_equal(g->rq.resp.warnings->n, 1);
    rig_does(g, 200, OP_UPDATE, "keys/a/config", "{\"exportable\":false}");
    assert_true(rig_bool(g, "exportable")); /* once and for all */
}

static void trimming_has_its_rules(void **state)
{
    struct rig *g = *state;

    make(g, "a", NULL);
    rig_does(g, 200, OP_UPDATE, "keys/a/rotate", NULL);
    rig_does(g, 200, OP_UPDATE, "keys/a/rotate", NULL);
    rig_refuses(g, 400, "invalid key name", OP_UPDATE, "keys/b/trim",
                "{\"min_available_version\":1}");
    rig_refuses(g, 400, "missing min_available_version", OP_UPDATE, "keys/a/trim", NULL);
    rig_refuses(
        g, 400,
        "minimum available version cannot be set when minimum encryption version is not set",
        OP_UPDATE, "keys/a/trim", "{\"min_available_version\":1}");
    rig_does(g, 200, OP_UPDATE, "keys/a/config",
             "{\"min_decryption_version\":2,\"min_encryption_version\":3}");
    rig_refuses(g, 400,
                "minimum available version cannot be greater than minimum decryption version",
                OP_UPDATE, "keys/a/trim", "{\"min_available_version\":3}");
    rig_refuses(g, 400, "minimum available version should be positive", OP_UPDATE, "keys/a/trim",
                "{\"min_available_version\":0}");
    rig_does(g, 200, OP_UPDATE, "keys/a/trim", "{\"min_available_version\":2}");
    assert_int_equal(rig_i64(g, "min_available_version"), 2);
    rig_refuses(g, 400, "minimum available version cannot be decremented", OP_UPDATE, "keys/a/trim",
                "{\"min_available_version\":1}");
    rig_refuses(g, 400, "min decryption version should not be less then min available version",
                OP_UPDATE, "keys/a/config", "{\"min_decryption_version\":1}");
    rig_does(g, 200, OP_UPDATE, "encrypt/a", "{\"plaintext\":\"" HELLO "\"}");
}

static void keys_rotate_by_themselves_when_their_time_has_come(void **state)
{
    struct rig *g = *state;

    make(g, "a", "{\"auto_rotate_period\":\"1h\"}");
    make(g, "b", NULL);
    g->time.wall_ns += 3599 * NS_PER_S;
    rig_tick(g);
    rig_does(g, 200, OP_READ, "keys/a", NULL);
    assert_int_equal(rig_i64(g, "latest_version"), 1);
    g->time.wall_ns += 1 * NS_PER_S;
    rig_tick(g);
    rig_tick(g); /* not twice */
    rig_does(g, 200, OP_READ, "keys/a", NULL);
    assert_int_equal(rig_i64(g, "latest_version"), 2);
    rig_does(g, 200, OP_READ, "keys/b", NULL);
    assert_int_equal(rig_i64(g, "latest_version"), 1);
    rig_does(g, 200, OP_UPDATE, "keys/a/config", "{\"auto_rotate_period\":0}");
    g->time.wall_ns += 7200 * NS_PER_S;
    rig_tick(g);
    rig_does(g, 200, OP_READ, "keys/a", NULL);
    assert_int_equal(rig_i64(g, "latest_version"), 2);
}

static void data_keys_come_with_and_without_plaintext(void **state)
{
    struct rig *g = *state;
    cleanup_free char *plain = NULL, *text = NULL, *body = NULL;

    make(g, "a", NULL);
    rig_does(g, 200, OP_UPDATE, "datakey/plaintext/a", "{\"bits\":512}");
    plain = rig_str(g, "plaintext");
    assert_int_equal(strlen(plain), 88);
    text = rig_str(g, "ciphertext");
    body = body_of("ciphertext", text, "");
    rig_does(g, 200, OP_UPDATE, "decrypt/a", body);
    assert_str(g, "plaintext", plain);
    rig_does(g, 200, OP_UPDATE, "datakey/wrapped/a", NULL);
    assert_null(json_get(g->rq.resp.data, "plaintext"));
    rig_refuses(g, 400, "invalid bit length", OP_UPDATE, "datakey/wrapped/a", "{\"bits\":192}");
    rig_refuses(g, 400, "Invalid path, must be 'plaintext' or 'wrapped'", OP_UPDATE,
                "datakey/naked/a", NULL);
    rig_refuses(g, 400, "encryption key not found", OP_UPDATE, "datakey/wrapped/b", NULL);
}

static void signatures_verify(void **state)
{
    struct rig *g = *state;
    cleanup_free char *sig = NULL, *good = NULL, *bad = NULL, *both = NULL;

    make(g, "a", "{\"type\":\"ecdsa-p256\"}");
    rig_does(g, 200, OP_UPDATE, "sign/a", "{\"input\":\"" HELLO "\"}");
    assert_int_equal(rig_i64(g, "key_version"), 1);
    sig = rig_str(g, "signature");
    good = body_of("signature", sig, ",\"input\":\"" HELLO "\"");
    bad = body_of("signature", sig, ",\"input\":\"AAAA\"");
    both = body_of("signature", sig, ",\"hmac\":\"x\"");
    rig_does(g, 200, OP_UPDATE, "verify/a", good);
    assert_true(rig_bool(g, "valid"));
    rig_does(g, 200, OP_UPDATE, "verify/a", bad);
    assert_false(rig_bool(g, "valid"));
    rig_does(g, 200, OP_UPDATE, "verify/a/sha2-512", good);
    assert_false(rig_bool(g, "valid"));
    rig_refuses(g, 400, "provide one of 'signature' or 'hmac'", OP_UPDATE, "verify/a", both);
    rig_refuses(g, 400, "neither a 'signature' nor an 'hmac' were given to verify", OP_UPDATE,
                "verify/a", "{\"input\":\"\"}");
    rig_refuses(g, 400, "signing key not found", OP_UPDATE, "sign/b", "{\"input\":\"\"}");
    rig_refuses(g, 400, "invalid hash algorithm \"md5\"", OP_UPDATE, "sign/a/md5",
                "{\"input\":\"\"}");
    rig_refuses(g, 400, "invalid marshaling type \"xml\"", OP_UPDATE, "sign/a",
                "{\"input\":\"\",\"marshaling_algorithm\":\"xml\"}");
    rig_refuses(g, 400, "salt length neither 'auto', 'hash', nor an int: much", OP_UPDATE, "sign/a",
                "{\"input\":\"\",\"salt_length\":\"much\"}");
    rig_refuses(g, 400,
                "hash_algorithm=none requires both prehashed=true and signature_algorithm=pkcs1v15",
                OP_UPDATE, "sign/a/none", "{\"input\":\"\"}");
    make(g, "s", NULL);
    rig_refuses(g, 400, "key type aes256-gcm96 does not support signing", OP_UPDATE, "sign/s",
                "{\"input\":\"\"}");
}

static void the_old_name_of_the_hash_still_counts(void **state)
{
    struct rig *g = *state;
    cleanup_free char *sig = NULL, *old = NULL, *new = NULL;

    make(g, "a", "{\"type\":\"ecdsa-p256\"}");
    rig_does(g, 200, OP_UPDATE, "sign/a", "{\"input\":\"" HELLO "\",\"algorithm\":\"sha2-512\"}");
    sig = rig_str(g, "signature");
    new = body_of("signature", sig, ",\"input\":\"" HELLO "\",\"hash_algorithm\":\"sha2-512\"");
    old = body_of("signature", sig, ",\"input\":\"" HELLO "\"");
    rig_does(g, 200, OP_UPDATE, "verify/a", new);
    assert_true(rig_bool(g, "valid"));
    rig_does(g, 200, OP_UPDATE, "verify/a", old);
    assert_false(rig_bool(g, "valid"));
}

static void batches_of_signatures_name_each_failure(void **state)
{
    struct rig *g = *state;
    cleanup_free char *sig = NULL, *body = NULL;

    make(g, "a", "{\"type\":\"ed25519\",\"derived\":true}");
    rig_does(g, 200, OP_UPDATE, "sign/a",
             "{\"batch_input\":[{\"input\":\"" HELLO "\",\"context\":\"AAAA\",\"reference\":\"r\"},"
             "{\"context\":\"AAAA\"},{\"input\":\"" HELLO "\"},{\"input\":\"*\"}]}");
    sig = text_of(json_get_str(result(g, 0), "signature"));
    assert_true(json_get_str(result(g, 0), "publickey").n == 44);
    assert_true(slice_eq_str(json_get_str(result(g, 0), "reference"), "r"));
    assert_true(slice_eq_str(json_get_str(result(g, 1), "error"), "missing input"));
    assert_true(slice_starts(json_get_str(result(g, 2), "error"), SLICE_LIT("missing 'context'")));
    assert_true(slice_eq_str(json_get_str(result(g, 3), "error"),
                             "unable to decode input as base64: illegal base64 data at input byte "
                             "0"));
    body = xasprintf("{\"batch_input\":[{\"input\":\"" HELLO
                     "\",\"context\":\"AAAA\",\"signature\":\"%s\"},{\"input\":\"" HELLO
                     "\",\"context\":\"AAAB\",\"signature\":\"%s\"}]}",
                     sig, sig);
    rig_does(g, 200, OP_UPDATE, "verify/a", body);
    assert_true(json_get_bool(result(g, 0), "valid", false));
    assert_false(json_get_bool(result(g, 1), "valid", true));
    rig_refuses(g, 400, "some elements of batch_input are missing 'signature'", OP_UPDATE,
                "verify/a", "{\"batch_input\":[{\"signature\":\"x\"},{}]}");
    rig_refuses(
        g, 400, "elements of batch_input must all provide 'signature' or all provide 'hmac'",
        OP_UPDATE, "verify/a", "{\"batch_input\":[{\"signature\":\"x\"},{\"hmac\":\"x\"}]}");
    rig_refuses(g, 400, "no batch_input elements have 'signature' or 'hmac'", OP_UPDATE, "verify/a",
                "{\"batch_input\":[{}]}");
}

static void hmacs_verify(void **state)
{
    struct rig *g = *state;
    cleanup_free char *mac = NULL, *good = NULL, *bad = NULL;

    make(g, "a", NULL);
    rig_does(g, 200, OP_UPDATE, "hmac/a/sha2-512", "{\"input\":\"" HELLO "\"}");
    mac = rig_str(g, "hmac");
    assert_int_equal(strlen(mac), 9 + 88);
    good = body_of("hmac", mac, ",\"input\":\"" HELLO "\",\"algorithm\":\"sha2-512\"");
    bad = body_of("hmac", mac, ",\"input\":\"AAAA\",\"algorithm\":\"sha2-512\"");
    rig_does(g, 200, OP_UPDATE, "verify/a", good);
    assert_true(rig_bool(g, "valid"));
    rig_does(g, 200, OP_UPDATE, "verify/a", bad);
    assert_false(rig_bool(g, "valid"));
    rig_refuses(g, 400, "missing input for HMAC", OP_UPDATE, "hmac/a", NULL);
    rig_refuses(g, 400, "unsupported algorithm \"md5\"", OP_UPDATE, "hmac/a/md5",
                "{\"input\":\"\"}");
    rig_refuses(g, 400, "encryption key not found", OP_UPDATE, "hmac/b", "{\"input\":\"\"}");
    rig_does(g, 200, OP_UPDATE, "hmac/a", "{\"batch_input\":[{\"input\":\"AAAA\"},{}]}");
    assert_true(slice_starts(json_get_str(result(g, 0), "hmac"), SLICE_LIT("vault:v1:")));
    assert_true(slice_eq_str(json_get_str(result(g, 1), "error"), "missing input for HMAC"));
}

static void random_and_hash_answer_in_both_formats(void **state)
{
    struct rig *g = *state;
    cleanup_free char *hex = NULL;

    rig_does(g, 200, OP_UPDATE, "random/16", "{\"format\":\"hex\"}");
    hex = rig_str(g, "random_bytes");
    assert_int_equal(strlen(hex), 32);
    rig_does(g, 200, OP_UPDATE, "random/platform/3", NULL);
    assert_int_equal(json_get_str(g->rq.resp.data, "random_bytes").n, 4);
    rig_does(g, 200, OP_UPDATE, "random", NULL);
    assert_int_equal(json_get_str(g->rq.resp.data, "random_bytes").n, 44);
    rig_does(g, 200, OP_UPDATE, "random/seal", "{\"bytes\":\"6\"}");
    assert_int_equal(json_get_str(g->rq.resp.data, "random_bytes").n, 8);
    rig_refuses(g, 400, "\"bytes\" cannot be less than 1", OP_UPDATE, "random/0", NULL);
    rig_refuses(g, 400, "\"bytes\" should be less than 131072", OP_UPDATE, "random/131073", NULL);
    rig_refuses(g, 400, "unsupported encoding format \"x\"; must be \"hex\" or \"base64\"",
                OP_UPDATE, "random", "{\"format\":\"x\"}");
    rig_refuses(g, 400,
                "error parsing url-set byte count: strconv.Atoi: parsing \"many\": invalid syntax",
                OP_UPDATE, "random/many", NULL);
    rig_does(g, 200, OP_UPDATE, "hash", "{\"input\":\"" HELLO "\"}");
    assert_str(g, "sum", "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824");
    rig_does(g, 200, OP_UPDATE, "hash/sha2-224", "{\"input\":\"" HELLO "\",\"format\":\"base64\"}");
    assert_str(g, "sum", "6gmunMZ2jFD87pA+0FRVblv8g0eQfxJZiqJBkw==");
    rig_refuses(g, 400, "unsupported algorithm sha1", OP_UPDATE, "hash/sha1", "{\"input\":\"\"}");
    rig_refuses(g, 400, "unable to decode input as base64: illegal base64 data at input byte 0",
                OP_UPDATE, "hash", "{\"input\":\"*\"}");
}

static void unknown_paths_and_operations_are_told_apart(void **state)
{
    struct rig *g = *state;

    rig_refuses(g, 404, "1 error occurred:\n\t* unsupported path\n\n", OP_READ, "nothing/here",
                NULL);
    rig_refuses(g, 405, "1 error occurred:\n\t* unsupported operation\n\n", OP_READ, "encrypt/a",
                NULL);
}

static void the_cache_setting_is_kept(void **state)
{
    struct rig *g = *state;

    rig_does(g, 200, OP_READ, "cache-config", NULL);
    assert_int_equal(rig_i64(g, "size"), 0);
    rig_refuses(g, 400, "size must be 0 or a value greater or equal to 10", OP_UPDATE,
                "cache-config", "{\"size\":9}");
    rig_does(g, 200, OP_UPDATE, "cache-config", "{\"size\":100}");
    rig_does(g, 200, OP_READ, "cache-config", NULL);
    assert_int_equal(rig_i64(g, "size"), 100);
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_key_is_made_read_listed_and_deleted),
        RIG_TEST(every_type_shows_what_it_can),
        RIG_TEST(data_goes_round_through_rotation),
        RIG_TEST(encrypting_makes_a_key_where_it_may),
        RIG_TEST(encryption_refuses_what_it_cannot_take),
        RIG_TEST(convergent_encryption_gives_one_text_for_one_plaintext),
        RIG_TEST(texts_that_differ_differ_in_their_nonce),
        RIG_TEST(one_bad_item_does_not_hinder_the_others),
        RIG_TEST(a_batch_goes_there_and_back),
        RIG_TEST(malformed_batches_are_refused_whole),
        RIG_TEST(configuration_has_its_rules),
        RIG_TEST(trimming_has_its_rules),
        RIG_TEST(keys_rotate_by_themselves_when_their_time_has_come),
        RIG_TEST(data_keys_come_with_and_without_plaintext),
        RIG_TEST(signatures_verify),
        RIG_TEST(the_old_name_of_the_hash_still_counts),
        RIG_TEST(batches_of_signatures_name_each_failure),
        RIG_TEST(hmacs_verify),
        RIG_TEST(random_and_hash_answer_in_both_formats),
        RIG_TEST(unknown_paths_and_operations_are_told_apart),
        RIG_TEST(the_cache_setting_is_kept),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
