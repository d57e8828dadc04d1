/*
 * hash_vote: whose data are not what the other members have. Pure.
 */
#ifndef ETCD_HASH_VOTE_H
#define ETCD_HASH_VOTE_H

#include "base/slice.h"
#include "base/util.h"
#include "etcd/v2/hash.h"

/* What a member says of its data at the revision that all were asked for. */
struct hash_answer {
    uint64_t id;
    bool known; /* it has said something */
    uint32_t hash;
    bool is_sum;         /* See struct mvcc_hash. */
    int64_t compact_rev; /* it stands for what this compaction has left */
    int64_t revision;    /* the member's newest */
    struct v2_hash v2;   /* zero from upstream's members and release 0.2 */
    void *round;         /* the asker's */
};

/* Returns the body of a request to the hash page, which lies in out. */
#define HASH_REQUEST_CHARS 80
struct slice hash_request_write(int64_t rev, bool as_sum, char out[HASH_REQUEST_CHARS]);
/* Fills in what a response of the hash page says; known is false for any other response. */
void hash_answer_read(int status, struct slice body, struct hash_answer *io);

/* all[0] is the leader, which knows that revision `newest` was committed when all had answered.
 * Only hashes after the leader's compaction can be compared with its own. Fills ret_wrong, which
 * has room for n, with the members that differ from a majority, and from whose data nobody can know
 * (0) where no majority agrees, as upstream (corrupt.go); or that are ahead of what is committed.
 * The hashes of the v2 API's tree are judged in the same way, among the members that have one.
 * The number of them. ret_complete: all members were compared. */
size_t hash_vote(const struct hash_answer *all, size_t n, int64_t newest, uint64_t *ret_wrong,
                 bool *ret_complete);

#endif
