/* Clients that hold leases: none may end before the time that was promised last, and those that
 * nobody renews do end. In a steady cluster, a renewal counts once it is sent. */
#include "life.h"

#include "etcd/api/fake_etcd.h"

#define LOOK_NS (50 * NS_PER_MS)
/* In a steady cluster, a renewal has reached the leader and has its response after so long. */
#define RENEWAL_NS (300 * NS_PER_MS)

struct lease_ask {
    struct life *life;
    size_t lease;
    int64_t id, ttl_s;
    uint64_t asked_at;
};

/* What a member said reaches the client. */
static void on_heard(struct life *l, struct event *e)
{
    const struct lease_ask *a = e->p;
    struct held_lease *h = &l->leases[a->lease];

    if (h->id != a->id)
        return;
    h->granted = true;
    h->safe_until = MAX(h->safe_until, a->asked_at + (uint64_t)a->ttl_s * NS_PER_S);
}

static void tell(struct lease_ask *a)
{
    struct life *l = a->life;

    event_add(l, l->now + between(l, 20, 500) * NS_PER_US, on_heard, NULL)->p = a;
}

static void on_done(void *ctx, int code, const ProtobufCMessage *response)
{
    struct lease_ask *a = ctx;

    if (code == 0)
        tell(a);
    else
        free(a);
}

static int grant(struct server *s, struct lease_ask *a)
{
    Etcdserverpb__LeaseGrantRequest m = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    m.id = a->id;
    m.ttl = a->ttl_s;
    return server_propose_msg(s, STEADPB__RAFT_REQUEST__REQUEST_LEASE_GRANT, &m.base, on_done, a,
                              NULL);
}

static void on_ask(struct life *l, struct event *e)
{
    const struct held_lease *h = &l->leases[e->a];
    struct server *s = e->node->server;

    if (h->granted || h->safe_until != e->b) /* it has given up, and asks for another one */
        return;
    struct lease_ask *a = xcalloc(1, sizeof *a);
    *a = (struct lease_ask){
        .life = l, .lease = e->a, .id = h->id, .ttl_s = h->ttl_s, .asked_at = e->b};
    if (grant(s, a) < 0)
        free(a);
    server_turn(s);
}

/* A renewal that is sent before then is in time. */
static uint64_t due_at(const struct held_lease *h)
{
    return h->sent_at + (uint64_t)h->ttl_s * NS_PER_S - RENEWAL_NS;
}

static void note_sent(struct life *l, struct held_lease *h)
{
    const bool confirmed = h->safe_until == due_at(h) + RENEWAL_NS;

    /* The first renewal may wait until the leader has applied the grant. */
    h->punctual = confirmed && h->sent_at != h->granted_at && steady_since(l, h->sent_at) &&
                  l->now < due_at(h);
    if (l->now >= due_at(h))
        return;
    if (confirmed)
        h->confirmed_at = h->sent_at;
    h->sent_at = l->now;
}

/* At any member, and mostly on the stream that it has, without waiting for earlier answers. */
static void renew(struct life *l, struct held_lease *h, struct node *n)
{
    Etcdserverpb__LeaseKeepAliveRequest m = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;

    if (!stream_lives(&h->stream) || h->nasked == ARRAY_LEN(h->asked_at) || chance(l, 100)) {
        stream_open(&h->stream, n, lease_methods, "/etcdserverpb.Lease/LeaseKeepAlive");
        h->nasked = 0;
    }
    if (!node_runs(h->stream.node))
        return;
    note_sent(l, h);
    m.id = h->id;
    h->asked_at[h->nasked++] = l->now;
    stream_send(&h->stream, &m.base);
}

/* After half of a lease's time the leader stores what is left, so a late renewal needs the log. */
static uint64_t renewal_interval_ns(struct life *l, const struct held_lease *h)
{
    uint64_t ttl_ns = (uint64_t)h->ttl_s * NS_PER_S;

    return l->weather.late_renewals ? ttl_ns * between(l, 75, 98) / 100
                                    : ttl_ns * 2 / between(l, 3, 20);
}

static void on_hold(struct life *l, struct event *e)
{
    struct held_lease *h = &l->leases[e->a];
    struct node *n = node_any(l);

    if (l->calm)
        return;
    if (!h->granted || l->now > h->safe_until + (uint64_t)h->ttl_s * NS_PER_S || chance(l, 10)) {
        stream_close(&h->stream);
        *h = (struct held_lease){.id = (int64_t)++l->numbers,
                                 .ttl_s = (int64_t)between(l, 2, 8),
                                 .safe_until = l->now,
                                 .granted_at = l->now,
                                 .sent_at = l->now};
    }
    if (n && h->granted) {
        renew(l, h, n);
    } else if (n) {
        struct event *ask = event_add(l, l->now + between(l, 20, 500) * NS_PER_US, on_ask, n);
        ask->a = e->a;
        ask->b = l->now;
    }
    event_add(l, l->now + renewal_interval_ns(l, h), on_hold, NULL)->a = e->a;
}

/* Whose clock goes wrong by a thousandth may be early by that. */
static void check_over(struct life *l, const struct node *n, const struct held_lease *h)
{
    if (l->now + (uint64_t)h->ttl_s * NS_PER_S / 100 < h->safe_until)
        life_fail(l, "lease %" PRId64 " of %" PRId64 " s ended %.3f s early at %s", h->id, h->ttl_s,
                  (double)(h->safe_until - l->now) / 1e9, n->name);
    if (steady_since(l, h->confirmed_at) && l->now < due_at(h))
        life_fail(l, "lease %" PRId64 " has expired at %s without a cause", h->id, n->name);
}

/* The member is back at once, while the time that it has promised still runs. */
static void on_renewal_crash(struct life *l, struct event *e)
{
    struct node *n = &l->nodes[e->a];

    if (l->calm || !n->up || n->left)
        return;
    node_crash(n);
    node_start(n);
}

static void hear(struct life *l, struct held_lease *h)
{
    const Etcdserverpb__LeaseKeepAliveResponse *r;

    while ((r = (const void *)fake_next(h->stream.call,
                                        &etcdserverpb__lease_keep_alive_response__descriptor))) {
        if (l->now >= h->safe_until)
            h->lapsed_at = l->now;
        /* A lease may expire, and come back with a leader that crashed before revoking it. The
         * response "not found" of that time can arrive after a renewal that succeeded later. */
        if (!r->ttl && h->lapsed_at < h->asked_at[0])
            check_over(l, h->stream.node, h);
        else if (r->ttl)
            h->safe_until = MAX(h->safe_until, h->asked_at[0] + (uint64_t)r->ttl * NS_PER_S);
        memmove(h->asked_at, h->asked_at + 1, --h->nasked * sizeof *h->asked_at);
        l->counts->renewals++;
        if (r->ttl && chance(l, l->weather.renewal_crash))
            event_add(l, l->now, on_renewal_crash, NULL)->a = h->stream.node->place;
    }
}

static void look_at(struct life *l, const struct node *n, struct held_lease *h)
{
    if (lease_exists(n->server->leases, h->id))
        h->seen[n->place] = n->start;
    else if (h->seen[n->place] == n->start)
        check_over(l, n, h);
}

static void on_look(struct life *l, struct event *e)
{
    for (struct held_lease *h = l->leases; h < l->leases + ARRAY_LEN(l->leases); h++) {
        if (h->stream.call && h->stream.node->busy_until <= l->now)
            hear(l, h);
        if (h->punctual && h->nasked && steady_since(l, h->sent_at) &&
            l->now > h->sent_at + RENEWAL_NS)
            life_fail(l, "a renewal of lease %" PRId64 " waits at %s without a cause", h->id,
                      h->stream.node->name);
        for (size_t k = 0; k < NODES_MAX; k++)
            if (h->granted && node_runs(&l->nodes[k]))
                look_at(l, &l->nodes[k], h);
    }
    event_add(l, l->now + LOOK_NS, on_look, NULL);
}

void leases_start(struct life *l)
{
    size_t n =
        l->weather.steady ? ARRAY_LEN(l->leases) : rng_below(&l->rng, ARRAY_LEN(l->leases) + 1);

    for (size_t i = 0; i < n; i++)
        event_add(l, l->now + between(l, 1000, 3000) * NS_PER_MS, on_hold, NULL)->a = i;
    event_add(l, l->now + LOOK_NS, on_look, NULL);
}
