/*
 * kubernetes_node: one machine's part of `stead kubernetes enable` and `upgrade`.
 */
#ifndef FLEET_KUBERNETES_NODE_H
#define FLEET_KUBERNETES_NODE_H

#include "fleet/fleet.h"

/* Has the machine perform an action of cmd_kubernetes_node.c with these settings, which need not be
 * stored yet, and waits for its end. Each action may be repeated. With a drain_s of 0, no pod is
 * evicted. Returns 0, or a failure that names the machine. */
int kubernetes_node_run(struct fleet *f, const struct machine *m, const char *action,
                        const struct settings *wanted, unsigned drain_s, struct err *e);
/* Whether this machine runs the addons, which it does only after all API servers have them. */
bool kubernetes_node_has_addons(struct fleet *f);

#endif
