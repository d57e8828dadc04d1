#include "etcd/store/blocks.h"

#include "base/crc32c.h"

/* Table key: one byte, then for a block the table key of its first record in the index; the first
 * block begins before all. Payload of a block: records 4, live keys 8. Of the stamp: number and sum
 * of the index's records, 8 each. */
#define KEY_STAMP     0
#define KEY_BLOCK     1
#define BLOCK_BYTES   12
#define STAMP_BYTES   16
#define SCRATCH_BYTES 64

static const uint8_t stamp_key[1] = {KEY_STAMP};

/* Where it begins in the index; empty: before all. */
static struct slice begin_of(const struct block *b)
{
    return slice_of(b->key + 1, b->nkey - 1);
}

static void set_begin(struct block *b, struct slice begin)
{
    b->key[0] = KEY_BLOCK;
    if (begin.n)
        memcpy(b->key + 1, begin.p, begin.n);
    b->nkey = 1 + begin.n;
}

void blocks_init(struct blocks *b)
{
    b->max = BLOCK_RECORDS_MAX;
    buf_init(&b->scratch, SCRATCH_BYTES);
}

void blocks_deinit(struct blocks *b)
{
    buf_deinit(&b->scratch);
}

/* --- records --- */

static int put(struct blocks *b, const struct table_reader *r, struct slice key,
               const uint8_t *payload, size_t n)
{
    static const uint8_t head[TABLE_HEAD];
    struct table_sum unused = {0}; /* this table has none in the state */

    buf_clear(&b->scratch);
    if (buf_append(&b->scratch, head, sizeof head) < 0 || buf_append(&b->scratch, payload, n) < 0)
        return -ENOMEM;
    return table_put(r->db, &unused, DB_COUNT, key, &b->scratch, NULL);
}

static void encode(const struct block *block, uint8_t out[BLOCK_BYTES])
{
    put_le32(out, block->records);
    put_le64(out + 4, block->live);
}

static int put_block(struct blocks *b, const struct table_reader *r, const struct block *block)
{
    uint8_t raw[BLOCK_BYTES];

    encode(block, raw);
    return put(b, r, slice_of(block->key, block->nkey), raw, sizeof raw);
}

/* The same for the one that c stands at, in half the time: each new key comes here. */
static int replace_block(const struct table_reader *r, MDB_cursor *c, struct block *block)
{
    uint8_t raw[TABLE_HEAD + BLOCK_BYTES];
    MDB_val k = {block->nkey, block->key}, v = {sizeof raw, raw};

    encode(block, raw + TABLE_HEAD);
    put_le32(raw,
             table_crc(slice_of(block->key, block->nkey), slice_of(raw + TABLE_HEAD, BLOCK_BYTES)));
    db_note_key(r->db, DB_COUNT, slice_of(block->key, block->nkey), sizeof raw);
    return db_error(mdb_cursor_put(c, &k, &v, MDB_CURRENT));
}

int blocks_stamp(struct blocks *b, const struct table_reader *r, const struct table_sum *index)
{
    uint8_t raw[STAMP_BYTES];

    put_le64(raw, index->count);
    put_le64(raw + 8, index->sum);
    return put(b, r, slice_of(stamp_key, 1), raw, sizeof raw);
}

/* --- the way through the table --- */

static void close_cursor(MDB_cursor **c)
{
    if (*c)
        mdb_cursor_close(*c);
}
#define cleanup_cursor __attribute__((cleanup(close_cursor)))

static int open_cursor(const struct table_reader *r, MDB_cursor **ret)
{
    return db_error(table_cursor(r, DB_COUNT, ret));
}

/* 1 and the block that op leads to; 0: there is none. */
static int move(const struct table_reader *r, MDB_cursor *c, MDB_cursor_op op, struct block *ret)
{
    struct slice payload;
    MDB_val k, v;
    int rc = table_spend(r, 1);

    if (rc < 0)
        return rc;
    rc = table_move(r, DB_COUNT, c, &k, &v, op);
    if (rc)
        return rc == MDB_NOTFOUND ? 0 : table_failed(r, DB_COUNT, rc);
    struct slice key = slice_of(k.mv_data, k.mv_size);
    if (key.n == 1 && key.p[0] == KEY_STAMP)
        return 0;
    rc = table_open(DB_COUNT, key, slice_of(v.mv_data, v.mv_size), &payload, &ret->crc, r->e);
    if (rc < 0)
        return rc;
    if (key.n > sizeof ret->key || payload.n != BLOCK_BYTES)
        return table_damaged(r->e, DB_COUNT, key, "record makes no sense");
    memcpy(ret->key, key.p, key.n);
    ret->nkey = key.n;
    ret->records = get_le32(payload.p);
    ret->live = get_le64(payload.p + 4);
    return 1;
}

/* The block that a key of the index belongs to: 1, or negative. */
static int find(const struct table_reader *r, MDB_cursor *c, struct slice key, struct block *ret)
{
    uint8_t raw[INDEX_TABLE_KEY_MAX];
    struct block wanted;

    set_begin(&wanted, index_table_key(key, raw));
    MDB_val k = {wanted.nkey, wanted.key}, v;
    int rc = table_move(r, DB_COUNT, c, &k, &v, MDB_SET_RANGE);
    if (rc && rc != MDB_NOTFOUND)
        return table_failed(r, DB_COUNT, rc);
    bool exact = !rc && slice_eq(slice_of(k.mv_data, k.mv_size), slice_of(wanted.key, wanted.nkey));
    rc = move(r, c, exact ? MDB_GET_CURRENT : rc ? MDB_LAST : MDB_PREV, ret);
    return rc == 0 ? table_damaged(r->e, DB_COUNT, key, "no block holds it") : rc;
}

/* --- changes --- */

/* Half of its records go to a new block behind it. */
static int split(struct blocks *b, const struct table_reader *r, struct block *block)
{
    cleanup_index_iter struct index_iter it = {0};
    struct block upper = {.records = block->records / 2, .live = block->live};
    uint8_t raw[INDEX_TABLE_KEY_MAX];
    struct index_entry entry;
    struct slice key;
    int rc = index_iter_init(&it, r, begin_of(block), SLICE_LIT("\0"));

    block->records -= upper.records;
    block->live = 0;
    while (rc >= 0 && (rc = index_iter_next(&it, &key, &entry)) > 0 && it.records <= block->records)
        block->live += !entry.tombstone;
    if (rc <= 0)
        return rc < 0 ? rc : table_damaged(r->e, DB_COUNT, begin_of(block), "counts too much");
    set_begin(&upper, index_table_key(key, raw));
    upper.live -= block->live;
    rc = put_block(b, r, block);
    return rc < 0 ? rc : put_block(b, r, &upper);
}

/* A small block goes into the one before it, if that does not get large by it. */
static int join(struct blocks *b, const struct table_reader *r, MDB_cursor *c,
                const struct block *block)
{
    struct table_sum unused = {0};
    struct block before;

    int rc = move(r, c, MDB_PREV, &before);
    if (rc < 0)
        return rc;
    if (rc == 0 || (block->records && before.records + block->records > b->max / 2))
        return put_block(b, r, block);
    rc = table_del(r->db, &unused, DB_COUNT, slice_of(block->key, block->nkey), block->crc);
    before.records += block->records;
    before.live += block->live;
    return rc < 0 ? rc : put_block(b, r, &before);
}

int blocks_change(struct blocks *b, const struct table_reader *r, struct slice key, int records,
                  int live)
{
    cleanup_cursor MDB_cursor *c = NULL;
    struct block block;

    if (!records && !live)
        return 0;
    int rc = open_cursor(r, &c);
    if (rc == 0)
        rc = find(r, c, key, &block);
    if (rc < 0)
        return rc;
    if ((records < 0 && !block.records) || (live < 0 && block.live < (uint64_t)-live))
        return table_damaged(r->e, DB_COUNT, begin_of(&block), "counts too little");
    block.records += (uint32_t)records;
    block.live += (uint64_t)(int64_t)live;
    if (block.records > b->max)
        return split(b, r, &block);
    if (records < 0 && block.records < b->max / 8)
        return join(b, r, c, &block);
    return replace_block(r, c, &block);
}

void blocks_forget_probes(struct blocks *b)
{
    if (b->expects_any)
        memset(b->expected, 0, sizeof b->expected);
    b->expects_any = false;
}

void blocks_probe(struct blocks *b, const struct table_reader *r, struct slice key)
{
    cleanup_cursor MDB_cursor *c = NULL;
    struct index_entry entry;
    struct block block;

    if (open_cursor(r, &c) < 0 || find(r, c, key, &block) < 0)
        return;
    /* Long keys bypass the memtable, so one write may add several after their probes. */
    uint16_t *expected = &b->expected[crc32c(0, block.key, block.nkey) % ARRAY_LEN(b->expected)];
    const uint32_t others = *expected;
    if (key.n > INDEX_KEY_INLINE_MAX) {
        if (index_get(r, key, &entry) == 0)
            return;
        *expected += others < UINT16_MAX;
        b->expects_any = true;
    }
    if (block.records + others < b->max)
        return;
    /* One more record splits the block, which reads its first half. */
    cleanup_index_iter struct index_iter it = {0};
    if (index_iter_init(&it, r, begin_of(&block), SLICE_LIT("\0")) == 0)
        while (index_iter_next(&it, &key, &entry) > 0 &&
               it.records <= MAX(block.records, b->max) / 2 + 1)
            ;
}

/* --- all of it --- */

int blocks_make(struct blocks *b, const struct table_reader *r, struct blocks_maker *x,
                struct slice key, bool live)
{
    uint8_t raw[INDEX_TABLE_KEY_MAX];
    struct slice record = index_table_key(key, raw);
    int rc = 0;

    if (record.p != raw || !slice_eq(record, slice_of(x->last, x->nlast))) {
        if (x->block.records >= b->max / 2) {
            rc = put_block(b, r, &x->block);
            x->block.records = 0;
            x->block.live = 0;
            set_begin(&x->block, record);
        }
        x->block.records++;
        x->nlast = record.p == raw ? record.n : 0;
        memcpy(x->last, raw, x->nlast);
    }
    x->block.live += live;
    return rc;
}

int blocks_make_end(struct blocks *b, const struct table_reader *r, struct blocks_maker *x)
{
    return put_block(b, r, &x->block);
}

/* From one walk over the index. */
static int make_all(struct blocks *b, const struct table_reader *r)
{
    cleanup_index_iter struct index_iter it = {0};
    struct blocks_maker maker = BLOCKS_MAKER_EMPTY;
    struct index_entry entry;
    struct slice key;
    int rc = r->txn ? db_error(mdb_drop(r->txn, db_dbi(r->db, DB_COUNT), 0)) : -EIO;

    if (rc == 0)
        rc = index_iter_init(&it, r, SLICE_EMPTY, SLICE_LIT("\0"));
    while (rc >= 0 && (rc = index_iter_next(&it, &key, &entry)) > 0)
        rc = blocks_make(b, r, &maker, key, !entry.tombstone);
    return rc < 0 ? rc : blocks_make_end(b, r, &maker);
}

static int sum_all(const struct table_reader *r, struct blocks_sum *ret)
{
    cleanup_cursor MDB_cursor *c = NULL;
    struct block block;
    int rc = open_cursor(r, &c);

    *ret = (struct blocks_sum){0};
    for (rc = rc < 0 ? rc : move(r, c, MDB_LAST, &block); rc > 0;
         rc = move(r, c, MDB_PREV, &block)) {
        ret->records += block.records;
        ret->live += block.live;
    }
    return rc;
}

/* 1: the table was made for this index. */
static int belongs(const struct table_reader *r, const struct table_sum *index)
{
    struct slice payload;
    int rc = table_get(r, DB_COUNT, slice_of(stamp_key, 1), &payload, NULL);

    return rc < 0 ? rc
                  : payload.n == STAMP_BYTES && get_le64(payload.p) == index->count &&
                        get_le64(payload.p + 8) == index->sum;
}

int blocks_settle(struct blocks *b, const struct table_reader *r, const struct table_sum *index,
                  uint64_t live)
{
    struct err unused;
    struct table_reader quiet = *r; /* damage in it is mended, not told */
    struct blocks_sum sum;

    quiet.e = &unused;
    if (belongs(&quiet, index) > 0 && sum_all(&quiet, &sum) == 0 &&
        sum.records == index_records(r) && sum.live == live)
        return 0;
    int rc = make_all(b, r);
    return rc < 0 ? rc : 1;
}

/* --- counting --- */

int blocks_walk(const struct table_reader *r, struct slice from, struct slice end,
                struct blocks_sum *io)
{
    cleanup_index_iter struct index_iter it = {0};
    struct index_entry entry;
    struct slice key;
    int rc = index_iter_init(&it, r, from, end);

    while (rc >= 0 && (rc = index_iter_next(&it, &key, &entry)) > 0)
        io->live += !entry.tombstone;
    io->records += it.records;
    io->walked += it.records;
    return rc;
}

int blocks_count(const struct table_reader *r, struct slice key, struct slice end,
                 struct blocks_sum *ret)
{
    cleanup_cursor MDB_cursor *c = NULL;
    struct block first, block, next;
    int rc = open_cursor(r, &c);

    *ret = (struct blocks_sum){0};
    if (rc == 0)
        rc = find(r, c, key, &block);
    if (rc > 0)
        rc = move(r, c, MDB_NEXT, &first);
    if (rc <= 0 || (!range_is_open(end) && slice_cmp(begin_of(&first), end) >= 0))
        return rc < 0 ? rc : 0;
    block = first;
    while ((rc = move(r, c, MDB_NEXT, &next)) > 0 &&
           (range_is_open(end) || slice_cmp(begin_of(&next), end) <= 0)) {
        ret->records += block.records;
        ret->live += block.live;
        block = next;
    }
    if (rc >= 0 && range_is_open(end)) {
        ret->records += block.records;
        ret->live += block.live;
    } else if (rc >= 0) {
        rc = blocks_walk(r, begin_of(&block), end, ret);
    }
    if (rc >= 0)
        rc = blocks_walk(r, key, begin_of(&first), ret);
    return rc < 0 ? rc : 1;
}

int blocks_next_live(const struct table_reader *r, struct slice key,
                     uint8_t out[INDEX_TABLE_KEY_MAX], struct slice *ret)
{
    cleanup_cursor MDB_cursor *c = NULL;
    struct block block;
    int rc = open_cursor(r, &c);

    if (rc == 0)
        rc = find(r, c, key, &block);
    *ret = key;
    if (rc < 0 || block.live)
        return rc;
    while ((rc = move(r, c, MDB_NEXT, &block)) > 0 && !block.live)
        ;
    if (rc <= 0)
        return rc;
    struct slice begin = begin_of(&block);
    memcpy(out, begin.p, begin.n);
    *ret = slice_of(out, begin.n);
    return 1;
}

/* --- the check --- */

/* On its way over the index and the blocks at once. */
struct comparison {
    const struct table_reader *r;
    MDB_cursor *c;
    struct block block, next;
    bool more; /* next is there */
    struct blocks_sum found;
};

static int end_block(struct comparison *x)
{
    if (x->found.records != x->block.records || x->found.live != x->block.live)
        return table_damaged(x->r->e, DB_COUNT, begin_of(&x->block), "differs from the index");
    x->found = (struct blocks_sum){0};
    x->block = x->next;
    int rc = x->more ? move(x->r, x->c, MDB_NEXT, &x->next) : 0;
    x->more = rc > 0;
    return rc < 0 ? rc : 0;
}

static int compare(struct comparison *x)
{
    cleanup_index_iter struct index_iter it = {0};
    struct index_entry entry;
    uint64_t records = 0;
    struct slice key;
    int rc = index_iter_init(&it, x->r, SLICE_EMPTY, SLICE_LIT("\0"));

    while (rc >= 0 && (rc = index_iter_next(&it, &key, &entry)) > 0) {
        while (rc > 0 && x->more && slice_cmp(key, begin_of(&x->next)) >= 0)
            if ((rc = end_block(x)) == 0)
                rc = 1;
        x->found.records += it.records - records;
        x->found.live += !entry.tombstone;
        records = it.records;
    }
    while (rc == 0 && x->more)
        rc = end_block(x);
    return rc < 0 ? rc : end_block(x);
}

int blocks_check(const struct table_reader *r, const struct table_sum *index)
{
    cleanup_cursor MDB_cursor *c = NULL;
    struct comparison x = {.r = r};
    int rc = belongs(r, index);

    /* Not there, or left by an older program: the next start makes it anew. */
    if (rc <= 0)
        return rc == ERR_KEY_NOT_FOUND ? 0 : rc;
    rc = open_cursor(r, &c);
    x.c = c;
    if (rc == 0)
        rc = find(r, c, SLICE_EMPTY, &x.block);
    if (rc > 0)
        rc = move(r, c, MDB_NEXT, &x.next);
    x.more = rc > 0;
    return rc < 0 ? rc : compare(&x);
}
