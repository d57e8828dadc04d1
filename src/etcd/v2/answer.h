/*
 * answer: nodes, events and errors as the JSON of the v2 API, one line each, byte for byte as
 * upstream writes them. Pure. All append to out, and return 0 or -ENOBUFS unless they say more.
 */
#ifndef ETCD_V2_ANSWER_H
#define ETCD_V2_ANSWER_H

#include "etcd/v2/history.h"

/* now_ns: since 1970, for an event that does not know its time. bare: the action alone. */
int v2_answer_event(const struct v2_event *event, int64_t now_ns, bool bare, struct buf *out);

/* The node that v2_find has found at path, which begins with V2_KEYS; of a directory also the
 * children, or all below it. Fails as the store does, too. */
int v2_answer_get(const struct table_reader *r, struct slice path, const struct v2_node *node,
                  bool recursive, int64_t now_ns, struct buf *out);

/* V2_KEYS is taken off the cause's beginning. */
int v2_answer_error(enum v2_error error, struct slice cause, uint64_t index, struct buf *out);
int v2_error_status(enum v2_error error); /* of HTTP */

/* Text that cannot fail piece by piece: the first failure stays. JSON as deep as a tree of
 * directories is written with it. */
struct v2_text {
    struct buf *out;
    int failure;
};
void v2_text_raw(struct v2_text *t, const char *s);
void v2_text_string(struct v2_text *t, struct slice s); /* in quotes, as Go escapes it */
void v2_text_number(struct v2_text *t, const char *before, uint64_t v);

#endif
