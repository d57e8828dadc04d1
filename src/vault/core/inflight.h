/*
 * inflight: the requests being worked on at this moment, for sys/in-flight-req. Those that still
 * wait for a thread are not among them. Any thread.
 */
#ifndef VAULT_CORE_INFLIGHT_H
#define VAULT_CORE_INFLIGHT_H

#include "vault/core/request.h"

/* Around a request's way; rq->id, path and peer stay as they are meanwhile. */
void inflight_enter(struct request *rq);
void inflight_leave(struct request *rq);
/* Who asks, once that is known. */
void inflight_client(struct request *rq, struct slice id);

struct inflight {
    const struct request *rq; /* only id, http, peer and now_ns may be looked at */
    struct slice path;        /* as it was asked for */
    struct slice client;
};
/* Each in turn; what it shows is valid during the call, and cb must be quick: the request waits. */
void inflight_each(void (*cb)(void *ctx, const struct inflight *f), void *ctx);
size_t inflight_count(void);

#endif
