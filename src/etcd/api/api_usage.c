/* The service steadpb.Usage. Top first times the requests of a while, and then reads the history in
 * another thread, so it costs nothing while nobody asks. */
#include "etcd/api/api.h"

#include <stdatomic.h>

#include "etcd/api/call_subject.h"
#include "etcd/api/tally.h"
#include "etcd/apply/quotas.h"
#include "etcd/server/server_usage.h"
#include "wire/pb/pb.h"

/* --- Quotas --- */

static void list_quotas(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    struct server *s = grpc_call_app(c);
    const struct quotas *all = server_quotas(s);
    Steadpb__QuotasResponse response = STEADPB__QUOTAS_RESPONSE__INIT;
    cleanup_free Steadpb__Quota *rows = xcalloc(all->n + 1, sizeof *rows);
    cleanup_free Steadpb__Quota **list = xcalloc(all->n + 1, sizeof *list);

    for (size_t i = 0; i < all->n; i++) {
        const struct key_quota *q = &all->v[i];
        steadpb__quota__init(list[i] = &rows[i]);
        rows[i].kind = (char *)(uintptr_t)quota_kind_names[q->spec.kind];
        rows[i].name = PB_BYTES(q->spec.name);
        rows[i].limit_bytes = quota_limit_bytes(&q->spec, server_quota_bytes(s));
        rows[i].counting = !quotas_used(all, q, server_mvcc(s), &rows[i].used_bytes);
    }
    response.quotas = list;
    response.n_quotas = all->n;
    response.backend_quota_bytes = server_quota_bytes(s);
    grpc_call_reply(c, &response.base);
}

/* --- Top --- */

/* It outlives its call while the thread scans. */
struct top {
    struct server *server;
    struct grpc_call *call;
    Steadpb__TopRequest request; /* Its prefix is the last field. */
    struct tally prefixes, users;
    struct sampler sampler;
    struct ticker ticker;
    uint64_t began_ns, sampled_ns;
    struct commit_wait committed;
    MDB_txn *view;             /* It is set during the scan. */
    struct usage_table *table; /* It has the ranges of all users. */
    atomic_bool canceled;
    uint8_t prefix[];
};

static void top_free(struct top *t)
{
    list_del(&t->sampler.link);
    list_del(&t->ticker.link);
    list_del(&t->committed.link);
    tally_deinit(&t->prefixes);
    tally_deinit(&t->users);
    usage_table_free(t->table);
    free(t);
}

static void finish(struct top *t, int code)
{
    Steadpb__TopResponse response = STEADPB__TOP_RESPONSE__INIT;

    response.prefixes = t->prefixes.rows;
    response.n_prefixes = tally_finish(&t->prefixes);
    response.users = t->users.rows;
    response.n_users = tally_finish(&t->users);
    response.sampled_ns = t->sampled_ns;
    if (!t->canceled && code < 0)
        grpc_call_fail(t->call, code);
    else if (!t->canceled)
        grpc_call_reply(t->call, &response.base);
    top_free(t);
}

/* A key with too few components belongs to its directory, or to itself if it has none. */
static Steadpb__TopRow *prefix_row(struct top *t, struct slice key)
{
    size_t end = key.n;

    for (size_t i = t->request.prefix.len + 1, depth = 0; i < key.n && depth < t->request.depth;
         i++)
        if (key.p[i] == '/') {
            end = i + 1;
            depth++;
        }
    return tally_row(&t->prefixes, slice_of(key.p, end));
}

/* A transaction counts for its first key. */
static void note_request(struct sampler *x, struct slice user, const ProtobufCMessage *request,
                         uint64_t took_ns)
{
    struct top *t = container_of(x, struct top, sampler);
    struct access_range more[ACCESS_MORE_MAX];
    struct access_entry subject = {0};

    call_subject(request, &subject, more);
    if (!slice_starts(subject.key, pb_slice(t->request.prefix)))
        return;
    Steadpb__TopRow *const rows[] = {prefix_row(t, subject.key), tally_row(&t->users, user)};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        rows[i]->requests++;
        rows[i]->time_ns += took_ns;
    }
}

static int note_record(void *ctx, struct slice key, uint64_t bytes)
{
    struct top *t = ctx;

    if (slice_starts(key, pb_slice(t->request.prefix))) {
        prefix_row(t, key)->bytes += bytes;
        usage_table_add(t->table, key, (int64_t)bytes);
    }
    return t->canceled ? ERR_CANCELED : 0;
}

static int scan(void *arg)
{
    struct top *t = arg;

    return usage_scan(server_db(t->server), t->view, note_record, t);
}

/* Users with the role root would all have the whole store, and are left out. So is one who has got
 * new ranges during the scan. */
static void scanned(void *arg, int code)
{
    struct top *t = arg;
    const struct auth *a = server_auth(t->server);
    size_t n = 0;
    cleanup_free struct slice *users = auth_names(a, AUTH_USER, &n);

    for (size_t i = 0; i < n; i++) {
        struct range_list own = {0};
        uint64_t bytes = 0;
        range_list_add_user(&own, a, users[i]);
        if (!auth_has_role(a, users[i], AUTH_ROOT) &&
            usage_table_sum(t->table, own.v, own.n, &bytes) && bytes)
            tally_row(&t->users, users[i])->bytes += bytes;
        range_list_deinit(&own);
    }
    server_view_end(t->server, take_ptr(&t->view));
    finish(t, code);
}

static void on_committed(struct commit_wait *w)
{
    struct top *t = container_of(w, struct top, committed);
    const int r = server_view_begin(t->server, &t->view);
    struct range_list ranges = {0};
    size_t n = 0;

    if (r < 0) {
        finish(t, r);
        return;
    }
    cleanup_free struct slice *users = auth_names(server_auth(t->server), AUTH_USER, &n);
    for (size_t i = 0; i < n; i++)
        range_list_add_user(&ranges, server_auth(t->server), users[i]);
    t->table = usage_table_new(ranges.v, ranges.n);
    range_list_deinit(&ranges);
    server_offload(t->server, scan, scanned, t);
}

static void on_tick(struct ticker *ticker)
{
    struct top *t = container_of(ticker, struct top, ticker);

    t->sampled_ns = server_now_ns(t->server) - t->began_ns;
    if (t->sampled_ns < t->request.sample_ns)
        return;
    list_del(&t->sampler.link);
    list_del(&t->ticker.link);
    if (t->request.no_space)
        finish(t, 0);
    else
        server_when_committed(t->server, &t->committed);
}

static void top_begin(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    const Steadpb__TopRequest *q = (const void *)msg;
    struct server *s = grpc_call_app(c);
    const uint64_t seed[2] = {rng_u64(server_rng(s)), rng_u64(server_rng(s))};
    struct top *t = xmalloc(sizeof *t + q->prefix.len);

    *t = (struct top){s,
                      c,
                      *q,
                      .sampler.note = note_request,
                      .ticker.tick = on_tick,
                      .began_ns = server_now_ns(s),
                      .committed.done = on_committed};
    if (q->prefix.len)
        t->request.prefix.data = memcpy(t->prefix, q->prefix.data, q->prefix.len);
    tally_init(&t->prefixes, seed);
    tally_init(&t->users, seed);
    list_init(&t->committed.link);
    *(struct top **)grpc_call_state(c) = t;
    server_add_sampler(s, &t->sampler);
    server_on_tick(s, &t->ticker);
}

static void top_cancel(struct grpc_call *c)
{
    struct top *t = *(struct top **)grpc_call_state(c);

    t->canceled = true;
    if (!t->view)
        top_free(t);
}

const struct grpc_method usage_methods[] = {
    {.path = USAGE_QUOTAS_PATH,
     .request = &steadpb__quotas_request__descriptor,
     .on_message = list_quotas},
    {.path = USAGE_TOP_PATH,
     .request = &steadpb__top_request__descriptor,
     .state_size = sizeof(struct top *),
     .on_message = top_begin,
     .on_cancel = top_cancel},
    {0},
};
