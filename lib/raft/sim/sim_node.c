/*
 * The shell around a core, with a disk that takes time. Entries are read from the core's own memory
 * when the disk gets to them, as late as the interface allows, so that the sanitizers see what is
 * freed too early.
 */
#include "raft/sim/sim.h"

void disk_put(struct disk *d, const struct sim_entry *e)
{
    if (e->index >= d->cap) {
        d->cap = MAX(2 * d->cap, (size_t)e->index + 256);
        d->log = xrealloc(d->log, d->cap * sizeof d->log[0]);
    }
    assert(e->index > d->snap_index && e->index <= d->last + 1);
    d->log[e->index] = *e;
    d->last = e->index;
}

static uint64_t disk_term(const struct disk *d, uint64_t index)
{
    return index == d->snap_index ? d->snap_term : d->log[index].term;
}

/* --- starting and crashing --- */

static void restore(struct sim *s, struct node *n)
{
    const struct disk *d = &n->disk;
    /* Or the shell saves itself the reading of what is applied. */
    uint64_t terms = sim_chance(s, 800) ? 1 : d->machine.applied - rng_below(&s->rng, 3);

    for (uint64_t i = d->snap_index + 1; i <= d->last; i++) {
        const struct sim_entry *x = &d->log[i];
        struct raft_entry e = {x->term, x->index, x->type, slice_of(x->data, x->n)};
        int rc = i > d->machine.applied ? raft_restore(n->raft, &e)
                 : i >= terms           ? raft_restore_term(n->raft, i, x->term)
                                        : 0;
        if (rc < 0)
            sim_fail(s, "%" PRIu64 " does not take back entry %" PRIu64 ": %d", n->id, i, rc);
    }
}

void node_start(struct sim *s, struct node *n)
{
    const struct disk *d = &n->disk;
    struct raft_conf conf = {
        .id = n->id,
        .config = &d->machine.config,
        .unapplied_max = 200,
        .uncommitted_bytes_max = 2000,
        .pre_vote = s->seed % 4 != 0,
        .message_bytes_max = s->weather.message_bytes,
        .window_max = 4,
        .window_bytes_max = 600,
        .tail_max = s->seed % 3 * 20 + 1,
        .tail_bytes_max = 1000,
    };
    struct err e = {0};

    int rc = raft_new(&conf, &d->hs, d->snap_index, d->snap_term, d->last, disk_term(d, d->last),
                      d->machine.applied, &n->raft, &e);
    if (rc < 0)
        sim_fail(s, "%" PRIu64 " does not start: %s", n->id, e.msg);
    n->machine = d->machine;
    n->up = true;
    n->paused_until = n->commit_seen = n->term_seen = 0;
    restore(s, n);
    sim_trace(s, "%" PRIu64 " starts: term %" PRIu64 ", log %" PRIu64 "..%" PRIu64, n->id,
              d->hs.term, d->snap_index, d->last);
}

static void write_entries(struct node *n, const struct event *e, size_t upto)
{
    struct event copy = {0};

    event_copy_entries(&copy, e->given, upto);
    for (size_t i = 0; i < upto; i++)
        disk_put(&n->disk, &copy.entries[i]);
    free(copy.entries);
}

static void written(struct sim *s, struct event *e);
static void installed(struct sim *s, struct event *e);

static void install(struct node *n, const struct event *e)
{
    n->disk.hs = e->hs;
    n->disk.machine = e->machine;
    n->disk.snap_index = n->disk.last = e->snapshot.index;
    n->disk.snap_term = e->snapshot.term;
}

/* Of what was being written any first part may be on the disk. */
static void write_some(struct sim *s, struct node *n)
{
    bool whole = true;

    for (uint64_t number = 0; whole && number < s->events_made; number++) {
        struct event *e = NULL;
        for (size_t i = 0; i < s->nevents; i++)
            if (s->events[i]->number >= number && (!e || s->events[i]->number < e->number) &&
                s->events[i]->node == (size_t)(n - s->nodes) && s->events[i]->life == n->life &&
                (s->events[i]->run == written || s->events[i]->run == installed))
                e = s->events[i];
        if (!e)
            return;
        number = e->number;
        whole = sim_chance(s, 500);
        if (e->run == installed) {
            if (whole)
                install(n, e);
            continue;
        }
        if (e->hs_changed)
            n->disk.hs = e->hs;
        write_entries(n, e, whole ? e->nentries : rng_below(&s->rng, e->nentries + 1));
    }
}

void node_crash(struct sim *s, struct node *n)
{
    if (sim_chance(s, 700))
        write_some(s, n);
    raft_free(take_ptr(&n->raft));
    n->up = false;
    n->life++;
    n->disk.free_at = 0;
    sim_trace(s, "%" PRIu64 " crashes", n->id);
}

/* --- what the core asks for --- */

static struct node *owner(struct sim *s, const struct event *e)
{
    struct node *n = &s->nodes[e->node];
    return n->up && n->life == e->life ? n : NULL;
}

static void written(struct sim *s, struct event *e)
{
    struct node *n = owner(s, e);

    if (!n)
        return;
    if (e->hs_changed)
        n->disk.hs = e->hs;
    size_t first = e->nentries > 1 && sim_chance(s, 300) ? e->nentries / 2 : 0;
    if (first) { /* the frame was full: in parts */
        write_entries(n, e, first);
        raft_persisted(n->raft, n->disk.last, disk_term(&n->disk, n->disk.last));
        e->given += first;
        e->nentries -= first;
        node_turn(s, n);
    }
    write_entries(n, e, e->nentries);
    raft_persisted(n->raft, n->disk.last, disk_term(&n->disk, n->disk.last));
    node_turn(s, n);
}

static void applied(struct sim *s, struct event *e)
{
    struct node *n = owner(s, e);

    if (!n)
        return;
    for (size_t i = 0; i < e->nentries; i++) {
        check_applied(s, n, &e->given[i]);
        if (e->given[i].type == RAFT_ENTRY_NORMAL)
            continue;
        struct raft_change c;
        int rc =
            raft_change_decode(e->given[i].data, e->given[i].type == RAFT_ENTRY_CONF_CHANGE, &c);
        if (rc == 0)
            rc = raft_apply_change(n->raft, &c);
        if (rc < 0)
            sim_fail(s, "%" PRIu64 " cannot apply the change of members at %" PRIu64, n->id,
                     e->given[i].index);
        n->machine.config = *raft_members(n->raft);
        s->changes++;
    }
    raft_applied(n->raft, n->machine.applied);
    node_turn(s, n);
}

static void installed(struct sim *s, struct event *e)
{
    struct node *n = owner(s, e);

    if (!n)
        return;
    install(n, e);
    n->machine = e->machine;
    s->installs++;
    raft_installed(n->raft, e->snapshot.index);
    node_turn(s, n);
}

static void fetched(struct sim *s, struct event *e)
{
    struct node *n = owner(s, e);
    struct raft_entry entries[16];
    struct raft_message m;

    if (!n)
        return;
    for (size_t i = 0; i < e->nentries; i++) {
        const struct sim_entry *x = &e->entries[i];
        entries[i] = (struct raft_entry){x->term, x->index, x->type, slice_of(x->data, x->n)};
    }
    s->fetched += e->nentries;
    if (raft_fetched(n->raft, e->to, entries, e->nentries, &m))
        net_send(s, n, &m);
    node_turn(s, n);
}

/* Reads now, and says so later: the log may have changed since. */
static void fetch(struct sim *s, struct node *n, const struct raft_fetch *f)
{
    bool slow = !s->calm && sim_chance(s, 400);
    struct event *e = event_add(s, s->now + rng_below(&s->rng, slow ? 300 : 10), fetched, n);
    size_t bytes = 0;

    e->to = f->to;
    e->entries = xmalloc(16 * sizeof e->entries[0]);
    for (uint64_t i = f->first; i <= f->last && e->nentries < 16; i++) {
        if (i <= n->disk.snap_index || i > n->disk.last)
            return;
        bytes += n->disk.log[i].n;
        if (e->nentries && bytes > f->bytes_max)
            return;
        e->entries[e->nentries++] = n->disk.log[i];
    }
}

static uint64_t disk_time(struct sim *s, struct node *n)
{
    uint64_t slowest = s->calm ? 1 : s->weather.disk_max * n->disk.slowness;
    bool behind = n->disk.free_at > s->now + 100;
    uint64_t at = MAX(n->disk.free_at, s->now) + (behind ? 0 : rng_below(&s->rng, slowest + 1));

    if (!s->calm && !behind && sim_chance(s, s->weather.disk_stall))
        at += 200;
    return n->disk.free_at = at;
}

static void take(struct sim *s, struct node *n, const struct raft_ready *rd)
{
    sim_trace(s,
              "%" PRIu64 " has term %" PRIu64 " vote %" PRIu64 " commit %" PRIu64
              ": %zu to write from %" PRIu64 ", %zu to apply from %" PRIu64 "%s",
              n->id, rd->hard_state.term, rd->hard_state.vote, rd->hard_state.commit, rd->nentries,
              rd->nentries ? rd->entries[0].index : 0, rd->ncommitted,
              rd->ncommitted ? rd->committed[0].index : 0, rd->snapshot ? ", a snapshot" : "");
    for (size_t i = 0; i < rd->nmessages; i++)
        net_send(s, n, &rd->messages[i]);
    for (size_t i = 0; i < rd->nfetches; i++)
        fetch(s, n, &rd->fetches[i]);
    if (rd->must_sync || rd->snapshot) {
        struct event *e = event_add(s, disk_time(s, n), rd->snapshot ? installed : written, n);
        e->hs = rd->hard_state;
        e->hs_changed = rd->hard_state_changed;
        e->given = rd->entries;
        e->nentries = rd->nentries;
        if (rd->snapshot) {
            e->snapshot = *rd->snapshot;
            e->machine = n->incoming;
            assert(n->incoming.applied == rd->snapshot->index);
        }
    }
    if (rd->ncommitted) {
        n->applies_at = MAX(n->applies_at,
                            s->now + (s->calm ? 0 : rng_below(&s->rng, s->weather.apply_max + 1)));
        struct event *e = event_add(s, n->applies_at, applied, n);
        e->given = rd->committed;
        e->nentries = rd->ncommitted;
    }
    for (size_t i = 0; i < rd->nreads; i++)
        check_read_end(s, n, rd->reads[i]);
}

void node_turn(struct sim *s, struct node *n)
{
    struct raft_ready rd;

    check_node(s, n);
    while (raft_ready(n->raft, &rd))
        take(s, n, &rd);
    check_node(s, n);
}

/* The state machine is made durable, and the log cut somewhere behind it. */
void node_checkpoint(struct sim *s, struct node *n)
{
    struct disk *d = &n->disk;

    if (n->raft->install != INSTALL_NONE)
        return;
    d->machine = n->machine;
    uint64_t cut = d->snap_index + rng_below(&s->rng, d->machine.applied - d->snap_index + 1);
    d->snap_term = disk_term(d, cut);
    d->snap_index = cut;
    raft_compacted(n->raft, cut);
}
