/* Who belongs to the cluster: what each member does when that changes, what it tells of itself, and
 * which changes are too dangerous to be asked for. */
#include "etcd/server/server_internal.h"

#include "base/log.h"
#include "wire/http/http2_guard.h"

#define HEALTHY_NS    (5 * NS_PER_S) /* heard from for so long: upstream's HealthInterval */
#define READY_PERCENT 90             /* of the leader's log that a learner must hold to vote */

/* --- when it has changed --- */

void server_know_members(struct server *s)
{
    for (size_t i = 0; i < s->cluster.n; i++)
        if (s->cluster.members[i].id != s->member_id)
            s->network->set(s->peers, s->cluster.members[i].id, s->cluster.members[i].peer_urls);
    for (size_t i = 0; i < s->cluster.nremoved; i++)
        s->network->drop(s->peers, s->cluster.removed[i]);
}

void server_left(struct server *s)
{
    if (s->departure.done || !s->started) /* server_start looks again */
        return;
    s->departure.done = true;
    log_warn("etcdserver", "this member was removed from its cluster and stops",
             LOG_HEX("local-member-id", s->member_id),
             LOG_STR("advice", "to bring it back, move its data directory aside and 'etcdctl "
                               "member add' it again" REPLACE_IN_FLEET));
    if (s->departure.on_left)
        s->departure.on_left(s->departure.ctx);
}

void server_when_left(struct server *s, void (*left)(void *ctx), void *ctx)
{
    s->departure.on_left = left;
    s->departure.ctx = ctx;
}

void server_member_changed(struct server *s, const struct member_change *x)
{
    static const char *const said[] = {[RAFT_ADD_VOTER] = "added member",
                                       [RAFT_REMOVE] = "removed member",
                                       [RAFT_UPDATE] = "updated member",
                                       [RAFT_ADD_LEARNER] = "added member as learner"};
    uint64_t id = x->member.id;

    log_info("membership", x->promote ? "promoted learner to voter" : said[x->type],
             LOG_HEX("cluster-id", s->cluster_id), LOG_HEX("local-member-id", s->member_id),
             LOG_HEX("member-id", id),
             LOG_STR("peer-url", x->member.peer_urls ? x->member.peer_urls[0] : ""));
    server_forget_versions(s);
    s->stats.promotions += x->promote && s->lead.id == s->member_id;
    if (id == s->member_id && x->type == RAFT_REMOVE)
        server_left(s);
    if (id == s->member_id)
        return;
    if (x->type == RAFT_REMOVE)
        s->network->drop(s->peers, id);
    else
        s->network->set(s->peers, id, cluster_member(&s->cluster, id)->peer_urls);
}

/* --- what we tell of ourselves, through the log --- */

bool server_is_published(const struct server *s)
{
    const struct member *m = cluster_member(&s->cluster, s->member_id);

    return m && strcmp(m->name, s->conf->name) == 0 &&
           urls_equal(m->client_urls, s->conf->advertise_client_urls);
}

static void published(void *ctx, int code, const ProtobufCMessage *response)
{
    struct server *s = ctx;

    s->readiness.publishing = false;
    if (code < 0 && code != ERR_STOPPED)
        log_warn("etcdserver", "failed to publish local member to cluster through raft",
                 LOG_STR("error", err_text(code)));
}

bool server_publish(struct server *s)
{
    const struct member self = {
        .id = s->member_id, .name = s->conf->name, .client_urls = s->conf->advertise_client_urls};

    if (server_is_published(s))
        return true;
    if (s->readiness.publishing || !s->lead.id || !server_versions_asked(s) ||
        !cluster_member(&s->cluster, s->member_id))
        return false;
    s->readiness.publishing = true;
    int r = server_propose_attributes(s, &self, published, s);
    if (r < 0)
        published(s, r, NULL);
    return false;
}

/* --- whom we listen to --- */

bool server_is_alone(const struct server *s)
{
    return s->cluster.n == 1 && s->cluster.members[0].id == s->member_id;
}

/* In a larger cluster an unknown sender may be a member whose addition has not arrived here yet. */
bool server_may_hear(const struct server *s, const struct raft_message *m)
{
    static struct rate lines; /* like the log, one for the process */

    if (!server_is_alone(s))
        return true;
    if (rate_take(&lines, 1, 5, server_now_ns(s)))
        log_warn("raft", "dropped a message, because this cluster has no other member",
                 LOG_HEX("from", m->from));
    return false;
}

/* --- whether a change may be asked for --- */

static bool is_connected(const struct server *s, uint64_t id, uint64_t since_ns)
{
    uint64_t at = id == s->member_id ? 1 : s->network->active_since_ns(s->peers, id);

    return at && at <= since_ns;
}

static size_t connected_voters(const struct server *s)
{
    uint64_t since_ns = server_now_ns(s) - HEALTHY_NS;
    size_t n = 0;

    for (size_t i = 0; i < s->cluster.n; i++)
        n += !s->cluster.members[i].is_learner &&
             is_connected(s, s->cluster.members[i].id, since_ns);
    return n;
}

static int may_add(const struct server *s, bool learner)
{
    size_t voters = cluster_voters(&s->cluster);

    if (!learner && !cluster_can_add_voter(&s->cluster))
        return ERR_NOT_ENOUGH_STARTED;
    return voters > 1 && connected_voters(s) < (voters + 1) / 2 + 1 ? ERR_UNHEALTHY : 0;
}

static int may_remove(const struct server *s, uint64_t id)
{
    const struct member *m = cluster_member(&s->cluster, id);
    size_t voters = cluster_voters(&s->cluster);

    if (m && m->is_learner)
        return 0;
    if (!cluster_can_remove(&s->cluster, id))
        return ERR_NOT_ENOUGH_STARTED;
    if (id != s->member_id && !s->network->active_since_ns(s->peers, id))
        return 0; /* it is down: the others are no fewer without it */
    return connected_voters(s) - 1 < 1 + (voters - 1) / 2 ? ERR_UNHEALTHY : 0;
}

/* Only the leader knows how far it is. */
static int may_promote(const struct server *s, uint64_t id)
{
    struct raft_status st;
    uint64_t match;
    bool recent;

    raft_status(s->raft, &st);
    if (st.state != RAFT_LEADER)
        return ERR_NOT_LEADER;
    if (!raft_member_match(s->raft, id, &match, &recent))
        return ERR_MEMBER_NOT_FOUND;
    if (match * 100 < st.persisted * READY_PERCENT)
        return ERR_LEARNER_NOT_READY;
    return s->conf->strict_reconfig && !cluster_can_promote(&s->cluster) ? ERR_NOT_ENOUGH_STARTED
                                                                         : 0;
}

const int server_promotion_refusals[] = {ERR_MEMBER_NOT_FOUND, ERR_LEARNER_NOT_READY,
                                         ERR_NOT_ENOUGH_STARTED};

static int count_refusal(struct server *s, int code)
{
    for (size_t i = 0; i < PROMOTION_REFUSALS; i++)
        s->stats.promotions_refused[i] += code == server_promotion_refusals[i];
    return code;
}

int server_may_change(struct server *s, const struct member_change *x)
{
    if (x->promote)
        return count_refusal(s, may_promote(s, x->member.id));
    if (!x->member.id) /* in the log that is a change which was refused */
        return ERR_MEMBER_NOT_FOUND;
    if (!s->conf->strict_reconfig || x->type == RAFT_UPDATE)
        return 0;
    return x->type == RAFT_REMOVE ? may_remove(s, x->member.id)
                                  : may_add(s, x->type == RAFT_ADD_LEARNER);
}

/* --- handing over --- */

/* The connected voter that holds the most of our log; 0: nobody. */
static uint64_t next_leader(const struct server *s)
{
    uint64_t best = 0, most = 0, match;
    bool recent;

    for (size_t i = 0; i < s->cluster.n; i++) {
        const struct member *m = &s->cluster.members[i];
        if (m->id == s->member_id || m->is_learner ||
            !s->network->active_since_ns(s->peers, m->id) ||
            !raft_member_match(s->raft, m->id, &match, &recent) || !recent || match < most)
            continue;
        best = m->id;
        most = match;
    }
    return best;
}

/* A leader that applies nothing ends up refusing the writes of all members. It outlasts a slow
 * sync, but one that takes so many election timeouts may never end. */
#define HUNG_SYNC_ELECTIONS 20

static void resign_if_hung(struct server *s)
{
    if (!server_leads(s) || s->large.aside || list_empty(&s->large.later) ||
        !db_checkpoint_pending(s->db))
        return;
    const uint64_t now_ns = server_now_ns(s);
    if (now_ns - MAX(s->checkpoint.began_ns, s->lead.handover.began_ns) <
        HUNG_SYNC_ELECTIONS * s->conf->election_ms * NS_PER_MS)
        return;
    const uint64_t to = next_leader(s);
    if (!to || server_move_leader(s, to) < 0)
        return;
    log_warn("etcdserver", "leadership transfer starting", LOG_HEX("transferee-member-id", to),
             LOG_STR("reason", "a sync of the backend does not finish"));
}

void server_hand_over_step(struct server *s)
{
    void (*done)(void *ctx) = s->lead.handover.done;

    resign_if_hung(s);
    /* The writes that have arrived during the handover need the next leader. */
    const bool is_over = !server_leads(s) && s->lead.id && list_empty(&s->held.proposals);
    if (!done || (!is_over &&
                  server_now_ns(s) - s->lead.handover.began_ns < s->conf->election_ms * NS_PER_MS))
        return;
    s->lead.handover.done = NULL;
    done(s->lead.handover.ctx);
}

void server_hand_over(struct server *s, void (*done)(void *ctx), void *ctx)
{
    uint64_t to = server_leads(s) ? next_leader(s) : 0;

    if (!to || raft_transfer(s->raft, to) < 0) {
        done(ctx);
        return;
    }
    log_info("etcdserver", "leadership transfer starting", LOG_HEX("transferee-member-id", to));
    s->lead.handover.done = done;
    s->lead.handover.ctx = ctx;
    s->lead.handover.began_ns = server_now_ns(s);
    server_turn_soon(s);
}

const struct cluster *server_cluster(const struct server *s)
{
    return &s->cluster;
}
struct peers *server_peers(const struct server *s)
{
    return s->peers;
}
const struct network *server_network(const struct server *s)
{
    return s->network;
}
