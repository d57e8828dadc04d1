/*
 * Everything at once: a commit of its own, in the queue of all others, after which no transaction
 * that was begun before it can commit what it has read.
 */
#include "vault/store/record.h"
#include "vault/store/store_internal.h"

static void bump_all(struct store *s, uint64_t seq)
{
    s->nwritten += STORE_RECENT + 1; /* more than the ring can tell: the slots decide */
    for (size_t i = 0; i < STORE_SLOTS; i++) {
        atomic_store_explicit(&s->key_slots[i], seq, memory_order_release);
        atomic_store_explicit(&s->dir_slots[i], seq, memory_order_release);
    }
}

static int put_all(struct store *s, MDB_txn *txn, struct slice records)
{
    struct slice key, value;
    int rc = 0;

    while (!rc && record_next(&records, &key, &value) > 0) {
        MDB_val k = val_of(key), v = val_of(value);
        rc = mdb_put(txn, s->keys, &k, &v, MDB_APPEND);
    }
    return rc;
}

int store_replace_all(struct store *s, struct store_txn *t, uint64_t seq)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(s->env, NULL, 0, &txn);

    if (rc)
        return rc;
    bump_all(s, seq);
    rc = mdb_drop(txn, s->keys, 0);
    if (!rc)
        rc = put_all(s, txn, t->replacement);
    if (!rc)
        return store_finish(s, txn, t);
    mdb_txn_abort(txn);
    return rc;
}

int store_replace(struct store *s, struct slice records)
{
    struct store_txn t = {.s = s, .replaces = true, .replacement = records, .without_leader = true};
    uint64_t n;
    int r = record_check(records, &n);

    return r < 0 ? r : store_commit_queued(&t);
}
