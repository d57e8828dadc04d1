/* The member's life: open, recover, start, stop; and what others may ask of it. */
#include "etcd/server/server_internal.h"

#include <unistd.h>

#include "base/log.h"
#include "crypto/locked.h"
#include "etcd/server/passwords.h"

_Noreturn void server_die(const char *what, const char *detail)
{
    log_fatal("etcdserver", what, LOG_STR("error", detail));
    _exit(6);
}

/* --- life --- */

static struct server *new_server(const struct etcd_conf *conf, struct machine *m,
                                 struct tls_context *peer_tls)
{
    struct server *s = xcalloc(1, sizeof *s);

    s->conf = conf;
    s->machine = m;
    s->clock = m->clock;
    s->network = m->network;
    m->woken = server_woken;
    m->ctx = s;
    s->peer_tls = peer_tls;
    s->started_wall_ns = clock_wall_ns(&s->clock);
    rng_seed(&s->rng, m->random(m));
    list_init(&s->compaction.waits);
    list_init(&s->large.later);
    list_init(&s->jobs.waiting);
    list_init(&s->snapshots);
    list_init(&s->outgoing.transfers);
    list_init(&s->tickers);
    list_init(&s->checkpoint.waits);
    uv_sem_init(&s->checkpoint.synced, 0);
    server_write_init(s);
    server_read_init(s);
    server_long_init(s);
    server_fetch_init(s);
    server_usage_init(s);
    server_defrag_init(s);
    server_propose_init(s);
    server_auth_init(s);
    server_metrics_init(&s->metrics);
    return s;
}

static void on_peers_stopped(void *ctx)
{
    *(bool *)ctx = true;
}

static void stop_peers(struct server *s)
{
    bool stopped = false;

    if (!s->peers)
        return;
    s->network->stop(s->peers, on_peers_stopped, &stopped);
    while (!stopped)
        s->machine->turn(s->machine);
}

/* Nobody here knows whether the other members still have their data. */
static void advise_to_rejoin(const struct server *s)
{
    const char *list = s->conf->initial_cluster;

    if (s->cluster.n > 1 || (list && strchr(list, ',')))
        log_error(
            "etcdserver", "this member's data are damaged",
            LOG_STR(
                "advice",
                "if the other members are healthy, 'etcdctl member remove' it there and "
                "'etcdctl member add' it again; here: move the data directory aside and start with "
                "--initial-cluster-state existing" REPLACE_IN_FLEET));
}

/* What is asked for and cannot be had is no reason not to serve. */
static void meet_wishes(const struct etcd_conf *c)
{
    int r = c->memory_mlock ? locked_process(true) : 0;

    if (r < 0)
        log_warn("etcdserver", "--memory-mlock has no effect", LOG_STR("error", err_text(r)),
                 LOG_STR("advice", "it needs LimitMEMLOCK=infinity in the unit, or CAP_IPC_LOCK"));
    if (!c->initial_check)
        log_warn("etcdserver", "--experimental-initial-corrupt-check=false has no effect here",
                 LOG_STR("reason", "it is always on"));
    for (char **gate = c->feature_gates; gate && *gate; gate++)
        if (etcd_gate_unmet(*gate))
            log_warn("etcdserver", "this one of --feature-gates has no effect here",
                     LOG_STR("gate", *gate), LOG_STR("reason", etcd_gate_unmet(*gate)));
}

int server_open(const struct etcd_conf *conf, struct machine *m, struct tls_context *peer_tls,
                struct server **ret, struct err *e)
{
    struct server *s = new_server(conf, m, peer_tls);
    int r = server_open_conf(s, e);

    meet_wishes(conf);
    if (r == 0)
        r = server_open_member(s, e);
    if (r == 0)
        r = server_catch_up(s, e);
    if (r == 0)
        r = server_check_data(s, e);
    if (r < 0) {
        if (r == ERR_DATA_DAMAGED)
            advise_to_rejoin(s);
        err_wrap(e, r, "start member '%s'", conf->name);
        s->stopping = true;
        while (s->jobs.open) /* they hold s */
            m->turn(m);
        stop_peers(s);
        m->close(m);
        server_free(s);
        return r;
    }
    server_know_members(s);
    for (size_t i = 0; i < s->met.n; i++)
        if (s->met.members[i].id != s->member_id)
            s->network->set(s->peers, s->met.members[i].id, s->met.members[i].peer_urls);
    server_publish(s);
    server_turn(s);
    *ret = s;
    return 0;
}

void server_start(struct server *s, struct io_server *io, void (*on_ready)(void *ctx), void *ctx)
{
    s->io = io;
    s->started = true;
    server_fetch_tick(s);
    s->readiness.on_ready = on_ready;
    s->readiness.ctx = ctx;
    server_tick_start(s);
    server_spare_maybe(s);
    server_ready_maybe(s);
    if (cluster_removed(&s->cluster, s->member_id))
        server_left(s);
}

void server_stop(struct server *s)
{
    if (s->stopping)
        return;
    server_turn(s);
    s->stopping = true;
    server_fetch_tick(s);
    db_views_stop(s->db); /* checks, hashes and copies of a large store would take minutes */
    passwords_close(take_ptr(&s->passwords));
    server_wake_committed(s);
    while (s->jobs.open || log_writer_busy(s->writer))
        s->machine->turn(s->machine);
    server_fail_pending(s);
    server_fail_reads(s);
    stop_peers(s);
    server_finish_store(s);
    if (s->started)
        server_tick_stop(s);
    s->machine->close(s->machine);
}

void server_free(struct server *s)
{
    if (!s)
        return;
    server_fail_pending(s); /* a start that failed */
    server_forget_later(s);
    server_long_free(s);
    server_usage_free(s);
    watch_hub_free(s->watches);
    s->network->free(s->peers);
    server_transfers_free(s);
    log_writer_free(s->writer);
    raft_free(s->raft);
    wal_close(s->wal);
    server_close_store(s);
    server_write_free(s);
    server_propose_free(s);
    server_auth_free(s);
    access_log_close(s->access_log);
    cluster_deinit(&s->met);
    free(s->versions.round);
    free(s->snap_dir);
    uv_sem_destroy(&s->checkpoint.synced);
    free(s);
}

/* --- queries --- */

void server_header(const struct server *s, Etcdserverpb__ResponseHeader *h)
{
    struct raft_status st;

    raft_status(s->raft, &st);
    h->cluster_id = s->cluster_id;
    h->member_id = s->member_id;
    h->revision = mvcc_revision(s->mvcc);
    h->raft_term = st.term;
}

int server_read_check(const struct server *s, bool serializable)
{
    struct raft_status st;

    if (serializable)
        return server_history_disputed(s) ? ERR_CORRUPT : 0;
    raft_status(s->raft, &st);
    return st.leader == 0 ? ERR_NO_LEADER : 0;
}

void server_raft_status(const struct server *s, struct raft_status *ret)
{
    raft_status(s->raft, ret);
}

void server_peer_metrics(const struct server *s, struct buf *out)
{
    if (s->network->metrics)
        s->network->metrics(s->peers, out);
}

void server_stats(const struct server *s, struct server_stats *ret)
{
    *ret = s->stats;
    ret->views = s->views;
    ret->access_lines_lost = s->access_log ? access_log_lost(s->access_log) : 0;
    ret->proposals_pending = s->proposals.n;
    ret->applying_snapshot = s->incoming.receiving || server_is_installing(s);
}

const struct etcd_conf *server_conf(const struct server *s)
{
    return s->conf;
}
struct alarm_set *server_alarms(struct server *s)
{
    return &s->alarms;
}
struct mvcc *server_mvcc(struct server *s)
{
    return s->mvcc;
}
bool server_writes_aside(const struct server *s)
{
    return s->large.aside != NULL;
}
struct db *server_db(struct server *s)
{
    return s->db;
}
struct lease_set *server_leases(struct server *s)
{
    return s->leases;
}
struct watch_hub *server_watches(struct server *s)
{
    return s->watches;
}
struct list *server_snapshots(struct server *s)
{
    return &s->snapshots;
}
struct rng *server_rng(struct server *s)
{
    return &s->rng;
}
uint64_t server_now_ns(const struct server *s)
{
    return clock_mono_ns(&s->clock);
}
uint64_t server_cluster_id(const struct server *s)
{
    return s->cluster_id;
}
uint64_t server_member_id(const struct server *s)
{
    return s->member_id;
}

struct server_metrics *server_metrics(struct server *s)
{
    return &s->metrics;
}
double server_start_seconds(const struct server *s)
{
    return (double)s->started_wall_ns / (double)NS_PER_S;
}

int server_move_leader(struct server *s, uint64_t to)
{
    const struct member *m = cluster_member(&s->cluster, to);
    int r = !server_leads(s) ? ERR_NOT_LEADER : !m || m->is_learner ? ERR_BAD_TRANSFEREE : 0;

    if (r == 0 && to != s->member_id)
        r = raft_transfer(s->raft, to);
    if (r == 0 && to != s->member_id)
        s->lead.handover.began_ns = server_now_ns(s);
    if (r == 0)
        server_turn_soon(s);
    return r;
}
