#include "etcd/apply/txn_keys.h"

#include "base/err.h"
#include "base/slice.h"
#include "base/util.h"
#include "wire/pb/pb.h"

/*
 * Every put and delete gets a number, in the order in which they count. Then the keys are walked
 * from the smallest to the largest with the set of the deletes that hold the present one, and each
 * put asks this set for a smaller number than its own.
 */

#define NONE UINT32_MAX

/* What happens at a key, in this order. */
enum edge_kind { EDGE_RANGE_END, EDGE_BEGIN, EDGE_PUT, EDGE_KEY_END };
struct edge {
    struct slice key;
    uint32_t number, list;
    enum edge_kind kind;
};

/* Operations that run together: a branch of a transaction. */
struct list {
    uint32_t parent;
    uint32_t first; /* number of the first put or delete in it or below */
    uint32_t other; /* from here up to `first`: those of the branch that runs instead of it */
};

/* Numbers, found from above: each bit of a level says that a word of the level below is not 0. */
#define LEVELS_MAX 6 /* of 64 each: more than 2^32 */
struct set {
    uint64_t *level[LEVELS_MAX];
    unsigned levels;
};

struct keys {
    struct edge *edges;
    size_t n, cap;
    struct list *lists;
    uint32_t nlists, lists_cap;
    uint32_t numbers; /* given so far */
    struct set now;   /* what holds the present key */
    uint64_t *steps;
};

/* --- the set --- */

static void set_init(struct set *s, size_t n)
{
    do {
        n = (n + 63) / 64;
        s->level[s->levels++] = xcalloc(n, sizeof(uint64_t));
    } while (n > 1);
}

static void set_deinit(struct set *s)
{
    for (unsigned i = 0; i < s->levels; i++)
        free(s->level[i]);
}

static void set_add(struct set *s, uint32_t number)
{
    for (unsigned i = 0; i < s->levels; i++, number /= 64)
        s->level[i][number / 64] |= UINT64_C(1) << number % 64;
}

static void set_remove(struct set *s, uint32_t number)
{
    for (unsigned i = 0; i < s->levels; i++, number /= 64) {
        s->level[i][number / 64] &= ~(UINT64_C(1) << number % 64);
        if (s->level[i][number / 64])
            return;
    }
}

static uint32_t highest_bit(uint64_t word)
{
    return 63 - (uint32_t)__builtin_clzll(word);
}

/* The largest member below `number`, or NONE. */
static uint32_t set_below(const struct set *s, uint32_t number)
{
    for (unsigned i = 0; i < s->levels; i++, number /= 64) {
        uint64_t word = s->level[i][number / 64] & ((UINT64_C(1) << number % 64) - 1);
        if (!word)
            continue;
        number = number / 64 * 64 + highest_bit(word);
        while (i-- > 0)
            number = number * 64 + highest_bit(s->level[i][number]);
        return number;
    }
    return NONE;
}

/* --- gathering --- */

static void add_edge(struct keys *k, struct slice key, uint32_t list, enum edge_kind kind)
{
    if (k->n == k->cap) {
        k->cap = k->cap ? k->cap * 2 : 16;
        k->edges = xrealloc(k->edges, k->cap * sizeof *k->edges);
    }
    k->edges[k->n++] = (struct edge){key, k->numbers, list, kind};
}

static void add_delete(struct keys *k, const Etcdserverpb__DeleteRangeRequest *d, uint32_t list)
{
    struct slice begin = pb_slice(d->key), end = pb_slice(d->range_end);

    /* The end "\0" is not read as "no end" here: upstream's check does not either. */
    if (end.n != 0 && slice_cmp(begin, end) >= 0)
        return;
    add_edge(k, begin, list, EDGE_BEGIN);
    add_edge(k, end.n ? end : begin, list, end.n ? EDGE_RANGE_END : EDGE_KEY_END);
    k->numbers++;
}

static uint32_t add_list(struct keys *k, uint32_t parent, uint32_t other)
{
    if (k->nlists == k->lists_cap) {
        k->lists_cap = k->lists_cap ? k->lists_cap * 2 : 16;
        k->lists = xrealloc(k->lists, k->lists_cap * sizeof *k->lists);
    }
    k->lists[k->nlists] = (struct list){parent, k->numbers, other};
    return k->nlists++;
}

static void gather(struct keys *k, Etcdserverpb__RequestOp *const *ops, size_t n, uint32_t parent,
                   uint32_t other)
{
    uint32_t list = add_list(k, parent, other);

    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            add_delete(k, ops[i]->request_delete_range, list);
    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            const Etcdserverpb__TxnRequest *txn = ops[i]->request_txn;
            uint32_t then = k->numbers;
            gather(k, txn->success, txn->n_success, list, then);
            gather(k, txn->failure, txn->n_failure, list, then);
        }
    for (size_t i = 0; i < n; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            add_edge(k, pb_slice(ops[i]->request_put->key), list, EDGE_PUT);
            k->numbers++;
        }
}

/* --- looking --- */

static int compare_edges(const void *pa, const void *pb, void *steps)
{
    const struct edge *a = pa, *b = pb;
    int c = slice_cmp(a->key, b->key);

    ++*(uint64_t *)steps;
    if (c == 0)
        c = (int)a->kind - (int)b->kind;
    return c ? c : (a->number > b->number) - (a->number < b->number);
}

/* Whether something that holds the put's key counts before it and can run with it. Goes up from the
 * put's list, past the branches that run instead of those it is in. */
static bool met(const struct keys *k, const struct edge *put)
{
    const struct list *l = &k->lists[put->list];
    uint32_t before = set_below(&k->now, put->number);

    for (; before != NONE; l = &k->lists[l->parent]) {
        ++*k->steps;
        if (before >= l->first)
            return true;
        if (before >= l->other)
            before = set_below(&k->now, l->other);
    }
    return false;
}

/* Puts of one key, from edge i on. *ret: the edge behind them. */
static int check_puts(struct keys *k, size_t i, size_t *ret)
{
    size_t first = i;
    struct slice key = k->edges[i].key;

    for (; i < k->n && k->edges[i].kind == EDGE_PUT && slice_eq(k->edges[i].key, key); i++) {
        if (met(k, &k->edges[i]))
            return ERR_DUPLICATE_KEY;
        set_add(&k->now, k->edges[i].number);
    }
    *ret = i;
    while (i-- > first)
        set_remove(&k->now, k->edges[i].number);
    return 0;
}

static int look(struct keys *k)
{
    int r = 0;

    qsort_r(k->edges, k->n, sizeof *k->edges, compare_edges, k->steps);
    set_init(&k->now, k->numbers);
    for (size_t i = 0; i < k->n && r == 0;) {
        const struct edge *e = &k->edges[i];
        if (e->kind == EDGE_PUT) {
            r = check_puts(k, i, &i);
            continue;
        }
        if (e->kind == EDGE_BEGIN)
            set_add(&k->now, e->number);
        else
            set_remove(&k->now, e->number);
        i++;
    }
    set_deinit(&k->now);
    return r;
}

int check_keys_once(Etcdserverpb__RequestOp *const *ops, size_t n, uint64_t *io_steps)
{
    struct keys k = {.steps = io_steps};

    gather(&k, ops, n, 0, 0);
    int r = k.numbers > 1 ? look(&k) : 0;
    free(k.edges);
    free(k.lists);
    return r;
}
