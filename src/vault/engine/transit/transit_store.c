#include "vault/engine/transit/transit_store.h"

#include "vault/core/place.h"

static const struct memo_kind kind = {
    .name = "transit key",
    .decode = transit_key_decode,
    .destroy = transit_key_free,
    .bytes = transit_key_bytes,
};

static struct slice key_of(struct request *rq, const char *dir, struct slice name)
{
    return view_keyf(&rq->view, "%s/%.*s", dir, (int)name.n, (const char *)name.p);
}

int transit_get(struct request *rq, struct slice name, const struct transit_key **ret)
{
    const void *key;
    int r = memo_get(&rq->view, &kind, key_of(rq, "policy", name), NULL, &key);

    if (r == 0)
        *ret = key;
    return r;
}

int transit_get_or_fail(struct request *rq, const char *missing, const struct transit_key **ret)
{
    int r = transit_get(rq, req_str(rq, "name"), ret);

    return r == -ENOENT ? req_fail(rq, 400, "%s", missing) : r;
}

int transit_tree_get(struct request *rq, struct slice name, struct json **ret)
{
    return view_get_json(&rq->view, key_of(rq, "policy", name), ret);
}

int transit_tree_put(struct request *rq, const struct json *tree)
{
    struct slice name = json_get_str(tree, "name");
    struct slice mark = key_of(rq, "rotate", name);
    int r;

    if (json_get_i64(tree, "auto_rotate_period", 0) > 0)
        r = view_put(&rq->view, mark, SLICE_LIT("true"));
    else
        r = view_delete(&rq->view, mark);
    if (r < 0)
        return r;
    return arena_failed(rq->arena) ? -ENOMEM
                                   : view_put_json(&rq->view, key_of(rq, "policy", name), tree);
}

int transit_delete(struct request *rq, struct slice name)
{
    int r = view_delete(&rq->view, key_of(rq, "rotate", name));

    return r < 0 ? r : view_delete(&rq->view, key_of(rq, "policy", name));
}

static int make_material(struct request *rq, const struct transit_type *t, int64_t key_size,
                         struct transit_material *ret)
{
    int r = t->family == FAMILY_RSA ? place_slow(rq) : 0;

    return r < 0 ? r : transit_material_make(rq->arena, t, key_size, ret);
}

int transit_create(struct request *rq, const struct transit_spec *spec)
{
    struct json *tree = transit_tree_new(rq->arena, spec);
    struct transit_material m;
    int r = make_material(rq, spec->type, spec->key_size, &m);

    if (r < 0)
        return r;
    transit_tree_add(rq->arena, tree, spec->type, &m, rq->now_ns);
    return transit_tree_put(rq, tree);
}

int transit_rotate(struct request *rq, struct json *tree)
{
    const struct transit_type *t = transit_type_find(json_get_str(tree, "type"));
    struct slice name = json_get_str(tree, "name");
    struct transit_material m;
    int r;

    if (!t)
        return ERR_DATA_DAMAGED;
    if (json_get_bool(tree, "imported", false) && !json_get_bool(tree, "allow_rotation", false))
        return req_fail(rq, 400, "imported key %.*s does not allow rotation within Vault",
                        (int)name.n, (const char *)name.p);
    r = make_material(rq, t, json_get_i64(tree, "key_size", 0), &m);
    if (r < 0)
        return r;
    transit_tree_add(rq->arena, tree, t, &m, rq->now_ns);
    json_set_cstr(tree, "imported", json_bool(rq->arena, false));
    return transit_tree_put(rq, tree);
}

int transit_fail(struct request *rq, int r, const struct err *e)
{
    if (r == ERR_USAGE)
        return req_fail(rq, 400, "%s", e->msg);
    return r == ERR_INTERNAL ? req_fail(rq, 500, "%s", e->msg) : r;
}

int transit_field_base64(struct request *rq, const char *field, struct slice *ret)
{
    int r = text_base64(rq->arena, req_str(rq, field), ret);

    return r == -EINVAL ? req_fail(rq, 400, "failed to base64-decode %s", field) : r;
}

int transit_upsert_disabled(struct request *rq, bool *ret)
{
    const struct json *config;
    int r = memo_get_json(&rq->view, SLICE_LIT("config/keys"), &config);

    *ret = r == 0 && json_get_bool(config, "disable_upsert", false);
    return r == -ENOENT ? 0 : r;
}
