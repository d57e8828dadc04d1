/*
 * quorum: what majorities have agreed on. Pure arithmetic on numbers that stand in the order of the
 * configuration's members. In a joint configuration both majorities must agree (dissertation 4.3).
 */
#ifndef RAFT_QUORUM_H
#define RAFT_QUORUM_H

#include "raft/config.h"

/* The highest value that a majority has reached: values[i] is what member i has. UINT64_MAX when
 * there are no voters. */
uint64_t quorum_index(const struct raft_config *c, const uint64_t *values);

enum quorum_vote { VOTE_MISSING = 0, VOTE_YES = 1, VOTE_NO = 2 };
enum quorum_result { QUORUM_OPEN, QUORUM_WON, QUORUM_LOST };
/* How an election stands. */
enum quorum_result quorum_result(const struct raft_config *c, const enum quorum_vote *votes);

#endif
