/* A client that gives the backend trees of several levels, with long keys and with values of more
 * than a page. It reads through the KV service, which has to get the pages from the disk. */
#include "life.h"

#include "etcd/api/fake_etcd.h"
#include "etcd/apply/respond.h"
#include "wire/pb/pb.h"

#define CASE(name)    STEADPB__RAFT_REQUEST__REQUEST_##name
#define KEYS          600
#define KEY_BYTES_MAX 520 /* Some keys are too long for the index to hold them whole. */
#define TXN_PUTS      10
#define LOOK_NS       (100 * NS_PER_MS)

struct key {
    uint8_t bytes[KEY_BYTES_MAX];
};

static ProtobufCBinaryData key_of(uint64_t number, struct key *k)
{
    memset(k->bytes, 'a' + (int)(number % 26), sizeof k->bytes);
    snprintf((char *)k->bytes, sizeof k->bytes, "bulk/%04" PRIu64, number);
    return (ProtobufCBinaryData){KEY_BYTES_MAX - number * 37 % 400, k->bytes};
}

/* --- writes, which check.c judges by comparing the members --- */

static void ignore(void *ctx, int code, const ProtobufCMessage *response)
{
}

static void draw_put(struct life *l, size_t value_max, struct key *k, Etcdserverpb__PutRequest *ret)
{
    static uint8_t value[9000];
    const struct held_lease *h = &l->leases[rng_below(&l->rng, ARRAY_LEN(l->leases))];

    put_be64(value, l->numbers);
    etcdserverpb__put_request__init(ret);
    ret->key = key_of(rng_below(&l->rng, KEYS), k);
    ret->value = (ProtobufCBinaryData){between(l, 1, MIN(value_max, sizeof value)), value};
    ret->prev_kv = chance(l, 200);
    /* A guest of users.c may not use a lease that has these keys. */
    ret->lease = h->granted && !l->weather.users && chance(l, 200) ? h->id : 0;
}

static void put_one(struct life *l, struct node *n)
{
    Etcdserverpb__PutRequest m;
    struct key k;

    draw_put(l, n->server->machine->frame_bytes - 2 * sizeof k, &k, &m);
    m.ignore_lease = !m.lease && chance(l, 100);
    m.ignore_value = chance(l, 100);
    m.value.len *= !m.ignore_value;
    (void)propose_as_root(n->server, CASE(PUT), &m.base, ignore, NULL);
}

static void put_many(struct life *l, struct node *n)
{
    Etcdserverpb__TxnRequest m = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__RequestOp ops[TXN_PUTS], *list[TXN_PUTS];
    Etcdserverpb__PutRequest puts[TXN_PUTS];
    struct key keys[TXN_PUTS];
    const size_t fit = n->server->machine->frame_bytes / (3 * sizeof *keys);

    m.success = list;
    m.n_success = MIN(fit, (size_t)TXN_PUTS);
    for (size_t i = 0; i < m.n_success; i++) {
        draw_put(l, sizeof *keys, &keys[i], &puts[i]);
        etcdserverpb__request_op__init(list[i] = &ops[i]);
        ops[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        ops[i].request_put = &puts[i];
    }
    (void)propose_as_root(n->server, CASE(TXN), &m.base, ignore, NULL);
}

static void delete_some(struct life *l, struct node *n)
{
    Etcdserverpb__DeleteRangeRequest m = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    const uint64_t first = rng_below(&l->rng, KEYS);
    struct key from, to;

    m.key = key_of(first, &from);
    if (chance(l, 500))
        m.range_end = key_of(first + between(l, 1, chance(l, 200) ? 100 : 10), &to);
    m.prev_kv = chance(l, 300);
    (void)propose_as_root(n->server, CASE(DELETE_RANGE), &m.base, ignore, NULL);
}

/* --- reads --- */

struct listing {
    struct list link;
    struct stream stream;
    struct key from, to;
    Etcdserverpb__RangeRequest request;
};

/* A read that was abandoned and tried again returns what an undisturbed one does. */
static void judge(struct node *n, const struct listing *x, const Etcdserverpb__RangeResponse *got)
{
    struct mvcc_range q = respond_query(&x->request);
    struct mvcc_range_result want;
    struct arena a;

    arena_init(&a, SIZE_MAX);
    q.rev = q.rev ?: got->header->revision;
    const int r = mvcc_range(n->server->mvcc, &q, &a, &want);
    bool same = r == 0 && want.n == got->n_kvs && want.count == got->count;
    for (size_t i = 0; same && i < want.n; i++)
        same = slice_eq(want.kvs[i].key, pb_slice(got->kvs[i]->key)) &&
               slice_eq(want.kvs[i].value, pb_slice(got->kvs[i]->value));
    if (!same && r != ERR_COMPACTED && r != ERR_STOPPED)
        life_fail(n->life, "%s has listed other keys than it holds at revision %" PRId64, n->name,
                  q.rev);
    arena_deinit(&a);
}

static void end_listing(struct listing *x)
{
    stream_close(&x->stream);
    list_del(&x->link);
    free(x);
}

static void hear(struct life *l, struct listing *x)
{
    struct grpc_call *c = x->stream.call;
    const int status = fake_status(c);

    if (status == GRPC_OK)
        judge(x->stream.node, x,
              (const void *)fake_next(c, &etcdserverpb__range_response__descriptor));
    else if (status != GRPC_UNAVAILABLE && status != GRPC_OUT_OF_RANGE)
        life_fail(l, "%s cannot list keys: %s", x->stream.node->name, fake_text(c));
}

static void on_look(struct life *l, struct event *e)
{
    list_for_each (it, &l->listings) {
        struct listing *x = container_of(it, struct listing, link);
        if (stream_lives(&x->stream))
            continue;
        if (x->stream.node->up && x->stream.node->start == x->stream.start)
            hear(l, x);
        end_listing(x);
    }
    event_add(l, l->now + LOOK_NS, on_look, NULL);
}

static void list_some(struct life *l, struct node *n)
{
    struct listing *x = xcalloc(1, sizeof *x);
    Etcdserverpb__RangeRequest *m = &x->request;
    const uint64_t first = rng_below(&l->rng, KEYS);
    const uint64_t rev = (uint64_t)mvcc_revision(n->server->mvcc);

    etcdserverpb__range_request__init(m);
    m->key = key_of(first, &x->from);
    if (chance(l, 600))
        m->range_end = key_of(first + between(l, 1, 60), &x->to);
    m->revision = chance(l, 200) ? (int64_t)between(l, rev / 2, rev) : 0;
    m->limit = chance(l, 300) ? 3 : 0;
    m->serializable = chance(l, 500);
    m->keys_only = chance(l, 200);
    m->count_only = chance(l, 100);
    list_add_tail(&l->listings, &x->link);
    stream_open(&x->stream, n, kv_methods, "/etcdserverpb.KV/Range");
    fake_message(x->stream.call, &m->base);
}

void bulk_leave(const struct node *n)
{
    list_for_each (it, &n->life->listings)
        if (container_of(it, struct listing, link)->stream.node == n)
            end_listing(container_of(it, struct listing, link));
}

void bulk_check(struct life *l)
{
    list_for_each (it, &l->listings) {
        const struct stream *s = &container_of(it, struct listing, link)->stream;
        if (stream_lives(s) && node_in(s->node, life_cluster(l)))
            life_fail(l, "%s never answers a read", s->node->name);
    }
}

/* --- what to ask --- */

static void on_ask(struct life *l, struct event *e)
{
    if (!l->weather.users && chance(l, 400)) /* This client does not log in to read. */
        list_some(l, e->node);
    else
        (chance(l, 150) ? delete_some : chance(l, 500) ? put_one : put_many)(l, e->node);
    server_turn(e->node->server);
}

static void on_next(struct life *l, struct event *e)
{
    struct node *n = node_any(l);

    if (l->calm)
        return;
    if (n)
        event_add(l, l->now, on_ask, n);
    event_add(l, l->now + between(l, 1, l->weather.bulk_ms) * NS_PER_MS, on_next, NULL);
}

void bulk_start(struct life *l)
{
    if (!l->weather.bulk_ms)
        return;
    event_add(l, 0, on_next, NULL);
    event_add(l, 0, on_look, NULL);
}
