/* h2_internal: what h2_session.c, which faces nghttp2, shares with h2_stream.c. */
#ifndef VULCAND_PROXY_H2_INTERNAL_H
#define VULCAND_PROXY_H2_INTERNAL_H

#include <nghttp2/nghttp2.h>

#include "vulcand/proxy/codec/h2_fields.h"
#include "vulcand/proxy/codec/h2_order.h"
#include "vulcand/proxy/h2_session.h"

struct h2_session {
    struct h2_session_options options;
    nghttp2_session *ng;
    struct list streams;
    size_t users;
    /* The session and nghttp2 have allocated this many bytes. */
    size_t own_bytes;
    struct h2_order order;
    struct h2_fields fields; /* Header blocks never interleave, so one collector serves all. */
    size_t decoded_bytes;    /* the size of the fields in the input that was taken last */
    size_t continuations;    /* the CONTINUATION frames of the current header block */
    /* A token bucket, kept as a time, that limits the rate of streams that end without a
     * response. */
    uint64_t waste_ns;
    uint64_t active_ns, heard_ns;
    bool has_run, is_over;
    /* A stream was abandoned, and the server had sent nothing during that stream's whole life. */
    bool is_silent;
};

/* How much of an HTTP/2 message has arrived. */
enum h2_progress { H2_AWAITS_HEAD, H2_IN_BODY, H2_COMPLETE };

/* One HTTP/2 stream. It is freed when it has no user and nothing more to send. */
struct h2_stream {
    struct stream stream;
    struct h2_session *session;
    struct list link;
    int32_t id; /* 0 until a request has been written */
    uint64_t opened_ns;
    size_t own_bytes;
    bool is_closed; /* nghttp2 has closed the stream. */
    bool is_head_request;

    /* how much of the message has come from the peer, and how much the user has read */
    enum h2_progress received, read;
    struct head interim, head, trailers;
    struct buffer in;
    size_t discarded_bytes; /* the bytes that were discarded after the stream's user had gone */

    struct buffer out;
    struct buffer out_trailers; /* Each name and value is followed by a NUL. */
    bool has_written_end;
};

static inline bool h2_faces_server(const struct h2_session *h)
{
    return !h->options.on_request;
}

struct h2_stream *h2_stream_new(struct h2_session *h, int32_t id);
void h2_stream_free(struct h2_stream *s);
void h2_stream_wake(struct h2_stream *s);

#endif
