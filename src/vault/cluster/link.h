/*
 * link: requests between the nodes of a cluster, as HTTP over mutual TLS at their cluster_addr.
 *
 * The keys of TLS are derived from the barrier's (link_keys.h). So only a node that was unsealed
 * with the same keys can connect or respond, and a sealed node neither listens nor sends.
 *
 * Everything is for the loop's thread, except link_wake and link_post.
 */
#ifndef VAULT_CLUSTER_LINK_H
#define VAULT_CLUSTER_LINK_H

#include <uv.h>

#include "vault/cluster/conf.h"
#include "vault/cluster/link_keys.h"

/* The body limit allows a client's largest request, forwarded with its headers and certificates. */
#define LINK_BODY_MAX (STORE_VALUE_MAX + (1U << 20))

struct link;
struct link_call;

/* Reserves the n addresses, which must outlive the link. Returns 0, or an errno with e. */
int link_new(uv_loop_t *loop, const struct link_address *addresses, size_t n, struct link **ret,
             struct err *e);
/* From now on the link is open whenever the vault is unsealed. */
void link_start(struct link *l, struct vault *v);
/* Closes the link for good, and calls done once nothing is left. The link may be freed then, and
 * link_free accepts NULL. */
void link_stop(struct link *l, void (*done)(void *ctx), void *ctx);
void link_free(struct link *l);

/* Tells the link that the vault was sealed or unsealed. It must not be called after link_stop. */
void link_wake(struct link *l);
enum link_hold {
    LINK_FREE,
    LINK_KEEP_OPEN, /* Sealing does not close the link, so that a leader can hand over. */
    /* Neither sealing nor a change of keys closes the link, so that a leader can pass on a
     * restore. */
    LINK_KEEP_KEYS,
};
void link_hold(struct link *l, enum link_hold hold);
/* The keys in force; all zero while the link is closed. */
struct link_keys link_keys_of(const struct link *l);

struct link_route {
    const char *path;
    http_handler *handle;
    void *ctx;
    /* An optional callback. It returns a sink for a body that may be larger than LINK_BODY_MAX, or
     * NULL. */
    struct http_sink *(*sink)(void *ctx);
};
void link_add_route(struct link *l, struct link_route route);

/* A response is valid only during the callback. */
struct link_response {
    int status;      /* The HTTP status, or negative if no whole response came. */
    const char *why; /* The cause, if status is negative. */
    bool reached;    /* False if the other node cannot have got the request. */
    const struct http_header *headers;
    size_t nheaders;
    struct slice body;
};

struct link_request {
    const char *cluster_addr, *path;
    struct slice body; /* The link copies the body. */
    /* If file_bytes is set, that many bytes from this file's current offset follow the body. The
     * link closes the file. */
    int file;
    uint64_t file_bytes;
    /* This limit applies separately to connecting, making progress, and getting a response. */
    uint32_t timeout_ms;
    /* Connecting gets at most two seconds, unless this is set and the node has accepted the
     * connection. It suits a request that no other node can take. */
    bool waits_for_handshake;
    void (*done)(void *ctx, const struct link_response *response);
    void *ctx;
};

/* Sends a POST. done is called once, and never before this returns. Returns NULL while the link is
 * closed, and then done is not called. */
struct link_call *link_send(struct link *l, const struct link_request *request);
/* Like link_send, but from any thread, for a request without a file, and not after link_stop. The
 * address and body are copied. done is always called, on the loop's thread. */
void link_post(struct link *l, const struct link_request *request);
/* Cancels a call, which may be NULL, so that its done is never called. It must not be used from
 * within done or after it. */
void link_cancel(struct link_call *call);

#endif
