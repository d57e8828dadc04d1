/* exchange: the state of one request and its response. */
#ifndef VULCAND_PROXY_EXCHANGE_H
#define VULCAND_PROXY_EXCHANGE_H

#include "vulcand/proxy/channel.h"
#include "vulcand/proxy/internal.h"
#include "vulcand/routing/dispatch.h"

/* Another attempt goes back to CONNECTING. Otherwise the phase only rises. */
enum exchange_phase {
    EXCHANGE_READING_HEAD,
    EXCHANGE_MEASURING, /* A body of unknown length is coming in, and no server has been asked. */
    EXCHANGE_CONNECTING,
    EXCHANGE_AWAITING,   /* The request is on its way, and no final response has come. */
    EXCHANGE_COLLECTING, /* A response that is to be rewritten is coming in. */
    EXCHANGE_RELAYING,   /* The client has been sent the response's head. */
    EXCHANGE_TUNNEL,     /* after 101: bytes pass both ways until both sides have ended */
    EXCHANGE_DONE,
};

struct exchange {
    struct task task;
    struct buffer memory; /* in which this structure lies */
    struct proxy *proxy;
    struct peer *peer;
    struct stream *client, *server;
    enum exchange_phase phase;
    uint64_t progress_ns; /* when a part last moved */

    struct head request, trailers;
    bool has_read_request, has_sent_request; /* up to its end; sent in the current attempt */
    struct buffer kept;                      /* the request's body so far, unless has_lost_body */
    bool has_lost_body;
    size_t resent_bytes; /* of kept, in the current attempt */

    unsigned n_interim;
    bool has_sent_response;
    struct head held_response; /* while it is collected */
    struct buffer held_body;

    bool is_dispatched;
    struct dispatch_result result;
    struct request_view view;
    struct dispatch dispatch; /* It comes last, because it needs no zeroing. */
};

/* Sends a response of our own, which ends the exchange. */
void exchange_respond(struct exchange *x, const struct dispatch_response *response);
/* Ends the exchange with that status, or by cutting off the response if it has begun. The body is
 * the reason, or the status's name if that is NULL. */
void exchange_fail(struct exchange *x, int status, const char *reason);
/* Moves one part of the server's response. Returns whether anything has happened. */
bool exchange_move_response(struct exchange *x);
/* Tells dispatch how the attempt has ended. Returns whether another has begun. */
bool exchange_retry(struct exchange *x, enum dispatch_outcome outcome, int status);
/* Tries again if that is allowed, and otherwise ends the exchange. why may be NULL. */
void exchange_server_failed(struct exchange *x, int error, const char *why);

#endif
