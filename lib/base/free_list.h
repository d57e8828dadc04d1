/*
 * free_list: whether the lists of free pages in an LMDB file can be believed. LMDB does: with a
 * wrong page in one of them it writes beyond its memory as soon as it writes anything.
 *
 * Only here for who has lmdb.h; there is no code in the library.
 */
#ifndef BASE_FREE_LIST_H
#define BASE_FREE_LIST_H

#include <lmdb.h>

#include "base/util.h"

/* A record: how many pages, then their numbers, falling; there may be room behind them. All are
 * size_t of the machine that wrote it. */
static inline bool free_list_valid(const MDB_val *v, size_t last_page)
{
    size_t words = v->mv_size / sizeof(size_t), n, page, before = last_page + 1;

    if (words == 0 || v->mv_size % sizeof(size_t) != 0)
        return false;
    memcpy(&n, v->mv_data, sizeof n);
    if (n > words - 1)
        return false;
    for (size_t i = 1; i <= n; i++, before = page) {
        memcpy(&page, (const uint8_t *)v->mv_data + i * sizeof page, sizeof page);
        if (page >= before || page < 2) /* the first two say where all begins */
            return false;
    }
    return true;
}

/* Before the first write. 0, MDB_CORRUPTED or another code of LMDB's. */
static inline int free_list_check(MDB_env *env)
{
    MDB_envinfo info;
    MDB_cursor *c;
    MDB_txn *view;
    MDB_val k, v;
    int rc = mdb_env_info(env, &info);

    if (rc || (rc = mdb_txn_begin(env, NULL, MDB_RDONLY, &view)))
        return rc;
    rc = mdb_cursor_open(view, 0 /* the free lists' handle */, &c);
    if (!rc) {
        while ((rc = mdb_cursor_get(c, &k, &v, MDB_NEXT)) == 0)
            if (k.mv_size != sizeof(size_t) || !free_list_valid(&v, info.me_last_pgno)) {
                rc = MDB_CORRUPTED;
                break;
            }
        mdb_cursor_close(c);
    }
    mdb_txn_abort(view);
    return rc == MDB_NOTFOUND ? 0 : rc;
}

#endif
