#include "etcd/apply/txn.h"

#include "base/util.h"
#include "etcd/apply/txn_keys.h"
#include "wire/pb/pb.h"

#define PUT_OVERHEAD 256 /* upstream's estimate of a record beside key and value, bytes */

int check_range(const Etcdserverpb__RangeRequest *r)
{
    if (r->key.len == 0)
        return ERR_EMPTY_KEY;
    if (r->sort_order < 0 || r->sort_order > ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        r->sort_target < 0 || r->sort_target > ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE)
        return ERR_INVALID_SORT;
    return 0;
}

int check_put(const Etcdserverpb__PutRequest *r)
{
    if (r->key.len == 0)
        return ERR_EMPTY_KEY;
    if (r->ignore_value && r->value.len != 0)
        return ERR_VALUE_PROVIDED;
    if (r->ignore_lease && r->lease != 0)
        return ERR_LEASE_PROVIDED;
    return 0;
}

int check_delete_range(const Etcdserverpb__DeleteRangeRequest *r)
{
    return r->key.len == 0 ? ERR_EMPTY_KEY : 0;
}

static int check_shape(const Etcdserverpb__TxnRequest *r, size_t max_ops, unsigned depth);

static int check_op(const Etcdserverpb__RequestOp *op, size_t max_ops, unsigned depth)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return check_range(op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return check_put(op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return check_delete_range(op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return check_shape(op->request_txn, max_ops, depth + 1);
    default:
        return ERR_KEY_NOT_FOUND; /* upstream's answer to an operation without a request */
    }
}

static int check_ops(Etcdserverpb__RequestOp *const *ops, size_t n, size_t max_ops, unsigned depth)
{
    for (size_t i = 0; i < n; i++) {
        int r = check_op(ops[i], max_ops, depth);
        if (r < 0)
            return r;
    }
    return 0;
}

static int check_shape(const Etcdserverpb__TxnRequest *r, size_t max_ops, unsigned depth)
{
    size_t ops = MAX(r->n_success, r->n_failure);

    ops = MAX(ops, r->n_compare);
    if (ops > max_ops || depth > TXN_DEPTH_MAX)
        return ERR_TOO_MANY_OPS;
    for (size_t i = 0; i < r->n_compare; i++)
        if (r->compare[i]->key.len == 0)
            return ERR_EMPTY_KEY;
    int e = check_ops(r->success, r->n_success, max_ops - ops, depth);
    return e < 0 ? e : check_ops(r->failure, r->n_failure, max_ops - ops, depth);
}

int check_txn(const Etcdserverpb__TxnRequest *r, size_t max_ops)
{
    int e = check_shape(r, max_ops, 0);
    uint64_t steps = 0;

    if (e == 0)
        e = check_keys_once(r->success, r->n_success, &steps);
    if (e == 0)
        e = check_keys_once(r->failure, r->n_failure, &steps);
    return e;
}

static bool all_ranges(Etcdserverpb__RequestOp *const *ops, size_t n, bool serializable)
{
    for (size_t i = 0; i < n; i++) {
        if (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            return false;
        if (serializable && !ops[i]->request_range->serializable)
            return false;
    }
    return true;
}

bool txn_is_read_only(const Etcdserverpb__TxnRequest *r)
{
    return all_ranges(r->success, r->n_success, false) &&
           all_ranges(r->failure, r->n_failure, false);
}

bool txn_is_serializable(const Etcdserverpb__TxnRequest *r)
{
    return all_ranges(r->success, r->n_success, true) && all_ranges(r->failure, r->n_failure, true);
}

bool delete_has_no_end(const Etcdserverpb__DeleteRangeRequest *d)
{
    return d->range_end.len == 1 && d->range_end.data[0] == 0;
}

bool range_is_backward(ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    struct slice end = pb_slice(range_end);

    return end.n && !slice_eq(end, SLICE_LIT("\0")) && slice_cmp(end, pb_slice(key)) < 0;
}

static bool op_has_backward_range(const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return range_is_backward(op->request_range->key, op->request_range->range_end);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return range_is_backward(op->request_delete_range->key,
                                 op->request_delete_range->range_end);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return txn_has_backward_range(op->request_txn);
    default:
        return false;
    }
}

bool txn_has_backward_range(const Etcdserverpb__TxnRequest *r)
{
    for (size_t i = 0; i < r->n_compare; i++)
        if (range_is_backward(r->compare[i]->key, r->compare[i]->range_end))
            return true;
    for (size_t i = 0; i < r->n_success + r->n_failure; i++)
        if (op_has_backward_range(txn_op(r, i)))
            return true;
    return false;
}

int txn_check_revisions(const Etcdserverpb__TxnRequest *r, int64_t compacted, int64_t newest)
{
    for (size_t i = 0; i < r->n_success + r->n_failure; i++) {
        const Etcdserverpb__RequestOp *op = txn_op(r, i);
        if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            continue;
        if (op->request_range->revision > newest)
            return ERR_FUTURE_REV;
        if (op->request_range->revision && op->request_range->revision < compacted)
            return ERR_COMPACTED;
    }
    return 0;
}

uint64_t put_cost(const Etcdserverpb__PutRequest *r)
{
    return PUT_OVERHEAD + r->key.len + r->value.len;
}

static uint64_t branch_cost(Etcdserverpb__RequestOp *const *ops, size_t n)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < n; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            sum += put_cost(ops[i]->request_put);
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            sum += txn_cost(ops[i]->request_txn);
    }
    return sum;
}

uint64_t txn_cost(const Etcdserverpb__TxnRequest *r)
{
    uint64_t then = branch_cost(r->success, r->n_success);
    uint64_t els = branch_cost(r->failure, r->n_failure);

    return MAX(then, els);
}

static bool fails_behind(const Etcdserverpb__TxnRequest *r, struct slice *io_from);

/* Empty stands for no key at all. */
static struct slice lower_key(struct slice a, struct slice b)
{
    return !a.n || (b.n && slice_cmp(b, a) < 0) ? b : a;
}

/* io_from: all keys from here on may have been deleted. */
static bool ops_fail_behind(Etcdserverpb__RequestOp *const *ops, size_t n, struct slice *io_from)
{
    bool fails = false;

    for (size_t i = 0; i < n && !fails; i++) {
        const Etcdserverpb__RequestOp *op = ops[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            fails = fails_behind(op->request_txn, io_from);
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            fails = (op->request_put->ignore_value || op->request_put->ignore_lease) &&
                    io_from->n && slice_cmp(pb_slice(op->request_put->key), *io_from) >= 0;
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE &&
                 delete_has_no_end(op->request_delete_range))
            *io_from = lower_key(*io_from, pb_slice(op->request_delete_range->key));
    }
    return fails;
}

static bool fails_behind(const Etcdserverpb__TxnRequest *r, struct slice *io_from)
{
    struct slice other = *io_from;
    bool fails = ops_fail_behind(r->success, r->n_success, io_from) ||
                 ops_fail_behind(r->failure, r->n_failure, &other);

    *io_from = lower_key(*io_from, other);
    return fails;
}

bool txn_may_fail_midway(const Etcdserverpb__TxnRequest *r)
{
    return fails_behind(r, &(struct slice){0});
}
