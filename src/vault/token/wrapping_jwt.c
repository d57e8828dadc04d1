#include "vault/token/wrapping_jwt.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>

#include "base/clock.h"
#include "crypto/pkey.h"
#include "vault/core/vault.h"
#include "jwt/jwt.h"
#include "vault/token/token_restore.h"

#define KEY_PATH     "sys/token/wrapping-key" /* PKCS#8, made when it is first asked for */
#define NOT_BEFORE_S 5                        /* clocks of others may be a little behind */

/* --- the key ------------------------------------------------------------------------------- */

static int make_key(struct request *rq, EVP_PKEY **ret)
{
    *ret = pkey_generate(PKEY_EC, 521);
    if (!*ret)
        return -EIO;
    struct slice der = pkey_der(rq->arena, *ret, PKEY_PKCS8);
    return der.n ? view_put(&rq->root, slice_str(KEY_PATH), der) : -ENOMEM;
}

int token_restore_wrapping_key(struct request *rq, struct slice der)
{
    return view_put(&rq->root, slice_str(KEY_PATH), der);
}

static int get_key(struct request *rq, EVP_PKEY **ret)
{
    struct slice der;
    int r = view_get(&rq->root, slice_str(KEY_PATH), &der);

    if (r == -ENOENT)
        return make_key(rq, ret);
    return r < 0 ? r : pkey_read_private(der, ret);
}

static int bind_key(EVP_PKEY *key, struct jws_key *ret)
{
    return jws_key_init(ret, jws_alg_find(SLICE_LIT("ES512")), key, JWS_STRICT);
}

/* --- out ----------------------------------------------------------------------------------- */

static struct json *claims(struct request *rq, const struct wrap_info *w)
{
    struct json *c = json_obj(rq->arena);
    int64_t made_s = (int64_t)(w->created_ns / NS_PER_S);
    const char *addr = rq->vault->conf.api_addr;

    json_set_cstr(c, "accessor",
                  json_str(rq->arena, w->wrapped_accessor.n ? w->wrapped_accessor : w->accessor));
    json_set_cstr(c, "addr", json_cstr(rq->arena, addr ? addr : ""));
    json_set_cstr(c, "exp", json_i64(rq->arena, made_s + w->ttl_s));
    json_set_cstr(c, "iat", json_i64(rq->arena, made_s));
    json_set_cstr(c, "jti", json_str(rq->arena, w->token));
    json_set_cstr(c, "nbf", json_i64(rq->arena, made_s - NOT_BEFORE_S));
    json_set_cstr(c, "type", json_cstr(rq->arena, "wrapping"));
    return c;
}

int wrapping_jwt_make(struct request *rq, const struct wrap_info *w, struct slice *ret)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    struct jws_key signer;
    int r = get_key(rq, &key);

    if (r == 0)
        r = bind_key(key, &signer);
    return r < 0 ? r : jwt_encode(rq->arena, claims(rq, w), &signer, ret);
}

/* --- in ------------------------------------------------------------------------------------ */

/* No token of ours has two dots. */
static bool is_jwt(struct slice text)
{
    size_t dots = 0;

    for (size_t i = 0; i < text.n; i++)
        dots += text.p[i] == '.';
    return dots == 2;
}

static int check_signature(struct request *rq, const struct jwt *t)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    struct jws_key verifier;
    struct slice der;
    int r = view_get(&rq->root, slice_str(KEY_PATH), &der);

    if (r == 0)
        r = pkey_read_private(der, &key);
    if (r == 0)
        r = bind_key(key, &verifier);
    if (r == 0)
        r = jwt_verify_key(t, &verifier);
    if (r == -EBADMSG || r == -ENOENT)
        return req_fail(rq, 400, "wrapping token signature could not be validated");
    return r;
}

int wrapping_jwt_open(struct request *rq, struct slice text, struct slice *ret)
{
    struct err e = {0};
    struct jwt t;

    *ret = text;
    if (!is_jwt(text) || jwt_parse(rq->arena, text, &t, &e) < 0)
        return 0;
    int r = check_signature(rq, &t);
    if (r < 0)
        return r;
    if (!slice_eq_str(json_get_str(t.claims, "type"), "wrapping"))
        return req_fail(rq, 400, "unexpected type claim");
    *ret = json_get_str(t.claims, "jti");
    return 0;
}

/* --- the public half ----------------------------------------------------------------------- */

/* Upstream prints the point's numbers in decimal. */
static int out_number(struct request *rq, EVP_PKEY *key, const char *param, const char *name)
{
    BIGNUM *n = NULL;
    char *text = EVP_PKEY_get_bn_param(key, param, &n) == 1 ? BN_bn2dec(n) : NULL;

    if (text)
        out_fmt(rq, name, "%s", text);
    OPENSSL_free(text);
    BN_free(n);
    return text ? 0 : -EIO;
}

int wrapping_jwt_pubkey(struct request *rq)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    int r = get_key(rq, &key);

    if (r == 0)
        r = out_number(rq, key, OSSL_PKEY_PARAM_EC_PUB_X, "jwt_x");
    if (r == 0)
        r = out_number(rq, key, OSSL_PKEY_PARAM_EC_PUB_Y, "jwt_y");
    if (r == 0)
        out_cstr(rq, "jwt_curve", "p521");
    return r;
}
