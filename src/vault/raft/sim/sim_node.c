/* sim_node: the process around a replica, as in node.c, node_calls.c and node_role.c. */
#include "vault/raft/sim/sim.h"

/*
 * The store's own commits.
 */

static void commit_own(struct sim_node *n, struct sim_event *ev)
{
    struct sim *s = n->sim;
    struct sim_process *p = &n->process;

    p->writer = WRITER_IDLE;
    if (sim_fault(s, s->rates.disk_error)) {
        p->store_failed = true;
        return;
    }
    sim_check_commit(n, &p->batch);
    if (sim_fault(s, s->rates.crash_at_write)) {
        sim_node_crash(n);
        return;
    }
    s->acknowledged_index = MAX(s->acknowledged_index, p->batch.position.index);
    s->totals.acknowledged++;
    if (s->rates.write && sim_chance(s, 400))
        sim_node_write(n);
}

static void append_ended(void *node, int result)
{
    struct sim_node *n = node;

    sim_trace(n, "the append of batch %" PRIu64 " ends with %d", n->process.batch.position.index,
              result);
    if (n->process.writer != WRITER_APPENDS)
        sim_fail(n->sim, "n%zu ends an append that is not under way", n->slot);
    n->process.writer = result == 0 ? WRITER_COMMITS : WRITER_IDLE;
    if (result == 0)
        sim_after(n, sim_disk_delay_ns(n->sim), commit_own);
    else if (result == ERR_NOT_LEADER)
        sim_check_refused(n);
    else
        n->sim->totals.unconfirmed++;
}

void sim_node_write(struct sim_node *n)
{
    struct sim_process *p = &n->process;

    if (!sim_runs(n) || !p->active_term || p->store_failed || p->writer != WRITER_IDLE)
        return;
    sim_check_offer(n);
    p->writer = WRITER_APPENDS;
    int r = replica_append(p->replica, &p->batch, p->active_term, sim_clock_ns(n));
    if (r < 0)
        append_ended(n, r);
}

/*
 * Starting and stopping.
 */

static void start_replica(struct sim_node *n)
{
    static const struct replica_ops ops = {
        sim_network_send, sim_network_send_snapshot, sim_disk_fetch, sim_disk_persist,
        sim_disk_apply,   sim_disk_install,          append_ended};
    const struct sim_disk *d = &n->disk;
    size_t count = d->log.last_index - d->log.snap_index;
    cleanup_free struct raft_entry *entries = xcalloc(count + 1, sizeof *entries);
    const struct log_contents log = {d->log.hard_state, d->log.snap_index, d->log.snap_term,
                                     entries, count};
    struct replica_conf conf = n->sim->conf;
    struct err e = {0};

    for (size_t i = 0; i < count; i++) {
        entries[i] = d->entries[d->log.snap_index + 1 + i];
        if (entries[i].index <= d->checkpoint.index)
            entries[i].data = SLICE_EMPTY;
    }
    conf.ops = &ops;
    conf.ctx = n;
    conf.election_ticks = n->election_ticks;
    sim_trace(n, "starts as %" PRIu64 " at %" PRIu64 ", with the log (%" PRIu64 ", %" PRIu64 "]",
              d->checkpoint.member_id, d->checkpoint.index, d->log.snap_index, d->log.last_index);
    if (d->log.snap_index > d->checkpoint.index)
        sim_fail(n->sim, "n%zu refuses its own disk: the store is older than the log", n->slot);
    if (replica_new(&conf, &d->checkpoint, &log, sim_clock_ns(n), &n->process.replica, &e) < 0)
        sim_fail(n->sim, "n%zu refuses its own disk: %s", n->slot, e.msg);
    n->process.state = SIM_RUNNING;
}

static void tick(struct sim_node *n, struct sim_event *ev)
{
    if (sim_runs(n))
        replica_tick(n->process.replica, sim_clock_ns(n), rng_u64(&n->sim->rng));
    sim_after(n, REPLICA_TICK_NS * 1000 / n->clock_permille + 1, tick);
}

void sim_node_boot(struct sim_node *n)
{
    n->process.state = SIM_STOPPED;
    sim_after(n, sim_up_to_ms(n->sim, 100), tick);
}

void sim_node_crash(struct sim_node *n)
{
    if (n->process.state == SIM_DOWN)
        return;
    sim_trace(n, "crashes");
    sim_disk_close(n);
    replica_free(n->process.replica);
    n->process = (struct sim_process){0};
    n->boots++;
    n->starts++;
    n->down_until_ns = n->sim->now_ns + sim_up_to_ms(n->sim, sim_chance(n->sim, 500) ? 100 : 5000);
}

void sim_node_fail(struct sim_node *n, const char *why)
{
    struct sim_process *p = &n->process;

    if (!sim_runs(n))
        return;
    sim_trace(n, "stops its replica: %s", why);
    p->state = SIM_DRAINING;
    p->status = (struct replica_status){0};
    p->active_term = p->change_until_ns = 0;
    p->retry_ns = n->sim->now_ns + sim_up_to_ms(n->sim, 500);
    memset(p->heard_id, 0, sizeof p->heard_id);
    memset(p->snapshot_to, 0, sizeof p->snapshot_to);
    n->starts++;
    if (p->writer == WRITER_APPENDS)
        append_ended(n, STORE_UNCONFIRMED);
}

static void start_or_stop_replica(struct sim_node *n)
{
    struct sim_process *p = &n->process;

    if (p->store_failed)
        sim_node_fail(n, "the store could not keep a batch");
    p->store_failed = false;
    if (p->removed)
        sim_node_fail(n, "it was removed");
    if (p->state == SIM_DRAINING && !p->jobs) {
        replica_free(take_ptr(&p->replica));
        sim_disk_close(n);
        p->state = SIM_STOPPED;
    }
    if (p->state == SIM_STOPPED && !p->removed && n->sim->now_ns >= p->retry_ns)
        start_replica(n);
}

/*
 * The turn.
 */

static void run_replica(struct sim_node *n)
{
    struct err e;

    if (!sim_runs(n))
        return;
    if (replica_turn(n->process.replica, sim_clock_ns(n), &e) < 0)
        sim_fail(n->sim, "n%zu stops by itself: %s", n->slot, e.msg);
    replica_status(n->process.replica, &n->process.status);
}

static void choose_role(struct sim_node *n)
{
    struct sim_process *p = &n->process;

    if (p->active_term && (!p->status.ready || p->status.term != p->active_term)) {
        sim_trace(n, "is no longer active");
        p->active_term = 0;
    }
    if (!p->active_term && sim_clock_ns(n) < p->status.lease_until_ns) {
        sim_trace(n, "is active in term %" PRIu64, p->status.term);
        p->active_term = p->status.term;
        n->sim->totals.terms++;
        replica_set_autopilot(p->replica, &n->sim->autopilot);
    }
    if (p->active_term)
        n->sim->served_ns = n->sim->now_ns;
}

void sim_node_turn(struct sim_node *n)
{
    if (n->process.state == SIM_DOWN)
        return;
    run_replica(n);
    sim_operator_take_change(n);
    choose_role(n);
    start_or_stop_replica(n);
    run_replica(n);
    if (sim_runs(n))
        sim_disk_flush(n);
    sim_check_leases(n->sim);
}
