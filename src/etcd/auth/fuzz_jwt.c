/* The input as the setting, as a token, and as what stands before a signature that is right: else
 * nothing behind the check of that would be reached. */
#include "base/base64.h"
#include "crypto/pkey.h"
#include "etcd/auth/jwt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct jwt_keys *shared, *curve;

static void make_keys(struct arena *a)
{
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    struct jwt_conf hs, es;

    if (jwt_conf_parse("jwt,sign-method=HS256", &hs, NULL) < 0 ||
        jwt_conf_parse("jwt,sign-method=ES256", &es, NULL) < 0 || !key ||
        jwt_keys_new(hs.method, SLICE_EMPTY, SLICE_LIT("secret"), &shared, NULL) < 0 ||
        jwt_keys_new(es.method, pkey_pem(a, key, PKEY_SPKI), SLICE_EMPTY, &curve, NULL) < 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t signature[PKEY_SIGNATURE_MAX];
    cleanup_free char *text = xcalloc(1, size + 1 + 2 * PKEY_SIGNATURE_MAX);
    struct jwt_claims claims;
    struct jwt_conf conf;
    struct arena a;

    arena_init(&a, 64 * JWT_BYTES_MAX);
    if (!shared)
        make_keys(&a);
    if (size)
        memcpy(text, data, size);
    (void)jwt_conf_parse(text, &conf, NULL);
    jwt_conf_deinit(&conf);
    int r = jwt_verify(curve, slice_of(data, size), 0, &a, &claims);
    assert(r == ERR_INVALID_TOKEN);
    int n = jws_sign(&shared->key, slice_of(text, size), signature);
    assert(n > 0);
    text[size] = '.';
    size_t len = base64url_encode(signature, (size_t)n, text + size + 1);
    if (jwt_verify(shared, slice_of(text, size + 1 + len), 1000, &a, &claims) == 0)
        assert(claims.who.name.n && claims.expires_s > 1000);
    arena_deinit(&a);
    return 0;
}
