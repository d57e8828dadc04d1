#include "etcd/server/server_copy.h"

#include <fcntl.h>
#include <openssl/evp.h>

#include "base/file.h"
#include "base/log.h"
#include "etcd/server/server_internal.h"
#include "etcd/snapshot/backup.h"
#include "etcd/snapshot/image.h"
#include "etcd/snapshot/snapshot.h"
#include "etcd/store/db_summary.h"

/* A native copy of a store below this size is written to a temporary file at once. */
#define DIRECT_BYTES_MIN (64u << 20)
/* A larger store's copy gets a temporary file once the store has grown by an eighth. */
#define GROWTH_SHARE 8
/* With this much free on the disk, the log can still get its next segment, and the store its next
 * pages. */
#define ROOM_BYTES (64u << 20)

_Static_assert(IMAGE_CHUNK_BYTES == DB_SUMMARY_CHUNK_BYTES, "a summary takes the chunks of a copy");

/* Where the chunks come from. */
enum origin {
    FROM_FILE,   /* Chunks are read from the temporary file. */
    FROM_STORE,  /* Chunks are read from the store's own file, through the view. */
    FROM_STREAM, /* Chunks are converted from the view, one at a time. */
};

struct store_copy {
    struct server *server;
    struct copy_order order;
    /* The owner has freed the copy. Its memory is released when the last job ends. */
    atomic_bool gone;
    MDB_txn *view; /* NULL once the view has ended */
    struct db_source source;
    uint64_t store_bytes; /* the length of the store's file when the copy began */
    enum origin origin;
    bool preparing, reading;
    /* The state of the job that writes the temporary file after direct reading has begun. */
    enum { SPOOL_POSSIBLE, SPOOL_RUNNING, SPOOL_OVER } spool;
    copy_done *read_done;
    void *read_ctx;

    /* The following fields are written by the job that prepares or spools the copy. */
    int fd;
    uint64_t bytes, file_sum;
    /* The following fields are written by the job that prepares the copy or reads a chunk. */
    enum origin job_origin;
    struct backup_stream *stream;
    uint8_t *buffer;
    struct slice chunk;
    uint64_t offset;
    struct db_summary *summary; /* NULL unless the copy is verified at its end */
    EVP_MD_CTX *digest;         /* NULL unless the copy is for a client */
    struct err err;
};

/* --- in other threads --- */

static int write_native(struct store_copy *c, struct db *db)
{
    return db_copy(db, &c->source.root, c->fd, &c->gone);
}

static int write_backup(struct store_copy *c, struct db *db)
{
    /* The copy's size is known only at the end, so the size of the store's file serves as an
     * estimate. */
    return db_copy_fits(db, c->store_bytes)
               ?: backup_write(db, c->view, c->fd, true, &c->gone, &c->bytes, &c->err);
}

static int write_snapshot(struct store_copy *c, struct db *db)
{
    const int r = snapshot_write(db, c->view, c->order.since, c->fd, &c->gone, &c->bytes, &c->err);

    return r == 0 && c->order.receiver == COPY_FOR_MEMBER ? peers_snapshot_sum(c->fd, &c->file_sum)
                                                          : r;
}

static int write_upstream(struct store_copy *c, struct db *db)
{
    return snapshot_write_upstream(db, c->view, c->fd, &c->bytes, c->order.dump, &c->err);
}

static const struct {
    int (*write)(struct store_copy *c, struct db *db);
    /* Where chunks come from if the disk has no room. FROM_FILE means that the format cannot do
     * without a file. */
    enum origin without_room;
} formats[] = {
    [COPY_NATIVE] = {write_native, FROM_STORE},
    [COPY_BACKUP] = {write_backup, FROM_STREAM},
    [COPY_SNAPSHOT] = {write_snapshot, FROM_FILE},
    [COPY_UPSTREAM] = {write_upstream, FROM_FILE},
};

/* Writes the copy to its temporary file. Returns 0, ERR_NO_SPACE, or another failure. A failure
 * leaves no file. */
static int write_file(void *arg)
{
    struct store_copy *c = arg;
    cleanup_free char *path = xasprintf("%s/copy.tmp.XXXXXX", c->server->snap_dir);

    if (c->gone)
        return ERR_STOPPED;
    c->fd = mkostemp(path, O_CLOEXEC);
    int r = c->fd < 0 ? -errno : 0;
    if (r == 0) {
        unlink(path);
        r = formats[c->order.format].write(c, c->server->db);
    }
    if (r < 0 && c->fd >= 0)
        file_close_large(take_fd(&c->fd));
    return r == -ENOSPC || r == -EDQUOT ? ERR_NO_SPACE : r;
}

static bool needs_verifying(const struct store_copy *c)
{
    return c->order.format == COPY_NATIVE && c->order.receiver == COPY_FOR_CLIENT;
}

static int prepare_run(void *arg)
{
    struct store_copy *c = arg;

    if (c->job_origin == FROM_STORE) {
        if (needs_verifying(c))
            c->summary = db_summary_new(c->server->snap_dir, c->bytes, c->source.root.page_bytes);
        return 0;
    }
    int r = needs_verifying(c) ? verify_store(&c->source, &c->err) : 0;
    if (r < 0)
        return r;
    r = write_file(c);
    if (r != ERR_NO_SPACE || formats[c->order.format].without_room == FROM_FILE)
        return r;
    c->err = (struct err){0};
    c->job_origin = formats[c->order.format].without_room;
    if (c->job_origin == FROM_STORE)
        return 0;
    return backup_stream_new(c->server->db, c->view, &c->gone, &c->stream, &c->bytes, &c->err);
}

static int read_chunk(struct store_copy *c)
{
    const size_t n = MIN((uint64_t)IMAGE_CHUNK_BYTES, c->bytes - c->offset);

    if (c->job_origin == FROM_STREAM)
        return backup_stream_next(c->stream, &c->chunk);
    c->buffer = c->buffer ?: db_read_buffer(IMAGE_CHUNK_BYTES);
    c->chunk = slice_of(c->buffer, n);
    if (c->job_origin == FROM_STORE)
        return db_read_copy(c->server->db, &c->source.root, c->buffer, n, c->offset);
    const ssize_t got = pread(c->fd, c->buffer, n, (off_t)c->offset);
    return got == (ssize_t)n ? 0 : got < 0 ? -errno : -EIO;
}

static bool verifies_with_next_chunk(const struct store_copy *c)
{
    return c->summary && c->bytes - c->offset <= IMAGE_CHUNK_BYTES;
}

/* Adds the chunk that was just read to the summary. After the last chunk it verifies the whole
 * copy. */
static int check_chunk(struct store_copy *c)
{
    struct db_source source = c->source;

    if (db_copy_fits(c->server->db, 0) == 0)
        db_summary_add(c->summary, c->offset, c->chunk);
    if (!verifies_with_next_chunk(c))
        return 0;
    source.summary = c->summary;
    if (c->job_origin == FROM_FILE) /* The view has ended, so the temporary file is verified. */
        source.fd = c->fd;
    return verify_store(&source, &c->err);
}

static int read_run(void *arg)
{
    struct store_copy *c = arg;
    int r = read_chunk(c);

    if (r == 0 && c->summary)
        r = check_chunk(c);
    if (r < 0)
        return r;
    c->offset += c->chunk.n;
    return !c->digest || EVP_DigestUpdate(c->digest, c->chunk.p, c->chunk.n) == 1 ? 0
                                                                                  : ERR_INTERNAL;
}

/* --- on the loop --- */

bool server_copy_is_busy(const struct store_copy *c)
{
    return c->preparing || c->reading || c->spool == SPOOL_RUNNING;
}

void server_free_summary(struct server *s, struct db_summary *summary)
{
    const int fd = db_summary_free(summary);

    if (fd >= 0)
        server_close_copy(s, fd);
}

/* Releases what no job needs any more. Returns false if it has freed the whole copy. */
static bool release_unused(struct store_copy *c)
{
    struct server *s = c->server;
    const bool view_in_use =
        c->preparing || c->spool == SPOOL_RUNNING || (c->reading && c->job_origin != FROM_FILE);

    if (c->view && !view_in_use && (c->gone || c->origin == FROM_FILE)) {
        backup_stream_free(take_ptr(&c->stream));
        server_view_end(s, take_ptr(&c->view));
    }
    if (!c->gone || server_copy_is_busy(c))
        return true;
    assert(s->outgoing.copies[c->order.receiver] > 0);
    s->outgoing.copies[c->order.receiver]--;
    if (c->fd >= 0)
        server_close_copy(s, c->fd);
    server_free_summary(s, c->summary);
    EVP_MD_CTX_free(c->digest);
    db_read_buffer_free(c->buffer, IMAGE_CHUNK_BYTES);
    free(c);
    return false;
}

void server_copy_free(struct store_copy *c)
{
    if (!c)
        return;
    c->gone = true;
    (void)release_unused(c);
}

/* Returns whether the owner still waits for the job's result. */
static bool end_job(struct store_copy *c, int result)
{
    if (result == ERR_DATA_DAMAGED || result == -EIO)
        server_suspect_damage(c->server, "a snapshot could not be made");
    return release_unused(c) && !c->gone;
}

static void log_no_room(void)
{
    log_info("snapshot", "no room on the disk for a copy; sending from the store's own file");
}

static void prepare_after(void *arg, int result)
{
    struct store_copy *c = arg;

    if (result == 0 && c->job_origin != c->origin)
        log_no_room();
    c->preparing = false;
    c->origin = c->job_origin;
    if (end_job(c, result))
        c->order.prepared(c->order.ctx, result, &c->err);
}

int server_copy_begin(struct server *s, const struct copy_order *order, struct store_copy **ret)
{
    const bool is_native = order->format == COPY_NATIVE;
    const bool is_direct = is_native && db_size(s->db) > DIRECT_BYTES_MIN;

    if (s->outgoing.copies[order->receiver] == COPIES_MAX)
        return ERR_TOO_MANY_REQUESTS;
    struct store_copy *c = xmalloc(sizeof *c);
    *c = (struct store_copy){.server = s,
                             .order = *order,
                             .store_bytes = db_size(s->db),
                             .origin = is_direct ? FROM_STORE : FROM_FILE,
                             .spool = is_direct ? SPOOL_POSSIBLE : SPOOL_OVER,
                             .fd = -1};
    s->outgoing.copies[order->receiver]++;
    int r = server_view_begin(s, &c->view);
    if (r == 0 && is_native)
        r = db_source_of_view(s->db, c->view, &c->source);
    if (r == 0 && order->receiver == COPY_FOR_CLIENT) {
        c->digest = EVP_MD_CTX_new();
        r = c->digest && EVP_DigestInit_ex(c->digest, EVP_sha256(), NULL) == 1 ? 0 : ERR_INTERNAL;
    }
    if (r < 0) {
        server_copy_free(c);
        return r;
    }
    c->source.gone = &c->gone;
    c->bytes = is_native ? db_copy_bytes(&c->source.root) : 0;
    c->job_origin = c->origin;
    c->preparing = true;
    if (is_direct)
        server_offload_short(s, prepare_run, prepare_after, c);
    else
        server_offload(s, prepare_run, prepare_after, c);
    *ret = c;
    return 0;
}

/* Switches to the temporary file. That differs from the store's file only in free pages, so reading
 * goes on at the same offset. If it could not be written, reading goes on through the view. */
static void spool_after(void *arg, int result)
{
    struct store_copy *c = arg;

    c->spool = SPOOL_OVER;
    if (result == 0)
        c->origin = FROM_FILE;
    else if (result == ERR_NO_SPACE)
        log_no_room();
    (void)end_job(c, result);
}

/* Whether the view has to end while the disk still has room. The store's file grows as long as the
 * view is open, and only a defragmentation shrinks it. Each byte of growth takes two of the disk,
 * because room for a copy is reserved. On a disk that was nearly full before, the copy may use half
 * of the room. */
static bool uses_up_disk(const struct store_copy *c)
{
    struct db *db = c->server->db;
    const uint64_t file_bytes = db_size(db);
    const uint64_t taken = 2 * (file_bytes - MIN(file_bytes, c->store_bytes));

    return taken > 0 && db_has_free(db, MIN(taken, (uint64_t)ROOM_BYTES)) == -ENOSPC;
}

/* Returns the code with which the copy has to be aborted, or 0. Its open view keeps a compaction
 * from making room. */
static int reason_to_stop(const struct store_copy *c)
{
    if (db_views_stopped(c->server->db))
        return ERR_STOPPED;
    return c->origin != FROM_FILE && server_disk_full(c->server) ? ERR_NO_SPACE : 0;
}

int server_copy_tick(struct store_copy *c, bool stalled)
{
    if (c->origin == FROM_FILE)
        return 0;
    int r = reason_to_stop(c);
    if (r == 0 && uses_up_disk(c))
        r = ERR_NO_SPACE;
    if (r < 0 || c->preparing || c->spool == SPOOL_RUNNING)
        return r;
    const bool has_grown = db_size(c->server->db) > c->store_bytes + c->store_bytes / GROWTH_SHARE;
    if (c->spool == SPOOL_POSSIBLE && (stalled || has_grown)) {
        c->spool = SPOOL_RUNNING;
        server_offload(c->server, write_file, spool_after, c);
        return 0;
    }
    return stalled && !c->reading ? ERR_TIMEOUT : 0;
}

static void read_after(void *arg, int result)
{
    struct store_copy *c = arg;

    c->reading = false;
    if (end_job(c, result))
        c->read_done(c->read_ctx, result, &c->err);
}

int server_copy_read(struct store_copy *c, copy_done *done, void *ctx)
{
    const int r = reason_to_stop(c);

    assert(!c->preparing && !c->reading && c->offset < c->bytes);
    if (r < 0)
        return r;
    c->reading = true;
    c->job_origin = c->origin;
    c->read_done = done;
    c->read_ctx = ctx;
    if (c->origin == FROM_STREAM || verifies_with_next_chunk(c))
        server_offload(c->server, read_run, read_after, c);
    else
        server_offload_short(c->server, read_run, read_after, c);
    return 0;
}

uint64_t server_copy_bytes(const struct store_copy *c)
{
    assert(!c->preparing);
    return c->bytes;
}

struct slice server_copy_chunk(const struct store_copy *c)
{
    assert(!c->preparing && !c->reading);
    return c->chunk;
}

void server_copy_digest(struct store_copy *c, uint8_t ret[SHA256_BYTES])
{
    assert(c->digest && !c->reading && c->offset == c->bytes);
    EVP_DigestFinal_ex(c->digest, ret, NULL);
}

int server_copy_take_file(struct store_copy *c, uint64_t *ret_sum)
{
    assert(!server_copy_is_busy(c) && c->origin == FROM_FILE);
    *ret_sum = c->file_sum;
    return take_fd(&c->fd);
}
