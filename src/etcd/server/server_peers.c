/* What other members and the core say to each other, and the old entries that only the disk has. */
#include "etcd/server/server_internal.h"

#include "base/log.h"
#include "wal/wal_read.h"

/* --- from the core to the others --- */

static void fetch(struct server *s, const struct raft_fetch *f);

void server_send(struct server *s, const struct raft_ready *rd)
{
    size_t sent = 0;

    for (size_t i = 0; i < rd->nmessages; i++) {
        const struct raft_message *m = &rd->messages[i];
        bool admitted = server_history_admits(s, m->to);
        if (admitted && m->type != RAFT_MSG_SNAP)
            continue;
        s->network->send(s->peers, rd->messages + sent, i - sent);
        if (admitted && server_may_send_snapshot(s, m->to))
            server_send_snapshot(s, m);
        else if (m->type == RAFT_MSG_SNAP)
            raft_snapshot_sent(s->raft, m->to, false);
        sent = i + 1;
    }
    if (rd->nmessages > sent)
        s->network->send(s->peers, rd->messages + sent, rd->nmessages - sent);
    for (size_t i = 0; i < rd->nfetches; i++)
        fetch(s, &rd->fetches[i]);
}

/* --- old entries, which only the disk has --- */

#define FETCH_LOG_INTERVAL_NS (60 * NS_PER_S)

struct fetch_job {
    struct server *server;
    struct raft_fetch f;
    struct wal_entries found;
    bool replaced; /* The first reading found entries that a later segment has replaced. */
};

static int fetch_run(void *arg)
{
    struct fetch_job *j = arg;

    return (j->replaced ? wal_read : wal_read_unchecked)(j->server->wal, j->f.first, j->f.last,
                                                         j->f.bytes_max, &j->found);
}

/* The read is repeated after each heartbeat, so a lasting failure is logged only now and then. */
static void log_failed_fetch(struct server *s, const struct raft_fetch *f, int code)
{
    if (server_now_ns(s) < s->lead.fetch_quiet_until_ns)
        return;
    s->lead.fetch_quiet_until_ns = server_now_ns(s) + FETCH_LOG_INTERVAL_NS;
    log_error("etcdserver", "cannot read the log for a member that is behind",
              LOG_HEX("remote-peer-id", f->to), LOG_U64("index", f->first),
              LOG_STR("error", err_text(code)),
              LOG_STR("advice",
                      "check this member's disk, or let another lead with 'etcdctl move-leader'"));
}

static void fetch_after(void *arg, int result)
{
    struct fetch_job *j = arg;
    struct server *s = j->server;
    const struct raft_entry *last = j->found.n ? &j->found.list[j->found.n - 1] : NULL;
    struct raft_message m;

    if (last && !j->replaced && raft_term_at(s->raft, last->index) != last->term) {
        j->replaced = true;
        wal_entries_deinit(&j->found);
        server_offload_short(s, fetch_run, fetch_after, j);
        return;
    }
    if (result < 0)
        log_failed_fetch(s, &j->f, result);
    if (raft_fetched(s->raft, j->f.to, j->found.list, result == 0 ? j->found.n : 0, &m) &&
        server_history_admits(s, m.to))
        s->network->send(s->peers, &m, 1);
    wal_entries_deinit(&j->found);
    free(j);
    if (!s->stopping)
        server_turn(s);
}

static void fetch(struct server *s, const struct raft_fetch *f)
{
    struct fetch_job *j = xcalloc(1, sizeof *j);

    j->server = s;
    j->f = *f;
    server_offload_short(s, fetch_run, fetch_after, j);
}

/* --- from the others to the core --- */

/* Upstream's members can be told to take requests of any size. */
static bool fits_the_log(const struct raft_message *m)
{
    for (size_t i = 0; i < m->nentries; i++)
        if (WAL_ENTRY_BYTES(m->entries[i].data.n) + WAL_FRAME_OVERHEAD > WAL_FRAME_BYTES_MAX)
            return false;
    return true;
}

void server_hear(struct server *s, const struct raft_message *m)
{
    if (!server_may_hear(s, m))
        return;
    if (!server_history_admits(s, m->from)) {
        server_history_heard(s, m->from);
        return;
    }
    if (!fits_the_log(m)) {
        log_error("raft", "dropped a message with an entry that is too large for the log",
                  LOG_HEX("from", m->from),
                  LOG_STR("advice", "give no member a --max-request-bytes above 10485760"));
        return;
    }
    int r = m->type == RAFT_MSG_PROP ? server_hear_proposals(s, m) : raft_step(s->raft, m);

    if (r == ERR_DATA_DAMAGED)
        server_die("this member has lost entries that it had promised to hold",
                   "its data directory is an older copy, or another process runs on a copy of it. "
                   "If there is no such process: 'etcdctl member remove' this member, move the "
                   "directory aside, and 'etcdctl member add' it again" REPLACE_IN_FLEET);
    if (r == ERR_MALFORMED)
        log_warn("raft", "dropped a message that makes no sense", LOG_HEX("from", m->from),
                 LOG_U64("type", m->type));
}

/* What it leads to is done once all that has arrived was heard. */
static void on_message(void *ctx, const struct raft_message *m)
{
    struct server *s = ctx;

    if (s->stopping)
        return;
    server_hear(s, m);
    server_turn_soon(s);
}

static void on_snapshot(void *ctx, const struct raft_message *m, struct slice v2, const char *path)
{
    if (server_history_admits(ctx, m->from))
        server_receive_snapshot(ctx, m, v2, path);
    else
        unlink(path);
}

static void on_unreachable(void *ctx, uint64_t id)
{
    struct server *s = ctx;

    raft_unreachable(s->raft, id);
}

static bool is_removed(void *ctx, uint64_t id)
{
    const struct server *s = ctx;

    return cluster_removed(&s->cluster, id);
}

/* Members that have applied our removal end their streams to us. While a majority keeps them, the
 * one that says so has left the cluster itself, by --force-new-cluster, or the others will follow.
 */
static void on_we_are_removed(void *ctx)
{
    struct server *s = ctx;
    size_t with_us = 0;

    for (size_t i = 0; i < s->cluster.n; i++) {
        const struct member *m = &s->cluster.members[i];
        with_us += !m->is_learner &&
                   (m->id == s->member_id || s->network->active_since_ns(s->peers, m->id));
    }
    if (with_us <= cluster_voters(&s->cluster) / 2)
        server_left(s);
}

int server_peers_open(struct server *s, struct tls_context *tls, struct err *e)
{
    struct peers_conf c = {.cluster_id = s->cluster_id,
                           .member_id = s->member_id,
                           .peer_urls = s->conf->initial_advertise_peer_urls,
                           .tls = tls,
                           .source = s->conf->peer_source,
                           .election_ms = s->conf->election_ms,
                           .snap_dir = s->snap_dir,
                           .is_removed = is_removed,
                           .message = on_message,
                           .snapshot = on_snapshot,
                           .on_unreachable = on_unreachable,
                           .snapshot_sent = server_snapshot_sent,
                           .we_are_removed = on_we_are_removed,
                           .ctx = s};

    return s->network->open(s->machine, &c, &s->peers, e);
}
