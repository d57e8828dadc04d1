#include "base/crc32c.h"
#include "etcd/store/mvcc_internal.h"
#include "etcd/store/mvcc_view.h"
#include "etcd/store/spill.h"
#include "wire/pb/pb_wire.h"

/* upstream's bytes of a stored record: as its bucket holds them, see etcd.md section c and
 * server/storage/mvcc/hash.go, kv.pb.go */
#define UPSTREAM_REV_BYTES   18 /* main 8, '_', sub 8, and 't' for a tombstone */
#define UPSTREAM_FIELD_BYTES (1 + PB_VARINT_MAX)
#define SORT_BYTES           (8u * 1024 * 1024) /* replaced versions in memory: 350,000 */

/* A field of protobuf: number and wire type, then the number or the length; zero is left out. */
static uint32_t hash_field(uint32_t crc, unsigned number, unsigned wire_type, uint64_t v)
{
    uint8_t raw[UPSTREAM_FIELD_BYTES];

    if (v == 0)
        return crc;
    raw[0] = (uint8_t)(number << 3 | wire_type);
    return crc32c(crc, raw, (size_t)(pb_write_varint(raw + 1, v) - raw));
}

static uint32_t hash_bytes(uint32_t crc, unsigned number, struct slice s)
{
    return crc32c(hash_field(crc, number, 2, s.n), s.p, s.n);
}

/* A key and no value. */
static uint32_t hash_raised(uint32_t crc, struct rev rev)
{
    uint8_t raw[UPSTREAM_REV_BYTES] = {0};

    put_be64(raw, (uint64_t)rev.main);
    raw[8] = '_';
    put_be64(raw + 9, rev.sub);
    return crc32c(crc, raw, 17);
}

static uint32_t hash_record(uint32_t crc, const struct history_record *rec)
{
    uint8_t rev[UPSTREAM_REV_BYTES];

    put_be64(rev, (uint64_t)rec->rev.main);
    rev[8] = '_';
    put_be64(rev + 9, rec->rev.sub);
    rev[17] = 't';
    crc = crc32c(crc, rev, rec->tombstone ? 18 : 17);
    crc = hash_bytes(crc, 1, rec->key);
    if (rec->tombstone)
        return crc;
    crc = hash_field(crc, 2, 0, (uint64_t)rec->create);
    crc = hash_field(crc, 3, 0, (uint64_t)rec->rev.main);
    crc = hash_field(crc, 4, 0, (uint64_t)rec->version);
    crc = hash_bytes(crc, 5, rec->value);
    return hash_field(crc, 6, 0, (uint64_t)rec->lease);
}

/* Is any key live at rev? Upstream skips nothing when there is none. */
static int any_live(struct table_reader r, int64_t rev)
{
    cleanup_memtable struct memtable memtable = {0};
    cleanup_merged_iter struct merged_iter it = {0};
    struct index_entry entry;
    struct slice key;
    struct mvcc_kv kv;
    int rc = mvcc_view_load_index(&r, &memtable)
                 ?: merged_iter_init(&it, &r, SLICE_EMPTY, SLICE_LIT("\0"));

    while (rc >= 0 && (rc = merged_iter_next(&it, &key, &entry)) > 0) {
        rc = mvcc_version_at(&r, key, &entry, rev, false, &kv);
        if (rc == 0)
            return 1;
        if (rc == ERR_KEY_NOT_FOUND)
            rc = 0;
    }
    return rc;
}

/* What counts at revision upto: all versions above the compacted revision, and of those up to it
 * what the keys stood at. What compaction will drop is left out whether it is gone yet or not, so
 * that members agree. */
struct hashing {
    struct table_reader r; /* with the compacted revision */
    int64_t done;          /* what had to go up to here is gone */
    int64_t upto;
    struct rev raised; /* mvcc_raised */
    struct spill
        *replaced;   /* versions up to the compacted revision that others took the place of */
    struct rev next; /* of these */
    uint32_t crc;
};

/* Each version names the one before. So all that were replaced up to rev are found in order, where
 * asking for each one what its key stood at would be a walk to and fro. */
static int gather_replaced(struct hashing *h, int64_t rev)
{
    cleanup_history_iter struct history_iter it = {0};
    struct history_record rec;
    uint8_t raw[REV_BYTES];
    int rc = history_iter_init(&it, &h->r);

    if (rc == 0)
        rc = history_iter_seek(&it, (struct rev){MAX(h->done, (int64_t)0) + 1, 0}, &rec);
    for (; rc > 0 && rec.rev.main <= rev; rc = history_iter_next(&it, &rec)) {
        if (rec.prev.main == 0 || rec.prev.main > h->r.compact_rev)
            continue;
        rev_encode(rec.prev, raw);
        int added = spill_add(h->replaced, slice_of(raw, sizeof raw), SLICE_EMPTY);
        if (added < 0)
            return added;
    }
    return rc < 0 ? rc : 0;
}

static int next_replaced(struct hashing *h)
{
    struct slice key, nothing;
    int rc = spill_next(h->replaced, &key, &nothing);

    h->next = rc > 0 ? rev_decode(key.p) : (struct rev){INT64_MAX, 0};
    return rc < 0 ? rc : 0;
}

static int hash_version(struct hashing *h, const struct history_record *rec)
{
    if (h->raised.main && rev_cmp(h->raised, rec->rev) < 0) {
        h->crc = hash_raised(h->crc, h->raised);
        h->raised = REV_NONE;
    }
    if (rec->rev.main <= h->r.compact_rev) {
        while (rev_cmp(h->next, rec->rev) < 0) {
            int rc = next_replaced(h);
            if (rc < 0)
                return rc;
        }
        if (rec->tombstone || rev_cmp(h->next, rec->rev) == 0)
            return 0;
    }
    h->crc = hash_record(h->crc, rec);
    return 0;
}

static int hash_versions(struct hashing *h)
{
    cleanup_history_iter struct history_iter it = {0};
    struct history_record rec;
    int rc = history_iter_init(&it, &h->r);

    if (rc == 0)
        rc = next_replaced(h);
    if (rc == 0)
        rc = history_iter_seek(&it, REV_NONE, &rec);
    for (; rc > 0 && rec.rev.main <= h->upto; rc = history_iter_next(&it, &rec)) {
        int hashed = hash_version(h, &rec);
        if (hashed < 0)
            return hashed;
    }
    if (h->raised.main)
        h->crc = hash_raised(h->crc, h->raised);
    return rc < 0 ? rc : 0;
}

/* skips: whether upstream leaves out what was replaced after the compacted revision. */
static int hash_upto(struct hashing *h, int skips, uint32_t *ret)
{
    cleanup_free char *dir = db_dir(h->r.db);

    if (skips < 0)
        return skips;
    h->crc = crc32c(0, "key", 3);
    h->replaced = spill_new(dir, SORT_BYTES);
    int rc = h->r.compact_rev > 0 ? gather_replaced(h, skips ? h->upto : h->r.compact_rev) : 0;
    if (rc == 0)
        rc = hash_versions(h);
    spill_free(h->replaced);
    *ret = h->crc;
    return rc;
}

static int begin(struct hashing *h, struct db *db, MDB_txn *view, struct err *e,
                 struct mvcc_state *ret)
{
    *h = (struct hashing){.r = mvcc_view_reader(db, view, e)};
    return mvcc_whole_state_read(&h->r, ret) ?: mvcc_raised(&h->r, &h->raised);
}

int mvcc_hash_kv(struct db *db, MDB_txn *view, int64_t rev, uint32_t *ret_hash,
                 int64_t *ret_compact_rev, int64_t *ret_hash_rev)
{
    struct err e;
    struct hashing h;
    struct mvcc_state s;
    int rc = begin(&h, db, view, &e, &s);

    if (rc < 0)
        return rc;
    if (rev > 0 && rev < s.compact_rev)
        return ERR_COMPACTED;
    if (rev > s.rev)
        return ERR_FUTURE_REV;
    if (rev <= 0)
        rev = s.rev;
    h.r.compact_rev = *ret_compact_rev = s.compact_rev;
    h.done = s.compact_done;
    h.upto = *ret_hash_rev = rev;
    if (h.raised.main > rev)
        h.raised = REV_NONE;
    return hash_upto(&h, h.raised.main || s.compact_rev <= 0 ? 1 : any_live(h.r, rev), ret_hash);
}

/* A compaction at rev keeps a tombstone of that very revision. */
static int keeps_tombstone(const struct hashing *h, int64_t rev)
{
    cleanup_history_iter struct history_iter it = {0};
    struct history_record rec;
    int rc = history_iter_init(&it, &h->r);

    if (rc == 0)
        rc = history_iter_seek(&it, (struct rev){rev, 0}, &rec);
    for (; rc > 0 && rec.rev.main == rev; rc = history_iter_next(&it, &rec))
        if (rec.tombstone)
            return 1;
    return MIN(rc, 0);
}

int mvcc_hash_compaction(struct db *db, MDB_txn *view, struct mvcc_hash *io)
{
    struct err e;
    struct hashing h;
    struct mvcc_state s;
    int rc = begin(&h, db, view, &e, &s);

    if (rc < 0)
        return rc;
    h.r.compact_rev = h.done = io->compact_rev;
    h.upto = io->rev;
    if (h.raised.main > io->rev)
        h.raised = REV_NONE;
    int live = h.raised.main || io->compact_rev <= 0 ? 1 : any_live(h.r, io->rev);
    int keeps = live ? live : keeps_tombstone(&h, io->rev);
    io->twofold = keeps != live;
    return hash_upto(&h, keeps, &io->hash);
}

/* --- hashes of compactions --- */

bool mvcc_hash_due(const struct mvcc *m, struct mvcc_hash *ret)
{
    *ret = m->hash_due;
    return ret->rev > 0;
}

void mvcc_hash_forget(struct mvcc *m)
{
    m->hash_due = (struct mvcc_hash){0};
}

void mvcc_hash_keep(struct mvcc *m, const struct mvcc_hash *hash)
{
    if (m->n_hashes == MVCC_HASHES_KEPT)
        memmove(m->hashes, m->hashes + 1, --m->n_hashes * sizeof *hash);
    m->hashes[m->n_hashes++] = *hash;
}

bool mvcc_hash_kept(const struct mvcc *m, int64_t rev, struct mvcc_hash *ret)
{
    for (size_t i = 0; i < m->n_hashes; i++)
        if (m->hashes[i].rev == rev) {
            *ret = m->hashes[i];
            return true;
        }
    return false;
}

bool mvcc_hash_before(const struct mvcc *m, int64_t rev, struct mvcc_hash *ret)
{
    const struct mvcc_hash *best = NULL;

    for (size_t i = 0; i < m->n_hashes; i++)
        if (m->hashes[i].rev < rev && (!best || m->hashes[i].rev > best->rev))
            best = &m->hashes[i];
    if (best)
        *ret = *best;
    return best != NULL;
}

/* --- everything --- */

struct hashing_all {
    uint32_t crc;
    struct slice skipped; /* the key of a row that does not count; empty: none */
};

static int hash_pair(void *ctx, struct slice key, struct slice payload)
{
    struct hashing_all *h = ctx;

    if (!h->skipped.n ||
        !(slice_eq(key, h->skipped) || slice_eq_str(key, MVCC_VALUE_PREFIX MVCC_USAGE_NAME)))
        h->crc = crc32c(crc32c(h->crc, key.p, key.n), payload.p, payload.n);
    return 0;
}

static int hash_tables(struct table_reader *r, struct slice skipped_meta, uint32_t *io_crc)
{
    static const enum db_table tables[] = {DB_META,  DB_INDEX,     DB_HISTORY,
                                           DB_LEASE, DB_LEASE_KEY, DB_LONG};
    cleanup_memtable struct memtable memtable = {0};
    int rc = mvcc_view_load_index(r, &memtable);

    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(tables); i++) {
        const char *name = db_table_name(tables[i]);
        struct hashing_all h = {crc32c(*io_crc, name, strlen(name)),
                                tables[i] == DB_META ? skipped_meta : SLICE_EMPTY};
        rc = tables[i] == DB_INDEX ? merged_each_record(r, hash_pair, &h)
                                   : table_each(r, tables[i], hash_pair, &h, NULL);
        *io_crc = h.crc;
    }
    r->memtable = NULL;
    return rc;
}

int mvcc_hash_all(struct db *db, MDB_txn *view, uint32_t *ret_hash)
{
    struct err e;
    struct table_reader r = mvcc_view_reader(db, view, &e);

    *ret_hash = 0;
    return hash_tables(&r, SLICE_EMPTY, ret_hash);
}

int mvcc_view_hash(struct db *db, MDB_txn *view, uint32_t *ret_hash)
{
    struct err e = {0};
    struct table_reader r = mvcc_view_reader(db, view, &e);
    struct mvcc_view_state s;
    uint8_t revisions[16];
    int rc = mvcc_view_state(db, view, &s, &e);

    if (rc < 0)
        return rc;
    put_be64(revisions, (uint64_t)s.rev);
    put_be64(revisions + 8, (uint64_t)s.compact_rev);
    *ret_hash = crc32c(0, revisions, sizeof revisions);
    return hash_tables(&r, slice_str(MVCC_STATE_NAME), ret_hash);
}
