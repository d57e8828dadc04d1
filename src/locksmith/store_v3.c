#include "locksmith/store.h"

#include "rpc.pb-c.h"

static ProtobufCBinaryData bytes(const void *p, size_t n)
{
    return (ProtobufCBinaryData){n, (uint8_t *)(uintptr_t)p};
}

static int open_store(const struct client_conf *conf, void **ret, struct err *e)
{
    struct client *c = NULL;
    int r = client_new(conf, &c, e);

    *ret = c;
    return r;
}

static void close_store(void *store)
{
    client_free(store);
}

static int get(void *store, const char *key, struct arena *a, struct slice *ret,
               int64_t *ret_revision, struct err *e)
{
    Etcdserverpb__RangeRequest q = ETCDSERVERPB__RANGE_REQUEST__INIT;
    ProtobufCMessage *m;

    q.key = bytes(key, strlen(key));
    int r = client_call(store, "/etcdserverpb.KV/Range", &q.base,
                        &etcdserverpb__range_response__descriptor, true, &m, NULL, e);
    if (r < 0)
        return r;
    const Etcdserverpb__RangeResponse *answer = (const void *)m;
    *ret_revision = 0;
    if (answer->n_kvs) {
        const ProtobufCBinaryData *v = &answer->kvs[0]->value;
        *ret = slice_of(arena_dup(a, v->data, v->len), v->len);
        *ret_revision = answer->kvs[0]->mod_revision;
    }
    client_response_free(m);
    return 0;
}

static int swap(void *store, const char *key, struct slice value, int64_t revision, struct err *e)
{
    Etcdserverpb__TxnRequest q = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT, *ops[] = {&op};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    ProtobufCMessage *m;

    compare.key = put.key = bytes(key, strlen(key));
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = revision;
    put.value = bytes(value.p, value.n);
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &put;
    q.compare = compares;
    q.success = ops;
    q.n_compare = q.n_success = 1;
    int r = client_call(store, "/etcdserverpb.KV/Txn", &q.base,
                        &etcdserverpb__txn_response__descriptor, false, &m, NULL, e);
    if (r < 0)
        return r;
    bool done = ((const Etcdserverpb__TxnResponse *)(const void *)m)->succeeded;
    client_response_free(m);
    return !done;
}

static int grant(void *store, int64_t ttl_s, int64_t *ret_lease, struct err *e)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    ProtobufCMessage *m;

    q.ttl = ttl_s;
    int r = client_call(store, "/etcdserverpb.Lease/LeaseGrant", &q.base,
                        &etcdserverpb__lease_grant_response__descriptor, false, &m, NULL, e);
    if (r < 0)
        return r;
    *ret_lease = ((const Etcdserverpb__LeaseGrantResponse *)(const void *)m)->id;
    client_response_free(m);
    return 0;
}

static bool has_ended(void *store, int64_t lease)
{
    Etcdserverpb__LeaseTimeToLiveRequest q = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    ProtobufCMessage *m;

    q.id = lease;
    int r =
        client_call(store, "/etcdserverpb.Lease/LeaseTimeToLive", &q.base,
                    &etcdserverpb__lease_time_to_live_response__descriptor, true, &m, NULL, NULL);
    if (r < 0)
        return r == ERR_LEASE_NOT_FOUND;
    /* The time is rounded down, so a lease has 0 during its last second and -1 after it. */
    bool ended = ((const Etcdserverpb__LeaseTimeToLiveResponse *)(const void *)m)->ttl < 0;
    client_response_free(m);
    return ended;
}

const struct store_api store_v3 = {open_store, close_store, get, swap, grant, has_ended};
