/* What fanout_stream.c (the clients' side) and fanout_feed.c (the members' side) share. */
#ifndef ETCD_PROXY_FANOUT_INTERNAL_H
#define ETCD_PROXY_FANOUT_INTERNAL_H

#include "base/err.h"
#include "base/list.h"
#include "base/map.h"
#include "etcd/proxy/fanout.h"

#define NO_WATCH_ID (-1) /* of answers that concern no single watcher */

struct fanout {
    struct fanout_conf conf;
    struct fanout_counts counts;
    struct map shared; /* by topic: the feed that others move to */
};

/* What watchers must have in common to share a feed. Compared as bytes, so it has no padding. */
struct topic {
    uint32_t credentials_n, key_n, end_n;
    uint8_t prev_kv, no_put, no_delete, unused;
    uint8_t bytes[]; /* credentials, key, end */
};

static inline struct slice topic_bytes(const struct topic *t)
{
    return slice_of(t, sizeof *t + t->credentials_n + t->key_n + t->end_n);
}

struct fanout_watcher {
    struct fanout_stream *stream;
    struct fanout_feed *feed; /* NULL: it waits for its turn, or for its client to read */
    struct list node;         /* in its feed, or in its stream's parked */
    struct topic *topic;
    int64_t id;   /* until it is created: the one its client chose, or 0 */
    int64_t next; /* the first revision it has not got; 0: from now */
    bool created, notify, fragment;
    bool owes_progress; /* its stream has asked, and its feed has not answered */
};

struct fanout_stream {
    struct fanout *of;
    void *client;
    struct slice credentials;
    struct map watchers;             /* the created ones, by id */
    struct fanout_watcher *creating; /* while a member is asked, later requests wait */
    struct list waiting, parked;
    size_t bytes;
    int64_t next_id;
    int64_t told; /* the highest revision in what was sent */
    /* A request for progress. */
    size_t owed;      /* watchers that have not answered; 0: none is under way */
    int64_t reached;  /* the lowest of the answers */
    unsigned retries; /* that are left */
};

struct fanout_feed {
    struct fanout *of;
    void *upstream;
    struct list watchers;
    struct topic *topic;
    int64_t next;  /* all from this revision on is still to come; 0: not known yet */
    int64_t begun; /* the member's revision when it created the watch */
    bool created, shared;
    bool busy; /* it is not closed when its last watcher leaves */
    Etcdserverpb__WatchCreateRequest__FilterType filters[2];
};

/* fanout_feed.c */
void feed_begin(struct fanout_watcher *w); /* one of its own */
void feed_leave(struct fanout_watcher *w); /* also when it has none */
void feed_ask_progress(struct fanout_watcher *w);

/* fanout_stream.c */
void stream_end(struct fanout_stream *s, int status, const char *text);
void stream_send(struct fanout_watcher *w, Etcdserverpb__WatchResponse *m);
/* The member's answer to s->creating. The watcher is freed if that is a refusal. */
void stream_created(struct fanout_stream *s, const Etcdserverpb__WatchResponse *m);
void stream_go_on(struct fanout_stream *s); /* with the requests that wait */
void watcher_progressed(struct fanout_watcher *w, const Etcdserverpb__ResponseHeader *h);
void watcher_drop(struct fanout_watcher *w);

#endif
