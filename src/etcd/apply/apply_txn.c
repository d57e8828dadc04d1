#include "etcd/apply/apply_internal.h"

#include "etcd/apply/respond.h"
#include "etcd/apply/txn.h"
#include "wire/pb/pb.h"

/*
 * A transaction applies in three passes, as upstream: choose the branch of every level (all
 * compares see the state before), check what the chosen operations need, then run them. So a
 * refused transaction writes nothing.
 */

/* The branches taken, outermost first, then each nested transaction of the taken branch in order.
 */
struct path {
    bool *taken;
    size_t n, cap;
};

static int path_push(struct apply_ctx *x, struct path *p, bool taken)
{
    if (p->n == p->cap) {
        size_t cap = p->cap ? p->cap * 2 : 16;
        bool *more = arena_alloc(x->arena, cap);
        if (!more)
            return ERR_LIMIT;
        if (p->n)
            memcpy(more, p->taken, p->n);
        p->taken = more;
        p->cap = cap;
    }
    p->taken[p->n++] = taken;
    return 0;
}

static int cmp_i64(int64_t a, int64_t b)
{
    return a < b ? -1 : a > b;
}

/* The order of the pair's field to the compare's operand. A union member that does not fit the
 * target counts as zero. */
static int compare_kv(const Etcdserverpb__Compare *c, const struct mvcc_kv *kv)
{
    switch (c->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE:
        return slice_cmp(kv->value,
                         c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE
                             ? pb_slice(c->value)
                             : SLICE_EMPTY);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        return cmp_i64(kv->create_rev,
                       c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION
                           ? c->create_revision
                           : 0);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD:
        return cmp_i64(kv->mod_rev,
                       c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION
                           ? c->mod_revision
                           : 0);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        return cmp_i64(
            kv->version,
            c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION ? c->version : 0);
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        return cmp_i64(kv->lease, c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE
                                      ? c->lease
                                      : 0);
    default:
        return 0; /* an unknown target compares equal, as upstream */
    }
}

static bool holds(const Etcdserverpb__Compare *c, const struct mvcc_kv *kv)
{
    int order = compare_kv(c, kv);

    switch (c->result) {
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL:
        return order == 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL:
        return order != 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER:
        return order > 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS:
        return order < 0;
    default:
        return true;
    }
}

/* A missing key compares as an all-zero pair, but has no value to compare. */
static bool holds_missing(const Etcdserverpb__Compare *c)
{
    static const struct mvcc_kv none;

    return c->target != ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE && holds(c, &none);
}

struct range_compare {
    const Etcdserverpb__Compare *c;
    bool holds;
};

static int compare_next(void *ctx, const struct mvcc_kv *kv)
{
    struct range_compare *r = ctx;

    r->holds = holds(r->c, kv);
    return !r->holds;
}

static int eval_range(struct apply_ctx *x, const Etcdserverpb__Compare *c, bool *ret)
{
    struct range_compare r = {c, holds_missing(c)};
    const int e =
        mvcc_each(x->mvcc, pb_slice(c->key), pb_slice(c->range_end),
                  c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE, compare_next, &r);

    *ret = r.holds;
    return e;
}

static int eval_compare(struct apply_ctx *x, const Etcdserverpb__Compare *c, bool *ret)
{
    struct mvcc_kv kv;

    if (c->range_end.len != 0)
        return eval_range(x, c, ret);
    int e = mvcc_get(x->mvcc, pb_slice(c->key), 0, &kv);
    if (e < 0 && e != ERR_KEY_NOT_FOUND)
        return e;
    *ret = e == 0 ? holds(c, &kv) : holds_missing(c);
    return 0;
}

struct branch {
    Etcdserverpb__RequestOp **ops;
    size_t n;
};

static struct branch branch_of(const Etcdserverpb__TxnRequest *r, bool taken)
{
    return taken ? (struct branch){r->success, r->n_success}
                 : (struct branch){r->failure, r->n_failure};
}

static int choose_path(struct apply_ctx *x, const Etcdserverpb__TxnRequest *r, struct path *p)
{
    bool ok = true;
    int e = 0;

    for (size_t i = 0; i < r->n_compare && ok && e == 0; i++)
        e = eval_compare(x, r->compare[i], &ok);
    if (e == 0)
        e = path_push(x, p, ok);
    struct branch b = branch_of(r, ok);
    for (size_t i = 0; i < b.n && e == 0; i++)
        if (b.ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            e = choose_path(x, b.ops[i]->request_txn, p);
    return e;
}

static int check_range_revision(struct apply_ctx *x, const Etcdserverpb__RangeRequest *r)
{
    if (r->revision > mvcc_revision(x->mvcc))
        return ERR_FUTURE_REV;
    /* Also for negative ones, which stand for now outside of transactions: upstream's order of
     * looking. */
    if (r->revision != 0 && r->revision < mvcc_compact_revision(x->mvcc))
        return ERR_COMPACTED;
    return 0;
}

/* A walk over the taken operations, in the order they will run. There are two, as upstream: a put
 * that lacks something is the answer even when a range before it is wrong too. */
struct needs {
    struct apply_ctx *x;
    const bool *path;
    int (*check)(struct needs *n, const Etcdserverpb__RequestOp *op);
    const ProtobufCBinaryData *deleted_from; /* this key and all behind it are gone; NULL: none */
};

/* Other deletes need no look: check_txn lets no put follow one that takes its key. */
static void note_delete(struct needs *n, const Etcdserverpb__DeleteRangeRequest *d)
{
    if (delete_has_no_end(d) &&
        (!n->deleted_from || slice_cmp(pb_slice(d->key), pb_slice(*n->deleted_from)) < 0))
        n->deleted_from = &d->key;
}

/* A put that keeps the value or lease of its key needs the key also after the deletes before it.
 * (Upstream finds out halfway through and stops for good.) */
static int check_put_needs(struct needs *n, const Etcdserverpb__PutRequest *r)
{
    int e = apply_check_key(n->x, r);

    if (e == 0 && (r->ignore_value || r->ignore_lease) && n->deleted_from &&
        slice_cmp(pb_slice(r->key), pb_slice(*n->deleted_from)) >= 0)
        e = ERR_KEY_NOT_FOUND;
    return e < 0 ? e : apply_check_lease(n->x, r);
}

static int check_write(struct needs *n, const Etcdserverpb__RequestOp *op)
{
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
        return check_put_needs(n, op->request_put);
    if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
        return 0;
    note_delete(n, op->request_delete_range);
    return apply_check_delete(n->x, op->request_delete_range);
}

static int check_read(struct needs *n, const Etcdserverpb__RequestOp *op)
{
    return op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE
               ? check_range_revision(n->x, op->request_range)
               : 0;
}

static int walk_taken(struct needs *n, const Etcdserverpb__TxnRequest *r)
{
    struct branch b = branch_of(r, *n->path++);
    int e = 0;

    for (size_t i = 0; i < b.n && e == 0; i++) {
        const Etcdserverpb__RequestOp *op = b.ops[i];
        e = op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN
                ? walk_taken(n, op->request_txn)
                : n->check(n, op);
    }
    return e;
}

static int check_needs(struct apply_ctx *x, const Etcdserverpb__TxnRequest *r, const bool *path)
{
    struct needs writes = {.x = x, .path = path, .check = check_write};
    struct needs reads = {.x = x, .path = path, .check = check_read};
    int e = walk_taken(&writes, r);

    return e < 0 ? e : walk_taken(&reads, r);
}

struct txn_run {
    struct apply_ctx *x;
    const bool *path;
    int64_t base_rev; /* before the transaction */
    bool wrote;
};

static int run(struct txn_run *t, const Etcdserverpb__TxnRequest *r,
               Etcdserverpb__TxnResponse *out);

/* What is committed must be written whatever stands in its way, so pairs for the answer have a
 * bound of their own. Past it nothing is gathered: the asker hears so, as upstream's does when the
 * answer is sent. */
static int find_range(struct txn_run *t, const Etcdserverpb__RangeRequest *r,
                      Etcdserverpb__RangeResponse **ret)
{
    struct apply_ctx *x = t->x;
    struct arena *a = x->arena;
    size_t max = a->max, used = a->used;

    if (x->answer_max)
        a->max = MIN(max, used + x->answer_max - x->answer_used);
    int e = respond_range(x->mvcc, r, a, ret);
    a->max = max;
    x->answer_used += a->used - used;
    if (e != ERR_LIMIT || !x->answer_max)
        return e;
    x->answer_used = x->answer_max;
    x->answer_too_large = true;
    *ret = apply_response(a, &etcdserverpb__range_response__descriptor, 0);
    return *ret ? 0 : ERR_LIMIT;
}

static int run_range(struct txn_run *t, const Etcdserverpb__RangeRequest *r,
                     Etcdserverpb__ResponseOp *out)
{
    Etcdserverpb__RangeResponse *resp;
    int e = find_range(t, r, &resp);

    if (e < 0)
        return e;
    resp->header = respond_header(t->x->arena, t->base_rev + t->wrote);
    out->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
    out->response_range = resp;
    return resp->header ? 0 : ERR_LIMIT;
}

static int run_put(struct txn_run *t, const Etcdserverpb__PutRequest *r,
                   Etcdserverpb__ResponseOp *out)
{
    t->wrote = true;
    out->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
    return apply_put(t->x, r, t->base_rev + 1, &out->response_put);
}

static int run_delete(struct txn_run *t, const Etcdserverpb__DeleteRangeRequest *r,
                      Etcdserverpb__ResponseOp *out)
{
    int e = apply_delete_range(t->x, r, 0, &out->response_delete_range);

    if (e < 0)
        return e;
    t->wrote |= out->response_delete_range->deleted > 0;
    out->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
    out->response_delete_range->header->revision = t->base_rev + t->wrote;
    return 0;
}

static int run_nested(struct txn_run *t, const Etcdserverpb__TxnRequest *r,
                      Etcdserverpb__ResponseOp *out)
{
    Etcdserverpb__TxnResponse *resp =
        apply_response(t->x->arena, &etcdserverpb__txn_response__descriptor, 0);

    if (!resp)
        return ERR_LIMIT;
    out->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
    out->response_txn = resp;
    return run(t, r, resp);
}

static int run_op(struct txn_run *t, const Etcdserverpb__RequestOp *op,
                  Etcdserverpb__ResponseOp *out)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return t->x->unanswered ? 0 : run_range(t, op->request_range, out);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return run_put(t, op->request_put, out);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return run_delete(t, op->request_delete_range, out);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return run_nested(t, op->request_txn, out);
    default:
        return ERR_KEY_NOT_FOUND; /* refused before it was proposed */
    }
}

static int run(struct txn_run *t, const Etcdserverpb__TxnRequest *r, Etcdserverpb__TxnResponse *out)
{
    out->succeeded = *t->path++;
    struct branch b = branch_of(r, out->succeeded);
    Etcdserverpb__ResponseOp *ops = arena_alloc(t->x->arena, b.n * sizeof *ops);
    out->responses = arena_alloc(t->x->arena, b.n * sizeof *out->responses);
    if (!ops || !out->responses)
        return ERR_LIMIT;
    out->n_responses = b.n;
    for (size_t i = 0; i < b.n; i++) {
        etcdserverpb__response_op__init(&ops[i]);
        out->responses[i] = &ops[i];
        int e = run_op(t, b.ops[i], &ops[i]);
        if (e < 0)
            return e;
    }
    return 0;
}

static int prepare(struct apply_ctx *x, const Etcdserverpb__TxnRequest *r, struct txn_run *t,
                   Etcdserverpb__TxnResponse **ret)
{
    struct path p = {0};
    int e = choose_path(x, r, &p);

    if (e == 0)
        e = check_needs(x, r, p.taken);
    if (e < 0)
        return e;
    *t = (struct txn_run){.x = x, .path = p.taken, .base_rev = mvcc_revision(x->mvcc)};
    *ret = apply_response(x->arena, &etcdserverpb__txn_response__descriptor, t->base_rev);
    return *ret ? 0 : ERR_LIMIT;
}

int apply_txn(struct apply_ctx *x, const Etcdserverpb__TxnRequest *r, ProtobufCMessage **ret)
{
    Etcdserverpb__TxnResponse *out;
    struct txn_run t;
    int e = prepare(x, r, &t, &out);

    if (e < 0)
        return e;
    apply_write_begin(x);
    e = run(&t, r, out);
    apply_write_end(x);
    out->header->revision = mvcc_revision(x->mvcc);
    *ret = &out->base;
    return e;
}

int apply_read_txn(struct apply_ctx *x, const Etcdserverpb__TxnRequest *r, ProtobufCMessage **ret)
{
    Etcdserverpb__TxnResponse *out;
    struct txn_run t;
    int e = prepare(x, r, &t, &out);

    if (e == 0)
        e = run(&t, r, out);
    if (e == 0)
        *ret = &out->base;
    return e;
}
