/* cluster_internal: what cluster.c, election.c, compaction.c and nodes.c share. */
#ifndef VAULT_CLUSTER_CLUSTER_INTERNAL_H
#define VAULT_CLUSTER_CLUSTER_INTERNAL_H

#include "vault/cluster/cluster.h"
#include "vault/cluster/etcd_log.h"

enum cluster_role {
    ROLE_STANDBY,
    ROLE_TAKING_OVER, /* It has the lock, and is loading audit devices and settings. */
    ROLE_ACTIVE,
    ROLE_HANDING_OVER, /* It has the lock, and lets the requests under way end. */
};

/* The thread that writes a snapshot. Only the election thread starts and joins it. */
struct compaction {
    pthread_t thread;
    bool started;
    atomic_bool done, cancel;
    int64_t lock_revision, snapshot_revision;
    uint64_t not_before_ns;
    int result;
    /* The weight of the entries since the last snapshot, and the weight at which the next is due.
     */
    _Atomic uint64_t weight, due_weight;
};

/* Times that end in _ns are of cluster_now_ns unless they say otherwise. */
struct cluster {
    struct store_log log;
    const struct cluster_conf *conf;
    struct store *store;
    struct vault *vault; /* NULL until cluster_start. */
    struct etcd writer;  /* Of whichever thread commits. */
    struct etcd reader;  /* Of the election thread, for the log. */
    struct etcd keeper;  /* Of the election thread, for everything else. Its calls are short. */
    struct compaction compaction;
    pthread_t thread;
    bool has_thread, was_locked;
    int wake_fd;
    atomic_bool stopping;

    pthread_mutex_t mutex; /* It guards the rest. */
    pthread_cond_t changed;
    enum cluster_role role;
    int64_t lock_revision;   /* 0 for a standby. */
    uint64_t lease_until_ns; /* etcd will not end the lease before this time. */
    bool must_resign;        /* The lease is to be given up, with the lock if it has it. */
    bool stepping_down;
    uint64_t active_since_wall_ns, heard_ns;
    uint64_t rounds_begun, rounds_ended;
    bool round_failed;
    unsigned requests, waiters;
    struct cluster_node *nodes;
    size_t nnodes;
};

/* cluster.c */
/* A clock that also runs while the machine is suspended, as the lease in etcd does. */
uint64_t cluster_now_ns(void);
uint64_t cluster_keeper_timeout_ns(const struct cluster_conf *conf);
void cluster_wake(struct cluster *c);
/* Waits with the mutex held until done says so, or for CLUSTER_WAIT_MS. */
void cluster_wait(struct cluster *c, bool (*done)(const struct cluster *c, uint64_t arg),
                  uint64_t arg);

/* compaction.c */
void compaction_count(struct cluster *c, uint64_t bytes);
/* Notes the snapshot that etcd has. After a new one, the weight of the later entries is estimated.
 */
void compaction_observe(struct cluster *c, const struct etcd_state *state);
/* For the active node. */
void compaction_start_if_due(struct cluster *c, int64_t lock_revision);
/* Joins the thread if it has ended, or with cancel in any case. */
void compaction_reap(struct cluster *c, bool cancel);

/* nodes.c */
/* Describes this node in a key that ends with the lease. */
int nodes_register(struct cluster *c, int64_t lease, struct err *e);
/* Replaces c->nodes by those of the state. */
void nodes_update(struct cluster *c, const struct etcd_state *state, int64_t own_lease);

#endif
