/*
 * http_budget: the memory that request bodies may take together, over all connections.
 *
 * A body counts as it arrives. When there is no room for more, the one that has been arriving for
 * the longest time gives way: whoever sends slowly, or not at all, keeps nobody else out. Whole
 * bodies are being worked on and stay. One thread.
 */
#ifndef WIRE_HTTP_BUDGET_H
#define WIRE_HTTP_BUDGET_H

#include "base/list.h"

struct http_budget {
    size_t used, max;     /* bytes */
    struct list arriving; /* shares of bodies that are not whole, the oldest first */
};

/* One body's part. */
struct http_share {
    struct http_budget *of; /* NULL: not counted */
    struct list link;
    size_t n;
    /* Refuses the request, which ends the share, on behalf of others. */
    void (*give_way)(struct http_share *s);
};

void http_budget_init(struct http_budget *b, size_t max);

/* b NULL: any size will do. */
void http_share_init(struct http_share *s, struct http_budget *b,
                     void (*give_way)(struct http_share *s));
/* n more bytes have come. Whether there is room, made if need be; if not, nothing is counted. */
bool http_share_take(struct http_share *s, size_t n);
/* The body is whole: it gives way no more. */
void http_share_whole(struct http_share *s);
/* Its memory is free again. Safe twice. */
void http_share_end(struct http_share *s);

#endif
