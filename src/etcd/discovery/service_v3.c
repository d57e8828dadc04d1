/* The keys of etcd 3.6's discovery: /_etcd/registry/TOKEN/_config/size and .../members/ID. */
#include "etcd/discovery/service.h"
#include "wire/pb/pb.h"

#include "rpc.pb-c.h"

struct registry {
    struct service service;
    struct client *client;
    char *size_key, *members, *members_end;
    Etcdserverpb__RangeResponse *read; /* the last one */
};

static int outcome(int r)
{
    return r < 0 && (err_grpc(r) == GRPC_UNAVAILABLE || r == ERR_DEADLINE) ? ERR_UNAVAILABLE : r;
}

static void forget(struct registry *g)
{
    if (g->read)
        client_response_free(&take_ptr(&g->read)->base);
}

static int get(struct registry *g, const char *key, const char *end, struct err *e)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;

    forget(g);
    q.key = PB_BYTES(slice_str(key));
    q.range_end = PB_BYTES(slice_str(end));
    int r = client_call(g->client, "/etcdserverpb.KV/Range", &q.base,
                        &etcdserverpb__range_response__descriptor, true, &answer, NULL, e);
    if (r < 0)
        return outcome(r);
    g->read = (void *)answer;
    return g->read->header ? 0 : err_set(e, ERR_CONFIG, "the answer is none of an etcd");
}

static int read_roll(struct service *s, struct roll *ret, struct err *e)
{
    struct registry *g = container_of(s, struct registry, service);
    int r = get(g, g->size_key, NULL, e);

    if (r == 0 && g->read->n_kvs == 0)
        return err_set(e, ERR_CONFIG,
                       "size key not found: check the token, or say how many members found the "
                       "cluster with 'etcdctl put /_etcd/registry/TOKEN/_config/size 3'");
    if (r == 0)
        r = roll_set_size(ret, pb_slice(g->read->kvs[0]->value), e);
    if (r == 0)
        r = get(g, g->members, g->members_end, e);
    for (size_t i = 0; r == 0 && i < g->read->n_kvs; i++) {
        const Mvccpb__KeyValue *kv = g->read->kvs[i];
        roll_add(ret, pb_slice(kv->key), pb_slice(kv->value), kv->create_revision);
    }
    return r;
}

static int enrol(struct service *s, const struct roll_entry *self, struct err *e)
{
    struct registry *g = container_of(s, struct registry, service);
    cleanup_free char *key =
        xasprintf("%s%.*s", g->members, (int)self->id.n, (const char *)self->id.p);
    Etcdserverpb__Compare absent = ETCDSERVERPB__COMPARE__INIT, *compare = &absent;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT, *success = &op;
    Etcdserverpb__TxnRequest q = ETCDSERVERPB__TXN_REQUEST__INIT;
    ProtobufCMessage *answer;

    absent.key = put.key = PB_BYTES(slice_str(key));
    absent.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION; /* equals 0 */
    put.value = PB_BYTES(self->value);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &put;
    q.n_compare = q.n_success = 1;
    q.compare = &compare;
    q.success = &success;
    int r = client_call(g->client, "/etcdserverpb.KV/Txn", &q.base,
                        &etcdserverpb__txn_response__descriptor, true, &answer, NULL, e);
    if (r == 0)
        client_response_free(answer);
    return outcome(r);
}

/* 0 at the first answer that is more than the watch's beginning. */
static int await_news(struct client_stream *watch, struct err *e)
{
    for (;;) {
        ProtobufCMessage *m;
        int r = client_stream_recv(watch, SERVICE_SILENCE_NS, -1, &m, e);
        if (r != 0)
            return r == ERR_DEADLINE ? 0 : r > 0 ? err_set(e, ERR_UNAVAILABLE, "watch ended") : r;
        const Etcdserverpb__WatchResponse *w = (void *)m;
        bool news = !w->created || w->canceled;
        if (w->canceled && !w->compact_revision)
            r = err_set(e, ERR_UNAVAILABLE, "watch refused: %s", w->cancel_reason);
        client_response_free(m);
        if (news)
            return r;
    }
}

static int await(struct service *s, struct err *e)
{
    struct registry *g = container_of(s, struct registry, service);
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    struct client_stream *watch = NULL;

    create.key = PB_BYTES(slice_str(g->members));
    create.range_end = PB_BYTES(slice_str(g->members_end));
    create.start_revision = MIN(g->read->header->revision, INT64_MAX - 1) + 1;
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    q.create_request = &create;
    int r = client_stream_open(g->client, "/etcdserverpb.Watch/Watch",
                               &etcdserverpb__watch_response__descriptor, &watch, e);
    if (r == 0)
        r = client_stream_send(watch, &q.base, e);
    if (r == 0)
        r = await_news(watch, e);
    client_stream_close(watch);
    return r < 0 ? ERR_UNAVAILABLE : 0; /* what lasts, the next read tells */
}

static void registry_free(struct service *s)
{
    struct registry *g = container_of(s, struct registry, service);

    forget(g);
    client_free(g->client);
    free(g->size_key);
    free(g->members);
    free(g->members_end);
    free(g);
}

int service_v3_new(const char *token, const struct client_conf *conf, struct service **ret,
                   struct err *e)
{
    struct registry *g = xcalloc(1, sizeof *g);
    struct slice name = slice_trim(slice_str(token), "/");
    cleanup_free char *top = xasprintf("/_etcd/registry/%.*s", (int)name.n, (const char *)name.p);

    g->service = (struct service){read_roll, enrol, await, registry_free};
    g->size_key = xasprintf("%s/_config/size", top);
    g->members = xasprintf("%s/members/", top);
    g->members_end = xasprintf("%s/members0", top);
    *ret = &g->service;
    return client_new(conf, &g->client, e);
}
