/*
 * peer_pages: what a member answers at its peer port beside the messages of raft: who belongs to
 * the cluster, versions, and what only the leader knows. As upstream's members ask for it.
 */
#ifndef ETCD_PEER_PAGES_H
#define ETCD_PEER_PAGES_H

#include "etcd/server/server.h"
#include "wire/http/http.h"

/* An http_handler and its http_sinks; ctx: struct server. */
void peer_pages_handle(void *server, struct http_exchange *x);
struct http_sink *peer_pages_sink(void *server, const struct http_request *head,
                                  const struct http_peer *peer, struct http_refusal *ret_no);

#endif
