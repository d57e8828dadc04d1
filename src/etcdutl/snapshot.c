/* snapshot status: what a snapshot holds; of ours from a copy that is removed again. */
#include <stdio.h>

#include "cli/text_table.h"
#include "etcd/server/conf.h"
#include "etcd/store/mvcc.h"
#include "etcdutl/commands.h"
#include "etcdutl/snapshot_file.h"
#include "etcdutl/upstream.h"

struct status {
    uint32_t hash;
    int64_t revision;
    uint64_t keys, size;
    const char *version;
};

static int read_status(const char *db_path, struct status *ret, struct err *e)
{
    struct db_conf dc = {.path = db_path, .map_bytes = SNAPSHOT_MAP_BYTES};
    struct db *db = NULL;
    struct mvcc *m = NULL;
    MDB_txn *view;
    int r = snapshot_store_open(&dc, &db, &m, e);

    if (r == 0)
        r = db_view_begin(db, &view);
    if (r == 0) {
        r = mvcc_hash_all(db, view, &ret->hash);
        db_view_end(db, view);
    }
    if (r == 0) {
        ret->revision = mvcc_revision(m);
        ret->keys = mvcc_key_count(m);
        ret->size = db_size(db);
        ret->version = ETCD_CLUSTER_VERSION;
    }
    mvcc_free(m);
    db_close(db);
    return r;
}

/* --- its forms; json and fields as upstream names things --- */

static void print_simple(const struct status *st)
{
    printf("%x, %" PRId64 ", %" PRIu64 ", %" PRIu64 "\n", st->hash, st->revision, st->keys,
           st->size);
}

static void print_json(const struct status *st)
{
    printf("{\"hash\":%u,\"revision\":%" PRId64 ",\"totalKey\":%" PRIu64 ",\"totalSize\":%" PRIu64
           ",\"version\":\"%s\"}\n",
           st->hash, st->revision, st->keys, st->size, st->version);
}

static void print_fields(const struct status *st)
{
    printf("\"Hash\" : %u\n\"Revision\" : %" PRId64 "\n\"Keys\" : %" PRIu64 "\n\"Size\" : %" PRIu64
           "\n\"Version\" : \"%s\"\n",
           st->hash, st->revision, st->keys, st->size, st->version);
}

static void print_table(const struct status *st)
{
    static const char *const columns[] = {"HASH",       "REVISION", "TOTAL KEYS",
                                          "TOTAL SIZE", "VERSION",  NULL};
    cleanup_free char *hash = xasprintf("%x", st->hash);
    cleanup_free char *revision = xasprintf("%" PRId64, st->revision);
    cleanup_free char *keys = xasprintf("%" PRIu64, st->keys);
    char size[TEXT_BYTES_MAX];

    text_table_write(
        stdout, columns,
        (const char *const[]){hash, revision, keys, text_bytes(st->size, size), st->version}, 1);
}

static void (*const formats[])(const struct status *) = {
    [UTIL_SIMPLE] = print_simple,
    [UTIL_JSON] = print_json,
    [UTIL_FIELDS] = print_fields,
    [UTIL_TABLE] = print_table,
};

/* What upstream's own etcdutl says of it. */
static int status_of_upstream(const struct util_conf *c, const char *path, bool skip_sum,
                              struct err *e)
{
    struct upstream_status st;
    int r = upstream_status(path, skip_sum, &st, e);

    if (r == 0)
        formats[c->format](&(struct status){st.hash, st.revision, st.keys, st.bytes, st.version});
    return r;
}

int util_snapshot_status(const struct util_conf *c, int nargs, char **args, struct err *e)
{
    struct snapshot_copy copy;
    struct status st;
    int r = c->skip_hash_check ? 1 : snapshot_is_database(args[0], e);
    bool skip_sum = r > 0;

    if (r < 0)
        return r;
    if (skip_sum && !c->skip_hash_check)
        fprintf(stderr,
                "Warning: '%s' has no SHA-256 at its end, as a copy of member/snap/db has none; "
                "a restore needs --skip-hash-check\n",
                args[0]);
    if (upstream_is(args[0]))
        return status_of_upstream(c, args[0], skip_sum, e);
    r = snapshot_copy_make(&copy, args[0], args[0], skip_sum, e);
    if (r == 0)
        r = read_status(copy.db_path, &st, e);
    snapshot_copy_remove(&copy);
    if (r == 0)
        formats[c->format](&st);
    return r;
}
