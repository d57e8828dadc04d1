/*
 * index_internal: what the files of index share. index.c does single keys, index_iter.c walks over
 * them, index_old.c takes over what earlier versions stored.
 *
 * Keys of more than INDEX_KEY_INLINE_MAX bytes are cut into parts of that length and a rest of at
 * least one byte. The rest is a record of the table `long`, under the digest of the parts before
 * it; each part leaves a sign under the digest of those before it, the first one in `index` itself:
 *
 *     key      PART1 PART2 REST
 *     index    PART1 0                        a sign
 *     long     digest(PART1) PART2 0          a sign
 *     long     digest(PART1 PART2) REST       the entry
 *
 * So one look-up finds an entry, and who walks over the table in its order and descends at each
 * sign meets all keys in theirs.
 *
 * A digest is the first 16 bytes of SHA-256(previous digest, part), starting from a digest of
 * zeros. The stored count and sum of `index` cover both tables.
 */
#ifndef ETCD_INDEX_INTERNAL_H
#define ETCD_INDEX_INTERNAL_H

#include "etcd/store/index.h"

struct long_id {
    uint8_t raw[16]; /* half of a SHA-256: clients choose the keys, and nobody finds two alike */
};
#define LONG_KEY_MAX (sizeof(struct long_id) + INDEX_TABLE_KEY_MAX)
#define SIGN_BYTES   4 /* payload of a sign: zero */

static inline bool index_is_long(struct slice key)
{
    return key.n > INDEX_KEY_INLINE_MAX;
}
/* Parts before the rest. */
static inline size_t index_parts(struct slice key)
{
    return (key.n - 1) / INDEX_KEY_INLINE_MAX;
}
/* before: of the parts before, or NULL; may be ret. part: INDEX_KEY_INLINE_MAX bytes. */
void index_digest(const struct long_id *before, const uint8_t *part, struct long_id *ret);
/* The table key of what follows id: a rest, or the sign of a part. */
struct slice index_long_key(const struct long_id *id, struct slice part, bool sign,
                            uint8_t out[LONG_KEY_MAX]);
#define INDEX_ENTRY_BYTES_MAX 69
/* Returns the length of the entry's payload. */
size_t index_encode(const struct index_entry *e, uint8_t out[INDEX_ENTRY_BYTES_MAX]);
/* Takes one entry off the front of in. */
bool index_decode(struct slice *in, struct index_entry *ret);

#endif
