/*
 * view_testing: for tests of what stands on views: an open barrier over a volatile store, and
 * requests with a transaction, an arena and a view.
 */
#ifndef VAULT_STORE_VIEW_TESTING_H
#define VAULT_STORE_VIEW_TESTING_H

#include "vault/store/barrier_testing.h"
#include "vault/store/memo.h"
#include "vault/store/store_testing.h"
#include "vault/store/view.h"

struct test_vault {
    struct store *store;
    struct barrier *barrier;
    struct memo *memo;
};
struct test_request {
    struct arena arena;
    struct memo_ref *held;
    struct view view;
};

#define TEST_MEMO_ENTRIES 256

UNUSED static int setup_vault(void **state)
{
    struct test_vault *tv = xcalloc(1, sizeof *tv);

    tv->store = open_volatile(TEST_MAP_BYTES);
    tv->barrier = open_test_barrier(tv->store, 1);
    tv->memo = memo_new(TEST_MEMO_ENTRIES);
    *state = tv;
    return 0;
}

UNUSED static int teardown_vault(void **state)
{
    struct test_vault *tv = *state;

    memo_free(tv->memo);
    barrier_free(tv->barrier);
    store_close(tv->store);
    free(tv);
    return 0;
}

UNUSED static void begin_request(struct test_vault *tv, struct test_request *rq, const char *prefix)
{
    *rq = (struct test_request){0};
    arena_init(&rq->arena, TEST_ARENA_BYTES);
    rq->view = (struct view){.barrier = tv->barrier,
                             .arena = &rq->arena,
                             .memo = tv->memo,
                             .held = &rq->held,
                             .prefix = S(prefix)};
    assert_int_equal(store_begin(tv->store, &rq->arena, &rq->view.txn), 0);
}

UNUSED static int end_request(struct test_request *rq)
{
    int r = store_commit(rq->view.txn);

    memo_release(rq->view.memo, &rq->held);
    arena_deinit(&rq->arena);
    return r;
}

UNUSED static void drop_request(struct test_request *rq)
{
    store_abort(rq->view.txn);
    memo_release(rq->view.memo, &rq->held);
    arena_deinit(&rq->arena);
}

/* A committed put; value NULL: a delete. */
UNUSED static int view_put_now(struct test_vault *tv, const char *key, const char *value)
{
    struct test_request rq;

    begin_request(tv, &rq, "");
    int r = value ? view_put(&rq.view, S(key), S(value)) : view_delete(&rq.view, S(key));
    assert_int_equal(r, 0);
    return end_request(&rq);
}

#endif
