/*
 * page: how a bbolt database lays out its pages. Pure: bytes to structs and back, no opinion about
 * which bytes are good but for the root record's checksum. docs/formats/bbolt.md has the buckets.
 *
 * Page 0 and 1 each hold a root record ("meta") with its number of the transaction; the newer whole
 * one counts. All else is a tree of branch and leaf pages for each bucket. All numbers are little
 * endian.
 *
 * A page holds its head, its elements, and then their keys and values. Offsets count from the
 * element. A branch element is key offset 4, key length 4, child page 8. A leaf element is
 * flags, key offset, key length and value length, 4 bytes each; the value follows the key.
 * A branch element's key is its child's first key. The page size is that of the writing machine.
 */
#ifndef WIRE_BBOLT_PAGE_H
#define WIRE_BBOLT_PAGE_H

#include "base/slice.h"
#include "base/util.h"

#define BBOLT_HEAD_BYTES    16 /* of every page */
#define BBOLT_ELEMENT_BYTES 16 /* of branch and leaf alike */
#define BBOLT_META_BYTES    64
#define BBOLT_BUCKET_BYTES  16 /* root page 8, sequence 8; then an inline page if root is 0 */

/* What bbolt itself looks for when page 0 is spoilt. */
#define BBOLT_PAGE_BYTES_MIN 1024u
#define BBOLT_PAGE_BYTES_MAX (1024u << 14)
/* A branch page leads to two pages or more, so no tree of a file that fits a disk is deeper. */
#define BBOLT_DEPTH_MAX 48

#define BBOLT_KEY_MAX   32768u /* bbolt's own bounds */
#define BBOLT_VALUE_MAX ((1u << 31) - 2)

enum bbolt_page_kind {
    BBOLT_BRANCH = 1,
    BBOLT_LEAF = 2,
    BBOLT_META = 4,
    BBOLT_FREELIST = 16,
};
#define BBOLT_LEAF_BUCKET 1u /* flag of a leaf's element: the value is a bucket */

struct bbolt_head {
    uint64_t id;
    uint16_t kind;
    uint16_t count;
    uint32_t overflow; /* pages that follow and belong to this one */
};
struct bbolt_head bbolt_head_get(const uint8_t *p);
void bbolt_head_put(uint8_t *p, const struct bbolt_head *h);

struct bbolt_meta {
    uint32_t page_bytes;
    uint64_t root;     /* page of the list of buckets */
    uint64_t freelist; /* its page, or BBOLT_NO_FREELIST: found by whoever opens it for writing */
    uint64_t end;      /* pages in use: all others lie behind */
    uint64_t txid;
};
#define BBOLT_NO_FREELIST UINT64_MAX

/* p: BBOLT_META_BYTES behind a page's head. NULL when whole, else what is wrong with it. */
const char *bbolt_meta_get(const uint8_t *p, struct bbolt_meta *ret);
void bbolt_meta_put(uint8_t *p, const struct bbolt_meta *m);

#endif
