/*
 * prefix_core_testing: a model of etcd and of the connection to it, around a prefix core.
 *
 * The model keeps the whole store at every revision. Responses are made when the request is sent
 * and delivered later. Each report of the core is checked against the store as it comes.
 */
#ifndef CLIENT_PREFIX_CORE_TESTING_H
#define CLIENT_PREFIX_CORE_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "etcd-client/cache/prefix_core.h"
#include "wire/pb/pb.h"

/* The number of keys in the model. The first and the last lie outside the prefix "/p/". */
#define KEYS      24
#define REVISIONS 1000

/* A key at one revision. All zero if it does not exist. */
struct version {
    int64_t create, mod;
    uint64_t value; /* Each write has a unique value. */
};

/* What the server has sent on a call, and the core has not received yet. */
struct pending {
    struct buf message;
    int error; /* an error that ends the call, or 0 */
    bool waits;
};

struct model {
    struct prefix_core core;
    struct rng rng;
    uint64_t now_ns;
    struct arena arena;

    struct version history[REVISIONS][KEYS];
    int64_t revision, compacted;
    uint64_t cluster, writes;
    char token[24]; /* the only valid token; empty if the store has no users */
    bool denied, frozen, connected;

    bool open[PREFIX_CALLS];
    struct pending pending[PREFIX_CALLS];
    int64_t watch_next;

    struct version listed[KEYS];   /* the keys of the prefix when the last list began */
    struct version reported[KEYS]; /* the keys as they follow from the calls of on_changes */
    unsigned lists, logins, fail_overs, changes, failures;
    int failure; /* the code that on_state reported last */
};

static inline bool in_prefix(size_t k)
{
    return k > 0 && k < KEYS - 1;
}

static inline struct slice key_name(struct model *m, size_t k)
{
    const uint8_t name[] = {'/', in_prefix(k) ? 'p' : k ? 'q' : 'a', '/', (uint8_t)('A' + k)};

    return slice_of(arena_dup(&m->arena, name, sizeof name), sizeof name);
}

static inline bool same_version(struct version a, struct version b)
{
    return a.create == b.create && a.mod == b.mod && a.value == b.value;
}

static inline struct version version_of(const struct key_entry *e)
{
    if (!e)
        return (struct version){0};
    return (struct version){e->create_revision, e->mod_revision, get_le64(key_entry_value(e).p)};
}

static inline void assert_copy_is(struct model *m, const struct version *expected)
{
    for (size_t k = 0; k < KEYS; k++)
        assert_true(same_version(version_of(key_tree_get(&m->core.copy.keys, key_name(m, k))),
                                 in_prefix(k) ? expected[k] : (struct version){0}));
}

/*
 * The store.
 */

/* Writes one revision. Bit k of each mask stands for key k. */
static inline void model_write(struct model *m, uint32_t puts, uint32_t deletes)
{
    assert_true(m->revision + 1 < REVISIONS);
    struct version *now = m->history[++m->revision];

    memcpy(now, m->history[m->revision - 1], sizeof m->history[0]);
    for (size_t k = 0; k < KEYS; k++) {
        if (puts >> k & 1)
            now[k] = (struct version){now[k].create ?: m->revision, m->revision, ++m->writes};
        else if (deletes >> k & 1)
            now[k] = (struct version){0};
    }
}

/* NOLINTNEXTLINE(bugprone-macro-parentheses): init is an initializer. */
#define MODEL_NEW(m, type, init) arena_dup(&(m)->arena, &(const type)init, sizeof(type))

static inline Etcdserverpb__ResponseHeader *new_header(struct model *m, int64_t revision)
{
    Etcdserverpb__ResponseHeader *h =
        MODEL_NEW(m, Etcdserverpb__ResponseHeader, ETCDSERVERPB__RESPONSE_HEADER__INIT);

    h->cluster_id = m->cluster;
    h->revision = revision;
    return h;
}

static inline Mvccpb__KeyValue *new_kv(struct model *m, size_t k, int64_t revision)
{
    Mvccpb__KeyValue *kv = MODEL_NEW(m, Mvccpb__KeyValue, MVCCPB__KEY_VALUE__INIT);
    struct version *v = &m->history[revision][k];
    const struct slice key = key_name(m, k);

    kv->key = PB_BYTES(key);
    kv->value = (ProtobufCBinaryData){sizeof v->value, (uint8_t *)&v->value};
    kv->create_revision = v->create;
    kv->mod_revision = v->mod ?: revision;
    return kv;
}

/* Serves a range request. Pages are cut short at random, so that even a few keys take many
 * pages. */
static inline int serve_range(struct model *m, const Etcdserverpb__RangeRequest *q,
                              Etcdserverpb__RangeResponse **ret)
{
    Etcdserverpb__RangeResponse *r =
        MODEL_NEW(m, Etcdserverpb__RangeResponse, ETCDSERVERPB__RANGE_RESPONSE__INIT);
    const int64_t at = q->revision ?: m->revision;
    const size_t limit = q->count_only ? 0 : 1 + rng_below(&m->rng, 8);

    /* Reads must be linearizable, or a lagging member would respond with an old revision. */
    assert_false(q->serializable);
    if (at > m->revision || at < m->compacted)
        return at > m->revision ? ERR_FUTURE_REV : ERR_COMPACTED;
    r->header = new_header(m, m->revision);
    r->kvs = arena_alloc(&m->arena, KEYS * sizeof(void *));
    for (size_t k = 0; k < KEYS; k++) {
        const int order = slice_cmp(key_name(m, k), pb_slice(q->key));
        const bool wanted =
            order == 0 || (order > 0 && slice_cmp(key_name(m, k), pb_slice(q->range_end)) < 0);
        if (wanted && m->history[at][k].mod && (size_t)r->count++ < limit)
            r->kvs[r->n_kvs++] = new_kv(m, k, at);
    }
    r->more = (size_t)r->count > r->n_kvs;
    *ret = r;
    return 0;
}

static inline int serve_txn(struct model *m, const Etcdserverpb__TxnRequest *q, struct buf *out)
{
    Etcdserverpb__TxnResponse r = ETCDSERVERPB__TXN_RESPONSE__INIT;

    r.header = new_header(m, m->revision);
    r.responses = arena_alloc(&m->arena, q->n_success * sizeof(void *));
    for (size_t i = 0; i < q->n_success; i++) {
        Etcdserverpb__ResponseOp *op =
            MODEL_NEW(m, Etcdserverpb__ResponseOp, ETCDSERVERPB__RESPONSE_OP__INIT);
        int error = serve_range(m, q->success[i]->request_range, &op->response_range);
        if (error < 0)
            return error;
        op->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
        r.responses[r.n_responses++] = op;
    }
    return pb_pack(&r.base, out);
}

static inline int serve_login(struct model *m, struct buf *out)
{
    Etcdserverpb__AuthenticateResponse r = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;

    m->logins++;
    r.token = m->token;
    return m->token[0] ? pb_pack(&r.base, out) : ERR_AUTH_NOT_ENABLED;
}

static inline int serve_page(struct model *m, const Etcdserverpb__RangeRequest *q, struct buf *out)
{
    Etcdserverpb__RangeResponse *page;
    int error = serve_range(m, q, &page);

    if (!q->revision) {
        m->lists++;
        memcpy(m->listed, m->history[m->revision], sizeof m->listed);
    }
    return error < 0 ? error : pb_pack(&page->base, out);
}

/* Serves the creation of a watch. The header has a random old revision, as if from a lagging
 * member. */
static inline int serve_create(struct model *m, const Etcdserverpb__WatchRequest *q, int refusal,
                               struct buf *out)
{
    Etcdserverpb__WatchResponse r = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    cleanup_free char *reason = xasprintf("rpc error: code = X desc = %s", err_text(refusal));

    r.header = new_header(m, 1 + (int64_t)rng_below(&m->rng, (uint64_t)m->revision));
    r.created = true;
    r.canceled = refusal < 0;
    r.cancel_reason = r.canceled ? reason : r.cancel_reason;
    m->watch_next = q->create_request->start_revision;
    return pb_pack(&r.base, out);
}

/* Sends the events of up to three revisions, or a progress notification if they have none. */
static inline void serve_events(struct model *m)
{
    Etcdserverpb__WatchResponse r = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    Mvccpb__Event *events[3 * KEYS];
    const int64_t last = MIN(m->revision, m->watch_next + (int64_t)rng_below(&m->rng, 3));

    r.events = events;
    r.canceled = m->watch_next < m->compacted;
    r.compact_revision = r.canceled ? m->compacted : 0;
    for (; m->watch_next <= last && !r.canceled; m->watch_next++) {
        const struct version *now = m->history[m->watch_next], *was = m->history[m->watch_next - 1];
        for (size_t k = 0; k < KEYS; k++) {
            if (!in_prefix(k) || same_version(now[k], was[k]))
                continue;
            Mvccpb__Event *e = MODEL_NEW(m, Mvccpb__Event, MVCCPB__EVENT__INIT);
            e->type = now[k].mod ? e->type : MVCCPB__EVENT__EVENT_TYPE__DELETE;
            e->kv = new_kv(m, k, m->watch_next);
            events[r.n_events++] = e;
        }
    }
    r.header = new_header(m, r.n_events ? m->revision : last);
    assert_int_equal(pb_pack(&r.base, &m->pending[PREFIX_WATCH].message), 0);
    m->pending[PREFIX_WATCH].waits = true;
}

/*
 * What the core calls.
 */

static inline bool model_send(void *ctx, const struct prefix_request *q)
{
    struct model *m = ctx;
    struct pending *p = &m->pending[q->call];
    const void *message = q->message;
    const int refusal = !m->token[0]                      ? 0
                        : !q->token || !q->token[0]       ? ERR_USER_EMPTY
                        : strcmp(q->token, m->token) != 0 ? ERR_INVALID_TOKEN
                        : m->denied                       ? ERR_PERMISSION_DENIED
                                                          : 0;

    assert_true(m->connected && !m->open[q->call]);
    buf_clear(&p->message);
    if (strstr(q->path, "Authenticate"))
        p->error = serve_login(m, &p->message);
    else if (strstr(q->path, "Watch"))
        p->error = serve_create(m, message, refusal, &p->message);
    else if (strstr(q->path, "Txn"))
        p->error = refusal ?: serve_txn(m, message, &p->message);
    else
        p->error = refusal ?: serve_page(m, message, &p->message);
    p->waits = m->open[q->call] = true;
    return true;
}

static inline void model_cancel(void *ctx, enum prefix_call call)
{
    struct model *m = ctx;

    assert_true(m->open[call]);
    m->open[call] = false;
}

static inline void model_fail_over(void *ctx, const char *why)
{
    struct model *m = ctx;

    m->fail_overs++;
    m->connected = false;
}

/* Checks that the copy equals the prefix at one revision, and that the reported changes lead
 * exactly to it. */
static inline void model_on_changes(void *ctx, const struct prefix_change *changes, size_t n,
                                    bool more)
{
    struct model *m = ctx;

    for (size_t i = 0; i < n; i++) {
        const size_t k = (size_t)(changes[i].after ?: changes[i].before)->bytes[3] - 'A';
        assert_true(same_version(version_of(changes[i].before), m->reported[k]));
        assert_false(same_version(version_of(changes[i].after), m->reported[k]));
        m->reported[k] = version_of(changes[i].after);
        m->changes++;
    }
    assert_false(more);
    assert_copy_is(m, m->reported);
    assert_copy_is(m, m->core.state == PREFIX_REPORTING ? m->listed
                                                        : m->history[m->core.copy.revision]);
}

static inline void model_on_state(void *ctx, enum prefix_cache_state state, const struct err *why)
{
    struct model *m = ctx;

    assert_true((state == PREFIX_CACHE_CURRENT) == !why);
    assert_true((state == PREFIX_CACHE_LOADING) == (m->core.copy.revision == 0));
    m->failure = why ? why->code : 0;
    m->failures += why != NULL;
    if (why)
        assert_true(why->msg[0] && !strstr(why->msg, "secret"));
    else
        assert_copy_is(m, m->history[m->core.copy.revision]);
}

/*
 * What tests call.
 */

static inline struct model *model_new(uint64_t seed, struct prefix_core_conf conf)
{
    static const struct prefix_core_ops ops = {model_send, model_cancel, model_fail_over};
    struct model *m = xcalloc(1, sizeof *m);

    conf.cache.prefix = SLICE_LIT("/p/");
    conf.cache.on_changes = model_on_changes;
    conf.cache.on_state = model_on_state;
    conf.cache.ctx = conf.ctx = m;
    conf.password = "secret";
    conf.ops = &ops;
    conf.seed = seed;
    prefix_core_init(&m->core, &conf);
    rng_seed(&m->rng, seed);
    arena_init(&m->arena, SIZE_MAX / 2);
    for (size_t i = 0; i < PREFIX_CALLS; i++)
        buf_init(&m->pending[i].message, SIZE_MAX);
    m->revision = 1;
    m->cluster = 7;
    return m;
}

static inline void model_free(struct model *m)
{
    prefix_core_deinit(&m->core);
    arena_deinit(&m->arena);
    for (size_t i = 0; i < PREFIX_CALLS; i++)
        buf_deinit(&m->pending[i].message);
    free(m);
}

static inline void model_end_token(struct model *m)
{
    snprintf(m->token, sizeof m->token, "secret%u", (unsigned)++m->writes);
}

static inline void model_disconnect(struct model *m)
{
    m->connected = false;
    prefix_core_disconnected(&m->core, "connection refused", m->now_ns);
}

static inline void model_end_call(struct model *m, enum prefix_call call, int status,
                                  const char *text)
{
    m->open[call] = false;
    prefix_core_ended(&m->core, call, status, text, m->now_ns);
}

/* Delivers the call's next pending message or error, and returns whether there was one. */
static inline bool model_deliver(struct model *m, enum prefix_call call)
{
    struct pending *p = &m->pending[call];

    if (!m->open[call] || m->frozen || (!p->waits && m->watch_next > m->revision))
        return false;
    if (!p->waits)
        serve_events(m);
    cleanup_buf struct buf message = p->message;
    buf_init(&p->message, SIZE_MAX);
    p->waits = false;
    m->open[call] = call == PREFIX_WATCH;
    if (p->error)
        model_end_call(m, call, err_grpc(p->error), err_text(p->error));
    else
        prefix_core_response(&m->core, call, buf_slice(&message), m->now_ns);
    return true;
}

static inline void model_connect(struct model *m)
{
    if (m->connected)
        return;
    m->connected = true;
    prefix_core_connected(&m->core, m->now_ns);
}

/* Lets time pass on a network without delay. The test fails if the core loops without waiting. */
static inline void model_run(struct model *m, uint64_t duration_ns)
{
    const uint64_t end_ns = m->now_ns + duration_ns;

    for (int steps = 0;; steps++) {
        assert_true(steps < 3000);
        arena_reset(&m->arena);
        model_connect(m);
        if (model_deliver(m, PREFIX_UNARY) || model_deliver(m, PREFIX_WATCH))
            continue;
        if (prefix_core_wake_ns(&m->core) > end_ns)
            break;
        m->now_ns = MAX(m->now_ns, prefix_core_wake_ns(&m->core));
        prefix_core_tick(&m->core, m->now_ns);
    }
    m->now_ns = end_ns;
}

static inline void assert_current(struct model *m)
{
    assert_int_equal(prefix_core_cache_state(&m->core), PREFIX_CACHE_CURRENT);
    assert_copy_is(m, m->history[m->revision]);
    assert_copy_is(m, m->reported);
}

#endif
