/* The start of a member: its directories, its store, its log, and how it finds its cluster. */
#include "etcd/server/server_internal.h"

#include <fcntl.h>
#include <libgen.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "etcd/apply/records.h"
#include "etcd/cluster/member_id.h"
#include "etcd/server/conf_data.h"
#include "etcd/server/data_dir.h"
#include "etcd/snapshot/install.h"
#include "wal/wal_internal.h"
#include "wire/pb/pb.h"

/* Address space for the store: the index, compaction and copy-on-write go beyond the quota. */
#define DB_MAP_FACTOR    8
#define DB_MAP_QUOTA_MAX (1ULL << 40) /* With a larger quota, the disk decides. */
#define DB_MAP_MIN       (16ULL << 30)
/* Of an empty member: two segments of the log, the store's headroom in pages that may end half
 * full, and some for what is rounded up. */
#define ROOM_WANTED (2 * WAL_SEGMENT_BYTES + 2 * SPACE_HEADROOM + (8u << 20))

/* --- the settings --- */

int server_open_conf(struct server *s, struct err *e)
{
    const struct etcd_conf *c = s->conf;
    int r = etcd_conf_check_cluster(c, e);

    if (r == 0)
        r = autocompact_init(&s->autocompact, c->compaction_mode == COMPACT_PERIODIC,
                             c->compaction_retention, server_now_ns(s), e);
    if (r == 0)
        r = server_auth_open(s, e);
    if (r == 0 && c->access_log)
        r = access_log_open(c->access_log, &s->access_log, e);
    return r;
}

int server_check_conf(const struct etcd_conf *conf, struct err *e)
{
    cleanup_free struct server *s = xcalloc(1, sizeof *s);

    s->conf = conf;
    s->clock = clock_system;
    server_auth_init(s);
    int r = server_open_conf(s, e);
    server_auth_free(s);
    access_log_close(s->access_log);
    return r;
}

/* These settings count at the first start only, which surprises who changes them later. */
static void warn_of_stale_settings(const struct server *s)
{
    const struct etcd_conf *c = s->conf;
    char *const *urls = s->cluster.members[0].peer_urls;

    if (etcd_conf_listed_members(c) > 1)
        log_warn("etcdserver",
                 "this member is alone in its cluster, though --initial-cluster names others: they "
                 "are added with 'etcdctl member add'",
                 LOG_STR("initial-cluster", c->initial_cluster));
    if (urls[0] && !urls_equal(urls, c->initial_advertise_peer_urls))
        log_warn("etcdserver",
                 "this member keeps its peer URL, though --initial-advertise-peer-urls differs: it "
                 "is changed with 'etcdctl member update'",
                 LOG_HEX("local-member-id", s->member_id), LOG_STR("peer-url", urls[0]));
}

int server_check_data(const struct server *s, struct err *e)
{
    const struct member_data data = {
        .cluster = &s->cluster,
        .member_id = s->member_id,
        .configured_alone = data_dir_configured_alone(s->conf->data_dir),
        /* A leader's entries have a later term, and a restored log begins with a snapshot. */
        .only_founded = s->cluster.n > 1 && s->log.last == s->cluster.n && !s->log.marked_index &&
                        raft_term_at(s->raft, s->log.last) == 1};
    int r = etcd_conf_check_data(s->conf, &data, e);

    if (r == 0 && server_is_alone(s))
        warn_of_stale_settings(s);
    return r;
}

/* --- directories --- */

/* The name lasts, also when who made it was killed before he had seen to that. */
static int sync_name(const char *path)
{
    int r = file_sync_parent(AT_FDCWD, path);

    if (r != -EACCES && r != -EINVAL && r != -EROFS)
        return r;
    /* A parent that may not be read, or is on a file system that syncs no directories: what holds a
     * new directory's name is on that directory's own. */
    cleanup_close int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 || syncfs(fd) < 0 ? -errno : 0;
}

static int make_dir(const char *path, bool sync, struct err *e)
{
    if (mkdir(path, 0700) < 0 && errno != EEXIST)
        return err_set(e, -errno, "make directory '%s'", path);
    int r = sync ? sync_name(path) : 0;
    return r < 0 ? err_set(e, r, "sync the name of directory '%s'", path) : 0;
}

static int make_dirs(const struct etcd_conf *c, char *const paths[3], struct err *e)
{
    bool sync = !c->unsafe_no_fsync;
    int r = make_dir(c->data_dir, sync, e);

    for (size_t i = 0; i < 3 && r == 0; i++)
        r = make_dir(paths[i], sync, e);
    return r;
}

/* --- the log --- */

/* What the log holds: entries that are not applied yet, and of older ones the terms, by which other
 * members' logs are compared with ours. */
struct restored {
    struct raft_entry *list;
    size_t n, cap;
    uint64_t applied;
    uint64_t bytes; /* All entries together have so many. */
    struct term_run {
        uint64_t first, term;
    } *runs;
    size_t nruns, runs_cap;
    uint64_t older; /* the last entry that only has a term here */
    enum raft_entry_type first_type;
};

static void keep_term(struct restored *x, const struct raft_entry *entry)
{
    x->older = entry->index;
    if (x->nruns && x->runs[x->nruns - 1].term == entry->term)
        return;
    if (x->nruns == x->runs_cap) {
        x->runs_cap = x->runs_cap ? x->runs_cap * 2 : 16;
        x->runs = xrealloc(x->runs, x->runs_cap * sizeof *x->runs);
    }
    x->runs[x->nruns++] = (struct term_run){entry->index, entry->term};
}

static int keep_entry(void *ctx, const struct raft_entry *entry)
{
    struct restored *x = ctx;

    x->bytes += entry->data.n;
    if (entry->index == 1)
        x->first_type = entry->type;
    if (entry->index <= x->applied) {
        keep_term(x, entry);
        return 0;
    }
    if (x->n == x->cap) {
        x->cap = x->cap ? x->cap * 2 : 256;
        x->list = xrealloc(x->list, x->cap * sizeof *x->list);
    }
    uint8_t *copy = xmalloc(entry->data.n);
    if (entry->data.n)
        memcpy(copy, entry->data.p, entry->data.n);
    x->list[x->n] = *entry;
    x->list[x->n++].data.p = copy;
    return 0;
}

static void free_restored(struct restored *x)
{
    for (size_t i = 0; i < x->n; i++)
        free((void *)(uintptr_t)x->list[i].data.p);
    free(x->list);
    free(x->runs);
}

static void report_torn(const struct wal_recovered *rec)
{
    if (rec->torn_bytes == 0)
        return;
    log_warn("wal",
             "cut off an unfinished write at the end of the log; nothing in it was acknowledged",
             LOG_STR("file", rec->torn_file), LOG_U64("offset", rec->torn_offset),
             LOG_U64("bytes", rec->torn_bytes));
}

static int check_log_fits(const struct wal_recovered *rec, uint64_t applied, struct err *e)
{
    if (applied > rec->last_index)
        return err_set(
            e, ERR_DATA_DAMAGED,
            "the log ends at index %" PRIu64 " but the store holds index %" PRIu64
            ": log files are missing or from another member; restore both from the same place",
            rec->last_index, applied);
    if (applied < rec->snap_index)
        return err_set(e, ERR_DATA_DAMAGED,
                       "the log begins behind index %" PRIu64
                       " but the store holds only index %" PRIu64
                       ": the store's file is older than the log; restore both from the same place",
                       rec->snap_index, applied);
    return 0;
}

/* The first entries of a new cluster, which each of its first members writes for itself: they must
 * be the same everywhere, so they are upstream's. */
static int write_first_entries(struct server *s, const struct cluster *first,
                               struct wal_recovered *io_rec, struct restored *x, struct err *e)
{
    cleanup_buf struct buf frame, text, data;

    buf_init(&frame, WAL_FRAME_BYTES_MAX);
    buf_init(&text, CLUSTER_JSON_MAX);
    buf_init(&data, 2 * CLUSTER_JSON_MAX);
    wal_frame_begin(&frame);
    for (size_t i = 0; i < first->n; i++) {
        struct member_change change = {.type = RAFT_ADD_VOTER, .member = first->members[i]};
        struct raft_change c;
        int r = member_change_write(&change, 0, &text, &c);
        buf_clear(&data);
        if (r == 0)
            r = raft_change_encode(&c, true, &data);
        struct raft_entry entry = {
            .term = 1, .index = i + 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = buf_slice(&data)};
        if (r == 0)
            r = wal_frame_entry(&frame, &entry);
        if (r < 0)
            return err_set(e, r, "--initial-cluster is too long");
        keep_entry(x, &entry);
    }
    io_rec->hard_state = (struct raft_hard_state){.term = 1, .commit = first->n};
    io_rec->last_index = first->n;
    io_rec->last_term = 1;
    wal_frame_hard_state(&frame, &io_rec->hard_state);
    return wal_write(s->wal, &frame, first->n, e);
}

static int start_raft(struct server *s, const struct wal_recovered *rec, const struct restored *x,
                      struct err *e)
{
    const struct etcd_conf *c = s->conf;
    struct raft_config members;
    struct raft_conf rc = {.id = s->member_id,
                           .config = &members,
                           .election_ticks = (unsigned)(c->election_ms / c->heartbeat_ms),
                           .pre_vote = c->pre_vote,
                           .message_bytes_max = MESSAGE_BYTES_MAX,
                           .unapplied_max = x->n + UNAPPLIED_MAX + UNAPPLIED_RESERVE,
                           .uncommitted_bytes_max = UNCOMMITTED_BYTES_MAX};

    /* Below the mark a segment may hold older entries, until it is removed whole. The term at
     * `begun` is kept, since a snapshot for the member that was added there has to name it. */
    uint64_t begin = MAX(s->cluster.begun, rec->snap_index + 1);

    cluster_config(&s->cluster, &members);
    int r = raft_new(&rc, &rec->hard_state, rec->snap_index, rec->snap_term, rec->last_index,
                     rec->last_term, x->applied, &s->raft, e);
    for (size_t i = 0; i < x->nruns && r == 0; i++) {
        uint64_t end = i + 1 < x->nruns ? x->runs[i + 1].first - 1 : x->older;
        for (uint64_t k = MAX(x->runs[i].first, begin); k <= end && r == 0; k++)
            r = raft_restore_term(s->raft, k, x->runs[i].term);
    }
    for (size_t i = 0; i < x->n && r == 0; i++)
        r = raft_restore(s->raft, &x->list[i]);
    return r < 0 && !e->msg[0] ? err_set(e, r, "bring the log back") : r;
}

/* A store of the first stead knows one member, and its log does not say how that one came to be. */
static int know_lone_member(struct server *s, const struct restored *x)
{
    struct member_change change = {.type = RAFT_ADD_VOTER,
                                   .member = {.id = s->member_id,
                                              .name = s->conf->name,
                                              .peer_urls = s->conf->initial_advertise_peer_urls,
                                              .client_urls = s->conf->advertise_client_urls}};

    cluster_apply(&s->cluster, &change);
    s->cluster.begun = x->n ? x->list[x->n - 1].index : x->applied;
    return apply_store_cluster(&(struct apply_ctx){.mvcc = s->mvcc, .cluster = &s->cluster});
}

static int create_log(struct server *s, const char *dir, uint64_t applied, struct cluster *first,
                      struct err *e)
{
    if (applied > 0)
        return err_set(e, ERR_DATA_DAMAGED,
                       "no log in '%s' although the store holds index %" PRIu64
                       ": put the log's files back, or restore from a snapshot",
                       dir, applied);
    int r = s->member_id ? 0 : server_find_cluster(s, first, e);
    struct wal_meta meta = {s->cluster_id, s->member_id};
    return r < 0 ? r : wal_create_conf(dir, &meta, s->machine->wal, e);
}

/* The log has ids but no entries: the first start was cut off, or has not heard from the cluster
 * that it joins. A cluster of one can go on with those ids, because nobody else computes them. */
static int match_empty_log(struct server *s, const char *dir, const struct wal_meta *meta,
                           struct cluster *first, struct err *e)
{
    int r = s->member_id ? 0 : server_find_cluster(s, first, e);

    if (r < 0)
        return r;
    if (first->n == 1 && meta->cluster_id == cluster_id_make(&meta->member_id, 1))
        first->members[0].id = meta->member_id;
    else if (s->member_id != meta->member_id || s->cluster_id != meta->cluster_id)
        return err_set(e, ERR_CONFIG,
                       "'%s' was begun for member %" PRIx64 " of cluster %" PRIx64
                       ", but by the settings this is member %" PRIx64 " of cluster %" PRIx64
                       ": that log holds no entries; move it aside and start again",
                       dir, meta->member_id, meta->cluster_id, s->member_id, s->cluster_id);
    return 0;
}

/* first: as of server_find_cluster, which has run already if s->member_id is set. */
static int open_log(struct server *s, const char *dir, struct cluster *first, struct err *e)
{
    struct wal_recovered rec = {0};
    struct restored x = {0};
    uint64_t term;

    mvcc_applied(s->mvcc, &x.applied, &term);
    int r = wal_exists(dir) ? 0 : create_log(s, dir, x.applied, first, e);
    if (r == 0)
        r = wal_open_conf(dir, 0, keep_entry, &x, s->machine->wal, &rec, &s->wal, e);
    if (r == 0) {
        report_torn(&rec);
        s->log.marked_index = rec.snap_index;
        s->cut.allowed = s->cut.next = (struct log_place){rec.snap_index, rec.snap_term};
        /* What earlier runs have written counts too, or each restart would lengthen the log. */
        s->cut.log_bytes = s->stats.wal_bytes - x.bytes;
        r = check_log_fits(&rec, x.applied, e);
    }
    if (r == 0 && rec.last_index == 0)
        r = match_empty_log(s, dir, &rec.meta, first, e);
    s->cluster_id = rec.meta.cluster_id;
    s->member_id = rec.meta.member_id;
    if (r == 0 && rec.last_index == 0 && first->n)
        r = write_first_entries(s, first, &rec, &x, e);
    if (r == 0 && !s->cluster.n && (x.applied || (x.n && x.first_type == RAFT_ENTRY_NORMAL)))
        r = know_lone_member(s, &x);
    if (r == 0)
        r = start_raft(s, &rec, &x, e);
    s->log.hard_state = rec.hard_state;
    s->log.last = rec.last_index;
    s->log.commit = rec.hard_state.commit;
    proposals_init(&s->proposals, s->member_id, clock_wall_ns(&s->clock) / NS_PER_MS);
    free_restored(&x);
    return r;
}

/* --- the store --- */

static int restore_lease(void *ctx, const struct mvcc_lease *l)
{
    struct server *s = ctx;

    return lease_add(s->leases, l->id, l->ttl_s, l->remaining_s, server_now_ns(s));
}

static int restore_facts(struct server *s, struct err *e)
{
    struct arena a;
    struct slice v;
    int r = mvcc_lease_each(s->mvcc, restore_lease, s);

    arena_init(&a, LIMIT_REQUEST_BYTES);
    if (r == 0 && (r = mvcc_meta_get(s->mvcc, "alarms", &a, &v)) == 0)
        r = alarm_decode(&s->alarms, v);
    if (r == 0 || r == ERR_KEY_NOT_FOUND)
        r = records_load(s->mvcc, s->auth);
    arena_deinit(&a);
    return r < 0 ? err_set(e, r, "read leases, alarms and users from the store")
                 : server_load_members(s, e);
}

static int64_t min_lease_ttl_s(const struct etcd_conf *c)
{
    return (int64_t)((c->election_ms * 3 / 2 + 999) / 1000); /* ceil(1.5 election timeouts) */
}

static void fill_header(void *server, Etcdserverpb__ResponseHeader *ret)
{
    server_header(server, ret);
}

static void make_watches(struct server *s)
{
    struct watch_hub_conf wc = {
        .header = fill_header,
        .fetch = server_fetch_events,
        .header_ctx = s,
        .mvcc = s->mvcc,
        .progress_interval_ns = s->conf->watch_progress_ns,
        .fragment_bytes = s->conf->max_request_bytes + LIMIT_GRPC_OVERHEAD,
        .seed = {rng_u64(&s->rng), rng_u64(&s->rng)},
    };

    s->watches = watch_hub_new(&wc);
}

int server_open_store(struct server *s, struct err *e)
{
    uint64_t quota = server_quota_bytes(s);
    cleanup_free char *path = xasprintf("%s/db", s->snap_dir);
    struct db_conf dc = {.path = path,
                         .map_bytes = quota && quota <= DB_MAP_QUOTA_MAX
                                          ? MAX(quota * DB_MAP_FACTOR, DB_MAP_MIN)
                                          : DB_MAP_DISK,
                         .random_reads = true,
                         .unsafe_no_fsync = s->conf->unsafe_no_fsync};
    uint64_t seed[2] = {rng_u64(&s->rng), rng_u64(&s->rng)};
    int r = db_open(&dc, &s->db, e);

    if (r == 0)
        r = mvcc_open(s->db, &s->mvcc, e);
    if (r < 0)
        return r;
    s->quota.exempt_bytes = UINT64_MAX;
    mvcc_set_memtable_limit(s->mvcc, s->machine->memtable_bytes);
    s->leases = lease_set_new(min_lease_ttl_s(s->conf), seed);
    s->auth = auth_new(seed);
    if (!s->watches)
        make_watches(s);
    return restore_facts(s, e);
}

void server_close_store(struct server *s)
{
    mvcc_free(take_ptr(&s->mvcc));
    db_close(take_ptr(&s->db));
    lease_set_free(take_ptr(&s->leases));
    auth_free(take_ptr(&s->auth));
    tokens_clear(&s->callers.simple); /* the next store may know of passwords that were changed */
    cluster_deinit(&s->cluster);
    s->alarms = (struct alarm_set){0};
}

/* --- the member --- */

/* A store that was received and had not yet taken its place when the member ended. */
static int finish_install(struct server *s, const char *wal_dir, struct err *e)
{
    struct wal_recovered rec = {0};
    struct wal *w = NULL;

    if (!install_pending(s->snap_dir) || !wal_exists(wal_dir))
        return 0;
    int r = wal_open_conf(wal_dir, UINT64_MAX, NULL, NULL, s->machine->wal, &rec, &w, e);
    wal_close(w);
    if (r == 0)
        r = install_finish(s->snap_dir, rec.snap_index, e);
    return MIN(r, 0);
}

static int say_room_wanted(int r, const char *data_dir, struct err *e)
{
    cleanup_free char *parent = xstrdup(data_dir);
    struct statvfs st;

    if (r != -ENOSPC && r != -EDQUOT && r != ERR_NO_SPACE)
        return r;
    if (statvfs(data_dir, &st) < 0 && statvfs(dirname(parent), &st) < 0)
        return r;
    return err_say(e, r,
                   "%s; the disk of '%s' has %" PRIu64 " MiB free, and a member wants at least "
                   "%llu MiB beside its data: make room, or give another --data-dir",
                   e->msg, data_dir, (uint64_t)st.f_bavail * st.f_frsize >> 20, ROOM_WANTED >> 20);
}

int server_open_member(struct server *s, struct err *e)
{
    const struct etcd_conf *c = s->conf;
    cleanup_free char *member = xasprintf("%s/member", c->data_dir);
    cleanup_free char *wal = data_dir_log(c->data_dir, c->wal_dir);
    cleanup_free char *db = xasprintf("%s/snap/db", member);
    struct cluster first = {0};
    enum data_dir_state state;
    int r = data_dir_look(c->data_dir, c->wal_dir, &state, e);

    s->snap_dir = xasprintf("%s/snap", member);
    /* Before anything is made. A store without a log is looked into first: it may hold data. */
    if (r == 0 && state == DATA_DIR_NEW && access(db, F_OK) < 0)
        r = server_find_cluster(s, &first, e);
    if (r == 0)
        r = make_dirs(c, (char *const[]){member, s->snap_dir, wal}, e);
    if (r == 0)
        r = finish_install(s, wal, e);
    if (r == 0)
        r = server_open_store(s, e);
    s->readiness.agreed = version_of(s->cluster.version);
    if (r == 0 && c->force_new_cluster && wal_exists(wal))
        r = server_stand_alone(s, wal, e);
    if (r == 0)
        r = open_log(s, wal, &first, e);
    if (r == 0)
        server_record_forced(s);
    if (r == 0)
        r = server_peers_open(s, s->peer_tls, e);
    s->writer = log_writer_new(s->machine, s->wal, server_log_done, s);
    cluster_deinit(&first);
    return say_room_wanted(r, c->data_dir, e);
}
