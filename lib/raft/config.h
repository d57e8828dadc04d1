/*
 * config: who belongs to the cluster, and how that changes (dissertation, chapter 4). Pure: a
 * change makes a new configuration out of an old one, or is refused and leaves it as it was.
 *
 * A member's place is a set of roles, so that a configuration in the middle of a joint change is
 * one list too:
 *
 *                      voter  outgoing  learner  learner next
 *   votes                x                                      of one majority, the future one
 *   is being removed             x                              still counts in the old majority
 *   stays a voter        x       x                              counts in both
 *   becomes a learner            x                    x         once the old majority is left
 *   learner                              x                      gets the log, counts nowhere
 *
 * Invariants: ids ascend; every member has a role; a learner has no other one; "learner next" only
 * together with "outgoing"; auto_leave only while somebody is outgoing.
 */
#ifndef RAFT_CONFIG_H
#define RAFT_CONFIG_H

#include "base/buf.h"
#include "base/slice.h"

#define RAFT_MEMBERS_MAX                                                                           \
    32 /* learners and members on their way out included: upstream advises 7 voters at most, and   \
          replacing all of them in one step needs twice that */

enum raft_role {
    RAFT_VOTER = 1,
    RAFT_OUTGOING = 2,
    RAFT_LEARNER = 4,
    RAFT_LEARNER_NEXT = 8,
};

struct raft_member {
    uint64_t id; /* never 0 */
    unsigned roles;
};

struct raft_config {
    struct raft_member members[RAFT_MEMBERS_MAX];
    size_t n;
    bool auto_leave; /* the leader ends the joint configuration by itself */
};

/* Numbers are raftpb's. */
enum raft_step_type {
    RAFT_ADD_VOTER = 0, /* or makes one of a learner */
    RAFT_REMOVE = 1,
    RAFT_UPDATE = 2, /* of what the shell knows about it: no change here */
    RAFT_ADD_LEARNER = 3,
};
enum raft_transition {
    RAFT_AUTO = 0, /* in one step where that is safe, else joint and left automatically */
    RAFT_JOINT_IMPLICIT = 1,
    RAFT_JOINT_EXPLICIT = 2, /* joint until an empty change ends it */
};

/* What an entry of type RAFT_ENTRY_CONF_CHANGE or ..._V2 says. Without steps: leave the joint
 * configuration. */
struct raft_change {
    enum raft_transition transition;
    struct {
        enum raft_step_type type;
        uint64_t id; /* 0: a step that the shell has refused; changes nothing, on no member */
    } steps[RAFT_MEMBERS_MAX];
    size_t nsteps;
    uint64_t request_id;  /* the first form only: whom to wake once it is applied */
    struct slice context; /* the shell's: who the member is. Points into what was decoded */
};

/* The configuration after a change. 0 or -EINVAL: not possible from here (more than one voter at
 * once without a joint change, the last voter removed, joint already or not at all), -E2BIG: more
 * than RAFT_MEMBERS_MAX. *ret may be old. */
int config_change(const struct raft_config *old, const struct raft_change *c,
                  struct raft_config *ret);
/* Adds a role to a member, which is put in its place when it is new. 0, -EINVAL (id 0), -E2BIG. */
int config_add(struct raft_config *c, uint64_t id, unsigned roles);
/* Whether it keeps the invariants above; for what a peer or a file says. */
bool config_valid(const struct raft_config *c);
/* A member's place in members, or -1. */
int config_find(const struct raft_config *c, uint64_t id);
bool config_joint(const struct raft_config *c);

/* Entry data as raftpb has it (change_wire.c): ConfChange for v1, ConfChangeV2 otherwise. 0, or
 * -EINVAL for what is malformed, unknown or, in v1, not one step. */
int raft_change_decode(struct slice data, bool v1, struct raft_change *ret);
int raft_change_encode(const struct raft_change *c, bool v1, struct buf *out);

#endif
