/*
 * upstream_file: a database of the etcd written in Go (bbolt), alone or as a snapshot with its
 * SHA-256 behind, opened for reading.
 */
#ifndef ETCD_UPSTREAM_FILE_H
#define ETCD_UPSTREAM_FILE_H

#include "etcd/bbolt/facts.h"
#include "etcd/bbolt/rows.h"

struct upstream {
    const char *path; /* or what messages call it */
    int fd;           /* -1: the caller's */
    uint8_t *map;
    size_t map_bytes;
    size_t read; /* since pages were given back */
    struct bbolt_file file;
    struct facts facts; /* once upstream_read_facts was called */
    struct arena facts_arena;
    struct err *e;
};

/* Checks the SHA-256. skip_sum: takes also what has none or a wrong one. ERR_IN_USE when an etcd
 * has the file open. path and e live until upstream_close, which also follows a failure. */
int upstream_open(struct upstream *u, const char *path, bool skip_sum, struct err *e);
/* The same of a file that a member was sent: fd stays the caller's, and has no sum behind it. name:
 * what messages call it; lives as long as path above. */
int upstream_open_fd(struct upstream *u, int fd, const char *name, struct err *e);
void upstream_close(struct upstream *u);
/* Compares the SHA-256 at the end of a snapshot, of either format, with that of its content.
 * Returns 0, or ERR_DATA_DAMAGED with a message that begins as upstream's does. */
int upstream_compare_sums(const char *path, const uint8_t *stored, const uint8_t *computed,
                          struct err *e);

/* To be told how much of the file was read: a mapped file counts as our memory as long as its pages
 * are not given back. */
void upstream_note_read(struct upstream *u, size_t bytes);
/* Calls each for every bucket, with pair NULL, and then for its pairs. only: of this bucket alone;
 * NULL: of all. 0, or the first failure. */
int upstream_walk(struct upstream *u, const char *only,
                  int (*each)(void *ctx, struct slice bucket, const struct bbolt_pair *pair),
                  void *ctx);
/* Places c before the first pair of a bucket that must be there. */
int upstream_enter(struct upstream *u, const char *bucket, struct bbolt_cursor *c);
int upstream_read_facts(struct upstream *u);

#endif
