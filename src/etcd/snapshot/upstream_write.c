#include "etcd/snapshot/upstream_write.h"

#include <unistd.h>

#include "etcd/apply/alarm.h"
#include "etcd/bbolt/kept.h"
#include "etcd/snapshot/users.h"
#include "etcd/snapshot/v2_rows.h"

#define CHUNK_BYTES   (256u * 1024)
#define ROW_BYTES_MAX (1u << 30) /* far above the largest request */

struct writing {
    struct bbolt_writer w;
    struct buf row;
    const atomic_bool *gone;

    int fd;
    struct buf chunk; /* not written yet, for this offset */
    uint64_t offset;
};

/* --- the file --- */

static int flush_chunk(struct writing *x)
{
    for (size_t done = 0; done < x->chunk.n;) {
        ssize_t n = pwrite(x->fd, x->chunk.p + done, x->chunk.n - done, (off_t)(x->offset + done));
        if (n < 0 && errno != EINTR)
            return -errno;
        done += n > 0 ? (size_t)n : 0;
    }
    buf_clear(&x->chunk);
    return 0;
}

static int take_pages(void *ctx, uint64_t offset, struct slice bytes)
{
    struct writing *x = ctx;
    int r = 0;

    if (x->chunk.n >= CHUNK_BYTES || offset != x->offset + x->chunk.n)
        r = flush_chunk(x);
    if (x->chunk.n == 0)
        x->offset = offset;
    return r < 0 ? r : buf_append_slice(&x->chunk, bytes);
}

/* --- its content --- */

static int after_row(const struct writing *x)
{
    return x->gone && atomic_load_explicit(x->gone, memory_order_relaxed) ? ERR_STOPPED
                                                                          : x->w.failure;
}

struct row_key upstream_row(const struct mvcc_version *v)
{
    return (struct row_key){.main = v->main,
                            .sub = v->sub,
                            .tombstone = v->tombstone,
                            .key = v->kv.key,
                            .value = v->kv.value,
                            .create = v->kv.create_rev,
                            .version = v->kv.version,
                            .lease = v->kv.lease};
}

static int next_row(const struct writing *x, struct mvcc_versions *versions, struct row_key *ret)
{
    struct mvcc_version v;
    int r = after_row(x);

    if (r == 0 && (r = mvcc_versions_next(versions, &v)) > 0)
        *ret = upstream_row(&v);
    return r;
}

/* Those up to since are only named. */
static int write_versions(struct writing *x, struct mvcc_versions *versions, int64_t since)
{
    cleanup_free struct kept_writer *kept = xcalloc(1, sizeof *kept);
    struct row_key row = {0};
    int r;

    if (since)
        bbolt_write_bucket(&x->w, SLICE_LIT(KEPT_BUCKET));
    while ((r = next_row(x, versions, &row)) > 0 && row.main <= since)
        kept_put(kept, &x->w, &row);
    kept_flush(kept, &x->w);
    bbolt_write_bucket(&x->w, slice_str(since ? LATER_BUCKET : "key"));
    for (; r > 0; r = next_row(x, versions, &row))
        row_key_put(&x->w, &x->row, &row);
    return r;
}

static int write_lease(void *ctx, const struct mvcc_lease *l)
{
    struct writing *x = ctx;

    row_lease_put(&x->w, &x->row, &(struct row_lease){l->id, l->ttl_s, l->remaining_s});
    return after_row(x);
}

static int gather_alarms(struct db *db, MDB_txn *view, struct arena *a, struct facts *ret,
                         struct err *e)
{
    struct alarm_set alarms = {0};
    struct slice raw;
    int r = mvcc_view_meta(db, view, "alarms", a, &raw, e);

    if (r == ERR_KEY_NOT_FOUND)
        return 0;
    if (r == 0)
        r = alarm_decode(&alarms, raw);
    if (r < 0)
        return r;
    ret->alarms = arena_alloc(a, sizeof *ret->alarms * ALARMS_MAX);
    if (!ret->alarms)
        return ERR_LIMIT;
    for (size_t i = 0; i < alarms.n; i++)
        ret->alarms[ret->n_alarms++] =
            (struct facts_alarm){alarms.list[i].member_id, (int)alarms.list[i].type};
    return 0;
}

int upstream_gather(struct db *db, MDB_txn *view, struct arena *a, struct facts *ret, struct err *e)
{
    struct mvcc_view_state s;
    int r = mvcc_view_state(db, view, &s, e);

    *ret = (struct facts){0};
    if (r < 0)
        return r;
    ret->consistent_index = s.applied_index;
    ret->term = s.applied_term;
    ret->scheduled_compact = MAX(s.compact_rev, (int64_t)0);
    ret->finished_compact = MAX(s.compact_done, (int64_t)0);
    r = gather_alarms(db, view, a, ret, e);
    if (r < 0)
        return e->msg[0] ? r : err_set(e, r, "read the alarms");
    return users_gather(db, view, a, ret, e);
}

int upstream_write(struct db *db, MDB_txn *view, const struct facts *facts, struct arena *a, int fd,
                   const atomic_bool *gone, uint64_t *ret_bytes, struct err *e)
{
    struct writing x = {.gone = gone, .fd = fd};
    struct mvcc_versions *versions = NULL;

    buf_init(&x.row, ROW_BYTES_MAX);
    buf_init(&x.chunk, 4ull * BBOLT_VALUE_MAX);
    bbolt_writer_init(&x.w, take_pages, &x);
    facts_write_first(&x.w, a, facts);
    int r = mvcc_versions_new(db, view, facts->since > 0, &versions, e);
    if (r == 0)
        r = write_versions(&x, versions, facts->since);
    mvcc_versions_free(versions);
    bbolt_write_bucket(&x.w, SLICE_LIT("lease"));
    if (r == 0)
        r = mvcc_view_leases(db, view, write_lease, &x, e);
    facts_write_last(&x.w, a, facts);
    if (r == 0 && facts->with_v2)
        r = v2_rows_write(db, view, &x.w, e);
    int written = bbolt_writer_finish(&x.w, ret_bytes);
    if (r == 0)
        r = written;
    if (r == 0)
        r = flush_chunk(&x);
    buf_deinit(&x.row);
    buf_deinit(&x.chunk);
    return r;
}
