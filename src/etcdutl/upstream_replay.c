#include "etcdutl/upstream_replay.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "crypto/bcrypt.h"
#include "etcd/apply/apply_v2.h"
#include "etcd/apply/entry.h"
#include "etcd/apply/records.h"
#include "etcd/bbolt/log.h"
#include "raft/message.h"
#include "wire/pb/pb.h"

#define REQUEST_BYTES_MAX (1u << 30) /* far above the largest */
#define COMMIT_BYTES      (4u << 20) /* changes gathered in memory between two commits */
#define FORGET_BYTES      (8u << 20) /* read between two times of giving a segment's pages back */
#define LEASE_TTL_MIN_S   2          /* upstream's: 1.5 election timeouts of a second */
#define OTHER_WAY                                                                                  \
    "start that etcd once more and stop it, or take a snapshot of it with 'etcdctl snapshot save'"

struct segment {
    uint8_t *map;
    size_t bytes;
};
struct replay {
    uint64_t applied; /* index of the last entry in the database */
    uint64_t skipped; /* and of the last one that the keys of the v2 API have as well */
    struct upstream_v2 *v2;
    struct segment *segments;
    size_t n_segments;
    size_t read;               /* of the last one, since its pages were given back */
    struct log_entry *entries; /* those behind that, without a gap */
    size_t n, cap;

    struct db *db;
    struct mvcc *m;
    struct auth *auth;
    struct lease_set *leases;
    struct alarm_set alarms;
    struct arena arena;
    struct err *e;
};

/* --- reading the log --- */

/* A mapped file counts as our memory; what is needed once more comes back from it. */
static void note_read(struct replay *x, size_t bytes)
{
    const struct segment *s = &x->segments[x->n_segments - 1];

    x->read += bytes;
    if (x->read < FORGET_BYTES)
        return;
    madvise(s->map, s->bytes, MADV_DONTNEED);
    x->read = 0;
}

static int keep_entry(void *ctx, const struct log_entry *entry)
{
    struct replay *x = ctx;

    note_read(x, entry->data.n);
    if (entry->index <= x->skipped)
        return 0;
    uint64_t at = entry->index - x->skipped - 1;
    if (at > x->n)
        return err_set(x->e, ERR_DATA_DAMAGED,
                       "entry %llu follows %llu: those between are missing; " OTHER_WAY,
                       (unsigned long long)entry->index, (unsigned long long)(x->skipped + x->n));
    if (at == x->cap) {
        x->cap = MAX(x->cap * 2, (size_t)1024);
        x->entries = xrealloc(x->entries, x->cap * sizeof *x->entries);
    }
    x->entries[at] = *entry;
    x->n = at + 1; /* what stood behind it was given up */
    return 0;
}

/* Releases differ in the kind of lock. */
static bool is_locked(int fd)
{
    struct flock lock = {.l_type = F_RDLCK};

    return (fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK) ||
           (flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK);
}

static int read_segment(struct replay *x, const char *path, bool is_last, uint32_t *io_crc)
{
    struct segment *s = &x->segments[x->n_segments];
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(x->e, -errno, "open '%s'", path);
    if (is_locked(fd))
        return err_set(x->e, ERR_IN_USE, "'%s' is in use by a running etcd: stop it", path);
    if (st.st_size == 0)
        return 0;
    s->bytes = (size_t)st.st_size;
    s->map = mmap(NULL, s->bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (s->map == MAP_FAILED)
        return err_set(x->e, -errno, "map '%s'", path);
    x->n_segments++;
    int r = log_read(slice_of(s->map, s->bytes), is_last, io_crc, keep_entry, x, x->e);
    return r < 0 ? err_wrap(x->e, r, "'%s'", path) : 0;
}

static int is_segment(const struct dirent *d)
{
    size_t n = strlen(d->d_name);

    return n > 4 && strcmp(d->d_name + n - 4, ".wal") == 0;
}

static int read_log(struct replay *x, const char *dir)
{
    struct dirent **names = NULL;
    uint32_t crc = 0;
    int n = scandir(dir, &names, is_segment, alphasort);
    int r = 0;

    if (n <= 0)
        return err_set(x->e, n < 0 ? -errno : ERR_FORMAT,
                       "no log in '%s': without it nobody knows whether the database is complete",
                       dir);
    x->segments = xcalloc((size_t)n, sizeof *x->segments);
    for (int i = 0; i < n; i++) {
        cleanup_free char *path = xasprintf("%s/%s", dir, names[i]->d_name);
        if (r == 0)
            r = read_segment(x, path, i == n - 1, &crc);
        free(names[i]);
    }
    free(names);
    return r;
}

/* --- applying it --- */

static bool changes_keys(const Steadpb__RaftRequest *req)
{
    return req->request_case != STEADPB__RAFT_REQUEST__REQUEST__NOT_SET &&
           req->request_case != STEADPB__RAFT_REQUEST__REQUEST_MEMBER_ATTRIBUTES;
}

static int change_members(struct apply_ctx *ctx, const struct log_entry *entry)
{
    struct member_change change;
    struct raft_change c;

    if (raft_change_decode(entry->data, entry->type == RAFT_ENTRY_CONF_CHANGE, &c) < 0 ||
        member_change_read(&c, &change) < 0)
        return 0;
    int r = cluster_judge(ctx->cluster, &change) == 0 ? apply_member_change(ctx, &change) : 0;
    member_change_deinit(&change);
    return r;
}

/* old NULL: a change of members. */
static int apply_to_v2(struct replay *x, const struct log_entry *entry,
                       const struct v2_request *old)
{
    struct apply_ctx ctx = {.mvcc = x->m, .cluster = &x->v2->cluster, .arena = &x->arena};
    int r = old ? apply_v2(&ctx, old, &(struct v2_change){0}) : change_members(&ctx, entry);

    if (r < 0)
        return err_set(x->e, r, "apply entry %llu of the log", (unsigned long long)entry->index);
    return 0;
}

static int apply_to_v3(struct replay *x, const struct log_entry *entry)
{
    struct apply_ctx ctx = {.mvcc = x->m,
                            .leases = x->leases,
                            .alarms = &x->alarms,
                            .auth = x->auth,
                            .bcrypt_cost = BCRYPT_COST,
                            .arena = &x->arena};
    ProtobufCMessage *answer;
    const Steadpb__RaftRequest *req = entry_unpack(&x->arena, entry->data);
    bool unsure = !req || (changes_keys(req) && x->alarms.n);
    int r = unsure ? 0 : apply_request(&ctx, req, &answer);
    /* Older releases check less of a transaction, and may have applied it. */
    if (unsure ||
        (r == ERR_PERMISSION_DENIED && req->request_case == STEADPB__RAFT_REQUEST__REQUEST_TXN))
        return err_set(x->e, ERR_FORMAT,
                       "entry %llu of the log is not in the database yet, and users or an alarm "
                       "decide what becomes of it: " OTHER_WAY,
                       (unsigned long long)entry->index);
    if (apply_is_fatal(r))
        return err_set(x->e, MIN(r, -1), "apply entry %llu of the log",
                       (unsigned long long)entry->index);
    return 0;
}

static int apply_entry(struct replay *x, const struct log_entry *entry)
{
    struct v2_request old;
    bool is_old = entry->type == RAFT_ENTRY_NORMAL && v2_request_read(entry->data, &old);
    int r = 0;

    arena_reset(&x->arena);
    if (entry->index > x->applied)
        mvcc_set_applied(x->m, entry->index, entry->term);
    if (is_old || entry->type != RAFT_ENTRY_NORMAL)
        r = entry->index > x->v2->index ? apply_to_v2(x, entry, is_old ? &old : NULL) : 0;
    else if (entry->index > x->applied && entry->data.n)
        r = apply_to_v3(x, entry);
    if (r < 0 || db_change_bytes(x->db) < COMMIT_BYTES)
        return r;
    r = mvcc_flush(x->m);
    return r < 0 ? err_set(x->e, r, "write the store") : db_checkpoint(x->db, x->e);
}

static int add_lease(void *ctx, const struct mvcc_lease *l)
{
    struct replay *x = ctx;

    return lease_add(x->leases, l->id, l->ttl_s, l->remaining_s, 0);
}

static int apply_log(struct replay *x, const struct facts *facts)
{
    static const uint64_t seed[2] = {1, 2}; /* nobody else chooses what is looked up here */

    for (size_t i = 0; i < facts->n_alarms; i++)
        alarm_raise(&x->alarms, facts->alarms[i].member_id,
                    (Etcdserverpb__AlarmType)facts->alarms[i].type);
    x->leases = lease_set_new(LEASE_TTL_MIN_S, seed);
    x->auth = auth_new(seed);
    int r = mvcc_lease_each(x->m, add_lease, x);
    if (r == 0)
        r = records_load(x->m, x->auth);
    for (size_t i = 0; i < x->n && r == 0; i++)
        r = apply_entry(x, &x->entries[i]);
    auth_free(x->auth);
    lease_set_free(x->leases);
    return r;
}

int upstream_replay(const char *wal_dir, const struct facts *facts, struct db *db, struct mvcc *m,
                    struct upstream_v2 *v2, struct err *e)
{
    struct replay x = {.applied = facts->consistent_index,
                       .skipped = MIN(facts->consistent_index, v2->index),
                       .v2 = v2,
                       .db = db,
                       .m = m,
                       .e = e};

    arena_init(&x.arena, REQUEST_BYTES_MAX);
    int r = read_log(&x, wal_dir);
    if (r == 0 && x.n)
        r = apply_log(&x, facts);
    for (size_t i = 0; i < x.n_segments; i++)
        munmap(x.segments[i].map, x.segments[i].bytes);
    free(x.segments);
    free(x.entries);
    arena_deinit(&x.arena);
    return r;
}
