#include "vault/engine/stored.h"

#include "base/hex.h"
#include "crypto/digest.h"

int stored_load(struct request *rq, struct slice key, struct json **ret)
{
    const int r = view_get_json(&rq->view, key, ret);

    if (r != -ENOENT)
        return r;
    *ret = json_obj(rq->arena);
    return *ret ? 0 : -ENOMEM;
}

int stored_exists(struct request *rq, struct slice key)
{
    struct slice text;
    const int r = view_get(&rq->view, key, &text);

    return r == -ENOENT ? 0 : r ?: 1;
}

int stored_show(struct request *rq, struct slice key, size_t n)
{
    struct json *object = NULL;
    const int r = view_get_json(&rq->view, key, &object);

    if (r == 0)
        fields_show(rq, rq->route->fields, n, object);
    return r == -ENOENT ? REQ_NOTHING : r;
}

int stored_list_in(struct request *rq, struct slice dir)
{
    struct json *keys = NULL;

    return view_list(&rq->view, dir, SLICE_EMPTY, 0, &keys) ?: out_keys(rq, keys);
}

int stored_list(struct request *rq)
{
    return stored_list_in(rq, arena_lower(rq->arena, rq->rest));
}

struct slice stored_key(struct request *rq, const char *dir)
{
    return view_keyf(&rq->view, "%s%s", dir, req_cstr(rq, "name"));
}

struct slice stored_hashed_key(struct request *rq, const char *dir, struct slice name)
{
    uint8_t sum[SHA256_BYTES];
    char hex[2 * SHA256_BYTES];

    sha256(name, sum);
    hex_encode(sum, sizeof sum, hex);
    return view_keyf(&rq->view, "%s%.*s", dir, (int)sizeof hex, hex);
}

const char *stored_cstr(struct request *rq, const struct json *object, const char *member)
{
    const struct slice text = json_get_str(object, member);

    return arena_dup(rq->arena, text.p, text.n) ?: "";
}

bool stored_list_has(const struct json *list, struct slice text)
{
    json_each (item, list)
        if (slice_eq(item->text, text))
            return true;
    return false;
}
