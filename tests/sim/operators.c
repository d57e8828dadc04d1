/* Operators: they compact, hand the leadership over, and change who belongs to the cluster. */
#include "life.h"

#include "etcd/cluster/member_id.h"
#include "wire/pb/pb.h"

#define MENDING 150 /* the chance of what operators do in any weather */

/* The member may miss what the operator does next, and answer its peers from the state before.
 * Only one lags at a time, so that most clusters keep their majority. */
static void lag_maybe(struct life *l, struct node *n)
{
    if (!n || l->calm || !chance(l, l->weather.lag))
        return;
    for (size_t i = 0; i < NODES_MAX; i++)
        if (l->now < l->nodes[i].lags_until)
            return;
    life_trace(l, "%s lags", n->name);
    n->lags_until = l->now + between(l, 1000, 8000) * NS_PER_MS;
}

static void on_compacted(void *ctx, int code, const ProtobufCMessage *response)
{
    struct node *n = ctx;

    n->life->counts->compactions += code == 0;
}

static void compact_at(struct node *n, int64_t rev)
{
    Etcdserverpb__CompactionRequest m = ETCDSERVERPB__COMPACTION_REQUEST__INIT;

    m.revision = rev;
    if (m.revision > mvcc_compact_revision(n->server->mvcc))
        server_propose_msg(n->server, STEADPB__RAFT_REQUEST__REQUEST_COMPACTION, &m.base,
                           on_compacted, n, NULL);
}

static void compact(struct life *l, struct node *n)
{
    uint64_t now = (uint64_t)mvcc_revision(n->server->mvcc);

    compact_at(n, (int64_t)between(l, now / 2, now));
}

/* e->a is the revision. If e->b is set, a follower may miss this compaction. */
static void on_compact_swept(struct life *l, struct event *e)
{
    struct node *other = node_any(l);

    if (e->b && other && other != e->node && !server_leads(other->server))
        lag_maybe(l, other);
    compact_at(e->node, (int64_t)e->a);
    server_turn(e->node->server);
}

void operators_swept(struct life *l, int64_t rev)
{
    struct node *n = node_any(l);

    if (!n || !l->weather.compact || chance(l, 300))
        return;
    /* The second compaction removes all that the first one kept, a special case for the hash. */
    event_add(l, l->now, on_compact_swept, n)->a = (uint64_t)rev - 1;
    struct event *e = event_add(l, l->now + between(l, 100, 700) * NS_PER_MS, on_compact_swept, n);
    e->a = (uint64_t)rev;
    e->b = true;
}

static void transfer(struct life *l, struct node *n)
{
    const struct node *to = &l->nodes[rng_below(&l->rng, NODES_MAX)];
    int r = server_move_leader(n->server, to->id);

    if (r < 0)
        return;
    life_trace(l, "%s hands over to %s", n->name, to->name);
    l->counts->transfers++;
    steady_disturb(l);
}

/* --- quotas --- */

static void lower_quota(struct life *l, struct node *n)
{
    life_trace(l, "%s is over its quota", n->name);
    n->conf.quota_bytes = 1;
}

static void on_disarmed(void *ctx, int code, const ProtobufCMessage *response)
{
}

static void make_room(struct life *l, struct node *n)
{
    Etcdserverpb__AlarmRequest m = ETCDSERVERPB__ALARM_REQUEST__INIT;
    const struct alarm_set *alarms = server_alarms(n->server);

    n->conf.quota_bytes = 0;
    if (!alarms->n)
        return;
    m.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    m.memberid = alarms->list[0].member_id;
    m.alarm = alarms->list[0].type;
    server_propose_msg(n->server, STEADPB__RAFT_REQUEST__REQUEST_ALARM, &m.base, on_disarmed, NULL,
                       NULL);
}

/* --- members --- */

static void on_changed(void *ctx, int code, const ProtobufCMessage *response)
{
    struct node *n = ctx;

    life_trace(n->life, "a change of members: %s", code < 0 ? err_text(code) : "done");
    n->life->counts->changes += code == 0;
    if (code == 0 && !--n->life->weather.changes_left)
        n->life->weather.change = 0;
}

static void change(struct life *l, struct node *at, const struct member_change *x)
{
    int r = server_may_change(at->server, x);

    if (r == 0)
        r = server_propose_change(at->server, x, on_changed, at, NULL);
    life_trace(l, "%s is asked to change %s: %s", at->name, x->member.peer_urls[0],
               r < 0 ? err_text(r) : "it tries");
}

static size_t voters_beside(const struct node *goes, const struct cluster *c)
{
    size_t count = 0;

    for (const struct node *n = goes->life->nodes; n < goes->life->nodes + NODES_MAX; n++) {
        const struct member *m = node_in(n, c);
        count += n != goes && !n->doomed && m && !m->is_learner;
    }
    return count;
}

/* Adds who is not in the cluster, promotes a learner, removes a voter. */
static void change_member(struct life *l, struct node *at)
{
    struct node *n = &l->nodes[rng_below(&l->rng, NODES_MAX)];
    const struct cluster *c = server_cluster(at->server);
    char *urls[] = {n->url, NULL};
    struct member_change x = {.type = RAFT_ADD_VOTER, .member = {.peer_urls = urls}};
    const struct member *m = node_in(n, c);

    if (m && l->weather.only_learners)
        return;
    if (m) {
        x.member.id = m->id;
        x.promote = m->is_learner;
        /* Of two, who goes may stop before the other knows that this was agreed. */
        if (!x.promote && voters_beside(n, c) < 2)
            return;
        n->doomed |= !x.promote;
        if (!x.promote)
            x.type = RAFT_REMOVE;
    } else if (!n->member) {
        x.member.id = member_id_make_joining(urls, 0); /* a late request adds nobody again */
        x.member.is_learner = l->weather.only_learners || chance(l, 500);
        if (x.member.is_learner)
            x.type = RAFT_ADD_LEARNER;
    } else {
        return;
    }
    change(l, at, &x);
}

/* The member that a new one at the address of n will ask first for the list of members. */
static struct node *first_asked(const struct node *n)
{
    const struct member *m = server_cluster(n->server)->members;

    return network_node(n->life, m[m->id == n->id].id);
}

/* A machine is lost with its disk, in a cluster that can bear it. */
static void lose_machine(struct life *l, struct node *n)
{
    if (l->replacing || cluster_voters(server_cluster(n->server)) < 3)
        return;
    for (size_t i = 0; i < NODES_MAX; i++)
        if (l->nodes[i].member &&
            !(l->nodes[i].up && l->nodes[i].server->readiness.state == READINESS_READY))
            return;
    life_trace(l, "%s is lost for good", n->name);
    lag_maybe(l, first_asked(n));
    node_crash(n);
    n->lost = true;
    l->replacing = n;
}

/* Its member is removed, and another one added at the same address. */
static void replace(struct life *l, struct node *at)
{
    struct node *n = l->replacing;

    if (!n)
        return;
    char *urls[] = {n->url, NULL};
    struct member_change x = {.type = RAFT_REMOVE, .member = {.id = n->id, .peer_urls = urls}};
    if (!n->member) {
        x.type = RAFT_ADD_VOTER;
        x.member.id = member_id_make_joining(urls, l->nformer);
    }
    change(l, at, &x);
}

/* Not for a member that is gone, of which those who run may not have heard yet. */
static void give_machine(struct life *l, struct node *n, uint64_t id)
{
    for (size_t i = 0; i < l->nformer; i++)
        if (l->former[i] == id)
            return;
    n->member = n->joins = true;
    n->id = id;
    if (n == l->replacing) {
        l->replacing = NULL;
        l->counts->replaced++;
    }
}

static void take_machine(struct life *l, struct node *n)
{
    char *url = n->url;

    l->former = grown(l->former, &l->former_cap, l->nformer, sizeof *l->former);
    l->former[l->nformer++] = n->id;
    if (n->up)
        node_stop(n);
    node_init(l, n->place);
    if (n == l->replacing)
        n->url = url;
}

/* Who was added gets a machine, who was removed gives it back and is somebody else next time. */
static void follow_changes(struct life *l)
{
    const struct cluster *c;

    /* It is a member's own, and goes with it when that one is stopped. */
    for (size_t i = 0; i < NODES_MAX && (c = life_cluster(l)); i++) {
        struct node *n = &l->nodes[i];
        const struct member *m = node_in(n, c);
        if (m && !n->member)
            give_machine(l, n, m->id);
        /* One that runs is left to find out by itself. */
        if (m || !n->member || (n->up ? !n->left : !cluster_removed(c, n->id)))
            continue;
        take_machine(l, n);
    }
}

/* --- */

void operators_work(struct life *l)
{
    const struct weather *w = l->calm ? &(struct weather){0} : &l->weather;
    const struct {
        unsigned chance;
        void (*run)(struct life *l, struct node *n);
    } jobs[] = {{w->compact, compact},      {w->transfer, transfer}, {w->sweep, clients_sweep},
                {w->change, change_member}, {w->quota, lower_quota}, {MENDING, make_room},
                {w->replace, lose_machine}, {MENDING, replace}};

    follow_changes(l);
    for (size_t i = 0; i < ARRAY_LEN(jobs); i++) {
        struct node *n = chance(l, jobs[i].chance) ? node_any(l) : NULL;
        if (!n)
            continue;
        disk_use(n->disk);
        jobs[i].run(l, n);
        if (n->up)
            server_turn(n->server);
        disk_use(NULL);
    }
}
