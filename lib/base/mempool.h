/*
 * mempool: blocks of small sizes, kept when they are given back and handed out again: for a library
 * that takes and gives back a dozen of them with every request.
 *
 * Sizes are rounded up to classes of 32 bytes; larger blocks than MEMPOOL_BLOCK_MAX come from
 * malloc and go back there, and so do those past what the pool may keep. Memory is not zeroed when
 * it is taken; a pool made to wipe zeroes what it keeps, for programs whose requests are secret.
 * One thread. With the address sanitizer nothing is kept, so that it sees each use of a block given
 * back.
 */
#ifndef BASE_MEMPOOL_H
#define BASE_MEMPOOL_H

#include "base/util.h"

#define MEMPOOL_BLOCK_MAX 512

struct mempool;
struct mempool *mempool_new(size_t keep_bytes, bool wipe);
void mempool_free(struct mempool *p); /* every block has been given back; NULL is fine */
bool mempool_wipes(const struct mempool *p);

/* NULL when there is no memory. n may be 0. Aligned as malloc's. */
void *mempool_take(struct mempool *p, size_t n);
void *mempool_take_zeroed(struct mempool *p, size_t count, size_t size);
/* As realloc: block may be NULL; on failure it stays as it is. */
void *mempool_resize(struct mempool *p, void *block, size_t n);
void mempool_give(struct mempool *p, void *block); /* NULL is fine */

#endif
