/*
 * reader: a bbolt database as it lies in memory, usually a mapped file. Pure, and made for files
 * nobody vouches for: every offset, count and page number is checked before it is followed, a walk
 * keeps its way in a fixed stack, and no page is visited twice, so a walk costs no more than the
 * file is long.
 *
 *     struct bbolt_file f;
 *     r = bbolt_open(&f, "db", bytes, e);
 *     struct bbolt_cursor buckets, c;
 *     struct bbolt_pair bucket, pair;
 *     for (r = bbolt_buckets(&buckets, &f); r == 0 && (r = bbolt_next(&buckets, &bucket)) > 0;)
 *         for (r = bbolt_enter(&c, &f, &bucket); r == 0 && (r = bbolt_next(&c, &pair)) > 0;)
 *             ...
 *     bbolt_close(&f);
 */
#ifndef WIRE_BBOLT_READER_H
#define WIRE_BBOLT_READER_H

#include "base/err.h"
#include "wire/bbolt/page.h"

struct bbolt_file {
    const char *name;
    struct slice bytes;
    struct bbolt_meta meta;
    uint8_t *visited; /* a bit a page */
    struct err *e;
};

/* Finds the newer whole root record. name: what messages call the file, or NULL. All three, and the
 * bytes without a sum behind them, live until bbolt_close; failures of what follows are told in e,
 * with page and place. 0, ERR_FORMAT (not
 * a bbolt file), ERR_DATA_DAMAGED, -ENOMEM. */
int bbolt_open(struct bbolt_file *f, const char *name, struct slice bytes, struct err *e);
void bbolt_close(struct bbolt_file *f);
/* Forgets what was visited: everything may be walked over once more. No cursor may be in use. */
void bbolt_rewind(struct bbolt_file *f);
/* Bytes of the pages in use. */
static inline uint64_t bbolt_size(const struct bbolt_file *f)
{
    return f->meta.end * f->meta.page_bytes;
}

struct bbolt_pair {
    struct slice key, value; /* in the file */
    bool is_bucket;          /* value is for bbolt_enter */
    uint64_t page;           /* where it stands, for messages; 0: in an inline bucket */
};

struct bbolt_node {
    struct slice bytes; /* the page with its overflow, or the inline page */
    uint64_t page;
    unsigned count, next;
    bool is_leaf;
};
struct bbolt_cursor {
    struct bbolt_file *f;
    struct slice last; /* the key given last */
    unsigned depth;
    struct bbolt_node path[BBOLT_DEPTH_MAX];
};

/* Places c before the first of the file's buckets. 0 or ERR_DATA_DAMAGED, as all below. */
int bbolt_buckets(struct bbolt_cursor *c, struct bbolt_file *f);
/* Places c before the first pair of a bucket. */
int bbolt_enter(struct bbolt_cursor *c, struct bbolt_file *f, const struct bbolt_pair *bucket);
/* 1 and the next pair in order of the keys, or 0 at the end. */
int bbolt_next(struct bbolt_cursor *c, struct bbolt_pair *ret);

/* Tells what is wrong with a pair that was read, in the words of all other failures. */
int bbolt_damaged(struct bbolt_file *f, uint64_t page, const char *what);

#endif
