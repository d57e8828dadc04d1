#include "vault/cluster/link_keys.h"

#include "vault/cluster/cluster_internal.h"

static int load(struct request *rq, void *ctx)
{
    struct link_keys *keys = ctx;
    struct barrier_info ring;
    struct json *record = NULL;
    int r = barrier_info(rq->vault->barrier, &ring);

    if (r < 0)
        return r;
    *keys = (struct link_keys){ring.term, ring.term, ring.term};
    r = rq->vault->cluster->is_raft ? view_get_json(&rq->root, SLICE_LIT(LINK_KEYS_PATH), &record)
                                    : -ENOENT;
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    int64_t shown = json_get_i64(record, "shown", 0), oldest = json_get_i64(record, "oldest", 0);
    if (oldest < 1 || shown < oldest || shown > ring.term)
        return ERR_DATA_DAMAGED;
    *keys = (struct link_keys){ring.term, (uint32_t)shown, (uint32_t)oldest, true};
    return 0;
}

int link_keys_load(struct vault *v, struct link_keys *ret)
{
    return vault_internal(v, load, ret);
}

bool link_keys_advance(struct link_keys *keys, struct link_keys_reached all)
{
    uint32_t known_to_all = MIN(all.newest, keys->newest);

    if (!keys->stored)
        keys->stored = true;
    else if (keys->oldest < keys->shown && all.shown >= keys->shown)
        keys->oldest = keys->shown;
    else if (keys->shown < known_to_all)
        keys->shown = known_to_all;
    else
        return false;
    return true;
}

static int store_next(struct request *rq, void *ctx)
{
    const struct link_keys_reached *const *all = ctx;
    struct json *record = json_obj(rq->arena);
    struct link_keys keys;
    int r = load(rq, &keys);

    if (r < 0 || (*all && !link_keys_advance(&keys, **all)))
        return r;
    json_set_cstr(record, "shown", json_i64(rq->arena, *all ? keys.shown : keys.newest));
    json_set_cstr(record, "oldest", json_i64(rq->arena, *all ? keys.oldest : keys.newest));
    return view_put_json(&rq->root, SLICE_LIT(LINK_KEYS_PATH), record);
}

int link_keys_store_next(struct vault *v, const struct link_keys_reached *all)
{
    return vault_internal(v, store_next, (void *)&all);
}
