/*
 * connlimit: a limit on the requests in progress for each value of a variable. Its table has an
 * entry only while a request is in progress, so the proxy's limits bound it.
 */
#include "base/map.h"
#include "vulcand/middleware/middleware.h"

struct connlimit {
    struct middleware base;
    struct map counts;
    char *refusal;
};

struct count {
    uint64_t key;
    int64_t n;
};

static int init(struct middleware *m, struct err *e)
{
    container_of(m, struct connlimit, base)->refusal =
        xasprintf("max connections reached: %" PRId64, m->conf->connlimit.connections);
    return 0;
}

static void deinit(struct middleware *m)
{
    struct connlimit *limit = container_of(m, struct connlimit, base);

    assert(map_count(&limit->counts) == 0);
    map_deinit(&limit->counts);
    free(limit->refusal);
}

static bool begin(struct middleware *m, struct middleware_call *c, uint64_t now_ns)
{
    struct connlimit *limit = container_of(m, struct connlimit, base);
    const uint64_t key = middleware_key(m, &m->conf->connlimit.variable, c->request);
    struct count *count = map_get(&limit->counts, slice_of(&key, sizeof key));

    if ((count ? count->n : 0) >= m->conf->connlimit.connections) {
        middleware_reply(c, 429);
        c->reply.body = slice_str(limit->refusal);
        return false;
    }
    if (!count) {
        count = xmalloc(sizeof *count);
        *count = (struct count){key};
        map_put(&limit->counts, slice_of(&count->key, sizeof key), count);
    }
    count->n++;
    return true;
}

static void end(struct middleware *m, struct middleware_call *c, uint64_t now_ns)
{
    struct connlimit *limit = container_of(m, struct connlimit, base);
    const uint64_t key = middleware_key(m, &m->conf->connlimit.variable, c->request);
    struct count *count = map_get(&limit->counts, slice_of(&key, sizeof key));

    assert(count);
    if (--count->n == 0)
        free(map_remove(&limit->counts, slice_of(&key, sizeof key)));
}

const struct middleware_type connlimit_type = {sizeof(struct connlimit), init, deinit, begin,
                                               .end = end};
