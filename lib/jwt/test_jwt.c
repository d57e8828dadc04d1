#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define ARENA_OF_TEST_BYTES (64 << 20)
#include "base/arena_testing.h"
#include "jwt/jwt_testing.h"

static struct jwt parse(const char *text)
{
    struct jwt t;
    struct err e = {0};

    if (jwt_parse(&arena, slice_str(text), &t, &e) < 0)
        print_error("%s\n", e.msg);
    assert_int_equal(e.code, 0);
    return t;
}

static struct json *json_of(const char *text)
{
    struct json *o;

    assert_int_equal(json_parse(&arena, slice_str(text), &o, NULL), 0);
    return o;
}

static void examples_of_the_rfcs_verify(void **state)
{
    struct jwt rsa = parse(RFC7515_RS256), ec = parse(RFC7515_ES256);
    struct jwt ed = {.alg = slice_str("EdDSA"), .signed_part = slice_str(RFC8037_SIGNED)};

    assert_int_equal(jwt_verify_jwk(&rsa, json_of(RFC7515_RSA_JWK)), 0);
    assert_int_equal(jwt_verify_jwk(&ec, json_of(RFC7515_EC_JWK)), 0);
    uint8_t signature[sizeof RFC8037_SIGNATURE];
    ed.signature.p = signature;
    assert_int_equal(base64url_decode(slice_str(RFC8037_SIGNATURE), signature, &ed.signature.n), 0);
    assert_int_equal(jwt_verify_jwk(&ed, json_of(RFC8037_JWK)), 0);
    assert_int_equal(jwt_verify_jwk(&rsa, json_of(RFC7515_EC_JWK)), -EBADMSG);
    assert_int_equal(jwt_verify_jwk(&ec, json_of(RFC7515_RSA_JWK)), -EBADMSG);
    assert_true(slice_eq_str(json_get_str(rsa.claims, "iss"), "joe"));
}

static void every_algorithm_verifies_and_only_with_its_own_key(void **state)
{
    static const char *const algs[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                       "PS512", "ES256", "ES384", "ES512", "EdDSA"};

    for (size_t i = 0; i < ARRAY_LEN(algs); i++) {
        EVP_PKEY *k = jwt_test_key(algs[i]), *k2 = jwt_test_key(algs[i]);
        cleanup_free char *pem = jwt_test_pem(k), *pem2 = jwt_test_pem(k2);
        cleanup_free char *text = jwt_test_token(k, algs[i], "", "{\"exp\":1}");
        struct jwt t = parse(text);
        assert_non_null(jws_alg_find_public(t.alg));
        assert_int_equal(jwt_pem_check(slice_str(pem), NULL), 0);
        assert_int_equal(jwt_verify_pem(&t, slice_str(pem)), 0);
        assert_int_equal(jwt_verify_pem(&t, slice_str(pem2)), -EBADMSG);
        for (size_t j = 0; j < ARRAY_LEN(algs); j++) {
            struct jwt lie = t;
            lie.alg = slice_str(algs[j]);
            assert_int_equal(jwt_verify_pem(&lie, slice_str(pem)), i == j ? 0 : -EBADMSG);
        }
        EVP_PKEY_free(k);
        EVP_PKEY_free(k2);
    }
}

static void add_coordinate(struct json *jwk, EVP_PKEY *k, const char *param, const char *name,
                           int half)
{
    BIGNUM *n = NULL;
    uint8_t bytes[66];

    assert_int_equal(EVP_PKEY_get_bn_param(k, param, &n), 1);
    BN_bn2binpad(n, bytes, half);
    BN_free(n);
    cleanup_free char *text = jwt_test_base64url(bytes, (size_t)half);
    json_set_cstr(jwk, name,
                  json_str(&arena, slice_of(arena_dup(&arena, text, strlen(text)), strlen(text))));
}

static void every_curve_of_a_jwk(void **state)
{
    static const struct {
        const char *alg, *crv;
        int half;
    } cases[] = {{"ES256", "P-256", 32}, {"ES384", "P-384", 48}, {"ES512", "P-521", 66}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        EVP_PKEY *k = jwt_test_key(cases[i].alg);
        cleanup_free char *text = jwt_test_token(k, cases[i].alg, "", "{\"exp\":1}");
        struct jwt t = parse(text);
        struct json *jwk = json_obj(&arena);
        json_set_cstr(jwk, "kty", json_cstr(&arena, "EC"));
        json_set_cstr(jwk, "crv", json_cstr(&arena, cases[i].crv));
        add_coordinate(jwk, k, "qx", "x", cases[i].half);
        add_coordinate(jwk, k, "qy", "y", cases[i].half);
        assert_int_equal(jwt_verify_jwk(&t, jwk), 0);
        /* x twice is no point of the curve. */
        json_set_cstr(jwk, "y", json_str(&arena, json_get_str(jwk, "x")));
        assert_int_equal(jwt_verify_jwk(&t, jwk), -EBADMSG);
        EVP_PKEY_free(k);
    }
}

static void each_changed_byte_is_noticed(void **state)
{
    cleanup_free char *text = xstrdup(RFC7515_ES256);
    struct json *jwk = json_of(RFC7515_EC_JWK);
    size_t accepted = 0, last = strlen(text) - 1;

    for (size_t i = 0; text[i]; i++) {
        char was = text[i];
        struct jwt t;
        text[i] = was == 'A' ? 'B' : 'A';
        if (jwt_parse(&arena, slice_str(text), &t, NULL) == 0 && jwt_verify_jwk(&t, jwk) == 0)
            accepted++;
        text[i] = was;
    }
    /* Two bits of the last character count: "Q" to "A" changes one of them. */
    assert_true(text[last] == 'Q');
    assert_int_equal(accepted, 0);
}

static void shared_secrets_and_none_are_no_algorithms(void **state)
{
    static const char *const algs[] = {"none", "None", "HS256", "HS384", "HS512", "", "rs256"};
    cleanup_free char *pem = NULL;
    EVP_PKEY *k = EVP_RSA_gen(2048);

    pem = jwt_test_pem(k);
    for (size_t i = 0; i < ARRAY_LEN(algs); i++) {
        struct jwt t = {.alg = slice_str(algs[i]),
                        .signed_part = slice_str("a.b"),
                        .signature = slice_str("x")};
        assert_null(jws_alg_find_public(t.alg));
        assert_int_equal(jwt_verify_pem(&t, slice_str(pem)), -EBADMSG);
        assert_int_equal(jwt_verify_jwk(&t, json_of(RFC7515_RSA_JWK)), -EBADMSG);
    }
    EVP_PKEY_free(k);
}

static void keys_too_weak_or_private_are_refused(void **state)
{
    EVP_PKEY *small = EVP_RSA_gen(1024), *odd = EVP_EC_gen("secp256k1"), *good = EVP_RSA_gen(2048);
    cleanup_free char *a = jwt_test_pem(small), *b = jwt_test_pem(odd);
    BIO *out = BIO_new(BIO_s_mem());
    char *p;

    PEM_write_bio_PrivateKey(out, good, NULL, NULL, 0, NULL, NULL);
    long n = BIO_get_mem_data(out, &p);
    assert_int_equal(jwt_pem_check(slice_str(a), NULL), ERR_CONFIG);
    assert_int_equal(jwt_pem_check(slice_str(b), NULL), ERR_CONFIG);
    assert_int_equal(jwt_pem_check(slice_of(p, (size_t)n), NULL), ERR_CONFIG);
    assert_int_equal(jwt_pem_check(slice_str("nothing"), NULL), ERR_CONFIG);
    assert_int_equal(jwt_pem_check(SLICE_EMPTY, NULL), ERR_CONFIG);
    BIO_free(out);
    EVP_PKEY_free(small);
    EVP_PKEY_free(odd);
    EVP_PKEY_free(good);
}

static char *raw_token(const char *header, const char *claims)
{
    cleanup_free char *h = jwt_test_base64url(header, strlen(header));
    cleanup_free char *c = jwt_test_base64url(claims, strlen(claims));

    return xasprintf("%s.%s.AAAA", h, c);
}

static void what_is_no_token_is_refused(void **state)
{
    static const char *const texts[] = {
        "",
        ".",
        "..",
        "a.b",
        "a..c",
        "e30.e30.",
        "e30.e30.AA.AA",
        "e30=.e30.AA",
        "e3 0.e30.AA",
        "W10.e30.AA",
        "e30.W10.AA",
        "e30.e30.A+A/",
    };
    static const char *const headers[] = {
        "{}",
        "{\"alg\":1}",
        "{\"alg\":\"RS256\",\"alg\":\"none\"}",
        "{\"alg\":\"RS256\",\"crit\":[\"exp\"]}",
        "[]",
    };
    struct jwt t;

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        assert_int_equal(jwt_parse(&arena, slice_str(texts[i]), &t, NULL), ERR_MALFORMED);
    for (size_t i = 0; i < ARRAY_LEN(headers); i++) {
        cleanup_free char *text = raw_token(headers[i], "{}");
        assert_int_equal(jwt_parse(&arena, slice_str(text), &t, NULL), ERR_MALFORMED);
    }
    cleanup_free char *twins = raw_token("{\"alg\":\"RS256\"}", "{\"sub\":\"a\",\"sub\":\"b\"}");
    assert_int_equal(jwt_parse(&arena, slice_str(twins), &t, NULL), ERR_MALFORMED);
    cleanup_free char *big = xcalloc(1, JWT_TEXT_MAX + 2);
    memset(big, 'a', JWT_TEXT_MAX + 1);
    assert_int_equal(jwt_parse(&arena, slice_str(big), &t, NULL), ERR_LIMIT);
}

static void a_set_is_searched_by_kid(void **state)
{
    cleanup_free char *text = xasprintf("{\"keys\":[{\"kty\":\"oct\",\"k\":\"AA\"},%s,%s]}",
                                        RFC7515_RSA_JWK, RFC7515_EC_JWK);
    struct json *set = json_of(text);
    struct jwt t = parse(RFC7515_ES256);

    assert_int_equal(jwt_verify_set(&t, set), 0);
    t.kid = slice_str("ec");
    assert_int_equal(jwt_verify_set(&t, set), 0);
    t.kid = slice_str("rsa");
    assert_int_equal(jwt_verify_set(&t, set), -EBADMSG);
    t.kid = slice_str("new");
    assert_int_equal(jwt_verify_set(&t, set), -ENOENT);
    assert_int_equal(jwt_verify_set(&t, NULL), -ENOENT);
    struct json *ec = json_of(RFC7515_EC_JWK);
    json_set_cstr(ec, "use", json_cstr(&arena, "enc"));
    assert_int_equal(jwt_verify_jwk(&t, ec), -EBADMSG);
    json_set_cstr(ec, "use", json_cstr(&arena, "sig"));
    assert_int_equal(jwt_verify_jwk(&t, ec), 0);
    json_set_cstr(ec, "alg", json_cstr(&arena, "ES384"));
    assert_int_equal(jwt_verify_jwk(&t, ec), -EBADMSG);
}

static void what_is_encoded_is_decoded_with_every_algorithm(void **state)
{
    cleanup_pkey EVP_PKEY *rsa = jwt_test_key("RS256");
    cleanup_pkey EVP_PKEY *secret =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, NULL, (const uint8_t *)"secret", 6);
    const struct jws_alg *alg;

    for (size_t i = 0; (alg = jws_alg_nth(i)); i++) {
        cleanup_pkey EVP_PKEY *own = alg->name[0] == 'E' ? jwt_test_key(alg->name) : NULL;
        EVP_PKEY *pkey = own ? own : alg->family == JWS_HMAC ? secret : rsa;
        struct slice text;
        struct jws_key k;
        struct jwt t;

        assert_int_equal(jws_key_init(&k, alg, pkey, JWS_STRICT), 0);
        assert_int_equal(jwt_encode(&arena, json_of("{\"sub\":\"a\"}"), &k, &text), 0);
        assert_int_equal(jwt_decode(&arena, text, &k, &t, NULL), 0);
        assert_true(slice_eq_str(json_get_str(t.claims, "sub"), "a"));
        assert_true(slice_eq_str(json_get_str(t.header, "typ"), "JWT"));
        assert_int_equal(jwt_verify_key(&t, &k), 0);
        t.alg = SLICE_LIT("none");
        assert_int_equal(jwt_verify_key(&t, &k), -EBADMSG);
    }
}

static void a_right_signature_excuses_no_malformed_token(void **state)
{
    static const struct {
        const char *more_header, *claims;
        int result;
    } cases[] = {
        {"", "{}", 0},
        {",\"crit\":[\"exp\"]", "{}", ERR_MALFORMED},
        {",\"alg\":\"ES256\"", "{}", ERR_MALFORMED},
        {"", "{\"sub\":\"a\",\"sub\":\"b\"}", ERR_MALFORMED},
        {"", "[]", ERR_MALFORMED},
    };
    cleanup_pkey EVP_PKEY *pkey = jwt_test_key("ES256");
    struct jws_key k;
    struct jwt t;

    assert_int_equal(jws_key_init(&k, jws_alg_find(SLICE_LIT("ES256")), pkey, JWS_LENIENT), 0);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *text =
            jwt_test_token(pkey, "ES256", cases[i].more_header, cases[i].claims);
        cleanup_free char *padded = xasprintf("%s==", text);
        assert_int_equal(jwt_decode(&arena, slice_str(text), &k, &t, NULL), cases[i].result);
        assert_int_equal(jwt_decode(&arena, slice_str(padded), &k, &t, NULL), ERR_MALFORMED);
    }
    assert_int_equal(jwt_decode(&arena, SLICE_LIT(RFC7515_ES256), &k, &t, NULL), -EBADMSG);
    assert_null(t.header);
}

static void the_header_must_name_the_algorithm_of_the_key(void **state)
{
    cleanup_pkey EVP_PKEY *pkey = jwt_test_key("RS256");
    cleanup_free char *text = jwt_test_token(pkey, "XS256", "", "{}"); /* signed as RS256 */
    struct err e = {0};
    struct jws_key k;
    struct jwt t;

    assert_int_equal(jws_key_init(&k, jws_alg_find(SLICE_LIT("RS256")), pkey, JWS_STRICT), 0);
    assert_int_equal(jwt_decode(&arena, slice_str(text), &k, &t, &e), -EBADMSG);
    assert_string_equal(e.msg, "header names another algorithm than RS256");
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup_arena, teardown_arena)
    const struct CMUnitTest tests[] = {
        T(examples_of_the_rfcs_verify),
        T(every_algorithm_verifies_and_only_with_its_own_key),
        T(every_curve_of_a_jwk),
        T(each_changed_byte_is_noticed),
        T(shared_secrets_and_none_are_no_algorithms),
        T(keys_too_weak_or_private_are_refused),
        T(what_is_no_token_is_refused),
        T(a_set_is_searched_by_kid),
        T(what_is_encoded_is_decoded_with_every_algorithm),
        T(a_right_signature_excuses_no_malformed_token),
        T(the_header_must_name_the_algorithm_of_the_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
