/*
 * Promises: "you have my vote", "I hold your entries". They count for others only because this
 * member remembers them after a crash (dissertation 3.8), so they are said when the disk has them.
 * A promise is a state and not a queue of messages: when the disk catches up, one answer says all.
 *
 * A candidate's requests are promises too: they say how far its log reaches and that this term is
 * its own. Sent earlier, a vote could come back to a member that has lost both in a crash.
 */
#include "raft/raft_internal.h"

void promises_forget(struct raft *r)
{
    r->asks_votes = r->owes_vote = r->owes_answer = false;
    r->matched = r->answered = 0;
}

void promise_match(struct raft *r, uint64_t index)
{
    r->matched = MAX(r->matched, index);
    r->owes_answer = true;
}

static void ask_votes(struct raft *r)
{
    r->asks_votes = false;
    for (size_t i = 0; i < r->config.n; i++) {
        uint64_t id = r->config.members[i].id;
        if (id == r->conf.id || !is_voter(&r->config.members[i]))
            continue;
        struct raft_message *m = raft_send(r, RAFT_MSG_VOTE, id);
        m->index = raft_last(r);
        m->log_term = raft_last_term(r);
        if (r->forced)
            raft_set_context(m, "CampaignTransfer", 16);
    }
    election_count(r, r->conf.id, true);
}

/* An answer for all of the leader's appends so far. It is repeated when the leader asks again, and
 * says less than it wants while the disk is behind. */
static void answer(struct raft *r)
{
    uint64_t durable = MIN(r->matched, r->persisted);

    if (durable < r->matched && durable <= r->answered)
        return;
    raft_send(r, RAFT_MSG_APP_RESP, r->leader)->index = durable;
    r->answered = durable;
    r->owes_answer = durable < r->matched;
}

void promises_keep(struct raft *r)
{
    if (r->vote_changed || r->vote_given || r->install != INSTALL_NONE)
        return;
    if (r->owes_vote) {
        r->owes_vote = false;
        raft_send(r, RAFT_MSG_VOTE_RESP, r->hs.vote);
    }
    if (r->owes_answer && r->leader)
        answer(r);
    if (r->asks_votes && r->persisted == raft_last(r))
        ask_votes(r);
}
