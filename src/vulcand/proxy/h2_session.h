/*
 * h2_session: the streams of an HTTP/2 connection to a client or a server (RFC 9113), on nghttp2.
 *
 * A stream's window opens only as its user reads. The connection's window opens at once, so a
 * stream that nobody reads holds up no other.
 */
#ifndef VULCAND_PROXY_H2_SESSION_H
#define VULCAND_PROXY_H2_SESSION_H

#include "vulcand/proxy/channel.h"
#include "vulcand/proxy/stream.h"

#define H2_STREAMS_MAX 250u /* the most concurrent streams on one connection, as in Go */
/* A stream's flow-control window, which allows 20 Mbit/s at a round trip of 100 ms. */
#define H2_WINDOW_BYTES (256 << 10)

struct h2_session;

struct h2_session_options {
    struct channel *channel;
    size_t head_max; /* bytes */
    /* For a client's connection: announces a request, and must set stream->user, or return false to
     * refuse it. It is NULL for a connection to a server. */
    bool (*on_request)(struct channel *channel, struct stream *stream);
    struct ip owner; /* the client, as it takes turns with others in costly work */
};

struct h2_session *h2_session_new(const struct h2_session_options *options);
/* Frees the session. None of its streams may have a user any more. NULL is accepted. */
void h2_session_free(struct h2_session *h);

/* Reads and writes the channel, whose task must call this. Returns false once the session is over,
 * and then all of its streams have failed. */
bool h2_session_run(struct h2_session *h);
/* Makes all streams fail. why is a static text, or NULL. */
void h2_session_fail(struct h2_session *h, int error, const char *why);
/* Tells the peer to begin no more streams. A first call that is not final only warns it, so that
 * requests on their way are still served (RFC 9113, section 6.8). */
void h2_session_go_away(struct h2_session *h, bool is_final);

/* Returns the number of streams that have a user. The channel's task is woken when it drops. */
size_t h2_session_users(const struct h2_session *h);
/* Calls visit for each stream that has a user. It may release that stream. */
void h2_session_visit(struct h2_session *h, void (*visit)(struct stream *s, void *arg), void *arg);
/* Adds the session's memory to `holding`. It leaves out the channel and the streams that have a
 * user, because those are counted separately. */
void h2_session_weigh(struct h2_session *h, struct holding *holding);
/* Returns when a stream was last released, or had its data sent. */
uint64_t h2_session_active_ns(const struct h2_session *h);

/* Returns whether a server's connection will never take another request. */
bool h2_session_is_spent(struct h2_session *h);
/* Returns a new stream to the server, or NULL if the session has no room. It is connecting until
 * the session first runs. */
struct stream *h2_session_open(struct h2_session *h, struct task *user);

#endif
