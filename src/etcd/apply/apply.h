/*
 * apply: what a committed request does to the store. Deterministic in the requests: the same log
 * gives the same store on every member. Time enters only where a lease's clock or a token's starts,
 * which is each member's own affair. So is the salt of a password that a member of etcd 3.4 has
 * proposed.
 */
#ifndef ETCD_APPLY_H
#define ETCD_APPLY_H

#include "etcd/apply/alarm.h"
#include "etcd/apply/owner.h"
#include "etcd/auth/tokens.h"
#include "etcd/cluster/cluster.h"
#include "etcd/lease/lease.h"
#include "etcd/store/mvcc.h"
#include "raft_request.pb-c.h"

struct apply_ctx {
    struct mvcc *mvcc;
    struct lease_set *leases;
    struct alarm_set *alarms;
    struct cluster *cluster; /* NULL: what is said about members does not matter */
    struct auth *auth;
    struct tokens *tokens; /* simple ones; NULL: logins do not matter */
    unsigned bcrypt_cost;  /* for passwords that come in clear */
    uint64_t index;        /* of the entry: part of a token */
    uint64_t now_ns;
    struct arena *arena; /* of this request: response and events */
    size_t answer_max;  /* bytes of the arena for pairs that only the answer needs: what ranges find
                           and deletes take; 0: no bound of their own */
    bool leases_shared; /* with another thread: none is removed, the caller does that afterwards */
    bool tombstones;    /* A range tombstone does the delete, as apply_may_tombstone has allowed. */
    bool large;         /* See mvcc_write_large. */
    bool unanswered;    /* Nobody reads the response, so it gets no pairs of ranges or deletes. */

    /* Results beside the response. */
    struct mvcc_event *events;
    size_t nevents;
    int64_t events_rev;
    const struct mvcc_deleted *deleted; /* A large write has no events for these ranges. */
    bool
        has_encoded_pairs; /* A large write gives prev_kvs as an unknown field, ready to be sent. */
    int64_t compacted_rev; /* > 0: a compaction was marked */
    bool answer_too_large; /* applied, but the response lacks pairs */

    size_t answer_used; /* apply's own */
    struct owner owner; /* apply_request sets it from the request's user. */
};

/* Applies one request, if the user in its header may. 0 and a response in the arena (header:
 * revision only), or the code the client gets; a refused request leaves the store as it was.
 * ERR_DATA_DAMAGED: the store cannot go on. */
int apply_request(struct apply_ctx *x, const Steadpb__RaftRequest *req, ProtobufCMessage **ret);
/* Returns the owner in whose name the request writes. */
struct owner apply_owner(const struct auth *a, const Steadpb__RaftRequest *req);
/* Whether that kind of request is applied while a CORRUPT alarm stands. */
bool apply_runs_when_corrupt(Steadpb__RaftRequest__RequestCase what);
/* Returns false if the check of the user's rights, which reads the keys of leases and the records
 * of owners, needs the pages in mvcc_misses. It changes nothing. */
bool apply_rights_are_cached(const struct apply_ctx *x, const Steadpb__RaftRequest *req);
/* Whether applying it now would take longer than to write so many keys. Takes less than that, and
 * changes nothing. Afterwards mvcc_misses has the uncached pages that the request needs. While
 * there are any, the result of this function and of the next is only a guess. */
bool apply_takes_long(struct mvcc *m, const struct auth *a, const Steadpb__RaftRequest *req,
                      uint64_t keys);
/* Returns whether such a request is a delete or a revocation that a range tombstone can do now. */
bool apply_may_tombstone(struct mvcc *m, const Steadpb__RaftRequest *req, uint64_t keys);
/* The members as they stand in x->cluster, into the store: after each change of them. */
int apply_store_cluster(struct apply_ctx *x);
/* Whether members of etcd 3.4 may be there, whose passwords and tokens differ. */
bool apply_speaks_3_4(const struct cluster *c);
/* Codes with which the store itself has failed, as opposed to a request that was refused. */
static inline bool apply_is_fatal(int code)
{
    return code == ERR_DATA_DAMAGED || code == ERR_LIMIT || code > 0 ||
           (code < 0 && (code <= ERR_FIRST || code >= ERR_END));
}
/* A read-only transaction, answered without a log entry. */
int apply_read_txn(struct apply_ctx *x, const Etcdserverpb__TxnRequest *txn,
                   ProtobufCMessage **ret);
/* Encodes a response into out, which has room for its packed size. With x->has_encoded_pairs, its
 * large fields give up their memory meanwhile, and must not be read again. */
void apply_encode_response(const struct apply_ctx *x, const ProtobufCMessage *response,
                           uint8_t *out);
/* The header inside a response that apply or respond made; every response has one as its first
 * field. */
Etcdserverpb__ResponseHeader *apply_header(const ProtobufCMessage *response);

#endif
