/*
 * barrier_testing: a barrier for tests. Included behind cmocka.h.
 */
#ifndef VAULT_STORE_BARRIER_TESTING_H
#define VAULT_STORE_BARRIER_TESTING_H

#include "vault/store/barrier.h"

/* A new barrier over an empty store, made at now_ns and open. barrier_free(). */
UNUSED static struct barrier *open_test_barrier(struct store *s, uint64_t now_ns)
{
    static const uint8_t root_key[BARRIER_KEY_BYTES] = {1, 2, 3};
    struct slice key = slice_of(root_key, sizeof root_key);
    struct barrier *b = barrier_new();
    struct store_txn *t;
    struct arena a;

    arena_init(&a, 1 << 20);
    assert_int_equal(store_begin(s, &a, &t), 0);
    assert_int_equal(barrier_init(b, t, key, now_ns, NULL), 0);
    assert_int_equal(store_commit(t), 0);
    assert_int_equal(store_begin(s, &a, &t), 0);
    assert_int_equal(barrier_open(b, t, key, NULL), 0);
    store_abort(t);
    arena_deinit(&a);
    return b;
}

#endif
