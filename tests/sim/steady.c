/* Steady lives have a sound network and fast disks for their logs, while their backends are as slow
 * as any. A rare reboot or transfer is the only cause for an election. Once the cluster has
 * settled after it, the leader must stay, and leases.c lets no renewed lease expire. */
#include "life.h"

#define LOOK_NS (50 * NS_PER_MS)
/* A cause has had its effects when all members have followed one leader for the longest election
 * timeout. */
#define SETTLE_NS   (2 * NS_PER_S)
#define LOG_WAIT_NS (500 * NS_PER_MS) /* A sync of the log takes at most 20 ms here. */

void steady_disturb(struct life *l)
{
    l->steady.agreed_at = l->now;
    l->steady.settled_at = 0;
}

bool steady_since(const struct life *l, uint64_t at)
{
    return l->steady.settled_at && l->steady.settled_at <= at;
}

static bool follows(const struct node *n, const struct raft_status *st)
{
    return st->leader && st->leader == n->life->steady.leader && st->term == n->life->steady.term;
}

void steady_check(struct node *n, const struct raft_status *st)
{
    struct life *l = n->life;

    if (!l->weather.steady)
        return;
    if (list_empty(&n->server->log.gathered) || n->server->log.writing)
        n->log_moved_at = node_now(n);
    if (l->now > n->log_moved_at + LOG_WAIT_NS)
        life_fail(l, "%s keeps a vote or entries from its log, whose disk is idle", n->name);
    if (follows(n, st))
        return;
    if (steady_since(l, l->now))
        life_fail(l, "%s has lost the leader of term %" PRIu64 " without a cause", n->name,
                  l->steady.term);
    l->steady.leader = st->leader;
    l->steady.term = st->term;
    steady_disturb(l);
}

static void on_look(struct life *l, struct event *e)
{
    for (const struct node *n = l->nodes; n < l->nodes + NODES_MAX; n++)
        if (n->member && !n->up)
            steady_disturb(l);
    if (!l->steady.settled_at && l->now > l->steady.agreed_at + SETTLE_NS) {
        life_trace(l, "the cluster has settled");
        l->steady.settled_at = l->now;
    }
    if (l->steady.settled_at && !l->calm)
        l->counts->steady_ms += LOOK_NS / NS_PER_MS;
    event_add(l, l->now + LOOK_NS, on_look, NULL);
}

void steady_start(struct life *l)
{
    if (l->weather.steady)
        event_add(l, LOOK_NS, on_look, NULL);
}
