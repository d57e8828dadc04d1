#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/rng.h"
#include "base/util.h"
#include "etcd/apply/txn_keys.h"
#include "wire/pb/pb.h"

typedef Etcdserverpb__RequestOp Op;

static struct arena arena;

static int setup(void **state)
{
    arena_init(&arena, 1 << 28);
    return 0;
}

static int teardown(void **state)
{
    arena_deinit(&arena);
    return 0;
}

static void *take(size_t n)
{
    void *p = arena_alloc(&arena, n);

    assert_non_null(p);
    return p;
}

static struct slice number_key(uint32_t i)
{
    uint8_t k[] = {'k', i >> 16 & 255, i >> 8 & 255, i & 255};

    return slice_of(arena_dup(&arena, k, sizeof k), sizeof k);
}

static Op *new_op(Etcdserverpb__RequestOp__RequestCase what)
{
    Op *op = take(sizeof *op);

    etcdserverpb__request_op__init(op);
    op->request_case = what;
    return op;
}

static Op *op_put(struct slice key)
{
    Op *op = new_op(ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT);

    op->request_put = take(sizeof *op->request_put);
    etcdserverpb__put_request__init(op->request_put);
    op->request_put->key = PB_BYTES(key);
    return op;
}

static Op *op_delete(struct slice key, struct slice end)
{
    Op *op = new_op(ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE);

    op->request_delete_range = take(sizeof *op->request_delete_range);
    etcdserverpb__delete_range_request__init(op->request_delete_range);
    op->request_delete_range->key = PB_BYTES(key);
    op->request_delete_range->range_end = PB_BYTES(end);
    return op;
}

static Op *op_txn(Op **then, size_t nthen, Op **els, size_t nelse)
{
    Op *op = new_op(ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN);
    Etcdserverpb__TxnRequest *t = op->request_txn = take(sizeof *t);

    etcdserverpb__txn_request__init(t);
    t->success = then;
    t->n_success = nthen;
    t->failure = els;
    t->n_failure = nelse;
    return op;
}

/* --- the simple check: everything with everything --- */

struct touched {
    const Op *ops[512];
    size_t n;
};

static bool is_put(const Op *op)
{
    return op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
}

static bool holds(const Op *op, struct slice key)
{
    if (is_put(op))
        return slice_eq(pb_slice(op->request_put->key), key);
    struct slice begin = pb_slice(op->request_delete_range->key);
    struct slice end = pb_slice(op->request_delete_range->range_end);
    return end.n ? slice_cmp(begin, key) <= 0 && slice_cmp(key, end) < 0 : slice_eq(begin, key);
}

static void touch(struct touched *t, const Op *op)
{
    assert_true(t->n < ARRAY_LEN(t->ops));
    t->ops[t->n++] = op;
}

static bool simple_put(struct touched *t, const Op *put)
{
    for (size_t i = 0; i < t->n; i++)
        if (holds(t->ops[i], pb_slice(put->request_put->key)))
            return false;
    touch(t, put);
    return true;
}

static bool puts_too(const struct touched *t, const Op *put)
{
    for (size_t i = 0; i < t->n; i++)
        if (is_put(t->ops[i]) && holds(t->ops[i], pb_slice(put->request_put->key)))
            return true;
    return false;
}

static bool simple(Op *const *ops, size_t n, struct touched *t);

static bool simple_nested(const Etcdserverpb__TxnRequest *txn, struct touched *t)
{
    struct touched then = {.n = 0}, els = {.n = 0};

    if (!simple(txn->success, txn->n_success, &then) || !simple(txn->failure, txn->n_failure, &els))
        return false;
    for (size_t i = 0; i < then.n; i++)
        if (is_put(then.ops[i]) && !simple_put(t, then.ops[i]))
            return false;
    for (size_t i = 0; i < els.n; i++)
        if (is_put(els.ops[i]) && !puts_too(&then, els.ops[i]) && !simple_put(t, els.ops[i]))
            return false;
    for (size_t i = 0; i < then.n + els.n; i++) {
        const Op *op = i < then.n ? then.ops[i] : els.ops[i - then.n];
        if (!is_put(op))
            touch(t, op);
    }
    return true;
}

static bool simple(Op *const *ops, size_t n, struct touched *t)
{
    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            touch(t, ops[i]);
    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN &&
            !simple_nested(ops[i]->request_txn, t))
            return false;
    for (size_t i = 0; i < n; i++)
        if (is_put(ops[i]) && !simple_put(t, ops[i]))
            return false;
    return true;
}

/* --- random transactions --- */

struct shape {
    struct rng rng;
    uint32_t keys;   /* different ones */
    uint32_t widest; /* interval */
};

static Op **random_ops(struct shape *s, unsigned depth, size_t *ret);

static Op *random_op(struct shape *s, unsigned depth)
{
    uint32_t what = (uint32_t)rng_below(&s->rng, depth ? 5 : 3);
    uint32_t key = (uint32_t)rng_below(&s->rng, s->keys);

    if (what < 2)
        return op_put(number_key(key));
    if (what > 2) {
        size_t nthen, nelse;
        Op **then = random_ops(s, depth - 1, &nthen), **els = random_ops(s, depth - 1, &nelse);
        return op_txn(then, nthen, els, nelse);
    }
    /* One key, everything behind one (which counts as nothing), an interval; some are empty. */
    uint32_t end = (uint32_t)rng_below(&s->rng, s->widest + 2);
    return op_delete(number_key(key), end == 0   ? SLICE_EMPTY
                                      : end == 1 ? SLICE_LIT("\0")
                                                 : number_key(key + end - 2));
}

static Op **random_ops(struct shape *s, unsigned depth, size_t *ret)
{
    size_t n = rng_below(&s->rng, 6);
    Op **ops = take((n + 1) * sizeof(Op *));

    for (size_t i = 0; i < n; i++)
        ops[i] = random_op(s, depth);
    *ret = n;
    return ops;
}

static void the_verdict_is_that_of_the_simple_check(void **state)
{
    struct shape s = {.keys = 0};
    size_t refused = 0, deep = 0, rounds = 20000;

    rng_seed(&s.rng, 7);
    for (size_t i = 0; i < rounds; i++) {
        struct touched t = {.n = 0};
        uint64_t steps = 0;
        size_t n;

        s.keys = 4 + (uint32_t)rng_below(&s.rng, 1000);
        s.widest = 1 + (uint32_t)rng_below(&s.rng, 8);
        arena_reset(&arena);
        Op **ops = random_ops(&s, 3, &n);
        bool fine = simple(ops, n, &t);
        assert_int_equal(check_keys_once(ops, n, &steps), fine ? 0 : ERR_DUPLICATE_KEY);
        refused += !fine;
        deep += fine && t.n > 8;
    }
    assert_true(refused > rounds / 10 && deep > rounds / 10);
}

/* --- cost --- */

/* n log n, with a factor for the two ends of an interval. */
static uint64_t allowed(size_t n)
{
    return 4 * n * (64 - (uint64_t)__builtin_clzll(n));
}

static void steps_grow_with_the_operations_not_their_square(void **state)
{
    for (uint32_t n = 1000; n <= 100000; n *= 10) {
        Op **ops = take(n * sizeof(Op *));
        uint64_t steps = 0;

        for (uint32_t i = 0; i < n; i++)
            ops[i] = i % 2 ? op_put(number_key(i)) : op_delete(number_key(i), number_key(i + 1));
        assert_int_equal(check_keys_once(ops, n, &steps), 0);
        assert_uint_in_range(steps, n, allowed(n));
    }
}

/* Each put lies in all the intervals of the branch that runs instead of its own. */
static void the_other_branch_is_passed_in_one_step(void **state)
{
    uint32_t n = 20000;
    Op **dels = take(n * sizeof(Op *)), **puts = take(n * sizeof(Op *));
    uint64_t steps = 0;

    for (uint32_t i = 0; i < n; i++) {
        dels[i] = op_delete(number_key(0), number_key(n + i));
        puts[i] = op_put(number_key(i));
    }
    Op *txn = op_txn(dels, n, puts, n);
    assert_int_equal(check_keys_once(&txn, 1, &steps), 0);
    assert_uint_in_range(steps, n, allowed(2 * n));
    Op *both[] = {txn, op_put(number_key(n))};
    assert_int_equal(check_keys_once(both, 2, &steps), ERR_DUPLICATE_KEY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_verdict_is_that_of_the_simple_check, setup, teardown),
        cmocka_unit_test_setup_teardown(steps_grow_with_the_operations_not_their_square, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_other_branch_is_passed_in_one_step, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
