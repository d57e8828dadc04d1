/* The way of a write, last part: what is committed changes the store, on every member alike. */
#include "etcd/server/server_internal.h"

#include "base/log.h"
#include "etcd/apply/apply_v2.h"
#include "etcd/apply/entry.h"
#include "wire/pb/pb.h"

static void answer(struct server *s, uint64_t id, int code, ProtobufCMessage *resp)
{
    struct proposal *p = id ? proposals_find(&s->proposals, id) : NULL;

    if (p)
        server_end_proposal(s, p, code, code < 0 ? NULL : resp);
}

static void note_effects(struct server *s, const struct apply_ctx *x,
                         const Steadpb__RaftRequest *req)
{
    if (x->nevents && watch_hub_publish(s->watches, x->events, x->nevents, x->events_rev))
        server_pin_written(s, x->events_rev);
    if (x->tombstones && mvcc_expanding(s->mvcc))
        server_tombstoned(s);
    if (x->compacted_rev > 0) {
        watch_hub_compacted(s->watches, x->compacted_rev);
        server_compacted(s);
    }
    if (req->request_case == STEADPB__RAFT_REQUEST__REQUEST_USER_DELETE)
        server_end_calls_of_deleted_users(s);
    s->stats.lease_granted += req->request_case == STEADPB__RAFT_REQUEST__REQUEST_LEASE_GRANT;
    s->stats.lease_revoked += req->request_case == STEADPB__RAFT_REQUEST__REQUEST_LEASE_REVOKE;
    if (req->request_case == STEADPB__RAFT_REQUEST__REQUEST_LEASE_CHECKPOINT) {
        server_renewals_applied(s, req->lease_checkpoint);
        if (req->lease_checkpoint->feature_level)
            server_level_applied(s);
    }
    if (req->request_case == STEADPB__RAFT_REQUEST__REQUEST_ALARM)
        s->quota.alarm_proposed = false;
}

static void note_duration(struct server *s, uint64_t index, uint64_t took_ns)
{
    if (took_ns <= s->conf->slow_apply_ns)
        return;
    s->stats.slow_applies++;
    log_warn("etcdserver", "apply request took too long", LOG_U64("index", index),
             LOG_U64("took-ms", took_ns / NS_PER_MS),
             LOG_U64("expected-ms", s->conf->slow_apply_ns / NS_PER_MS));
}

void server_die_of_store(struct server *s, int code)
{
    const char *damage = mvcc_damage(server_written_mvcc(s));

    /* LMDB reports a write that a full disk has cut short as EIO. */
    if (!damage[0] && (code == -EIO || code == ERR_NO_SPACE) &&
        db_has_free(s->db, 1u << 20) == -ENOSPC)
        server_die("no space left on the disk for writes that the cluster has accepted",
                   "nothing is lost: make room on the disk of the data directory, and start again");
    server_die("the store cannot go on", damage[0] ? damage : err_text(code));
}

struct apply_ctx server_apply_ctx(struct server *s, struct arena *arena)
{
    return (struct apply_ctx){.mvcc = s->mvcc,
                              .leases = s->leases,
                              .alarms = &s->alarms,
                              .cluster = &s->cluster,
                              .auth = s->auth,
                              .tokens = s->callers.keys ? NULL : &s->callers.simple,
                              .bcrypt_cost = (unsigned)s->conf->bcrypt_cost,
                              .now_ns = server_now_ns(s),
                              .arena = arena,
                              .answer_max = ANSWER_ARENA_BYTES};
}

/* Those concerned hear of it. */
static void tell(struct server *s, const struct raft_entry *e, const struct apply_ctx *x,
                 const Steadpb__RaftRequest *req, int code, ProtobufCMessage *resp)
{
    uint64_t took_ns = server_now_ns(s) - x->now_ns;
    int kind = request_kind_of((int)req->request_case);

    note_duration(s, e->index, took_ns);
    const struct slice user = req->header ? pb_slice(req->header->username) : SLICE_EMPTY;
    server_sample(s, user, &req->base, took_ns);
    if (user.n)
        fair_note_time(fair_lane(s->fair, user, FAIR_WRITE), took_ns);
    if (kind >= 0)
        histogram_observe_ns(&s->metrics.apply[kind][code == 0], took_ns);
    if (code == 0 && req->request_case == STEADPB__RAFT_REQUEST__REQUEST_LEASE_GRANT)
        histogram_observe(&s->metrics.lease_ttl,
                          (double)((const Etcdserverpb__LeaseGrantResponse *)resp)->ttl);
    if (code == 0) {
        int64_t revision = apply_header(resp)->revision;
        server_header(s, apply_header(resp));
        apply_header(resp)->revision = revision;
        note_effects(s, x, req);
    }
    answer(s, req->header ? req->header->id : 0, x->answer_too_large ? ERR_ANSWER_TOO_LARGE : code,
           resp);
}

void server_applied_aside(struct server *s, const struct raft_entry *e, struct apply_ctx *x,
                          const Steadpb__RaftRequest *req, int code, ProtobufCMessage *resp)
{
    if (code == 0 && req->request_case == STEADPB__RAFT_REQUEST__REQUEST_LEASE_REVOKE)
        lease_remove(s->leases, req->lease_revoke->id);
    tell(s, e, x, req, code, resp);
}

static const Steadpb__RaftRequest *unpack(struct server *s, const struct raft_entry *e)
{
    const Steadpb__RaftRequest *req = entry_unpack(&s->apply_arena, e->data);

    if (!req && arena_failed(&s->apply_arena))
        server_die("a log entry cannot be read", "there is not enough memory for it");
    if (!req)
        server_die("a log entry cannot be read",
                   "its checksum is right but it is no request of ours");
    return req;
}

/* False: it takes long or has missed pages, and nothing was done. */
static bool apply_entry(struct server *s, const struct raft_entry *e, bool also_large)
{
    struct apply_ctx x = server_apply_ctx(s, &s->apply_arena);
    ProtobufCMessage *resp = NULL;
    struct v2_request old;

    x.index = e->index;
    arena_reset(&s->apply_arena);
    if (v2_request_read(e->data, &old)) {
        server_v2_apply(s, &x, e, &old);
        return true;
    }
    const Steadpb__RaftRequest *req = unpack(s, e);
    if (!also_large && s->started) {
        const bool is_large = apply_rights_are_cached(&x, req) &&
                              apply_takes_long(s->mvcc, s->auth, req, s->machine->large_keys);
        x.tombstones = is_large && !s->stopping && server_may_tombstone(s, req);
        const int r = mvcc_make_room(s->mvcc);
        if (r < 0 && r != -EWOULDBLOCK)
            server_die_of_store(s, r);
        if (mvcc_misses(s->mvcc)->n || is_large != x.tombstones) {
            s->large.missed = *mvcc_misses(s->mvcc);
            return false;
        }
    }
    if (req->request_case == STEADPB__RAFT_REQUEST__REQUEST_COMPACTION) {
        watch_hub_flush(s->watches);
        server_pin_held(s);
    }
    x.large = x.unanswered = !s->started; /* A start has neither watchers nor clients. */
    int code = apply_request(&x, req, &resp);
    if (apply_is_fatal(code))
        server_die_of_store(s, code);
    mvcc_set_applied(s->mvcc, e->index, e->term);
    tell(s, e, &x, req, code, resp);
    return true;
}

/* --- changes of members --- */

/* Whether it is possible is judged here, by what all members know at this entry. */
static int judge_change(struct server *s, struct raft_change *c, struct member_change *ret)
{
    int code = c->nsteps && c->steps[0].id ? member_change_read(c, ret) : ERR_MALFORMED;

    if (code == 0)
        code = cluster_judge(&s->cluster, ret);
    if (code < 0)
        for (size_t i = 0; i < c->nsteps; i++)
            c->steps[i].id = 0; /* nothing changes, on no member */
    return code;
}

static void change_cluster(struct server *s, const struct member_change *change)
{
    struct apply_ctx x = {.mvcc = s->mvcc, .cluster = &s->cluster, .arena = &s->apply_arena};
    int r = apply_member_change(&x, change);

    if (r < 0)
        server_die_of_store(s, r);
}

static void apply_change(struct server *s, const struct raft_entry *e)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__MemberListResponse resp = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    struct member_change x = {0};
    struct raft_change c;

    if (raft_change_decode(e->data, e->type == RAFT_ENTRY_CONF_CHANGE, &c) < 0)
        server_die("a change of members in the log cannot be read", "its checksum is right");
    int code = judge_change(s, &c, &x);
    int r = raft_apply_change(s->raft, &c);
    if (r < 0)
        server_die("a change of members is not possible", err_text(r));
    if (code == 0) {
        change_cluster(s, &x);
        server_member_changed(s, &x);
    }
    mvcc_set_applied(s->mvcc, e->index, e->term);
    member_change_deinit(&x);
    server_header(s, &header);
    resp.header = &header;
    answer(s, c.request_id, code, &resp.base);
}

/* --- all that is committed --- */

/* False as apply_entry. */
static bool apply_any(struct server *s, const struct raft_entry *e, bool also_large)
{
    if (e->type != RAFT_ENTRY_NORMAL)
        apply_change(s, e);
    else if (e->data.n)
        return apply_entry(s, e, also_large);
    else
        mvcc_set_applied(s->mvcc, e->index, e->term); /* a leader's term begins */
    return true;
}

void server_note_applied(struct server *s, const struct raft_entry *e)
{
    s->stats.proposals_applied = e->index;
    s->lead.applied_term = e->term;
    server_forget_revocations(s, e->index);
    raft_applied(s->raft, e->index);
    if (s->cluster.begun && s->cluster.begun <= e->index)
        raft_compacted(s->raft, s->cluster.begun);
}

size_t server_apply_some(struct server *s, const struct raft_entry *entries, size_t n,
                         bool also_large)
{
    size_t done = 0;

    /* A change of members waits for no disk: the core is to know it before it goes on. */
    while (done < n &&
           (entries[done].type != RAFT_ENTRY_NORMAL ||
            ((done == 0 || !server_step_is_due(s)) && server_checkpoint_within(s))) &&
           apply_any(s, &entries[done], also_large))
        done++;
    watch_hub_flush_little(s->watches);
    server_feed_maybe(s);
    return done;
}

void server_apply(struct server *s, const struct raft_entry *entries, size_t n)
{
    size_t done = list_empty(&s->large.later) ? server_apply_some(s, entries, n, false) : 0;

    s->stats.proposals_committed = entries[n - 1].index;
    for (size_t i = done; i < n; i++)
        server_apply_later(s, &entries[i]);
    if (done)
        server_note_applied(s, &entries[done - 1]);
    server_aside_step(s);
    server_checkpoint_maybe(s, server_now_ns(s));
}
