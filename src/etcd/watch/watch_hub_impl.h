/*
 * watch_hub_impl: what the hub's own files share; nobody else includes it.
 *
 *   watch_hub.c     life cycle, moves between synced and behind, sending
 *   watch_publish.c events of writes: gathering and flushing
 *   watch_stream.c  requests of a stream
 *   watch_feed.c    watchers that are behind, progress notices
 *   watch_response.c  one response to such a watcher, in pieces
 *   watch_history.c the reads of the store for them, and their cache
 *   watch_herd.c    many that are behind together
 *   watch_wire.c    encodings
 *
 * Life of a watcher:
 *
 *   create --start <= now--> BEHIND --caught up--> SYNCED --slow stream, event--> BEHIND ...
 *          --else----------> SYNCED
 *
 * Only synced watchers stand in the index. A synced watcher of a slow stream stays synced until an
 * event for it comes up; idle ones cost a slow stream nothing.
 *
 * The watchers of a stream that has ended are freed in steps. Until then they get no events.
 */
#ifndef ETCD_WATCH_HUB_IMPL_H
#define ETCD_WATCH_HUB_IMPL_H

#include "base/map.h"
#include "base/rng.h"
#include "etcd/watch/watch_stream.h"
#include "etcd/watch/watch_wire.h"
#include "wire/grpc/grpc_budget.h"

/* Records of history looked at in one step, so that a step stays within a few ms. */
#define WATCH_STEP_RECORDS 10000
/* Verifying so many bytes of a value takes about as long as reading one small record. */
#define WATCH_BYTES_PER_RECORD 2048
/* What looking after one watcher costs beside its records, in records. */
#define WATCH_STEP_PER_WATCHER 10
/* The same for one that is found to wait for an expansion. */
#define WATCH_STEP_PER_WAITER 100
/* Watchers of ended streams that are freed from one step to the next, in about a millisecond. */
#define WATCH_STEP_FREES 2000
/* Records looked at on creation: most clients ask for a little history and get it without a turn's
 * delay. */
#define WATCH_CREATE_RECORDS 500
/* Steps of the store, about 20 ms, for finding the watchers that a lease's range tombstone
 * concerns. The rest find out when they are fed. */
#define WATCH_PROBE_STEPS 200000
/* So many watchers that are behind are fed together. */
#define WATCH_HERD_MIN 8
/* And no more: to look at them would take longer than to read. */
#define WATCH_HERD_MAX 10000
/* Bytes of answers made in one step. */
#define WATCH_STEP_BYTES (4u * 1024 * 1024)
/* (watcher, event) pairs gathered, 8 bytes each: a flush follows the write that passes this many.
 * What is kept between flushes anyway. */
#define WATCH_GATHER_HITS (128u * 1024)
/* Pairs of one write beside. A write with more (a range delete under many watchers) leaves the
 * watchers that do not fit behind; the feed serves them one by one. */
#define WATCH_HITS_MAX (32u * 1024)
/* The same goes for a revision with more events that somebody watches, or more encoded bytes. */
#define WATCH_REVISION_EVENTS 2000
#define WATCH_REVISION_BYTES  (4u * 1024 * 1024)
/* A message may exceed its stream's room by this much, so that small ones are never split. */
#define WATCH_SLACK_BYTES 2048
/* Replies that may wait behind an unfinished response: enough for WATCH_PER_STREAM_MAX creations.
 */
#define WATCH_DEFERRED_BYTES (8u * 1024 * 1024)
/* Events gathered, encoded bytes: a flush comes before the write that would pass it, so a message
 * holds about this much or one write. */
#define WATCH_GATHER_BYTES WATCH_CATCHUP_BYTES
/* What an event takes beside key and value, about. */
#define WATCH_EVENT_OVERHEAD 64
/* Keys of one stream's watchers: a bound for hostile clients. */
#define WATCH_STREAM_KEY_BYTES (64u * 1024 * 1024)
/* An outbox is sent when it holds this much: more than one write to a socket takes is no use. */
#define WATCH_OUTBOX_BYTES (256u * 1024)
/* And when the heads of its messages, of 30 to 40 bytes, fill this. */
#define WATCH_OUTBOX_HEADS (16u * 1024)
/* Messages made in one step of a flush: the next writes reach the disk while the rest is sent.
 * Smaller steps would make a client's puts arrive one by one instead of in batches. */
#define WATCH_FLUSH_BYTES (1024u * 1024)
/* Scratch memory kept between publishes. */
#define WATCH_SCRATCH_KEEP (1024u * 1024)

/* The hub's own flags, beside enum watch_flag. */
enum {
    WATCHER_NOTIFY_DUE = 1 << 5, /* no event since the last progress tick */
    WATCHER_FUTURE = 1 << 6,     /* start_rev above the store's: no progress before it is reached */
    WATCHER_BEHIND = 1 << 7,
    WATCHER_HELD = 1 << 8,      /* The member has put it behind, so it may read what is pinned. */
    WATCHER_ALONE = 1 << 9,     /* Its next response cannot come from a herd's pass. */
    WATCHER_CANCELED = 1 << 10, /* It has given up its id, and only finishes its response. */
};

/* A place in history, just before that record. */
struct watch_pos {
    int64_t rev;
    uint32_t sub;
};

static inline bool watch_pos_before(struct watch_pos a, struct watch_pos b)
{
    return a.rev < b.rev || (a.rev == b.rev && a.sub < b.sub);
}

/* Where a watcher's events lie in a large revision, as far as its herd has scanned that. */
struct watch_scan {
    int64_t rev;         /* The rest is valid only while this is the watcher's next_rev. */
    uint32_t next;       /* The first record that was not scanned, or WATCH_SCAN_DONE. */
    uint32_t first, end; /* end is 0 until an event is found. */
};
#define WATCH_SCAN_DONE UINT32_MAX

struct watcher {
    struct watch_key key; /* views of bytes[] */
    struct list link;     /* stream's synced or behind */
    /* These two are the key in hub->ids, in this order and without a gap. */
    struct watch_stream *stream;
    int64_t id;
    int64_t next_rev; /* smallest revision not yet delivered */
    uint32_t touch;   /* 1 + place in hub->touched until the flush; 0: not there */
    uint32_t flags;
    struct watch_scan scan;
    uint8_t bytes[];
};
static_assert(sizeof(struct watcher) < 200, "10,000 idle watchers are cheap");

/* See watch_response.c. A stream has at most one under way. */
struct watch_response {
    struct watcher *w; /* NULL: there is none. */
    enum { RESPONSE_MEASURING, RESPONSE_MEASURED, RESPONSE_SENDING } state;
    /* Some of it has gone out. Nothing else may until its end, because clients join fragments only
     * if they follow each other. */
    bool begun;
    int64_t first_with_prev; /* watch_first_with_prev at its beginning. */
    struct watch_pos measured, until;
    int64_t rev;           /* Of the last event that was measured. */
    size_t revs, bytes;    /* Of all its fragments so far. */
    size_t events, left;   /* The current message's events, and their unsent bytes. */
    struct watch_pos sent; /* Those begin `skip` bytes after this place. */
    size_t skip;
    uint64_t piece_sent_ns; /* The last piece went out then. */
};

struct watch_stream {
    struct watch_hub *hub;
    struct grpc_call *call; /* NULL once it has ended. */
    struct list ended_link; /* In hub->ended from then on. */
    struct watch_user user;
    struct list synced, behind;
    struct list feed_link;   /* hub->feed, blocked or fetching while behind is not empty */
    struct list notify_link; /* hub->notify while nnotify > 0 */
    uint64_t notify_at_ns;
    int64_t next_id;
    uint32_t count, nnotify, nfuture;
    uint32_t touch; /* 1 + place in hub->touched_streams until the flush; 0: not there */
    size_t key_bytes;
    bool blocked;   /* It had no room. on_writable clears this. */
    bool has_fetch; /* The hub's last fetch of pages was for this stream. */
    struct watch_response response;
    struct buf deferred; /* Framed messages that wait for the end of the response. */
    size_t ndeferred;
};

struct watch_span {
    size_t at, n; /* in the buffer it is said to be of */
};
/* An event that somebody waits for. */
struct watch_gathered {
    int64_t rev;
    struct watch_span plain, full; /* in the buffers of these names; empty: not asked for */
};
struct watch_hit {
    uint32_t event; /* in hub->gathered */
    uint32_t next;  /* 1 + index in hub->hits; 0: last */
};
struct watch_touched {
    struct watcher *w;    /* NULL: went away meanwhile */
    uint32_t first, last; /* 1 + index in hub->hits; 0: none */
    uint32_t next;        /* of the same stream: 1 + index in hub->touched; 0: last */
    int64_t behind_rev;   /* what it waits for did not fit from this revision on; 0: all fit */
    int64_t now_rev;      /* the store's when history was read for it; 0: it was not */
};
struct watch_touched_stream {
    struct watch_stream *s; /* NULL: went away meanwhile */
    uint32_t first, last;   /* 1 + index in hub->touched */
};
struct watch_chunk_event {
    struct watch_pos pos;
    size_t offset; /* In its chunk's bytes. */
};
struct watch_local_hit {
    struct watch_local *w; /* NULL: removed meanwhile */
    uint32_t event;
};

/* A small vector kept and reused. */
#define VEC(type)                                                                                  \
    struct {                                                                                       \
        type *v;                                                                                   \
        size_t n, cap;                                                                             \
    }
#define vec_push(vec)                                                                              \
    ({                                                                                             \
        if ((vec)->n == (vec)->cap) {                                                              \
            (vec)->cap = (vec)->cap ? (vec)->cap * 2 : 16;                                         \
            (vec)->v = xrealloc((vec)->v, (vec)->cap * sizeof *(vec)->v);                          \
        }                                                                                          \
        &(vec)->v[(vec)->n++];                                                                     \
    })
#define vec_shrink(vec)                                                                            \
    do {                                                                                           \
        (vec)->n = 0;                                                                              \
        if ((vec)->cap * sizeof *(vec)->v > WATCH_SCRATCH_KEEP) {                                  \
            free((vec)->v);                                                                        \
            (vec)->v = NULL;                                                                       \
            (vec)->cap = 0;                                                                        \
        }                                                                                          \
    } while (0)

/* Messages to one stream that go to the transport in one call: their events' bytes are in the hub's
 * buffers and stay there until it has taken them. */
struct watch_outbox {
    struct watch_stream *s; /* NULL: empty */
    VEC(struct slice) parts;
    size_t messages, bytes, head_bytes;
    uint8_t heads[WATCH_OUTBOX_HEADS];
};

/* The encoded events of [from, to), for watchers with this range and these flags. */
struct watch_chunk {
    struct list link;
    struct watch_pos from, to;
    struct slice key, end; /* Views of range[]. */
    uint32_t flags;
    struct buf bytes;
    VEC(struct watch_chunk_event) events;
    uint8_t range[];
};

struct watch_cache {
    struct list chunks; /* The most recently used one is first. */
    size_t n, bytes;
    int64_t first_with_prev; /* watch_first_with_prev when they were read. */
};

struct watch_hub {
    struct watch_hub_conf conf;
    struct watch_index *index;       /* synced watchers of streams */
    struct watch_index *local_index; /* watch_local */
    struct list locals;              /* the same */
    struct list users;               /* of struct watch_user */
    struct map queues;
    struct watch_index *herd_index; /* empty but during a pass of watch_herd.c */
    struct map ids;                 /* (stream, id) -> watcher */
    struct list feed, blocked;      /* streams with watchers behind */
    struct list fetching;           /* Such streams wait here for uncached pages. */
    bool is_fetching;               /* It is true from a miss until watch_hub_fetched. */
    struct list notify;             /* streams with progress_notify watchers */
    struct list ended;              /* These streams still have watchers to be freed. */
    size_t frees_left;              /* Of WATCH_STEP_FREES, until the next step. */
    uint64_t notify_next_ns;        /* no stream of notify is due before */
    uint64_t now_ns;                /* as of the last step */
    struct rng rng;                 /* jitter */
    bool publishing;

    /* Since the last flush; reused. */
    VEC(struct watch_gathered) gathered;
    VEC(struct watch_hit) hits;
    VEC(struct watch_touched) touched;
    VEC(struct watch_touched_stream) touched_streams;
    size_t flushed;         /* of these; what was gathered stays until the last one is */
    size_t sent_bytes;      /* in this step of the flush */
    struct buf plain, full; /* encodings without and with prev_kv */
    /* Of the revision being published; reused. */
    VEC(struct watch_local_hit) local_hits;
    VEC(struct watcher *) overflowed; /* The current event could not be gathered for these. */
    /* Of a message being made; reused. */
    VEC(struct slice) parts;
    struct watch_outbox outbox;
    struct watch_cache cache;
    struct watch_stream *assembling; /* The gateway has a part of its large message. */
    VEC(struct watcher *) herd;

    uint64_t nstreams, nwatchers, nbehind, nheld, events;
    int64_t held_rev;      /* See watch_hub_take_held_rev. */
    uint64_t unblocked_ns; /* This is the last time at which the pin held up no compaction. */
};

/* watch_hub.c */

/* Puts one message to w into the outbox: the events in parts[0..n-1], or several when it asked for
 * fragments. The bytes must stay until the outbox is sent, parts may change. */
void watch_deliver(struct watcher *w, const struct wire_header *header, struct slice *parts,
                   size_t n);
/* A flush that stops behind the stream with which it passes so many bytes. True: there is more. */
bool watch_hub_flush_some(struct watch_hub *h, size_t bytes);
/* Gives the outbox to the transport. */
void watch_outbox_send(struct watch_hub *h);
/* One message without events: an answer to a request, or progress. */
void watch_send_head(struct watch_stream *s, int64_t header_rev, struct watch_wire_head *head);
void watch_header(const struct watch_hub *h, int64_t rev, struct wire_header *ret);
void watcher_set_behind(struct watcher *w, int64_t next_rev);
void watcher_set_held(struct watcher *w); /* It has to be behind. */
void watcher_set_synced(struct watcher *w, int64_t next_rev);
void watcher_free(struct watcher *w);
/* Whether w got all its events up to rev, the store's newest, so that progress may be promised. As
 * upstream, not before an explicit start in the future is reached. */
bool watcher_reached(struct watcher *w, int64_t rev);
/* Returns whether the history still lacks events of a range tombstone that w has to get. */
bool watcher_awaits_expansion(const struct watcher *w);
bool watcher_wants(const struct watcher *w, const struct mvcc_event *ev);
void watcher_count_events(struct watcher *w, size_t n);
/* Takes w out of hub->ids, so that the client can use its id again. */
void watcher_release_id(struct watcher *w);
/* Returns whether much is queued on the stream. */
bool watch_stream_slow(const struct watch_stream *s);
/* Returns how many bytes of events the stream may be given now. */
size_t watch_stream_room(const struct watch_stream *s);
/* Stops feeding the stream until it has room, and affords a whole message of that many bytes. */
void watch_stream_block(struct watch_stream *s, size_t bytes);
/* The call ends with a code; the stream is gone. */
void watch_stream_fail(struct watch_stream *s, int code);

/* watch_stream.c */

/* Frees watchers of ended streams, as many as hub->frees_left allows, and then those streams. */
void watch_free_ended(struct watch_hub *h);

/* watch_publish.c */

/* An event of history, for the watchers in an index that have not passed it: gathered as what is
 * published, for the next flush. Returns false if that failed for any of them. */
bool watch_publish_old(struct watch_hub *h, const struct watch_index *to,
                       const struct mvcc_event *ev);

/* watch_history.c */

/* The work that is left of a step. */
struct watch_budget {
    size_t records, bytes;
};

/* Returns what reading the event costs, in records. The store verifies the checksum of the whole
 * value, even if no watcher wants the event. */
static inline size_t watch_event_records(const struct mvcc_event *ev)
{
    return 1 + ev->kv.value.n / WATCH_BYTES_PER_RECORD;
}

static inline void watch_budget_take(struct watch_budget *b, size_t records, size_t bytes)
{
    b->records -= MIN(b->records, records);
    b->bytes -= MIN(b->bytes, bytes);
}

struct watch_reader {
    int (*each)(void *ctx, const struct mvcc_event *ev); /* As for mvcc_events_from. */
    /* Returns whether `each` would read the event's previous value. It may be NULL for never. */
    bool (*needs_prev)(void *ctx, const struct mvcc_event *ev);
    void *ctx;
};

/* As mvcc_events_from, in the turn of s. Every read of events and previous values for watchers that
 * are behind happens within this call. Any of them may fail with -EWOULDBLOCK: the callers keep
 * what they have, and resume at that record in a later turn. */
int watch_history_read(struct watch_stream *s, struct watch_pos from, int64_t last_rev,
                       const struct watch_reader *reader);
/* Appends ev with the pair before it, if there was one. 0, -ENOBUFS, or mvcc's failure. */
int watch_event_put_prev(struct mvcc *m, struct buf *out, const struct mvcc_event *ev);
/* Returns the oldest revision whose events still have their previous values. */
int64_t watch_first_with_prev(const struct watch_hub *h);
/* Finds or reads w's chunk that contains `at`. It may end before or after `until`, and is valid
 * until the cache is next used. Returns 0, -EWOULDBLOCK to try again later, or mvcc's failure. */
int watch_chunk_get(const struct watcher *w, struct watch_pos at, struct watch_pos until,
                    struct watch_budget *budget, const struct watch_chunk **ret);
/* Returns such a chunk if it is cached, or NULL. */
const struct watch_chunk *watch_cache_find(const struct watcher *w, struct watch_pos at);
void watch_cache_clear(struct watch_hub *h);
/* Returns the index of the first event that is not before `at`, or the number of events. */
size_t watch_chunk_seek(const struct watch_chunk *c, struct watch_pos at);

static inline size_t watch_chunk_offset(const struct watch_chunk *c, size_t event)
{
    return event < c->events.n ? c->events.v[event].offset : c->bytes.n;
}

/* watch_response.c */

/* Begins the response with w's events in [from, until). It may move `until` back to the start of
 * an earlier revision. */
void watch_response_begin(struct watcher *w, struct watch_pos from, struct watch_pos until);
/* Returns 0 once all of it is sent, -EWOULDBLOCK if it needs another turn, or a failure. */
int watch_response_step(struct watch_stream *s, struct watch_budget *budget);
void watch_response_clear(struct watch_stream *s);

/* watch_feed.c */

/* Gives w its next message from history, within the budget. The watcher or its stream may be gone
 * afterwards. w is behind. */
void watcher_feed(struct watcher *w, struct watch_budget *budget);
void watch_notify_start(struct watch_stream *s);

/* watch_herd.c */

/* Feeds the watcher whose turn it is and all that are near it in history. False: there are too few,
 * or they are to be fed one by one for another reason. There is a stream to be fed. */
bool watch_herd_feed(struct watch_hub *h, struct watch_budget *budget);

#endif
