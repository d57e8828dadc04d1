/*
 * http2_testing: both ends of an HTTP/2 connection in memory, for the tests of http2. Included
 * after cmocka.
 */
#ifndef WIRE_HTTP2_TESTING_H
#define WIRE_HTTP2_TESTING_H

#include "base/clock.h"
#include "wire/http/http2.h"

#define HDR(n, v) {SLICE_LIT(n), SLICE_LIT(v)}

static const struct http_header request[] = {
    HDR(":method", "POST"),
    HDR(":scheme", "http"),
    HDR(":path", "/x"),
    HDR(":authority", "here"),
};
static const struct http_header ok[] = {HDR(":status", "200")};
static const struct http_header trailer[] = {HDR("x-end", "yes")};

/* Both ends of a connection, and what each of them was told. */
struct side {
    struct http2 *h;
    struct http2_stream *s; /* the last one seen */
    char log[256];          /* one letter a callback */
    struct buf body;
    char end_value[32];
    uint32_t error;
    char goaway[64];
};
struct pair {
    struct side server, client;
    uint64_t now_ns;
};

static inline void note(struct side *side, char c)
{
    size_t n = strlen(side->log);

    if (n + 1 < sizeof side->log)
        side->log[n] = c;
}

static inline struct side *side_of(struct http2_stream *s)
{
    return http2_user(http2_stream_conn(s));
}

static inline void on_headers(struct http2_stream *s, const struct http_header *h, size_t n,
                              bool too_large, bool end)
{
    struct side *side = side_of(s);

    side->s = s;
    note(side, too_large ? 'L' : 'H');
}

static inline void on_trailers(struct http2_stream *s, const struct http_header *h, size_t n)
{
    note(side_of(s), 'T');
    snprintf(side_of(s)->end_value, 32, "%.*s", (int)h[0].value.n, (const char *)h[0].value.p);
}

static inline void on_data(struct http2_stream *s, struct slice data)
{
    buf_append_slice(&side_of(s)->body, data);
}

static inline void on_end(struct http2_stream *s)
{
    note(side_of(s), 'E');
}

static inline void on_writable(struct http2_stream *s)
{
    note(side_of(s), 'W');
}

static inline void on_close(struct http2_stream *s, uint32_t error)
{
    note(side_of(s), 'C');
    side_of(s)->error = error;
    side_of(s)->s = NULL;
}

static inline void on_goaway(struct http2 *h, uint32_t error, int32_t last, struct slice text)
{
    struct side *side = http2_user(h);

    note(side, 'G');
    snprintf(side->goaway, sizeof side->goaway, "%.*s", (int)text.n, (const char *)text.p);
}

static const struct http2_ops ops = {on_headers,  on_trailers, on_data,  on_end,
                                     on_writable, on_close,    on_goaway};

static inline void pair_init_conf(struct pair *p, struct http2_conf server,
                                  struct http2_conf client)
{
    *p = (struct pair){.now_ns = NS_PER_S};
    buf_init(&p->server.body, 64u << 20);
    buf_init(&p->client.body, 64u << 20);
    server.server = true;
    server.ops = client.ops = &ops;
    server.user = &p->server;
    client.user = &p->client;
    if (!server.streams_max)
        server.streams_max = 100;
    p->server.h = http2_new(&server, p->now_ns);
    p->client.h = http2_new(&client, p->now_ns);
}

static inline void pair_init(struct pair *p)
{
    pair_init_conf(p, (struct http2_conf){0}, (struct http2_conf){0});
}

static inline void pair_deinit(struct pair *p)
{
    http2_free(p->server.h);
    http2_free(p->client.h);
    buf_deinit(&p->server.body);
    buf_deinit(&p->client.body);
}

static inline bool carry(struct pair *p, struct http2 *from, struct http2 *to)
{
    struct buf *out = http2_output(from);

    http2_flush(from);
    if (out->n == 0)
        return false;
    http2_feed(to, buf_slice(out), p->now_ns);
    buf_clear(out);
    return true;
}

static inline void run(struct pair *p)
{
    for (bool moved = true; moved;) {
        moved = carry(p, p->client.h, p->server.h);
        moved |= carry(p, p->server.h, p->client.h);
    }
}

#endif
