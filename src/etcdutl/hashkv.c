/* hashkv: the hash of a file's keys and history, as 'etcdctl endpoint hashkv' has it of a member.
 */
#include <stdio.h>

#include "cli/text_table.h"
#include "etcd/store/mvcc.h"
#include "etcdutl/commands.h"
#include "etcdutl/snapshot_file.h"

static int hash_store(const char *db_path, int64_t rev, struct mvcc_hash *ret, struct err *e)
{
    struct db_conf dc = {.path = db_path, .map_bytes = SNAPSHOT_MAP_BYTES};
    struct db *db = NULL;
    struct mvcc *m = NULL;
    MDB_txn *view;
    int r = snapshot_store_open(&dc, &db, &m, e);

    if (r == 0)
        r = db_view_begin(db, &view);
    if (r == 0) {
        r = mvcc_hash_kv(db, view, rev, &ret->hash, &ret->compact_rev, &ret->rev);
        db_view_end(db, view);
    }
    mvcc_free(m);
    db_close(db);
    return r < 0 && !e->msg[0] ? err_set(e, r, "%s", err_text(r)) : r;
}

static void print_simple(const struct mvcc_hash *h)
{
    printf("%u, %" PRId64 ", %" PRId64 "\n", h->hash, h->rev, h->compact_rev);
}

static void print_json(const struct mvcc_hash *h)
{
    printf("{\"hash\":%u,\"hashRevision\":%" PRId64 ",\"compactRevision\":%" PRId64 "}\n", h->hash,
           h->rev, h->compact_rev);
}

static void print_fields(const struct mvcc_hash *h)
{
    printf("\"Hash\" : %u\n\"Hash revision\" : %" PRId64 "\n\"Compact revision\" : %" PRId64 "\n",
           h->hash, h->rev, h->compact_rev);
}

static void print_table(const struct mvcc_hash *h)
{
    static const char *const columns[] = {"HASH", "HASH REVISION", "COMPACT REVISION", NULL};
    cleanup_free char *hash = xasprintf("%u", h->hash);
    cleanup_free char *rev = xasprintf("%" PRId64, h->rev);
    cleanup_free char *compact = xasprintf("%" PRId64, h->compact_rev);

    text_table_write(stdout, columns, (const char *const[]){hash, rev, compact}, 1);
}

int util_hashkv(const struct util_conf *c, int nargs, char **args, struct err *e)
{
    static void (*const formats[])(const struct mvcc_hash *) = {[UTIL_SIMPLE] = print_simple,
                                                                [UTIL_JSON] = print_json,
                                                                [UTIL_FIELDS] = print_fields,
                                                                [UTIL_TABLE] = print_table};
    struct snapshot_copy copy;
    struct mvcc_hash h = {0};

    if (c->rev < 0)
        return err_say(e, ERR_USAGE, "--rev expects a revision, or 0 for the newest");
    int r = snapshot_copy_make(&copy, args[0], args[0], true, e);

    if (r == 0)
        r = hash_store(copy.db_path, c->rev, &h, e);
    snapshot_copy_remove(&copy);
    if (r == 0)
        formats[c->format](&h);
    return r;
}
