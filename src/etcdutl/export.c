/*
 * export: a snapshot of ours as a database of the etcd written in Go, with the SHA-256 behind that
 * its etcdutl asks for. Every version keeps its revision.
 */
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/file.h"
#include "etcd/snapshot/members.h"
#include "etcd/snapshot/upstream_write.h"
#include "etcd/v2/tree.h"
#include "etcdutl/commands.h"
#include "etcdutl/snapshot_file.h"
#include "raft_request.pb-c.h"
#include "wire/pb/pb.h"

#define CHUNK_BYTES    (256u * 1024)
#define SUM_BYTES      32u
#define RECORDS_A_STEP 10000u /* of a compaction, between two commits */

struct export
{
    struct db *db;
    struct mvcc *m;
    MDB_txn *view;
    struct err *e;
};

static int append_sum(int fd, uint64_t bytes)
{
    cleanup_free uint8_t *chunk = xmalloc(CHUNK_BYTES);
    uint8_t sum[EVP_MAX_MD_SIZE];
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    int r = 0;

    EVP_DigestInit_ex(md, EVP_sha256(), NULL);
    for (uint64_t at = 0; at < bytes && r == 0;) {
        ssize_t n = pread(fd, chunk, MIN((uint64_t)CHUNK_BYTES, bytes - at), (off_t)at);
        if (n <= 0)
            r = n < 0 ? -errno : -EIO;
        else
            EVP_DigestUpdate(md, chunk, (size_t)n);
        at += n > 0 ? (uint64_t)n : 0;
    }
    EVP_DigestFinal_ex(md, sum, NULL);
    EVP_MD_CTX_free(md);
    if (r == 0 && pwrite(fd, sum, SUM_BYTES, (off_t)bytes) != (ssize_t)SUM_BYTES)
        r = -EIO;
    return r;
}

/* The one member of a store from before it knew clusters. */
static void gather_single(struct export *x, struct arena *a, struct facts *ret)
{
    struct slice raw;

    if (mvcc_meta_get(x->m, "member", a, &raw) < 0)
        return;
    const Steadpb__MemberAttributes *m = (const Steadpb__MemberAttributes *)pb_unpack(
        &steadpb__member_attributes__descriptor, a, raw);
    uint64_t *id = arena_dup(a, m ? &m->member_id : NULL, m ? sizeof *id : 0);
    ret->has_conf_state = m && id;
    ret->voters = (struct facts_ids){id, ret->has_conf_state, ret->has_conf_state};
}

/* Who votes: 3.6 tells by it how old the file's format is. */
static int gather_voters(struct export *x, struct arena *a, struct facts *ret)
{
    struct cluster members;
    struct facts all = {0};
    int r = members_gather(x->db, x->view, a, &all, &members, x->e);

    cluster_deinit(&members);
    ret->has_conf_state = all.has_conf_state;
    ret->voters = all.voters;
    ret->learners = all.learners;
    if (r == 0 && !ret->has_conf_state)
        gather_single(x, a, ret);
    return r;
}

/* Members are left out: who restores the file makes new ones; so is the cluster's version, for an
 * older etcd refuses a newer one's. */
static int write_database(struct export *x, int fd, uint64_t *ret_bytes)
{
    struct arena a;
    struct facts facts;

    arena_init(&a, FACTS_BYTES_MAX);
    int r = upstream_gather(x->db, x->view, &a, &facts, x->e);
    if (r == 0)
        r = gather_voters(x, &a, &facts);
    if (r == 0)
        r = upstream_write(x->db, x->view, &facts, &a, fd, NULL, ret_bytes, x->e);
    arena_deinit(&a);
    return r;
}

/* In a new file, whole and durable before it gets its name. */
static int write_file(struct export *x, const char *path)
{
    cleanup_free char *temp = xasprintf("%s.XXXXXX", path);
    cleanup_close int fd = mkostemp(temp, O_CLOEXEC);
    uint64_t bytes;

    if (fd < 0)
        return err_set(x->e, -errno, "make '%s'", path);
    int r = write_database(x, fd, &bytes);
    if (r == 0)
        r = append_sum(fd, bytes);
    if (r == 0 && fsync(fd) < 0)
        r = -errno;
    /* link, not rename: what stands under the name stays. */
    if (r == 0 && link(temp, path) < 0)
        r = -errno;
    unlink(temp);
    if (r == 0)
        r = file_sync_parent(AT_FDCWD, path);
    return r < 0 && !x->e->msg[0] ? err_set(x->e, r, "write '%s'", path) : r;
}

/* Upstream takes the revision from the last record, or from a compaction that is finished. The
 * store is a copy that nobody else has. */
static int finish_compaction(struct export *x)
{
    int r = 1;

    while (r > 0) {
        r = mvcc_compact_step(x->m, RECORDS_A_STEP);
        int done = r < 0 ? r : mvcc_flush(x->m);
        if (done < 0)
            return err_set(x->e, done, "finish the compaction");
        done = db_checkpoint(x->db, x->e);
        if (done < 0)
            return done;
    }
    return 0;
}

static void warn_of_v2(struct mvcc *m)
{
    struct table_reader r = rows_reader(m);
    struct v2_state state;

    if (v2_state_read(&r, &state) == 0 && state.used)
        fprintf(stderr, "Warning: upstream's snapshots have no place for keys of the v2 API; a "
                        "member of upstream's gets them by joining the cluster\n");
}

static int export_store(const char *db_path, const char *path, struct err *e)
{
    struct db_conf dc = {.path = db_path, .map_bytes = SNAPSHOT_MAP_BYTES, .unsafe_no_fsync = true};
    struct export x = {.e = e};
    int r = snapshot_store_open(&dc, &x.db, &x.m, e);

    if (r == 0)
        r = finish_compaction(&x);
    if (r == 0 && (r = db_view_begin(x.db, &x.view)) < 0)
        r = err_set(e, r, "read '%s'", db_path);
    if (r == 0) {
        warn_of_v2(x.m);
        r = write_file(&x, path);
        db_view_end(x.db, x.view);
    }
    mvcc_free(x.m);
    db_close(x.db);
    return r;
}

int util_export(const struct util_conf *c, int nargs, char **args, struct err *e)
{
    struct snapshot_copy copy;
    struct stat st;

    if (stat(args[0], &st) == 0 && S_ISDIR(st.st_mode))
        return err_say(e, -EISDIR,
                       "'%s' may have writes that only its log holds: start etcd on it, and export "
                       "what 'etcdctl snapshot save' takes",
                       args[0]);
    if (access(args[1], F_OK) == 0)
        return err_set(e, -EEXIST, "'%s' is there already: give another name", args[1]);
    int r = snapshot_copy_make(&copy, args[0], args[1], c->skip_hash_check, e);
    if (r == 0)
        r = export_store(copy.db_path, args[1], e);
    snapshot_copy_remove(&copy);
    if (r == 0)
        printf("exported '%s' to '%s': restore with upstream's etcdutl snapshot restore %s\n",
               args[0], args[1], args[1]);
    return r;
}
