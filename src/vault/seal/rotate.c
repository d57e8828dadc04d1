/* rotate: new terms of the key ring, by hand, by count and by age. */
#include "base/log.h"
#include "crypto/locked.h"
#include "vault/seal/seal_internal.h"

#define COUNT_PATH  SLICE_LIT("core/keyring-count")
#define CONFIG_PATH SLICE_LIT("core/rotate-config")

#define OPERATIONS_MIN 1000000 /* upstream's: below it the ring would only grow */
#define INTERVAL_MIN_S 86400
#define SECOND_NS      1000000000ull

/*
 * The barrier takes over what was written.
 */

struct reload {
    struct vault *vault;
    uint8_t *root;
};

static void drop_root(void *ctx)
{
    struct reload *l = ctx;

    locked_free(take_ptr(&l->root));
}

static void reload(void *ctx)
{
    struct reload *l = ctx;
    struct arena a;
    struct store_txn *t;
    struct err e = {0};

    arena_init(&a, REQUEST_ARENA_BYTES);
    int r = store_begin(l->vault->store, &a, &t);
    if (r == 0) {
        r = barrier_reload(l->vault->barrier, t, slice_of(l->root, l->root ? SEAL_KEY_BYTES : 0),
                           &e);
        store_abort(t);
    }
    arena_deinit(&a);
    if (l->root)
        seal_wake_tpm(l->vault->seal);
    drop_root(l);
    /* What is in use stays good for what is stored; the new ring comes with the next unseal. */
    if (r < 0 && r != ERR_SEALED)
        log_error("seal", "the new key ring is stored but not in use: seal and unseal the server",
                  LOG_STR("error", e.msg[0] ? e.msg : "no transaction to read it"));
}

void seal_reload_when_done(struct request *rq, uint8_t *root)
{
    struct reload *l = arena_alloc(rq->arena, sizeof(*l));

    if (!l) { /* the request fails for it: vault_internal_end looks at the arena */
        locked_free(root);
        return;
    }
    *l = (struct reload){rq->vault, root};
    request_on_done(rq, reload, l);
    request_on_undo(rq, drop_root, l);
}

static int rotate(struct request *rq)
{
    struct err e = {0};
    int r = barrier_rotate(rq->vault->barrier, rq->root.txn, rq->now_ns, &e);

    if (r == -ENOSPC)
        return req_fail(rq, 400, "%s", e.msg);
    if (r == 0)
        seal_reload_when_done(rq, NULL);
    return r;
}

int rotate_write(struct request *rq)
{
    return rotate(rq);
}

/*
 * When it is due.
 */

struct rotate_config {
    bool enabled;
    int64_t max_operations, interval_s;
};

static int load_config(struct request *rq, struct rotate_config *ret)
{
    struct json *v;
    int r = view_get_json(&rq->root, CONFIG_PATH, &v);

    *ret = (struct rotate_config){true, (int64_t)BARRIER_ROTATE_OPS, 0};
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    ret->enabled = json_get_bool(v, "enabled", ret->enabled);
    ret->max_operations = json_get_i64(v, "max_operations", ret->max_operations);
    ret->interval_s = json_get_i64(v, "interval_s", ret->interval_s);
    return 0;
}

static int store_config(struct request *rq, const struct rotate_config *c)
{
    struct json *v = json_obj(rq->arena);

    json_set_cstr(v, "enabled", json_bool(rq->arena, c->enabled));
    json_set_cstr(v, "max_operations", json_i64(rq->arena, c->max_operations));
    json_set_cstr(v, "interval_s", json_i64(rq->arena, c->interval_s));
    return view_put_json(&rq->root, CONFIG_PATH, v);
}

int rotate_config_read(struct request *rq)
{
    struct rotate_config c;
    int r = load_config(rq, &c);

    if (r < 0)
        return r;
    out_bool(rq, "enabled", c.enabled);
    out_i64(rq, "max_operations", c.max_operations);
    if (c.interval_s)
        out_str(rq, "interval", duration_text(rq->arena, c.interval_s));
    else
        out_i64(rq, "interval", 0);
    return 0;
}

int rotate_config_write(struct request *rq)
{
    struct rotate_config c;
    int r = load_config(rq, &c);

    if (r < 0)
        return r;
    if (req_given(rq, "enabled"))
        c.enabled = req_bool(rq, "enabled");
    if (req_given(rq, "max_operations"))
        c.max_operations = req_int(rq, "max_operations");
    if (req_given(rq, "interval"))
        c.interval_s = req_seconds(rq, "interval");
    if (c.max_operations < OPERATIONS_MIN || c.max_operations > (int64_t)BARRIER_ROTATE_OPS)
        return req_fail(rq, 400, "max_operations must be in the range [%d,%lld]", OPERATIONS_MIN,
                        (long long)BARRIER_ROTATE_OPS);
    if (c.interval_s != 0 && c.interval_s < INTERVAL_MIN_S)
        return req_fail(rq, 400, "interval must be greater or equal to 24h0m0s");
    return store_config(rq, &c);
}

/* Encryptions under the newest term that were kept; 0 when what is kept is of an older term. */
static int load_count(struct request *rq, uint32_t term, uint64_t *ret)
{
    struct json *v;
    int r = view_get_json(&rq->root, COUNT_PATH, &v);

    *ret = 0;
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    if (json_get_i64(v, "term", 0) == term)
        *ret = (uint64_t)json_get_i64(v, "encryptions", 0);
    return 0;
}

int key_status_read(struct request *rq)
{
    struct barrier_info info;
    uint64_t kept = 0;
    int r = barrier_info(rq->vault->barrier, &info);

    if (r == 0)
        r = load_count(rq, info.term, &kept);
    if (r < 0)
        return r;
    rq->resp.top_level_too = true;
    out_i64(rq, "term", info.term);
    out_str(rq, "install_time", time_rfc3339(rq->arena, info.installed_ns));
    out_i64(rq, "encryptions", (int64_t)(kept + info.encryptions));
    return 0;
}

struct kept {
    struct barrier *barrier;
    uint64_t n;
};

static void count_kept(void *ctx)
{
    struct kept *k = ctx;

    barrier_count_kept(k->barrier, k->n);
}

static int keep_count(struct request *rq, const struct barrier_info *info, uint64_t before)
{
    struct json *v = json_obj(rq->arena);
    struct kept *k = arena_alloc(rq->arena, sizeof(*k));

    if (!k)
        return -ENOMEM;
    *k = (struct kept){rq->vault->barrier, info->encryptions};
    json_set_cstr(v, "term", json_i64(rq->arena, info->term));
    json_set_cstr(v, "encryptions", json_i64(rq->arena, (int64_t)(before + info->encryptions)));
    request_on_done(rq, count_kept, k);
    return view_put_json(&rq->root, COUNT_PATH, v);
}

static bool is_due(const struct rotate_config *c, const struct barrier_info *info, uint64_t count,
                   uint64_t now_ns)
{
    /* Random nonces could repeat beyond that, whatever was configured. */
    if (count >= BARRIER_ROTATE_OPS)
        return true;
    if (!c->enabled)
        return false;
    if (count >= (uint64_t)c->max_operations)
        return true;
    return c->interval_s && now_ns >= info->installed_ns &&
           (now_ns - info->installed_ns) / SECOND_NS >= (uint64_t)c->interval_s;
}

int seal_tick(struct request *rq)
{
    struct barrier_info info;
    struct rotate_config c;
    uint64_t before;
    int r = barrier_info(rq->vault->barrier, &info);

    if (r == 0)
        r = load_config(rq, &c);
    if (r == 0)
        r = load_count(rq, info.term, &before);
    if (r < 0)
        return r;
    if (is_due(&c, &info, before + info.encryptions, rq->now_ns))
        return rotate(rq);
    /* One is the last keeping's own: an idle server must not write each minute. */
    return info.encryptions > 1 ? keep_count(rq, &info, before) : 0;
}
