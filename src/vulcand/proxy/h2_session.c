#include <malloc.h>

#include "base/err.h"
#include "vulcand/proxy/h2_internal.h"
#include "base/oom.h"

#define FRAME_BYTES 16384u /* the largest frame that we accept */
/* The connection's window is huge, so that the windows of the streams are the real limit. */
#define CONNECTION_WINDOW_BYTES (1 << 30)
/* A header block may take this many frames more than its size needs (CVE-2024-28182). */
#define SPARE_CONTINUATIONS 8
/* Frames that may wait for a peer that does not read, before we stop reading from it. */
#define QUEUED_FRAMES_MAX 4096
#define WASTE_BURST_NS    (5 * NS_PER_S)
/* The most bytes that are read and discarded of a request that has already been answered. RFC 9113,
 * section 8.1, allows a reset at once, but some clients then lose the response. */
#define DISCARDED_BYTES_MAX (4u << 20)
/* A few bytes of a header block can stand for a megabyte. A client whose fields have taken more
 * than this at once has to wait for its turn before it is heard again. */
#define DECODED_BYTES_AT_ONCE (256u << 10)

static uint64_t now_ns(const struct h2_session *h)
{
    return h->options.channel->task.scheduler->now_ns;
}

/* Counts a stream that a client has opened for nothing, whoever reset it (CVE-2023-44487). */
static void count_waste(struct h2_session *h)
{
    h->waste_ns = MAX(h->waste_ns, now_ns(h)) + NS_PER_S / LIMIT_WASTE_PER_S;
    if (h->waste_ns > now_ns(h) + WASTE_BURST_NS)
        nghttp2_session_terminate_session(h->ng, NGHTTP2_ENHANCE_YOUR_CALM);
}

static int on_begin_frame(nghttp2_session *ng, const nghttp2_frame_hd *frame, void *ctx)
{
    struct h2_session *h = ctx;

    if (frame->type != NGHTTP2_CONTINUATION)
        h->continuations = 0;
    else if (++h->continuations > h->options.head_max / FRAME_BYTES + SPARE_CONTINUATIONS)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    return 0;
}

static int on_begin_headers(nghttp2_session *ng, const nghttp2_frame *frame, void *ctx)
{
    struct h2_session *h = ctx;

    /* A previous header block that nghttp2 refused was never finished, and may have left fields. */
    h2_fields_free(&h->fields);
    return 0;
}

static int on_header(nghttp2_session *ng, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                     void *ctx)
{
    struct h2_session *h = ctx;

    h2_fields_add(&h->fields, slice_of(name, name_len), slice_of(value, value_len),
                  h->options.head_max);
    h->decoded_bytes += name_len + value_len;
    /* An oversized header block ends the connection. One compressed byte can stand for a field of 4
     * KiB, so the work must be limited as well as the memory. */
    return h->fields.bytes > 2 * h->options.head_max + FRAME_BYTES ? NGHTTP2_ERR_CALLBACK_FAILURE
                                                                   : 0;
}

static struct h2_stream *accept_request(struct h2_session *h, int32_t id)
{
    struct h2_stream *s = h2_stream_new(h, id);

    if (!h->options.on_request(h->options.channel, &s->stream)) {
        h2_stream_free(s);
        nghttp2_submit_rst_stream(h->ng, NGHTTP2_FLAG_NONE, id, NGHTTP2_REFUSED_STREAM);
        return NULL;
    }
    h->users++;
    nghttp2_session_set_stream_user_data(h->ng, id, s);
    return s;
}

static void finish_block(struct h2_stream *s, bool ends_stream)
{
    enum h2_block block = s->received != H2_AWAITS_HEAD  ? H2_TRAILERS
                          : !h2_faces_server(s->session) ? H2_REQUEST
                          : s->is_head_request           ? H2_RESPONSE_TO_HEAD
                                                         : H2_RESPONSE;
    struct head head;
    int r = h2_fields_finish(&s->session->fields, block, ends_stream, &head, &s->stream.refusal);

    if (r < 0) {
        s->stream.error = r;
    } else if (block == H2_TRAILERS) {
        s->trailers = head;
    } else if (head_is_interim(&head)) {
        head_free(&s->interim);
        s->interim = head;
    } else {
        s->head = head;
        s->received = H2_IN_BODY;
        s->is_head_request |= slice_eq_str(head.method, "HEAD");
    }
}

static int on_frame(nghttp2_session *ng, const nghttp2_frame *frame, void *ctx)
{
    struct h2_session *h = ctx;
    bool is_headers = frame->hd.type == NGHTTP2_HEADERS;
    bool ends_stream = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;

    if (!is_headers && frame->hd.type != NGHTTP2_DATA)
        return 0;
    struct h2_stream *s = is_headers && frame->headers.cat == NGHTTP2_HCAT_REQUEST
                              ? accept_request(h, frame->hd.stream_id)
                              : nghttp2_session_get_stream_user_data(ng, frame->hd.stream_id);
    if (!s || s->stream.error)
        return 0;
    if (is_headers)
        finish_block(s, ends_stream);
    if (ends_stream)
        s->received = H2_COMPLETE;
    h2_stream_wake(s);
    return 0;
}

static int on_data(nghttp2_session *ng, uint8_t flags, int32_t id, const uint8_t *p, size_t n,
                   void *ctx)
{
    struct h2_stream *s = nghttp2_session_get_stream_user_data(ng, id);

    nghttp2_session_consume_connection(ng, n);
    if (s && s->stream.user) {
        buffer_append(&s->in, slice_of(p, n));
        h2_stream_wake(s);
    } else if (s && s->discarded_bytes <= DISCARDED_BYTES_MAX) {
        s->discarded_bytes += n;
        nghttp2_session_consume_stream(ng, id, n);
        if (s->discarded_bytes > DISCARDED_BYTES_MAX)
            nghttp2_submit_rst_stream(ng, NGHTTP2_FLAG_NONE, id,
                                      nghttp2_session_get_stream_local_close(ng, id) == 1
                                          ? NGHTTP2_NO_ERROR
                                          : NGHTTP2_CANCEL);
    }
    return 0;
}

/* Closes a stream. If a server's response has arrived completely, the user can still read it. */
static void close_stream(struct h2_stream *s, int error, bool is_unprocessed)
{
    s->is_closed = true;
    if (!s->stream.user) {
        h2_stream_free(s);
        return;
    }
    if (!s->stream.error && !(h2_faces_server(s->session) && s->received == H2_COMPLETE)) {
        s->stream.error = error;
        s->stream.is_unprocessed = is_unprocessed;
    }
    h2_stream_wake(s);
}

static int on_stream_close(nghttp2_session *ng, int32_t id, uint32_t code, void *ctx)
{
    struct h2_stream *s = nghttp2_session_get_stream_user_data(ng, id);

    if (!h2_faces_server(ctx) && (!s || s->stream.user))
        count_waste(ctx);
    if (s)
        close_stream(s, code == NGHTTP2_REFUSED_STREAM ? -ECONNRESET : -ECANCELED,
                     code == NGHTTP2_REFUSED_STREAM);
    return 0;
}

static void *charge_block(struct h2_session *h, void *p, size_t bytes_before)
{
    share_charge(&h->own_bytes, h->own_bytes + malloc_usable_size(p) - bytes_before);
    return p;
}

static void *on_malloc(size_t bytes, void *ctx)
{
    return charge_block(ctx, xmalloc(bytes), 0);
}

static void *on_calloc(size_t n, size_t bytes, void *ctx)
{
    return charge_block(ctx, xcalloc(n, bytes), 0);
}

static void *on_realloc(void *p, size_t bytes, void *ctx)
{
    const size_t bytes_before = malloc_usable_size(p);

    return charge_block(ctx, xrealloc(p, bytes), bytes_before);
}

static void on_free(void *p, void *ctx)
{
    charge_block(ctx, NULL, malloc_usable_size(p));
    free(p);
}

static nghttp2_session *new_nghttp2_session(struct h2_session *h)
{
    nghttp2_mem memory = {h, on_malloc, on_free, on_calloc, on_realloc};
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
    nghttp2_session *ng;

    if (nghttp2_session_callbacks_new(&callbacks) < 0 || nghttp2_option_new(&option) < 0)
        out_of_memory();
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, on_begin_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    /* Invalid header fields go to our own parser too, because nghttp2 would otherwise drop them
     * silently. */
    nghttp2_session_callbacks_set_on_invalid_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    nghttp2_option_set_max_send_header_block_length(option, 2 * h->options.head_max + FRAME_BYTES);
    if ((h2_faces_server(h) ? nghttp2_session_client_new3(&ng, callbacks, h, option, &memory)
                            : nghttp2_session_server_new3(&ng, callbacks, h, option, &memory)) < 0)
        out_of_memory();
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(option);
    return ng;
}

struct h2_session *h2_session_new(const struct h2_session_options *options)
{
    struct h2_session *h = xcalloc(1, sizeof *h);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, H2_STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, H2_WINDOW_BYTES},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, (uint32_t)options->head_max},
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
    };

    share_charge(&h->own_bytes, sizeof *h);
    h->options = *options;
    h->order = H2_ORDER_INIT;
    h->active_ns = now_ns(h);
    list_init(&h->streams);
    h->ng = new_nghttp2_session(h);
    nghttp2_submit_settings(h->ng, NGHTTP2_FLAG_NONE, settings,
                            ARRAY_LEN(settings) - !h2_faces_server(h));
    nghttp2_session_set_local_window_size(h->ng, NGHTTP2_FLAG_NONE, 0, CONNECTION_WINDOW_BYTES);
    return h;
}

void h2_session_free(struct h2_session *h)
{
    if (!h)
        return;
    list_for_each (it, &h->streams)
        h2_stream_free(container_of(it, struct h2_stream, link));
    h2_fields_free(&h->fields);
    nghttp2_session_del(h->ng);
    share_charge(&h->own_bytes, 0);
    free(h);
}

void h2_session_fail(struct h2_session *h, int error, const char *why)
{
    if (h->is_over)
        return;
    h->is_over = true;
    list_for_each (it, &h->streams) {
        struct h2_stream *s = container_of(it, struct h2_stream, link);

        if (!s->stream.error)
            s->stream.refusal.why = why;
        close_stream(s, error, s->id == 0);
    }
}

static bool is_costly(const struct h2_session *h)
{
    return !h2_faces_server(h) && h->decoded_bytes > DECODED_BYTES_AT_ONCE;
}

static int decode(struct h2_session *h, struct buffer *in, size_t n)
{
    const ssize_t taken = nghttp2_session_mem_recv(h->ng, buffer_slice(in).p, n);

    buffer_drop(in, n);
    return taken < 0 ? -EPROTO : 0;
}

/* Takes a client's input frame by frame, and leaves the rest once that has become costly. */
static int feed(struct h2_session *h, struct buffer *in)
{
    h->decoded_bytes = 0;
    if (h2_faces_server(h))
        return decode(h, in, buffer_len(in));
    while (buffer_len(in) && !is_costly(h)) {
        const size_t n = MIN(buffer_len(in), h2_order_next_bytes(&h->order));
        struct slice piece = slice_of(buffer_slice(in).p, n);
        uint32_t id = 0;
        const enum h2_fault fault = h2_order_scan(&h->order, &piece, &id);

        assert(piece.n == 0);
        if (decode(h, in, n) < 0)
            return -EPROTO;
        if (fault == H2_LATE_DATA) {
            nghttp2_submit_rst_stream(h->ng, NGHTTP2_FLAG_NONE, (int32_t)id, NGHTTP2_STREAM_CLOSED);
            count_waste(h);
        } else if (fault != H2_NO_FAULT) {
            nghttp2_session_terminate_session(
                h->ng, fault == H2_SKIPPED_ID ? NGHTTP2_PROTOCOL_ERROR : NGHTTP2_STREAM_CLOSED);
        }
    }
    return 0;
}

/* Takes one buffer of input, and comes back for more after the other tasks. */
static int receive(struct h2_session *h)
{
    struct channel *c = h->options.channel;

    if (nghttp2_session_get_outbound_queue_size(h->ng) > QUEUED_FRAMES_MAX)
        return 0;
    int r = buffer_len(&c->in) ? 1 : channel_read(c);
    if (r <= 0)
        return r;
    if (is_costly(h) &&
        !task_may_work(&c->task, slice_of(&h->options.owner, sizeof h->options.owner)))
        return 0;
    r = feed(h, &c->in);
    if (r < 0 || buffer_len(&c->in) == 0)
        buffer_free(&c->in);
    h->heard_ns = now_ns(h);
    task_wake(&c->task);
    return r;
}

static int transmit(struct h2_session *h)
{
    struct channel *c = h->options.channel;
    ssize_t n = 1;

    while (n > 0 && channel_unsent(c) < 2 * CHANNEL_WINDOW_BYTES) {
        const uint8_t *p;

        n = nghttp2_session_mem_send(h->ng, &p);
        if (n > 0)
            buffer_append(&c->out, slice_of(p, (size_t)n));
    }
    if (channel_flush(c) && n > 0)
        task_wake(&c->task);
    return n < 0 ? -EPROTO : h2_faces_server(h) ? 0 : c->write_error;
}

bool h2_session_run(struct h2_session *h)
{
    if (h->is_over)
        return false;
    if (!h->has_run) {
        list_for_each (it, &h->streams) {
            container_of(it, struct h2_stream, link)->stream.is_connecting = false;
            h2_stream_wake(container_of(it, struct h2_stream, link));
        }
    }
    h->has_run = true;
    int r = receive(h);
    if (r == 0)
        r = transmit(h);
    if (r == 0 && !nghttp2_session_want_read(h->ng) && !nghttp2_session_want_write(h->ng))
        r = -ESHUTDOWN;
    if (r < 0)
        h2_session_fail(h, r, h->options.channel->tls_failure);
    return r == 0;
}

void h2_session_go_away(struct h2_session *h, bool is_final)
{
    if (is_final)
        nghttp2_submit_goaway(h->ng, NGHTTP2_FLAG_NONE,
                              nghttp2_session_get_last_proc_stream_id(h->ng), NGHTTP2_NO_ERROR,
                              NULL, 0);
    else
        nghttp2_submit_shutdown_notice(h->ng);
    task_wake(&h->options.channel->task);
}

size_t h2_session_users(const struct h2_session *h)
{
    return h->users;
}

void h2_session_visit(struct h2_session *h, void (*visit)(struct stream *s, void *arg), void *arg)
{
    list_for_each (it, &h->streams) {
        struct stream *s = &container_of(it, struct h2_stream, link)->stream;

        if (s->user)
            visit(s, arg);
    }
}

void h2_session_weigh(struct h2_session *h, struct holding *holding)
{
    holding->amounts[SHARE_MEMORY] += h->own_bytes + h2_fields_memory(&h->fields);
    list_for_each (it, &h->streams) {
        struct stream *s = &container_of(it, struct h2_stream, link)->stream;

        if (!s->user)
            stream_weigh(s, holding);
    }
}

uint64_t h2_session_active_ns(const struct h2_session *h)
{
    return h->active_ns;
}

bool h2_session_is_spent(struct h2_session *h)
{
    return h->is_over || h->is_silent || !nghttp2_session_check_request_allowed(h->ng);
}

struct stream *h2_session_open(struct h2_session *h, struct task *user)
{
    uint32_t allowed =
        nghttp2_session_get_remote_settings(h->ng, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);

    if (h2_session_is_spent(h) || h->users >= MIN(allowed, H2_STREAMS_MAX))
        return NULL;
    struct h2_stream *s = h2_stream_new(h, 0);

    s->stream.user = user;
    s->stream.is_connecting = !h->has_run;
    s->stream.is_reused = h->has_run;
    h->users++;
    return &s->stream;
}
