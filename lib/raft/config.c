#include "raft/config.h"

int config_find(const struct raft_config *c, uint64_t id)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].id == id)
            return (int)i;
    return -1;
}

bool config_joint(const struct raft_config *c)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].roles & RAFT_OUTGOING)
            return true;
    return false;
}

static unsigned roles_of(const struct raft_config *c, uint64_t id)
{
    int i = config_find(c, id);
    return i < 0 ? 0 : c->members[i].roles;
}

static void remove_at(struct raft_config *c, size_t i)
{
    memmove(&c->members[i], &c->members[i + 1], (c->n - i - 1) * sizeof c->members[0]);
    c->n--;
}

/* Gives a member exactly these roles; none: it is gone. */
static int set_roles(struct raft_config *c, uint64_t id, unsigned roles)
{
    size_t i = 0;

    while (i < c->n && c->members[i].id < id)
        i++;
    bool there = i < c->n && c->members[i].id == id;
    if (!roles) {
        if (there)
            remove_at(c, i);
        return 0;
    }
    if (!there) {
        if (c->n == RAFT_MEMBERS_MAX)
            return -E2BIG;
        memmove(&c->members[i + 1], &c->members[i], (c->n - i) * sizeof c->members[0]);
        c->n++;
    }
    c->members[i] = (struct raft_member){id, roles};
    return 0;
}

int config_add(struct raft_config *c, uint64_t id, unsigned roles)
{
    return id ? set_roles(c, id, roles_of(c, id) | roles) : -EINVAL;
}

/* etcd-io/raft: confchange.Changer makeVoter, makeLearner, remove. Whoever votes in the outgoing
 * majority goes on doing so until that is left. */
static int take_step(struct raft_config *c, enum raft_step_type type, uint64_t id)
{
    unsigned roles = roles_of(c, id), kept = roles & RAFT_OUTGOING;

    switch (type) {
    case RAFT_ADD_VOTER:
        return set_roles(c, id, kept | RAFT_VOTER);
    case RAFT_ADD_LEARNER:
        return set_roles(c, id, kept ? kept | RAFT_LEARNER_NEXT : RAFT_LEARNER);
    case RAFT_REMOVE:
        return set_roles(c, id, kept);
    case RAFT_UPDATE:
        return 0;
    }
    return -EINVAL;
}

static int take_steps(struct raft_config *c, const struct raft_change *change)
{
    for (size_t i = 0; i < change->nsteps; i++) {
        int r = change->steps[i].id ? take_step(c, change->steps[i].type, change->steps[i].id) : 0;
        if (r < 0)
            return r;
    }
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].roles & RAFT_VOTER)
            return 0;
    return -EINVAL; /* nobody could ever decide anything again */
}

/* Dissertation 4.3, C(old,new): the voters of today stay as the outgoing majority. */
static int enter_joint(struct raft_config *c, const struct raft_change *change)
{
    if (config_joint(c))
        return -EINVAL;
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].roles & RAFT_VOTER)
            c->members[i].roles |= RAFT_OUTGOING;
    if (!config_joint(c))
        return -EINVAL; /* no voters: nobody could agree to it */
    c->auto_leave = change->transition != RAFT_JOINT_EXPLICIT;
    return take_steps(c, change);
}

/* Dissertation 4.3, C(new): the incoming majority decides alone. */
static int leave_joint(struct raft_config *c)
{
    if (!config_joint(c))
        return -EINVAL;
    for (size_t i = c->n; i-- > 0;) {
        unsigned *roles = &c->members[i].roles;
        if (*roles & RAFT_LEARNER_NEXT)
            *roles = RAFT_LEARNER;
        *roles &= ~(unsigned)RAFT_OUTGOING;
        if (!*roles)
            remove_at(c, i);
    }
    c->auto_leave = false;
    return 0;
}

int config_change(const struct raft_config *old, const struct raft_change *change,
                  struct raft_config *ret)
{
    struct raft_config c = *old;
    int r;

    if (change->transition != RAFT_AUTO || change->nsteps > 1) {
        r = enter_joint(&c, change);
    } else if (change->nsteps == 0) {
        r = leave_joint(&c);
    } else {
        /* Dissertation 4.1: majorities of two configurations overlap when one voter differs. */
        r = config_joint(old) ? -EINVAL : take_steps(&c, change);
    }
    if (r == 0)
        *ret = c;
    return r;
}

bool config_valid(const struct raft_config *c)
{
    if (c->n > RAFT_MEMBERS_MAX || (c->auto_leave && !config_joint(c)))
        return false;
    for (size_t i = 0; i < c->n; i++) {
        unsigned roles = c->members[i].roles;
        if (c->members[i].id <= (i ? c->members[i - 1].id : 0))
            return false;
        if (roles == 0 || roles > (RAFT_OUTGOING | RAFT_LEARNER_NEXT))
            return false;
        if ((roles & RAFT_LEARNER) && roles != RAFT_LEARNER)
            return false;
        if ((roles & RAFT_LEARNER_NEXT) && roles != (RAFT_OUTGOING | RAFT_LEARNER_NEXT))
            return false;
    }
    return true;
}
