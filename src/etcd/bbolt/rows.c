#include "etcd/bbolt/rows.h"

#include "kv.pb-c.h"
#include "lease.pb-c.h"
#include "wire/pb/pb.h"

/* A revision: main 8, '_', sub 8, big endian, and 't' behind it for a tombstone. */
#define REVISION_BYTES  17
#define TOMBSTONE_BYTES (REVISION_BYTES + 1)

static bool get_revision(struct slice in, struct row_key *ret)
{
    ret->tombstone = in.n == TOMBSTONE_BYTES && in.p[REVISION_BYTES] == 't';
    if ((in.n != REVISION_BYTES && !ret->tombstone) || in.p[8] != '_')
        return false;
    ret->main = (int64_t)get_be64(in.p);
    ret->sub = (int64_t)get_be64(in.p + 9);
    return ret->main > 0 && ret->sub >= 0;
}

const char *row_key_get(const struct bbolt_pair *pair, struct arena *a, struct row_key *ret)
{
    *ret = (struct row_key){0};
    if (pair->is_bucket || !get_revision(pair->key, ret))
        return "bucket key: not a revision";
    const Mvccpb__KeyValue *kv =
        (const Mvccpb__KeyValue *)pb_unpack(&mvccpb__key_value__descriptor, a, pair->value);
    if (!kv)
        return "bucket key: a record that makes no sense";
    ret->key = pb_slice(kv->key);
    if (ret->tombstone)
        return NULL;
    ret->value = pb_slice(kv->value);
    ret->create = kv->create_revision;
    ret->version = kv->version;
    ret->lease = kv->lease;
    if (ret->key.n && (ret->create <= 0 || ret->create > ret->main || ret->version <= 0 ||
                       kv->mod_revision != ret->main))
        return "bucket key: a record whose revisions make no sense";
    return NULL;
}

static void put(struct bbolt_writer *w, struct buf *scratch, struct slice key,
                const ProtobufCMessage *m)
{
    buf_clear(scratch);
    if (pb_pack(m, scratch) < 0)
        bbolt_writer_fail(w, -ENOBUFS);
    bbolt_write_pair(w, key, buf_slice(scratch));
}

void row_key_put(struct bbolt_writer *w, struct buf *scratch, const struct row_key *row)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    uint8_t revision[TOMBSTONE_BYTES];

    put_be64(revision, (uint64_t)row->main);
    revision[8] = '_';
    put_be64(revision + 9, (uint64_t)row->sub);
    revision[REVISION_BYTES] = 't';
    kv.key = PB_BYTES(row->key);
    if (!row->tombstone) {
        kv.value = PB_BYTES(row->value);
        kv.create_revision = row->create;
        kv.mod_revision = row->key.n ? row->main : 0; /* a raised revision has no value at all */
        kv.version = row->version;
        kv.lease = row->lease;
    }
    put(w, scratch, slice_of(revision, row->tombstone ? TOMBSTONE_BYTES : REVISION_BYTES),
        &kv.base);
}

const char *row_lease_get(const struct bbolt_pair *pair, struct arena *a, struct row_lease *ret)
{
    const Leasepb__Lease *lease =
        pair->is_bucket || pair->key.n != 8
            ? NULL
            : (const Leasepb__Lease *)pb_unpack(&leasepb__lease__descriptor, a, pair->value);

    if (!lease || lease->id != (int64_t)get_be64(pair->key.p) || lease->id == 0)
        return "bucket lease: a record that makes no sense";
    *ret = (struct row_lease){lease->id, lease->ttl, lease->remainingttl};
    return NULL;
}

void row_lease_put(struct bbolt_writer *w, struct buf *scratch, const struct row_lease *row)
{
    Leasepb__Lease lease = LEASEPB__LEASE__INIT;
    uint8_t id[8];

    put_be64(id, (uint64_t)row->id);
    lease.id = row->id;
    lease.ttl = row->ttl_s;
    lease.remainingttl = row->remaining_s;
    put(w, scratch, slice_of(id, sizeof id), &lease.base);
}
