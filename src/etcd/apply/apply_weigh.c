/* Whether a request takes long, found out before anything is written: what it would read is read
 * with an allowance, and what it would write is taken from the same. Both branches of a transaction
 * count. The outcome only decides which thread applies it, so members need not agree on it.
 * The same pass finds the uncached pages that the request needs, and goes on after a miss. */
#include "etcd/apply/apply_internal.h"

#include "etcd/apply/respond.h"
#include "wire/pb/pb.h"

#define WRITE_STEPS   10 /* of one key, in the steps of mvcc_allow */
#define GET_STEPS     3
#define UNCOVER_STEPS 200 /* A put may have to find the rank of a key under a range tombstone. */

struct scales {
    struct mvcc *mvcc;
    struct owner owner;
    struct arena arena;
    struct mvcc_range_result found; /* by the last range */
    uint64_t puts;                  /* so far: each later range may find them all */
};

/* Here and below: false when the allowance is used up. Other failures are for the apply to tell. */
static bool range_fits(struct scales *w, struct mvcc_range q)
{
    const uint64_t misses = mvcc_misses(w->mvcc)->count;

    if (q.end.n == 0 && q.rev <= 0) {
        mvcc_probe_read(w->mvcc, q.key);
        return mvcc_spend(w->mvcc, GET_STEPS);
    }
    arena_reset(&w->arena);
    return (mvcc_range(w->mvcc, &q, &w->arena, &w->found) != -EWOULDBLOCK ||
            mvcc_misses(w->mvcc)->count != misses) &&
           mvcc_spend(w->mvcc, q.end.n ? w->puts : 0);
}

static void probe_change(struct mvcc *m, struct slice key, bool reads_value, int64_t lease)
{
    if (reads_value)
        mvcc_probe_read(m, key);
    mvcc_probe_write(m, key, lease);
}

/* Takes the last of a key's WRITE_STEPS, after the probe has taken those for an older value. */
static bool removal_fits(struct scales *w, struct slice key)
{
    mvcc_probe_write(w->mvcc, key, 0);
    return mvcc_spend(w->mvcc, 1);
}

/* The count is quick to tell of many keys; the walk tells of large values and of deleted keys. */
static bool delete_range_fits(struct scales *w, struct slice key, struct slice end, bool prev_kv)
{
    if (end.n == 0) {
        probe_change(w->mvcc, key, prev_kv, 0);
        return mvcc_spend(w->mvcc, WRITE_STEPS);
    }
    if (!range_fits(w, (struct mvcc_range){key, end, .count_only = true}) ||
        !mvcc_spend(w->mvcc, (uint64_t)w->found.count * (WRITE_STEPS - 1)) ||
        !range_fits(w, (struct mvcc_range){key, end, .keys_only = !prev_kv}))
        return false;
    if (key.n) /* Every delete of a range counts its keys as a range tombstone does. */
        mvcc_probe_tombstone(w->mvcc, key, end);
    for (size_t i = 0; i < w->found.n; i++)
        if (!removal_fits(w, w->found.kvs[i].key))
            return false;
    return true;
}

static bool delete_fits(struct scales *w, const Etcdserverpb__DeleteRangeRequest *r)
{
    const struct slice key = pb_slice(r->key), end = pb_slice(r->range_end);
    cleanup_buf struct buf from = {.max = SIZE_MAX}, to = {.max = SIZE_MAX};

    return delete_range_fits(w, key, end, r->prev_kv) &&
           (!owner_records_of_delete(&w->owner, key, end, &from, &to) ||
            delete_range_fits(w, buf_slice(&from), buf_slice(&to), false));
}

/* Returns false if the put would first have to expand a range tombstone. */
static bool probe_put(struct scales *w, const Etcdserverpb__PutRequest *r)
{
    const struct slice key = pb_slice(r->key);
    cleanup_buf struct buf record = {.max = SIZE_MAX};

    probe_change(w->mvcc, key, r->prev_kv || r->ignore_value || r->ignore_lease, r->lease);
    /* With ignore_lease, the key is assumed to have a lease. */
    if (owner_record_of_put(&w->owner, key, r->lease ?: r->ignore_lease, &record)) {
        mvcc_probe_write(w->mvcc, buf_slice(&record), r->lease);
        if (mvcc_put_expands(w->mvcc, buf_slice(&record)))
            return false;
    }
    return !mvcc_put_expands(w->mvcc, key);
}

static bool put_fits(struct scales *w, const Etcdserverpb__PutRequest *r)
{
    const struct slice key = pb_slice(r->key);

    w->puts++;
    return probe_put(w, r) &&
           mvcc_spend(w->mvcc,
                      mvcc_events_are_due(w->mvcc, key, SLICE_EMPTY) ? UNCOVER_STEPS : WRITE_STEPS);
}

static bool txn_fits(struct scales *w, const Etcdserverpb__TxnRequest *r);

static bool op_fits(struct scales *w, const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return range_fits(w, respond_query(op->request_range));
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return delete_fits(w, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return mvcc_spend(w->mvcc, 1) && txn_fits(w, op->request_txn);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return put_fits(w, op->request_put);
    default:
        return mvcc_spend(w->mvcc, WRITE_STEPS);
    }
}

static bool txn_fits(struct scales *w, const Etcdserverpb__TxnRequest *r)
{
    bool fits = true;

    for (size_t i = 0; fits && i < r->n_compare; i++) {
        struct mvcc_range q = {.key = pb_slice(r->compare[i]->key),
                               .end = pb_slice(r->compare[i]->range_end)};
        fits = range_fits(w, q);
    }
    for (size_t i = 0; fits && i < r->n_success; i++)
        fits = op_fits(w, r->success[i]);
    for (size_t i = 0; fits && i < r->n_failure; i++)
        fits = op_fits(w, r->failure[i]);
    return fits;
}

static bool revoke_fits(struct scales *w, int64_t id)
{
    struct slice *keys;
    size_t n = 0;

    mvcc_probe_lease(w->mvcc, id);
    if (mvcc_lease_keys(w->mvcc, id, &w->arena, &keys, &n) == -EWOULDBLOCK ||
        !mvcc_spend(w->mvcc, n * (WRITE_STEPS - 1)))
        return false;
    for (size_t i = 0; i < n; i++)
        if (!removal_fits(w, keys[i]))
            return false;
    return true;
}

static bool request_fits(struct scales *w, const Steadpb__RaftRequest *req)
{
    switch (req->request_case) {
    case STEADPB__RAFT_REQUEST__REQUEST_PUT:
        return probe_put(w, req->put);
    case STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE:
        return delete_fits(w, req->delete_range);
    case STEADPB__RAFT_REQUEST__REQUEST_TXN:
        return txn_fits(w, req->txn);
    case STEADPB__RAFT_REQUEST__REQUEST_LEASE_REVOKE:
        return revoke_fits(w, req->lease_revoke->id);
    case STEADPB__RAFT_REQUEST__REQUEST_LEASE_GRANT:
        mvcc_probe_lease(w->mvcc, req->lease_grant->id);
        return true;
    case STEADPB__RAFT_REQUEST__REQUEST_LEASE_CHECKPOINT:
        for (size_t i = 0; i < req->lease_checkpoint->n_checkpoints; i++)
            mvcc_probe_lease(w->mvcc, req->lease_checkpoint->checkpoints[i]->id);
        return true;
    default:
        return true;
    }
}

bool apply_takes_long(struct mvcc *m, const struct auth *a, const Steadpb__RaftRequest *req,
                      uint64_t keys)
{
    struct scales w = {.mvcc = m, .owner = apply_owner(a, req)};

    arena_init(&w.arena, SIZE_MAX); /* the allowance bounds it */
    mvcc_allow(m, keys * WRITE_STEPS);
    const bool fits = request_fits(&w, req);
    mvcc_allow_all(m, false);
    arena_deinit(&w.arena);
    return !fits;
}

bool apply_may_tombstone(struct mvcc *m, const Steadpb__RaftRequest *req, uint64_t keys)
{
    if (req->request_case == STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE) {
        const Etcdserverpb__DeleteRangeRequest *r = req->delete_range;
        if (r->prev_kv || !mvcc_may_tombstone(m, pb_slice(r->key), pb_slice(r->range_end)))
            return false;
        mvcc_probe_tombstone(m, pb_slice(r->key), pb_slice(r->range_end));
        return true;
    }
    /* The expansion walks the whole index. With fewer keys, another thread is done sooner. */
    keys = MIN(MAX(keys, mvcc_key_count(m) / 64), 4 * keys);
    return req->request_case == STEADPB__RAFT_REQUEST__REQUEST_LEASE_REVOKE && !mvcc_expanding(m) &&
           mvcc_lease_has(m, req->lease_revoke->id, keys);
}
