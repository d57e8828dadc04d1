/* From a call's answers to those of HTTP. */
#include "wire/grpc/gateway_internal.h"

#define PIECE_BYTES (64u * 1024) /* of JSON for one peer in one turn of the loop: some 0.1 ms */
/* Some clients take each chunk of HTTP/1 for a whole line, as upstream's are. Lines up to this
 * length are therefore not cut. */
#define WHOLE_LINE_MAX LIMIT_STREAM_QUEUE
#define QUEUE_KEEP     (4u * 1024) /* memory that a stream holds while nothing waits */

/* --- the queue --- */

/* A message that comes in pieces does not count until it is whole, because none of it can go. */
static size_t queued(const struct relay *r)
{
    const size_t n = r->queue.n - r->head;

    return n && n >= GRPC_FRAME_HEAD + (size_t)get_be32(r->queue.p + r->head + 1) ? n : 0;
}

static void count_queue(struct relay *r)
{
    struct send_account *a = r->carrier.account;

    if (a)
        send_account_set(a, a->buffered, a->relayed + r->queue.n - r->counted);
    r->counted = r->queue.n;
}

static void empty_queue(struct relay *r)
{
    size_t max = r->queue.max;

    if (r->give_back) {
        take_ptr (&r->give_back)(r->give_back_ctx, &r->queue);
        buf_init(&r->queue, max);
    }
    buf_shrink(&r->queue, QUEUE_KEEP);
    r->head = 0;
    count_queue(r);
}

static struct relay *relay_of(struct grpc_carrier *c)
{
    return container_of(c, struct relay, carrier);
}

static uint8_t *carrier_room(struct grpc_carrier *c, size_t n)
{
    struct relay *r = relay_of(c);

    if (r->head > r->queue.n / 2) {
        buf_consume(&r->queue, r->head);
        r->head = 0;
    }
    if (buf_reserve(&r->queue, n) < 0)
        return NULL;
    if (r->streams && !r->busy && !queued(r))
        r->x->ops->wake(r->x);
    r->queue.n += n;
    r->was_high |= r->queue.n - r->head >= GRPC_LOW_WATER;
    count_queue(r);
    return r->queue.p + r->queue.n - n;
}

static void carrier_take(struct grpc_carrier *c, struct buf *framed,
                         void (*give_back)(void *ctx, struct buf *b), void *ctx)
{
    struct relay *r = relay_of(c);

    assert(!r->queue.p);
    r->queue = *framed;
    r->give_back = give_back;
    r->give_back_ctx = ctx;
    buf_init(framed, framed->max);
    count_queue(r);
}

static size_t carrier_queued(struct grpc_carrier *c)
{
    return queued(relay_of(c));
}

static bool peer_is_behind(const struct relay *r)
{
    return r->begun && r->x->ops->waiting(r->x) >= HTTP_LOW_WATER;
}

static bool carrier_may_answer(struct grpc_carrier *c)
{
    struct relay *r = relay_of(c);

    return r->x && r->x->ops->may_answer(r->x);
}

static bool carrier_crowded(struct grpc_carrier *c)
{
    struct relay *r = relay_of(c);

    return !r->x || !r->begun || peer_is_behind(r);
}

static void note_end(struct relay *r, int status, const char *why)
{
    free(r->why);
    r->over = true;
    r->status = status;
    r->why = why ? xstrdup(why) : NULL;
}

static void carrier_finish(struct grpc_carrier *c, int status, const char *text)
{
    struct relay *r = relay_of(c);

    note_end(r, status, text);
    if (!r->busy)
        relay_advance(r);
}

const struct grpc_carrier_ops relay_ops = {.room = carrier_room,
                                           .take = carrier_take,
                                           .queued = carrier_queued,
                                           .crowded = carrier_crowded,
                                           .may_answer = carrier_may_answer,
                                           .finish = carrier_finish};

void relay_fail(struct relay *r, int status, const char *why)
{
    assert(r->busy);
    if (r->carrier.call)
        grpc_carrier_abort(&r->carrier, status, why);
    else if (!r->over)
        note_end(r, status, why);
}

void relay_drop(struct relay *r)
{
    relay_fail(r, GRPC_CANCELED, NULL);
    note_end(r, GRPC_OK, NULL);
    empty_queue(r);
}

/* --- failures --- */

/* As google.rpc.Code documents them. */
static int http_status_of(const struct relay *r)
{
    static const uint16_t statuses[] = {
        [GRPC_OK] = 200,
        [GRPC_CANCELED] = 499,
        [GRPC_UNKNOWN] = 500,
        [GRPC_INVALID_ARGUMENT] = 400,
        [GRPC_DEADLINE_EXCEEDED] = 504,
        [GRPC_NOT_FOUND] = 404,
        [GRPC_ALREADY_EXISTS] = 409,
        [GRPC_PERMISSION_DENIED] = 403,
        [GRPC_RESOURCE_EXHAUSTED] = 429,
        [GRPC_FAILED_PRECONDITION] = 400,
        [GRPC_ABORTED] = 409,
        [GRPC_OUT_OF_RANGE] = 400,
        [GRPC_UNIMPLEMENTED] = 501,
        [GRPC_INTERNAL] = 500,
        [GRPC_UNAVAILABLE] = 503,
        [GRPC_DATA_LOSS] = 500,
        [GRPC_UNAUTHENTICATED] = 401,
    };

    if (r->http_status)
        return r->http_status;
    return (size_t)r->status < ARRAY_LEN(statuses) ? statuses[r->status] : 500;
}

static void put_text(struct json_writer *j, const char *key, const char *value)
{
    json_write_key(j, slice_str(key));
    json_write_str(j, slice_str(value));
}

static void put_number(struct json_writer *j, const char *key, int value)
{
    json_write_key(j, slice_str(key));
    json_write_i64(j, value);
}

/* Since etcd 3.6 there are only code and message; clients of older ones look for the others. */
static void write_failure(const struct relay *r, struct buf *out)
{
    struct json_writer j;

    json_write_init(&j, out, 0);
    json_write_object(&j);
    if (r->streams) {
        json_write_key(&j, SLICE_LIT("error"));
        json_write_object(&j);
        put_number(&j, "grpc_code", r->status);
        put_number(&j, "http_code", http_status_of(r));
        put_text(&j, "http_status", http_status_text(http_status_of(r)));
    } else {
        put_text(&j, "error", r->why);
    }
    put_number(&j, "code", r->status);
    put_text(&j, "message", r->why);
    if (r->streams)
        json_write_object_end(&j);
    json_write_object_end(&j);
}

/* --- answers --- */

static bool has_lines(const struct relay *r)
{
    return r->streams && !r->socket;
}

/* Appends the first answer that waits, or the next part of it. As pb_json_write. */
static int write_answer(struct relay *r, struct buf *out)
{
    const uint8_t *frame = r->queue.p + r->head;
    struct slice msg = slice_of(frame + GRPC_FRAME_HEAD, get_be32(frame + 1));
    bool chunks = has_lines(r) && !r->multiplexed;

    if (!r->carrier.response)
        return ERR_INTERNAL;
    if (!r->midway) {
        pb_json_writer_init(&r->writer, r->carrier.response, r->bytes);
        buf_append_str(out, r->streams ? "{\"result\":" : "");
    }
    int rc = pb_json_write(&r->writer, msg, out, chunks ? WHOLE_LINE_MAX : PIECE_BYTES);
    if (rc != 0)
        return rc;
    r->head += GRPC_FRAME_HEAD + msg.n;
    if (r->head == r->queue.n)
        empty_queue(r);
    return buf_append_str(out, has_lines(r) ? "}\n" : r->streams ? "}" : "");
}

/* The whole answer at once, with its length. */
static void reply(struct relay *r, int status, struct slice body)
{
    struct http_exchange *x = take_ptr(&r->x);

    x->ops->reply(x, status, r->headers, r->nheaders, body);
}

static int send_piece(struct relay *r, struct slice piece, bool last)
{
    bool first = !r->midway;

    r->midway = !last;
    if (r->socket)
        return socket_send(r, piece, first, last);
    if (!r->streams && first && last) {
        reply(r, 200, piece);
        return 0;
    }
    if (!r->begun)
        r->x->ops->begin(r->x, 200, r->headers, r->nheaders);
    r->begun = true;
    return r->x->ops->send(r->x, piece);
}

static void send_answers(struct relay *r)
{
    struct buf *text = &r->gateway->text;

    for (size_t sent = 0; r->x && queued(r) && sent < PIECE_BYTES;) {
        int rc = write_answer(r, text);
        if (rc >= 0)
            rc = send_piece(r, buf_slice(text), rc == 0);
        sent += text->n;
        buf_shrink(text, SCRATCH_KEEP);
        if (rc < 0) {
            relay_drop(r);
            note_end(r, GRPC_INTERNAL, "the answer cannot be written as JSON");
        }
    }
}

/* A failure in the middle of an answer leaves that one unfinished, which no reader takes for JSON.
 */
static void send_end(struct relay *r)
{
    struct buf *text = &r->gateway->text;

    if (r->status != GRPC_OK) {
        write_failure(r, text);
        buf_append_str(text, has_lines(r) ? "\n" : "");
    }
    if (!r->begun) {
        reply(r, http_status_of(r), buf_slice(text));
    } else {
        if (text->n)
            (void)send_piece(r, buf_slice(text), true); /* nothing more can be done */
        if (r->socket)
            socket_send_close(r);
        r->x->ops->end(r->x);
        r->x = NULL;
    }
    buf_clear(text);
}

static void relay_free(struct relay *r)
{
    assert(!r->carrier.call);
    list_del(&r->link);
    empty_queue(r);
    buf_deinit(&r->queue);
    socket_free(r->socket);
    free(r->why);
    free(r);
}

void relay_advance(struct relay *r)
{
    r->busy = true;
    if (r->x && (r->streams || r->over) && !peer_is_behind(r))
        send_answers(r);
    if (r->was_high && r->carrier.call && queued(r) < GRPC_LOW_WATER) {
        r->was_high = false;
        grpc_carrier_writable(&r->carrier);
    }
    if (r->x && r->over && !queued(r))
        send_end(r);
    r->busy = false;
    if (!r->x)
        relay_free(r);
    else if (queued(r) && (r->streams || r->over))
        r->x->ops->wake(r->x);
}
