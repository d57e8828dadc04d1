/* Clients and operators: they write, read, hand over and change members, wherever they get. */
#include "raft/sim/sim.h"

void sim_propose(struct sim *s, struct node *n)
{
    uint8_t data[DATA_MAX] = {0};
    uint64_t index, term, value = s->next_value++;
    size_t size = 8 + rng_below(&s->rng, sizeof data - 7);
    struct raft_entry e = {.data = slice_of(data, size)};

    memcpy(data, &value, sizeof value);
    if (n->raft->state == RAFT_LEADER) {
        raft_propose(n->raft, RAFT_ENTRY_NORMAL, e.data, &index, &term);
    } else if (n->raft->leader) {
        struct raft_message m = {.type = RAFT_MSG_PROP,
                                 .to = n->raft->leader,
                                 .from = n->id,
                                 .entries = &e,
                                 .nentries = 1};
        net_send(s, n, &m);
    }
}

/* Whoever is removed stops asking for votes when it knows, and may then still be needed by those
 * who do not know yet. A careful operator keeps a majority of the voters at each step. */
static bool is_careful(const struct raft_config *now, const struct raft_change *c)
{
    struct raft_config next;
    size_t voters = 0, kept = 0;

    if (config_change(now, c, &next) < 0)
        return true;
    for (size_t i = 0; i < now->n; i++) {
        int at = config_find(&next, now->members[i].id);
        if (!(now->members[i].roles & RAFT_VOTER))
            continue;
        voters++;
        kept += at >= 0 && (next.members[at].roles & RAFT_VOTER);
    }
    return kept > voters / 2;
}

/* Any change at all: the core has to refuse what is not possible now. */
static void change_members(struct sim *s, struct node *n)
{
    struct raft_change c = {0};
    uint64_t index, term;
    cleanup_buf struct buf b;

    buf_init(&b, DATA_MAX);
    c.nsteps = rng_below(&s->rng, 6);
    c.transition = c.nsteps ? (enum raft_transition)rng_below(&s->rng, 3) : RAFT_AUTO;
    for (size_t i = 0; i < c.nsteps; i++) {
        c.steps[i].type = (enum raft_step_type)rng_below(&s->rng, 4);
        c.steps[i].id = 1 + rng_below(&s->rng, s->n);
    }
    if (c.nsteps && rng_below(&s->rng, 2)) { /* all others than today, or nearly */
        uint64_t voters = rng_u64(&s->rng);
        for (c.nsteps = 0; c.nsteps < s->n; c.nsteps++) {
            c.steps[c.nsteps].type = voters >> c.nsteps & 1 ? RAFT_ADD_VOTER : RAFT_REMOVE;
            c.steps[c.nsteps].id = c.nsteps + 1;
        }
    }
    if (s->weather.careful && !is_careful(raft_members(n->raft), &c))
        return;
    bool v1 = c.nsteps == 1 && c.transition == RAFT_AUTO;
    if (raft_change_encode(&c, v1, &b) == 0 &&
        raft_propose(n->raft, v1 ? RAFT_ENTRY_CONF_CHANGE : RAFT_ENTRY_CONF_CHANGE_V2,
                     buf_slice(&b), &index, &term) == 0)
        s->cut_at = s->now + rng_below(&s->rng, 100); /* while some know of it and others do not */
}

/* Several at once, as after a power failure: so that votes are split. */
static void campaign(struct sim *s)
{
    for (size_t i = 0; i < s->n; i++) {
        if (!sim_runs(s, &s->nodes[i]) || rng_below(&s->rng, 2))
            continue;
        raft_campaign(s->nodes[i].raft);
        node_turn(s, &s->nodes[i]);
    }
}

void sim_clients(struct sim *s)
{
    struct node *n = sim_any(s);

    if (!sim_runs(s, n))
        return;
    if (sim_chance(s, s->weather.propose))
        sim_propose(s, n);
    if (sim_chance(s, s->weather.read))
        raft_read(n->raft, check_read_begin(s));
    if (sim_chance(s, s->weather.transfer))
        raft_transfer(n->raft, 1 + rng_below(&s->rng, s->n));
    if (sim_chance(s, s->weather.campaign))
        campaign(s);
    if (sim_chance(s, s->weather.change))
        change_members(s, n);
    if (sim_chance(s, s->weather.checkpoint))
        node_checkpoint(s, n);
    node_turn(s, n);
}
