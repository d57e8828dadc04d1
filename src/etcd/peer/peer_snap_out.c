/*
 * Snapshots that go: see peer_snap_in.c for what is sent.
 */
#include <fcntl.h>

#include "base/crc32c.h"
#include "base/file.h"
#include "etcd/peer/peers_internal.h"

#define TAKEN_MS        (5 * 60 * 1000) /* a receiver's disk may need that long for gigabytes */
#define ASK_MS          2000            /* how much has arrived is answered from memory */
#define SUM_CHUNK_BYTES (256u * 1024)

struct snap_out {
    struct peers *peers;
    struct list node;
    struct http_call *call; /* NULL: broken off */
    bool asking;            /* how much has arrived */
    uint64_t give_up_ns;    /* 0: it has got further since the last break */
    uint64_t id, began_ns;
    struct buf message; /* empty: it could not be encoded */
    int fd;
    uint64_t bytes, sum, offset;
    int status;
    char answer[PEER_ANSWER_MAX];
    size_t answer_n;
    uv_work_t closing;
};

int peers_snapshot_sum(int fd, uint64_t *ret)
{
    cleanup_free uint8_t *chunk = xmalloc(SUM_CHUNK_BYTES);
    uint64_t bytes = 0;
    uint32_t crc = 0;
    ssize_t n;

    for (; (n = pread(fd, chunk, SUM_CHUNK_BYTES, (off_t)bytes)) > 0; bytes += (uint64_t)n)
        crc = crc32c(crc, chunk, (size_t)n);
    *ret = 1ULL << 63 | bytes << 32 | crc;
    return n < 0 ? -errno : 0;
}

/* On another thread: giving back a file takes as long as it is large. It is emptied, because a
 * connection that is kept may still have it open. */
static void close_file(uv_work_t *work)
{
    struct snap_out *s = container_of(work, struct snap_out, closing);

    file_truncate_in_steps(s->fd);
    close(s->fd);
}

static void on_closed(uv_work_t *work, int status)
{
    struct snap_out *s = container_of(work, struct snap_out, closing);
    struct peers *p = s->peers;

    free(s);
    peers_check_stopped(p);
}

static void snap_free(struct snap_out *s)
{
    list_del(&s->node);
    buf_deinit(&s->message);
    s->peers->nhandles++;
    if (uv_queue_work(s->peers->conf.loop, &s->closing, close_file, on_closed) < 0)
        abort(); /* only for a missing function */
}

static void on_head(struct http_call *c, const struct http1_answer *a)
{
    struct snap_out *s = http_call_user(c);

    s->status = a->status;
}

static void on_piece(struct http_call *c, struct slice piece)
{
    struct snap_out *s = http_call_user(c);
    size_t n = MIN(piece.n, sizeof s->answer - s->answer_n);

    memcpy(s->answer + s->answer_n, piece.p, n);
    s->answer_n += n;
}

/* status: the receiver's, or 0 and why there is none. */
static void end(struct snap_out *s, int status, const char *why)
{
    struct peers *p = s->peers;
    char no[PEER_WHY_MAX];
    uint64_t id = s->id;

    peer_refusal_text(status, slice_of(s->answer, s->answer_n), no);
    if (status == 204)
        log_info(COMPONENT, "sent database snapshot", LOG_HEX("remote-peer-id", id));
    else
        log_warn(COMPONENT, "failed to send database snapshot", LOG_HEX("remote-peer-id", id),
                 LOG_STR("error", status ? no : why));
    struct member *m = peers_find(p, id);
    if (m && status == 204) {
        m->counts.snapshots++;
        histogram_observe_ns(&m->counts.sending, peers_now_ns(p) - s->began_ns);
    } else if (m) {
        m->counts.snapshots_lost++;
    }
    snap_free(s);
    p->conf.snapshot_sent(p->conf.ctx, id, status == 204);
}

static void on_done(struct http_call *c, int r, const char *why)
{
    struct snap_out *s = http_call_user(c);

    s->call = NULL;
    if (r == 0 || !s->sum) {
        end(s, r < 0 ? 0 : s->status, why);
    } else if (!s->give_up_ns) {
        log_warn(COMPONENT, "a database snapshot broke off", LOG_HEX("remote-peer-id", s->id),
                 LOG_STR("error", why));
        s->give_up_ns = peers_now_ns(s->peers) + SNAPSHOT_RESUME_NS;
    }
}

/* The message with its length before it. */
static int encode(const struct raft_message *m, struct slice v2, struct buf *out)
{
    uint8_t length[8] = {0};
    int r = buf_append(out, length, sizeof length);

    if (r == 0)
        r = raft_message_encode(m, v2, out);
    if (r == 0)
        put_be64(out->p, out->n - sizeof length);
    return r;
}

/* The message, and the file from s->offset on. */
static void post(struct snap_out *s)
{
    struct peers *p = s->peers;
    const struct member *to = peers_find(p, s->id);
    struct http_header headers[PEER_HEADERS_MAX + 2];
    size_t n = to ? peers_headers(to, "Content-Type", "application/octet-stream", headers) : 0;
    char sum[PEER_ID_CHARS], offset[PEER_ID_CHARS];
    uint64_t left = s->bytes - s->offset;

    peer_id_text(s->sum, sum);
    peer_id_text(s->offset, offset);
    if (s->sum) {
        headers[n++] = (struct http_header){SLICE_LIT(SNAPSHOT_SUM_FIELD), slice_str(sum)};
        headers[n++] = (struct http_header){SLICE_LIT(SNAPSHOT_OFFSET_FIELD), slice_str(offset)};
    }
    s->answer_n = 0;
    bool good = to && to->nurls && s->message.n && lseek(s->fd, (off_t)s->offset, SEEK_SET) >= 0;
    /* Without an address it fails, and on_done tells that as it tells all else. */
    cleanup_free char *url = good ? xasprintf("%s/raft/snapshot", to->urls[to->url]) : xstrdup("");
    s->call = http_client_ask(p->client, &(struct http_ask){
                                             .method = "POST",
                                             .url = url,
                                             .headers = headers,
                                             .nheaders = n,
                                             .body = buf_slice(&s->message),
                                             .file = left ? fcntl(s->fd, F_DUPFD_CLOEXEC, 0) : -1,
                                             .file_bytes = left,
                                             .connect_ms = peers_connect_ms(p),
                                             .handshake_ms = PEER_HANDSHAKE_MS,
                                             .head_ms = TAKEN_MS,
                                             .on_head = on_head,
                                             .on_piece = on_piece,
                                             .on_done = on_done,
                                             .user = s,
                                         });
}

void peers_send_snapshot(struct peers *p, const struct raft_message *m, struct slice v2, int fd,
                         uint64_t bytes, uint64_t sum)
{
    struct snap_out *s = xmalloc(sizeof *s);

    *s = (struct snap_out){.peers = p, .id = m->to, .fd = fd, .bytes = bytes, .sum = sum};
    s->began_ns = peers_now_ns(p);
    buf_init(&s->message, v2.n + 64u * 1024);
    if (encode(m, v2, &s->message) < 0)
        buf_clear(&s->message);
    list_add_tail(&p->sending, &s->node);
    post(s);
}

/* --- after a break --- */

static void on_part(void *ctx, int status, struct slice body)
{
    struct snap_out *s = ctx;
    uint64_t arrived;

    s->asking = false;
    if (status < 0)
        return;
    if (status != 200 || peer_id_parse(body, &arrived) < 0 || arrived > s->bytes) {
        end(s, 0, "the member has no part of it to go on with");
        return;
    }
    if (arrived > s->offset) {
        s->give_up_ns = 0;
        log_info(COMPONENT, "resuming database snapshot", LOG_HEX("remote-peer-id", s->id),
                 LOG_U64("offset", arrived), LOG_U64("bytes", s->bytes));
    }
    s->offset = arrived;
    post(s);
}

uint64_t peer_snapshots_sending(const struct peers *p, uint64_t id)
{
    uint64_t n = 0;

    list_for_each (it, &p->sending)
        n += container_of(it, struct snap_out, node)->id == id;
    return n;
}

void peer_snapshots_out_tick(struct peers *p, uint64_t now_ns)
{
    list_for_each (it, &p->sending) {
        struct snap_out *s = container_of(it, struct snap_out, node);
        char sum[PEER_ID_CHARS];
        if (s->call || s->asking)
            continue;
        peer_id_text(s->sum, sum);
        s->asking = now_ns < s->give_up_ns && peers_ask(p, s->id, "POST", SNAPSHOT_PART_PATH,
                                                        slice_str(sum), ASK_MS, on_part, s);
        if (!s->asking) {
            end(s, 0, "the member did not come back for the rest");
            return; /* who hears of it may change the list */
        }
    }
}

/* Their questions are cancelled with all others. */
void peer_snapshots_cancel(struct peers *p)
{
    list_for_each (it, &p->sending) {
        struct snap_out *s = container_of(it, struct snap_out, node);
        if (s->call)
            http_call_cancel(s->call);
        snap_free(s);
    }
}
