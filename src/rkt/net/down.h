/*
 * down: what making a pod's networks and taking them away have in common.
 *
 * A plugin outlives a killed caller. It holds a lock on net/, for which the cleanup waits. A failed
 * DEL does not hold up the removal if the plugin's ADD failed or was not reached, since no later
 * attempt would do better. An exit releases addresses and ports, and leaves the interfaces for the
 * kernel to remove with the namespace.
 */
#ifndef RKT_NET_DOWN_H
#define RKT_NET_DOWN_H

#define PORTS_TABLE "rkt-ports" /* of nftables, with a hash of the pod's UUID */

/* Where plugins are looked for, with ':' between: the user's, ours, and those of packages. The
 * caller frees it. Either may be NULL. */
char *net_plugin_path(const char *local_config, const char *plugins);

#endif
