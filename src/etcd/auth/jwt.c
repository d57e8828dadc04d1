#include "etcd/auth/jwt.h"

#include "base/utf8.h"
#include "jwt/jwt.h"

#define SIGN_BYTES_MAX (8 * JWT_BYTES_MAX) /* the claims as a tree and as text, and the token */

int jwt_sign(const struct jwt_keys *k, const struct jwt_claims *claims, struct buf *out)
{
    struct slice token;
    struct arena a;

    /* JSON would make another name of it, which may be another user's. */
    if (!utf8_valid(claims->who.name))
        return ERR_AUTH_FAILED;
    if (!k->signs)
        return ERR_VERIFY_ONLY;
    arena_init(&a, SIGN_BYTES_MAX);
    struct json *body = json_obj(&a);
    json_set_cstr(body, "exp", json_i64(&a, claims->expires_s));
    json_set_cstr(body, "revision", json_i64(&a, (int64_t)claims->who.revision));
    json_set_cstr(body, "username", json_str(&a, claims->who.name));
    int r = jwt_encode(&a, body, &k->key, &token);
    if (r == 0)
        r = buf_append_slice(out, token);
    arena_deinit(&a);
    if (r == -EIO)
        return ERR_INTERNAL;
    return r < 0 ? ERR_LIMIT : 0;
}

/* False: it is there, and no whole number. */
static bool take_time(const struct json *claims, const char *name, int64_t *io_s)
{
    const struct json *v = json_get(claims, name);

    return !v || (v->kind == JSON_NUM && json_to_i64(v, io_s) == 0);
}

int jwt_verify(const struct jwt_keys *k, struct slice token, int64_t now_s, struct arena *a,
               struct jwt_claims *ret)
{
    int64_t expires_s = INT64_MAX, begins_s = 0;
    struct jwt t;

    if (token.n > JWT_BYTES_MAX || jwt_decode(a, token, &k->key, &t, NULL) < 0)
        return ERR_INVALID_TOKEN;
    struct slice name = json_get_str(t.claims, "username");
    int64_t revision = json_get_i64(t.claims, "revision", -1);
    if (!name.n || revision < 0 || !take_time(t.claims, "exp", &expires_s) ||
        !take_time(t.claims, "nbf", &begins_s) || now_s >= expires_s || now_s < begins_s)
        return ERR_INVALID_TOKEN;
    *ret = (struct jwt_claims){{name, (uint64_t)revision}, expires_s};
    return 0;
}
