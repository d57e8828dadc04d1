#include "etcd/store/index_internal.h"

/* Entry: 0 flags 1, 1 mod main 8, 9 mod sub 4, 13 create 8, 21 version 8
 *        then with FLAG_LEASE: lease 8
 *        then with FLAG_JUMPS: two of { main 8, sub 4, dist 4 } */
#define FLAG_TOMBSTONE 1u
#define FLAG_LEASE     2u
#define FLAG_JUMPS     4u
#define FLAGS_KNOWN    7u
#define FIXED_BYTES    29
#define LEASE_BYTES    8
#define JUMP_BYTES     16
static_assert(INDEX_ENTRY_BYTES_MAX == FIXED_BYTES + LEASE_BYTES + 2 * JUMP_BYTES, "its fields");

static uint8_t *encode_jump(uint8_t *p, const struct rev_link *l)
{
    put_le64(p, (uint64_t)l->rev.main);
    put_le32(p + 8, l->rev.sub);
    put_le32(p + 12, l->dist);
    return p + JUMP_BYTES;
}

static struct rev_link decode_jump(const uint8_t *p)
{
    return (struct rev_link){{(int64_t)get_le64(p), get_le32(p + 8)}, get_le32(p + 12)};
}

size_t index_encode(const struct index_entry *e, uint8_t out[INDEX_ENTRY_BYTES_MAX])
{
    uint8_t *p = out + FIXED_BYTES;

    out[0] = (uint8_t)((e->tombstone ? FLAG_TOMBSTONE : 0) | (e->lease ? FLAG_LEASE : 0) |
                       (e->jump[0].dist ? FLAG_JUMPS : 0));
    put_le64(out + 1, (uint64_t)e->mod.main);
    put_le32(out + 9, e->mod.sub);
    put_le64(out + 13, (uint64_t)e->create);
    put_le64(out + 21, (uint64_t)e->version);
    if (e->lease) {
        put_le64(p, (uint64_t)e->lease);
        p += LEASE_BYTES;
    }
    if (e->jump[0].dist) {
        p = encode_jump(p, &e->jump[0]);
        p = encode_jump(p, &e->jump[1]);
    }
    return (size_t)(p - out);
}

bool index_decode(struct slice *in, struct index_entry *ret)
{
    const uint8_t *p = in->p;

    *ret = (struct index_entry){0};
    if (in->n < FIXED_BYTES || (p[0] & ~FLAGS_KNOWN))
        return false;
    size_t n = FIXED_BYTES + (p[0] & FLAG_LEASE ? LEASE_BYTES : 0) +
               (p[0] & FLAG_JUMPS ? 2 * JUMP_BYTES : 0);
    if (in->n < n)
        return false;
    ret->tombstone = p[0] & FLAG_TOMBSTONE;
    ret->mod = (struct rev){(int64_t)get_le64(p + 1), get_le32(p + 9)};
    ret->create = (int64_t)get_le64(p + 13);
    ret->version = (int64_t)get_le64(p + 21);
    if (p[0] & FLAG_LEASE)
        ret->lease = (int64_t)get_le64(p + FIXED_BYTES);
    if (p[0] & FLAG_JUMPS) {
        ret->jump[0] = decode_jump(p + n - 2 * JUMP_BYTES);
        ret->jump[1] = decode_jump(p + n - JUMP_BYTES);
    }
    *in = slice_skip(*in, n);
    return ret->mod.main > 0 && rev_cmp(ret->jump[0].rev, ret->mod) < 0 &&
           rev_cmp(ret->jump[1].rev, ret->mod) < 0;
}

struct slice index_table_key(struct slice key, uint8_t out[INDEX_TABLE_KEY_MAX])
{
    if (!index_is_long(key))
        return key;
    memcpy(out, key.p, INDEX_KEY_INLINE_MAX);
    out[INDEX_KEY_INLINE_MAX] = 0;
    return slice_of(out, INDEX_TABLE_KEY_MAX);
}

/* --- where a key's record is --- */

struct place {
    enum db_table table;
    struct slice key;
    uint8_t raw[LONG_KEY_MAX];
};

/* The digests of a long key's parts, each with those before it. ret: index_parts of them. */
static void digest_parts(struct slice key, struct long_id *ret)
{
    for (size_t i = 0; i < index_parts(key); i++)
        index_digest(i ? &ret[i - 1] : NULL, key.p + i * INDEX_KEY_INLINE_MAX, &ret[i]);
}

static void find_place(struct slice key, struct place *ret)
{
    struct long_id id;

    ret->table = DB_INDEX;
    ret->key = key;
    if (!index_is_long(key))
        return;
    for (size_t i = 0; i < index_parts(key); i++)
        index_digest(i ? &id : NULL, key.p + i * INDEX_KEY_INLINE_MAX, &id);
    ret->table = DB_LONG;
    ret->key = index_long_key(&id, slice_skip(key, index_parts(key) * INDEX_KEY_INLINE_MAX), false,
                              ret->raw);
}

/* --- signs: a part of a long key, behind which more follows --- */

static struct slice sign_key(const struct long_id *ids, struct slice key, size_t i,
                             uint8_t out[LONG_KEY_MAX])
{
    struct slice part = slice_of(key.p + i * INDEX_KEY_INLINE_MAX, INDEX_KEY_INLINE_MAX);

    return i ? index_long_key(&ids[i - 1], part, true, out) : index_table_key(key, out);
}

/* From the last part on: where one stands, those before it do as well. */
static int put_signs(const struct table_reader *r, struct table_sum *sum, struct buf *scratch,
                     struct slice key)
{
    cleanup_free struct long_id *ids = xmalloc(index_parts(key) * sizeof *ids);
    static const uint8_t nothing[TABLE_HEAD + SIGN_BYTES];
    uint8_t raw[LONG_KEY_MAX];

    digest_parts(key, ids);
    for (size_t i = index_parts(key); i-- > 0;) {
        struct slice sign = sign_key(ids, key, i, raw), there;
        int rc = table_get(r, i ? DB_LONG : DB_INDEX, sign, &there, NULL);
        if (rc != ERR_KEY_NOT_FOUND)
            return rc;
        buf_clear(scratch);
        if (buf_append(scratch, nothing, sizeof nothing) < 0)
            return ERR_LIMIT;
        rc = table_put(r->db, sum, i ? DB_LONG : DB_INDEX, sign, scratch, NULL);
        if (rc < 0)
            return rc;
    }
    return 0;
}

/* 1: a key follows the part with this digest. */
static int has_more(const struct table_reader *r, const struct long_id *id)
{
    uint8_t raw[sizeof *id];
    MDB_cursor *c;
    MDB_val k = {sizeof raw, raw}, v;

    memcpy(raw, id, sizeof raw);
    int rc = mdb_cursor_open(r->txn, db_dbi(r->db, DB_LONG), &c);
    if (rc)
        return db_error(rc);
    rc = mdb_cursor_get(c, &k, &v, MDB_SET_RANGE);
    bool more = !rc && k.mv_size > sizeof *id && memcmp(k.mv_data, id, sizeof *id) == 0;
    mdb_cursor_close(c);
    return rc && rc != MDB_NOTFOUND ? db_error(rc) : more;
}

static int remove_signs(const struct table_reader *r, struct table_sum *sum, struct slice key)
{
    cleanup_free struct long_id *ids = xmalloc(index_parts(key) * sizeof *ids);
    uint8_t raw[LONG_KEY_MAX];

    digest_parts(key, ids);
    for (size_t i = index_parts(key); i-- > 0;) {
        enum db_table t = i ? DB_LONG : DB_INDEX;
        struct slice sign = sign_key(ids, key, i, raw), payload;
        uint32_t crc;
        int rc = has_more(r, &ids[i]);
        if (rc != 0)
            return rc < 0 ? rc : 0;
        rc = table_get(r, t, sign, &payload, &crc);
        if (rc == 0)
            rc = table_del(r->db, sum, t, sign, crc);
        if (rc < 0)
            return rc == ERR_KEY_NOT_FOUND ? table_damaged(r->e, t, sign, "record is missing") : rc;
    }
    return 0;
}

/* --- one key --- */

int index_get(const struct table_reader *r, struct slice key, struct index_entry *ret)
{
    struct place p;
    struct slice payload;
    uint32_t crc;

    find_place(key, &p);
    int rc = table_get(r, p.table, p.key, &payload, &crc);
    if (rc < 0)
        return rc;
    if (!index_decode(&payload, ret) || payload.n)
        return table_damaged(r->e, p.table, p.key, "record makes no sense");
    ret->crc = crc;
    return 0;
}

void index_probe(const struct table_reader *r, struct slice key, enum db_reach reach)
{
    if (!index_is_long(key)) {
        table_probe(r, DB_INDEX, key, reach);
        return;
    }
    cleanup_free struct long_id *ids = xmalloc(index_parts(key) * sizeof *ids);
    struct place p;

    find_place(key, &p);
    table_probe(r, p.table, p.key, reach);
    digest_parts(key, ids);
    for (size_t i = 0; i < index_parts(key); i++) {
        table_probe(r, i ? DB_LONG : DB_INDEX, sign_key(ids, key, i, p.raw), reach);
        table_probe(r, DB_LONG, slice_of(&ids[i], sizeof *ids), reach);
    }
}

int index_put(const struct table_reader *r, struct table_sum *sum, struct buf *scratch,
              struct slice key, const struct index_entry *old, const struct index_entry *entry)
{
    struct place p;

    assert(key.n > 0 && entry->mod.main > 0);
    find_place(key, &p);
    buf_clear(scratch);
    if (buf_reserve(scratch, TABLE_HEAD + INDEX_ENTRY_BYTES_MAX) < 0)
        return ERR_LIMIT;
    scratch->n = TABLE_HEAD + index_encode(entry, scratch->p + TABLE_HEAD);
    int rc = table_put(r->db, sum, p.table, p.key, scratch, old ? &old->crc : NULL);
    return rc == 0 && !old && p.table == DB_LONG ? put_signs(r, sum, scratch, key) : rc;
}

int index_del(const struct table_reader *r, struct table_sum *sum, struct slice key,
              const struct index_entry *old)
{
    struct place p;

    find_place(key, &p);
    int rc = table_del(r->db, sum, p.table, p.key, old->crc);
    return rc == 0 && p.table == DB_LONG ? remove_signs(r, sum, key) : rc;
}

uint64_t index_records(const struct table_reader *r)
{
    MDB_stat st;

    return r->txn && mdb_stat(r->txn, db_dbi(r->db, DB_INDEX), &st) == 0 ? st.ms_entries : 0;
}
