#include "locksmith/store.h"

#include "base/rng.h"
#include "etcd-client/v2.h"

/* This API has no leases: a key that ends stands for one. */
#define LEASE_KEY STORE_PREFIX "leases/%" PRId64

static int open_store(const struct client_conf *conf, void **ret, struct err *e)
{
    struct v2 *c;
    int r = v2_new(conf, &c, e);

    *ret = c;
    return r;
}

static void close_store(void *store)
{
    v2_free(store);
}

static int get(void *store, const char *key, struct arena *a, struct slice *ret,
               int64_t *ret_revision, struct err *e)
{
    struct v2_answer answer;
    int r = v2_get(store, slice_str(key), &answer, e);

    if (r < 0)
        return r;
    if (answer.outcome == V2_NO_FOLDER)
        return err_say(e, ERR_CONFIG, "%s: a part of this path is a key", key);
    *ret = slice_of(arena_dup(a, answer.value.p, answer.value.n), answer.value.n);
    *ret_revision = answer.modified;
    return 0;
}

static int swap(void *store, const char *key, struct slice value, int64_t revision, struct err *e)
{
    struct v2_answer answer;
    int r = v2_swap(store, slice_str(key), value, revision, 0, &answer, e);

    return r < 0 ? r : answer.outcome != V2_DONE;
}

static int grant(void *store, int64_t ttl_s, int64_t *ret_lease, struct err *e)
{
    struct v2_answer answer;
    struct rng rng;

    rng_seed_os(&rng);
    *ret_lease = (int64_t)rng_below(&rng, INT64_MAX) + 1;
    cleanup_free char *key = xasprintf(LEASE_KEY, *ret_lease);
    int r = v2_swap(store, slice_str(key), SLICE_EMPTY, 0, ttl_s, &answer, e);
    return r == 0 && answer.outcome != V2_DONE ? err_say(e, ERR_CONFIG, "%s cannot be made", key)
                                               : r;
}

static bool has_ended(void *store, int64_t lease)
{
    cleanup_free char *key = xasprintf(LEASE_KEY, lease);
    struct v2_answer answer;
    struct err e;

    return v2_get(store, slice_str(key), &answer, &e) == 0 && answer.outcome == V2_NO_KEY;
}

const struct store_api store_v2 = {open_store, close_store, get, swap, grant, has_ended};
