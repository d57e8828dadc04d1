/* Faults that are aimed at a follower's way to a snapshot. Each stage of it lasts milliseconds, so
 * faults at random times would hit it once in thousands of runs. */
#include "life.h"

static enum snapshot_stage stage_of(const struct server *s)
{
    uint64_t applied, term;

    if (s->incoming.install == INSTALL_JUST_DONE && s->log.last == s->log.marked_index)
        return STAGE_INSTALLED;
    mvcc_applied(s->mvcc, &applied, &term);
    if (s->cut.for_room && applied >= s->cut.for_room && applied == s->log.last && !server_leads(s))
        return STAGE_CUTTING;
    return STAGE_NONE;
}

static void on_crash(struct life *l, struct event *e)
{
    node_crash(e->node);
}

/* No later entry takes the commit index into the log, and the member will need a snapshot. If its
 * checkpoint is held up as well, the cut falls between that snapshot's arrival and its mark. */
static void lag(struct life *l, struct node *n)
{
    life_trace(l, "%s lags while it cuts its log", n->name);
    n->lags_until = l->now + between(l, 4000, 9000) * NS_PER_MS;
    if (chance(l, 400))
        return;
    life_trace(l, "the disk of %s has room again, but stalls", n->name);
    n->disk->full = false;
    n->holds_jobs_until = l->now + NS_PER_S;
}

/* With nothing but a snapshot in its log, the member waits to hear of its peers' histories. */
static void crash_and_lose_queries(struct life *l, struct node *n)
{
    n->queries_to_lose = (unsigned)between(l, 0, NODES_MAX);
    event_add(l, l->now, on_crash, n);
}

void snapshot_faults_step(struct node *n)
{
    struct life *l = n->life;
    const enum snapshot_stage before = n->stage;

    if (l->calm || l->weather.aimed_at == STAGE_NONE)
        return;
    n->stage = stage_of(n->server);
    if (n->stage == before || n->stage != l->weather.aimed_at || chance(l, 300))
        return;
    if (n->stage == STAGE_CUTTING)
        lag(l, n);
    else
        crash_and_lose_queries(l, n);
}
