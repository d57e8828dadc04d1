#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/engine/transit/transit_crypto.h"
#include "vault/engine/transit/transit_sign.h"
#include "vault/engine/transit/transit_testing.h"

#define MESSAGE SLICE_LIT("attack at dawn")
#define CONTEXT SLICE_LIT("tenant-7")

static struct arena arena;
static const struct transit_sign_opts defaults = {.digest = DIGEST_SHA2_256};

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

/* RFC 8032, 7.1, test 1: the empty message. */
static void ed25519_signs_as_rfc_8032_says(void **state)
{
    struct transit_key *k = key_of("ed25519", KEY_RFC8032_1, "");
    struct transit_signature sig;
    struct err e;

    (void)state;
    assert_int_equal(transit_sign(k, &arena, &defaults, 0, SLICE_EMPTY, SLICE_EMPTY, &sig, &e), 0);
    assert_true(slice_eq_str(sig.text,
                             "vault:v1:5VZDAMNgrHKQhuLMgG6CioSHfx645dl02HPgZSJJAVVfuIIVkKM7rMYeOXAc"
                             "+bRr0lv18FlbviRlUUFDjnoQCw=="));
    assert_int_equal(sig.public_key.n, 0);
    transit_key_free(k);
}

/* Derived with Python's cryptography: HKDF-SHA256 of seed and public key gives the seed. */
static void derived_ed25519_signs_as_computed_elsewhere(void **state)
{
    struct transit_key *k = key_of("ed25519", KEY_RFC8032_1, ",\"derived\":true");
    struct transit_signature sig;
    bool valid = false;
    struct err e;

    (void)state;
    assert_int_equal(transit_sign(k, &arena, &defaults, 0, CONTEXT, MESSAGE, &sig, &e), 0);
    assert_true(slice_eq_str(sig.text,
                             "vault:v1:m41kzXNukgCwF/j9EiVSGRQeXxw3TWUrTwohG0hrG0cg5k+6XAcrYJnuJPjU"
                             "HsbVoSVGSr0oJb6b5snEY+n7Aw=="));
    assert_true(slice_eq_str(text_to_base64(&arena, sig.public_key),
                             "MANpvrMD1Q9Egjfw7oVQ1Gi2Dp8jViw1I/06ToiykQU="));
    assert_int_equal(transit_verify(k, &arena, &defaults, CONTEXT, MESSAGE, sig.text, &valid, &e),
                     0);
    assert_true(valid);
    assert_int_equal(
        transit_verify(k, &arena, &defaults, SLICE_LIT("tenant-8"), MESSAGE, sig.text, &valid, &e),
        0);
    assert_false(valid);
    assert_int_equal(transit_sign(k, &arena, &defaults, 0, SLICE_EMPTY, MESSAGE, &sig, &e),
                     ERR_USAGE);
    transit_key_free(k);
}

static void round_trip(const struct transit_key *k, const struct transit_sign_opts *o,
                       struct slice input)
{
    struct transit_signature sig;
    bool valid = false;
    struct err e = {0};
    int r = transit_sign(k, &arena, o, 0, SLICE_EMPTY, input, &sig, &e);

    if (r < 0)
        print_error("%s: %s\n", k->type->name, e.msg);
    assert_int_equal(r, 0);
    assert_int_equal(transit_verify(k, &arena, o, SLICE_EMPTY, input, sig.text, &valid, &e), 0);
    assert_true(valid);
    assert_int_equal(transit_verify(k, &arena, o, SLICE_EMPTY,
                                    SLICE_LIT("attack at noon!!attack at noon!!"), sig.text, &valid,
                                    &e),
                     0);
    assert_false(valid);
}

static void every_type_signs_with_every_hash_or_says_that_it_does_not(void **state)
{
    const struct transit_type *t;

    (void)state;
    for (size_t i = 0; (t = transit_type_nth(i)); i++) {
        struct transit_key *k = fresh(&arena, t->name, false, false, 1);
        struct transit_signature sig;
        struct err e;

        if (!t->signs)
            assert_int_equal(transit_sign(k, &arena, &defaults, 0, SLICE_EMPTY, MESSAGE, &sig, &e),
                             ERR_USAGE);
        for (enum digest d = DIGEST_SHA1; t->signs && d <= DIGEST_SHA3_512; d++) {
            round_trip(k, &(struct transit_sign_opts){.digest = d}, MESSAGE);
            round_trip(k, &(struct transit_sign_opts){.digest = d, .pkcs1v15 = true}, MESSAGE);
            round_trip(k, &(struct transit_sign_opts){.digest = d, .jws = true}, MESSAGE);
        }
        transit_key_free(k);
    }
}

static void hashed_inputs_are_signed_as_they_are(void **state)
{
    static const char *const types[] = {"ecdsa-p256", "rsa-2048"};
    uint8_t sum[DIGEST_MAX];
    struct slice hashed;

    (void)state;
    digest_sum(DIGEST_SHA2_256, MESSAGE, sum);
    hashed = slice_of(sum, SHA256_BYTES);
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        struct transit_key *k = fresh(&arena, types[i], false, false, 1);
        const struct transit_sign_opts o = {.digest = DIGEST_SHA2_256, .prehashed = true};
        struct transit_signature sig;
        bool valid = false;
        struct err e;

        round_trip(k, &o, hashed);
        assert_int_equal(transit_sign(k, &arena, &o, 0, SLICE_EMPTY, hashed, &sig, &e), 0);
        assert_int_equal(
            transit_verify(k, &arena, &defaults, SLICE_EMPTY, MESSAGE, sig.text, &valid, &e), 0);
        assert_true(valid); /* the same as when we hash it */
        transit_key_free(k);
    }
}

static void rsa_refuses_hashes_of_the_wrong_length(void **state)
{
    struct transit_key *k = fresh(&arena, "rsa-2048", false, false, 1);
    const struct transit_sign_opts o = {.digest = DIGEST_SHA2_256, .prehashed = true},
                                   none = {.no_hash = true, .prehashed = true, .pkcs1v15 = true};
    struct transit_signature sig;
    struct err e;

    (void)state;
    assert_int_equal(transit_sign(k, &arena, &o, 0, SLICE_EMPTY, MESSAGE, &sig, &e), ERR_USAGE);
    assert_string_equal(e.msg, "crypto/rsa: input must be hashed message");
    round_trip(k, &none, MESSAGE); /* without a hash's name anything short enough goes */
    transit_key_free(k);
}

static void pss_salts_have_bounds(void **state)
{
    static const struct {
        int salt;
        bool good;
    } cases[] = {
        {TRANSIT_SALT_AUTO, true},
        {TRANSIT_SALT_HASH, true},
        {1, true},
        {32, true},
        {222, true},
        {223, false},
        {-2, false},
    };
    struct transit_key *k = fresh(&arena, "rsa-2048", false, false, 1);

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct transit_sign_opts o = {.digest = DIGEST_SHA2_256, .salt = cases[i].salt};
        struct transit_signature sig;
        struct err e;

        if (cases[i].good)
            round_trip(k, &o, MESSAGE);
        else
            assert_int_equal(transit_sign(k, &arena, &o, 0, SLICE_EMPTY, MESSAGE, &sig, &e),
                             ERR_USAGE);
    }
    transit_key_free(k);
}

static void a_salt_of_another_length_does_not_verify(void **state)
{
    struct transit_key *k = fresh(&arena, "rsa-2048", false, false, 1);
    const struct transit_sign_opts ten = {.digest = DIGEST_SHA2_256, .salt = 10},
                                   eleven = {.digest = DIGEST_SHA2_256, .salt = 11};
    struct transit_signature sig;
    bool valid;
    struct err e;

    (void)state;
    assert_int_equal(transit_sign(k, &arena, &ten, 0, SLICE_EMPTY, MESSAGE, &sig, &e), 0);
    assert_int_equal(
        transit_verify(k, &arena, &defaults, SLICE_EMPTY, MESSAGE, sig.text, &valid, &e), 0);
    assert_true(valid);
    assert_int_equal(transit_verify(k, &arena, &eleven, SLICE_EMPTY, MESSAGE, sig.text, &valid, &e),
                     0);
    assert_false(valid);
    transit_key_free(k);
}

static void jws_signatures_have_the_length_of_the_curve(void **state)
{
    static const struct {
        const char *type;
        size_t bytes;
    } cases[] = {{"ecdsa-p256", 64}, {"ecdsa-p384", 96}, {"ecdsa-p521", 132}};
    const struct transit_sign_opts o = {.digest = DIGEST_SHA2_256, .jws = true};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct transit_key *k = fresh(&arena, cases[i].type, false, false, 1);
        struct transit_signature sig;
        struct slice raw;
        bool valid = true;
        struct err e;

        assert_int_equal(transit_sign(k, &arena, &o, 0, SLICE_EMPTY, MESSAGE, &sig, &e), 0);
        assert_int_equal(text_base64_url(&arena, slice_skip(sig.text, 9), &raw), 0);
        assert_int_equal(raw.n, cases[i].bytes);
        assert_int_equal(
            transit_verify(k, &arena, &o, SLICE_EMPTY, MESSAGE, SLICE_LIT("vault:v1:"), &valid, &e),
            0);
        assert_false(valid);
        transit_key_free(k);
    }
}

static void signature_refusal(const struct transit_key *k, const char *text, const char *error)
{
    struct err e = {0};
    bool valid;

    assert_int_equal(
        transit_verify(k, &arena, &defaults, SLICE_EMPTY, MESSAGE, slice_str(text), &valid, &e),
        ERR_USAGE);
    assert_string_equal(e.msg, error);
}

static void bad_signatures_are_refused_in_upstreams_words(void **state)
{
    struct transit_key *k = fresh(&arena, "ecdsa-p256", false, false, 2);

    (void)state;
    signature_refusal(k, "x", "invalid signature: no prefix");
    signature_refusal(k, "vault:v1", "invalid signature: wrong number of fields");
    signature_refusal(k, "vault:vx:AAAA", "invalid signature: version number could not be decoded");
    signature_refusal(k, "vault:v3:AAAA", "invalid signature: version is too new");
    signature_refusal(k, "vault:v1:*", "invalid base64 signature value");
    signature_refusal(k, "vault:v1:AAAA", "supplied signature is invalid");
    signature_refusal(k, "vault:v1:MAYCAQECAQEA", "supplied signature contains extra data");
    k->min_decryption = 2;
    signature_refusal(k, "vault:v1:MAYCAQECAQE=", TRANSIT_TOO_OLD);
    k->min_decryption = 1;
    transit_key_free(k);
}

/* Python: hmac.new(bytes(range(32)), b"attack at dawn", ...). */
static void hmacs_are_as_computed_elsewhere(void **state)
{
    static const struct {
        enum digest d;
        const char *text;
    } cases[] = {
        {DIGEST_SHA2_256, "vault:v1:qn2xmDTaT7gKwgAlG1/t9ElGLD//5IpdXz6RZUa6jSc="},
        {DIGEST_SHA2_512, "vault:v1:BRhJGfqtmK7HPBlabUaLHKTUk540hpFgg2CZrFiSeoGR8jAWz71Ly42xAf4uyRO"
                          "Na2/pgBvBi+LJV1oyLjPLAQ=="},
    };
    struct transit_key *k = key_of("aes256-gcm96", KEY_256, "");
    struct transit_key *h = key_of("hmac", KEY_256, ",\"key_size\":32");

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice text;
        bool valid = false;
        struct err e;

        assert_int_equal(transit_hmac(k, &arena, cases[i].d, 0, MESSAGE, &text, &e), 0);
        assert_true(slice_eq_str(text, cases[i].text));
        assert_int_equal(transit_hmac(h, &arena, cases[i].d, 0, MESSAGE, &text, &e), 0);
        assert_true(slice_eq_str(text, cases[i].text));
        assert_int_equal(transit_hmac_verify(k, &arena, cases[i].d, MESSAGE, text, &valid, &e), 0);
        assert_true(valid);
        assert_int_equal(transit_hmac_verify(k, &arena, cases[i].d, CONTEXT, text, &valid, &e), 0);
        assert_false(valid);
    }
    transit_key_free(k);
    transit_key_free(h);
}

static void bad_hmacs_are_refused_in_upstreams_words(void **state)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {"x", "invalid HMAC to verify: no prefix"},
        {"vault:v1", "invalid HMAC: wrong number of fields"},
        {"vault:vx:AAAA", "invalid HMAC: version number could not be decoded"},
        {"vault:v2:AAAA", "invalid HMAC: version is too new"},
        {"vault:v0:AAAA", "cannot verify HMAC: version is too old (disallowed by policy)"},
        {"vault:v1:*",
         "unable to decode verification HMAC as base64: illegal base64 data at input byte 0"},
    };
    struct transit_key *k = key_of("aes256-gcm96", KEY_256, "");

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        bool valid;

        assert_int_equal(transit_hmac_verify(k, &arena, DIGEST_SHA2_256, MESSAGE,
                                             slice_str(cases[i].text), &valid, &e),
                         ERR_USAGE);
        assert_string_equal(e.msg, cases[i].error);
    }
    transit_key_free(k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ed25519_signs_as_rfc_8032_says),
        cmocka_unit_test(derived_ed25519_signs_as_computed_elsewhere),
        cmocka_unit_test(every_type_signs_with_every_hash_or_says_that_it_does_not),
        cmocka_unit_test(hashed_inputs_are_signed_as_they_are),
        cmocka_unit_test(rsa_refuses_hashes_of_the_wrong_length),
        cmocka_unit_test(pss_salts_have_bounds),
        cmocka_unit_test(a_salt_of_another_length_does_not_verify),
        cmocka_unit_test(jws_signatures_have_the_length_of_the_curve),
        cmocka_unit_test(bad_signatures_are_refused_in_upstreams_words),
        cmocka_unit_test(hmacs_are_as_computed_elsewhere),
        cmocka_unit_test(bad_hmacs_are_refused_in_upstreams_words),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
