/*
 * sim: runs of a cluster of production replicas in one process (docs/components/simulation.md).
 *
 * The shell around each replica behaves as node*.c does, but its disks, network and clock are
 * simulated. Only the seed decides what happens. The first failed check ends the process.
 */
#ifndef VAULT_RAFT_SIM_SIM_H
#define VAULT_RAFT_SIM_SIM_H

#include "base/list.h"
#include "base/rng.h"
#include "vault/raft/replica.h"
#include "vault/store/store_log.h"
#include "wal/wal_internal.h"

#define SIM_NODES_MAX   5
#define SIM_BATCH_BYTES 400 /* The largest batch. */
/* The duration of the faults. The autopilot removes nobody within less than 60 s. */
#define SIM_SECONDS 100

/* The hash covers all batches up to the position, and stands for the records. */
struct sim_records {
    struct log_position position;
    uint64_t hash;
};

/* What survives a crash. */
struct sim_disk {
    struct wal_state log;
    struct raft_entry *entries; /* The log's entries by index. They own their data. */
    size_t capacity;
    struct sim_records records;
    struct checkpoint checkpoint; /* The checkpoint's member_id is 0 in an empty directory. */
    uint64_t snapshot_commit;     /* The last snapshot has no batch from after this log index. */
};

/* A copy of a store. */
struct sim_snapshot {
    struct sim_records records;
    uint64_t commit;
};

enum sim_node_state { SIM_DOWN, SIM_STOPPED, SIM_RUNNING, SIM_DRAINING };
/* The writer holds the store's lock in all states but the first. */
enum sim_writer_state { WRITER_IDLE, WRITER_APPENDS, WRITER_COMMITS };

/* What a crash erases. */
struct sim_process {
    enum sim_node_state state;
    struct replica *replica;
    struct replica_status status;
    unsigned jobs;
    uint64_t paused_until_ns, retry_ns;
    bool writing, store_failed, removed;
    uint64_t active_term; /* The term in which the node is active, or 0 on a standby. */
    uint64_t heard_id[SIM_NODES_MAX];
    uint64_t snapshot_to[SIM_NODES_MAX]; /* The member to which a snapshot is being sent. */
    struct sim_snapshot incoming;
    enum sim_writer_state writer;
    struct batch batch;
    uint8_t changes[SIM_BATCH_BYTES];
    /* The change of the members that an operator waits for. */
    uint64_t change_until_ns, remove;
    struct cluster_member add;
};

struct sim_node {
    struct sim *sim;
    size_t slot;
    unsigned election_ticks;
    uint64_t clock_offset_ns, clock_permille, down_until_ns;
    /* How often the process has booted, and how often its replica has started. */
    unsigned boots, starts;
    struct sim_disk disk;
    struct list frames;
    struct sim_process process;
};

struct sim_event;
typedef void sim_handler(struct sim_node *n, struct sim_event *ev);
/* Each kind of event uses some of the fields. */
struct sim_event {
    uint64_t at_ns, number;
    sim_handler *run;
    struct sim_node *node, *peer;
    bool survives_crash, ok;
    unsigned boots, starts;
    uint64_t from, to, epoch, give_up_ns;
    struct buf message;
    struct checkpoint *checkpoint;
    struct sim_snapshot snapshot;
    struct raft_fetch fetch;
    const struct apply_work *work;
    size_t batches_done;
};

/* The fault rates, which differ with each seed. Chances are in 1/1000, for a message, a write or a
 * tenth of a second. */
struct sim_rates {
    unsigned loss, late, network_ms, disk_ms, stall, disk_error, crash_at_write;
    unsigned crash, pause, cut, heal, write, join, remove, wipe, hand_over, recover;
};

struct sim_totals {
    uint64_t events, acknowledged, refused, unconfirmed, terms, snapshots, compactions, fetches;
    uint64_t joins, removals, hand_overs, recoveries;
};

struct sim_offer {
    uint64_t hash;
    bool refused, applied;
};

struct sim {
    uint64_t seed, now_ns;
    struct rng rng;
    bool trace, calm; /* calm says that the faults have ended. */
    struct sim_rates rates;
    struct replica_conf conf;
    struct autopilot_conf autopilot;
    size_t n;
    struct sim_node nodes[SIM_NODES_MAX];
    bool cut[SIM_NODES_MAX][SIM_NODES_MAX]; /* The cut links, by sender and receiver. */
    struct sim_event **events; /* The pending events, as a heap with the soonest first. */
    size_t nevents, events_capacity;
    uint64_t members_made, served_ns;
    uint64_t lossy_id; /* The ID of a member that loses many of its messages, or 0. */
    struct sim_totals totals;

    /* The following fields are the record that the checks keep. */
    struct sim_offer *offers;    /* The offered batches, by their ids. */
    struct sim_records *history; /* The committed history, by batch index. */
    uint64_t noffers, last_index, acknowledged_index;
    size_t offers_capacity, history_capacity;
    /* The checkpoint with the newest membership that any node has stored. */
    struct checkpoint newest;
};

/* sim.c */
/* Simulates one run, and adds to the totals. */
void sim_run(uint64_t seed, bool trace, struct sim_totals *totals);
_Noreturn void sim_fail(const struct sim *s, const char *fmt, ...) PRINTF_LIKE(2, 3);
void sim_trace(const struct sim_node *n, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Schedules an event. It is dropped if the node crashes first, and waits while the node is
 * paused. */
struct sim_event *sim_after(struct sim_node *n, uint64_t delay_ns, sim_handler *run);
/* Moves the event that is running, with all that it owns, into a new one. */
struct sim_event *sim_continue(struct sim_event *ev, struct sim_node *n, uint64_t delay_ns,
                               sim_handler *run);
/* Returns an array in which that index exists. New elements are zero. */
void *sim_grow(void *array, size_t *capacity, size_t index, size_t element_bytes);

static inline bool sim_chance(struct sim *s, unsigned permille)
{
    return rng_below(&s->rng, 1000) < permille;
}

static inline bool sim_fault(struct sim *s, unsigned permille)
{
    return !s->calm && sim_chance(s, permille);
}

static inline uint64_t sim_up_to_ms(struct sim *s, uint64_t ms)
{
    return 1 + rng_below(&s->rng, ms * NS_PER_MS);
}

static inline uint64_t sim_clock_ns(const struct sim_node *n)
{
    return n->clock_offset_ns + n->sim->now_ns * n->clock_permille / 1000;
}

static inline bool sim_runs(const struct sim_node *n)
{
    return n->process.state == SIM_RUNNING;
}

/* A member's id tells its machine, as its address does in production. */
static inline struct sim_node *sim_node_of(struct sim *s, uint64_t id)
{
    return &s->nodes[id % 10];
}

/* sim_node.c */
void sim_node_boot(struct sim_node *n);
void sim_node_crash(struct sim_node *n);
/* Stops the replica, which starts again from the disk once its jobs have ended. */
void sim_node_fail(struct sim_node *n, const char *why);
void sim_node_turn(struct sim_node *n);
/* Begins a commit if the node is active and has none under way. */
void sim_node_write(struct sim_node *n);

/* sim_disk.c */
uint64_t sim_disk_delay_ns(struct sim *s);
void sim_disk_persist(void *node, const struct log_write *w);
void sim_disk_fetch(void *node, const struct raft_fetch *f);
void sim_disk_apply(void *node, const struct apply_work *w);
void sim_disk_install(void *node, const struct checkpoint *c);
void sim_disk_flush(struct sim_node *n);
/* Drops the frames. The one that is being written may reach the disk. */
void sim_disk_close(struct sim_node *n);
void sim_disk_erase(struct sim_node *n);

/* sim_network.c */
void sim_network_send(void *node, const struct raft_message *m);
void sim_network_send_snapshot(void *node, const struct raft_message *m,
                               const struct checkpoint *c);

/* sim_operator.c */
void sim_operator_found(struct sim *s);
void sim_operator_step(struct sim *s);
/* Goes on with the change that the node was asked for. */
void sim_operator_take_change(struct sim_node *n);

/* sim_check.c */
/* Makes the batch that follows the node's store, in process.batch. */
void sim_check_offer(struct sim_node *n);
void sim_check_refused(struct sim_node *n);
/* Commits a batch to the node's store. */
void sim_check_commit(struct sim_node *n, const struct batch *b);
void sim_check_checkpoint(struct sim_node *n);
void sim_check_leases(struct sim *s);
/* Returns NULL if all nodes are members and have caught up, or else what is lacking. */
const char *sim_check_settled(const struct sim *s);

#endif
