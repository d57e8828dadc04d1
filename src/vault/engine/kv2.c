/* kv version 2: the engine's row, paths of version 1, and the move from there. */
#include "vault/engine/kv.h"

static int wrong_path(struct request *rq)
{
    req_warn(rq, "Invalid path for a versioned K/V secrets engine. See the API docs for the "
                 "appropriate API endpoints to use. If using the Vault CLI, use 'vault kv get' for "
                 "this operation.");
    rq->resp.status = 404;
    return 0;
}

static const char *meant(enum vault_op op)
{
    return op == OP_LIST ? "metadata/" : "data/";
}

static const struct route elsewhere[] = {{"*path", .read = wrong_path, .list = wrong_path,
                                          .write = wrong_path, .del = wrong_path, .meant = meant,
                                          .free_form = true},
                                         {"", .list = wrong_path, .meant = meant},
                                         {NULL}};

/*
 * Secrets of version 1 become first versions, when a mount is tuned to version 2.
 */

struct upgrade {
    struct request *rq;
    struct json *done; /* names of what was there: writing waits until the scan has ended */
};

static int note_key(void *ctx, struct slice key, struct slice value)
{
    struct upgrade *u = ctx;
    struct arena *a = u->rq->arena;

    json_add(u->done, json_str(a, slice_of(arena_dup(a, key.p, key.n), key.n)));
    return arena_failed(a) ? -ENOMEM : 0;
}

/* A scan does not conflict with other writes. The list does if a secret is added meanwhile, and
 * each get if one is changed, so that no acknowledged write is left behind. */
static int upgrade(struct request *rq)
{
    struct upgrade u = {rq, json_arr(rq->arena)};
    struct slice dir = slice_str("data/");
    struct json *first_name;
    int r = view_list(&rq->view, dir, SLICE_EMPTY, 1, &first_name)
                ?: view_scan(&rq->view, dir, SLICE_EMPTY, 0, note_key, &u);

    if (r < 0)
        return r;
    json_each (old, u.done) {
        struct slice path = slice_starts(old->text, dir) ? slice_skip(old->text, dir.n) : old->text;
        struct slice key = view_keyf(&rq->view, "data/%.*s", SLICE_ARG(path)), value;
        struct kv_version first = {.n = 1, .created_ns = rq->now_ns};
        struct kv_meta m = {.current = 1,
                            .created_ns = rq->now_ns,
                            .updated_ns = rq->now_ns,
                            .versions = &first,
                            .nversions = 1};
        r = view_get(&rq->view, key, &value)
                ?: view_put(&rq->view, kv_value_key(rq, 1, path), value);
        if (r == 0)
            r = kv_meta_save(rq, path, &m);
        if (r == 0)
            r = view_delete(&rq->view, key);
        if (r < 0)
            return r;
    }
    return 0;
}

static const struct route *const tables[] = {kv_metadata_routes, elsewhere, NULL};

const struct engine kv2_engine = {.type = "kv",
                                  .version = 2,
                                  .description = "Key/value secrets with versions",
                                  .routes = kv_data_routes,
                                  .more = tables,
                                  .mounted = upgrade};
