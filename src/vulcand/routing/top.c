#include "vulcand/routing/top.h"

#include "vulcand/routing/live.h"

/* Only the rows that are returned get their latencies, which take longest. */
struct candidate {
    const struct model_object *object;
    struct stats *stats;
    double order[3]; /* the ratio of network errors, that of 500 to 2xx, and the requests */
};

static size_t add(struct candidate *c, const struct settings *settings, struct stats *stats,
                  const struct live_backend *backend, const char *backend_id, uint64_t now_ns)
{
    struct stats_summary s;

    if (!settings || !stats || (backend_id && *backend_id && strcmp(backend_id, backend->id) != 0))
        return 0;
    stats_count(stats, now_ns, &s);
    *c = (struct candidate){
        settings->object,
        stats,
        {stats_net_error_ratio(&s), stats_code_ratio(&s, 500, 501, 200, 300), (double)s.total}};
    return 1;
}

static int compare(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;

    for (size_t i = 0; i < ARRAY_LEN(x->order); i++)
        if (x->order[i] != y->order[i])
            return x->order[i] > y->order[i] ? -1 : 1;
    return strcmp(x->object->id, y->object->id);
}

static size_t make_rows(struct candidate *all, size_t n, size_t limit, uint64_t now_ns,
                        struct top_row **ret_rows)
{
    qsort(all, n, sizeof *all, compare);
    n = limit ? MIN(n, limit) : n;
    *ret_rows = xcalloc(n + 1, sizeof **ret_rows);
    for (size_t i = 0; i < n; i++) {
        (*ret_rows)[i].object = all[i].object;
        stats_summarize(all[i].stats, now_ns, &(*ret_rows)[i].stats);
    }
    return n;
}

size_t top_frontends(struct routing *r, const char *backend_id, size_t limit, uint64_t now_ns,
                     struct top_row **ret_rows)
{
    cleanup_free struct candidate *all = xcalloc(map_count(&r->frontends) + 1, sizeof *all);
    size_t n = 0;

    map_for_each (it, &r->frontends) {
        const struct live_frontend *f = it->value;
        n += add(&all[n], f->settings, f->stats, f->backend, backend_id, now_ns);
    }
    return make_rows(all, n, limit, now_ns, ret_rows);
}

size_t top_servers(struct routing *r, const char *backend_id, size_t limit, uint64_t now_ns,
                   struct top_row **ret_rows)
{
    cleanup_free struct candidate *all = xcalloc(map_count(&r->servers) + 1, sizeof *all);
    size_t n = 0;

    map_for_each (it, &r->servers) {
        const struct live_server *s = it->value;
        n += add(&all[n], s->settings, s->balance.stats, s->backend, backend_id, now_ns);
    }
    return make_rows(all, n, limit, now_ns, ret_rows);
}
