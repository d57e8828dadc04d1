#include "etcdctl/print.h"

#include "base/duration.h"
#include "base/goquote.h"
#include "rpc.pb-c.h"

/* A value quoted as Go does may be four times as long. */
#define QUOTED_MAX ((size_t)8 << 30)

static void quoted(FILE *f, const char *prefix, const char *name, struct slice v)
{
    cleanup_buf struct buf text;

    buf_init(&text, QUOTED_MAX);
    if (go_quote(&text, v) < 0)
        return;
    fprintf(f, "\"%s%s\" : ", prefix, name);
    if (text.n)
        fwrite(text.p, 1, text.n, f);
    fputc('\n', f);
}

static void number(FILE *f, const char *prefix, const char *name, int64_t v)
{
    fprintf(f, "\"%s%s\" : %" PRId64 "\n", prefix, name, v);
}

static void unsigned_number(FILE *f, const char *name, uint64_t v)
{
    fprintf(f, "\"%s\" : %" PRIu64 "\n", name, v);
}

static void boolean(FILE *f, const char *name, bool v)
{
    fprintf(f, "\"%s\" : %s\n", name, v ? "true" : "false");
}

static struct slice bytes(ProtobufCBinaryData b)
{
    return slice_of(b.data, b.len);
}

/* --hex changes only how ids are printed. */
static void member_id(const struct out *o, const char *name, uint64_t id)
{
    fprintf(o->f, o->hex ? "\"%s\" : %" PRIx64 "\n" : "\"%s\" : %" PRIu64 "\n", name, id);
}

static void lease_id(const struct out *o, const char *prefix, const char *name, int64_t id)
{
    if (o->hex)
        fprintf(o->f, "\"%s%s\" : %016" PRIx64 "\n", prefix, name, (uint64_t)id);
    else
        number(o->f, prefix, name, id);
}

static void header(const struct out *o, const Etcdserverpb__ResponseHeader *h)
{
    if (!h)
        return;
    member_id(o, "ClusterID", h->cluster_id);
    member_id(o, "MemberID", h->member_id);
    number(o->f, "", "Revision", h->revision);
    unsigned_number(o->f, "RaftTerm", h->raft_term);
}

static void key_value(const struct out *o, const char *prefix, const Mvccpb__KeyValue *kv)
{
    quoted(o->f, prefix, "Key", bytes(kv->key));
    number(o->f, prefix, "CreateRevision", kv->create_revision);
    number(o->f, prefix, "ModRevision", kv->mod_revision);
    number(o->f, prefix, "Version", kv->version);
    quoted(o->f, prefix, "Value", bytes(kv->value));
    lease_id(o, prefix, "Lease", kv->lease);
}

static void put(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__PutResponse *r = (const void *)m;

    header(o, r->header);
    if (r->prev_kv)
        key_value(o, "Prev", r->prev_kv);
}

static void get(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__RangeResponse *r = (const void *)m;

    header(o, r->header);
    for (size_t i = 0; i < r->n_kvs; i++)
        key_value(o, "", r->kvs[i]);
    boolean(o->f, "More", r->more);
    number(o->f, "", "Count", r->count);
}

static void del(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__DeleteRangeResponse *r = (const void *)m;

    header(o, r->header);
    number(o->f, "", "Deleted", r->deleted);
    for (size_t i = 0; i < r->n_prev_kvs; i++)
        key_value(o, "Prev", r->prev_kvs[i]);
}

static void txn(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__TxnResponse *r = (const void *)m;

    header(o, r->header);
    boolean(o->f, "Succeeded", r->succeeded);
    out_txn_answers(o, m, "", arg);
}

static void watch(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__WatchResponse *r = (const void *)m;

    header(o, r->header);
    for (size_t i = 0; i < r->n_events; i++) {
        const Mvccpb__Event *e = r->events[i];
        fprintf(o->f, "\"Type\" : %s\n",
                e->type == MVCCPB__EVENT__EVENT_TYPE__DELETE ? "DELETE" : "PUT");
        if (e->prev_kv)
            key_value(o, "Prev", e->prev_kv);
        if (e->kv)
            key_value(o, "", e->kv);
    }
}

static void grant(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__LeaseGrantResponse *r = (const void *)m;

    header(o, r->header);
    lease_id(o, "", "ID", r->id);
    number(o->f, "", "TTL", r->ttl);
}

static void lease_revoke(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    header(o, ((const Etcdserverpb__LeaseRevokeResponse *)(const void *)m)->header);
}

static void keepalive(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__LeaseKeepAliveResponse *r = (const void *)m;

    header(o, r->header);
    lease_id(o, "", "ID", r->id);
    number(o->f, "", "TTL", r->ttl);
}

static void timetolive(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__LeaseTimeToLiveResponse *r = (const void *)m;

    header(o, r->header);
    lease_id(o, "", "ID", r->id);
    number(o->f, "", "TTL", r->ttl);
    number(o->f, "", "GrantedTTL", r->grantedttl);
    for (size_t i = 0; i < r->n_keys; i++)
        quoted(o->f, "", "Key", bytes(r->keys[i]));
}

static void leases(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__LeaseLeasesResponse *r = (const void *)m;

    header(o, r->header);
    for (size_t i = 0; i < r->n_leases; i++)
        lease_id(o, "", "ID", r->leases[i]->id);
}

static void alarm_list(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__AlarmResponse *r = (const void *)m;

    header(o, r->header);
    for (size_t i = 0; i < r->n_alarms; i++) {
        const ProtobufCEnumValue *v = protobuf_c_enum_descriptor_get_value(
            &etcdserverpb__alarm_type__descriptor, (int)r->alarms[i]->alarm);
        member_id(o, "MemberID", r->alarms[i]->memberid);
        if (v)
            fprintf(o->f, "\"AlarmType\" : %s\n\n", v->name);
        else
            fprintf(o->f, "\"AlarmType\" : %d\n\n", (int)r->alarms[i]->alarm);
    }
}

static void member_list(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__MemberListResponse *r = (const void *)m;

    header(o, r->header);
    for (size_t i = 0; i < r->n_members; i++) {
        const Etcdserverpb__Member *member = r->members[i];
        member_id(o, "ID", member->id);
        quoted(o->f, "", "Name", slice_str(member->name));
        for (size_t k = 0; k < member->n_peerurls; k++)
            quoted(o->f, "", "PeerURL", slice_str(member->peerurls[k]));
        for (size_t k = 0; k < member->n_clienturls; k++)
            quoted(o->f, "", "ClientURL", slice_str(member->clienturls[k]));
        boolean(o->f, "IsLearner", member->islearner);
        fputc('\n', o->f);
    }
}

static void health_list(struct out *o, const struct out_endpoint *rows, size_t n)
{
    char took[DURATION_CHARS];

    for (size_t i = 0; i < n; i++) {
        quoted(o->f, "", "Endpoint", slice_str(rows[i].endpoint));
        boolean(o->f, "Health", !*rows[i].error);
        fprintf(o->f, "\"Took\" : %s\n", duration_format(rows[i].took_ns, took));
        fprintf(o->f, "\"Error\" : %s\n\n", rows[i].error);
    }
}

static void status_numbers(FILE *f, const Etcdserverpb__StatusResponse *r)
{
    number(f, "", "DBSize", r->dbsize);
    number(f, "", "DBSizeInUse", r->dbsizeinuse);
    number(f, "", "DBSizeQuota", r->dbsizequota);
    unsigned_number(f, "Leader", r->leader);
    boolean(f, "IsLearner", r->islearner);
    unsigned_number(f, "RaftIndex", r->raftindex);
    unsigned_number(f, "RaftTerm", r->raftterm);
    unsigned_number(f, "RaftAppliedIndex", r->raftappliedindex);
}

static void status_list(struct out *o, const struct out_endpoint *rows, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Etcdserverpb__StatusResponse *r = (const void *)rows[i].response;
        const Etcdserverpb__DowngradeInfo *d = r->downgradeinfo;
        header(o, r->header);
        quoted(o->f, "", "Version", slice_str(r->version));
        quoted(o->f, "", "StorageVersion", slice_str(r->storageversion));
        status_numbers(o->f, r);
        fputs("\"Errors\" : [", o->f);
        for (size_t k = 0; k < r->n_errors; k++)
            fprintf(o->f, "%s%s", k ? " " : "", r->errors[k]);
        fputs("]\n", o->f);
        quoted(o->f, "", "Endpoint", slice_str(rows[i].endpoint));
        quoted(o->f, "", "DowngradeTargetVersion", slice_str(d ? d->targetversion : ""));
        boolean(o->f, "DowngradeEnabled", d && d->enabled);
        fputc('\n', o->f);
    }
}

static void hashkv_list(struct out *o, const struct out_endpoint *rows, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Etcdserverpb__HashKVResponse *r = (const void *)rows[i].response;
        header(o, r->header);
        quoted(o->f, "", "Endpoint", slice_str(rows[i].endpoint));
        unsigned_number(o->f, "Hash", r->hash);
        number(o->f, "", "HashRevision", r->hash_revision);
        fputc('\n', o->f);
    }
}

/* All such answers are a header alone. */
static void auth_change(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    header(o, ((const Etcdserverpb__AuthEnableResponse *)(const void *)m)->header);
}

static void role(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__AuthRoleGetResponse *r = (const void *)m;

    header(o, r->header);
    for (size_t i = 0; i < r->n_perm; i++) {
        const ProtobufCEnumValue *type = protobuf_c_enum_descriptor_get_value(
            &authpb__permission__type__descriptor, (int)r->perm[i]->permtype);
        fprintf(o->f, "\"PermType\" :  %s\n", type ? type->name : "?");
        quoted(o->f, "", "Key", bytes(r->perm[i]->key));
        quoted(o->f, "", "RangeEnd", bytes(r->perm[i]->range_end));
    }
}

static void roles(struct out *o, const ProtobufCMessage *m, const struct out_arg *arg)
{
    const Etcdserverpb__AuthRoleListResponse *r = (const void *)m;
    cleanup_buf struct buf text = {.max = QUOTED_MAX};

    header(o, r->header);
    for (size_t i = 0; i < r->n_roles; i++)
        if (buf_append_byte(&text, ' ') < 0 || go_quote(&text, slice_str(r->roles[i])) < 0)
            return;
    fprintf(o->f, "\"Roles\" :%s\n", text.n ? buf_cstr(&text) : "");
}

const struct out_format out_fields = {
    .name = "fields",
    .message =
        {
            [OUT_PUT] = put,
            [OUT_GET] = get,
            [OUT_DEL] = del,
            [OUT_TXN] = txn,
            [OUT_WATCH] = watch,
            [OUT_GRANT] = grant,
            [OUT_REVOKE] = lease_revoke,
            [OUT_KEEPALIVE] = keepalive,
            [OUT_TIMETOLIVE] = timetolive,
            [OUT_LEASES] = leases,
            [OUT_ALARM] = alarm_list,
            [OUT_MEMBER_LIST] = member_list,
            [OUT_AUTH_CHANGE] = auth_change,
            [OUT_ROLE] = role,
            [OUT_ROLES] = roles,
        },
    .list = {[OUT_HEALTH] = health_list, [OUT_STATUS] = status_list, [OUT_HASHKV] = hashkv_list},
};
