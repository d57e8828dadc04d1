/*
 * fanout: the watches of a proxy's clients, served by as few watches at a member as possible. Pure.
 *
 * A *stream* is a client's call of Watch, with its *watchers*. A *feed* is one watch at a member.
 * Every watcher begins with a feed of its own, so that the member checks its rights and tells its
 * first revision. As soon as a feed of the same range, options and credentials still has everything
 * to come that the watcher needs, the watcher moves there and its own feed is closed.
 *
 * Each watcher knows the next revision it needs. So one whose client does not read leaves its feed,
 * holds up nobody and costs no memory, and goes on later with a new feed; and a feed whose member
 * is lost goes on at another. No event is lost or sent twice.
 */
#ifndef ETCD_PROXY_FANOUT_H
#define ETCD_PROXY_FANOUT_H

#include "base/slice.h"

#include "rpc.pb-c.h"

/* Each is a stream at the member, of which ours takes LIMIT_CALLS from one connection. */
#define FANOUT_FEEDS_MAX 25000
/* Memory for the watchers and waiting requests of one stream: some 100,000 with short keys. */
#define FANOUT_STREAM_BYTES (32u << 20)

struct fanout;
struct fanout_stream;
struct fanout_feed;

/* None of these may call back into this file. */
struct fanout_ops {
    /* To a client. */
    void (*send)(void *client, const Etcdserverpb__WatchResponse *m);
    bool (*is_slow)(void *client); /* after true, fanout_stream_writable is owed */
    void (*end)(void *client, int grpc_status, const char *text); /* its stream is freed */
    /* To a member. open returns what the other two get; it sends fanout_feed_request. */
    void *(*open)(void *ctx, struct fanout_feed *f);
    void (*ask_progress)(void *upstream);
    void (*close)(void *upstream);
};

struct fanout_conf {
    const struct fanout_ops *ops;
    void *ctx;
    size_t fragment_bytes; /* of the events in one message, for watchers that ask for fragments */
    uint64_t seed[2];
};
struct fanout_counts {
    uint64_t watchers, feeds;
};

struct fanout *fanout_new(const struct fanout_conf *conf);
void fanout_free(struct fanout *o); /* after all its streams */
const struct fanout_counts *fanout_counts(const struct fanout *o);

/* credentials: whatever tells a member who calls; copied. */
struct fanout_stream *fanout_stream_new(struct fanout *o, struct slice credentials, void *client);
void fanout_stream_free(struct fanout_stream *s);
/* Requests are answered in their order. These two may end the stream. */
void fanout_stream_request(struct fanout_stream *s, const Etcdserverpb__WatchRequest *m);
void fanout_stream_writable(struct fanout_stream *s);

/* What to ask of a member, at first and again whenever one was lost. The request points into the
 * feed. Returns the credentials to ask with. */
struct slice fanout_feed_request(struct fanout_feed *f, Etcdserverpb__WatchCreateRequest *ret);
/* A member's message. It may close the feed, and end streams. */
void fanout_feed_answer(struct fanout_feed *f, const Etcdserverpb__WatchResponse *m);
/* No member will serve it: the streams of its watchers end so, and it is closed. */
void fanout_feed_fail(struct fanout_feed *f, int grpc_status, const char *text);

#endif
