/*
 * Frames into the output. Streams with bodies take turns, a frame each, as far as the peer's
 * windows allow (RFC 9113, section 5.2).
 */
#include "wire/http/http2_internal.h"

#define OUTPUT_FULL (HTTP2_OUTPUT_HIGH + 20u * 1024) /* one frame past the mark */
#define OUTPUT_KEEP (16u * 1024)                     /* memory an idle connection may hold */
#define FRAMES_ROOM 256                              /* heads of frames beside their bodies */
#define USUAL_MAX   (512u * 1024)   /* memory a queue takes at once on the strength of its past */
#define CREDIT_MAX  (4 * FRAME_MAX) /* So a few streams get their turns after each flush. */

/* Where the payload goes; NULL: the connection is terminated. */
static uint8_t *frame_room(struct http2 *h, enum frame_type type, uint8_t flags, int32_t id,
                           size_t n)
{
    if (h->out.cap - h->out.n < FRAME_HEAD + n && buf_reserve(&h->out, FRAME_HEAD + n) < 0)
        h->terminated = true;
    if (h->terminated)
        return NULL;
    uint8_t *p = h->out.p + h->out.n;
    put_be32(p, (uint32_t)n << 8 | type);
    p[4] = flags;
    put_be32(p + 5, (uint32_t)id);
    h->out.n += FRAME_HEAD + n;
    return p + FRAME_HEAD;
}

void http2_put(struct http2 *h, enum frame_type type, uint8_t flags, int32_t id,
               struct slice payload)
{
    uint8_t *room = frame_room(h, type, flags, id, payload.n);

    if (room && payload.n)
        memcpy(room, payload.p, payload.n);
}

void http2_put_number(struct http2 *h, enum frame_type type, int32_t id, uint32_t number)
{
    uint8_t *room = frame_room(h, type, 0, id, sizeof number);

    if (room)
        put_be32(room, number);
}

void http2_put_headers(struct http2_stream *s, const struct http_header *fields, size_t n,
                       bool constant, bool end)
{
    struct http2 *h = s->h;
    struct slice block = hpack_write(h->hpack, fields, n, constant);
    enum frame_type type = FRAME_HEADERS;
    uint8_t flags = end ? FLAG_END_STREAM : 0;

    for (; block.n > FRAME_MAX; block = slice_skip(block, FRAME_MAX)) {
        http2_put(h, type, flags, s->id, slice_of(block.p, FRAME_MAX));
        type = FRAME_CONTINUATION;
        flags = 0;
    }
    http2_put(h, type, flags | FLAG_END_HEADERS, s->id, block);
    h->nanswered += !s->answered;
    h->police.forgiven = s->answered = true;
    s->end_sent = end;
}

/* --- bodies --- */

/* How many of n bytes the next frame may carry. */
static size_t allowed(const struct http2_stream *s, size_t n)
{
    const struct http2 *h = s->h;
    int64_t window = MIN(s->window, h->window);

    if (window <= 0 || h->out.n >= HTTP2_OUTPUT_HIGH || h->terminated)
        return 0;
    n = MIN(n, (size_t)FRAME_MAX);
    return MIN(n, (size_t)window);
}

static uint8_t *data_room(struct http2_stream *s, size_t n, bool end)
{
    s->window -= (int64_t)n;
    s->h->window -= (int64_t)n;
    s->h->police.forgiven = s->seen = true;
    s->h->due -= MIN(s->h->due, n);
    s->stalled = false;
    s->end_sent = end;
    return frame_room(s->h, FRAME_DATA, end ? FLAG_END_STREAM : 0, s->id, n);
}

/* What soon stands in the output: grown to it in one step. Failing is no matter. */
static void expect(struct http2 *h, size_t bytes)
{
    if (bytes && h->out.n < HTTP2_OUTPUT_HIGH)
        (void)buf_reserve(&h->out, MIN(bytes + FRAMES_ROOM, OUTPUT_FULL - h->out.n));
}

/* Bytes in the caller's pieces. */
struct parts {
    const struct slice *part; /* the first one with bytes left */
    size_t at;                /* its bytes taken */
    size_t n;                 /* bytes left in all */
};

/* False: there is nowhere to put them. */
static bool take_parts(struct parts *l, uint8_t *to, size_t n)
{
    if (!to)
        return false;
    l->n -= n;
    while (n) {
        size_t take = MIN(n, l->part->n - l->at);
        if (take)
            to = mempcpy(to, l->part->p + l->at, take);
        n -= take;
        l->at += take;
        if (l->at == l->part->n) {
            l->part++;
            l->at = 0;
        }
    }
    return true;
}

int http2_send_parts(struct http2_stream *s, const struct slice *parts, size_t nparts)
{
    struct parts l = {.part = parts};

    if (s->ended || s->reset)
        return -EPIPE;
    for (size_t i = 0; i < nparts; i++)
        l.n += parts[i].n;
    if (http2_stream_queued(s) + l.n > HTTP2_STREAM_QUEUE_MAX)
        return -ENOBUFS;
    if (s->answered && !http2_stream_queued(s) && list_empty(&s->h->bodies)) { /* nobody's turn */
        expect(s->h, l.n);
        for (size_t n; (n = allowed(s, l.n));)
            take_parts(&l, data_room(s, n, false), n);
        http2_touch(s->h);
    }
    s->h->credit -= MIN(s->h->credit, l.n);
    return !l.n || take_parts(&l, http2_send_reserve(s, l.n), l.n) ? 0 : -ENOBUFS;
}

/* --- turns --- */

static bool has_trailers(const struct http2_stream *s)
{
    return s->h->conf.server && s->kept.fields;
}

void http2_schedule(struct http2_stream *s)
{
    struct http2 *h = s->h;

    if (!s->answered && !s->reset)
        return;
    if (!http2_stream_queued(s) && (s->reset || s->ended)) {
        list_del(&s->turn);
        list_add_tail(&h->ends, &s->turn);
    } else if (s->window <= 0) {
        list_del(&s->turn);
    } else if (http2_stream_queued(s) && list_empty(&s->turn)) {
        list_add_tail(&h->bodies, &s->turn);
    }
}

static void send_request(struct http2_stream *s)
{
    s->h->last_id = s->id;
    http2_put_headers(s, s->kept.fields, s->kept.n, false, s->ended && !http2_stream_queued(s));
    http2_schedule(s);
}

static void send_body(struct http2_stream *s)
{
    size_t have = http2_stream_queued(s), n = allowed(s, have);
    uint8_t *room = data_room(s, n, n == have && s->ended && !has_trailers(s));

    if (!room)
        return;
    memcpy(room, s->queue.p + s->head, n);
    s->head += n;
    s->due -= MIN(s->due, n);
    s->h->credit = MIN(s->h->credit + n, (size_t)CREDIT_MAX);
    http2_count(s, -(ssize_t)n);
    if (n == have) {
        s->usual = MIN(MAX(s->queue.n, s->usual / 2), USUAL_MAX);
        http2_empty_queue(s, COMPACT_BYTES);
    }
    http2_schedule(s);
    if (s->was_high && have - n < HTTP2_LOW_WATER) {
        s->was_high = false;
        if (!s->ended && s->h->ops->on_writable)
            s->h->ops->on_writable(s);
    }
}

static void send_end(struct http2_stream *s)
{
    struct http2 *h = s->h;

    if (!s->reset && has_trailers(s))
        http2_put_headers(s, s->kept.fields, s->kept.n, !s->kept.copy, true);
    else if (!s->reset && !s->end_sent)
        data_room(s, 0, true);
    if (!s->reset && !s->remote_ended && !h->conf.server)
        return; /* the answer is still to come */
    /* An answer that ends before its request lets the client stop sending (8.1). */
    if (!(s->end_sent && s->remote_ended) && (h->conf.server || s->answered))
        http2_put_number(h, FRAME_RST_STREAM, s->id, s->error);
    http2_stream_gone(s, s->error);
}

static struct http2_stream *next_of(struct list *turns)
{
    struct http2_stream *s = list_first(turns, struct http2_stream, turn);

    list_del(&s->turn);
    return s;
}

void http2_flush(struct http2 *h)
{
    h->dirty = false;
    expect(h, h->queued);
    /* Ends never wait: a peer that has read one may open the next stream in its place. */
    while (!h->terminated && (h->out.n < HTTP2_OUTPUT_HIGH || !list_empty(&h->ends))) {
        if (!list_empty(&h->ends))
            send_end(next_of(&h->ends));
        else if (!list_empty(&h->requests) && h->nanswered < h->answered_max)
            send_request(next_of(&h->requests));
        else if (!list_empty(&h->bodies) && h->window > 0)
            send_body(next_of(&h->bodies));
        else
            break;
    }
    if (h->out.n)
        http2_ack_bdp_ping(h);
    else
        buf_shrink(&h->out, OUTPUT_KEEP);
}
