#include "etcd/proxy/namespace.h"

#include "base/err.h"
#include "wire/etcd_range.h"
#include "wire/pb/pb.h"

#include "election.pb-c.h"
#include "lock.pb-c.h"
#include "rpc.pb-c.h"

#define CALL(package, name)                                                                        \
    {&package##__##name##_request__descriptor, &package##__##name##_response__descriptor}

static const struct {
    const ProtobufCMessageDescriptor *request, *answer;
} calls[] = {
    CALL(etcdserverpb, range),    CALL(etcdserverpb, put),
    CALL(etcdserverpb, txn),      CALL(etcdserverpb, delete_range),
    CALL(etcdserverpb, watch),    CALL(etcdserverpb, lease_time_to_live),
    CALL(v3lockpb, lock),         CALL(v3lockpb, unlock),
    CALL(v3electionpb, campaign), CALL(v3electionpb, proclaim),
    CALL(v3electionpb, leader),   CALL(v3electionpb, resign),
};

/* The messages that hold keys. A row for each key; end: its range's, or 0. */
static const struct place {
    const ProtobufCMessageDescriptor *type;
    size_t key, end;
    bool required;
} places[] = {
#define RANGE(type) offsetof(type, key), offsetof(type, range_end)
    {&mvccpb__key_value__descriptor, offsetof(Mvccpb__KeyValue, key)},
    {&etcdserverpb__range_request__descriptor, RANGE(Etcdserverpb__RangeRequest), true},
    {&etcdserverpb__put_request__descriptor, offsetof(Etcdserverpb__PutRequest, key), 0, true},
    {&etcdserverpb__delete_range_request__descriptor, RANGE(Etcdserverpb__DeleteRangeRequest),
     true},
    {&etcdserverpb__compare__descriptor, RANGE(Etcdserverpb__Compare), true},
    {&etcdserverpb__watch_create_request__descriptor, RANGE(Etcdserverpb__WatchCreateRequest)},
    {&v3lockpb__lock_request__descriptor, offsetof(V3lockpb__LockRequest, name)},
    {&v3lockpb__lock_response__descriptor, offsetof(V3lockpb__LockResponse, key)},
    {&v3lockpb__unlock_request__descriptor, offsetof(V3lockpb__UnlockRequest, key), 0, true},
    {&v3electionpb__campaign_request__descriptor, offsetof(V3electionpb__CampaignRequest, name)},
    {&v3electionpb__leader_request__descriptor, offsetof(V3electionpb__LeaderRequest, name)},
    {&v3electionpb__leader_key__descriptor, offsetof(V3electionpb__LeaderKey, name)},
    {&v3electionpb__leader_key__descriptor, offsetof(V3electionpb__LeaderKey, key)},
};

struct walk {
    struct slice prefix;
    struct arena *arena; /* NULL: the prefix is taken off */
};

const ProtobufCMessageDescriptor *namespace_answer_type(const ProtobufCMessageDescriptor *request)
{
    for (size_t i = 0; i < ARRAY_LEN(calls); i++)
        if (calls[i].request == request)
            return calls[i].answer;
    return NULL;
}

static void *field_at(ProtobufCMessage *m, size_t offset)
{
    return (char *)m + offset;
}

static int put_before(const struct walk *w, ProtobufCBinaryData *key)
{
    uint8_t *p = arena_alloc(w->arena, w->prefix.n + key->len);

    if (!p)
        return ERR_LIMIT;
    memcpy(p, w->prefix.p, w->prefix.n);
    if (key->len)
        memcpy(p + w->prefix.n, key->data, key->len);
    *key = (ProtobufCBinaryData){w->prefix.n + key->len, p};
    return 0;
}

/* "\0" is the end of all keys, and becomes the end of the namespace. */
static int move_end(const struct walk *w, ProtobufCBinaryData *end)
{
    if (end->len == 0)
        return 0;
    if (end->len > 1 || end->data[0] != 0)
        return put_before(w, end);
    uint8_t *room = arena_alloc(w->arena, w->prefix.n + 1);
    if (!room)
        return ERR_LIMIT;
    const struct slice moved = etcd_prefix_end(w->prefix, room);
    *end = PB_BYTES(moved);
    return 0;
}

static bool take_off(struct slice prefix, ProtobufCBinaryData *key)
{
    if (!slice_starts(pb_slice(*key), prefix))
        return false;
    *key = (ProtobufCBinaryData){key->len - prefix.n, key->data + prefix.n};
    return true;
}

static int visit(const struct walk *w, ProtobufCMessage *m, const struct place *p)
{
    ProtobufCBinaryData *key = field_at(m, p->key);

    if (!w->arena) {
        take_off(w->prefix, key);
        return 0;
    }
    int r = p->required && key->len == 0 ? ERR_EMPTY_KEY : put_before(w, key);
    return r == 0 && p->end ? move_end(w, field_at(m, p->end)) : r;
}

/* No deeper than pb_unpack decodes. */
static int walk(const struct walk *w, ProtobufCMessage *m)
{
    const ProtobufCMessageDescriptor *d = m->descriptor;
    int r = 0;

    for (const struct place *p = places; p < places + ARRAY_LEN(places) && r == 0; p++)
        if (p->type == d)
            r = visit(w, m, p);
    for (unsigned k = 0; k < d->n_fields; k++) {
        const ProtobufCFieldDescriptor *f = &d->fields[k];
        ProtobufCMessage **inner = field_at(m, f->offset);
        size_t n = 1;
        if (f->type != PROTOBUF_C_TYPE_MESSAGE)
            continue;
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            n = *(size_t *)field_at(m, f->quantifier_offset);
            inner = *(ProtobufCMessage ***)field_at(m, f->offset);
        } else if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
            n = *(uint32_t *)field_at(m, f->quantifier_offset) == f->id;
        }
        for (size_t i = 0; i < n && r == 0; i++)
            r = inner[i] ? walk(w, inner[i]) : 0;
    }
    return r;
}

int namespace_enter(struct slice prefix, ProtobufCMessage *request, struct arena *a)
{
    assert(prefix.n && a);
    return walk(&(struct walk){prefix, a}, request);
}

void namespace_leave(struct slice prefix, ProtobufCMessage *answer)
{
    if (answer->descriptor != &etcdserverpb__lease_time_to_live_response__descriptor) {
        walk(&(struct walk){prefix, NULL}, answer);
        return;
    }
    Etcdserverpb__LeaseTimeToLiveResponse *lease = (void *)answer;
    size_t kept = 0;
    for (size_t i = 0; i < lease->n_keys; i++)
        if (take_off(prefix, &lease->keys[i]))
            lease->keys[kept++] = lease->keys[i];
    lease->n_keys = kept;
}
