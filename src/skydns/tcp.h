/*
 * tcp: serves queries on connections (RFC 7766), with or without TLS (RFC 7858).
 *
 * Connections take turns, one query each. Responses that wait for other servers are sent out of
 * order. A client that does not read is not read from, and one that asks nothing is disconnected.
 */
#ifndef SKYDNS_TCP_H
#define SKYDNS_TCP_H

#include "io/tls.h"
#include "skydns/handler.h"

struct tcp;

struct tcp *tcp_new(uv_loop_t *loop, struct handler *handler);
/* Listens on a bound socket, which it takes even if it fails. tls is borrowed, and NULL for
 * cleartext. Returns 0 or a negated errno. */
int tcp_add(struct tcp *t, int fd, struct tls_context *tls);
/* Closes the listening sockets. Connections go on. */
void tcp_close_listeners(struct tcp *t);
/* Closes everything. t is freed as the loop runs on. */
void tcp_close(struct tcp *t);

#endif
