#include "vault/raft/rpc_metrics.h"

#include "base/clock.h"

static const struct rpc_kind {
    const char *name;
    bool outgoing;
    enum raft_message_type request, response;
} kinds[RPC_KINDS] = {
    {"raft.replication.appendEntries.rpc", true, RAFT_MSG_APP, RAFT_MSG_APP_RESP},
    {"raft.replication.heartbeat", true, RAFT_MSG_HEARTBEAT, RAFT_MSG_HEARTBEAT_RESP},
    {"raft.rpc.appendEntries", false, RAFT_MSG_APP, RAFT_MSG_APP_RESP},
    {"raft.rpc.processHeartbeat", false, RAFT_MSG_HEARTBEAT, RAFT_MSG_HEARTBEAT_RESP},
    {"raft.rpc.requestVote", false, RAFT_MSG_VOTE, RAFT_MSG_VOTE_RESP},
};

struct series_set raft_metrics = SERIES_SET_INIT;

void rpc_metrics_observe(const char *const *id, uint64_t began_ns)
{
    const uint64_t now_ns = clock_mono_ns(&clock_system);

    series_observe(&raft_metrics, id, now_ns - began_ns, now_ns);
}

void rpc_metrics_note(struct rpc_timers *timers, const char *peer, const struct raft_message *m,
                      bool sent)
{
    const bool appends = m->type == RAFT_MSG_APP;

    if (appends && !m->nentries)
        return;
    if (appends && sent)
        series_add(&raft_metrics, SERIES("raft.replication.appendEntries.logs", "peer_id", peer),
                   m->nentries);
    for (size_t i = 0; i < RPC_KINDS; i++) {
        const struct rpc_kind *k = &kinds[i];
        struct rpc_timer *t = &timers->of[i];
        const bool runs = t->began_ns && t->term == m->term;
        if (!runs && m->type == k->request && sent == k->outgoing) {
            *t = (struct rpc_timer){clock_mono_ns(&clock_system), m->term,
                                    appends ? m->index + m->nentries : 0};
        } else if (runs && m->type == k->response && sent != k->outgoing &&
                   (m->reject || m->index >= t->index)) {
            rpc_metrics_observe(k->outgoing ? SERIES(k->name, "peer_id", peer) : SERIES(k->name),
                                t->began_ns);
            t->began_ns = 0;
        }
    }
}
