/*
 * A member that hears anything at all, from a network that anybody may speak on: the core may
 * refuse it, follow it or be misled by it, but its own invariants hold, and it reads no memory that
 * is not its own. The shell around it does as it should.
 */
#include "raft/raft.h"

struct input {
    const uint8_t *p;
    size_t n;
};

static uint64_t take(struct input *in, uint64_t below)
{
    if (!in->n)
        return 0;
    in->n--;
    return *in->p++ % below;
}

static void hear(struct raft *r, struct input *in)
{
    static const uint8_t update[] = {0x10, 2, 0x18, 7};
    struct raft_entry entries[4];
    struct raft_snapshot s = {.index = take(in, 12), .term = take(in, 6)};
    struct raft_message m = {
        .type = (enum raft_message_type)take(in, RAFT_MESSAGE_TYPES + 2),
        .to = 1,
        .from = take(in, 6),
        .term = take(in, 6),
        .index = take(in, 12),
        .log_term = take(in, 6),
        .commit = take(in, 12),
        .reject = take(in, 2),
        .reject_hint = take(in, 12),
        .entries = entries,
        .nentries = take(in, 5),
        .context_n = take(in, RAFT_CONTEXT_MAX + 2),
    };

    for (size_t i = 0; i < m.nentries; i++) {
        entries[i] = (struct raft_entry){.term = m.log_term + take(in, 2),
                                         .index = m.index + 1 + i + (take(in, 20) == 7),
                                         .type = (enum raft_entry_type)take(in, 4)};
        entries[i].data = slice_of(update, take(in, sizeof update + 1));
    }
    for (uint64_t id = 1; id < 6; id++)
        (void)config_add(&s.config, id, (unsigned)take(in, 16));
    if (m.type != RAFT_MSG_SNAP || take(in, 8))
        m.snapshot = &s;
    m.context[7] = (uint8_t)take(in, 8);
    (void)raft_step(r, &m);
}

static void apply(struct raft *r, const struct raft_ready *rd)
{
    for (size_t i = 0; i < rd->ncommitted; i++) {
        struct raft_change c;
        bool v1 = rd->committed[i].type == RAFT_ENTRY_CONF_CHANGE;
        if (rd->committed[i].type != RAFT_ENTRY_NORMAL &&
            raft_change_decode(rd->committed[i].data, v1, &c) == 0)
            (void)raft_apply_change(r, &c);
    }
    if (rd->ncommitted)
        raft_applied(r, rd->committed[rd->ncommitted - 1].index);
}

static void work(struct raft *r)
{
    struct raft_ready rd;

    while (raft_ready(r, &rd)) {
        const struct raft_entry *last = rd.nentries ? &rd.entries[rd.nentries - 1] : NULL;
        uint64_t index = last ? last->index : 0, term = last ? last->term : 0;
        apply(r, &rd);
        if (rd.must_sync)
            raft_persisted(r, index, term);
        if (rd.snapshot)
            raft_installed(r, rd.snapshot->index);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint64_t voters[] = {1, 2, 3};
    struct input in = {data, size};
    struct raft_conf conf = {.id = 1,
                             .voters = voters,
                             .nvoters = 1 + take(&in, 3),
                             .unapplied_max = 20,
                             .uncommitted_bytes_max = 20,
                             .pre_vote = take(&in, 2),
                             .tail_max = 3};
    struct raft *r;
    struct err e = {0};
    uint64_t index, term;

    if (raft_new(&conf, &(struct raft_hard_state){0}, 0, 0, 0, 0, 0, &r, &e) < 0)
        abort();
    while (in.n) {
        switch (take(&in, 10)) {
        case 0:
            raft_tick(r, take(&in, 10));
            break;
        case 1:
            raft_campaign(r);
            break;
        case 2:
            (void)raft_propose(r, (enum raft_entry_type)take(&in, 4),
                               slice_of("\x10\x02\x18\x07", take(&in, 5)), &index, &term);
            break;
        case 3:
            (void)raft_read(r, 1 + take(&in, 9));
            break;
        case 4:
            (void)raft_transfer(r, take(&in, 6));
            break;
        default:
            hear(r, &in);
        }
        if (take(&in, 3))
            work(r);
    }
    raft_free(r);
    return 0;
}
