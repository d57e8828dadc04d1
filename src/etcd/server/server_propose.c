/* The way of a write, first part: from who asks, through admit(), to the leader's log.
 *
 *                     we lead            another leads          nobody leads
 *     server_propose ---------> raft    -------------> held    ------------> held
 *                                                       | a turn              | a leader is found
 *                                                       v                     v
 *                                              one message to the leader, or our own log
 */
#include "etcd/server/server_internal.h"

#include <inttypes.h>

#include "etcd/apply/admit.h"

#define REQUEST_TIMEOUT_NS (5 * NS_PER_S) /* and two elections more: upstream's */
#define HELD_BATCH         1024           /* entries in one message to the leader */
#define FORWARDED          0              /* stands for the id of another member's request */

/* A request on its way to the leader. */
struct held {
    struct list link;
    uint64_t id;
    enum raft_entry_type type;
    size_t n;
    uint8_t data[];
};

void server_propose_init(struct server *s)
{
    list_init(&s->held.proposals);
    buf_init(&s->propose_buf, UNCOMMITTED_BYTES_MAX);
    proposals_init(&s->proposals, 0, 0); /* with our id once that is known */
}

static void held_free(struct server *s, struct held *h)
{
    s->held.bytes -= h->n;
    list_del(&h->link);
    free(h);
}

void server_propose_free(struct server *s)
{
    list_for_each (it, &s->held.proposals)
        held_free(s, container_of(it, struct held, link));
    buf_deinit(&s->propose_buf);
    proposals_deinit(&s->proposals);
}

/* --- to the leader --- */

static int hold(struct server *s, uint64_t id, enum raft_entry_type type, struct slice data)
{
    if (s->held.bytes + data.n > UNCOMMITTED_BYTES_MAX ||
        s->proposals.n >= UNAPPLIED_MAX + UNAPPLIED_RESERVE)
        return ERR_TOO_MANY_REQUESTS;
    struct held *h = xmalloc(sizeof *h + data.n);
    *h = (struct held){.id = id, .type = type, .n = data.n};
    memcpy(h->data, data.p, data.n);
    list_add_tail(&s->held.proposals, &h->link);
    s->held.bytes += data.n;
    return 0;
}

/* Into our own log, if we lead: 0, ERR_NO_LEADER, or refused. -EBUSY: after the change of members
 * that is under way. */
static int append(struct server *s, enum raft_entry_type type, struct slice data)
{
    uint64_t index, term;
    int r = raft_propose(s->raft, type, data, &index, &term);

    if (r == 0)
        s->log.unwritten_bytes += data.n + PROPOSE_OVERHEAD;
    return r;
}

static int submit(struct server *s, uint64_t id, enum raft_entry_type type, struct slice data)
{
    int r = append(s, type, data);

    return r == ERR_NO_LEADER || r == -EBUSY ? hold(s, id, type, data) : r;
}

void server_end_proposal(struct server *s, struct proposal *p, int code,
                         const ProtobufCMessage *response)
{
    int kind = request_kind_of(p->request_case);

    if (kind >= 0)
        histogram_observe_ns(&s->metrics.request[kind][code >= 0], server_now_ns(s) - p->began_ns);
    if (p->lane)
        fair_write_end(p->lane, p->weight);
    if (p->lease_id && code == 0)
        lease_set_claim(s->leases, p->lease_id, &p->claim);
    memory_claim_release(&p->claim);
    proposals_end(&s->proposals, p, code, response);
}

static void fail_one(struct server *s, uint64_t id, int code)
{
    struct proposal *p = proposals_find(&s->proposals, id);

    s->stats.proposals_failed++;
    if (p)
        server_end_proposal(s, p, code, NULL);
}

/* A write that has not left this member goes with its asker, as with upstream. Else it could take
 * effect seconds later, over what the same client has written since through another member. */
static void drop_abandoned(struct server *s)
{
    list_for_each (it, &s->held.proposals) {
        struct held *h = container_of(it, struct held, link);
        struct proposal *p = proposals_find(&s->proposals, h->id);
        if (p && p->abandoned) {
            fail_one(s, h->id, ERR_CANCELED);
            held_free(s, h);
        }
    }
}

/* Whether we have begun to hand over the leadership less than an election timeout ago. */
static bool is_handing_over(const struct server *s)
{
    const uint64_t began_ns = s->lead.handover.began_ns;

    return began_ns && server_now_ns(s) - began_ns < s->conf->election_ms * NS_PER_MS;
}

/* We cannot tell whether the client of another member still waits, so its request does not outlast
 * our leadership by more than a handover. */
static void drop_forwarded(struct server *s)
{
    list_for_each (it, &s->held.proposals) {
        struct held *h = container_of(it, struct held, link);
        if (h->id == FORWARDED)
            held_free(s, h);
    }
}

/* We lead now, or the change of members before it is done. */
static void append_held(struct server *s)
{
    list_for_each (it, &s->held.proposals) {
        struct held *h = container_of(it, struct held, link);
        int r = append(s, h->type, slice_of(h->data, h->n));
        if (r == ERR_NO_LEADER)
            return;
        if (r == -EBUSY)
            continue;
        uint64_t id = h->id;
        held_free(s, h);
        if (r < 0)
            fail_one(s, id, r == -EINVAL ? ERR_NOT_ENOUGH_STARTED : r);
    }
}

/* As many as fit in a message. What gets lost on the way is noticed by time; so nothing is sent to
 * a leader who is gone, and what waits goes to the next one. */
static void pass_held(struct server *s, uint64_t leader)
{
    struct raft_entry entries[HELD_BATCH];
    struct held *passed[HELD_BATCH];

    while (!list_empty(&s->held.proposals) && s->network->active_since_ns(s->peers, leader)) {
        size_t n = 0, bytes = 0;
        list_for_each (it, &s->held.proposals) {
            struct held *h = container_of(it, struct held, link);
            if (n == HELD_BATCH || (n && bytes + h->n > MESSAGE_BYTES_MAX))
                break;
            entries[n] = (struct raft_entry){.type = h->type, .data = slice_of(h->data, h->n)};
            passed[n++] = h;
            bytes += h->n;
        }
        struct raft_message m = {.type = RAFT_MSG_PROP,
                                 .to = leader,
                                 .from = s->member_id,
                                 .entries = entries,
                                 .nentries = n};
        s->network->send(s->peers, &m, 1);
        for (size_t i = 0; i < n; i++)
            held_free(s, passed[i]);
    }
}

void server_pass_held(struct server *s)
{
    struct raft_status st;

    if (list_empty(&s->held.proposals))
        return;
    raft_status(s->raft, &st);
    if (st.leader != s->member_id && !is_handing_over(s))
        drop_forwarded(s);
    if (st.leader)
        drop_abandoned(s);
    if (st.leader == s->member_id)
        append_held(s);
    else if (st.leader)
        pass_held(s, st.leader);
}

/* The rest of the log's queue is kept for expiry, alarms and what else members propose. */
static bool log_is_crowded(const struct server *s)
{
    struct raft_status st;

    raft_status(s->raft, &st);
    return st.state == RAFT_LEADER
               ? st.last - st.applied >= UNAPPLIED_MAX ||
                     st.pending_bytes + st.committed_bytes >= UNCOMMITTED_BYTES_MAX
               : s->proposals.n >= UNAPPLIED_MAX;
}

/* Nobody appends entries during a handover. They are in no log yet, so the next leader can have
 * them. */
static int hold_for_next_leader(struct server *s, const struct raft_message *m)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < m->nentries; i++)
        r = hold(s, FORWARDED, m->entries[i].type, m->entries[i].data);
    return r;
}

int server_hear_proposals(struct server *s, const struct raft_message *m)
{
    struct raft_message part = *m;
    int r = log_is_crowded(s) ? ERR_TOO_MANY_REQUESTS : 0;

    /* Each part ends with a change of members, if it has one, so -EBUSY concerns its last entry. */
    for (size_t i = 0; r == 0 && i < m->nentries; i++) {
        const struct raft_entry *last = &m->entries[i];
        if (last->type == RAFT_ENTRY_NORMAL && i + 1 < m->nentries)
            continue;
        part.nentries = (size_t)(last + 1 - part.entries);
        r = raft_step(s->raft, &part);
        if (r == -EBUSY)
            r = hold(s, FORWARDED, last->type, last->data);
        else if (r == ERR_NO_LEADER && is_handing_over(s))
            r = hold_for_next_leader(s, &part);
        part.entries = last + 1;
    }
    return r;
}

/* --- asking --- */

static int ask_admission(struct server *s, const struct admit_request *q, struct cost *ret_cost)
{
    const struct admit_ctx x = {.mvcc = s->mvcc,
                                .auth = s->auth,
                                .alarms = &s->alarms,
                                .leads = server_leads(s),
                                .alone = s->cluster.n == 1,
                                .level = server_level(s),
                                .max_request_bytes = s->conf->max_request_bytes,
                                .max_txn_ops = s->conf->max_txn_ops,
                                .quota_bytes = server_quota_bytes(s),
                                .store_bytes = server_quota_used(s),
                                .overhead_bytes =
                                    db_format_overhead(s->db) + mvcc_index_bytes_due(s->mvcc),
                                .quotas = &s->quotas,
                                .leases = lease_count(s->leases),
                                .pending = s->proposals.cost,
                                .values = &s->proposals.values,
                                .has_room = server_has_room,
                                .ctx = s};
    const struct proposal *oldest = proposals_oldest(&s->proposals);
    struct admit_result result;

    x.values->id = q->id;
    x.values->oldest_id = oldest ? oldest->id : q->id;
    int r = admit(&x, q, &s->propose_buf, &result);
    if (result.over_quota)
        server_raise_no_space(s);
    *ret_cost = result.cost;
    return r;
}

/* Whether it is a write of keys or a new lease, with which clients can flood the log. */
static bool is_bulk(const struct admit_request *q)
{
    if (!q->msg)
        return q->v2 && q->v2->method != V2_SYNC;
    return q->what == STEADPB__RAFT_REQUEST__REQUEST_PUT ||
           q->what == STEADPB__RAFT_REQUEST__REQUEST_TXN ||
           q->what == STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE ||
           q->what == STEADPB__RAFT_REQUEST__REQUEST_LEASE_GRANT;
}

/* Everything that this member proposes comes through here. The id is given here. */
static int propose(struct server *s, struct admit_request q, proposal_done *done, void *ctx,
                   struct proposal **ret)
{
    enum raft_entry_type type = q.change ? RAFT_ENTRY_CONF_CHANGE : RAFT_ENTRY_NORMAL;
    struct cost cost;

    q.id = proposals_next_id(&s->proposals);
    int r = s->stopping ? ERR_STOPPED : ask_admission(s, &q, &cost);
    if (r < 0)
        return r;
    r = is_bulk(&q) && log_is_crowded(s) ? ERR_TOO_MANY_REQUESTS
                                         : submit(s, q.id, type, buf_slice(&s->propose_buf));
    if (r < 0) {
        s->stats.proposals_failed++;
        return r == -EINVAL ? ERR_NOT_ENOUGH_STARTED : r;
    }
    struct proposal *p = proposals_add(&s->proposals, q.id, server_now_ns(s), &cost);
    p->request_case = (int)q.what;
    if (q.what == STEADPB__RAFT_REQUEST__REQUEST_LEASE_GRANT)
        p->lease_id = ((const Etcdserverpb__LeaseGrantRequest *)q.msg)->id;
    p->weight = MAX(cost.data_bytes + cost.scratch_bytes, (uint64_t)s->propose_buf.n);
    if (q.who.name.n)
        server_proposal_set_lane(p, fair_lane(s->fair, q.who.name, FAIR_WRITE));
    p->done = done;
    p->ctx = ctx;
    if (ret)
        *ret = p;
    return 0;
}

int server_propose_as(struct server *s, const struct auth_who *who,
                      Steadpb__RaftRequest__RequestCase what, const ProtobufCMessage *msg,
                      proposal_done *done, void *ctx, struct proposal **ret)
{
    return propose(s, (struct admit_request){.who = *who, .what = what, .msg = msg}, done, ctx,
                   ret);
}

int server_propose_old_form(struct server *s, const struct v2_request *request, proposal_done *done,
                            void *ctx, struct proposal **ret)
{
    return propose(s, (struct admit_request){.v2 = request}, done, ctx, ret);
}

int server_propose_change(struct server *s, const struct member_change *x, proposal_done *done,
                          void *ctx, struct proposal **ret)
{
    struct member_change told = *x;

    if (x->type == RAFT_ADD_LEARNER && s->conf->max_learners > 1 && server_level(s) >= LEVEL_STEAD)
        told.learners_max = s->conf->max_learners;
    return propose(s, (struct admit_request){.change = &told}, done, ctx, ret);
}

/* --- what members say of themselves and the cluster --- */

/* etcd 3.4 knows these only as a put of the v2 API, which is added while such a member may be
 * there.
 */
static int propose_about_cluster(struct server *s, Steadpb__RaftRequest__RequestCase what,
                                 const ProtobufCMessage *msg, const char *path, struct slice value,
                                 proposal_done *done, void *ctx)
{
    const struct v2_request put = {.method = V2_PUT, .path = slice_str(path), .value = value};
    const struct admit_request q = {
        .what = what, .msg = msg, .v2 = server_may_have_3_4(s) ? &put : NULL};

    return propose(s, q, done, ctx, NULL);
}

int server_propose_version(struct server *s, const char *version, proposal_done *done, void *ctx)
{
    Steadpb__ClusterVersionSet m = STEADPB__CLUSTER_VERSION_SET__INIT;

    m.ver = (char *)(uintptr_t)version;
    return propose_about_cluster(s, STEADPB__RAFT_REQUEST__REQUEST_CLUSTER_VERSION, &m.base,
                                 "/0/version", slice_str(version), done, ctx);
}

int server_propose_attributes(struct server *s, const struct member *m, proposal_done *done,
                              void *ctx)
{
    Steadpb__Attributes a = STEADPB__ATTRIBUTES__INIT;
    Steadpb__MemberAttributesSet set = STEADPB__MEMBER_ATTRIBUTES_SET__INIT;
    cleanup_free char *path = xasprintf("/0/members/%" PRIx64 "/attributes", m->id);
    cleanup_buf struct buf json = {.max = CLUSTER_JSON_MAX};

    if (member_attributes_write(m, &json) < 0)
        return ERR_REQUEST_TOO_LARGE;
    a.name = m->name;
    a.client_urls = m->client_urls;
    a.n_client_urls = urls_count(m->client_urls);
    set.member_id = m->id;
    set.member_attributes = &a;
    return propose_about_cluster(s, STEADPB__RAFT_REQUEST__REQUEST_MEMBER_ATTRIBUTES, &set.base,
                                 path, buf_slice(&json), done, ctx);
}

void server_proposal_set_lane(struct proposal *p, struct fair_lane *lane)
{
    assert(!p->lane);
    p->lane = lane;
    p->weight = fair_write_begin(lane, p->weight);
}

void server_proposal_set_claim(struct proposal *p, struct memory_claim claim)
{
    if (p->claim.account)
        memory_claim_release(&claim);
    else
        p->claim = claim;
}

void server_proposal_abandon(struct proposal *p)
{
    if (!p)
        return;
    p->done = NULL;
    p->abandoned = true;
}

/* --- the end of waiting --- */

void server_fail_pending(struct server *s)
{
    struct proposal *p;

    while ((p = proposals_oldest(&s->proposals)))
        server_end_proposal(s, p, ERR_STOPPED, NULL);
}

uint64_t server_request_timeout_ns(const struct server *s)
{
    return REQUEST_TIMEOUT_NS + 2 * s->conf->election_ms * NS_PER_MS;
}

int server_timeout_code(const struct server *s, uint64_t began_ns)
{
    uint64_t lost_ns =
        s->lead.since_ns - MIN(s->lead.since_ns, 2 * s->conf->election_ms * NS_PER_MS);

    if (s->lead.id && began_ns > lost_ns && began_ns < s->lead.since_ns)
        return ERR_TIMEOUT_LEADER;
    if (s->lead.id && s->lead.id != s->member_id &&
        !s->network->active_since_ns(s->peers, s->lead.id))
        return ERR_TIMEOUT_CONNECTION;
    return ERR_TIMEOUT;
}

/* Whether it was or will be applied nobody can tell; but what is still here is not sent any more.
 */
void server_expire_proposals(struct server *s, uint64_t now_ns)
{
    uint64_t limit = server_request_timeout_ns(s);
    struct proposal *p;
    bool some = false;

    /* A large delete will be answered, and so will what waits for it. */
    while (!s->large.aside && !server_writes_await_expansion(s) &&
           (p = proposals_oldest(&s->proposals)) && now_ns - p->began_ns > limit) {
        s->stats.proposals_failed++;
        some = true;
        server_end_proposal(s, p, server_timeout_code(s, p->began_ns), NULL);
    }
    list_for_each (it, &s->held.proposals) {
        struct held *h = container_of(it, struct held, link);
        if (some && h->id != FORWARDED && !proposals_find(&s->proposals, h->id))
            held_free(s, h);
    }
}
