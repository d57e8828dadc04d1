/* The way of a write, first part: from who asks to the leader's log.
 *
 *                     we lead            another leads          nobody leads
 *     server_propose ---------> raft    -------------> held    ------------> held
 *                                                       | a turn              | a leader is found
 *                                                       v                     v
 *                                              one message to the leader, or our own log
 */
#include "etcd/server/server_internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "etcd/cluster/version.h"
#include "wire/pb.h"
#include "wire/pb_wire.h"

#define REQUEST_TIMEOUT_NS (5 * NS_PER_S)              /* and two elections more: upstream's */
#define PB_TAG_BYTES(what) ((uint64_t)(what) << 3 | 2) /* length-delimited field */
#define HEADER_TAG         PB_TAG_BYTES(100)           /* RaftRequest.header */
#define HELD_BATCH         1024                        /* entries in one message to the leader */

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
    list_init(&s->held);
    buf_init(&s->propose_buf, UNCOMMITTED_BYTES_MAX);
    proposals_init(&s->proposals, 0, 0); /* with our id once that is known */
}

static void held_free(struct server *s, struct held *h)
{
    s->held_bytes -= h->n;
    list_del(&h->link);
    free(h);
}

void server_propose_free(struct server *s)
{
    list_for_each (it, &s->held)
        held_free(s, container_of(it, struct held, link));
    buf_deinit(&s->propose_buf);
    proposals_deinit(&s->proposals);
}

/* --- the entry --- */

static int begin_field(struct buf *out, uint64_t tag, size_t bytes)
{
    uint8_t head[2 * PB_VARINT_MAX];

    return buf_append(out, head,
                      (size_t)(pb_write_varint(pb_write_varint(head, tag), bytes) - head));
}

/* A RaftRequest whose one member is the encoding that arrived: nothing is encoded a second time. */
static int encode_request(struct buf *out, const struct auth_who *who,
                          Steadpb__RaftRequest__RequestCase what, struct slice raw, uint64_t id)
{
    Steadpb__RaftHeader header = STEADPB__RAFT_HEADER__INIT;

    header.id = id;
    header.username = PB_BYTES(who->name);
    header.auth_revision = who->revision;
    buf_clear(out);
    int r = begin_field(out, HEADER_TAG, steadpb__raft_header__get_packed_size(&header));
    if (r == 0)
        r = pb_pack(&header.base, out);
    if (r == 0)
        r = begin_field(out, PB_TAG_BYTES(what), raw.n);
    return r < 0 ? r : buf_append_slice(out, raw);
}

/* --- room --- */

/* Whether the disk has no room: for the log behind what is prepared, or for the store. Asked before
 * a write is accepted, so that an accepted one never fails for a full disk. A spare segment that is
 * only late is no reason to refuse: its batch waits. */
static bool disk_full(struct server *s, size_t bytes)
{
    uint64_t need = s->unwritten_bytes + bytes + PROPOSE_OVERHEAD;

    return (s->spare_failed && wal_room(s->wal) < need) ||
           db_reserve(s->db, SPACE_HEADROOM + 4 * need) < 0;
}

static int space_check(struct server *s, size_t bytes)
{
    bool full = disk_full(s, bytes);
    /* About what disk_full asks for: a segment, and the store's room in pages that are half full.
     */
    uint64_t wanted = WAL_SEGMENT_BYTES + 2 * (SPACE_HEADROOM + 4 * (uint64_t)bytes);

    if (full && !s->disk_full_logged)
        log_warn("etcdserver", "no space left on the disk; refusing writes until there is",
                 LOG_STR("data-dir", s->conf->data_dir), LOG_U64("wants-free-mib", wanted >> 20));
    else if (!full && s->disk_full_logged)
        log_warn("etcdserver", "there is space on the disk again; taking writes",
                 LOG_STR("data-dir", s->conf->data_dir));
    s->disk_full_logged = full;
    return full ? ERR_NO_SPACE : 0;
}

bool server_disk_full(const struct server *s)
{
    return s->disk_full_logged;
}

/* --- to the leader --- */

static int hold(struct server *s, uint64_t id, enum raft_entry_type type, struct slice data)
{
    if (s->held_bytes + data.n > UNCOMMITTED_BYTES_MAX || s->proposals.n >= UNAPPLIED_MAX)
        return ERR_TOO_MANY_REQUESTS;
    struct held *h = xmalloc(sizeof *h + data.n);
    *h = (struct held){.id = id, .type = type, .n = data.n};
    memcpy(h->data, data.p, data.n);
    list_add_tail(&s->held, &h->link);
    s->held_bytes += data.n;
    return 0;
}

/* Into our own log, if we lead: 0, ERR_NO_LEADER, or refused. -EBUSY: after the change of members
 * that is under way. */
static int append(struct server *s, enum raft_entry_type type, struct slice data)
{
    uint64_t index, term;
    int r = raft_propose(s->raft, type, data, &index, &term);

    if (r == 0)
        s->unwritten_bytes += data.n + PROPOSE_OVERHEAD;
    return r;
}

static int submit(struct server *s, uint64_t id, enum raft_entry_type type, struct slice data)
{
    int r = append(s, type, data);

    return r == ERR_NO_LEADER || r == -EBUSY ? hold(s, id, type, data) : r;
}

static void fail_one(struct server *s, uint64_t id, int code)
{
    struct proposal *p = proposals_find(&s->proposals, id);

    s->stats.proposals_failed++;
    if (p)
        proposals_end(&s->proposals, p, code, NULL);
}

/* A write that has not left this member goes with its asker, as with upstream. Else it could take
 * effect seconds later, over what the same client has written since through another member. */
static void drop_abandoned(struct server *s)
{
    list_for_each (it, &s->held) {
        struct held *h = container_of(it, struct held, link);
        struct proposal *p = proposals_find(&s->proposals, h->id);
        if (p && p->abandoned) {
            fail_one(s, h->id, ERR_CANCELED);
            held_free(s, h);
        }
    }
}

/* We lead now, or the change of members before it is done. */
static void append_held(struct server *s)
{
    list_for_each (it, &s->held) {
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

    while (!list_empty(&s->held) && s->network->active_since_ns(s->peers, leader)) {
        size_t n = 0, bytes = 0;
        list_for_each (it, &s->held) {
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

    if (list_empty(&s->held))
        return;
    raft_status(s->raft, &st);
    if (st.leader)
        drop_abandoned(s);
    if (st.leader == s->member_id)
        append_held(s);
    else if (st.leader)
        pass_held(s, st.leader);
}

/* --- asking --- */

/* What stands in propose_buf, unless code says that it could not be put there. */
static int propose_entry(struct server *s, int code, uint64_t id, proposal_done *done, void *ctx,
                         struct proposal **ret)
{
    int r = code < 0 ? code : submit(s, id, RAFT_ENTRY_NORMAL, buf_slice(&s->propose_buf));

    if (r < 0) {
        s->stats.proposals_failed++;
        return r;
    }
    struct proposal *p = proposals_add(&s->proposals, id, server_now_ns(s));
    p->done = done;
    p->ctx = ctx;
    if (ret)
        *ret = p;
    return 0;
}

int server_propose(struct server *s, const struct auth_who *who,
                   Steadpb__RaftRequest__RequestCase what, struct slice raw, proposal_done *done,
                   void *ctx, struct proposal **ret)
{
    uint64_t id = proposals_next_id(&s->proposals);
    int r = s->stopping ? ERR_STOPPED : 0;

    if (r == 0 && raw.n > s->conf->max_request_bytes)
        r = ERR_REQUEST_TOO_LARGE;
    if (r == 0)
        r = space_check(s, who->name.n + raw.n);
    if (r == 0 && encode_request(&s->propose_buf, who, what, raw, id) < 0)
        r = ERR_REQUEST_TOO_LARGE;
    return propose_entry(s, r, id, done, ctx, ret);
}

int server_propose_old_form(struct server *s, const struct v2_request *request, proposal_done *done,
                            void *ctx, struct proposal **ret)
{
    struct v2_request named = *request;
    bool of_cluster = v2_path_within(request->path, SLICE_LIT(V2_CLUSTER));
    int r = s->stopping ? ERR_STOPPED : 0;

    named.id = proposals_next_id(&s->proposals);
    buf_clear(&s->propose_buf);
    if (r == 0 && v2_request_write(&named, &s->propose_buf) < 0)
        r = ERR_REQUEST_TOO_LARGE;
    if (r == 0 && !of_cluster)
        r = space_check(s, s->propose_buf.n);
    return propose_entry(s, r, named.id, done, ctx, ret);
}

int server_propose_as(struct server *s, const struct auth_who *who,
                      Steadpb__RaftRequest__RequestCase what, const ProtobufCMessage *msg,
                      proposal_done *done, void *ctx, struct proposal **ret)
{
    cleanup_buf struct buf raw;

    buf_init(&raw, UNCOMMITTED_BYTES_MAX);
    if (pb_pack(msg, &raw) < 0)
        return ERR_REQUEST_TOO_LARGE;
    return server_propose(s, who, what, buf_slice(&raw), done, ctx, ret);
}

/* --- what members say of themselves and the cluster --- */

/* Members up to 3.5 know only this form, and 3.6 still takes it. */
static int propose_v2(struct server *s, const char *path, struct slice value, proposal_done *done,
                      void *ctx)
{
    const struct v2_request put = {.method = V2_PUT, .path = slice_str(path), .value = value};

    return server_propose_old_form(s, &put, done, ctx, NULL);
}

static bool speaks_v2(const struct server *s)
{
    struct version v;

    return !s->cluster.version || !version_parse(slice_str(s->cluster.version), &v) ||
           version_cmp(v, (struct version){3, 6}) < 0;
}

int server_propose_version(struct server *s, const char *version, proposal_done *done, void *ctx)
{
    Steadpb__ClusterVersionSet m = STEADPB__CLUSTER_VERSION_SET__INIT;

    if (speaks_v2(s))
        return propose_v2(s, "/0/version", slice_str(version), done, ctx);
    m.ver = (char *)(uintptr_t)version;
    return server_propose_msg(s, STEADPB__RAFT_REQUEST__REQUEST_CLUSTER_VERSION, &m.base, done, ctx,
                              NULL);
}

int server_propose_attributes(struct server *s, const struct member *m, proposal_done *done,
                              void *ctx)
{
    Steadpb__Attributes a = STEADPB__ATTRIBUTES__INIT;
    Steadpb__MemberAttributesSet set = STEADPB__MEMBER_ATTRIBUTES_SET__INIT;

    if (speaks_v2(s)) {
        cleanup_free char *path = xasprintf("/0/members/%" PRIx64 "/attributes", m->id);
        cleanup_buf struct buf json;
        buf_init(&json, CLUSTER_JSON_MAX);
        member_attributes_write(m, &json);
        return propose_v2(s, path, buf_slice(&json), done, ctx);
    }
    a.name = m->name;
    a.client_urls = m->client_urls;
    a.n_client_urls = urls_count(m->client_urls);
    set.member_id = m->id;
    set.member_attributes = &a;
    return server_propose_msg(s, STEADPB__RAFT_REQUEST__REQUEST_MEMBER_ATTRIBUTES, &set.base, done,
                              ctx, NULL);
}

int server_propose_change(struct server *s, const struct member_change *x, proposal_done *done,
                          void *ctx, struct proposal **ret)
{
    uint64_t id = proposals_next_id(&s->proposals);
    cleanup_buf struct buf text;
    struct member_change told = *x;
    struct raft_change c;

    if (x->type == RAFT_ADD_LEARNER && s->conf->max_learners > 1 && server_among_equals(s))
        told.learners_max = s->conf->max_learners;
    buf_init(&text, CLUSTER_JSON_MAX);
    member_change_write(&told, id, &text, &c);
    buf_clear(&s->propose_buf);
    int r = s->stopping ? ERR_STOPPED : raft_change_encode(&c, true, &s->propose_buf);
    if (r == 0)
        r = submit(s, id, RAFT_ENTRY_CONF_CHANGE, buf_slice(&s->propose_buf));
    if (r < 0)
        return r == -EINVAL ? ERR_NOT_ENOUGH_STARTED : r;
    struct proposal *p = proposals_add(&s->proposals, id, server_now_ns(s));
    p->done = done;
    p->ctx = ctx;
    if (ret)
        *ret = p;
    return 0;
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
        proposals_end(&s->proposals, p, ERR_STOPPED, NULL);
}

uint64_t server_request_timeout_ns(const struct server *s)
{
    return REQUEST_TIMEOUT_NS + 2 * s->conf->election_ms * NS_PER_MS;
}

int server_timeout_code(const struct server *s, uint64_t began_ns)
{
    uint64_t lost_ns =
        s->leader_since_ns - MIN(s->leader_since_ns, 2 * s->conf->election_ms * NS_PER_MS);

    if (s->leader && began_ns > lost_ns && began_ns < s->leader_since_ns)
        return ERR_TIMEOUT_LEADER;
    if (s->leader && s->leader != s->member_id && !s->network->active_since_ns(s->peers, s->leader))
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
    while (!s->aside && (p = proposals_oldest(&s->proposals)) && now_ns - p->began_ns > limit) {
        s->stats.proposals_failed++;
        some = true;
        proposals_end(&s->proposals, p, server_timeout_code(s, p->began_ns), NULL);
    }
    list_for_each (it, &s->held) {
        struct held *h = container_of(it, struct held, link);
        if (some && !proposals_find(&s->proposals, h->id))
            held_free(s, h);
    }
}
