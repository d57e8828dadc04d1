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

static int note_value(void *ctx, struct slice key, struct slice value)
{
    struct upgrade *u = ctx;
    struct arena *a = u->rq->arena;

    json_set(u->done, slice_of(arena_dup(a, key.p, key.n), key.n),
             json_str(a, slice_of(arena_dup(a, value.p, value.n), value.n)));
    return 0;
}

static int upgrade(struct request *rq)
{
    struct upgrade u = {rq, json_obj(rq->arena)};
    struct slice dir = slice_str("data/");
    int r = view_scan(&rq->view, dir, SLICE_EMPTY, 0, note_value, &u);

    if (r < 0)
        return r;
    json_each (old, u.done) {
        struct slice path = slice_starts(old->key, dir) ? slice_skip(old->key, dir.n) : old->key;
        struct kv_version first = {.n = 1, .created_ns = rq->now_ns};
        struct kv_meta m = {.current = 1,
                            .created_ns = rq->now_ns,
                            .updated_ns = rq->now_ns,
                            .versions = &first,
                            .nversions = 1};
        r = view_put(&rq->view, kv_value_key(rq, 1, path), old->text);
        if (r == 0)
            r = kv_meta_save(rq, path, &m);
        if (r == 0)
            r = view_delete(&rq->view,
                            view_keyf(&rq->view, "data/%.*s", (int)path.n, (const char *)path.p));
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
                                  .mounted = upgrade,
                                  .standby_reads = true};
