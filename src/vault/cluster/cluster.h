/*
 * cluster: this server as one of the nodes that share a log in etcd. The node that has the lock is
 * active. The others are standbys, which apply the log as it grows, so that taking over needs no
 * loading. docs/components/vault-cluster.md has the design.
 *
 * Any thread may call these functions. Those that take a NULL cluster say so; it stands for a
 * server with storage of its own.
 */
#ifndef VAULT_CLUSTER_CLUSTER_H
#define VAULT_CLUSTER_CLUSTER_H

#include "vault/cluster/conf.h"
#include "vault/core/vault.h"

#define CLUSTER_WAIT_MS     2000 /* A request waits this long for a leader, which hides a handover. */
#define CLUSTER_WAITERS_MAX 32   /* Each holds a worker. The rest are refused at once. */

struct cluster;

struct cluster_node {
    char hostname[256], version[32];
    char api_addr[CLUSTER_ADDRESS_MAX + 1], cluster_addr[CLUSTER_ADDRESS_MAX + 1];
    char listener[CLUSTER_ADDRESS_MAX + 1]; /* The first one. It tells apart nodes of one host. */
    bool has_lock, is_self;
    uint64_t seen_ns; /* Wall clock: when its lease was last known to be alive. */
};

struct cluster_status {
    bool ha_enabled;
    bool active;                /* This node serves requests. */
    bool connected;             /* It has heard from etcd within the lock's timeout. */
    uint64_t active_since_ns;   /* Wall clock; 0 unless it is active. */
    struct cluster_node leader; /* All zero while none is known. */
};

/* Loads the log into the store, which must be empty, and becomes its log. With patient it waits for
 * as long as etcd is away. conf and the store must outlive the cluster. Returns 0; ERR_FORMAT if
 * the prefix holds the storage of HashiCorp Vault; or the failure of etcd. */
int cluster_open(const struct cluster_conf *conf, struct store *s, bool patient,
                 struct cluster **ret, struct err *e);
/* Whether some node had the lock when the cluster was opened. */
bool cluster_was_locked(const struct cluster *c);
/* Starts the thread that follows the log and takes part in elections. Returns 0 or an errno. */
int cluster_start(struct cluster *c, struct vault *v, struct err *e);
/* Gives up the lock and ends that thread. NULL is fine, and so is a second call. */
void cluster_stop(struct cluster *c);
/* NULL is fine. No commit may follow. */
void cluster_free(struct cluster *c);

/* Tell the cluster that the vault has been unsealed or sealed. NULL is fine. */
void cluster_unsealed(struct cluster *c);
void cluster_sealed(struct cluster *c);

/* Whether this node has the lock, and its lease cannot have ended yet. Only then is its store
 * known to be current, and may it act on services outside. True for NULL. */
bool cluster_leads(struct cluster *c);
/* Whether a request may be served here now; then cluster_leave must follow. True for NULL. */
bool cluster_enter(struct cluster *c);
void cluster_leave(struct cluster *c);
/* Waits up to CLUSTER_WAIT_MS until this node is active or another one is known to lead. */
void cluster_wait_for_leader(struct cluster *c);
/* Waits up to CLUSTER_WAIT_MS until the store has what etcd had at the time of the call. */
void cluster_catch_up(struct cluster *c);
/* Hands the lock over once the requests under way have ended. It has no effect without HA. */
void cluster_step_down(struct cluster *c);

void cluster_status(struct cluster *c, struct cluster_status *ret);
/* The unsealed nodes in the order of their addresses, in the arena; NULL if that is used up. */
struct cluster_node *cluster_nodes(struct cluster *c, struct arena *a, size_t *ret_n);

#endif
