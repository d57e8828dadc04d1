/*
 * watch_hub: brings events to watchers. Sits between the applied writes (watch_hub_publish) and the
 * streams.
 *
 * Writes are applied in batches. Publishing only gathers; the flush gives each watcher one message
 * with all its events since the last one. A large one is left to the steps that follow, once the
 * writers have their answers. Whoever could notice an order between events and something else (a
 * new watcher, a cancel, progress, a compaction) gets a flush first.
 *
 * A watcher is synced (gets events as they are flushed) or behind (wants revisions older than the
 * newest): it then holds only the next revision it needs, and is fed from history in steps of
 * bounded size when its stream has room. A stream has none when its queue passes WATCH_QUEUE_MAX,
 * or when the member's budget says so (wire/grpc/grpc_budget.h), and its watchers then fall behind.
 * So a slow reader costs no memory beyond its queue, loses nothing, and holds up nobody. Events are
 * encoded once and shared by all watchers that get the same ones.
 *
 * One thread (the loop's).
 */
#ifndef ETCD_WATCH_HUB_H
#define ETCD_WATCH_HUB_H

#include "base/list.h"
#include "etcd/store/mvcc.h"
#include "etcd/watch/watch.h"
#include "rpc.pb-c.h"
#include "wire/grpc/grpc.h"

#define WATCH_QUEUE_MAX                                                                            \
    (1024u * 1024)                /* answer bytes queued on a stream before it counts as slow */
#define WATCH_CATCHUP_REVS   1000 /* revisions in one catch-up message, as upstream */
#define WATCH_CATCHUP_BYTES  (1024u * 1024) /* and about this many bytes */
#define WATCH_PER_STREAM_MAX 100000 /* watchers on one stream: a bound for hostile clients */

struct watch_hub;

struct watch_hub_conf {
    /* Fills an answer's header as of now. NULL: headers carry the revision only. */
    void (*header)(void *ctx, Etcdserverpb__ResponseHeader *ret);
    /* Returns whether the last read has missed uncached pages, and then has watch_hub_fetched
     * called later. It gets header_ctx too, and may be NULL for a store that blocks. */
    bool (*fetch)(void *ctx);
    void *header_ctx;
    struct mvcc *mvcc;
    uint64_t progress_interval_ns; /* --watch-progress-notify-interval */
    size_t fragment_bytes;         /* messages of fragmenting watchers stay below this */
    uint64_t seed[2];
};
struct watch_hub *watch_hub_new(const struct watch_hub_conf *c);
void watch_hub_free(struct watch_hub *h);
/* Lets the watchers that have missed pages try again. */
void watch_hub_fetched(struct watch_hub *h);

/* The events of one write, in order, all of revision rev. Called right after the apply. They are
 * encoded here for those that watch them (ev may go afterwards) and wait for the flush; local
 * watchers are told at once. Returns true if they were too many for that, so that some watchers
 * will read them from the store, where they should be pinned. */
bool watch_hub_publish(struct watch_hub *h, const struct mvcc_event *ev, size_t n, int64_t rev);
/* The same for very many: those whom it concerns read them from the store later. keys: those of
 * the n events, sorted. */
void watch_hub_publish_many(struct watch_hub *h, const struct mvcc_event *ev, size_t n, int64_t rev,
                            const struct slice *keys);
/* A large write has deleted these ranges. Their watchers read all of revision rev from the store,
 * and local ones get on_gap. The write's other events are published after this. */
void watch_hub_publish_deleted(struct watch_hub *h, const struct mvcc_deleted *ranges, int64_t rev);
/* The store has just applied a range tombstone. Watchers that it concerns wait for its expansion
 * and then read the events from the store. Local ones get on_gap at once. */
void watch_hub_publish_tombstone(struct watch_hub *h);
/* Where the hub reads what its watchers have missed: another view of the same store. */
void watch_hub_read_from(struct watch_hub *h, struct mvcc *m);
/* Sends what was published since the last flush: to each watcher one message, its header with the
 * revision of the last event in it. Comes by itself when much has been gathered. */
void watch_hub_flush(struct watch_hub *h);
/* The same at the end of a batch, if it is no more than one step would send: then a wake-up less of
 * the clients is worth more than answers that leave first. */
void watch_hub_flush_little(struct watch_hub *h);
/* Flushes a part, feeds some watchers that are behind and sends due progress notices. True when
 * there is more to do at once: call again after other work (the loop keeps turning); else call when
 * a stream drains, or by timer each 100 ms. */
bool watch_hub_step(struct watch_hub *h, uint64_t now_ns);
/* Whether step has something to do at once (something was published, a watcher was made with a
 * start in the past, a stream drained): for the loop to ask once a turn. */
bool watch_hub_busy(const struct watch_hub *h);
/* Returns the oldest revision that flushes have held back since the last call for want of room in
 * the member's budget, or 0. It should be pinned. */
int64_t watch_hub_take_held_rev(struct watch_hub *h);
/* Returns the oldest revision that is partly sent to a client that is still reading, or 0. It is
 * pinned or not yet compacted, and should stay so: a response that has begun cannot be taken back,
 * so a compaction would end its whole stream. Call this at each tick, because it also limits how
 * long a compaction waits. */
int64_t watch_hub_partly_sent_rev(struct watch_hub *h);
/* Revisions below were compacted: watchers that still need them are canceled with compact_revision.
 */
void watch_hub_compacted(struct watch_hub *h, int64_t compact_rev);

/* The store was replaced by one that is further on, which a leader sent. last_rev: of the old one.
 * All watchers go on from there. */
void watch_hub_replace_store(struct watch_hub *h, struct mvcc *m, int64_t last_rev);

/* The Watch service's method table (path NULL ends it). Its app is struct server. */
extern const struct grpc_method watch_methods[];

/* A watcher inside the server (lock, election): on_event for each event from now on, in order, from
 * within watch_hub_publish. It may read the store and add and remove local watchers, itself too;
 * one added meanwhile gets nothing of the write being published. */
struct watch_local {
    struct watch_key key;
    void (*on_event)(struct watch_local *w, const struct mvcc_event *ev);
    /* Another store has taken the place, whose history may not tell all that happened: it has to
     * look anew. Free to do what on_event may. */
    void (*on_gap)(struct watch_local *w);
    struct list link; /* the hub's */
};
void watch_hub_add_local(struct watch_hub *h, struct watch_local *w);
void watch_hub_remove_local(struct watch_hub *h, struct watch_local *w);

/* A call that keeps sending to a user. Its permissions were checked only when it began. */
struct watch_user {
    uint8_t *name; /* The hub's copy, which is NULL while not added. */
    size_t name_bytes;
    void (*on_deleted)(struct watch_user *u); /* Ends the call. */
    struct list link;                         /* the hub's */
};
/* Does nothing if the name is empty, as it is while authentication is off, or if u is added. */
void watch_hub_add_user(struct watch_hub *h, struct watch_user *u, struct slice name);
/* Does nothing if u is not added. */
void watch_hub_remove_user(struct watch_user *u);
/* Ends the calls of each user who no longer exists. Call it before the next event is published. */
void watch_hub_check_users(struct watch_hub *h, bool (*exists)(const void *ctx, struct slice name),
                           const void *ctx);

/* Where the local watchers of one lock or election find each other (api/key_txn.h). */
struct map;
struct map *watch_hub_queues(struct watch_hub *h);

struct watch_hub_stats {
    uint64_t watchers, streams;
    uint64_t slow_watchers;  /* behind */
    uint64_t held_watchers;  /* A large write or the budget has put so many of those behind. */
    uint64_t pending_events; /* published and not flushed to all, counted per watcher */
    uint64_t events;         /* delivered, counted per watcher */
};
void watch_hub_stats(const struct watch_hub *h, struct watch_hub_stats *ret);

#endif
