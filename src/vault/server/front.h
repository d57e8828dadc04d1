/*
 * front: HTTP on the loop, requests on the pool, answers back on the loop.
 *
 * A request with a body above 256 KiB is dropped, without an audit entry, if its connection is
 * reset before a thread has started on it.
 */
#ifndef VAULT_SERVER_FRONT_H
#define VAULT_SERVER_FRONT_H

#include "io/pool.h"
#include "io/server.h"
#include "vault/core/vault.h"
#include "wire/http/http.h"

struct front;

struct front *front_new(struct vault *v, struct pool *p, uv_loop_t *loop);
/* For a node of a cluster, before it serves: lets it forward over the link, which may be NULL. */
struct link;
void front_connect(struct front *f, struct link *link, uv_loop_t *loop);
/* Ends the requests that wait for other nodes; before the pool stops. */
void front_disconnect(struct front *f);
/* Ends answers that would go on and on; before the server stops. */
void front_stop(struct front *f);
/* All calls are answered by then. */
void front_free(struct front *f);
/* The handler of io_server; ctx is the front. */
void front_http(void *ctx, struct http_exchange *x);
/* Its sinks: snapshots may be larger than memory, from those who may put them back. */
http_sinks front_sinks;
/* And who may speak for others: io_server_conf.proxied. */
enum io_proxied front_proxied(void *ctx, const struct http_peer *from);
/* on_turn of io_server. */
void front_turn(void *ctx);

#endif
