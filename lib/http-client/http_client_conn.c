/*
 * One connection that stands: bytes out, bytes in, end.
 */
#include "http-client/http_client_internal.h"

#define KEEPALIVE_S 60            /* TCP's own, for servers that vanish without a word */
#define PIECE_BYTES (256u * 1024) /* of a file, read and written at a time */
#define OUTPUT_KEEP (16u * 1024)

static void push(struct http_conn *c);

/* --- the end --- */

void http_conn_release(struct http_conn *c)
{
    if (c->pending || c->state != CLIENT_CLOSED)
        return;
    struct http_client *client = c->client;
    list_del(&c->node);
    if (c->file >= 0)
        close(c->file);
    free(c->piece);
    buf_deinit(&c->out);
    buf_deinit(&c->writing);
    http1_answer_deinit(&c->answer);
    free(c);
    client_check_stopped(client);
}

void http_conn_on_closed(uv_handle_t *h)
{
    struct http_conn *c = h->data;

    c->pending--;
    http_conn_release(c);
}

void http_conn_close(struct http_conn *c)
{
    if (c->state == CLIENT_CLOSED)
        return;
    c->state = CLIENT_CLOSED;
    http_conn_unkeep(c);
    tls_conn_free(take_ptr(&c->tls));
    lookup_cancel(take_ptr(&c->lookup));
    addrinfo_freep(&c->addrs);
    if (!uv_is_closing((uv_handle_t *)&c->tcp))
        uv_close((uv_handle_t *)&c->tcp, http_conn_on_closed);
}

void http_conn_fail(struct http_conn *c, int r, const char *what, const char *why)
{
    struct err e = {0};

    if (!c->call) {
        http_conn_close(c);
        return;
    }
    err_say(&e, r, "%s%s%s", what, *what ? ": " : "", why);
    client_call_done(c, r, e.msg, true);
}

void http_conn_fail_uv(struct http_conn *c, const char *what, int uv)
{
    http_conn_fail(c, ERR_UNAVAILABLE, what, uv_strerror(uv));
}

/* --- bytes out --- */

/* The server takes no more. It may have answered before: that is read, or the end is. */
static void write_failed(struct http_conn *c)
{
    c->refused = true;
    c->file_left = 0;
    buf_clear(&c->out);
}

static void on_read_file(uv_fs_t *req)
{
    struct http_conn *c = container_of(req, struct http_conn, read);
    ssize_t n = req->result;

    uv_fs_req_cleanup(req);
    c->pending--;
    c->reading_file = false;
    if (c->state == CLIENT_CLOSED) {
        http_conn_release(c);
        return;
    }
    if (n <= 0) {
        http_conn_fail(c, ERR_UNAVAILABLE, "read the file to be sent",
                       n ? uv_strerror((int)n) : "it is shorter than it was");
        return;
    }
    if (c->refused)
        return;
    c->file_left -= (uint64_t)n;
    c->since_ns = client_time_ns(c->client);
    if (buf_append(&c->out, c->piece, (size_t)n) < 0)
        http_conn_fail(c, ERR_UNAVAILABLE, "", "out of memory");
    else
        push(c);
}

static void read_file(struct http_conn *c)
{
    if (!c->file_left || c->reading_file)
        return;
    if (!c->piece)
        c->piece = xmalloc(PIECE_BYTES);
    uv_buf_t b = uv_buf_init((char *)c->piece, (unsigned)MIN(c->file_left, (uint64_t)PIECE_BYTES));
    c->pending++;
    c->reading_file = true;
    int r = uv_fs_read(c->client->conf.loop, &c->read, c->file, &b, 1, -1, on_read_file);
    if (r < 0) {
        c->pending--;
        http_conn_fail_uv(c, "read the file to be sent", r);
    }
}

static void drop_sent(const struct http_conn *c, struct buf *sent)
{
    if (c->client->conf.wipe)
        buf_wipe(sent);
    buf_shrink(sent, OUTPUT_KEEP);
}

static void on_written(uv_write_t *req, int status)
{
    struct http_conn *c = req->handle->data;

    drop_sent(c, &c->writing);
    if (c->state == CLIENT_CLOSED)
        return;
    c->since_ns = client_time_ns(c->client);
    if (status < 0)
        write_failed(c);
    else
        push(c);
}

/* What can go to the socket now. */
static struct buf *collect(struct http_conn *c)
{
    if (!c->tls)
        return &c->out;
    if (c->out.n && tls_conn_write(c->tls, buf_slice(&c->out)) == 0)
        buf_wipe(&c->out);
    return tls_conn_output(c->tls);
}

static void write_rest(struct http_conn *c, struct buf *out, size_t written)
{
    struct buf spare = c->writing;
    size_t max = out->max;

    c->writing = *out;
    *out = spare;
    out->n = 0;
    out->max = max;
    uv_buf_t b = uv_buf_init((char *)c->writing.p + written, (unsigned)(c->writing.n - written));
    if (uv_write(&c->write, (uv_stream_t *)&c->tcp, &b, 1, on_written) < 0) {
        buf_clear(&c->writing);
        write_failed(c);
    }
}

/* Writes what there is, and then goes on with the file. */
static void push(struct http_conn *c)
{
    if (c->state != CLIENT_OPEN || c->writing.n || c->refused)
        return;
    struct buf *out = collect(c);
    if (out->n) {
        uv_buf_t b = uv_buf_init((char *)out->p, (unsigned)out->n);
        int n = uv_try_write((uv_stream_t *)&c->tcp, &b, 1);
        if (n < 0 && n != UV_EAGAIN) {
            write_failed(c);
            return;
        }
        if (n != (int)out->n) {
            write_rest(c, out, n < 0 ? 0 : (size_t)n);
            return;
        }
        drop_sent(c, out);
    }
    if (!c->tls || tls_conn_ready(c->tls))
        read_file(c);
}

void http_conn_send(struct http_conn *c)
{
    http1_answer_next(&c->answer, c->call->method);
    c->since_ns = client_time_ns(c->client);
    if (buf_append_slice(&c->out, buf_slice(&c->call->request)) < 0)
        http_conn_fail(c, ERR_UNAVAILABLE, "", "out of memory");
    else
        push(c);
}

/* --- bytes in --- */

/* The answer is whole. The connection goes on if both sides have said all they had to. */
static void end_answer(struct http_conn *c, struct slice rest)
{
    bool sent = !c->refused && !c->file_left && !c->out.n && !c->writing.n;

    c->used = true;
    client_call_done(c, 0, "", !c->answer.keep_alive || !sent || rest.n);
}

static void got_plain(struct http_conn *c, struct slice in)
{
    struct http_call *call = c->call;
    struct slice piece;
    int r;

    if (!call) { /* nobody has asked for anything */
        http_conn_close(c);
        return;
    }
    c->since_ns = client_time_ns(c->client);
    while ((r = http1_answer_parse(&c->answer, &in, &piece)) != HTTP1_GET_MORE) {
        if (r == HTTP1_GOT_HEAD) {
            call->answered = true;
            buf_deinit(&call->request);
            if (call->ask.on_head)
                call->ask.on_head(call, &c->answer);
        } else if (r == HTTP1_GOT_PIECE) {
            if (call->ask.on_piece)
                call->ask.on_piece(call, piece);
        } else if (r == HTTP1_GOT_END) {
            end_answer(c, in);
            return;
        } else {
            http_conn_fail(c, ERR_MALFORMED, "answer not understood", c->answer.why);
            return;
        }
        if (c->state == CLIENT_CLOSED) /* cancelled */
            return;
    }
}

static void got_end(struct http_conn *c)
{
    if (!c->call) {
        http_conn_close(c);
    } else if (http1_answer_eof(&c->answer) < 0) {
        http_conn_fail(c, ERR_UNAVAILABLE, "", c->answer.why);
    } else {
        client_call_done(c, 0, "", true);
    }
}

static void got_encrypted(struct http_conn *c, struct slice in)
{
    struct buf *plain = &c->client->plain;
    bool was_ready = tls_conn_ready(c->tls);
    struct err e = {0};
    int r = tls_conn_feed(c->tls, in, plain, &e);

    if (r < 0)
        c->client->tls_failed_ns = client_time_ns(c->client);
    if (!was_ready && tls_conn_ready(c->tls))
        c->since_ns = client_time_ns(c->client);
    if (plain->n)
        got_plain(c, buf_slice(plain));
    buf_wipe(plain);
    if (c->state == CLIENT_CLOSED)
        return;
    if (r < 0)
        http_conn_fail(c, r, "", e.msg);
    else if (r > 0)
        got_end(c);
    else
        push(c); /* the handshake's next part */
}

static void on_alloc(uv_handle_t *h, size_t want, uv_buf_t *ret)
{
    struct http_conn *c = h->data;

    *ret = uv_buf_init((char *)c->client->in, CLIENT_READ_BYTES);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
    struct http_conn *c = s->data;

    if (n == 0 || c->state == CLIENT_CLOSED)
        return;
    if (n == UV_EOF)
        got_end(c);
    else if (n < 0)
        http_conn_fail_uv(c, "read", (int)n);
    else if (c->tls)
        got_encrypted(c, slice_of(b->base, (size_t)n));
    else
        got_plain(c, slice_of(b->base, (size_t)n));
    if (n > 0 && c->client->conf.wipe)
        explicit_bzero(b->base, (size_t)n);
}

void http_conn_begin(struct http_conn *c)
{
    c->state = CLIENT_OPEN;
    uv_tcp_nodelay(&c->tcp, 1);
    uv_tcp_keepalive(&c->tcp, 1, KEEPALIVE_S);
    if (c->is_tls)
        c->tls = tls_conn_new(c->client->conf.tls, c->client->conf.server_name ?: c->host);
    int r = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    if (r < 0)
        http_conn_fail_uv(c, "read", r);
    else
        http_conn_send(c);
}

void http_conn_use(struct http_conn *c, struct http_call *call)
{
    http_conn_unkeep(c);
    c->call = call;
    call->conn = c;
    if (c->file >= 0)
        close(c->file);
    c->file = take_fd(&call->file);
    c->file_left = call->file_bytes;
    http_conn_send(c);
}
