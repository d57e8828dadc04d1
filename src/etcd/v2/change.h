/*
 * change: what a request of the log does to the tree. Deterministic, and the same as upstream's
 * members make of it, down to the indexes: they may be members of one cluster.
 */
#ifndef ETCD_V2_CHANGE_H
#define ETCD_V2_CHANGE_H

#include "etcd/v2/history.h"

/* What its asker hears. */
struct v2_outcome {
    enum v2_error error; /* 0: it is done, and event tells how */
    struct slice cause;
    uint64_t index; /* of the tree afterwards */
    struct v2_event event;
};

/* The operations in upstream's statistics. */
enum v2_counter {
    V2_COUNT_GET,
    V2_COUNT_SET,
    V2_COUNT_DELETE,
    V2_COUNT_UPDATE,
    V2_COUNT_CREATE,
    V2_COUNT_SWAP,
    V2_COUNT_DELETE_IF,
    V2_COUNT_EXPIRE,
    V2_COUNTERS
};
struct v2_stats {
    uint64_t done[V2_COUNTERS], refused[V2_COUNTERS];
};

/* Events for watches, in order. */
struct v2_news {
    struct v2_event event;
    struct v2_news *next;
};

struct v2_change {
    struct v2_tree *tree;
    struct arena *arena;    /* for all results */
    struct v2_stats *stats; /* may be NULL */
    bool like_3_5;          /* whose members fail to update a directory */

    struct v2_outcome outcome;
    struct v2_news *news, *last_news;
};
/* 0, also when it is refused, or a failure of the store. Results may point into the request. */
int v2_change(struct v2_change *x, const struct v2_request *r);

#endif
