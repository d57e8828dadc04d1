/*
 * tree: the directories and values of the v2 API, as rows of the store (docs/formats/store.md).
 *
 * A node's row is found by the number of its directory and its name. So a directory's children lie
 * side by side in the order of their names, and a directory of any size is removed by removing one
 * row. What stood below it is garbage, which v2_sweep takes away a little at a time. Members sweep
 * at their own pace; nothing that a client can see depends on it.
 *
 * Paths are clean (request.h); the root is the empty one. Functions return 0, an error of the API
 * (positive) where they say so, or a failure of the store (negative).
 */
#ifndef ETCD_V2_TREE_H
#define ETCD_V2_TREE_H

#include "etcd/store/rows.h"
#include "etcd/v2/request.h"

enum v2_error {
    V2_NOT_FOUND = 100,
    V2_COMPARE_FAILED = 101,
    V2_NOT_A_FILE = 102,
    V2_NOT_A_DIR = 104,
    V2_EXISTS = 105,
    V2_ROOT_READ_ONLY = 107,
    V2_NOT_EMPTY = 108,
    V2_UNAUTHORIZED = 110,
    V2_PREV_VALUE_REQUIRED = 201,
    V2_TTL_NAN = 202,
    V2_INDEX_NAN = 203,
    V2_INVALID_FIELD = 209,
    V2_INVALID_FORM = 210,
    V2_REFRESH_VALUE = 211,
    V2_REFRESH_TTL = 212,
    V2_RAFT_INTERNAL = 300,
    V2_CLEARED = 401,
};

struct v2_node {
    bool dir;
    uint64_t created, modified; /* indexes */
    int64_t expires_ns;         /* since 1970; 0: never */
    uint64_t number;            /* of a directory */
    struct slice value;         /* as read, it lies in the database until the next change */
};

struct v2_state {
    uint64_t index;                        /* of the last change */
    uint64_t last_number;                  /* of a directory */
    uint64_t history_first, history_bytes; /* history.h's */
    bool used;                             /* a client has written */
    /* The index is known to be that of the other members. Not so in a store whose log was begun by
     * a release without the v2 API, for it has not counted the changes of members. */
    bool counted;
};
/* 0; 1: there is none yet, and ret is that of an empty tree. */
int v2_state_read(const struct table_reader *r, struct v2_state *ret);

/* --- reading --- */

/* Longer names stand in a row's key with so many bytes and their SHA-256. */
#define V2_NAME_KEPT 400

/* How far a path leads. */
struct v2_found {
    struct v2_node node; /* the last one that is there */
    size_t there;        /* bytes of the path up to it */
    size_t end;          /* of the name that decided */
    uint8_t key[1 + 8 + V2_NAME_KEPT + 32];
    size_t key_n; /* of the row of that name */
};
/* 0, V2_NOT_FOUND, or V2_NOT_A_DIR: a value stands in the way. */
int v2_find(const struct table_reader *r, struct slice path, struct v2_found *ret);
/* 1 or 0. */
int v2_has_children(const struct table_reader *r, const struct v2_node *dir);

struct v2_visitor {
    /* 0; or 1 for a directory whose children are to follow, and then leave; or a failure. */
    int (*enter)(void *ctx, struct slice path, struct slice name, const struct v2_node *node);
    int (*leave)(void *ctx, const struct v2_node *dir);
    void *ctx;
};
/* Visits what lies below a directory at that path, in the order of the names. */
int v2_walk(const struct table_reader *r, struct slice path, const struct v2_node *dir,
            const struct v2_visitor *v);

/* When so many nodes (at least 1) will have expired, or if they are fewer by then, limit_ns.
 * 1 and *ret_ns, or 0: none expires up to limit_ns. */
int v2_expiry(const struct table_reader *r, size_t nodes, int64_t limit_ns, int64_t *ret_ns);

/* --- changing --- */

struct v2_tree {
    struct mvcc *m;
    struct table_reader r;
    struct v2_state s;
};
/* Changes stand between these two, and no checkpoint does. begin: as v2_state_read. */
int v2_begin(struct v2_tree *t, struct mvcc *m);
int v2_end(struct v2_tree *t);

/* Makes a node at a path for which v2_find has said V2_NOT_FOUND, and the directories that lead to
 * it, with the same index. A directory gets its number here. */
int v2_add(struct v2_tree *t, struct slice path, const struct v2_found *f, struct v2_node *io_node);
/* Puts node in the place of the one that was found. A directory stays one, with its number. */
int v2_replace(struct v2_tree *t, struct slice path, const struct v2_found *f,
               const struct v2_node *node);
/* With all that lies below it. */
int v2_remove(struct v2_tree *t, const struct v2_found *f);
/* The node that expires first: 1 with its path in `path`, or 0: none does up to limit_ns. */
int v2_first_expired(struct v2_tree *t, int64_t limit_ns, struct buf *path, struct v2_found *ret);

/* Removes up to so many rows of garbage. 0, 1: there may be more, or a failure. */
int v2_sweep(struct mvcc *m, size_t rows);

#endif
