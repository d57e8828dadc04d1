/*
 * history: the last changes of the users' keys, for watches that name an index. It lies in the
 * store, so it outlasts a restart and takes no memory.
 */
#ifndef ETCD_V2_HISTORY_H
#define ETCD_V2_HISTORY_H

#include "etcd/v2/tree.h"

#define V2_HISTORY_INDEXES 1000 /* upstream's */
/* Fewer are kept where values are large: a watch that begins reads through all of it. */
#define V2_HISTORY_BYTES (16u << 20)

enum v2_action {
    V2_GET,
    V2_SET,
    V2_CREATE,
    V2_UPDATE,
    V2_SWAP,
    V2_REMOVE, /* from here on the node is gone */
    V2_REMOVE_IF,
    V2_EXPIRE,
    V2_ACTIONS
};

struct v2_event {
    enum v2_action action;
    struct slice key;    /* as clients know it, without V2_KEYS */
    struct v2_node node; /* node.modified: the event's index */
    bool has_prev;
    struct v2_node prev;
    int64_t time_ns; /* since 1970, from which times to live are counted; 0: not known */
};

/* Counts one change, which is that event or, with NULL, nothing that watches hear of. */
int v2_history_add(struct v2_tree *t, const struct v2_event *event);

struct v2_interest {
    struct slice key;
    bool recursive;
    /* As upstream has it, a watch hears of hidden keys below it when it looks back, and not when it
     * waits. */
    bool with_hidden;
};
bool v2_concerns(const struct v2_interest *w, const struct v2_event *event);
/* The first event from that index on that concerns w: 1, and it lies in the database; 0: none; or a
 * failure. The caller has seen to it that index is not below v2_state.history_first. */
int v2_history_find(const struct table_reader *r, const struct v2_interest *w, uint64_t index,
                    struct v2_event *ret);

#endif
