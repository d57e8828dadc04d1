#include "etcd/snapshot/upstream_write.h"

#include <unistd.h>

#include "base/file.h"
#include "etcd/apply/alarm.h"
#include "etcd/bbolt/kept.h"
#include "etcd/snapshot/users.h"
#include "etcd/snapshot/v2_rows.h"
#include "etcd/store/rows.h"

#define CHUNK_BYTES   (1u << 20)
#define ROW_BYTES_MAX (1u << 30) /* far above the largest request */

/* The parts of the file, in the order in which they are written. */
enum part {
    PART_FACTS,
    PART_KEPT,
    PART_VERSIONS,
    PART_LEASES,
    PART_V2,
    PART_END,
    PART_HEAD,
    PART_DONE
};

struct upstream_writer {
    struct db *db;
    MDB_txn *view;
    const struct facts *facts;
    struct arena *arena;
    const atomic_bool *gone;
    struct err *e;

    enum part part;
    struct mvcc_versions *versions;
    struct kept_writer kept;
    struct table_reader v2_reader;
    struct rows_iter v2;

    struct bbolt_writer w;
    struct buf row;
    struct buf chunk; /* the pages that begin at offset */
    uint64_t offset;
    uint8_t head[UPSTREAM_HEAD_BYTES];
};

static int take_pages(void *ctx, uint64_t offset, struct slice bytes)
{
    struct upstream_writer *x = ctx;

    if (offset == 0) {
        assert(bytes.n == sizeof x->head);
        memcpy(x->head, bytes.p, sizeof x->head);
        return 0;
    }
    assert(offset == x->offset + x->chunk.n);
    return buf_append_slice(&x->chunk, bytes);
}

/* --- the parts; each step writes a little and returns 0 or a failure --- */

static int after_row(const struct upstream_writer *x)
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

static int next_row(const struct upstream_writer *x, struct row_key *ret)
{
    struct mvcc_version v;
    int r = mvcc_versions_next(x->versions, &v);

    if (r > 0)
        *ret = upstream_row(&v);
    return r;
}

/* found is the result of next_row. */
static int put_version(struct upstream_writer *x, int found, const struct row_key *row)
{
    if (found > 0)
        row_key_put(&x->w, &x->row, row);
    x->part = found > 0 ? PART_VERSIONS : PART_LEASES;
    return MIN(found, 0);
}

static int step_facts(struct upstream_writer *x)
{
    facts_write_first(&x->w, x->arena, x->facts);
    if (x->facts->since)
        bbolt_write_bucket(&x->w, SLICE_LIT(KEPT_BUCKET));
    x->part = PART_KEPT;
    return 0;
}

/* An increment only names the versions up to its base. A whole file has none of these. */
static int step_kept(struct upstream_writer *x)
{
    struct row_key row = {0};
    int r = next_row(x, &row);

    if (r > 0 && row.main <= x->facts->since) {
        kept_put(&x->kept, &x->w, &row);
        return 0;
    }
    kept_flush(&x->kept, &x->w);
    bbolt_write_bucket(&x->w, slice_str(x->facts->since ? LATER_BUCKET : "key"));
    return put_version(x, r, &row);
}

static int step_versions(struct upstream_writer *x)
{
    struct row_key row = {0};
    int r = next_row(x, &row);

    return put_version(x, r, &row);
}

static int write_lease(void *ctx, const struct mvcc_lease *l)
{
    struct upstream_writer *x = ctx;

    row_lease_put(&x->w, &x->row, &(struct row_lease){l->id, l->ttl_s, l->remaining_s});
    return after_row(x);
}

/* All leases are one step, because a member holds far more for each of them in memory anyway. */
static int step_leases(struct upstream_writer *x)
{
    bbolt_write_bucket(&x->w, SLICE_LIT("lease"));
    int r = mvcc_view_leases(x->db, x->view, write_lease, x, x->e);
    facts_write_last(&x->w, x->arena, x->facts);
    if (r == 0 && x->facts->with_v2)
        r = rows_seek(&x->v2, SLICE_EMPTY);
    if (r > 0)
        bbolt_write_bucket(&x->w, SLICE_LIT(V2_ROWS_BUCKET));
    x->part = r > 0 ? PART_V2 : PART_END;
    return MIN(r, 0);
}

static int step_v2(struct upstream_writer *x)
{
    bbolt_write_pair(&x->w, x->v2.key, x->v2.payload);
    int r = rows_next(&x->v2);
    x->part = r > 0 ? PART_V2 : PART_END;
    return MIN(r, 0);
}

static int step_end(struct upstream_writer *x)
{
    uint64_t bytes;

    x->part = PART_HEAD;
    return bbolt_writer_finish(&x->w, &bytes);
}

static int (*const steps[])(struct upstream_writer *) = {
    [PART_FACTS] = step_facts,   [PART_KEPT] = step_kept, [PART_VERSIONS] = step_versions,
    [PART_LEASES] = step_leases, [PART_V2] = step_v2,     [PART_END] = step_end};

/* --- the facts --- */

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

/* --- the file --- */

int upstream_writer_new(struct db *db, MDB_txn *view, const struct facts *facts, struct arena *a,
                        const atomic_bool *gone, struct upstream_writer **ret, struct err *e)
{
    struct mvcc_versions *versions;
    bool settled = facts->finished_compact == facts->scheduled_compact;
    int r = mvcc_versions_new(db, view, settled, &versions, e);

    if (r < 0)
        return r;
    struct upstream_writer *x = xmalloc(sizeof *x);
    *x = (struct upstream_writer){.db = db,
                                  .view = view,
                                  .facts = facts,
                                  .arena = a,
                                  .gone = gone,
                                  .e = e,
                                  .versions = versions,
                                  .v2_reader = rows_view_reader(db, view, e),
                                  .v2 = {.r = &x->v2_reader},
                                  .offset = UPSTREAM_HEAD_BYTES};
    buf_init(&x->row, ROW_BYTES_MAX);
    buf_init(&x->chunk, 4ull * BBOLT_VALUE_MAX);
    bbolt_writer_init(&x->w, take_pages, x);
    *ret = x;
    return 0;
}

void upstream_writer_free(struct upstream_writer *x)
{
    if (!x)
        return;
    if (x->part <= PART_END) {
        bbolt_writer_fail(&x->w, ERR_STOPPED);
        (void)step_end(x);
    }
    rows_iter_deinit(&x->v2);
    mvcc_versions_free(x->versions);
    buf_deinit(&x->row);
    buf_deinit(&x->chunk);
    free(x);
}

int upstream_writer_next(struct upstream_writer *x, struct upstream_chunk *ret)
{
    int r = 0;

    if (x->part == PART_DONE)
        return 0;
    if (x->part == PART_HEAD) {
        x->part = PART_DONE;
        *ret = (struct upstream_chunk){0, slice_of(x->head, sizeof x->head)};
        return 1;
    }
    x->offset += x->chunk.n;
    buf_clear(&x->chunk);
    while (r == 0 && x->part <= PART_END && x->chunk.n < CHUNK_BYTES && (r = after_row(x)) == 0)
        r = steps[x->part](x);
    *ret = (struct upstream_chunk){x->offset, buf_slice(&x->chunk)};
    return r < 0 ? r : 1;
}

int upstream_chunk_write(const struct upstream_chunk *chunk, int fd)
{
    if (lseek(fd, (off_t)chunk->offset, SEEK_SET) < 0)
        return -errno;
    return file_write_fd(fd, chunk->bytes);
}

int upstream_write(struct db *db, MDB_txn *view, const struct facts *facts, struct arena *a, int fd,
                   const atomic_bool *gone, uint64_t *ret_bytes, struct err *e)
{
    struct upstream_writer *x = NULL;
    struct upstream_chunk chunk;
    int r = upstream_writer_new(db, view, facts, a, gone, &x, e);

    *ret_bytes = 0;
    while (r == 0 && (r = upstream_writer_next(x, &chunk)) > 0) {
        *ret_bytes += chunk.bytes.n;
        r = upstream_chunk_write(&chunk, fd);
        /* If the kernel flushed the whole file in one go, the log's syncs would wait behind it. */
        if (r == 0 && chunk.bytes.n >= CHUNK_BYTES)
            r = file_write_back(fd);
    }
    upstream_writer_free(x);
    return r < 0 ? r : lseek(fd, 0, SEEK_SET) < 0 ? -errno : 0;
}
