#include "etcd/apply/rights.h"

#include "base/map.h"
#include "wire/etcd_owners.h"
#include "wire/etcd_range.h"
#include "wire/pb/pb.h"

#define FEW_KEYS                                                                                   \
    8 /* of a lease: they are read in a few microseconds, and take no prefix's place               \
       */

static int may(const struct rights *x, enum auth_right right, ProtobufCBinaryData key,
               ProtobufCBinaryData range_end)
{
    return auth_may(x->auth, &x->who, right, pb_slice(key), pb_slice(range_end));
}

static bool has_prefix(const struct rights *x, int64_t id, enum auth_right right)
{
    struct lease_prefix first;
    uint8_t end[sizeof first.bytes];

    if (!lease_prefixes_get(auth_lease_prefixes(x->auth), id, &first))
        return false;
    const struct slice prefix = slice_of(first.bytes, first.n);
    const struct slice from = prefix.n ? prefix : SLICE_LIT("\0"),
                       to = etcd_prefix_end(prefix, end);
    return auth_may(x->auth, &x->who, right, from, to) == 0 &&
           !owner_is_confined(&x->owner, from, to);
}

/* An owner's record shares the lease of its key, and needs no right of its own. */
static int may_attached(const struct rights *x, enum auth_right right, struct slice key)
{
    if (slice_starts(key, SLICE_LIT(OWNERS_PREFIX)))
        return 0;
    return auth_may(x->auth, &x->who, right, key, SLICE_EMPTY)
               ?: owner_may_change(&x->owner, x->mvcc, key, SLICE_EMPTY);
}

/* As rights_lease; 1 in the place of 0 if keys were read. */
static int walk_lease(const struct rights *x, int64_t id, enum auth_right right)
{
    struct slice *keys;
    struct arena a;
    size_t n = 0;

    if (id == 0 || auth_may_manage(x->auth, &x->who) == 0 || has_prefix(x, id, right))
        return 0;
    arena_init(&a, SIZE_MAX); /* a bound would be a verdict that other members do not share */
    int r = mvcc_lease_keys(x->mvcc, id, &a, &keys, &n);
    if (r == 0 && n > FEW_KEYS && x->learns)
        lease_prefixes_learn(auth_lease_prefixes(x->auth), id, keys, n);
    for (size_t i = 0; i < n && r == 0; i++)
        r = may_attached(x, right, keys[i]);
    arena_deinit(&a);
    return r < 0 ? r : n > 0;
}

int rights_lease(const struct rights *x, int64_t id, enum auth_right right)
{
    return MIN(walk_lease(x, id, right), 0);
}

int rights_range(const struct rights *x, const Etcdserverpb__RangeRequest *q)
{
    return may(x, AUTH_READ, q->key, q->range_end);
}

static int may_put_key(const struct rights *x, const Etcdserverpb__PutRequest *q)
{
    int r = may(x, AUTH_WRITE, q->key, (ProtobufCBinaryData){0});

    return r == 0 && q->prev_kv ? may(x, AUTH_READ, q->key, (ProtobufCBinaryData){0}) : r;
}

/* Who attaches a key that the lease's owner may not write would keep him from revoking it, and the
 * other way round. */
int rights_put(const struct rights *x, const Etcdserverpb__PutRequest *q)
{
    int r = may_put_key(x, q);

    return r < 0 ? r : rights_lease(x, q->lease, AUTH_WRITE);
}

int rights_delete(const struct rights *x, const Etcdserverpb__DeleteRangeRequest *q)
{
    int r = may(x, AUTH_WRITE, q->key, q->range_end);

    return r == 0 && q->prev_kv ? may(x, AUTH_READ, q->key, q->range_end) : r;
}

/* --- transactions. walked: the leases whose keys were read; many puts may name the same --- */

static int may_txn(const struct rights *x, const Etcdserverpb__TxnRequest *q, struct map *walked);

static int may_put(const struct rights *x, Etcdserverpb__PutRequest *q, struct map *walked)
{
    struct slice id = slice_of(&q->lease, sizeof q->lease);
    int r = may_put_key(x, q);

    if (r == 0 && !map_get(walked, id))
        r = walk_lease(x, q->lease, AUTH_WRITE);
    if (r > 0)
        map_put(walked, id, q);
    return MIN(r, 0);
}

static int may_op(const struct rights *x, const Etcdserverpb__RequestOp *op, struct map *walked)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return rights_range(x, op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return may_put(x, op->request_put, walked);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return rights_delete(x, op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return may_txn(x, op->request_txn, walked);
    default:
        return 0; /* does nothing, and is refused for that */
    }
}

static int may_txn(const struct rights *x, const Etcdserverpb__TxnRequest *q, struct map *walked)
{
    int r = 0;

    for (size_t i = 0; i < q->n_compare && r == 0; i++)
        r = may(x, AUTH_READ, q->compare[i]->key, q->compare[i]->range_end);
    for (size_t i = 0; i < q->n_success && r == 0; i++)
        r = may_op(x, q->success[i], walked);
    for (size_t i = 0; i < q->n_failure && r == 0; i++)
        r = may_op(x, q->failure[i], walked);
    return r;
}

int rights_txn(const struct rights *x, const Etcdserverpb__TxnRequest *q)
{
    struct map walked;

    map_init(&walked, (const uint64_t[2]){0});
    int r = may_txn(x, q, &walked);
    map_deinit(&walked);
    return r;
}

/* --- what is attached: by both branches, since a prefix may be too short but not too long --- */

void rights_note_put(const struct auth *a, const Etcdserverpb__PutRequest *q)
{
    if (q->lease)
        lease_prefixes_attach(auth_lease_prefixes(a), q->lease, pb_slice(q->key));
}

static void note_ops(const struct auth *a, Etcdserverpb__RequestOp *const *ops, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            rights_note_put(a, ops[i]->request_put);
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            rights_note_txn(a, ops[i]->request_txn);
}

void rights_note_txn(const struct auth *a, const Etcdserverpb__TxnRequest *q)
{
    note_ops(a, q->success, q->n_success);
    note_ops(a, q->failure, q->n_failure);
}
