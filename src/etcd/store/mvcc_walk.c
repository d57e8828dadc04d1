/* The way over a range of the index, for lists and deletes. */
#include "etcd/store/mvcc_internal.h"

struct walk {
    const struct table_reader *r;
    struct slice from, end;
    bool live;
    int (*each)(void *ctx, struct slice key, const struct index_entry *entry);
    void *ctx;
    uint8_t last[INDEX_TABLE_KEY_MAX], next[INDEX_TABLE_KEY_MAX]; /* where from may lie */
};

/* 1: behind so many deleted keys in a row that it pays to ask where the next one lives; w->from is
 * the last of them then. */
static int walk_on(struct walk *w)
{
    cleanup_merged_iter struct merged_iter it = {0};
    struct index_entry entry;
    struct slice key;
    int rc = merged_iter_init(&it, w->r, w->from, w->end), dead = 0;

    while (rc == 0 && (rc = merged_iter_next(&it, &key, &entry)) > 0) {
        rc = w->each(w->ctx, key, &entry);
        dead = mvcc_is_live(w->r, key, &entry, INT64_MAX) ? 0 : dead + 1;
        if (rc != 0 || dead < BLOCK_RECORDS_MAX || !w->live || key.n > INDEX_KEY_INLINE_MAX)
            continue;
        memcpy(w->last, key.p, key.n);
        w->from = slice_of(w->last, key.n);
        return 1;
    }
    return MIN(rc, 0);
}

/* Moves w->from over keys that are deleted. Returns 1, 0 if no live key follows, or a failure. */
static int skip_deleted(struct walk *w)
{
    const struct table_reader *r = w->r;

    if (!r->written || !range_tombstone_meets(r->tombstone, w->from, SLICE_EMPTY))
        return merged_next_live(r, w->from, w->next, &w->from);
    const struct memtable_iter it = memtable_seek(r->written, w->from);
    const struct slice written = memtable_key(&it), end = short_key_slice(&r->tombstone->end);
    w->from = written.n ? written : end;
    return written.n || !range_is_open(end);
}

struct pairs {
    struct table_reader r;
    struct mvcc *m;
    bool with_values;
    mvcc_kv_fn *fn;
    void *ctx;
};

static int give_pair(void *ctx, struct slice key, const struct index_entry *entry)
{
    const struct pairs *p = ctx;
    struct mvcc_kv kv;

    p->m->stats.walked++;
    if (!mvcc_is_live(&p->r, key, entry, INT64_MAX))
        return 0;
    return mvcc_version_at(&p->r, key, entry, INT64_MAX, p->with_values, &kv) ?: p->fn(p->ctx, &kv);
}

int mvcc_each(struct mvcc *m, struct slice key, struct slice end, bool with_values, mvcc_kv_fn *fn,
              void *ctx)
{
    struct pairs p = {mvcc_reader(m), m, with_values, fn, ctx};

    m->stats.ranges++;
    return key.n ? mvcc_walk(&p.r, key, end, true, give_pair, &p) : ERR_EMPTY_KEY;
}

int mvcc_walk(const struct table_reader *r, struct slice key, struct slice end, bool live,
              int (*each)(void *ctx, struct slice key, const struct index_entry *entry), void *ctx)
{
    int rc;

    if (end.n == 0) {
        struct index_entry entry;
        rc = merged_get(r, key, &entry);
        if (rc == 0)
            rc = each(ctx, key, &entry);
        return rc == ERR_KEY_NOT_FOUND ? 0 : MIN(rc, 0);
    }
    struct walk w = {.r = r, .from = key, .end = end, .live = live, .each = each, .ctx = ctx};
    while ((rc = walk_on(&w)) > 0 && (rc = skip_deleted(&w)) > 0)
        ;
    return rc;
}
