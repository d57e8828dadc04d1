/* sim_network: messages and snapshots between the nodes, as in node_peers.c and node_snapshot.c. */
#include "raft/message_wire.h"
#include "vault/raft/sim/sim.h"

#define MESSAGE_BYTES_MAX (1U << 20)
/* A snapshot waits this long for the store's own commit. */
#define OWN_COMMIT_NS (5 * NS_PER_S)

static uint64_t delay_ns(struct sim *s)
{
    return sim_up_to_ms(s, sim_fault(s, s->rates.late) ? 4000 : s->calm ? 3 : s->rates.network_ms);
}

static bool is_lost(const struct sim_node *from, const struct sim_node *to)
{
    struct sim *s = from->sim;
    const bool is_lossy = s->lossy_id && from->disk.checkpoint.member_id == s->lossy_id;

    return s->cut[from->slot][to->slot] || sim_fault(s, is_lossy ? 400 : s->rates.loss);
}

/* The response goes to the replica that has sent the request, and not to a later one. */
static struct sim_event *respond(const struct sim_event *request, sim_handler *run)
{
    struct sim_event *ev = sim_after(request->peer, delay_ns(request->peer->sim), run);

    ev->starts = request->starts;
    ev->to = request->to;
    return ev;
}

static void on_failure(struct sim_node *n, struct sim_event *ev)
{
    if (ev->starts == n->starts)
        replica_unreachable(n->process.replica, ev->to, sim_clock_ns(n));
}

static void on_removed(struct sim_node *n, struct sim_event *ev)
{
    n->process.removed |= ev->starts == n->starts;
}

/* Decides whether to accept a request, as peers_admit does. */
static bool admit(struct sim_node *n, const struct sim_event *ev)
{
    struct sim_process *p = &n->process;

    if (!sim_runs(n) || is_lost(ev->peer, n))
        return false;
    const struct membership *m = replica_membership(p->replica);
    if (ev->epoch != m->epoch || ev->to != p->status.id)
        return false;
    if (sim_clock_ns(n) < p->status.lease_until_ns && !membership_find(m, ev->from)) {
        if (membership_find(&n->sim->newest.membership, ev->from))
            sim_fail(n->sim, "n%zu tells the member %" PRIu64 " that it is none", n->slot,
                     ev->from);
        respond(ev, on_removed);
        return false;
    }
    p->heard_id[ev->peer->slot] = ev->from;
    replica_heard(p->replica, ev->from, ev->peer->election_ticks, sim_clock_ns(n));
    return true;
}

/* Passes a message to the replica. Returns as replica_step or replica_snapshot does. */
static int take(struct sim_node *n, const struct sim_event *ev)
{
    struct raft_message m;
    struct slice data;
    struct arena a;

    arena_init(&a, MESSAGE_BYTES_MAX);
    if (raft_message_decode(buf_slice(&ev->message), &a, &m, &data) < 0)
        sim_fail(n->sim, "n%zu cannot read a message", n->slot);
    sim_trace(
        n, "gets type %d from n%zu: term %" PRIu64 ", index %" PRIu64 "+%zu, commit %" PRIu64 "%s",
        m.type, ev->peer->slot, m.term, m.index, m.nentries, m.commit,
        m.reject ? ", rejected" : "");
    int r = ev->checkpoint
                ? replica_snapshot(n->process.replica, &m, ev->checkpoint, sim_clock_ns(n))
                : replica_step(n->process.replica, &m, sim_clock_ns(n));
    if (r == ERR_MALFORMED)
        sim_fail(n->sim, "n%zu refuses a message of type %d", n->slot, m.type);
    arena_deinit(&a);
    return r;
}

static void on_message(struct sim_node *n, struct sim_event *ev)
{
    if (admit(n, ev))
        take(n, ev);
    else if (sim_chance(n->sim, 500))
        respond(ev, on_failure);
}

static void fill_request(struct sim_event *ev, struct sim_node *from, const struct raft_message *m)
{
    ev->peer = from;
    ev->starts = from->starts;
    ev->from = m->from;
    ev->to = m->to;
    ev->epoch = replica_membership(from->process.replica)->epoch;
    buf_init(&ev->message, MESSAGE_BYTES_MAX);
    if (raft_message_encode(m, SLICE_EMPTY, &ev->message) < 0)
        sim_fail(from->sim, "n%zu cannot encode a message", from->slot);
}

void sim_network_send(void *node, const struct raft_message *m)
{
    struct sim_node *n = node, *to = sim_node_of(n->sim, m->to);
    bool is_held_up = m->type == RAFT_MSG_TIMEOUT_NOW && sim_fault(n->sim, 400);

    if (n->process.heard_id[to->slot] != m->to &&
        !membership_find(replica_membership(n->process.replica), m->to))
        return;
    struct sim_event *ev =
        sim_after(to, is_held_up ? sim_up_to_ms(n->sim, 5000) : delay_ns(n->sim), on_message);
    ev->survives_crash = true;
    fill_request(ev, n, m);
}

/*
 * Snapshots.
 */

static void on_snapshot_response(struct sim_node *n, struct sim_event *ev)
{
    uint64_t *under_way = &n->process.snapshot_to[sim_node_of(n->sim, ev->to)->slot];

    if (ev->starts != n->starts)
        return;
    if (*under_way == ev->to)
        *under_way = 0;
    replica_snapshot_sent(n->process.replica, ev->to, ev->ok);
}

static void on_snapshot(struct sim_node *n, struct sim_event *ev)
{
    int r = admit(n, ev) ? take(n, ev) : -ECONNREFUSED;
    bool ok = r >= 0 && !is_lost(n, ev->peer);

    if (r == 1)
        n->process.incoming = ev->snapshot;
    respond(ev, on_snapshot_response)->ok = ok;
}

/* The copy has what the store has by then, which may be more than the checkpoint says. */
static void copy_store(struct sim_node *n, struct sim_event *ev)
{
    struct sim *s = n->sim;

    if (ev->starts != n->starts)
        return;
    if (n->disk.records.position.index >= ev->checkpoint->batch_index) {
        uint64_t commit = MAX(n->process.status.commit, n->disk.snapshot_commit);
        ev->snapshot = (struct sim_snapshot){n->disk.records, commit};
        ev->survives_crash = true;
        sim_continue(ev, sim_node_of(s, ev->to), 3 * delay_ns(s), on_snapshot);
    } else if (s->now_ns < ev->give_up_ns) {
        sim_continue(ev, n, 10 * NS_PER_MS, copy_store);
    } else {
        respond(ev, on_snapshot_response);
    }
}

void sim_network_send_snapshot(void *node, const struct raft_message *m, const struct checkpoint *c)
{
    struct sim_node *n = node;
    uint64_t *under_way = &n->process.snapshot_to[sim_node_of(n->sim, m->to)->slot];

    if (*under_way == m->to)
        return;
    *under_way = m->to;
    struct sim_event *ev = sim_after(n, sim_disk_delay_ns(n->sim), copy_store);
    fill_request(ev, n, m);
    ev->checkpoint = memcpy(xmalloc(sizeof *c), c, sizeof *c);
    ev->give_up_ns = n->sim->now_ns + OWN_COMMIT_NS;
}
