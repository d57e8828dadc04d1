#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/engine/transit/transit_crypto.h"
#include "vault/engine/transit/transit_testing.h"

#define PLAIN   SLICE_LIT("attack at dawn")
#define CONTEXT SLICE_LIT("tenant-7")

static struct arena arena;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 64 << 20);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_deinit(&arena);
    return 0;
}

static void assert_slice(struct slice got, struct slice want)
{
    assert_int_equal(got.n, want.n);
    assert_memory_equal(got.p, want.p, want.n);
}

/* Computed with Python's cryptography: HKDF-SHA256, HMAC-SHA256 and the ciphers of its own. */
static void convergent_ciphertexts_are_as_computed_elsewhere(void **state)
{
    static const struct {
        const char *type, *key, *text;
    } cases[] = {
        {"aes256-gcm96", KEY_256,
         "vault:v1:wvDIJkhmubuFh/qV7WNoFnYjTIYYuQeza/Bnj0PV3DWzyc79Ujc6NNQP"},
        {"aes128-gcm96", KEY_128,
         "vault:v1:/rOpds3+9DTe8MWYKJRAi8Pz8+lh2z+q7E4eFOeAq8KZBsK8U6Yvus1T"},
        {"chacha20-poly1305", KEY_256,
         "vault:v1:wvDIJkhmubuFh/qVP6T9nstHcUWczY5WlP3jegld7jTMHaBTjgbT/tD1"},
    };
    const struct transit_args args = {.context = CONTEXT};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct transit_key *k =
            key_of(cases[i].type, cases[i].key, ",\"derived\":true,\"convergent_encryption\":true");
        struct slice text, plain;
        struct err e;

        assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &text, &e), 0);
        assert_slice(text, slice_str(cases[i].text));
        assert_int_equal(transit_decrypt(k, &arena, &args, text, &plain, &e), 0);
        assert_slice(plain, PLAIN);
        transit_key_free(k);
    }
}

static void one_nonce_has_one_tag(void **state)
{
    static const struct slice ads[] = {{NULL, 0}, SLICE_LIT("a"), SLICE_LIT("b")};
    struct transit_key *k =
        key_of("aes256-gcm96", KEY_256, ",\"derived\":true,\"convergent_encryption\":true");
    struct slice texts[ARRAY_LEN(ads)], again, plain;
    struct err e;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(ads); i++) {
        const struct transit_args args = {.context = CONTEXT, .ad = ads[i]};
        assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &texts[i], &e), 0);
        assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &again, &e), 0);
        assert_true(slice_eq(texts[i], again));
        assert_int_equal(transit_decrypt(k, &arena, &args, again, &plain, &e), 0);
        assert_slice(plain, PLAIN);
        /* "vault:v1:" and the 16 characters of the nonce */
        for (size_t j = 0; j < i; j++)
            assert_memory_not_equal(texts[i].p, texts[j].p, 9 + 16);
    }
    transit_key_free(k);
}

static void ciphertexts_made_elsewhere_open(void **state)
{
    struct transit_args args = {.ad = SLICE_LIT("ad")};
    struct transit_key *k = key_of("aes256-gcm96", KEY_256, "");
    struct slice plain;
    struct err e;

    (void)state;
    assert_int_equal(transit_decrypt(k, &arena, &args,
                                     SLICE_LIT("vault:v1:CQkJCQkJCQkJCQkJ0mx8WuT0Y8WlKVSY3PhkgZYKS8"
                                               "nCF6AyuTSokumm"),
                                     &plain, &e),
                     0);
    assert_slice(plain, PLAIN);
    transit_key_free(k);

    k = key_of("aes256-gcm96", KEY_256, ",\"derived\":true");
    args = (struct transit_args){.context = CONTEXT};
    assert_int_equal(transit_decrypt(k, &arena, &args,
                                     SLICE_LIT("vault:v1:CQkJCQkJCQkJCQkJg42csX6Xo3wvPNEnJwtnHT/rIs"
                                               "sQHbEr2UwKEWRj"),
                                     &plain, &e),
                     0);
    assert_slice(plain, PLAIN);
    transit_key_free(k);
}

static void every_type_encrypts_or_says_that_it_does_not(void **state)
{
    const struct transit_type *t;

    (void)state;
    for (size_t i = 0; (t = transit_type_nth(i)); i++) {
        struct transit_key *k = fresh(&arena, t->name, false, false, 1);
        const struct transit_args args = {0};
        struct slice one, two, plain;
        char want[200];
        struct err e;
        int r = transit_encrypt(k, &arena, &args, PLAIN, &one, &e);

        if (!t->encrypts) {
            snprintf(want, sizeof(want), "message encryption not supported for key type %s",
                     t->name);
            assert_int_equal(r, ERR_USAGE);
            assert_string_equal(e.msg, want);
            assert_int_equal(transit_decrypt(k, &arena, &args, SLICE_LIT("vault:v1:"), &plain, &e),
                             ERR_USAGE);
        } else {
            assert_int_equal(r, 0);
            assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &two, &e), 0);
            assert_false(slice_eq(one, two));
            assert_int_equal(transit_decrypt(k, &arena, &args, one, &plain, &e), 0);
            assert_slice(plain, PLAIN);
        }
        transit_key_free(k);
    }
}

static void empty_and_large_plaintexts_survive(void **state)
{
    static uint8_t large[1 << 20];
    struct transit_key *k = fresh(&arena, "chacha20-poly1305", false, false, 1);
    const struct transit_args args = {0};
    struct slice text, plain;
    struct err e;

    (void)state;
    memset(large, 'x', sizeof(large));
    assert_int_equal(transit_encrypt(k, &arena, &args, SLICE_EMPTY, &text, &e), 0);
    assert_int_equal(transit_decrypt(k, &arena, &args, text, &plain, &e), 0);
    assert_int_equal(plain.n, 0);
    assert_int_equal(transit_encrypt(k, &arena, &args, slice_of(large, sizeof(large)), &text, &e),
                     0);
    assert_int_equal(transit_decrypt(k, &arena, &args, text, &plain, &e), 0);
    assert_slice(plain, slice_of(large, sizeof(large)));
    transit_key_free(k);
}

static void an_rsa_block_is_no_longer_than_the_key(void **state)
{
    struct transit_key *k = fresh(&arena, "rsa-2048", false, false, 1);
    const struct transit_args args = {0};
    uint8_t most[256 - 2 * 32 - 2 + 1] = {0};
    struct slice text, plain;
    struct err e;

    (void)state;
    assert_int_equal(transit_encrypt(k, &arena, &args, slice_of(most, sizeof(most) - 1), &text, &e),
                     0);
    assert_int_equal(transit_decrypt(k, &arena, &args, text, &plain, &e), 0);
    assert_int_equal(transit_encrypt(k, &arena, &args, slice_of(most, sizeof(most)), &text, &e),
                     ERR_USAGE);
    transit_key_free(k);
}

static void refusal(const struct transit_key *k, const struct transit_args *args, const char *text,
                    const char *error)
{
    struct slice plain;
    struct err e = {0};

    assert_int_equal(transit_decrypt(k, &arena, args, slice_str(text), &plain, &e), ERR_USAGE);
    assert_string_equal(e.msg, error);
}

static void bad_ciphertexts_are_refused_in_upstreams_words(void **state)
{
    struct transit_key *k = key_of("aes256-gcm96", KEY_256, "");
    struct transit_key *d = key_of("chacha20-poly1305", KEY_256, ",\"derived\":true");
    const struct transit_args none = {0}, wrong = {.context = SLICE_LIT("tenant-8")},
                              right = {.context = CONTEXT};
    struct slice text;
    struct err e;

    (void)state;
    refusal(k, &none, "nonsense", "invalid ciphertext: no prefix");
    refusal(k, &none, "vault:v1", "invalid ciphertext: wrong number of fields");
    refusal(k, &none, "vault:vx:AAAA", "invalid ciphertext: version number could not be decoded");
    refusal(k, &none, "vault:v2:AAAA", "invalid ciphertext: version is too new");
    refusal(k, &none, "vault:v-1:AAAA", TRANSIT_TOO_OLD);
    refusal(k, &none, "vault:v1:*", "invalid ciphertext: could not decode base64");
    refusal(k, &none, "vault:v1:AAAA", "invalid ciphertext length");
    refusal(k, &none, "vault:v1:AAAAAAAAAAAAAAAAAAAA", "cipher: message authentication failed");
    refusal(k, &none, "vault:v1:CQkJCQkJCQkJCQkJ0mx8WuT0Y8WlKVSY3PhkgZYKS8nCF6AyuTSokumm",
            "cipher: message authentication failed"); /* without its associated data */
    assert_int_equal(transit_encrypt(d, &arena, &right, PLAIN, &text, &e), 0);
    refusal(d, &wrong, arena_dup(&arena, text.p, text.n),
            "chacha20poly1305: message authentication failed");
    refusal(d, &none, arena_dup(&arena, text.p, text.n),
            "missing 'context' for key derivation; the key was created using a derived key, which "
            "means additional, per-request information must be included in order to perform "
            "operations with the key");
    transit_key_free(k);
    transit_key_free(d);
}

static void version_zero_is_the_first(void **state)
{
    struct transit_key *k = key_of("aes256-gcm96", KEY_256, "");
    const struct transit_args args = {.ad = SLICE_LIT("ad")};
    struct slice plain;
    struct err e;

    (void)state;
    assert_int_equal(
        transit_decrypt(
            k, &arena, &args,
            SLICE_LIT("vault:v0:CQkJCQkJCQkJCQkJ0mx8WuT0Y8WlKVSY3PhkgZYKS8nCF6AyuTSokumm"), &plain,
            &e),
        0);
    transit_key_free(k);
}

static void minimum_versions_bind(void **state)
{
    const struct transit_spec spec = {.type = transit_type_find(SLICE_LIT("aes256-gcm96")),
                                      .name = SLICE_LIT("k")};
    struct json *tree = tree_of(&arena, &spec, 4);
    struct transit_key *k = decode(&arena, tree);
    struct transit_args args = {.version = 1};
    struct slice old, text, plain;
    struct err e;

    (void)state;
    assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &old, &e), 0);
    assert_true(slice_starts(old, SLICE_LIT("vault:v1:")));
    transit_key_free(k);

    json_set_cstr(tree, "min_decryption_version", json_i64(&arena, 2));
    json_set_cstr(tree, "min_encryption_version", json_i64(&arena, 3));
    k = decode(&arena, tree);
    assert_int_equal(transit_decrypt(k, &arena, &args, old, &plain, &e), ERR_USAGE);
    assert_string_equal(e.msg, TRANSIT_TOO_OLD);
    args.version = 2;
    assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &text, &e), ERR_USAGE);
    assert_string_equal(
        e.msg, "requested version for encryption is less than the minimum encryption key version");
    args.version = 5;
    assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &text, &e), ERR_USAGE);
    assert_string_equal(e.msg,
                        "requested version for encryption is higher than the latest key version");
    args.version = -1;
    assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &text, &e), ERR_USAGE);
    assert_string_equal(e.msg, "requested version for encryption is negative");
    args.version = 0;
    assert_int_equal(transit_encrypt(k, &arena, &args, PLAIN, &text, &e), 0);
    assert_true(slice_starts(text, SLICE_LIT("vault:v4:")));
    transit_key_free(k);
}

static void trimmed_versions_are_gone_and_the_rest_works(void **state)
{
    const struct transit_spec spec = {.type = transit_type_find(SLICE_LIT("aes256-gcm96")),
                                      .name = SLICE_LIT("k")};
    struct json *tree = tree_of(&arena, &spec, 3);
    struct transit_key *k;
    struct transit_material m;

    (void)state;
    json_set_cstr(tree, "min_decryption_version", json_i64(&arena, 3));
    json_set_cstr(tree, "min_available_version", json_i64(&arena, 3));
    transit_tree_trim(tree);
    assert_null(transit_tree_version(tree, 2));
    assert_non_null(transit_tree_version(tree, 3));
    assert_int_equal(transit_material_make(&arena, spec.type, 0, &m), 0);
    transit_tree_add(&arena, tree, spec.type, &m, NOW_NS);
    k = decode(&arena, tree);
    assert_int_equal(k->latest, 4);
    assert_int_equal(k->nversions, 2);
    assert_null(transit_key_version(k, 2));
    assert_int_equal(transit_key_version(k, 3)->number, 3);
    transit_key_free(k);
}

static void damaged_keys_do_not_decode(void **state)
{
#define HEAD "{\"name\":\"k\",\"type\":\"aes256-gcm96\",\"latest_version\":1,"
#define TAIL "\"versions\":[{\"version\":1,\"created\":1,\"key\":\"" KEY_256 "\"}]}"
    static const char *const cases[] = {
        "",
        "[]",
        "{}",
        "{\"name\":\"k\",\"type\":\"rot13\"," TAIL,
        HEAD TAIL, /* no minimum */
        HEAD "\"min_decryption_version\":2," TAIL,
        HEAD "\"min_decryption_version\":-1," TAIL,
        HEAD "\"min_decryption_version\":1,\"min_available_version\":2," TAIL,
        HEAD "\"min_decryption_version\":1,\"convergent_encryption\":true," TAIL,
        HEAD "\"min_decryption_version\":1,\"versions\":[]}",
        HEAD "\"min_decryption_version\":1,\"versions\":{\"1\":1}}",
        HEAD "\"min_decryption_version\":1,\"versions\":[{\"version\":2,\"key\":\"" KEY_256 "\"}]}",
        HEAD "\"min_decryption_version\":1,\"versions\":[{\"version\":1,\"key\":\"" KEY_128 "\"}]}",
        HEAD "\"min_decryption_version\":1,\"versions\":[{\"version\":1,\"key\":\"?\"}]}",
        "{\"name\":\"k\",\"type\":\"ed25519\",\"latest_version\":1,\"min_decryption_version\":"
        "1," TAIL,
        "{\"name\":\"k\",\"type\":\"ecdsa-p256\",\"latest_version\":1,\"min_decryption_version\":1,"
        "\"versions\":[{\"version\":1,\"key\":\"" KEY_RFC8032_1 "\"}]}",
        "{\"name\":\"k\",\"type\":\"aes256-gcm96\",\"latest_version\":4611686018427387904,"
        "\"min_decryption_version\":1," TAIL,
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        void *key = NULL;
        int r = transit_key_decode(NULL, slice_str(cases[i]), &key);

        if (r != ERR_DATA_DAMAGED)
            print_error("case %zu decoded\n", i);
        assert_int_equal(r, ERR_DATA_DAMAGED);
    }
}

static void options_that_do_not_go_together_are_refused(void **state)
{
    static const struct {
        const char *type, *error;
        bool derived, convergent;
        int64_t period, size;
    } cases[] = {
        {"aes256-gcm96", NULL, true, true, 3600, 0},
        {"ed25519", NULL, true, false, 0, 0},
        {"hmac", NULL, false, false, 0, 512},
        {"aes256-gcm96", "convergent encryption requires derivation to be enabled", false, true, 0,
         0},
        {"rsa-2048",
         "key derivation and convergent encryption not supported for keys of type rsa-2048", true,
         false, 0, 0},
        {"ed25519", "convergent encryption not supported for keys of type ed25519", true, true, 0,
         0},
        {"aes256-gcm96", "auto rotate period must be 0 to disable or at least an hour", false,
         false, 3599, 0},
        {"aes256-gcm96", "key_size is not valid for algorithm aes256-gcm96", false, false, 0, 32},
        {"hmac", "invalid key_size 31", false, false, 0, 31},
        {"hmac", "invalid key_size 513", false, false, 0, 513},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct transit_spec spec = {.type = transit_type_find(slice_str(cases[i].type)),
                                          .derived = cases[i].derived,
                                          .convergent = cases[i].convergent,
                                          .auto_rotate_s = cases[i].period,
                                          .key_size = cases[i].size};
        struct err e = {0};

        assert_int_equal(transit_spec_check(&spec, &e), cases[i].error ? ERR_USAGE : 0);
        assert_string_equal(e.msg, cases[i].error ? cases[i].error : "");
    }
}

static void past_the_locked_share_keys_still_work(void **state)
{
    size_t n = SECRET_LOCKED_MAX / 32 + 8;
    struct secret_bytes *all = xcalloc(n, sizeof(*all));
    size_t locked = 0;

    (void)state;
    for (size_t i = 0; i < n; i++) {
        secret_set(&all[i], slice_of("0123456789abcdef0123456789abcdef", 32));
        locked += all[i].locked;
    }
    assert_true(locked <= SECRET_LOCKED_MAX / 32);
    assert_false(all[n - 1].locked);
    assert_memory_equal(all[n - 1].p, "0123456789abcdef0123456789abcdef", 32);
    for (size_t i = 0; i < n; i++)
        secret_clear(&all[i]);
    secret_set(&all[0], slice_of("0123456789abcdef0123456789abcdef", 32));
    assert_true(all[0].locked || locked == 0); /* the share came back */
    secret_clear(&all[0]);
    free(all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(convergent_ciphertexts_are_as_computed_elsewhere),
        cmocka_unit_test(one_nonce_has_one_tag),
        cmocka_unit_test(ciphertexts_made_elsewhere_open),
        cmocka_unit_test(every_type_encrypts_or_says_that_it_does_not),
        cmocka_unit_test(empty_and_large_plaintexts_survive),
        cmocka_unit_test(an_rsa_block_is_no_longer_than_the_key),
        cmocka_unit_test(bad_ciphertexts_are_refused_in_upstreams_words),
        cmocka_unit_test(version_zero_is_the_first),
        cmocka_unit_test(minimum_versions_bind),
        cmocka_unit_test(trimmed_versions_are_gone_and_the_rest_works),
        cmocka_unit_test(damaged_keys_do_not_decode),
        cmocka_unit_test(options_that_do_not_go_together_are_refused),
        cmocka_unit_test(past_the_locked_share_keys_still_work),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
