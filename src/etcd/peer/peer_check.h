/*
 * peer_check: whether a request comes from a member that may speak with us, as upstream checks it
 * (rafthttp, http.go). Pure.
 */
#ifndef ETCD_PEER_PEER_CHECK_H
#define ETCD_PEER_PEER_CHECK_H

#include "wire/http/http.h"

#define PEER_MIN_CLUSTER "3.0.0" /* the oldest cluster we can be a member of, as upstream's */

#define PEER_ID_CHARS 17 /* of an id in hex, without leading zeros, and a NUL */
void peer_id_text(uint64_t id, char ret[PEER_ID_CHARS]);
/* Hex digits, upper case and leading zeros too; 0 or -EINVAL. */
int peer_id_parse(struct slice s, uint64_t *ret);

/* 0, or ERR_MALFORMED with the answer in *no: versions that do not fit together, another cluster.
 */
int peer_check_cluster(const struct http_header *h, size_t n, uint64_t cluster_id,
                       struct http_refusal *no);
/* Whether a server of that version has streams: an answer without X-Server-Version is one of 2.0.
 */
bool peer_has_streams(const struct http_header *h, size_t n);

/* The bodies of two refusals, as upstream's members send them. */
#define PEER_REMOVED_TEXT  "removed member"
#define PEER_MISMATCH_TEXT "to field mismatch"

/* Who has sent a request or a response, by its header fields; 0 where they do not say. Responses of
 * upstream's members and of release 0.2 name only their cluster. */
struct peer_sender {
    uint64_t cluster_id, member_id;
    uint64_t instance; /* a random number that differs for each process */
};
struct peer_sender peer_sender_of(const struct http_header *h, size_t n);

/* Whether the response to our request for a stream from member_id of cluster_id says that we were
 * removed. A status alone does not: proxies and other servers send 410 too. */
bool peer_says_removed(const struct peer_sender *from, int status, struct slice body,
                       uint64_t cluster_id, uint64_t member_id);
/* Whether that response shows that another member than member_id answers at the address. */
bool peer_is_another(const struct peer_sender *from, int status, struct slice body,
                     uint64_t member_id);

#endif
