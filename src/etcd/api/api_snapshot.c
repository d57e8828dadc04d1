/*
 * Maintenance.Snapshot: the store as a stream, while writes go on. A client gets upstream's bbolt
 * file unless it asks for our own, so that upstream's tools can restore what they have saved.
 *
 *   working (another thread: a consistent copy into an unlinked temporary file)
 *     -> sending (pieces, as fast as the client takes them) -> the SHA-256 of all before -> done
 *
 * Another thread also reads and hashes each chunk, so working and sending take turns.
 *
 * The copy exists so that the engine's read transaction ends with it, however slowly the client
 * reads: an open one would keep the store from reusing pages.
 *
 * A copy of a large store would triple the disk's work and evict the page cache. So our own file is
 * then sent as it lies, and is copied only if the client turns out to be slow.
 *
 * Where the disk has no room for a copy, and a backup is wanted most, that transaction stays open:
 * our own file is sent as it lies, and a bbolt file is made a chunk at a time.
 * Then the client has to keep taking, and gives way when writes would be
 * refused for it.
 *
 * Backup.Increment, which is ours, goes the same way with an increment in the place of the copy.
 */
#include "etcd/api/api.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <unistd.h>

#include "base/log.h"
#include "etcd/api/access.h"
#include "etcd/server/conf.h"
#include "etcd/store/db_root.h"
#include "etcd/server/server.h"
#include "etcd/server/server_metrics.h"
#include "etcd/snapshot/backup.h"
#include "etcd/snapshot/snapshot.h"
#include "increment.pb-c.h"
#include "wire/pb/pb.h"

#define SNAPSHOT_PIECE     (32u * 1024)  /* upstream's */
#define SNAPSHOT_QUEUE_MAX (256u * 1024) /* pieces waiting on the stream */
#define CHUNK_BYTES        (512u * 1024) /* A sync waits 4 ms behind such a read on a cloud volume. */
#define COPY_BYTES_MAX     (64u << 20)   /* Our own file is copied at once up to this size. */
#define GROWTH_SHARE       8 /* Beyond it, once the file has grown by an eighth under the open view. */
#define SNAPSHOT_SUM_BYTES 32
#define COPIES_MAX                                                                                 \
    4 /* on disk at a time, each as large as the store: for backups, not for many who wait */
#define STALLED_NS                                                                                 \
    (10 * NS_PER_S) /* a client that took nothing for so long gives way to a new one */

enum format { FORMAT_BBOLT, FORMAT_NATIVE, FORMAT_INCREMENT };

/* Where the bytes for the client come from. */
enum source {
    SOURCE_COPY,   /* fd */
    SOURCE_STORE,  /* the store's own file, through the open view */
    SOURCE_STREAM, /* chunk, which stream makes from the open view */
};

struct snapshot {
    struct list link;       /* in server_snapshots */
    struct grpc_call *call; /* NULL: gone */
    struct server *server;
    enum format format;
    int64_t since;            /* of an increment */
    struct commit_wait wait;  /* until a view shows what was acknowledged before the request */
    MDB_txn *view;            /* NULL: ended */
    struct ticker ticker;     /* in its list while the view is open for sending */
    struct db_root_page root; /* what the view shows */
    uint64_t file_bytes;      /* The store's file was so long then. */
    bool working;             /* or waits to; the fields from source to err are the worker's */
    atomic_bool gone;         /* the call, while working */
    enum source source;
    bool copy_tried;
    int fd;
    uint8_t *buffer; /* It holds a chunk of either file. */
    struct backup_stream *stream;
    struct slice chunk; /* what is left of it to send */
    uint64_t size;
    struct err err;
    uint64_t sent;
    EVP_MD_CTX *sum;
    uint64_t began_ns, moved_ns; /* moved: when the client last took something */
};
struct snapshot_state {
    struct snapshot *snapshot;
};

static void end_view(struct snapshot *sn)
{
    backup_stream_free(take_ptr(&sn->stream));
    if (sn->view)
        server_view_end(sn->server, sn->view);
    sn->view = NULL;
}

static void snapshot_free(struct snapshot *sn)
{
    end_view(sn);
    list_del(&sn->ticker.link);
    list_del(&sn->link);
    if (sn->fd >= 0)
        server_close_copy(sn->server, sn->fd);
    EVP_MD_CTX_free(sn->sum);
    free(sn->buffer);
    free(sn);
}

/* --- in another thread --- */

static int write_bbolt(struct snapshot *sn)
{
    struct db *db = server_db(sn->server);
    /* The size is known only at the end, and that of our own file is the best guess. */
    int r = db_copy_fits(db, db_copy_bytes(&sn->root));

    if (r == 0)
        r = backup_write(db, sn->view, sn->fd, true, &sn->gone, &sn->size, &sn->err);
    return r;
}

static int stream_bbolt(struct snapshot *sn)
{
    sn->source = SOURCE_STREAM;
    return backup_stream_new(server_db(sn->server), sn->view, &sn->gone, &sn->stream, &sn->size,
                             &sn->err);
}

static int write_native(struct snapshot *sn)
{
    sn->size = db_copy_bytes(&sn->root);
    return db_copy(server_db(sn->server), &sn->root, sn->fd, &sn->gone);
}

static int stream_native(struct snapshot *sn)
{
    sn->source = SOURCE_STORE;
    sn->size = db_copy_bytes(&sn->root);
    return 0;
}

static int write_increment(struct snapshot *sn)
{
    return snapshot_write(server_db(sn->server), sn->view, sn->since, sn->fd, &sn->gone, &sn->size,
                          &sn->err);
}

static const struct {
    const char *name;
    int (*write)(struct snapshot *sn);  /* into fd */
    int (*stream)(struct snapshot *sn); /* prepares to send without a copy; NULL: it cannot */
} formats[] = {
    [FORMAT_BBOLT] = {"bbolt", write_bbolt, stream_bbolt},
    [FORMAT_NATIVE] = {"native", write_native, stream_native},
    [FORMAT_INCREMENT] = {"increment", write_increment, NULL},
};

static int copy_run(void *arg)
{
    struct snapshot *sn = arg;
    cleanup_free char *path =
        xasprintf("%s/member/snap/copy.tmp.XXXXXX", server_conf(sn->server)->data_dir);

    if (atomic_load(&sn->gone))
        return ERR_STOPPED;
    sn->copy_tried = true;
    sn->source = SOURCE_COPY;
    sn->fd = mkostemp(path, O_CLOEXEC);
    int r = sn->fd < 0 ? -errno : 0;
    if (r == 0) {
        unlink(path);
        r = formats[sn->format].write(sn);
    }
    if (r != -ENOSPC && r != -EDQUOT)
        return r;
    if (sn->fd >= 0)
        close(take_fd(&sn->fd));
    return formats[sn->format].stream ? formats[sn->format].stream(sn) : ERR_NO_SPACE;
}

static int read_chunk(struct snapshot *sn)
{
    const size_t n = MIN((uint64_t)CHUNK_BYTES, sn->size - sn->sent);

    if (sn->source == SOURCE_STREAM)
        return backup_stream_next(sn->stream, &sn->chunk);
    sn->buffer = sn->buffer ?: db_read_buffer(CHUNK_BYTES);
    sn->chunk = slice_of(sn->buffer, n);
    if (sn->source == SOURCE_STORE)
        return db_read_copy(server_db(sn->server), &sn->root, sn->buffer, n, sn->sent);
    const ssize_t got = pread(sn->fd, sn->buffer, n, (off_t)sn->sent);
    return got == (ssize_t)n ? 0 : got < 0 ? -errno : -EIO;
}

static int chunk_run(void *arg)
{
    struct snapshot *sn = arg;
    const int r = read_chunk(sn);

    if (r == 0)
        EVP_DigestUpdate(sn->sum, sn->chunk.p, sn->chunk.n);
    return r;
}

/* --- on the loop --- */

static int send_blob(struct snapshot *sn, const uint8_t *p, size_t n, uint64_t remaining)
{
    Etcdserverpb__SnapshotResponse resp = ETCDSERVERPB__SNAPSHOT_RESPONSE__INIT;

    resp.blob = PB_BYTES(slice_of(p, n));
    resp.remaining_bytes = remaining;
    resp.version = (char *)(uintptr_t)ETCD_CLUSTER_VERSION;
    return grpc_call_send(sn->call, &resp.base);
}

static int send_piece(struct snapshot *sn)
{
    const uint8_t *piece = sn->chunk.p;
    const size_t n = MIN((size_t)SNAPSHOT_PIECE, sn->chunk.n);

    sn->chunk = slice_skip(sn->chunk, n);
    sn->sent += n;
    sn->moved_ns = server_now_ns(sn->server);
    return send_blob(sn, piece, n, sn->size - sn->sent);
}

static void finish(struct snapshot *sn, int r)
{
    uint8_t sum[SNAPSHOT_SUM_BYTES];
    struct grpc_call *c = sn->call;
    struct snapshot_state *st = grpc_call_state(c);

    st->snapshot = NULL;
    if (r == 0) {
        EVP_DigestFinal_ex(sn->sum, sum, NULL);
        r = send_blob(sn, sum, sizeof sum, 0);
    }
    if (r == 0)
        histogram_observe_ns(&server_metrics(sn->server)->snapshot,
                             server_now_ns(sn->server) - sn->began_ns);
    if (r == 0)
        log_info("snapshot", "sent database snapshot to client", LOG_U64("total-bytes", sn->size),
                 LOG_U64("took-ms", (server_now_ns(sn->server) - sn->began_ns) / NS_PER_MS));
    else
        log_info("snapshot", "failed to send a snapshot", LOG_U64("total-bytes", sn->size),
                 LOG_STR("error", sn->err.msg[0] ? sn->err.msg : err_text(r)));
    snapshot_free(sn);
    if (r == ERR_NO_SPACE) /* the code's own text speaks of the quota */
        grpc_call_finish(c, GRPC_RESOURCE_EXHAUSTED,
                         "etcdserver: the member's disk is full: make room on it, or stop the "
                         "member and copy member/snap/db");
    else if (r < 0)
        grpc_call_fail(c, r);
    else
        grpc_call_finish(c, GRPC_OK, NULL);
}

static void work_after(void *arg, int result);
static void copy_after(void *arg, int result);

/* Whether the open view has cost so much that a copy should take its place. The copy differs only
 * in free pages, so the stream goes on at the same offset. */
static bool wants_copy(const struct snapshot *sn)
{
    return !sn->copy_tried &&
           (db_size(server_db(sn->server)) > sn->file_bytes + sn->file_bytes / GROWTH_SHARE ||
            server_now_ns(sn->server) - sn->moved_ns >= STALLED_NS);
}

static void work(struct snapshot *sn)
{
    sn->working = true;
    if (db_views_stopped(server_db(sn->server)))
        finish(sn, ERR_STOPPED);
    else if (wants_copy(sn))
        server_offload(sn->server, copy_run, copy_after, sn);
    else if (sn->source == SOURCE_STREAM)
        server_offload(sn->server, chunk_run, work_after, sn);
    else
        server_offload_short(sn->server, chunk_run, work_after, sn);
}

static void snapshot_pump(struct snapshot *sn)
{
    int r = 0;

    while (r == 0 && sn->chunk.n > 0 && grpc_call_queued(sn->call) < SNAPSHOT_QUEUE_MAX)
        r = send_piece(sn);
    if (r < 0 || sn->sent == sn->size)
        finish(sn, r);
    else if (sn->chunk.n == 0)
        work(sn);
}

/* The open view costs others: it is not for a client that has stopped taking, nor while writes are
 * refused. */
static void watch_direct(struct ticker *t)
{
    struct snapshot *sn = container_of(t, struct snapshot, ticker);

    if (sn->working)
        return;
    if (server_disk_full(sn->server))
        finish(sn, ERR_NO_SPACE);
    else if (wants_copy(sn))
        work(sn);
    else if (server_now_ns(sn->server) - sn->moved_ns >= STALLED_NS)
        finish(sn, ERR_TIMEOUT);
}

static void work_after(void *arg, int result)
{
    struct snapshot *sn = arg;

    sn->working = false;
    sn->moved_ns = server_now_ns(sn->server);
    if (result == 0 && sn->source != SOURCE_COPY && server_disk_full(sn->server))
        result = ERR_NO_SPACE;
    if (!sn->call)
        snapshot_free(sn);
    else if (result < 0)
        finish(sn, result);
    else
        snapshot_pump(sn);
}

static void copy_after(void *arg, int result)
{
    struct snapshot *sn = arg;

    list_del(&sn->ticker.link);
    if (result == 0 && sn->call && sn->sent == 0)
        log_info("snapshot", "sending database snapshot to client",
                 LOG_STR("format", formats[sn->format].name), LOG_U64("total-bytes", sn->size));
    if (result < 0 || sn->source == SOURCE_COPY) {
        end_view(sn);
    } else {
        if (sn->copy_tried)
            log_info("snapshot",
                     "no room on the disk for a copy; sending from the store's own file");
        sn->ticker.tick = watch_direct;
        server_on_tick(sn->server, &sn->ticker);
    }
    work_after(sn, result);
}

/* Room on the disk for one more copy: where there are too many, the one whose client has taken
 * nothing for the longest time goes, if that is long. */
static bool make_room(struct server *s)
{
    struct snapshot *idle = NULL;
    size_t n = 0;

    list_for_each (it, server_snapshots(s)) {
        struct snapshot *sn = container_of(it, struct snapshot, link);
        n++;
        if (!sn->working && (!idle || sn->moved_ns < idle->moved_ns))
            idle = sn;
    }
    if (n < COPIES_MAX)
        return true;
    if (!idle || server_now_ns(s) - idle->moved_ns < STALLED_NS)
        return false;
    finish(idle, ERR_TIMEOUT);
    return true;
}

static void on_committed(struct commit_wait *w)
{
    struct snapshot *sn = container_of(w, struct snapshot, wait);
    struct server *s = sn->server;

    if (!sn->call) {
        snapshot_free(sn);
        return;
    }
    server_reserve_space(s); /* before the copy takes it */
    int r = sn->sum && EVP_DigestInit_ex(sn->sum, EVP_sha256(), NULL) == 1 ? 0 : ERR_INTERNAL;
    if (r == 0) /* the view may show what was written since the call came */
        r = access_check(sn->call, NULL);
    if (r == 0)
        r = server_view_begin(s, &sn->view);
    if (r == 0)
        r = db_view_root(server_db(s), sn->view, &sn->root);
    sn->file_bytes = db_size(server_db(s));
    if (r < 0)
        finish(sn, r);
    else if (sn->format == FORMAT_NATIVE && sn->file_bytes > COPY_BYTES_MAX)
        copy_after(sn, stream_native(sn));
    else
        server_offload(s, copy_run, copy_after, sn);
}

static void begin(struct grpc_call *c, enum format format, int64_t since)
{
    struct server *s = grpc_call_app(c);
    struct snapshot_state *st = grpc_call_state(c);

    if (!make_room(s)) {
        grpc_call_fail(c, ERR_TOO_MANY_REQUESTS);
        return;
    }
    struct snapshot *sn = xcalloc(1, sizeof *sn);
    list_add_tail(server_snapshots(s), &sn->link);
    sn->call = c;
    sn->server = s;
    sn->format = format;
    sn->since = since;
    list_init(&sn->ticker.link);
    sn->fd = -1;
    sn->began_ns = server_now_ns(s);
    sn->sum = EVP_MD_CTX_new();
    sn->wait.done = on_committed;
    sn->working = true;
    st->snapshot = sn;
    server_when_committed(s, &sn->wait);
}

static void on_snapshot(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    begin(c, ((const Steadpb__SnapshotRequest *)msg)->native ? FORMAT_NATIVE : FORMAT_BBOLT, 0);
}

static void on_increment(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    int64_t since = ((const Steadpb__IncrementRequest *)msg)->since;

    if (since > 0)
        begin(c, FORMAT_INCREMENT, since);
    else
        grpc_call_finish(c, GRPC_INVALID_ARGUMENT,
                         "etcdserver: since must be a revision from 1 on");
}

static void on_cancel(struct grpc_call *c)
{
    struct snapshot_state *st = grpc_call_state(c);

    if (!st->snapshot)
        return;
    if (!st->snapshot->working) {
        snapshot_free(st->snapshot);
        return;
    }
    st->snapshot->call = NULL; /* work_after frees */
    atomic_store(&st->snapshot->gone, true);
}

static void on_writable(struct grpc_call *c)
{
    struct snapshot_state *st = grpc_call_state(c);

    if (st->snapshot && !st->snapshot->working)
        snapshot_pump(st->snapshot);
}

const struct grpc_method snapshot_methods[] = {
    {.path = "/etcdserverpb.Maintenance/Snapshot",
     .request = &steadpb__snapshot_request__descriptor,
     .server_streaming = true,
     .state_size = sizeof(struct snapshot_state),
     .on_message = on_snapshot,
     .on_cancel = on_cancel,
     .on_writable = on_writable},
    {.path = "/steadpb.Backup/Increment",
     .request = &steadpb__increment_request__descriptor,
     .server_streaming = true,
     .state_size = sizeof(struct snapshot_state),
     .on_message = on_increment,
     .on_cancel = on_cancel,
     .on_writable = on_writable},
    {0},
};
