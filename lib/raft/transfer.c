/* Handing over the leadership (dissertation 3.10): no proposals are taken until the other one has
 * the whole log, then it is told to begin an election at once. */
#include "raft/raft_internal.h"

void transfer_go_on(struct raft *r, const struct progress *p, uint64_t id)
{
    if (r->transferee == id && p->match == raft_last(r))
        raft_send(r, RAFT_MSG_TIMEOUT_NOW, id);
}

static int begin(struct raft *r, uint64_t to)
{
    int i = config_find(&r->config, to);

    if (i < 0 || !is_voter(&r->config.members[i]))
        return ERR_BAD_TRANSFEREE;
    if (to == r->transferee)
        return 0;
    r->transferee = 0;
    if (to == r->conf.id)
        return 0;
    r->transferee = to;
    r->elapsed = 0; /* it has one election timeout */
    r->peers[i].due = true;
    transfer_go_on(r, &r->peers[i], to);
    return 0;
}

/* Dissertation 4.2.2: a leader that was removed leads on without counting itself, until another can
 * take over. It may not just stop: the others may not know yet that its removal is committed, and
 * need a vote or an entry of it to find out. */
static void leave(struct raft *r)
{
    int best = -1;

    for (size_t i = 0; i < r->config.n; i++)
        if (r->config.members[i].id != r->conf.id && is_voter(&r->config.members[i]) &&
            r->peers[i].recent && (best < 0 || r->peers[i].match > r->peers[best].match))
            best = (int)i;
    if (best >= 0)
        (void)begin(r, r->config.members[best].id);
}

void transfer_check(struct raft *r)
{
    int self = raft_self(r), to = config_find(&r->config, r->transferee);

    if (to < 0 || !is_voter(&r->config.members[to]))
        r->transferee = 0;
    if (!r->transferee && (self < 0 || !is_voter(&r->config.members[self])))
        leave(r);
}

int raft_transfer(struct raft *r, uint64_t to)
{
    if (r->state == RAFT_LEADER)
        return begin(r, to);
    if (!r->leader)
        return ERR_NO_LEADER;
    raft_send(r, RAFT_MSG_TRANSFER_LEADER, r->leader)->from = to;
    return 0;
}

int transfer_request(struct raft *r, const struct raft_message *m)
{
    (void)begin(r, m->from); /* who asked for the impossible sees that nothing happens */
    return 0;
}
