/*
 * forwarder: where a standby's requests wait for a leader, or for the leader's response. They hold
 * no thread meanwhile. Everything is for the loop's thread.
 */
#ifndef VAULT_SERVER_FORWARDER_H
#define VAULT_SERVER_FORWARDER_H

#include "base/list.h"
#include "vault/cluster/cluster.h"
#include "vault/cluster/link.h"

#define FORWARD_PATH "/forward"
/* The response of a node that is not active. It has done nothing (RFC 9110, section 15.5.20). */
#define FORWARD_NOT_ACTIVE 421

struct forwarder;

/* It is part of the caller's request, and zeroed before its first use. */
struct forward {
    /* The caller sets these two before forwarder_send, which frees the first. */
    struct buf encoded; /* By forwarded_encode. */
    bool repeatable;    /* It does no harm if the active node serves it twice. */
    bool abandoned;     /* The caller may set it at any time, and then it is not sent any more. */

    struct list node;
    struct forwarder *owner;
    struct link_call *call;
    char to[CLUSTER_ADDRESS_MAX + 1];
    bool repeated;
    uint64_t deadline_ms, deposed_ms, sent_ns;
};

/* Exactly one of them ends each call of forwarder_wait or forwarder_send, possibly from within. */
struct forwarder_ops {
    /* Nothing was done, so the request is to be handled again; with last, without more waiting. */
    void (*again)(struct forward *f, bool last);
    /* The response is NULL if none came although the active node may have got the request. */
    void (*ended)(struct forward *f, const struct link_response *response);
};

/* link may be NULL, and then nothing may be sent. */
struct forwarder *forwarder_new(struct cluster *c, struct link *link, uv_loop_t *loop,
                                const struct forwarder_ops *ops);
/* Ends what waits, and from now on whatever comes. NULL is fine for both. */
void forwarder_stop(struct forwarder *f);
void forwarder_free(struct forwarder *f);

/* Waits until some node is active, for CLUSTER_WAIT_MS from the request's first use. */
void forwarder_wait(struct forwarder *f, struct forward *request);
/* Sends it to the active node, behind those that wait for a connection. */
void forwarder_send(struct forwarder *f, struct forward *request);

#endif
