/*
 * blocks: how many keys the index holds, block by block, so that nobody has to walk over a large
 * range to count it. A block is some hundreds of neighbouring records of the index:
 *
 *     index   a b c d e f g h i j k l m n o p ...
 *     count   |4 records,|5,   |3,   |4, ...
 *             |3 live    |5    |0    |4
 *
 * A range is counted key by key in the blocks where it begins and ends, and by their sums between.
 * Blocks follow the records, not the live keys: deleted keys are still to be walked over until a
 * compaction takes them. A record with many long keys (index.h) is never split.
 *
 * The table says nothing that the index does not, and names the state of the index it belongs to.
 * Where the two do not fit (it is missing, or an older program has written) it is made anew.
 */
#ifndef ETCD_BLOCKS_H
#define ETCD_BLOCKS_H

#include "etcd/store/index.h"

#define BLOCK_RECORDS_MAX 512 /* about 50 us to walk over */

struct blocks {
    uint32_t max;       /* records of a block; more are split */
    struct buf scratch; /* a record being built */
    /* New long keys that were probed since the last write, by a hash of their block's key. */
    uint16_t expected[256];
    bool expects_any;
};

void blocks_init(struct blocks *b);
void blocks_deinit(struct blocks *b);

/* Makes the table fit the index, which has these sums and live keys: 0, 1 if it had to be made
 * anew, or negative. */
int blocks_settle(struct blocks *b, const struct table_reader *r, const struct table_sum *index,
                  uint64_t live);

/* Makes it anew from all keys in order, for who writes them so. Begins with BLOCKS_MAKER_EMPTY. */
struct block {
    uint8_t key[1 + INDEX_TABLE_KEY_MAX]; /* in the table */
    size_t nkey;
    uint32_t records;
    uint64_t live;
    uint32_t crc; /* of the stored record */
};
struct blocks_maker {
    struct block block;                /* not written yet */
    uint8_t last[INDEX_TABLE_KEY_MAX]; /* of the record with long keys that came last */
    size_t nlast;
};
#define BLOCKS_MAKER_EMPTY ((struct blocks_maker){.block = {.key = {1}, .nkey = 1}})
int blocks_make(struct blocks *b, const struct table_reader *r, struct blocks_maker *x,
                struct slice key, bool live);
int blocks_make_end(struct blocks *b, const struct table_reader *r, struct blocks_maker *x);

/* Names the index as it is now; to be committed with it. */
int blocks_stamp(struct blocks *b, const struct table_reader *r, const struct table_sum *index);

/* After each change of the index: how many records it has more (-1, 0, 1) at key, and how many live
 * keys of its block. */
int blocks_change(struct blocks *b, const struct table_reader *r, struct slice key, int records,
                  int live);
/* Notes the uncached pages that blocks_change would read. */
void blocks_probe(struct blocks *b, const struct table_reader *r, struct slice key);
/* Says that the write which was probed has ended. */
void blocks_forget_probes(struct blocks *b);

struct blocks_sum {
    uint64_t records, live;
    uint64_t walked; /* of the records */
};
/* The keys from `key` up to `end` (as in mvcc_range, not empty): 1 with *ret filled, or 0: they are
 * so few that a walk costs no more. */
int blocks_count(const struct table_reader *r, struct slice key, struct slice end,
                 struct blocks_sum *ret);
/* Adds those keys to *io by walking over them. Returns 0 or a failure. */
int blocks_walk(const struct table_reader *r, struct slice from, struct slice end,
                struct blocks_sum *io);

/* Where to go on from key without walking over what is deleted now: 1 with key itself or the
 * beginning of a later block (in out), or 0: nothing lives behind it. */
int blocks_next_live(const struct table_reader *r, struct slice key,
                     uint8_t out[INDEX_TABLE_KEY_MAX], struct slice *ret);

/* Compares each block with the index, if the table belongs to it. 0 or ERR_DATA_DAMAGED. */
int blocks_check(const struct table_reader *r, const struct table_sum *index);

#endif
