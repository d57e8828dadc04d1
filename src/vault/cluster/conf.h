/* conf: the settings of a node of a cluster. The strings belong to the server's configuration. */
#ifndef VAULT_CLUSTER_CONF_H
#define VAULT_CLUSTER_CONF_H

#include "base/util.h"

#define CLUSTER_PREFIX_MAX  256 /* Keys are put together in buffers of a fixed size. */
#define CLUSTER_ADDRESS_MAX 300 /* A scheme, the longest host name and a port. */
#define LINK_ADDRESSES_MAX  16  /* One for each listener. */

/* Where a node listens for the other nodes. */
struct link_address {
    const char *host;
    uint16_t port;
};

/* The settings of storage "etcd". */
struct etcd_storage_conf {
    const char *const *endpoints; /* NULL ends them. */
    const char *prefix;           /* It begins and ends with a slash. */
    const char *user, *password, *ca_file, *cert_file, *key_file; /* Each may be NULL. */
    int64_t request_timeout_s, lock_timeout_s;
    /* Without it the lock is taken all the same, but clients are not told of other nodes. */
    bool ha_enabled;
};

#endif
