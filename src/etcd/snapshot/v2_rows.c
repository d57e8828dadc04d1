#include "etcd/snapshot/v2_rows.h"

#include "etcd/store/rows.h"

#define COMMIT_CHANGES 20000u     /* gathered in memory between two commits, */
#define COMMIT_BYTES   (4u << 20) /* or so many bytes */
#define WRITER_TXID    1u         /* the transaction number of the files that we write */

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
    /* Upstream's etcd carries the bucket of a restored backup along without using it, so the rows
     * are obsolete in a file that bbolt has committed to. */
    if (u->file.meta.txid > WRITER_TXID)
        return 0;
    return upstream_walk(u, V2_ROWS_BUCKET, keep_row, &(struct keeping){u, s, e});
}
