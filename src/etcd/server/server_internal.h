/* The member's inside, shared by server*.c only. */
#ifndef ETCD_SERVER_INTERNAL_H
#define ETCD_SERVER_INTERNAL_H

#include "crypto/digest.h"
#include "etcd/apply/alarm.h"
#include "etcd/apply/apply.h"
#include "etcd/apply/quotas.h"
#include "etcd/auth/jwt.h"
#include "etcd/cluster/level.h"
#include "etcd/lease/expiry_clock.h"
#include "etcd/peer/peers.h"
#include "etcd/server/autocompact.h"
#include "etcd/server/conf.h"
#include "etcd/server/fair.h"
#include "etcd/server/hash_vote.h"
#include "etcd/server/log_writer.h"
#include "etcd/server/machine.h"
#include "base/metrics.h"
#include "etcd/server/position.h"
#include "etcd/server/proposals.h"
#include "etcd/server/server.h"
#include "etcd/server/server_copy.h"
#include "etcd/server/server_metrics.h"
#include "etcd/server/server_usage.h"
#include "etcd/server/server_v2.h"
#include "etcd/store/verify.h"
#include "io/server.h"

#define CHECKPOINT_CHANGES                                                                         \
    2000 /* table changes after which the store is committed: bounds the memory of dirty pages     \
            (about two pages each) and the length of one commit */
#define CHECKPOINT_BYTES     (8ULL << 20) /* or after that many bytes of keys and values */
#define CHECKPOINT_BYTES_MAX (16ULL << 20)
#define CHECKPOINT_CHANGES_MAX                                                                     \
    12000 /* past it committed entries wait for the checkpoint under way: a slow disk */
#define CHECKPOINT_IDLE_NS (500 * NS_PER_MS) /* and at the latest this long after a change */
#define LOG_BYTES_KEPT     (32ULL << 20) /* log written since the last cut: a start reads this much */
#define SPACE_HEADROOM                                                                             \
    (16ULL * 1024 * 1024)          /* kept reserved on disk for the store beyond what is accepted */
#define UNAPPLIED_MAX         5000 /* upstream: beyond it "too many requests" */
#define UNAPPLIED_RESERVE     2000 /* more for the member's own: two seconds of expiring leases */
#define UNCOMMITTED_BYTES_MAX (64u * 1024 * 1024)
#define MESSAGE_BYTES_MAX     (1024u * 1024) /* of entries in one message: upstream's */
#define PROPOSE_OVERHEAD      64             /* bytes a log record adds to a request, at most */
#define APPLY_ARENA_BYTES                                                                          \
    (8ULL << 30) /* in effect none: a delete of everything must apply whole                        \
                  */
#define ANSWER_ARENA_BYTES                                                                         \
    (2ULL * LIMIT_RESPONSE_BYTES) /* of it for pairs in an answer, as decoded */
#define LONG_JOBS_MAX          2  /* hashes, copies and checks at a time: see SERVER_POOL_THREADS */
#define LONG_READ_TURNS        2  /* So many long reads use a processor at a time. */
#define TICK_MS                100
#define LEASE_SCAN_NS          (500 * NS_PER_MS) /* upstream's */
#define LEASE_REVOKES_PER_SCAN 500               /* 1000 a second, upstream's */
#define LEASE_CHECKPOINT_NS    (1 * NS_PER_S)
#define LEASE_CHECKPOINT_BATCH 1000 /* leases in one log entry */

/* A frame and what the log writer is to do with it. */
struct batch {
    struct list link;
    struct log_job job;
    struct buf frame;
    uint64_t last_index, last_term;
    size_t written_bytes; /* of its entries, as counted when they were proposed */
    /* It holds something that raft has asked to persist. If a batch that only cuts the log were
     * reported, raft would take that for the vote in the next batch. */
    bool awaited;
};

struct log_place {
    uint64_t index, term;
};

/* server_compare.c: all members are asked for their hash at a revision. */
struct hash_round {
    bool running;
    bool compaction; /* of one; else of the newest revision */
    struct mvcc_hash hash;
    struct read_wait read;
    size_t n, answered;
    struct hash_answer answers[RAFT_MEMBERS_MAX];
};

/* server_history.c: what is known of another member's history. */
enum history_state {
    HISTORY_UNCHECKED, /* since our start; no raft messages pass yet */
    HISTORY_OPEN,      /* nothing speaks against it so far */
    HISTORY_SAME,
    HISTORY_DIFFERENT, /* no raft messages pass */
};
struct history_check {
    struct server *server;
    uint64_t id;
    enum history_state state;
    uint64_t contact_ns;    /* when it connected, or first sent a message; 0: neither yet */
    uint64_t connected_ns;  /* 0: it is not. The next six are of this connection */
    struct position target; /* ours at that time: what is to be confirmed */
    unsigned differences;   /* rounds in a row that found one */
    bool lacks_entries;     /* that we had applied at our start, although it follows a leader */
    bool deferred;          /* the hashes are yet to be compared, should we lose the leader */
    uint64_t next_round_ns, pause_ns;
    /* Of the round under way, or the last one. */
    struct peers_question *question;
    struct hash_ask *hashing;
    bool has_position; /* else theirs has only the two revisions */
    struct position theirs;
    struct hash_answer answer;
    struct mvcc_hash ours; /* rev 0: it could not be made */
    struct v2_hash ours_v2;
};
struct history_checks {
    uint64_t start; /* the applied index at our start */
    bool restored;  /* the log then had no entry behind a snapshot */
    uint64_t leader_seen_ns;
    struct history_check checks[RAFT_MEMBERS_MAX];
};

/* server_long.c */
struct long_reads {
    struct list queues; /* of the users who have any, in the order of their turns */
    struct list quiet_waits;
    struct list running; /* These have a place. The oldest is first. */
    struct long_places places;
    struct timeshare share;
    struct long_read *renewing;     /* Unless it is NULL, this one has been offered a newer view. */
    bool look_again;                /* at the next turn: one may be able to begin */
    struct buf spare[PLACES_LARGE]; /* of answers that are sent */
    size_t nspare;
    uint64_t spare_at_ns; /* when the last one came */
    struct arena scratch;
};

/* server_defrag.c */
struct defrag {
    enum { DEFRAG_IDLE, DEFRAG_AWAITS_COMMIT, DEFRAG_COPIES, DEFRAG_AWAITS_QUIET } state;
    struct list served, waiting; /* The requests of this defragmentation, and of the next. */
    struct commit_wait committed;
    struct quiet_wait quiet;
    MDB_txn *view; /* Only while DEFRAG_COPIES. */
    unsigned rounds;
    size_t round_backlog;    /* The backlog with which the last round began. */
    unsigned rounds_in_vain; /* They began with a backlog that had hardly shrunk. */
    int failure;             /* Of the copy beside the writes, or 0. */
    uint64_t began_ns, size_before;
    struct err err;
};

/* server_auth.c */
struct callers {
    struct tokens simple, certs; /* by the monotonic clock */
    struct tokens verified;      /* signed ones, by the wall's */
    struct expiry_clock expiry;  /* of simple tokens */
    struct jwt_conf jwt;
    struct jwt_keys *keys;              /* NULL: tokens are simple */
    uint8_t key_sums[2 * SHA256_BYTES]; /* of the two files, when last read */
    uint64_t keys_read_ns;
};

/* server_ready.c */
struct readiness {
    enum { READINESS_WAITING, READINESS_READING, READINESS_READY } state;
    struct read_wait read;         /* while READINESS_READING */
    uint64_t logged_ns;            /* when the wait began, or was last logged */
    struct version agreed, usable; /* cluster versions, as last logged */
    bool publishing;               /* An entry with our name and client URLs is on its way. */
    void (*on_ready)(void *ctx);
    void *ctx;
};

/* server_v2.c */
struct v2_member {
    struct v2_stats stats;
    struct v2_listener *listener;
    const struct v2_outcome *outcome; /* while its asker is told */
    bool expiring;                    /* an entry for that is on its way */
    bool asked;                       /* the other members, what they are */
    bool lacking;                     /* one of them would stop at a write of the v2 API */
    int64_t behind;                   /* See server_v2_note_index. */
};

/* server_write.c: what is on its way into the log. */
struct log_batches {
    struct list gathered; /* These are to be written, the oldest first. */
    struct list spare_batches;
    struct list revocations; /* Of leases, until they are applied: server_renewal.c. */
    uint64_t first_noted; /* That list knows nothing of entries before this one, or of any if 0. */
    struct list renewals; /* These wait for the commit of their entries. */
    struct batch *writing;
    struct raft_hard_state hard_state; /* The newest that raft has given out. */
    bool hard_state_dirty;             /* It is not in a frame yet. */
    uint64_t unwritten_bytes; /* Proposed, and not in the log yet. They count against wal_room. */
    uint64_t last_sync_ns;    /* How long the last batch took to write. */
    uint64_t last, commit;    /* The log's indexes once all that was gathered is written. */
    uint64_t marked_index;    /* That of the last snapshot record in the log. */
};

/* server_store.c: the log's next segment. */
struct spare_segment {
    bool running; /* Another thread is making it. */
    bool awaited; /* The next batch needs it. */
    bool failed;  /* The last attempt found no space. */
};

/* server_store.c: where the log is truncated. */
struct log_cut {
    struct log_place allowed; /* The next snapshot record may name this entry. */
    struct log_place next;
    uint64_t log_bytes; /* stats.wal_bytes when next was chosen. */
    uint64_t for_room;  /* On a full disk, a cut at this index or later frees a segment. Else 0. */
};

/* server_store.c: the last checkpoint that has begun. */
struct checkpoint {
    uint64_t began_ns;
    struct log_place holds; /* The last applied entry in it. */
    uint64_t durable_index; /* The same for the last checkpoint that has finished. */
    uv_sem_t synced;        /* Posted after its sync, and taken by whoever ends it. */
    int result;
    struct err err;
    struct list waits; /* struct commit_wait */
};

/* server_store.c: work in other threads. */
struct jobs {
    size_t open;         /* Running, or waiting for a thread. */
    size_t long_running; /* At most LONG_JOBS_MAX. */
    struct list waiting; /* The long ones beyond that. */
};

/* server_snap_in.c and server_install.c: a store that the leader has sent. */
struct incoming_snapshot {
    bool receiving; /* Another thread is converting it to our format. */
    enum {
        INSTALL_NONE,
        INSTALL_WAITS,     /* It replaces the old store once nobody reads that. */
        INSTALL_JUST_DONE, /* No leader has asked for our revision since. */
    } install;
    struct raft_snapshot snapshot; /* The one to install. */
    struct image_receiver *image;  /* It is NULL unless chunks are arriving. */
    bool is_image;                 /* The last one came in that way. */
    bool wants_whole;    /* The last one was of no use, and our store may be the reason. */
    uint64_t damaged_id; /* It is the id of the last one if that was a damaged image, or else 0. */
};

/* server_compact.c */
struct compaction {
    enum compaction_state {
        COMPACTION_IDLE,
        COMPACTION_PACED,
        COMPACTION_KEEPING_UP,
        COMPACTION_HURRIED
    } state; /* Unless it is idle, WAKE_COMPACT is on. */
    struct list waits;
    uint64_t puts; /* The store's count of them at the last step. */
    bool hashing;  /* Another thread computes the hash of a compaction. */
};

/* server_deferred.c */
struct store_steps {
    enum {
        STEPS_OFF,
        STEPS_ON
    } state;     /* It is that of WAKE_DEFERRED, which an expansion has on. */
    int64_t rev; /* This is the newest revision that was seen, and when. */
    uint64_t rev_seen_ns;
    uint64_t began_ns; /* The last step began then. */
    /* An expansion last made progress then, and so did that of the pinned revision. */
    uint64_t expanded_ns, pin_expanded_ns;
};

/* server_quota.c */
struct quota {
    bool alarm_proposed, warned;
    bool disk_full; /* As last logged. */
    /* So much of the file is, or has been, overhead of our format or held by a view. It turns into
     * free pages, which must not begin to count. UINT64_MAX: the file has just been opened. */
    uint64_t exempt_bytes;
    uint64_t file_bytes; /* The file was so long when exempt_bytes was last brought up to date. */
};

/* server_versions.c */
struct versions {
    struct version_round *round; /* The one under way, or NULL. */
    uint64_t ask_at_ns, asked_ns;
    struct version oldest_other; /* Among upstream's members; 0.0 if none is known. */
    bool all_ours;               /* Each member said so when last asked, and none has come since. */
};

/* server_level.c */
struct feature_level {
    struct level_reports reports;
    bool differed;           /* The last round of reports did not match the record in the log. */
    uint64_t quiet_until_ns; /* No further error is logged before then. */
};

/* server_compare.c */
struct comparison {
    struct hash_round round;
    int64_t compacted_rev; /* All members have compared the hashes of compactions up to here. */
    uint64_t at_ns, compacted_at_ns;
    int64_t noted_revs[2]; /* Ours at the last two times of noting, the older first. */
    uint64_t note_at_ns;
};

/* server_members.c: the leader waits for another member to take over. */
struct handover {
    void (*done)(void *ctx); /* NULL if nobody waits. */
    void *ctx;
    uint64_t began_ns; /* of the last attempt */
};

/* server_tick.c: who leads, as last noted. */
struct leadership {
    enum raft_state state;
    uint64_t id;           /* It is 0 while nobody leads. */
    uint64_t since_ns;     /* The last leader came then. */
    uint64_t applied_term; /* This is the term of the last applied entry. */
    enum {
        OFFICE_NONE,   /* We do not lead, or have not applied all that earlier leaders have done. */
        OFFICE_SHARED, /* We lead other voters. */
        OFFICE_ALONE,
    } office;
    struct handover handover;
    uint64_t fetch_quiet_until_ns; /* No further failure to read the log is logged before. */
};

/* server_members.c */
struct departure {
    bool done; /* The cluster has removed this member. */
    void (*on_left)(void *ctx);
    void *ctx;
};

/* server_propose.c: these are on their way to the leader. */
struct held_proposals {
    struct list proposals;
    size_t bytes;
};

/* server_read.c */
struct linear_reads {
    struct list waiting;    /* These struct read_wait have come since the last turn. */
    struct list confirming; /* The same, of server_confirm_leader. */
    struct list rounds;     /* These have asked the leader. */
};

/* server_write.c: writes that follow each other closely. */
struct burst {
    bool on;        /* WAKE_BURST is on. */
    unsigned sends; /* New entries have gone to the others so often since its last call. */
};

/* server_aside.c */
struct large_writes {
    struct list later; /* These entries are committed, and wait for the first of them. */
    /* Unless this is NULL, another thread applies that first one. The store is then frozen, and
     * there is no expansion. */
    struct aside *aside;
    struct page_misses missed; /* The entry that was last refused needs these pages. */
    bool wrote_much;           /* The store still has the memory of such a write. */
    struct aside *responding;  /* This one has been applied, and its client is being told. */
};

/* server_fetch.c. Each kind has one fetch at a time. */
enum fetch_kind {
    FETCH_WRITE,  /* Committed entries and commits wait for it. */
    FETCH_STEP,   /* A compaction or server_deferred.c waits for it. */
    FETCH_UPKEEP, /* See mvcc_upkeep_misses. */
    FETCH_EVENTS, /* Watchers that are behind wait for it. */
    FETCH_KINDS
};

struct fetches {
    struct own_fetch {
        struct page_wait wait;
        struct server *server;
    } own[FETCH_KINDS];
    size_t clients;    /* So many fetches for clients are running. */
    size_t bulk;       /* So many of those are large. */
    struct list queue; /* The others wait here. */
    uint64_t cold_until_ns, blocking_until_ns;
};

/* server_snap_out.c */
struct outgoing_snapshots {
    struct list transfers;
    size_t copies[COPY_RECEIVERS]; /* server_copy.c counts them. */
};

/* server_tick.c */
struct timers {
    bool raft_on, feed_on; /* These are WAKE_RAFT and WAKE_FEED. */
    uint64_t raft_tick_ns; /* The last one came then, or none has since WAKE_RAFT is on. */
    uint64_t lease_scan_at_ns, lease_checkpoint_at_ns;
    struct expiry_clock expiry; /* It counts for leases and for the keys of the v2 API. */
};

/* server_check.c */
struct store_check {
    enum { STORE_TRUSTED, STORE_SUSPECT, STORE_DAMAGED } state;
    bool running;
    struct verify_pass pass;
    uint64_t step_at_ns, whole_at_ns; /* The next step and whole check begin no earlier. */
    uint64_t began_s;                 /* The last pass began at this Unix time, or it is 0. */
    bool alarm_is_due;
    uint64_t alarm_at_ns;
};

struct server {
    const struct etcd_conf *conf;
    struct machine *machine;
    struct clock clock; /* the machine's, like the next */
    const struct network *network;
    struct io_server *io; /* may be NULL */
    bool started;
    struct rng rng;
    uint64_t cluster_id, member_id;

    struct raft *raft;
    struct leadership lead;
    struct cluster cluster;
    struct cluster met; /* of a running cluster that we join, as one of its members told */
    struct peers *peers;
    struct tls_context *peer_tls; /* as client; borrowed */
    struct departure departure;

    struct proposals proposals;
    struct held_proposals held;
    struct buf propose_buf;
    struct linear_reads reads;

    struct wal *wal;
    struct log_writer *writer;
    struct log_batches log;
    struct spare_segment spare;
    struct log_cut cut;
    struct burst burst;

    struct db *db;
    struct mvcc *mvcc;
    struct lease_set *leases;
    struct alarm_set alarms;
    struct auth *auth;
    struct callers callers;
    struct passwords *passwords;   /* NULL until one is needed */
    struct access_log *access_log; /* NULL: none */
    uint64_t slow_call_told_ns;
    struct watch_hub *watches;
    struct v2_member v2;
    struct arena apply_arena;
    struct large_writes large;
    struct fetches fetches;
    char *snap_dir; /* member/snap */
    struct incoming_snapshot incoming;
    struct outgoing_snapshots outgoing;

    struct checkpoint checkpoint;

    struct timers timers;
    struct autocompact autocompact;
    struct compaction compaction;
    struct store_steps steps;
    struct quota quota;
    struct quotas quotas;
    struct server_usage *usage;
    struct fair *fair;
    struct store_check check;
    struct memory_budget *memory; /* It is NULL where clients have no limit. */
    size_t views;
    struct long_reads long_reads;
    struct defrag defrag;
    struct list snapshots, tickers;
    struct history_checks history;
    struct comparison comparison;
    bool stopping;
    struct versions versions;
    struct feature_level level;
    struct readiness readiness;
    struct jobs jobs;

    uint64_t started_wall_ns;
    struct server_stats stats;
    struct server_metrics metrics;
};

static inline bool server_times_leases(const struct server *s)
{
    return s->lead.office != OFFICE_NONE;
}

static inline bool server_leads_alone(const struct server *s)
{
    return s->lead.office == OFFICE_ALONE;
}

static inline bool server_is_installing(const struct server *s)
{
    return s->incoming.install == INSTALL_WAITS;
}

/* server_open.c */
/* Checks the settings and opens the files that they name, outside the data directory. */
int server_open_conf(struct server *s, struct err *e);
int server_open_member(struct server *s, struct err *e);
/* Once the log is applied: 0, or ERR_CONFIG when the settings contradict the data. */
int server_check_data(const struct server *s, struct err *e);
/* The store in snap_dir with what is kept of it in memory; also in the place of another one. */
int server_open_store(struct server *s, struct err *e);
/* Before the log is opened for good: it will say that all others were removed. ERR_CONFIG if the
 * last start had the flag too, and the cluster has other members. */
int server_stand_alone(struct server *s, const char *wal_dir, struct err *e);
/* Records whether this start has --force-new-cluster, also if it is the member's first. */
void server_record_forced(const struct server *s);
void server_close_store(struct server *s);
/* server_stored_members.c: fills s->cluster, which stays empty if the store is new. */
int server_load_members(struct server *s, struct err *e);
/* server_join.c: sets member_id and cluster_id. ret: the first members of a new cluster, or empty:
 * we join a running one, whose members are in s->met. */
int server_find_cluster(struct server *s, struct cluster *ret, struct err *e);
/* server_srv.c: asks DNS for --discovery-srv. Waits for the answers, so only at the first start.
 * The members as --initial-cluster lists them, and our peer URL as it stands there; both are the
 * caller's. 0, ERR_CONFIG or ERR_UNAVAILABLE. */
int server_ask_dns(const struct etcd_conf *c, char **ret_list, char **ret_own, struct err *e);
/* Whether both lists lead to the same ports of the same machines, by whatever names. May wait for
 * DNS; a name without an address is like itself only. */
bool server_urls_alike(char *const *a, char *const *b);
/* network.members of the real machine. */
int server_ask_members(struct machine *m, struct tls_context *tls, const char *source,
                       const char *url, uint32_t connect_ms, struct cluster *ret,
                       uint64_t *ret_cluster_id, struct err *e);

/* server_propose.c */
void server_propose_init(struct server *s);
void server_propose_free(struct server *s);
int server_propose_version(struct server *s, const char *version, proposal_done *done, void *ctx);
/* Name and client URLs of a member. */
int server_propose_attributes(struct server *s, const struct member *m, proposal_done *done,
                              void *ctx);
/* As server_propose_as, in the form of the v2 API; the id is given here. */
int server_propose_old_form(struct server *s, const struct v2_request *r, proposal_done *done,
                            void *ctx, struct proposal **ret);
/* Tells who asked, and records how long the request took. */
void server_end_proposal(struct server *s, struct proposal *p, int code,
                         const ProtobufCMessage *response);
void server_pass_held(struct server *s);
/* Appends the entries that a follower has forwarded, with the results of raft_step. A follower may
 * have applied a change of members before we have, so the next change waits until we have too. */
int server_hear_proposals(struct server *s, const struct raft_message *m);
void server_fail_pending(struct server *s); /* their askers hear ERR_STOPPED */
void server_expire_proposals(struct server *s, uint64_t now_ns);
/* Why what began then has had no answer for so long. */
int server_timeout_code(const struct server *s, uint64_t began_ns);
/* server_versions.c */
void server_forget_versions(struct server *s); /* the members have changed */
/* Whether members compare the sums of mvcc_sum.h, so that compactions need no hash. */
bool server_compares_sums(const struct server *s);
/* Whether a member of etcd 3.4 is in the cluster, or one that has not said what it is may be. */
bool server_may_have_3_4(const struct server *s);
/* False until the members of a new cluster have been asked once what they are. */
bool server_versions_asked(const struct server *s);
void server_ask_versions(struct server *s, uint64_t now_ns);
/* server_level.c */
unsigned server_level(const struct server *s); /* that all members have */
/* Whether that member is known to have the feature level that the store uses. */
bool server_may_send_snapshot(const struct server *s, uint64_t to);
/* Returns 0, or ERR_CONFIG if the recorded level is above that of this release. */
int server_check_level(const struct server *s, struct err *e);
void server_level_reported(struct server *s); /* A round of reports has ended. */
void server_level_applied(struct server *s);  /* A record was applied. This may end the process. */
/* server_read.c */
void server_read_init(struct server *s);
void server_fail_reads(struct server *s);
void server_ask_reads(struct server *s);
void server_ask_reads_again(struct server *s, uint64_t now_ns, bool all);
void server_answer_reads(struct server *s, const uint64_t *ids, size_t n);
void server_expire_reads(struct server *s, uint64_t now_ns);
/* As server_read, but with the weaker promise of raft_confirm_leader. */
int server_confirm_leader(struct server *s, struct read_wait *w);

/* server_renewal.c */
void server_note_revocation(struct server *s, const struct raft_entry *e); /* for each new entry */
void server_forget_revocations(struct server *s, uint64_t applied);
/* As lease_renew, or ERR_LEADER_CHANGED if this member does not time the leases. */
int server_extend_lease(struct server *s, int64_t id, int64_t *ret_ttl_s);
/* The same, but a new leader with entries left to apply may return 1 too. */
int server_renew_lease_now(struct server *s, int64_t id, int64_t *ret_ttl_s);
/* Responds to the renewals whose entries are committed, although not yet applied. */
void server_renewals_committed(struct server *s);
void server_note_renewal(struct server *s, const struct raft_entry *e); /* for each new entry */
void server_forget_renewals(struct server *s);
/* A renewal that has waited for the log gives the full TTL from its response on. */
void server_renewals_applied(struct server *s, const Steadpb__LeaseCheckpoints *c);

/* server_write.c */
void server_write_init(struct server *s);
void server_write_free(struct server *s);
void server_burst_step(struct server *s);
void server_log_done(void *server, struct log_job *job);
int server_catch_up(struct server *s,
                    struct err *e); /* at start: until what is known as committed is applied */
/* server_apply.c */
void server_apply(struct server *s, const struct raft_entry *entries, size_t n);
/* Applies entries up to the first that takes long (server_aside.c) or has to wait for the disk, or
 * all: how many. They are yet to be reported with server_note_applied. */
size_t server_apply_some(struct server *s, const struct raft_entry *entries, size_t n,
                         bool also_large);
void server_note_applied(struct server *s, const struct raft_entry *e);
_Noreturn void server_die_of_store(struct server *s, int code);
struct apply_ctx server_apply_ctx(struct server *s, struct arena *arena);
/* What is left to do on the loop once a request was applied in another thread. */
void server_applied_aside(struct server *s, const struct raft_entry *e, struct apply_ctx *x,
                          const Steadpb__RaftRequest *req, int code, ProtobufCMessage *resp);

/* server_auth.c */
void server_auth_init(struct server *s);
int server_auth_open(struct server *s, struct err *e);
void server_auth_free(struct server *s);
/* Ends the watches and election observers of users who no longer exist. */
void server_end_calls_of_deleted_users(struct server *s);
void server_auth_tick(struct server *s, uint64_t now_ns);

/* server_defrag.c */
void server_defrag_init(struct server *s);

/* server_deferred.c */
/* Returns whether a request that would take long is to be applied as a range tombstone. */
bool server_may_tombstone(struct server *s, const Steadpb__RaftRequest *req);
/* Tells the watchers of a range tombstone that has just been applied, and starts its expansion. */
void server_tombstoned(struct server *s);
/* Keeps a large write that another thread has applied from compaction, while watchers catch up. */
void server_pin_written(struct server *s, int64_t rev);
/* Does the same for events that the budget of responses has held back. */
void server_pin_held(struct server *s);
void server_deferred_step(struct server *s);
void server_deferred_tick(struct server *s);
/* Returns whether entries have to wait until the loop has turned and the expansion has had a step.
 */
bool server_step_is_due(const struct server *s);
/* Returns whether committed entries wait behind an expansion that makes progress or has just ended.
 */
bool server_writes_await_expansion(const struct server *s);
/* At a stop: leaves no range tombstone and, unless the disk is full, no memtable, and syncs. */
void server_finish_store(struct server *s);

/* server_fetch.c */
void server_fetch_init(struct server *s);
/* Also at the start, at the stop, and after the store has been replaced. */
void server_fetch_tick(struct server *s);
/* Fetches the pages and clears the list, unless a fetch of that kind is running. A turn follows. */
void server_fetch(struct server *s, enum fetch_kind kind, struct page_misses *misses);
static inline bool server_is_fetching(const struct server *s, enum fetch_kind kind)
{
    return s->fetches.own[kind].wait.fetch != NULL;
}
/* As watch_hub_conf.fetch. */
bool server_fetch_events(void *server);
/* As mvcc_may_write, and fetches what is missing. */
bool server_may_write(struct server *s);

/* server_long.c */
void server_long_init(struct server *s);
void server_long_free(struct server *s);
void server_long_step(struct server *s); /* begins what can begin */
void server_long_tick(struct server *s, uint64_t now_ns);

/* server_v2.c */
void server_v2_apply(struct server *s, struct apply_ctx *x, const struct raft_entry *e,
                     const struct v2_request *r);
uint64_t server_v2_index(struct server *s);
void server_v2_replaced(struct server *s, uint64_t index); /* as v2_listener.replaced */
void server_v2_tick(struct server *s);

/* server_aside.c */
void server_apply_later(struct server *s, const struct raft_entry *e); /* copied */
void server_forget_later(struct server *s);
/* Goes on with what waits. */
void server_aside_step(struct server *s);
/* Gives back the memory that a large delete took, once nothing is written. */
void server_shrink_maybe(struct server *s);
/* s->mvcc, or what that was before it was frozen: for what only the loop changes. */
struct mvcc *server_written_mvcc(struct server *s);

/* server_quota.c */
/* Returns the bytes of the store that count against the quota. */
uint64_t server_quota_used(struct server *s);
/* As admit_ctx.has_room. It holds that room, and logs when the disk becomes full and free again. */
bool server_has_room(void *server, uint64_t entry_bytes, uint64_t store_bytes, bool use_reserve);
void server_raise_no_space(struct server *s); /* unless that alarm stands */
/* Warns of a store that is near its quota; disarms the alarm if that is wanted and right. */
void server_quota_tick(struct server *s);

/* server_peers.c */
int server_peers_open(struct server *s, struct tls_context *tls, struct err *e);
void server_send(struct server *s, const struct raft_ready *rd);
void server_hear(struct server *s, const struct raft_message *m);
/* server_history.c */
void server_history_start(struct server *s);
void server_history_tick(struct server *s, uint64_t now_ns);
/* Whether raft messages may go to and come from that member. */
bool server_history_admits(struct server *s, uint64_t id);
void server_history_heard(struct server *s, uint64_t id); /* a message of it was not admitted */
/* Whether this member has had no leader yet, differs from another and is confirmed by none. */
bool server_history_disputed(const struct server *s);
/* server_snap_out.c */
void server_send_snapshot(struct server *s, const struct raft_message *m); /* m: the core's wish */
void server_snapshot_sent(void *server, uint64_t id, bool ok);
/* Whether a cut of the log at index would take what a member needs behind its snapshot. */
bool server_log_is_needed(struct server *s, uint64_t index);
void server_transfers_free(struct server *s);
/* server_snap_in.c: as peers_conf.snapshot. */
void server_receive_snapshot(void *server, const struct raft_message *m, struct slice v2,
                             const char *path);
/* server_install.c */
void server_install(struct server *s, const struct raft_snapshot *snapshot);
void server_install_step(struct server *s);
/* server_members.c */
void server_hand_over_step(struct server *s);
void server_know_members(struct server *s);
void server_member_changed(struct server *s, const struct member_change *x);
void server_left(struct server *s); /* we were removed */
/* Tells the cluster our name and client URLs; whether it knows them. */
bool server_publish(struct server *s);
bool server_is_published(const struct server *s); /* the same answer, without telling */
/* Whether a Raft message may be processed; logs a refusal. */
bool server_may_hear(const struct server *s, const struct raft_message *m);
/* server_ready.c: at the start and at each tick. */
void server_ready_maybe(struct server *s);

/* server_store.c */
/* A slow disk: too much has changed while a checkpoint is being synced. */
bool server_store_lags(const struct server *s);
void server_checkpoint_maybe(struct server *s, uint64_t now_ns);
void server_wake_committed(struct server *s);
/* Whether a view would show all that is applied; commits for that if it can. */
bool server_shows_all(struct server *s);
/* server_compare.c */
void server_compare_maybe(struct server *s, uint64_t now_ns);
/* The same between the entries of a large batch, which must not gather dirty pages without bound.
 * False: the disk lags, and the next entry has to wait for its checkpoint. Only a member that
 * starts waits here: who serves has others to talk to meanwhile. */
bool server_checkpoint_within(struct server *s);
void server_spare_maybe(struct server *s);
/* Begins a checkpoint if anything has changed since the last one. False: that one is still being
 * synced. */
bool server_commit(struct server *s, uint64_t now_ns);
/* The same for a commit that another thread has made. */
void server_commit_done(struct server *s, uint64_t now_ns);
/* Half way to lagging: for who can wait. */
bool server_store_fills(const struct server *s);
/* server_check.c */
void server_check_start(struct server *s);
void server_check_tick(struct server *s, uint64_t now_ns);
void server_check_replaced(struct server *s); /* A snapshot has taken the store's place. */
/* The data of this member are wrong; 0: nobody knows whose are. */
void server_raise_corrupt(struct server *s, uint64_t member_id);
/* server_compact.c */
void server_compacted(struct server *s); /* a compaction was applied */
void server_compact_step(struct server *s);
void server_compact_maybe(struct server *s); /* goes on with one, at the latest now */
/* server_tick.c */
void server_tick_start(struct server *s);
void server_tick_stop(struct server *s);
void server_woken(void *server, enum wake what);
void server_note_leader(struct server *s);
void server_time_leases(struct server *s); /* brings lead.office up to date */
/* Once all that has arrived in this turn of the loop is read. */
void server_turn_soon(struct server *s);
/* As server_offload, with a lower priority, for a reading of the store that no client has asked
 * for. */
void server_offload_background(struct server *s, int (*fn)(void *arg),
                               void (*after)(void *arg, int result), void *arg);
/* Watchers have something to get: sends it from the next turn on, behind the answers of this one,
 * as long as it takes. */
void server_feed_maybe(struct server *s);
/* It follows the advice to replace a member by hand, which a fleet's guard would not let start. */
#define REPLACE_IN_FLEET ". On a server of a stead fleet, type 'stead leave' and join again instead"
/* Says what happened and ends the process: after damage or a failed disk the only right state is
 * the one a new start finds. */
_Noreturn void server_die(const char *what, const char *detail);

#endif
