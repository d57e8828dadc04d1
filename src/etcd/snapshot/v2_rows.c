#include "etcd/snapshot/v2_rows.h"

#include "etcd/store/rows.h"

#define BUCKET         "v2"
#define COMMIT_CHANGES 20000u     /* gathered in memory between two commits, */
#define COMMIT_BYTES   (4u << 20) /* or so many bytes */

int v2_rows_write(struct db *db, MDB_txn *view, struct bbolt_writer *w, struct err *e)
{
    struct table_reader r = rows_view_reader(db, view, e);
    cleanup_rows_iter struct rows_iter it = {.r = &r};
    int rc = rows_seek(&it, SLICE_EMPTY);

    if (rc > 0)
        bbolt_write_bucket(w, SLICE_LIT(BUCKET));
    for (; rc > 0 && !w->failure; rc = rows_next(&it))
        bbolt_write_pair(w, it.key, it.payload);
    return rc < 0 ? rc : w->failure;
}

struct keeping {
    struct upstream *u;
    struct upstream_store *s;
    struct err *e;
};

static int keep_row(void *ctx, struct slice bucket, const struct bbolt_pair *pair)
{
    struct keeping *x = ctx;

    if (!pair)
        return 0;
    if (pair->is_bucket || !pair->key.n || pair->key.n > ROWS_KEY_MAX)
        return bbolt_damaged(&x->u->file, pair->page, "a row of the v2 API makes no sense");
    int rc = rows_put(x->s->m, pair->key, &pair->value, 1);
    if (rc < 0)
        return err_set(x->e, rc, "write the v2 keys");
    bool enough =
        db_changes(x->s->db) >= COMMIT_CHANGES || db_change_bytes(x->s->db) >= COMMIT_BYTES;
    return enough ? upstream_store_commit(x->s, x->e) : 0;
}

int v2_rows_keep(struct upstream *u, struct upstream_store *s, struct err *e)
{
    return upstream_walk(u, BUCKET, keep_row, &(struct keeping){u, s, e});
}
