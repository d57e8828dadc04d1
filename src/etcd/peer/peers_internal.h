/*
 * peers_internal: what the files of peers share.
 *
 *   peers.c        in and out, time, life       peer_pages.c      what members ask of us
 *   peer_member.c  who there is                 peer_post.c       single messages, questions
 *   peer_in.c      the streams we read          peer_snap_in.c    snapshots that come
 *   peer_out.c     the streams we write         peer_snap_out.c   and those that go
 *   peer_metrics.c what is counted
 */
#ifndef ETCD_PEER_PEERS_INTERNAL_H
#define ETCD_PEER_PEERS_INTERNAL_H

#include "base/clock.h"
#include "base/list.h"
#include "base/log.h"
#include "base/metrics.h"
#include "etcd/peer/frames.h"
#include "etcd/peer/peer_check.h"
#include "etcd/peer/peers.h"
#include "wire/http/http2_guard.h"

#define PEER_SILENCE_MS   5000 /* then a stream is dead, for either side: upstream's */
#define PEER_HEARTBEAT_MS (PEER_SILENCE_MS / 3)
#define PEER_REDIAL_MS    100   /* between two attempts at the same stream: upstream's */
#define PEER_HANDSHAKE_MS 10000 /* The limit for connecting with TLS, as in upstream. */
#define PEER_WHY_MAX      200
#define PEER_URLS_MAX     (16u * 1024) /* all URLs of a member as text: no more fits a field */
#define PEER_ANSWER_MAX   80           /* bytes of a refusal that are kept for the log */

#define COMPONENT "rafthttp" /* in the log */

struct member;

/* A stream we read: a long GET of ours. */
struct stream_in {
    struct member *member;
    enum frames_kind kind;
    struct http_call *call; /* NULL: to be dialled */
    size_t url;             /* which it went to */
    bool up;
    int status;
    struct peer_sender sender; /* of the response */
    uint64_t dialled_ns;
    struct frames_reader frames;
    char answer[PEER_ANSWER_MAX]; /* the body of a refusal */
    size_t answer_n;
    bool settled;            /* up for a while, and the log has it */
    char told[PEER_WHY_MAX]; /* why it was down, as the log has it; "" once it has settled */
};

/* A stream we write: the answer to a long GET of the member. */
struct stream_out {
    struct member *member;
    struct http_exchange *x; /* NULL: it has not asked */
    struct frames_writer frames;
    struct buf now;      /* what peers_send has encoded, until its end */
    size_t waiting;      /* bytes the member had not taken when we last looked */
    uint64_t taken_ns;   /* when it last took some, or had all */
    uint64_t written_ns; /* when we last wrote */
};

/* Of a member, since we know it. */
struct peer_counts {
    bool active;
    uint64_t disconnected, sent, received;      /* the last two in bytes, without snapshots */
    uint64_t lost, unread;                      /* messages, and streams that broke off */
    uint64_t snapshots, snapshots_lost;         /* that went there */
    uint64_t snapshots_in, snapshots_in_lost;   /* that arrived whole, and could not be saved */
    struct histogram trips, sending, receiving; /* the last two of snapshots */
    struct peer_traffic traffic;                /* but for lost */
};
extern const struct histogram_bounds peer_trip_bounds, peer_snapshot_bounds;

/* A member of the cluster, or somebody who told us his URLs and is answered by POST only. */
struct member {
    struct peers *peers;
    struct list node;
    uint64_t id;
    char id_text[PEER_ID_CHARS];
    char **urls;
    size_t nurls, url; /* the one in use */
    bool joined;       /* a member, with streams */
    bool gone;         /* freed soon */
    bool lost;         /* a message was lost; told soon */
    uint64_t active_ns;
    struct stream_in in[2]; /* by frames_kind */
    struct stream_out out[2];
    struct list posts; /* waiting and under way, the oldest first */
    size_t nposts;
    struct http_fetch *probe;
    uint64_t probed_ns;
    uint64_t probed_at_ns; /* uv_hrtime: a round trip is shorter than a turn of the loop */
    bool clock_told;
    uint64_t warn_address_at_ns; /* the log says again from then on that another member answers */
    struct peer_counts counts;
};

struct peers {
    struct peers_conf conf;
    char *snap_dir;
    struct http_client *client;
    struct list members; /* joined or not */
    struct list gone;
    struct list questions;
    struct list snapshots;            /* being received */
    struct list sending;              /* snapshots too */
    struct arena arena;               /* of a single message */
    struct histogram saving, syncing; /* of received snapshots */
    uv_timer_t tick, soon;
    size_t nhandles;
    bool stopping;
    void (*stopped)(void *ctx);
    void *stopped_ctx;
    struct rate refusals_log;
    /* What we say of ourselves. */
    char id[PEER_ID_CHARS], cluster[PEER_ID_CHARS], instance[PEER_ID_CHARS];
    char *urls;
};

static inline uint64_t peers_now_ns(const struct peers *p)
{
    return uv_now(p->conf.loop) * NS_PER_MS;
}

#define PEER_HEADERS_MAX 8
/* What every request says of us and of whom it is for, and one field more. Their number. */
size_t peers_headers(const struct member *to, const char *name, const char *value,
                     struct http_header ret[PEER_HEADERS_MAX]);

/* peer_member.c */
struct member *peers_find(const struct peers *p, uint64_t id);
/* Somebody who may speak but is no member yet. */
void peers_remember(struct peers *p, uint64_t id, struct slice urls);
/* The URL in use did not work. */
void peer_other_url(struct member *m, size_t url);
/* Ends all that goes on with the member; it is freed from the loop, as it may be one of its own
 * callbacks that got us here. */
void peer_close(struct member *m);
void peer_free(struct member *m);

/* peers.c */
/* Hands it on, or logs why not. */
void peers_hear(struct peers *p, const struct raft_message *m);
/* Something for the member is lost: told from the loop. */
void peer_lost(struct member *m);
void peers_on_soon(uv_timer_t *timer);
uint32_t peers_connect_ms(const struct peers *p);
/* One of the things that keep it from being freed has ended. */
void peers_check_stopped(struct peers *p);

/* peer_in.c */
void stream_in_tick(struct stream_in *s, uint64_t now_ns);
void stream_in_close(struct stream_in *s);

/* peer_out.c */
void stream_out_attach(struct stream_out *s, struct http_exchange *x);
/* Encodes; false: no room, and the message is lost. */
bool stream_out_add(struct stream_out *s, const struct raft_message *m);
void stream_out_flush(struct stream_out *s);
void stream_out_tick(struct stream_out *s, uint64_t now_ns);
void stream_out_close(struct stream_out *s);

/* peer_post.c */
void peer_post(struct member *m, const struct raft_message *msg);
void peer_posts_cancel(struct member *m);
/* An answer that is no good, in words for the log. */
void peer_refusal_text(int status, struct slice body, char ret[PEER_WHY_MAX]);
void peer_questions_cancel(struct peers *p);

/* peer_probe.c */
void peer_probe_tick(struct member *m, uint64_t now_ns);

/* peer_snap_in.c, peer_snap_out.c */
#define SNAPSHOT_SUM_FIELD    "X-Snapshot-Sum" /* both in hex, as ids are */
#define SNAPSHOT_OFFSET_FIELD "X-Snapshot-Offset"
#define SNAPSHOT_PART_PATH    "/raft/snapshot/part"
/* So long both sides keep their files for a snapshot that gets no further. */
#define SNAPSHOT_RESUME_NS (60 * NS_PER_S)
void peer_snapshot_part_page(struct peers *p, struct http_exchange *x);
void peer_snapshots_in_tick(struct peers *p, uint64_t now_ns);
uint64_t peer_snapshots_sending(const struct peers *p, uint64_t id); /* to that member, now */
void peer_snapshots_out_tick(struct peers *p, uint64_t now_ns);
void peer_snapshot_page(struct peers *p, struct http_exchange *x);
void peer_snapshots_clean(const struct peers *p);
void peer_snapshots_cancel(struct peers *p);

/* peer_pages.c */
/* Method, versions and cluster; answers if something is wrong. */
bool peer_may_speak(struct peers *p, struct http_exchange *x, const char *method);
void peer_refuse(const struct peers *p, struct http_exchange *x, int status, const char *why);
/* Whether the message that x carries is for us, from somebody who may speak; answers if not. */
bool peer_may_post(struct peers *p, struct http_exchange *x, const struct raft_message *m);
void peer_answer_heard(struct peers *p, struct http_exchange *x);

#endif
