/*
 * heap_block: what glibc's allocator records about a block that it has given out.
 */
#ifndef BASE_HEAP_BLOCK_H
#define BASE_HEAP_BLOCK_H

#include "base/util.h"

#define HEAP_IS_MMAPPED 2 /* A bit of a block's size, from glibc's malloc.c. */

/* Whether a block of malloc's has a mapping of its own. glibc says so in the word before the block.
 * Where a block ends does not tell since 2.43. */
static inline bool heap_is_mapped(void *p)
{
    return *(const size_t *)((uintptr_t)p - sizeof(size_t)) & HEAP_IS_MMAPPED;
}

#endif
