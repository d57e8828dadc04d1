#include "etcd/auth/jwt_internal.h"

#include "base/base64.h"
#include "base/utf8.h"
#include "wire/json/json.h"

#define TREE_BYTES_MAX (4 * JWT_BYTES_MAX) /* of header and claims while they are written */

/* --- writing --- */

/* In base64url without padding, behind a dot unless it is the first. */
static int add_part(struct buf *out, struct slice bytes)
{
    size_t n = base64_encoded_len(bytes.n);

    if (!bytes.p || (out->n && buf_append_byte(out, '.') < 0) || buf_reserve(out, n) < 0)
        return ERR_LIMIT;
    char *text = (char *)out->p + out->n;
    base64_encode(bytes.p, bytes.n, text);
    for (size_t i = 0; i < n && text[i] != '='; i++, out->n++)
        text[i] = text[i] == '+' ? '-' : text[i] == '/' ? '_' : text[i];
    return 0;
}

static int add_json_parts(const struct jwt_keys *k, const struct jwt_claims *claims,
                          struct arena *a, struct buf *out)
{
    struct json *header = json_obj(a), *body = json_obj(a);

    json_set_cstr(header, "alg", json_cstr(a, jwt_keys_alg(k)));
    json_set_cstr(header, "typ", json_cstr(a, "JWT"));
    json_set_cstr(body, "exp", json_i64(a, claims->expires_s));
    json_set_cstr(body, "revision", json_i64(a, (int64_t)claims->who.revision));
    json_set_cstr(body, "username", json_str(a, claims->who.name));
    int r = add_part(out, json_text(a, header));
    return r < 0 ? r : add_part(out, json_text(a, body));
}

int jwt_sign(const struct jwt_keys *k, const struct jwt_claims *claims, struct buf *out)
{
    uint8_t signature[JWT_SIGNATURE_MAX];
    struct arena a;

    /* JSON would make another name of it, which may be another user's. */
    if (!utf8_valid(claims->who.name))
        return ERR_AUTH_FAILED;
    arena_init(&a, TREE_BYTES_MAX);
    int r = add_json_parts(k, claims, &a, out);
    arena_deinit(&a);
    if (r == 0)
        r = jwt_keys_sign(k, buf_slice(out), signature);
    return r < 0 ? r : add_part(out, slice_of(signature, (size_t)r));
}

/* --- reading --- */

static bool decode(struct arena *a, const uint8_t *from, const uint8_t *to, struct slice *ret)
{
    struct slice text = slice_of(from, (size_t)(to - from));
    uint8_t *bytes = arena_alloc(a, base64_decoded_max(text.n));

    ret->p = bytes;
    return bytes && base64_decode_any(text, bytes, &ret->n) == 0;
}

static const struct json *object(struct arena *a, const uint8_t *from, const uint8_t *to)
{
    struct slice text;
    struct json *v;

    return decode(a, from, to, &text) && json_parse_exact(a, text, &v, NULL) == 0 ? v : NULL;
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
    struct slice signature;

    if (token.n == 0 || token.n > JWT_BYTES_MAX)
        return ERR_INVALID_TOKEN;
    const uint8_t *first = memchr(token.p, '.', token.n), *last = memrchr(token.p, '.', token.n);
    if (first == last || !decode(a, last + 1, token.p + token.n, &signature) ||
        !jwt_keys_verify(k, slice_of(token.p, (size_t)(last - token.p)), signature))
        return ERR_INVALID_TOKEN;
    const struct json *header = object(a, token.p, first), *claims = object(a, first + 1, last);
    struct slice name = json_get_str(claims, "username");
    int64_t revision = json_get_i64(claims, "revision", -1);
    if (!slice_eq_str(json_get_str(header, "alg"), jwt_keys_alg(k)) || !name.n || revision < 0 ||
        !take_time(claims, "exp", &expires_s) || !take_time(claims, "nbf", &begins_s) ||
        now_s >= expires_s || now_s < begins_s)
        return ERR_INVALID_TOKEN;
    *ret = (struct jwt_claims){{name, (uint64_t)revision}, expires_s};
    return 0;
}
