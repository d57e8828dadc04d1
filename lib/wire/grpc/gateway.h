/*
 * gateway: gRPC methods as JSON over HTTP, in the way of grpc-gateway, without a socket.
 *
 * A POST to a route becomes a call of its method (grpc_carrier.h). The body is the request, or for
 * a method that takes a stream any number of them. A single answer is the body of the reply; those
 * of a stream are lines {"result": ...}, and its failure a last one {"error": ...}. A WebSocket on
 * the same path carries each of these as a message. ?encoding=text chooses PB_JSON_TEXT.
 *
 * Answers wait in their encoded form and become JSON as the peer takes it, a piece in each turn of
 * the loop. All on the loop's thread.
 */
#ifndef WIRE_GATEWAY_H
#define WIRE_GATEWAY_H

#include "wire/grpc/grpc.h"
#include "wire/http/http.h"

#define GATEWAY_HEADERS_MAX 4 /* that the caller may add to an answer: those of CORS */

struct gateway_route {
    const char *path;   /* "/kv/range" */
    const char *method; /* "/etcdserverpb.KV/Range"; answered with 501 if there is none such */
    /* Needed where the method encodes answers itself; other answers tell their type. */
    const ProtobufCMessageDescriptor *response;
    bool waits; /* a single answer that may never come: see http_exchange.endless */
};

struct gateway;

/* routes ends with path NULL; it and methods are borrowed. request_max: bytes of the largest
 * message once it is encoded, as for gRPC. */
struct gateway *gateway_new(struct grpc_methods *methods, const struct gateway_route *routes,
                            size_t request_max);
/* Once no exchange is left. NULL is fine. */
void gateway_free(struct gateway *g);
/* The body that a request of that many encoded bytes may need. */
size_t gateway_body_max(size_t request_max);

/* Answers x, now or later. path: the part of the request's that names a route. headers are added to
 * the answer; their strings live as long as the request. */
void gateway_handle(struct gateway *g, struct http_exchange *x, struct slice path,
                    const struct http_header *headers, size_t n);
/* Calls that are open, and those that come, end with ERR_STOPPED. */
void gateway_stop(struct gateway *g);

#endif
