#include "raft/quorum.h"

/* The one that more than half of the voters have reached: of n in descending order, the place
 * n / 2. */
static uint64_t majority_index(const struct raft_config *c, unsigned role, const uint64_t *values)
{
    uint64_t sorted[RAFT_MEMBERS_MAX];
    size_t n = 0;

    for (size_t i = 0; i < c->n; i++) {
        if (!(c->members[i].roles & role))
            continue;
        size_t at = n++;
        for (; at > 0 && sorted[at - 1] < values[i]; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = values[i];
    }
    return n ? sorted[n / 2] : UINT64_MAX;
}

uint64_t quorum_index(const struct raft_config *c, const uint64_t *values)
{
    return MIN(majority_index(c, RAFT_VOTER, values), majority_index(c, RAFT_OUTGOING, values));
}

static enum quorum_result majority_result(const struct raft_config *c, unsigned role,
                                          const enum quorum_vote *votes)
{
    size_t count[3] = {0}, n = 0;

    for (size_t i = 0; i < c->n; i++) {
        if (!(c->members[i].roles & role))
            continue;
        n++;
        count[votes[i]]++;
    }
    if (n == 0 || count[VOTE_YES] > n / 2)
        return QUORUM_WON;
    return count[VOTE_YES] + count[VOTE_MISSING] > n / 2 ? QUORUM_OPEN : QUORUM_LOST;
}

enum quorum_result quorum_result(const struct raft_config *c, const enum quorum_vote *votes)
{
    enum quorum_result a = majority_result(c, RAFT_VOTER, votes);
    enum quorum_result b = majority_result(c, RAFT_OUTGOING, votes);

    if (a == QUORUM_LOST || b == QUORUM_LOST)
        return QUORUM_LOST;
    return a == QUORUM_WON && b == QUORUM_WON ? QUORUM_WON : QUORUM_OPEN;
}
