/*
 * Everything at once: a commit of its own, in the queue of all others, after which no transaction
 * that was begun before it can commit what it has read.
 */
#include <sys/mman.h>

#include "vault/store/record.h"
#include "vault/store/store_internal.h"

/* LMDB keeps a transaction's pages in memory, and does not free them after it. So more than this
 * from the log goes into a new file, in transactions of this size. */
#define STEP_BYTES (1U << 20)

void store_bump_all(struct store *s, uint64_t seq)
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

/* Takes whole records off rest, or all of it if one is cut short. Earlier pages leave the process.
 */
static struct slice take_step(const struct batch *b, struct slice *rest)
{
    const uintptr_t begin = (uintptr_t)b->changes.p & -(uintptr_t)getpagesize();
    const struct slice all = *rest;
    struct slice key, value;

    if (b->mapped)
        (void)madvise((void *)begin, (uintptr_t)all.p - begin, MADV_DONTNEED);
    while (rest->n && all.n - rest->n < STEP_BYTES)
        if (record_next(rest, &key, &value) < 0)
            *rest = SLICE_EMPTY;
    return slice_of(all.p, all.n - rest->n);
}

/* MDB_APPEND checks the order between two steps. */
int store_check_replacement(const struct batch *b)
{
    uint64_t n;
    int r = 0;

    for (struct slice rest = b->changes; r == 0 && rest.n;)
        r = record_check(take_step(b, &rest), &n);
    return r;
}

static int copy_meta(struct store *from, struct store *to, MDB_txn *txn)
{
    MDB_cursor *cursor = NULL;
    MDB_txn *reader = NULL;
    MDB_val key, value;
    int rc = mdb_txn_begin(from->env, NULL, MDB_RDONLY, &reader)
                 ?: mdb_cursor_open(reader, from->meta, &cursor);

    while (!rc)
        rc = mdb_cursor_get(cursor, &key, &value, MDB_NEXT)
                 ?: mdb_put(txn, to->meta, &key, &value, 0);
    mdb_cursor_close(cursor);
    mdb_txn_abort(reader);
    return rc == MDB_NOTFOUND ? 0 : rc;
}

static bool fill(struct store *fresh, void *replacing)
{
    const struct store_txn *t = replacing;
    int rc = 0;

    for (struct slice rest = t->replacement; !rc && rest.n;) {
        MDB_txn *txn = NULL;
        rc = mdb_txn_begin(fresh->env, NULL, 0, &txn)
                 ?: put_all(fresh, txn, take_step(t->from_log, &rest));
        if (!rc && !rest.n)
            rc = copy_meta(t->s, fresh, txn)
                     ?: store_put_position(fresh, txn, t->from_log->position);
        if (rc)
            mdb_txn_abort(txn);
        else
            rc = mdb_txn_commit(txn);
        store_drop_pages(fresh);
    }
    return !rc;
}

int store_replace_all(struct store *s, struct store_txn *t, uint64_t seq)
{
    MDB_txn *txn;

    store_bump_all(s, seq);
    int rc = t->from_log && s->dir && t->replacement.n > STEP_BYTES
                 ? store_exchange_file(s, fill, t)
                 : 0;
    if (rc)
        return rc < 0 ? EIO : 0;
    rc = mdb_txn_begin(s->env, NULL, 0, &txn);
    if (rc)
        return rc;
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
