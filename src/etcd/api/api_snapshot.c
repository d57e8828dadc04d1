/*
 * Maintenance.Snapshot: the store's file as a stream, while writes go on.
 *
 *   COPYING (worker thread: a consistent copy into an unlinked temporary file)
 *     -> SENDING (pieces, as fast as the client takes them) -> SUM (SHA-256 of all before, as
 * upstream) -> done
 *
 * The copy exists so that the engine's read transaction ends with it, however slowly the client
 * reads: an open one would keep the store from reusing pages.
 *
 * Where the disk has no room for a copy, and a backup is wanted most, the store's own file is sent
 * while that transaction stays open. Then the client has to keep taking, and gives way when writes
 * would be refused for it.
 *
 * Backup.Increment, which is ours, goes the same way with an increment in the place of the copy.
 */
#include "etcd/api/api.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "etcd/api/access.h"
#include "etcd/server/conf.h"
#include "etcd/store/db_root.h"
#include "etcd/server/server.h"
#include "etcd/snapshot/snapshot.h"
#include "increment.pb-c.h"
#include "wire/pb/pb.h"

#define SNAPSHOT_PIECE     (32u * 1024)  /* upstream's */
#define SNAPSHOT_QUEUE_MAX (256u * 1024) /* pieces waiting on the stream */
#define SNAPSHOT_SUM_BYTES 32
#define COPIES_MAX                                                                                 \
    4 /* on disk at a time, each as large as the store: for backups, not for many who wait */
#define STALLED_NS                                                                                 \
    (10 * NS_PER_S) /* a client that took nothing for so long gives way to a new one */

struct snapshot {
    struct list link;       /* in server_snapshots */
    struct grpc_call *call; /* NULL: gone */
    struct server *server;
    struct commit_wait wait;  /* until a view shows what was acknowledged before the request */
    MDB_txn *view;            /* NULL: ended */
    struct ticker ticker;     /* in its list while the store's own file is sent */
    struct db_root_page root; /* what the view shows */
    bool copying;             /* or waits to be; fd and size are the worker's */
    bool direct;              /* from the store's own file; fd is not used */
    atomic_bool gone;         /* the call, while copying */
    int64_t since;            /* of an increment; 0: the whole store */
    int fd;
    uint64_t size, sent;
    EVP_MD_CTX *sum;
    uint64_t began_ns, moved_ns; /* moved: when the client last took something */
};
struct snapshot_state {
    struct snapshot *snapshot;
};

static void end_view(struct snapshot *sn)
{
    if (sn->view)
        server_view_end(sn->server, sn->view);
    sn->view = NULL;
}

static void snapshot_free(struct snapshot *sn)
{
    end_view(sn);
    if (sn->direct)
        list_del(&sn->ticker.link);
    list_del(&sn->link);
    if (sn->fd >= 0)
        server_close_copy(sn->server, sn->fd);
    EVP_MD_CTX_free(sn->sum);
    free(sn);
}

static int write_increment(struct snapshot *sn)
{
    struct err e = {0};
    int r = snapshot_write(server_db(sn->server), sn->view, sn->since, sn->fd, &sn->gone, &sn->size,
                           &e);

    return r == -ENOSPC ? ERR_NO_SPACE : r; /* it cannot be sent without its file */
}

static int copy_run(void *arg)
{
    struct snapshot *sn = arg;
    struct stat st;
    cleanup_free char *path =
        xasprintf("%s/member/snap/copy.tmp.XXXXXX", server_conf(sn->server)->data_dir);

    if (atomic_load(&sn->gone))
        return ERR_STOPPED;
    sn->fd = mkostemp(path, O_CLOEXEC);
    if (sn->fd < 0)
        return -errno;
    unlink(path);
    if (sn->since)
        return write_increment(sn);
    int r = db_copy(server_db(sn->server), &sn->root, sn->fd, &sn->gone);
    if (r == 0 && fstat(sn->fd, &st) < 0)
        r = -errno;
    sn->size = r == 0 ? (uint64_t)st.st_size : 0;
    return r;
}

static int send_blob(struct snapshot *sn, const uint8_t *p, size_t n, uint64_t remaining)
{
    Etcdserverpb__SnapshotResponse resp = ETCDSERVERPB__SNAPSHOT_RESPONSE__INIT;

    resp.blob = PB_BYTES(slice_of(p, n));
    resp.remaining_bytes = remaining;
    resp.version = (char *)(uintptr_t)ETCD_CLUSTER_VERSION;
    return grpc_call_send(sn->call, &resp.base);
}

static int read_piece(const struct snapshot *sn, uint8_t *p, size_t n)
{
    if (sn->direct)
        return db_read_copy(server_db(sn->server), &sn->root, p, n, sn->sent);
    ssize_t got = pread(sn->fd, p, n, (off_t)sn->sent);
    return got == (ssize_t)n ? 0 : got < 0 ? -errno : -EIO;
}

static int send_piece(struct snapshot *sn)
{
    uint8_t piece[SNAPSHOT_PIECE];
    size_t n = MIN(sizeof piece, sn->size - sn->sent);
    int r = read_piece(sn, piece, n);

    if (r < 0)
        return r;
    EVP_DigestUpdate(sn->sum, piece, n);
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
    log_info("snapshot", r == 0 ? "sent database snapshot to client" : "failed to send a snapshot",
             LOG_U64("total-bytes", sn->size),
             LOG_U64("took-ms", (server_now_ns(sn->server) - sn->began_ns) / NS_PER_MS));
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

static void snapshot_pump(struct snapshot *sn)
{
    int r = 0;

    while (r == 0 && sn->sent < sn->size && grpc_call_queued(sn->call) < SNAPSHOT_QUEUE_MAX)
        r = send_piece(sn);
    if (r < 0 || sn->sent == sn->size)
        finish(sn, r);
}

/* The open view costs others: it is not for a client that has stopped taking, nor while writes are
 * refused. */
static void watch_direct(struct ticker *t)
{
    struct snapshot *sn = container_of(t, struct snapshot, ticker);

    if (server_disk_full(sn->server))
        finish(sn, ERR_NO_SPACE);
    else if (server_now_ns(sn->server) - sn->moved_ns >= STALLED_NS)
        finish(sn, ERR_TIMEOUT);
}

static void send_directly(struct snapshot *sn)
{
    log_info("snapshot", "no room on the disk for a copy; sending the store's own file",
             LOG_U64("total-bytes", db_copy_bytes(&sn->root)));
    sn->direct = true;
    sn->size = db_copy_bytes(&sn->root);
    sn->ticker.tick = watch_direct;
    server_on_tick(sn->server, &sn->ticker);
    snapshot_pump(sn);
}

static void copy_after(void *arg, int result)
{
    struct snapshot *sn = arg;

    sn->copying = false;
    sn->moved_ns = server_now_ns(sn->server);
    if (result == -ENOSPC && sn->call && !server_disk_full(sn->server)) {
        send_directly(sn);
        return;
    }
    end_view(sn);
    if (!sn->call)
        snapshot_free(sn);
    else if (result < 0)
        finish(sn, result == -ENOSPC ? ERR_NO_SPACE : result);
    else
        snapshot_pump(sn);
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
        if (!sn->copying && (!idle || sn->moved_ns < idle->moved_ns))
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
    if (r == 0)
        server_offload(s, copy_run, copy_after, sn);
    else
        finish(sn, r);
}

static void begin(struct grpc_call *c, int64_t since)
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
    sn->since = since;
    sn->fd = -1;
    sn->began_ns = server_now_ns(s);
    sn->sum = EVP_MD_CTX_new();
    sn->wait.done = on_committed;
    sn->copying = true;
    st->snapshot = sn;
    server_when_committed(s, &sn->wait);
}

static void on_snapshot(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    begin(c, 0);
}

static void on_increment(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    int64_t since = ((const Steadpb__IncrementRequest *)msg)->since;

    if (since > 0)
        begin(c, since);
    else
        grpc_call_finish(c, GRPC_INVALID_ARGUMENT,
                         "etcdserver: since must be a revision from 1 on");
}

static void on_cancel(struct grpc_call *c)
{
    struct snapshot_state *st = grpc_call_state(c);

    if (!st->snapshot)
        return;
    if (!st->snapshot->copying) {
        snapshot_free(st->snapshot);
        return;
    }
    st->snapshot->call = NULL; /* copy_after frees */
    atomic_store(&st->snapshot->gone, true);
}

static void on_writable(struct grpc_call *c)
{
    struct snapshot_state *st = grpc_call_state(c);

    if (st->snapshot && !st->snapshot->copying)
        snapshot_pump(st->snapshot);
}

const struct grpc_method snapshot_methods[] = {
    {.path = "/etcdserverpb.Maintenance/Snapshot",
     .request = &etcdserverpb__snapshot_request__descriptor,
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
