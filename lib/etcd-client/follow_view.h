/*
 * follow_view: what a follower knows and makes of the store's answers, without a connection.
 */
#ifndef CLIENT_FOLLOW_VIEW_H
#define CLIENT_FOLLOW_VIEW_H

#include "base/buf.h"
#include "etcd-client/follow.h"
#include "rpc.pb-c.h"

struct view_range {
    struct buf key, end;
    int64_t watch_id; /* the server's; -1: not created yet */
    int64_t next;     /* the revision to watch from */
};
struct view {
    struct view_range *ranges; /* in order, apart from each other */
    size_t n;
    struct keys keys;
    struct keys fresh; /* while everything is read anew */
    uint64_t cluster;
    int64_t revision; /* the newest that was seen */
    uint64_t changes; /* told so far */
    void (*changed)(void *ctx, struct slice key);
    void *ctx;
};

/* Copies the ranges, and joins those that touch. */
void view_init(struct view *v, const struct follow_range *ranges, size_t n);
void view_deinit(struct view *v);

/* A page of a full read. */
void view_take_page(struct view *v, const Etcdserverpb__RangeResponse *r);
/* The read is done, and was of that revision. */
void view_finish_read(struct view *v, int64_t revision, uint64_t cluster);

/* Whether the store that answers so is the one that was read, and not set back. */
bool view_knows(const struct view *v, const Etcdserverpb__ResponseHeader *h);

enum view_outcome {
    VIEW_SAME,
    VIEW_CHANGED,
    VIEW_STALE,    /* events are missing: everything has to be read anew */
    VIEW_CANCELED, /* the server has ended the watch, for the reason it gives */
};
/* Moves the view's revisions past a response and leaves its keys alone, for a caller that stores
 * the keys itself. VIEW_CHANGED means that the response has events for one of the ranges. */
enum view_outcome view_advance(struct view *v, const Etcdserverpb__WatchResponse *r);
/* Does the same and applies the events. VIEW_CHANGED means that they have changed a key. */
enum view_outcome view_take_watch(struct view *v, const Etcdserverpb__WatchResponse *r);

#endif
