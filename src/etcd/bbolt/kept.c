#include "etcd/bbolt/kept.h"

#include "base/crc32c.h"
#include "increment.pb-c.h"
#include "wire/pb/pb.h"

#define ROW_BYTES_MAX (32u * KEPT_ROW_VERSIONS) /* three varints for each, and the checksum */
#define NO_SENSE      "bucket " KEPT_BUCKET ": a record that makes no sense"

uint32_t kept_crc(uint32_t crc, const struct row_key *v)
{
    const int64_t numbers[] = {v->main,    v->sub,   v->tombstone,      v->create,
                               v->version, v->lease, (int64_t)v->key.n, (int64_t)v->value.n};
    uint8_t raw[sizeof numbers];

    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        put_le64(raw + 8 * i, (uint64_t)numbers[i]);
    crc = crc32c(crc, raw, sizeof raw);
    return crc32c(crc32c(crc, v->key.p, v->key.n), v->value.p, v->value.n);
}

void kept_flush(struct kept_writer *k, struct bbolt_writer *w)
{
    Steadpb__Kept row = STEADPB__KEPT__INIT;
    cleanup_buf struct buf value = {.max = ROW_BYTES_MAX};
    uint8_t key[8];

    if (k->versions == 0)
        return;
    row.crc = k->crc;
    row.runs = k->runs;
    row.n_runs = k->n;
    put_be64(key, k->rows);
    if (pb_pack(&row.base, &value) < 0)
        bbolt_writer_fail(w, -ENOBUFS);
    bbolt_write_pair(w, slice_of(key, sizeof key), buf_slice(&value));
    *k = (struct kept_writer){.rows = k->rows + 1};
}

void kept_put(struct kept_writer *k, struct bbolt_writer *w, const struct row_key *v)
{
    uint64_t mains = (uint64_t)(v->main - k->main);
    uint64_t subs = (uint64_t)(mains ? v->sub : v->sub - k->sub);

    if (k->n == 0 || k->runs[k->n - 3] != mains || k->runs[k->n - 2] != subs) {
        k->runs[k->n++] = mains;
        k->runs[k->n++] = subs;
        k->runs[k->n++] = 0;
    }
    k->runs[k->n - 1]++;
    k->main = v->main;
    k->sub = v->sub;
    k->crc = kept_crc(k->crc, v);
    if (++k->versions == KEPT_ROW_VERSIONS)
        kept_flush(k, w);
}

static bool step(struct kept_rev *at, uint64_t mains, uint64_t subs)
{
    return (mains || subs) && !__builtin_add_overflow(at->main, mains, &at->main) &&
           !__builtin_add_overflow(mains ? 0 : at->sub, subs, &at->sub) && at->main > 0;
}

const char *kept_get(const struct bbolt_pair *pair, struct arena *a, struct kept_row *ret)
{
    struct kept_rev at = {0};

    if (pair->is_bucket || pair->value.n > ROW_BYTES_MAX)
        return NO_SENSE;
    const Steadpb__Kept *row =
        (const Steadpb__Kept *)pb_unpack(&steadpb__kept__descriptor, a, pair->value);
    if (!row || row->n_runs % 3)
        return NO_SENSE;
    ret->crc = row->crc;
    ret->n = 0;
    for (size_t i = 0; i < row->n_runs; i += 3)
        for (uint64_t times = row->runs[i + 2]; times; times--) {
            if (ret->n == KEPT_ROW_VERSIONS || !step(&at, row->runs[i], row->runs[i + 1]))
                return NO_SENSE;
            ret->revs[ret->n++] = at;
        }
    return ret->n ? NULL : NO_SENSE;
}
