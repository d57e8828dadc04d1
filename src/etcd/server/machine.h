/*
 * machine: what a member lives on: time, randomness, other threads, the disk and the network, as a
 * table of functions. machine_uv is the real one, on a libuv loop. In tests/sim several members
 * live in one process on machines whose time, disks and network come out of one number.
 *
 * All functions are called on the member's thread, and call back on it.
 */
#ifndef ETCD_MACHINE_H
#define ETCD_MACHINE_H

#include <uv.h>

#include "base/clock.h"
#include "etcd/cluster/cluster.h"
#include "etcd/peer/peers.h"

struct machine;
struct wal_conf;

/* When a member wants to be called. */
enum wake {
    WAKE_TICK,     /* again and again: its upkeep */
    WAKE_RAFT,     /* again and again: time for elections and heartbeats */
    WAKE_COMPACT,  /* again and again: steps of a compaction */
    WAKE_DEFERRED, /* again and again: steps of server_deferred.c */
    WAKE_BURST,    /* again and again: writes follow each other closely */
    WAKE_SOON,     /* once, when all that has arrived is read */
    WAKE_FEED,     /* in each round of the loop, which does not wait meanwhile */
    WAKES
};

/* Something for another thread. */
struct work {
    void (*run)(struct work *w);  /* there */
    void (*done)(struct work *w); /* here, afterwards */
    uv_work_t uv;                 /* the machine's */
};
enum work_kind {
    WORK_POOL,
    WORK_BACKGROUND, /* in the pool too, but others get the processor first */
    WORK_LOG,        /* by a thread of its own, which waits for nothing else; one at a time */
};

/* Other members. Where nothing else is said, as the functions of peers.h. */
struct network {
    int (*open)(struct machine *m, struct peers_conf *conf, struct peers **ret, struct err *e);
    void (*stop)(struct peers *p, void (*done)(void *ctx), void *ctx);
    void (*free)(struct peers *p);
    void (*set)(struct peers *p, uint64_t id, char *const *urls);
    void (*drop)(struct peers *p, uint64_t id);
    void (*send)(struct peers *p, const struct raft_message *m, size_t n);
    void (*send_snapshot)(struct peers *p, const struct raft_message *m, struct slice v2, int fd,
                          uint64_t bytes, uint64_t sum);
    uint64_t (*active_since_ns)(const struct peers *p, uint64_t id);
    struct peers_question *(*ask)(struct peers *p, uint64_t id, const char *method,
                                  const char *path, struct slice body, uint32_t timeout_ms,
                                  void (*done)(void *ctx, int status, struct slice body),
                                  void *ctx);
    /* Needed only where there are users. */
    struct peers_question *(*ask_as)(struct peers *p, const char *token, uint64_t id,
                                     const char *method, const char *path, struct slice body,
                                     uint32_t timeout_ms,
                                     void (*done)(void *ctx, int status, struct slice body),
                                     void *ctx);
    void (*ask_cancel)(struct peers_question *q);
    void (*metrics)(const struct peers *p, struct buf *out); /* NULL: none */
    /* Asks the member at a peer URL who belongs to its cluster; blocks. */
    int (*members)(struct machine *m, struct tls_context *tls, const char *source, const char *url,
                   uint32_t connect_ms, struct cluster *ret, uint64_t *ret_cluster_id,
                   struct err *e);
    bool (*urls_alike)(char *const *a, char *const *b); /* as server_urls_alike */
};

struct machine {
    struct clock clock;
    uint64_t (*random)(struct machine *m);
    const struct wal_conf *wal; /* the log's disk */
    uint64_t large_keys;        /* a write of more had better go to another thread */
    size_t memtable_bytes;      /* as for mvcc_set_memtable_limit */
    size_t frame_bytes;         /* of one write to it: any entry fits, and it fits a segment */
    const struct network *network;
    /* every_ms: for the kinds that come again and again, and from now on; 0 ends each kind. */
    void (*wake)(struct machine *m, enum wake what, uint64_t every_ms);
    void (*work)(struct machine *m, struct work *w, enum work_kind kind);
    /* Until something that is at work posts it. */
    void (*wait)(struct machine *m, uv_sem_t *sem);
    /* Until something happens, and what follows from it is done. */
    void (*turn)(struct machine *m);
    /* Nobody is called any more; work for the log that has begun is finished before. The machine is
     * gone once the loop has run dry. */
    void (*close)(struct machine *m);

    /* The member's. */
    void (*woken)(void *ctx, enum wake what);
    void *ctx;
};

int machine_uv_new(uv_loop_t *loop, struct machine **ret, struct err *e);
uv_loop_t *machine_uv_loop(struct machine *m);

#endif
