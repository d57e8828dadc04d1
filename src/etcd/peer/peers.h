/*
 * peers: what the members of a cluster say to each other, on the wire that etcd 3.4 to 3.6 speak
 * (rafthttp). Knows nothing of consensus, only its messages.
 *
 *      we open two long GETs to each member;      each member opens two to us;
 *      what it has to say comes as their answer   what we have to say goes out there
 *
 * Appends go by the msgapp stream, all else by the message stream, and what has no stream yet, or
 * goes to somebody who only made himself known, by POST /raft. Nothing here waits: who is slow or
 * gone has a queue with an end, and everybody else does not notice.
 *
 * All on the loop's thread. No callback comes from within a function of this file but
 * peers_handle, and each may call any of them but peers_free.
 */
#ifndef ETCD_PEER_PEERS_H
#define ETCD_PEER_PEERS_H

#include <uv.h>

#include "etcd/peer/http_fetch.h"
#include "raft/message.h"
#include "wire/http/http.h"

struct peers;
struct tls_context; /* io/tls.h */

struct peers_conf {
    uv_loop_t *loop;
    uint64_t cluster_id, member_id;
    char *const *peer_urls;  /* ours, so that members who do not know us yet can answer; copied */
    struct tls_context *tls; /* a client's, of http1_only; borrowed; NULL: https:// is refused */
    uint64_t election_ms;    /* 0: 1000; how long a connection may take, and a second more */
    const char *snap_dir;    /* where received snapshots lie until they are taken; copied */
    const char *source;      /* as in http_client_conf */

    bool (*is_removed)(void *ctx, uint64_t id); /* it may never speak again */
    /* For us, from a member who may speak; m is valid during the call. */
    void (*message)(void *ctx, const struct raft_message *m);
    /* A snapshot whose database lies whole and durable in the file path, which is the callee's
     * now; v2: the data within the message, valid during the call as m is. */
    void (*snapshot)(void *ctx, const struct raft_message *m, struct slice v2, const char *path);
    void (*on_unreachable)(void *ctx, uint64_t id); /* something for this member is lost */
    void (*snapshot_sent)(void *ctx, uint64_t id, bool ok);
    /* A member of our cluster that we dialled says so (peer_says_removed); may come several
     * times. */
    void (*we_are_removed)(void *ctx);
    void *ctx;
};

/* 0, or a negated errno: snap_dir cannot be written to. */
int peers_new(const struct peers_conf *conf, struct peers **ret, struct err *e);
/* Closes all connections and ends what the server is still answering to members, so that it can
 * stop at once; done is called once nothing is left. Free it after that server, whose requests may
 * still hold snapshots that were on their way. */
void peers_stop(struct peers *p, void (*done)(void *ctx), void *ctx);
void peers_free(struct peers *p);

/* A member of the cluster, new or with other URLs (copied, end with NULL). */
void peers_set(struct peers *p, uint64_t id, char *const *urls);
/* One that is none any more. What is on its way to it may still arrive. */
void peers_drop(struct peers *p, uint64_t id);

/* Sends in order to each receiver; encodes at once, nothing is kept of m. For all types but
 * snapshots; messages to 0 and to strangers are dropped. */
void peers_send(struct peers *p, const struct raft_message *m, size_t n);
/* What has gone to and come from a member, and how long probes took there and back. */
struct peer_traffic {
    uint64_t appends_sent, appends_received, lost; /* messages */
    uint64_t trips;
    double trips_s, trips_s2; /* their sum, and that of their squares */
    double last_trip_s, min_trip_s, max_trip_s;
};
struct peer_traffic peers_traffic(const struct peers *p, uint64_t id); /* zeros for a stranger */

/* Upstream's bound. Its members send all keys of the v2 API within the message. */
#define PEERS_SNAPSHOT_MESSAGE_MAX (512u * 1024 * 1024)
/* A snapshot's message with v2 inside, and behind it the file, of so many bytes. The descriptor is
 * peers' from now on, and the file is emptied at the end. sum: of peers_snapshot_sum for a member
 * of ours, which checks it, and with which a broken connection goes on where it ended; 0 for one of
 * upstream's. snapshot_sent tells the end, once. */
void peers_send_snapshot(struct peers *p, const struct raft_message *m, struct slice v2, int fd,
                         uint64_t bytes, uint64_t sum);
/* Reads a whole file for its sum, which is never 0; for any thread but the loop's. 0 or a negated
 * errno. */
int peers_snapshot_sum(int fd, uint64_t *ret);
/* Since when (uv_hrtime) we hear from the member without a break; 0: not now. */
uint64_t peers_active_since_ns(const struct peers *p, uint64_t id);

/* What is counted of each member, as Prometheus reads it. */
void peers_metrics(const struct peers *p, struct buf *out);

/* A small request to the member's peer port, at its URLs in turn: see http_fetch.h for done. NULL:
 * no such member, and done is not called. */
struct peers_question;
struct peers_question *peers_ask(struct peers *p, uint64_t id, const char *method, const char *path,
                                 struct slice body, uint32_t timeout_ms,
                                 void (*done)(void *ctx, int status, struct slice body), void *ctx);
/* The same with a client's token (NULL: none), which upstream wants for a promotion. */
struct peers_question *peers_ask_as(struct peers *p, const char *token, uint64_t id,
                                    const char *method, const char *path, struct slice body,
                                    uint32_t timeout_ms,
                                    void (*done)(void *ctx, int status, struct slice body),
                                    void *ctx);
void peers_ask_cancel(struct peers_question *q);

/* The peer port's handler: answers /raft and all below it, and refuses any request that is meant
 * for another member. false: another page, not answered. */
bool peers_handle(struct peers *p, struct http_exchange *x);
/* Before x is refused: a line for whoever has to find out, and not thousands. */
void peers_log_refusal(const struct http_exchange *x, const char *why, uint64_t now_ns);
/* The same port's http_sinks: the bodies of snapshots go to files. */
struct http_sink *peers_sink(struct peers *p, const struct http_request *head,
                             struct http_refusal *ret_no);

#endif
