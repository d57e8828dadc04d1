/*
 * gateway_internal: what gateway.c (requests), gateway_answer.c (answers) and gateway_socket.c
 * (WebSocket) share.
 */
#ifndef WIRE_GATEWAY_INTERNAL_H
#define WIRE_GATEWAY_INTERNAL_H

#include "base/map.h"
#include "wire/grpc/gateway.h"
#include "wire/grpc/grpc_carrier.h"
#include "wire/grpc/grpc_text.h"
#include "wire/http/http_budget.h"
#include "wire/pb/pb_json.h"

#define SCRATCH_KEEP (128u * 1024) /* of the gateway's buffers between uses: a piece fits */

struct gateway {
    struct grpc_methods *methods;
    struct map routes; /* by path */
    size_t request_max;
    struct list relays;
    struct http_budget arriving; /* messages of WebSockets that are not whole */
    bool stopped;
    /* For one relay at a time. */
    struct arena arena;
    struct buf requests; /* framed */
    struct buf text;     /* a piece of an answer */
};

/* An exchange and its call. Whatever reaches it from the exchange sets busy, does its part, and
 * ends with relay_advance. */
struct relay {
    struct grpc_carrier carrier;
    struct list link;
    struct gateway *gateway;
    struct http_exchange *x; /* NULL: the peer is gone */
    struct socket *socket;   /* NULL: no WebSocket */
    const struct grpc_method *method;
    enum pb_json_bytes bytes;
    struct http_header headers[GATEWAY_HEADERS_MAX + 2]; /* and Content-Type, Allow */
    size_t nheaders;
    bool multiplexed; /* x is of HTTP/2 */
    bool busy;
    bool started; /* the request has had its turn */
    bool streams; /* its answers are lines */
    bool begun;   /* the head of the answer is out */

    struct buf queue; /* framed answers, from head on */
    size_t head;
    size_t counted;                              /* Its part of send_account.relayed. */
    void (*give_back)(void *ctx, struct buf *b); /* NULL: queue is our own */
    void *give_back_ctx;
    bool was_high; /* queue has reached GRPC_LOW_WATER */
    bool midway;   /* writer has done a part of the first one */

    bool over; /* no more answers will come, and these three tell why */
    int status;
    int http_status; /* 0: by status */
    char *why;

    struct pb_json_writer writer;
};

/* gateway.c */
/* Makes the call, with the metadata of the request and a token if there is one. */
void relay_call(struct relay *r, struct slice token);
/* Encodes the requests in a body or message, as gateway.requests. False: r has failed. */
bool relay_encode(struct relay *r, struct slice text);

/* gateway_answer.c */
extern const struct grpc_carrier_ops relay_ops;
/* Ends the call, if there is one, and has that told after the answers that wait. Only while busy.
 */
void relay_fail(struct relay *r, int grpc_status, const char *why);
/* The same, and neither they nor the failure are told. */
void relay_drop(struct relay *r);
/* Sends what can be sent, and ends the exchange if that was all. r may be gone afterwards. */
void relay_advance(struct relay *r);

/* gateway_socket.c */
/* Shakes hands and makes the call, or fails r. */
void socket_start(struct relay *r);
/* A part of a text message. */
int socket_send(struct relay *r, struct slice piece, bool first, bool last);
/* The frame that ends it. */
void socket_send_close(struct relay *r);
void socket_free(struct socket *s);

#endif
