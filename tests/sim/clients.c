/* Clients: each asks one thing at a time, of any member, and writes down what it heard. */
#include "life.h"

#include "etcd/apply/apply.h"
#include "wire/pb/pb.h"

#define PATIENCE_NS (12 * NS_PER_S) /* more than a member takes to say that it timed out */
#define HURRY_NS    (2 * NS_PER_S)  /* most try another member sooner */

/* A question at a member; stays when the member crashes. */
struct asking {
    struct life *life;
    size_t client;
    uint64_t number; /* of the operation */
    struct node *node;
    unsigned start;
    struct read_wait wait;
};

static void next_operation(struct life *l, size_t client, uint64_t in_ns);

static void key_text(uint32_t key, char ret[16])
{
    snprintf(ret, 16, "key%u", key);
}

static struct ProtobufCBinaryData bytes_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

static bool is_v2(const struct life *l, const struct linear_op *op)
{
    return op->key >= l->nkeys;
}

static struct slice v2_path(uint32_t key, char ret[32])
{
    snprintf(ret, 32, V2_KEYS "/keys/%u", key);
    return slice_str(ret);
}

int propose_as_root(struct server *s, Steadpb__RaftRequest__RequestCase what,
                    const ProtobufCMessage *msg, proposal_done *done, void *ctx)
{
    return server_propose_as(s, &(struct auth_who){AUTH_ROOT, UINT64_MAX}, what, msg, done, ctx,
                             NULL);
}

/* --- answers --- */

/* What a member said, on its way to the client. */
struct reply {
    size_t client;
    uint64_t number;
    int code;
    bool done;
    uint32_t value;
    int64_t rev;
};

static void on_reply(struct life *l, struct event *e)
{
    const struct reply *r = e->p;
    struct client *c = &l->clients[r->client];

    if (c->asked != r->number)
        return; /* it has given up */
    struct linear_op *op = &l->history[r->number - 1];
    if (r->code == 0) {
        op->end = l->now;
        op->done = r->done;
        if (op->kind == LINEAR_GET)
            op->value = r->value;
        c->done_calm += l->calm && op->kind != LINEAR_GET;
        l->counts->operations++;
        l->counts->v2_writes += op->kind != LINEAR_GET && is_v2(l, op);
        if (op->kind != LINEAR_GET && r->done && !is_v2(l, op)) {
            l->acks = grown(l->acks, &l->acks_cap, l->nacks, sizeof *l->acks);
            l->acks[l->nacks++] = (struct ack){r->rev, op->key, op->value};
        }
    }
    c->asked = 0;
    if (r->code < 0)
        c->name = (uint32_t)++l->numbers;
    next_operation(l, r->client,
                   between(l, 0, r->code < 0 ? 300 : l->weather.think_ms) * NS_PER_MS);
}

static void on_patience(struct life *l, struct event *e)
{
    struct client *c = &l->clients[e->a];

    if (c->asked != e->b)
        return;
    c->asked = 0;
    c->name = (uint32_t)++l->numbers;
    l->counts->unanswered++;
    next_operation(l, e->a, 0);
}

static void answer(struct asking *a, struct reply r)
{
    struct life *l = a->life;
    struct event *e = event_add(l, l->now + between(l, 20, 500) * NS_PER_US, on_reply, NULL);

    r.client = a->client;
    r.number = a->number;
    e->p = xmalloc(sizeof r);
    memcpy(e->p, &r, sizeof r);
    free(a);
}

static uint32_t read_value(struct slice s)
{
    uint32_t v = 0;

    for (size_t i = 0; i < s.n; i++)
        v = v * 10 + (uint32_t)(s.p[i] - '0');
    return v;
}

static void on_written(void *ctx, int code, const ProtobufCMessage *response)
{
    struct asking *a = ctx;
    enum linear_kind kind = a->life->history[a->number - 1].kind;
    struct reply r = {.code = code, .done = true};

    if (code == 0) {
        r.rev = apply_header((ProtobufCMessage *)(uintptr_t)response)->revision;
        if (kind == LINEAR_CAS)
            r.done = ((const Etcdserverpb__TxnResponse *)response)->succeeded;
        if (kind == LINEAR_DELETE)
            r.done = ((const Etcdserverpb__DeleteRangeResponse *)response)->deleted > 0;
    }
    answer(a, r);
}

static void on_written_v2(void *ctx, int code, const ProtobufCMessage *response)
{
    struct asking *a = ctx;

    answer(a, (struct reply){.code = code,
                             .done = code == 0 && !server_v2_outcome(a->node->server)->error});
}

static uint32_t read_v2(const struct asking *a, uint32_t key)
{
    struct table_reader rows = rows_reader(server_mvcc(a->node->server));
    struct v2_found found;
    char path[32];
    int r = v2_find(&rows, v2_path(key, path), &found);

    if (r < 0)
        life_fail(a->life, "%s cannot read: %s", a->node->name, err_text(r));
    return r ? LINEAR_NOTHING : read_value(found.node.value);
}

static void on_read(struct read_wait *w, int code)
{
    struct asking *a = container_of(w, struct asking, wait);
    const struct linear_op *op = &a->life->history[a->number - 1];
    struct reply r = {.code = code};
    struct mvcc_kv kv;
    char key[16];

    disk_use(NULL); /* This is no handler of the server's. bulk.c reads through those. */
    if (code == 0 && is_v2(a->life, op)) {
        r.value = read_v2(a, op->key);
    } else if (code == 0) {
        key_text(op->key, key);
        int found = mvcc_get(server_mvcc(a->node->server), slice_str(key), 0, &kv);
        if (found == 0)
            r.value = read_value(kv.value);
        else if (found != ERR_KEY_NOT_FOUND)
            life_fail(a->life, "%s cannot read: %s", a->node->name, err_text(found));
    }
    disk_use(a->node->disk);
    answer(a, r);
}

/* --- questions --- */

static int put(struct server *s, const struct linear_op *op, struct asking *a)
{
    Etcdserverpb__PutRequest m = ETCDSERVERPB__PUT_REQUEST__INIT;
    char key[16], value[16];

    key_text(op->key, key);
    snprintf(value, sizeof value, "%u", op->value);
    m.key = bytes_of(key);
    m.value = bytes_of(value);
    return propose_as_root(s, STEADPB__RAFT_REQUEST__REQUEST_PUT, &m.base, on_written, a);
}

static int delete(struct server *s, const struct linear_op *op, struct asking *a)
{
    Etcdserverpb__DeleteRangeRequest m = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    char key[16];

    key_text(op->key, key);
    m.key = bytes_of(key);
    return propose_as_root(s, STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE, &m.base, on_written, a);
}

static int cas(struct server *s, const struct linear_op *op, struct asking *a)
{
    Etcdserverpb__TxnRequest m = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares = &compare;
    Etcdserverpb__RequestOp then = ETCDSERVERPB__REQUEST_OP__INIT, *thens = &then;
    Etcdserverpb__PutRequest p = ETCDSERVERPB__PUT_REQUEST__INIT;
    char key[16], value[16], old[16];

    key_text(op->key, key);
    snprintf(value, sizeof value, "%u", op->value);
    snprintf(old, sizeof old, "%u", op->old);
    compare.key = p.key = bytes_of(key);
    p.value = bytes_of(value);
    compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    if (op->old == LINEAR_NOTHING) {
        compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
        compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    } else {
        compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
        compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
        compare.value = bytes_of(old);
    }
    then.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    then.request_put = &p;
    m.n_compare = m.n_success = 1;
    m.compare = &compares;
    m.success = &thens;
    return propose_as_root(s, STEADPB__RAFT_REQUEST__REQUEST_TXN, &m.base, on_written, a);
}

static int write_v2(struct server *s, const struct linear_op *op, struct asking *a)
{
    char path[32], value[16], old[16];
    struct v2_request r = {.method = op->kind == LINEAR_DELETE ? V2_DELETE : V2_PUT,
                           .path = v2_path(op->key, path)};

    snprintf(value, sizeof value, "%u", op->value);
    snprintf(old, sizeof old, "%u", op->old);
    if (op->kind != LINEAR_DELETE)
        r.value = slice_str(value);
    r.has_prev_exist = op->kind == LINEAR_CAS && op->old == LINEAR_NOTHING;
    if (op->kind == LINEAR_CAS && op->old != LINEAR_NOTHING)
        r.prev_value = slice_str(old);
    return v2_propose(s, &r, on_written_v2, a);
}

static int get(struct server *s, const struct linear_op *op, struct asking *a)
{
    a->wait.done = on_read;
    int r = server_read(s, &a->wait);
    if (r == 0)
        on_read(&a->wait, 0);
    return MIN(r, 0);
}

static void on_question(struct life *l, struct event *e)
{
    static int (*const ways[])(struct server *s, const struct linear_op *op, struct asking *a) = {
        [LINEAR_GET] = get, [LINEAR_PUT] = put, [LINEAR_DELETE] = delete, [LINEAR_CAS] = cas};
    struct asking *a = xcalloc(1, sizeof *a);
    const struct linear_op op = l->history[e->b - 1];

    *a = (struct asking){.life = l, .client = e->a, .number = e->b, .node = e->node};
    int r = (is_v2(l, &op) && op.kind != LINEAR_GET ? write_v2 : ways[op.kind])(e->node->server,
                                                                                &op, a);
    if (r < 0)
        answer(a, (struct reply){.code = r});
    server_turn(e->node->server);
}

/* --- all keys at once --- */

struct sweep {
    struct life *life;
    size_t first; /* of its operations in the history, one a key */
    int64_t rev;
};

static void on_sweep_heard(struct life *l, struct event *e)
{
    const struct sweep *s = e->p;

    for (size_t i = 0; i < l->nkeys; i++)
        l->history[s->first + i].end = l->now;
    check_visible(l, s->rev);
    operators_swept(l, s->rev);
}

static void on_swept(void *ctx, int code, const ProtobufCMessage *response)
{
    struct sweep *s = ctx;
    struct life *l = s->life;

    if (code < 0) {
        free(s);
        return;
    }
    s->rev = ((const Etcdserverpb__DeleteRangeResponse *)response)->header->revision;
    event_add(l, l->now + between(l, 20, 500) * NS_PER_US, on_sweep_heard, NULL)->p = s;
}

void clients_sweep(struct life *l, struct node *n)
{
    Etcdserverpb__DeleteRangeRequest m = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    struct sweep *s = xcalloc(1, sizeof *s);

    *s = (struct sweep){.life = l, .first = l->nhistory};
    l->history = grown(l->history, &l->history_cap, l->nhistory + l->nkeys, sizeof *l->history);
    /* Nobody is told which keys were there: to each, nothing is written. */
    for (uint32_t i = 0; i < l->nkeys; i++)
        l->history[l->nhistory++] = (struct linear_op){.kind = LINEAR_PUT,
                                                       .done = true,
                                                       .client = (uint32_t)l->numbers + 1,
                                                       .key = i,
                                                       .value = LINEAR_NOTHING,
                                                       .begin = l->now,
                                                       .end = LINEAR_NEVER,
                                                       .id = l->nhistory};
    m.key = bytes_of("key");
    m.range_end = bytes_of("kez");
    m.prev_kv = chance(l, 500); /* Then another thread applies it, without a range tombstone. */
    if (propose_as_root(n->server, STEADPB__RAFT_REQUEST__REQUEST_DELETE_RANGE, &m.base, on_swept,
                        s) < 0)
        free(s);
}

/* --- what to ask --- */

/* Mostly a value that was there not long ago. */
static uint32_t some_value(struct life *l, uint32_t key)
{
    for (size_t i = l->nhistory; i && l->nhistory - i < 40; i--) {
        const struct linear_op *op = &l->history[i - 1];
        if (op->key == key && op->kind != LINEAR_DELETE && op->end != LINEAR_NEVER &&
            !chance(l, 300))
            return op->value;
    }
    return LINEAR_NOTHING;
}

static void on_next(struct life *l, struct event *e)
{
    static const enum linear_kind kinds[] = {LINEAR_GET, LINEAR_GET,    LINEAR_GET, LINEAR_PUT,
                                             LINEAR_PUT, LINEAR_DELETE, LINEAR_CAS, LINEAR_CAS};
    struct client *c = &l->clients[e->a];
    struct node *n = node_any(l);

    if (l->quiet)
        return;
    if (!n) {
        next_operation(l, e->a, 100 * NS_PER_MS);
        return;
    }
    l->history = grown(l->history, &l->history_cap, l->nhistory, sizeof *l->history);
    struct linear_op *op = &l->history[l->nhistory++];
    *op = (struct linear_op){.kind = kinds[rng_below(&l->rng, ARRAY_LEN(kinds))],
                             .client = c->name,
                             .key = (uint32_t)rng_below(&l->rng, l->nkeys + l->nkeys_v2),
                             .begin = l->now,
                             .end = LINEAR_NEVER,
                             .id = l->nhistory};
    if (op->kind == LINEAR_PUT || op->kind == LINEAR_CAS)
        op->value = (uint32_t)l->nhistory;
    if (op->kind == LINEAR_CAS)
        op->old = some_value(l, op->key);
    c->asked = l->nhistory;
    struct event *ask = event_add(l, l->now + between(l, 20, 500) * NS_PER_US, on_question, n);
    ask->a = e->a;
    ask->b = c->asked;
    struct event *patience = event_add(
        l, l->now + (chance(l, 200) && !l->calm ? PATIENCE_NS : HURRY_NS), on_patience, NULL);
    patience->a = e->a;
    patience->b = c->asked;
}

static void next_operation(struct life *l, size_t client, uint64_t in_ns)
{
    event_add(l, l->now + in_ns, on_next, NULL)->a = client;
}

void clients_start(struct life *l)
{
    l->nclients = between(l, 2, CLIENTS_MAX);
    /* Learners get ahead during large deletes, which need several keys. */
    l->nkeys = between(l, l->weather.only_learners ? 5 : 1, 6);
    l->nkeys_v2 = l->weather.v2 ? between(l, 1, 3) : 0;
    for (size_t i = 0; i < l->nclients; i++) {
        l->clients[i].name = (uint32_t)++l->numbers;
        next_operation(l, i, between(l, 0, 1000) * NS_PER_MS);
    }
}

/* --- at the end --- */

/* What was acknowledged stands at its revision, on every member. */
static void check_acks(struct life *l, struct node *n)
{
    struct mvcc *m = n->server->mvcc;
    struct mvcc_kv kv;
    char key[16];

    for (size_t i = 0; i < l->nacks; i++) {
        const struct ack *a = &l->acks[i];
        if (a->rev < mvcc_compact_revision(m))
            continue;
        key_text(a->key, key);
        int r = mvcc_get(m, slice_str(key), a->rev, &kv);
        bool there = r == 0 && kv.mod_rev == a->rev && read_value(kv.value) == a->value;
        if (a->value == LINEAR_NOTHING ? r != ERR_KEY_NOT_FOUND : !there)
            life_fail(l,
                      "%s lost a write that was acknowledged: %s = %u at revision %" PRId64
                      " (found: %s, %u at %" PRId64 ")",
                      n->name, key, a->value, a->rev, err_text(r), r ? 0 : read_value(kv.value),
                      r ? 0 : kv.mod_rev);
    }
}

static void print_history(const struct life *l, const struct linear_op *wrong)
{
    static const char *const kinds[] = {[LINEAR_GET] = "get",
                                        [LINEAR_PUT] = "put",
                                        [LINEAR_DELETE] = "delete",
                                        [LINEAR_CAS] = "cas"};

    for (size_t i = 0; i < l->nhistory; i++) {
        const struct linear_op *op = &l->history[i];
        if (op->key != wrong->key || op->begin > wrong->end ||
            (op->end != LINEAR_NEVER && op->end + 3 * NS_PER_S < wrong->begin))
            continue;
        fprintf(stderr, "%s %u %s key%u %u>%u %.6f %.6f %s\n", op == wrong ? ">" : " ", op->client,
                kinds[op->kind], op->key, op->old, op->value, (double)op->begin / 1e9,
                op->end == LINEAR_NEVER ? -1 : (double)op->end / 1e9, op->done ? "ok" : "no");
    }
}

void clients_check(struct life *l)
{
    const struct linear_op *wrong = NULL;

    for (size_t i = 0; i < NODES_MAX; i++)
        if (l->nodes[i].up && node_in(&l->nodes[i], life_cluster(l)))
            check_acks(l, &l->nodes[i]);
    if (linear_check(l->history, l->nhistory, &wrong) != LINEAR_WRONG)
        return;
    print_history(l, wrong);
    life_fail(l, "the answers of clients contradict each other on key%u", wrong->key);
}
