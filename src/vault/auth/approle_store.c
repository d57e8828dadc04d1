/* approle_store: where roles and secret ids lie. */
#include "base/hex.h"
#include "crypto/digest.h"
#include "vault/auth/approle.h"
#include "vault/core/ident.h"

struct slice approle_hmac(struct arena *a, struct slice key, struct slice value)
{
    uint8_t sum[SHA256_BYTES];
    char hex[2 * SHA256_BYTES];

    hmac_sha256(key, value, sum);
    hex_encode(sum, sizeof sum, hex);
    const char *kept = arena_dup(a, hex, sizeof hex);
    return kept ? slice_of(kept, sizeof hex) : SLICE_EMPTY;
}

static struct slice salted_hash(struct request *rq, struct slice value)
{
    const struct json *salt;
    int r = memo_get_json(&rq->view, slice_str("salt"), &salt);

    if (r < 0)
        return SLICE_EMPTY; /* an empty key is refused by the store */
    return approle_hmac(rq->arena, json_get_str(salt, "salt"), value);
}

struct slice approle_secret_hash(struct request *rq, const struct json *role,
                                 struct slice secret_id)
{
    struct slice key = json_get_str(role, "hmac_key");

    return key.n ? approle_hmac(rq->arena, key, secret_id) : salted_hash(rq, secret_id);
}

struct slice approle_role_key(struct request *rq, struct slice name)
{
    return view_keyf(&rq->view, "role/%.*s", (int)name.n, (const char *)name.p);
}

int approle_role(struct request *rq, struct slice name, const struct json **ret)
{
    return memo_get_json(&rq->view, approle_role_key(rq, name), ret);
}

int approle_save(struct request *rq, struct slice name, const struct json *role)
{
    return view_put_json(&rq->view, approle_role_key(rq, name), role);
}

static struct slice role_id_key(struct request *rq, struct slice role_id)
{
    struct slice hash = salted_hash(rq, role_id);

    return view_keyf(&rq->view, "by-role-id/%.*s", (int)hash.n, (const char *)hash.p);
}

int approle_by_role_id(struct request *rq, struct slice role_id, struct slice *ret_name)
{
    const struct json *link;
    int r = memo_get_json(&rq->view, role_id_key(rq, role_id), &link);

    *ret_name = r == 0 ? json_get_str(link, "name") : SLICE_EMPTY;
    return r;
}

int approle_link_role_id(struct request *rq, struct slice role_id, struct slice name)
{
    struct json *link = json_obj(rq->arena);

    json_set_cstr(link, "name", json_str(rq->arena, name));
    return view_put_json(&rq->view, role_id_key(rq, role_id), link);
}

int approle_unlink_role_id(struct request *rq, struct slice role_id)
{
    return view_delete(&rq->view, role_id_key(rq, role_id));
}

struct slice approle_secret_key(struct request *rq, struct slice name, struct slice hash)
{
    return view_keyf(&rq->view, "secret/%.*s/%.*s", (int)name.n, (const char *)name.p, (int)hash.n,
                     (const char *)hash.p);
}

struct slice approle_accessor_key(struct request *rq, struct slice name, struct slice accessor)
{
    return view_keyf(&rq->view, "accessor/%.*s/%.*s", (int)name.n, (const char *)name.p,
                     (int)accessor.n, (const char *)accessor.p);
}

int approle_delete(struct request *rq, struct slice name, const struct json *role)
{
    static const char *const kinds[] = {"secret", "accessor"};
    int r = approle_unlink_role_id(rq, json_get_str(role, "role_id"));

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(kinds); i++) {
        struct view below = view_sub_slice(&rq->view, view_keyf(&rq->view, "%s/%.*s/", kinds[i],
                                                                (int)name.n, (const char *)name.p));
        r = view_delete_all(&below);
    }
    return r == 0 ? view_delete(&rq->view, approle_role_key(rq, name)) : r;
}
