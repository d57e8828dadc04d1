/*
 * api_cas: restarts the API servers when the fleet's CAs change, because an API server reads the
 * CAs for etcd only when it starts. It also restarts them when a Node is suspended, because nothing
 * else ends the watches that the Node and its pods have open. The servers take turns through a key
 * in etcd, so the API stays up.
 */
#ifndef FLEET_KUBERNETES_API_CAS_H
#define FLEET_KUBERNETES_API_CAS_H

#include "fleet/fleet.h"

/* A turn ends when the API server is ready again, and at the latest after this many seconds. */
#define API_CAS_TURN_S 60

/* Restarts this server's API server if that is needed and it is this server's turn. Call it
 * in every round. The first call after a boot only notes the CAs and the Nodes. Returns 0, also
 * while another server has the turn, or a failure of a file or of systemd. */
int api_cas_follow(struct fleet *f, struct err *e);
/* Whether this server's API server still has old CAs, and waits for its restart. */
bool api_cas_are_behind(struct fleet *f);

#endif
