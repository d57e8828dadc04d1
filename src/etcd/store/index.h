/*
 * index: user key -> its newest version, tombstones included until compaction drops them.
 *
 * The engine takes keys of up to 511 bytes. A user key of up to INDEX_KEY_INLINE_MAX bytes is the
 * table key itself; longer ones lie in a table of their own (index_internal.h). The walk is in
 * plain byte order of the user keys all the same.
 */
#ifndef ETCD_INDEX_H
#define ETCD_INDEX_H

#include "etcd/store/history.h"

#define INDEX_KEY_INLINE_MAX 480
#define INDEX_KEY_MAX        (1u << 30) /* far above the largest request */

/* Returns whether the end of a range is the one zero byte that stands for no end. */
static inline bool range_is_open(struct slice end)
{
    return end.n == 1 && end.p[0] == 0;
}
/* Returns whether key lies before that end. */
static inline bool range_reaches(struct slice end, struct slice key)
{
    return range_is_open(end) || slice_cmp(key, end) < 0;
}

struct index_entry {
    struct rev mod;
    bool tombstone; /* then create, version, lease are 0 */
    int64_t create, version, lease;
    struct rev_link jump[2]; /* the newest version's jump, and that one's own jump */
    uint32_t crc;            /* of the stored record; out only */
};

/* The key of the record in `index` that a user key belongs to; out may be where it lies. Of a long
 * one that is a sign, which it shares with all that are equal in their first bytes. */
#define INDEX_TABLE_KEY_MAX (INDEX_KEY_INLINE_MAX + 1)
struct slice index_table_key(struct slice key, uint8_t out[INDEX_TABLE_KEY_MAX]);

/* 0, ERR_KEY_NOT_FOUND, ERR_DATA_DAMAGED. */
int index_get(const struct table_reader *r, struct slice key, struct index_entry *ret);
/* old: what index_get gave for the key; NULL if nothing. */
int index_put(const struct table_reader *r, struct table_sum *sum, struct buf *scratch,
              struct slice key, const struct index_entry *old, const struct index_entry *entry);
int index_del(const struct table_reader *r, struct table_sum *sum, struct slice key,
              const struct index_entry *old);
/* Records in the table `index` itself. sum counts those of `long` as well. */
uint64_t index_records(const struct table_reader *r);
/* Takes over long keys from a store of before: 1 if there were any, 0, or negative. */
int index_convert(const struct table_reader *r, struct table_sum *sum, struct buf *scratch);

/* Walks user keys in order. The table must not change meanwhile. */
struct index_iter {
    const struct table_reader *r;
    MDB_cursor *cursor;
    struct slice from; /* caller's; keys before it are skipped */
    struct slice end;  /* caller's; as in mvcc_range, never empty */
    bool placed;
    MDB_cursor *deep;               /* in `long`, once it is needed */
    struct buf key;                 /* of the long keys under way: the parts so far, and the rest */
    struct buf ids;                 /* digests of these parts */
    bool entered;                   /* the last part's followers are yet to be looked at */
    bool along;                     /* and all parts are those of from */
    uint64_t records, long_records; /* walked over: of `index`, of `long` */
    uint64_t record_crc_sum;        /* of both, for mvcc_check */
};
/* end: "\0" (one zero byte) for all keys >= from, else the first key not given. */
int index_iter_init(struct index_iter *it, const struct table_reader *r, struct slice from,
                    struct slice end);
void index_iter_deinit(struct index_iter *it);
/* 1 and the next key and entry, 0 at the end, negative. A short key lies in the database until the
 * next change, a long one (more than INDEX_KEY_INLINE_MAX bytes) until the next call. */
int index_iter_next(struct index_iter *it, struct slice *ret_key, struct index_entry *ret);

static inline void cleanup_index_iter_p(struct index_iter *it)
{
    index_iter_deinit(it);
}
#define cleanup_index_iter __attribute__((cleanup(cleanup_index_iter_p)))

/* As table_probe, for all records that a change of the key touches. */
void index_probe(const struct table_reader *r, struct slice key, enum db_reach reach);

#endif
