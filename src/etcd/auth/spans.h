/*
 * spans: a set of keys as intervals, in order and merged, so that one search tells how far it
 * reaches from a key on. Pure.
 */
#ifndef ETCD_AUTH_SPANS_H
#define ETCD_AUTH_SPANS_H

#include "base/slice.h"

/* Where an interval ends: before `key`, right behind it, or never. */
struct edge {
    struct slice key;
    bool behind; /* stands for key + "\0", the next key there can be */
    bool never;
};
struct span {
    struct slice first;
    struct edge end;
};
struct spans {
    struct span *v;
    size_t n, cap;
};

/* The end of a range as requests have it: empty is the one key, "\0" all from the key on. */
struct edge edge_of(struct slice key, struct slice range_end);
int edge_cmp(struct edge a, struct edge b);

/* s begins zeroed. The bytes are borrowed. A range without keys adds nothing. */
void spans_add(struct spans *s, struct slice key, struct slice range_end);
/* Adds the spans of `from`, which is merged, that have keys from `at` on and before `end`. */
void spans_add_within(struct spans *s, const struct spans *from, struct edge at, struct edge end);
/* After the last spans_add. */
void spans_merge(struct spans *s);
void spans_deinit(struct spans *s);
/* If the key at *io_at is in the set: its span, and *io_at is the first key from there that is not.
 * Else NULL. */
const struct span *spans_pass(const struct spans *s, struct edge *io_at);
/* Whether the key lies in it, and all up to range_end. */
bool span_holds(const struct span *s, struct slice key, struct slice range_end);

#endif
