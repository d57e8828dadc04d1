/*
 * kept: the rows by which an increment names the older versions that its store still holds, without
 * their content (docs/formats/increment.md). Pure. A row leads from one revision to the next in
 * steps, of which equal ones are counted, and has a checksum of what the versions contain.
 */
#ifndef ETCD_BBOLT_KEPT_H
#define ETCD_BBOLT_KEPT_H

#include "etcd/bbolt/rows.h"

#define KEPT_BUCKET  "kept"
#define LATER_BUCKET "later" /* the increment's own versions, as rows of the bucket `key` */
/* Versions in a row: its 40 bytes of overhead do not count, and a mismatch still has a place. */
#define KEPT_ROW_VERSIONS 1024u

/* Begins zeroed. */
struct kept_writer {
    uint64_t rows;
    int64_t main, sub; /* of the last version in the open row */
    uint32_t crc;
    size_t versions, n;
    uint64_t runs[3 * KEPT_ROW_VERSIONS];
};
/* Names a version in the open bucket; they come in the order of revisions. Failures are w's. */
void kept_put(struct kept_writer *k, struct bbolt_writer *w, const struct row_key *version);
/* Writes the last row, if there is one. */
void kept_flush(struct kept_writer *k, struct bbolt_writer *w);

/* A row that is being read. */
struct kept_row {
    uint32_t crc;
    size_t n;
    struct kept_rev {
        int64_t main, sub;
    } revs[KEPT_ROW_VERSIONS]; /* at least one, rising */
};
/* What is wrong with the pair, or NULL. The arena is only used meanwhile. */
const char *kept_get(const struct bbolt_pair *pair, struct arena *a, struct kept_row *ret);
/* The checksum of a row, after one more of its versions; it begins with 0. */
uint32_t kept_crc(uint32_t crc, const struct row_key *version);

#endif
