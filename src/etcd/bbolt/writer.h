/*
 * writer: makes a bbolt database from buckets and pairs that come in order. Pure: pages go to a
 * sink, each once, from page 2 on without a gap; only the root records, which lie before all, come
 * last. Memory is a page for each level of the tree, or the largest pair.
 *
 *     bbolt_writer_init(&w, sink, ctx);
 *     bbolt_write_bucket(&w, SLICE_LIT("key"));
 *     bbolt_write_pair(&w, key, value);
 *     ...
 *     r = bbolt_writer_finish(&w);
 *
 * The first failure stays: later calls do nothing and bbolt_writer_finish returns it. bbolt opens
 * the file and can go on writing to it.
 *
 * Who must send the bytes in order (a socket) runs twice: once to learn the root records, with a
 * sink that keeps nothing else.
 */
#ifndef ETCD_BBOLT_WRITER_H
#define ETCD_BBOLT_WRITER_H

#include "base/buf.h"
#include "base/err.h"
#include "wire/bbolt/page.h"

#define BBOLT_WRITER_PAGE_BYTES 4096u /* bbolt takes the page size of the machine it runs on */

/* Takes bytes for that offset of the file: 0, or a failure that ends the writing. */
typedef int bbolt_sink(void *ctx, uint64_t offset, struct slice bytes);

/* One page that is being filled. */
struct bbolt_filling {
    struct buf elements, data;
    unsigned count;
};
struct bbolt_tree {
    unsigned levels; /* in use; 0: leaves */
    struct bbolt_filling level[BBOLT_DEPTH_MAX];
};
struct bbolt_writer {
    bbolt_sink *sink;
    void *ctx;
    int failure;
    uint64_t next_page;
    struct buf page;       /* being written */
    struct buf name, last; /* of the open bucket; its last key */
    struct bbolt_tree buckets, pairs;
};

void bbolt_writer_init(struct bbolt_writer *w, bbolt_sink *sink, void *ctx);
/* Ends the bucket before and begins another, whose name is above that one's in byte order. */
void bbolt_write_bucket(struct bbolt_writer *w, struct slice name);
/* key: 1 to BBOLT_KEY_MAX bytes, above the last one of its bucket. */
void bbolt_write_pair(struct bbolt_writer *w, struct slice key, struct slice value);
/* Makes r (negative) the failure, if there is none yet: for who makes the pairs. */
void bbolt_writer_fail(struct bbolt_writer *w, int r);
/* Writes what is left and the root records, frees everything. 0 or the first failure: the sink's,
 * -EINVAL (order, sizes), -ENOBUFS. ret_bytes: length of the file. */
int bbolt_writer_finish(struct bbolt_writer *w, uint64_t *ret_bytes);

#endif
