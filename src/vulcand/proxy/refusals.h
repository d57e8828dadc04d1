/*
 * refusals: applies destination.h to the servers of backends, and tells which of them are refused.
 */
#ifndef VULCAND_PROXY_REFUSALS_H
#define VULCAND_PROXY_REFUSALS_H

#include "vulcand/proxy/destination.h"
#include "vulcand/routing/routing.h"

/* Returns what destination_refusal does, except that it allows the kept servers, and remembers the
 * last refusal. ip is the address of u's host. Any thread may call it. */
const char *refusals_check(const struct destination_rules *rules, const struct upstream *u,
                           struct ip ip, bool is_own);
/* Returns a warning about a refused stored server, which the caller frees, or NULL. A server with
 * an IP address is found at once, and one with a host name after the first attempt to connect. */
char *refusals_warning(const struct destination_rules *rules, const struct routing *r);
/* Finds one refused server from Kubernetes in the same way. It is no warning, because a tenant must
 * not be able to degrade a fleet's status. Returns a static reason, or NULL. *ret_name begins with
 * MODEL_KUBE_PREFIX, and is valid until the configuration changes. */
const char *refusals_of_kubernetes(const struct destination_rules *rules, const struct routing *r,
                                   const char **ret_name);

#endif
