/* Keys as JWKs. test_jwt.c has malformed public keys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "jwt/jwk.h"
#include "jwt/keys.h"

/* Both were made by Python's cryptography. The x of the first begins with a zero byte. */
static const struct {
    const char *alg, *jwk;
} keys[] = {
    {"ES256", "{\"kty\": \"EC\", \"crv\": \"P-256\", \"x\": "
              "\"AAa2PeIe8TtWuxOuqo3GCOsXyaIa8pvUTLnR4tiDx3g\", \"y\": "
              "\"jnt6ypo8XZX1htiAUKRnCBuCmvyuGgNMj9eNjVg9wEY\", \"d\": "
              "\"GvI5v3-zd0SDuVJ4qjZVirbxASnTPbgVvK8eY2tndks\"}"},
    {"EdDSA", "{\"kty\": \"OKP\", \"crv\": \"Ed25519\", \"x\": "
              "\"RvkFCg5iKEIEgiWE5pSSvboiLi9MNOJnVqSYnKdWTW0\", \"d\": "
              "\"kXnzJG-UD_4_I2sZvWnF9gndsDzNx5qm5TuQ5_7KcBg\"}"},
};

static struct arena arena;

static struct json *parse(const char *text)
{
    struct json *v = NULL;

    assert_int_equal(json_parse(&arena, slice_str(text), &v, NULL), 0);
    return v;
}

static void a_private_key_signs_what_its_written_public_half_verifies(void **state)
{
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        struct json *jwk = parse(keys[i].jwk);
        cleanup_pkey EVP_PKEY *pkey = jwk_read_private(jwk);
        struct slice text;
        struct jws_key k;
        struct jwt t;

        assert_int_equal(jws_key_init(&k, jws_alg_find(slice_str(keys[i].alg)), pkey, JWS_STRICT),
                         0);
        const struct json *written = jwk_write_public(&arena, &k, SLICE_LIT("one"));
        assert_true(json_remove(jwk, SLICE_LIT("d")));
        json_each (member, jwk)
            assert_true(json_equal(member, json_get_slice(written, member->key)));
        assert_int_equal(written->n, jwk->n + 3);
        assert_null(jwk_read_private(written));

        assert_int_equal(
            jwt_encode_kid(&arena, parse("{\"sub\":\"a\"}"), &k, SLICE_LIT("one"), &text), 0);
        assert_int_equal(jwt_parse(&arena, text, &t, NULL), 0);
        assert_true(slice_eq_str(t.kid, "one"));
        assert_int_equal(jwt_verify_jwk(&t, written), 0);
    }
}

static void a_malformed_private_key_is_refused(void **state)
{
    static const char *const others[] = {"", "!", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAB"};

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        for (size_t k = 0; k < ARRAY_LEN(others); k++) {
            struct json *jwk = parse(keys[i].jwk);
            json_set_cstr(jwk, "d", json_cstr(&arena, others[k]));
            assert_null(jwk_read_private(jwk));
        }
    assert_null(
        jwk_read_private(parse("{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\",\"d\":\"AQAB\"}")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_private_key_signs_what_its_written_public_half_verifies),
        cmocka_unit_test(a_malformed_private_key_is_refused),
    };

    arena_init(&arena, 1 << 20);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
