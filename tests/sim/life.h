/*
 * life: whole lives of an etcd cluster in one process, out of one number.
 *
 * The members are those that serve users: src/etcd/server with its log, store, leases and watches,
 * on machines (etcd/server/machine.h) whose clock, threads, disks and network are simulated here. A
 * disk is slow, may be full, and after a crash holds what was synced and any part of what was not.
 * The network drops, delays, duplicates and reorders, and is cut one way or both. Clients write,
 * read and compare meanwhile, operators change members and restart them.
 *
 * One thread, one list of events; nothing else than the seed decides anything. The first broken
 * promise ends the process with seed and moment.
 */
#ifndef SIM_LIFE_H
#define SIM_LIFE_H

#include <setjmp.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/map.h"
#include "base/rng.h"
#include "etcd/server/server_internal.h"
#include "wal/wal_internal.h"
#include "linear.h"

#define NODES_MAX    7
#define CLIENTS_MAX  8
#define SIM_MS       NS_PER_MS
#define SIM_EPOCH_NS (1700000000ULL * NS_PER_S) /* No wall clock starts before this. */

/* Defines what the server calls instead of a function that meson.build lists. */
#define WRAP(type, name, ...)                                                                      \
    type __real_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

struct life;
struct node;

/* Something that happens later, to a member's machine unless node is NULL. */
struct event {
    uint64_t at, number;
    void (*run)(struct life *l, struct event *e);
    struct node *node;
    unsigned start; /* of the node: what an earlier start began does not end in this one */
    void *p;        /* freed behind it */
    uint64_t a, b;
};

/* check_promises.c: what a member's log would hold after a power cut. */
struct synced_log {
    struct raft_hard_state hard_state;
    uint64_t last_index;
    uint64_t *terms; /* By index. It is 0 for an entry from before the last crash. */
    size_t terms_cap;
};

/* disk.c: the files of one member as its machine sees them. */
struct disk {
    struct life *life;
    struct node *node;
    struct wal_io io;
    struct wal_conf wal;
    bool full;
    unsigned calls_left;       /* until the power goes; 0: it stays */
    jmp_buf *power_cut;        /* where the simulation goes on then; NULL: not now */
    struct unsynced *unsynced; /* newest first */
    struct synced_log synced;
    struct image *images;
    struct name *names; /* disk_names.c */
};

/* machine_sim.c */
struct box;

/* snapshot_faults.c */
enum snapshot_stage {
    STAGE_NONE,
    STAGE_CUTTING,   /* A follower with a full disk is about to cut its whole log. */
    STAGE_INSTALLED, /* Its log holds nothing after a snapshot that it has received. */
};

struct node {
    struct life *life;
    size_t place;
    uint64_t id;
    char *dir; /* of this start */
    char *name, *url;
    unsigned start;
    unsigned checked_start; /* check.c: in this start its state was compared */
    uint64_t checked_index; /* after this entry */
    bool member;            /* of the cluster, so it has a machine */
    bool joins;             /* it was added to a running cluster */
    bool up, left;
    bool doomed; /* its removal was asked for, and may come about at any time */
    bool lost;   /* with its disk, for good */
    uint64_t paused_until;
    uint64_t lags_until;       /* Raft messages to it are lost, but it still answers queries. */
    uint64_t busy_until;       /* it waits for its disk, and its clock is there already */
    uint64_t vote_term, vote;  /* as it told others last */
    uint64_t holds_jobs_until; /* Jobs begun before then wait for the snapshot after its lag. */
    unsigned queries_to_lose;  /* So many of its next queries are lost. */
    uint64_t log_moved_at;     /* steady.c: nothing waited for an idle log then. */
    bool only_cuts;            /* full_disks.c: the write under way only cuts the log. */
    enum snapshot_stage stage;
    int64_t skew_ppm;
    uint64_t skew_ns, wall_ns, slowness;
    struct etcd_conf conf;
    struct opt_set opts;
    struct box *box;
    struct disk *disk;
    struct server *server;
};

/* streams.c: a client's call of a service at one member. */
struct stream {
    struct grpc_call *call; /* NULL: none */
    struct node *node;
    unsigned start; /* of the node */
};

/* Chances are in 1/1000, for a message or for each 50 ms. */
struct weather {
    unsigned drop, duplicate, delay_ms, disk_us, stall;
    unsigned crash, stop, restart, pause, cut, heal, full;
    unsigned power_cut;     /* a crash at one of the next calls of the disk */
    unsigned blackout;      /* of all machines */
    unsigned fragile;       /* a crash, for each sync of a directory */
    unsigned renewal_crash; /* a crash, for each renewal that a member acknowledges */
    unsigned lag; /* a member lags, for each replacement and each compaction after a sweep */
    unsigned transfer, compact, change, replace, sweep, quota;
    unsigned storm;        /* that a machine or link is at risk at all */
    unsigned scapegoat;    /* that it is the first member, so that the others leave it behind */
    unsigned changes_left; /* so that lives end with any set of members */
    unsigned think_ms;     /* of clients between two operations, at most */
    unsigned segment_bytes;
    unsigned evict;   /* of pages from a member's cache, for each tick */
    unsigned read_us; /* A read of the backend takes at most so long, unless it stalls. */
    unsigned read_stall, sync_stall, apply_stall; /* for each job that does so with the backend */
    unsigned change_weight; /* A change of the backend counts as so many more. */
    unsigned bulk_ms;       /* between two requests of bulk.c, at most; 0: none */
    bool steady;            /* See steady.c. */
    enum snapshot_stage aimed_at;
    bool copies_on_write; /* a full disk refuses writes to room that was reserved */
    bool stays_full;      /* a full disk stays so until the faults end */
    bool only_learners;   /* new members are learners, and are never promoted */
    bool late_renewals;   /* leases are renewed shortly before they expire */
    bool users;           /* authentication is switched on */
    bool v2;              /* clients use the v2 API too */
};

/* What has happened, in all processes together. */
struct counts {
    atomic_uint_least64_t operations, unanswered, elections, crashes, torn, snapshots, changes,
        applied, compactions, transfers, watched, names, renewals, replaced, revoked, v2_writes,
        refused, disk_reads, loop_reads, steady_ms, sum; /* sum: of what all lives drew */
};

struct life {
    uint64_t seed, now, numbers;
    bool trace, calm; /* calm: the faults are over */
    bool quiet;       /* the clients have ended as well */
    struct rng rng;
    struct weather weather;
    char dir[96];
    struct node nodes[NODES_MAX];
    unsigned addresses;
    char *first_members;                   /* as --initial-cluster */
    bool cut[NODES_MAX][NODES_MAX];        /* from, to */
    uint64_t cut_at[NODES_MAX][NODES_MAX]; /* when that changed */
    struct event **events;                 /* a heap, soonest first */
    size_t nevents, events_cap;
    struct counts *counts;

    /* operators.c */
    struct node *replacing; /* NULL: none */
    uint64_t *former;       /* ids that have had a machine */
    size_t nformer, former_cap;

    /* check_messages.c */
    struct map entries, requests;

    /* clients.c */
    struct client {
        uint64_t asked; /* number of the operation under way; 0: none */
        uint32_t name;  /* a new one after each operation without an answer */
        size_t done_calm;
    } clients[CLIENTS_MAX];
    size_t nclients, nkeys, nkeys_v2; /* Keys of the v2 API have the numbers from nkeys on. */
    struct linear_op *history;
    size_t nhistory, history_cap;
    struct ack {
        int64_t rev;
        uint32_t key, value;
    } *acks;
    size_t nacks, acks_cap;

    struct users *users;  /* users.c */
    struct list listings; /* bulk.c */

    /* steady.c */
    struct {
        uint64_t leader, term, agreed_at; /* No member has known another since then. */
        uint64_t settled_at;              /* 0: an election would have a cause. */
    } steady;

    /* full_disks.c: the numbers of its keys */
    uint64_t filler; /* written last */
    uint64_t *refused;
    size_t nrefused, refused_cap;

    /* leases.c */
    struct held_lease {
        int64_t id, ttl_s;
        bool granted;
        uint64_t safe_until;
        uint64_t sent_at; /* of the grant, or of the last renewal while all were in time */
        uint64_t granted_at, confirmed_at; /* The first sent_at, and the last that was answered. */
        bool punctual;            /* The last renewal was in time, and all earlier ones answered. */
        uint64_t lapsed_at;       /* when a response last found that no promise held any more */
        unsigned seen[NODES_MAX]; /* in which start of each member */
        struct stream stream;
        uint64_t asked_at[4]; /* renewals on it that wait for their answers */
        size_t nasked;
    } leases[3];

    /* watchers.c */
    struct watcher {
        struct stream stream;
        unsigned starved; /* looks without news, though its member had some */
        int64_t seen;     /* revision */
        uint64_t ends_at;
    } watchers[3];
    uint32_t *events_seen; /* by revision: what watchers were told of it */
    size_t events_seen_cap;

    /* check.c */
    struct term {
        uint64_t leader, commit;
    } *terms;
    size_t terms_cap;
    struct state {
        int64_t revision; /* 0: nobody was seen there */
        uint64_t term, members, users;
        struct v2_hash v2;
    } *states; /* by applied index */
    size_t nstates, states_cap;
    struct hash {
        int64_t rev, compacted;
        uint32_t hash;
        size_t node;
    } *hashes;
    size_t nhashes, hashes_cap;
};

/* life.c */
void life_run(struct life *l, uint64_t seconds);
_Noreturn void life_fail(const struct life *l, const char *fmt, ...) PRINTF_LIKE(2, 3);
void life_trace(const struct life *l, const char *fmt, ...) PRINTF_LIKE(2, 3);
static inline bool chance(struct life *l, unsigned in_1000)
{
    return rng_below(&l->rng, 1000) < in_1000;
}
static inline uint64_t between(struct life *l, uint64_t from, uint64_t to)
{
    return from + rng_below(&l->rng, to - from + 1);
}
struct event *event_add(struct life *l, uint64_t at, void (*run)(struct life *l, struct event *e),
                        struct node *n);
/* Grows an array of l's to hold index i, with zeros. */
void *grown(void *list, size_t *cap, size_t i, size_t size);

/* nodes.c: starting, stopping, crashing */
/* A place for a member: with an address that nobody had before. */
void node_init(struct life *l, size_t place);
void node_start(struct node *n);
void node_crash(struct node *n);
/* Lets the member of e do something, in the middle of which its power may go. */
void node_do(struct event *e, void (*run)(struct life *l, struct event *e));
void node_stop(struct node *n);        /* in order */
struct node *node_any(struct life *l); /* one that runs; NULL: none does */
bool node_runs(const struct node *n);
uint64_t node_now(const struct node *n); /* the life's time, or later: it has waited for its disk */
/* As what the cluster knows it; NULL: it does not. */
const struct member *node_in(const struct node *n, const struct cluster *c);
/* Who belongs to the cluster, as the one knows who has applied most; NULL: nobody runs. */
const struct cluster *life_cluster(const struct life *l);

/* machine_sim.c */
struct machine *box_new(struct node *n);
struct node *box_node(struct machine *m);
bool box_run_one(struct box *b);       /* of what is at work; false: nothing is */
void box_wait_for_disk(struct box *b); /* the thread that runs now, as long as a sync takes */
/* The thread that runs now waits for the backend's disk. */
void box_read_page(struct box *b, size_t page);
void box_sync_backend(struct box *b);
bool box_backend_is_busy(struct box *b); /* A job waits for that disk. */
bool box_pool_is_stalled(struct box *b); /* A job of the pool, such as a read of pages, is late. */

/* page_cache.c */
void page_cache_start(struct life *l);
void page_cache_evict(struct node *n, unsigned in_1000);
void page_cache_end_inspection(void); /* What checks have read is absent again. */

/* check_loop.c: the event loop reads this page from the disk, which fails the life unless the place
 * is an accepted one. */
void check_loop_read(struct node *n, size_t page);

/* steady.c */
void steady_start(struct life *l);
void steady_disturb(struct life *l); /* Something has happened that may cause an election. */
bool steady_since(const struct life *l, uint64_t at); /* Only the data path has had faults. */
void steady_check(struct node *n, const struct raft_status *st);

/* bulk.c */
void bulk_start(struct life *l);
void bulk_leave(const struct node *n); /* as streams_leave */
void bulk_check(struct life *l);       /* at the end */

/* network_sim.c */
extern const struct network network_sim;
bool network_connected(const struct life *l, const struct node *from, const struct node *to);
/* A real member dials its peers again and again, and so learns of its removal even if it sends no
 * message. This tells every removed member that can reach a peer that knows of it. */
void network_redial(struct life *l);

struct node *network_node(struct life *l, uint64_t id); /* NULL: it has no machine */
bool network_loses(struct life *l, const struct node *from, const struct node *to);
uint64_t network_delay_ns(struct life *l);

/* questions.c: as peers_ask and peers_ask_cancel */
struct peers_question *question_ask(struct node *from, uint64_t id, const char *method,
                                    const char *path, struct slice body, uint32_t timeout_ms,
                                    void (*done)(void *ctx, int status, struct slice body),
                                    void *ctx);
void question_cancel(struct peers_question *q);

/* disk.c */
struct disk *disk_new(struct node *n);
/* From now on files are touched by the member that lives on d. */
void disk_use(struct disk *d);
/* NULL: the simulation itself, whose reads take no time and cache no page. */
struct node *disk_user(void);
/* What is left of the file behind fd after a power cut, to the new file `to` on the disk next. */
void disk_copy_file(struct disk *d, struct disk *next, int fd, const char *to);
ino_t disk_file_of(int fd);
/* The bytes that the disk has reserved for the store beyond the end of its file. */
uint64_t disk_store_room(struct disk *d);
void disk_free(struct disk *d);

/* disk_names.c */
void disk_sync_names(struct disk *d, int dirfd);
/* What is left of the directory `from` after a power cut, to the new one `to` on the disk next. */
void disk_survivors(struct disk *d, struct disk *next, const char *from, const char *to);
void disk_free_names(struct disk *d);

/* streams.c */
void stream_open(struct stream *s, struct node *n, const struct grpc_method *table,
                 const char *path);
bool stream_lives(const struct stream *s);
void stream_send(struct stream *s, const ProtobufCMessage *m); /* it lives, and its member runs */
void stream_close(struct stream *s);
/* The member stops in order: connections end before it. */
void streams_leave(const struct node *n);

/* users.c, v2_tree.c and full_disks.c do nothing in a life whose weather lacks their subject. */
void users_start(struct life *l);
void v2_tree_start(struct life *l);
/* As server_v2_propose, if the member takes writes of the v2 API. */
int v2_propose(struct server *s, const struct v2_request *r, proposal_done *done, void *ctx);
size_t v2_tree_expiring(struct node *n); /* the nodes that have a time to live */
void full_disks_start(struct life *l);
void full_disks_step(struct node *n);  /* after each event of a member that is up */
void full_disks_check(struct node *n); /* at the end */

/* clients.c */
/* As server_propose_as for root, whom no change of users makes log in again. */
int propose_as_root(struct server *s, Steadpb__RaftRequest__RequestCase what,
                    const ProtobufCMessage *msg, proposal_done *done, void *ctx);
void clients_start(struct life *l);
/* Deletes all keys at once, as one of them. */
void clients_sweep(struct life *l, struct node *n);
void clients_check(struct life *l); /* at the end */

/* watchers.c */
void watchers_start(struct life *l);
void watchers_check(struct life *l); /* at the end */

/* leases.c */
void leases_start(struct life *l);

/* operators.c */
void operators_work(struct life *l);
/* All keys of the clients were deleted at this revision. It may be compacted soon. */
void operators_swept(struct life *l, int64_t rev);

/* snapshot_faults.c: called after each event of a member that is up. */
void snapshot_faults_step(struct node *n);

/* check_messages.c */
void check_message(struct node *from, const struct raft_message *m);

/* check_promises.c */
/* Takes in the bytes of one write to the log, which has just been synced. */
void synced_log_note(struct synced_log *log, struct slice written);
/* Fails the life if the message promises something that the sender's disk does not hold. */
void check_promise(struct node *from, const struct raft_message *m);

/* check.c */
void check_node(struct node *n);
void check_hash(struct node *n);
/* A client has just been told of this revision. Starts a linearizable read at every member, which
 * has to see it. */
void check_visible(struct life *l, int64_t rev);
/* At the end: whether all members have come to hold the same; must: else it is a failure. */
bool check_equal(struct life *l, bool must);

#endif
