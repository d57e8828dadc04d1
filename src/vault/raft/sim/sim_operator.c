/* sim_operator: founds the cluster, changes its members, and recovers it by peers.json. */
#include <stdio.h>

#include "vault/raft/sim/sim.h"

#define CHANGE_NS (5 * NS_PER_S) /* An operator waits this long for a membership change. */
/* After this long without a leader, an operator checks for a lost quorum. */
#define LEADERLESS_NS (30 * NS_PER_S)
#define PEERS_BYTES   (64U << 10)

static struct cluster_member new_member(struct sim_node *n, enum suffrage suffrage)
{
    struct cluster_member m = {++n->sim->members_made * 10 + n->slot, suffrage};

    (void)snprintf(m.name, sizeof m.name, "n%zu", n->slot);
    (void)snprintf(m.address, sizeof m.address, "n%zu.example:8201", n->slot);
    return m;
}

/* Starts the cluster as found_cluster does, on a store that has served alone. */
void sim_operator_found(struct sim *s)
{
    struct sim_node *n = s->nodes;
    const struct cluster_member self = new_member(n, SUFFRAGE_VOTER);

    for (uint64_t left = 1 + rng_below(&s->rng, 5); left; left--) {
        sim_check_offer(n);
        sim_check_commit(n, &n->process.batch);
    }
    s->acknowledged_index = s->last_index;
    n->disk.checkpoint = (struct checkpoint){self.id, 1, 1, .membership.cluster_id = 1};
    (void)membership_put(&n->disk.checkpoint.membership, &self);
    sim_check_checkpoint(n);
}

/*
 * Changes of the members.
 */

static void wipe(struct sim_node *n)
{
    sim_node_crash(n);
    sim_trace(n, "is wiped");
    sim_disk_erase(n);
}

/* Lets a node join as raft_node_enter does. The response may be lost, which leaves a member that
 * never runs. */
static void enter(struct sim *s, uint64_t id, const struct membership *m)
{
    struct sim_node *n = sim_node_of(s, id);

    if (n->disk.checkpoint.member_id || sim_fault(s, 100))
        return;
    n->disk.checkpoint = (struct checkpoint){.member_id = id, .membership = *m};
    s->totals.joins++;
}

void sim_operator_take_change(struct sim_node *n)
{
    struct sim_process *p = &n->process;
    struct err e = {0};

    if (n->sim->now_ns >= p->change_until_ns)
        return;
    int r = p->remove ? replica_remove_member(p->replica, p->remove, sim_clock_ns(n), &e)
                      : replica_add_member(p->replica, &p->add, sim_clock_ns(n), &e);
    if (r == 0)
        return;
    sim_trace(n, "ends the %s of %" PRIu64 " with %d %s", p->remove ? "removal" : "join",
              p->remove ? p->remove : p->add.id, r, e.msg);
    p->change_until_ns = 0;
    if (r == 1 && p->remove)
        n->sim->totals.removals++;
    else if (r == 1)
        enter(n->sim, p->add.id, replica_membership(p->replica));
}

static void on_crash(struct sim_node *n, struct sim_event *ev)
{
    if (!n->sim->calm)
        sim_node_crash(n);
}

static void on_request(struct sim_node *n, struct sim_event *ev)
{
    struct sim *s = n->sim;
    struct sim_process *p = &n->process;
    struct sim_node *other = &s->nodes[rng_below(&s->rng, s->n)];
    uint64_t id = other->disk.checkpoint.member_id;

    if (!p->active_term)
        return;
    if (sim_fault(s, s->rates.hand_over) &&
        replica_hand_over(p->replica, sim_chance(s, 500) ? id : 0, sim_clock_ns(n))) {
        sim_trace(n, "hands over");
        s->totals.hand_overs++;
    }
    if (s->now_ns < p->change_until_ns ||
        !(id ? sim_fault(s, s->rates.remove) : sim_chance(s, s->rates.join)))
        return;
    p->change_until_ns = s->now_ns + CHANGE_NS;
    p->remove = id;
    /* After this crash, the member that is being removed may lead and commit its own removal, and
     * the others may not hear of that. */
    if (id && sim_fault(s, 500)) {
        s->lossy_id = id;
        sim_after(n, sim_up_to_ms(s, 2 * s->rates.disk_ms + s->rates.network_ms), on_crash);
    }
    if (!id)
        p->add = new_member(other, sim_chance(s, 100) ? SUFFRAGE_NON_VOTER : SUFFRAGE_STAGING);
}

static bool exists(struct sim *s, uint64_t id)
{
    return sim_node_of(s, id)->disk.checkpoint.member_id == id;
}

/* Whether a majority of the voters still have their disks, not counting one of them. */
static bool has_quorum(struct sim *s, const struct membership *m, uint64_t without)
{
    size_t count = 0;

    for (const struct cluster_member *it = m->members; it < m->members + m->n; it++)
        count += it->suffrage == SUFFRAGE_VOTER && it->id != without && exists(s, it->id);
    return count > membership_voters(m) / 2;
}

/*
 * Recovery.
 */

static bool same_members(const struct membership *a, const struct membership *b)
{
    for (size_t i = 0; i < a->n && a->n == b->n; i++)
        if (a->members[i].id != b->members[i].id ||
            a->members[i].suffrage != b->members[i].suffrage)
            return false;
    return a->n == b->n;
}

static bool all_agree(struct sim *s)
{
    const struct membership *m = &s->newest.membership;

    for (size_t i = 0; i < m->n; i++) {
        const struct checkpoint *c = &sim_node_of(s, m->members[i].id)->disk.checkpoint;
        if (c->member_id != m->members[i].id || !c->index || !same_members(m, &c->membership))
            return false;
    }
    return true;
}

/* Whether two nodes may be recovered together. That is safe only while neither has batches from a
 * snapshot that its log lacks. */
static bool may_survive_with(const struct sim_node *a, const struct sim_node *b)
{
    return a->disk.checkpoint.index && a->disk.snapshot_commit <= a->disk.log.hard_state.commit &&
           a->disk.checkpoint.index <= a->disk.log.last_index &&
           membership_find(&a->disk.checkpoint.membership, a->disk.checkpoint.member_id) &&
           membership_find(&a->disk.checkpoint.membership, b->disk.checkpoint.member_id);
}

static void add_survivor(struct membership *m, const struct sim_node *n)
{
    const struct checkpoint *c = &n->disk.checkpoint;

    m->members[m->n] = *membership_find(&c->membership, c->member_id);
    m->members[m->n++].suffrage = SUFFRAGE_VOTER;
}

static void recover_node(struct sim_node *n, const struct membership *listed)
{
    cleanup_buf struct buf text = {.max = PEERS_BYTES};
    struct json *peers;
    struct err e = {0};
    struct arena a;

    for (const struct cluster_member *it = listed->members; it < listed->members + listed->n; it++)
        (void)buf_printf(&text, "%c{\"id\":\"%s\",\"address\":\"%s\",\"non_voter\":%s}",
                         text.n ? ',' : '[', it->name, it->address,
                         it->suffrage == SUFFRAGE_VOTER ? "false" : "true");
    (void)buf_printf(&text, "]");
    arena_init(&a, PEERS_BYTES);
    if (json_parse(&a, buf_slice(&text), &peers, &e) < 0 ||
        checkpoint_recover(&n->disk.checkpoint, peers, &e) < 0)
        sim_fail(n->sim, "n%zu cannot be recovered: %s", n->slot, e.msg);
    arena_deinit(&a);
    sim_trace(n, "is recovered with %zu members", listed->n);
    sim_check_checkpoint(n);
}

/* If all members stay, nothing may be lost. If only one or two do, the history ends where their
 * stores end, and their logs may add to it. */
static void recover(struct sim *s, struct sim_node *first)
{
    cleanup_free struct membership *listed = xcalloc(1, sizeof *listed);
    const struct sim_node *second = &s->nodes[rng_below(&s->rng, s->n)];
    const struct checkpoint *c = &first->disk.checkpoint;
    uint64_t last_index = 0;

    if (!c->index || !membership_find(&c->membership, c->member_id))
        return;
    for (size_t i = 0; i < s->n; i++)
        sim_node_crash(&s->nodes[i]);
    bool all_stay = all_agree(s) && sim_chance(s, 400);
    if (all_stay)
        *listed = s->newest.membership;
    else
        add_survivor(listed, first);
    if (!all_stay && second != first && may_survive_with(first, second) &&
        may_survive_with(second, first))
        add_survivor(listed, second);
    for (struct sim_node *n = s->nodes; n < s->nodes + s->n; n++) {
        if (membership_find(listed, n->disk.checkpoint.member_id))
            recover_node(n, listed);
        else
            wipe(n);
        last_index = MAX(last_index, n->disk.records.position.index);
    }
    if (!all_stay) {
        s->last_index = last_index;
        s->acknowledged_index = MIN(s->acknowledged_index, last_index);
    }
    s->served_ns = s->now_ns;
    s->totals.recoveries++;
}

/* The simulation wipes a disk only if the newest membership keeps its quorum. It can still be lost
 * if a membership change was under way. */
static bool has_lost_quorum(struct sim *s, const struct sim_node *n)
{
    return s->now_ns > s->served_ns + LEADERLESS_NS &&
           (!has_quorum(s, &s->newest.membership, 0) ||
            (membership_find(&s->newest.membership, n->disk.checkpoint.member_id) &&
             !has_quorum(s, &n->disk.checkpoint.membership, 0)));
}

void sim_operator_step(struct sim *s)
{
    struct sim_node *n = &s->nodes[rng_below(&s->rng, s->n)];
    uint64_t id = n->disk.checkpoint.member_id;
    /* A removed node may never learn of its removal, if none of the members that it knows is the
     * leader. */
    bool is_left_out = s->calm && id && !membership_find(&s->newest.membership, id) &&
                       s->served_ns + REPLICA_TICK_NS > s->now_ns && all_agree(s);
    /* A store that is ahead of its own log is the hardest case for a recovery. */
    bool log_lags = n->process.status.commit > n->disk.log.last_index && n->process.active_term;

    if (n->process.removed || is_left_out ||
        (sim_fault(s, s->rates.wipe) && membership_find(&s->newest.membership, id) &&
         has_quorum(s, &s->newest.membership, id)))
        wipe(n);
    else if (sim_fault(s, s->rates.recover * (log_lags ? 200 : 1)) ||
             (s->calm && has_lost_quorum(s, n)))
        recover(s, n);
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].process.active_term)
            sim_after(&s->nodes[i], sim_up_to_ms(s, 100), on_request);
}
