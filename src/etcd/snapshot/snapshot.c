#include "etcd/snapshot/snapshot.h"

#include <sys/stat.h>

#include "base/file.h"
#include "etcd/snapshot/members.h"
#include "etcd/snapshot/upstream_store.h"
#include "etcd/snapshot/upstream_write.h"
#include "etcd/v2/dump.h"

static int mark_increment(struct db *db, MDB_txn *view, int64_t since, struct facts *f,
                          struct err *e)
{
    int r = chain_link_revision(&(struct chain_link){.db = db, .view = view}, &f->revision, e);

    assert(since > 0);
    f->since = since;
    /* It names nothing that a compaction will remove: the base may be rid of that already. */
    f->finished_compact = f->scheduled_compact;
    return r == 0 && since > f->revision ? ERR_FUTURE_REV : r;
}

static int write_dump(struct db *db, MDB_txn *view, const struct cluster *members, struct buf *out,
                      struct err *e)
{
    struct table_reader r = rows_view_reader(db, view, e);
    cleanup_buf struct buf node = {.max = 8 * CLUSTER_JSON_MAX};

    int rc = cluster_v2_node(members, 1, &node);
    if (rc < 0)
        return err_set(e, ERR_LIMIT, "the members' URLs are too many for a snapshot");
    rc = v2_dump_write(&r, buf_slice(&node), out);
    return rc == -ENOBUFS ? err_set(e, ERR_LIMIT,
                                    "the keys of the v2 API are too many for "
                                    "upstream's etcd to take in a snapshot")
                          : rc;
}

/* dump: NULL for one of ours. */
static int write_all(struct db *db, MDB_txn *view, int64_t since, int fd, const atomic_bool *gone,
                     uint64_t *ret_bytes, struct buf *dump, struct err *e)
{
    struct cluster members = {0};
    struct arena a;
    struct facts facts;

    arena_init(&a, FACTS_BYTES_MAX);
    int r = upstream_gather(db, view, &a, &facts, e);
    if (r == 0 && since)
        r = mark_increment(db, view, since, &facts, e);
    if (r == 0)
        r = members_gather(db, view, &a, &facts, &members, e);
    facts.with_v2 = !dump;
    if (r == 0 && dump)
        r = write_dump(db, view, &members, dump, e);
    if (r == 0)
        r = upstream_write(db, view, &facts, &a, fd, gone, ret_bytes, e);
    cluster_deinit(&members);
    arena_deinit(&a);
    return r < 0 && !e->msg[0] ? err_set(e, r, "write the snapshot") : r;
}

int snapshot_write(struct db *db, MDB_txn *view, int64_t since, int fd, const atomic_bool *gone,
                   uint64_t *ret_bytes, struct err *e)
{
    return write_all(db, view, since, fd, gone, ret_bytes, NULL, e);
}

int snapshot_write_upstream(struct db *db, MDB_txn *view, int fd, uint64_t *ret_bytes,
                            struct buf *dump, struct err *e)
{
    return write_all(db, view, 0, fd, NULL, ret_bytes, dump, e);
}

static int fill(struct upstream *u, struct slice dump, const struct chain_link *base,
                struct upstream_store *s, const char *db_path, const atomic_bool *gone,
                struct err *e)
{
    struct chain_link links[2];
    size_t n = 0;
    int r = upstream_read_facts(u);

    if (base && u->facts.since)
        links[n++] = *base;
    links[n++] = (struct chain_link){u->path, u};
    if (r == 0)
        r = upstream_store_make(s, db_path, links, n, gone, e);
    if (r == 0 && v2_dump_is(dump))
        r = v2_dump_read(dump, s->db, s->m, NULL, NULL, e);
    if (r == 0)
        r = members_keep(s->m, &u->facts, e);
    return r < 0 ? r : upstream_store_commit(s, e);
}

static int sync_names(const char *dir, struct err *e)
{
    int r = file_sync_dir(AT_FDCWD, dir);

    if (r == 0)
        r = file_sync_parent(AT_FDCWD, dir);
    return r < 0 ? err_set(e, r, "sync directory '%s'", dir) : 0;
}

int snapshot_read(int fd, struct slice dump, const struct chain_link *base, const char *dir,
                  const atomic_bool *gone, struct err *e)
{
    cleanup_free char *db_path = xasprintf("%s/db", dir);
    struct upstream_store s = {0};
    struct upstream u;

    if (mkdir(dir, 0700) < 0)
        return err_set(e, -errno, "make directory '%s'", dir);
    int r = upstream_open_fd(&u, fd, "the received snapshot", e);
    if (r == 0)
        r = fill(&u, dump, base, &s, db_path, gone, e);
    upstream_store_close(&s);
    upstream_close(&u);
    if (r == 0)
        r = upstream_store_sync(db_path, e);
    return r < 0 ? r : sync_names(dir, e);
}
