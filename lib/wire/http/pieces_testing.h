/*
 * pieces_testing: what a reader finds must not depend on where its input was cut.
 */
#ifndef WIRE_PIECES_TESTING_H
#define WIRE_PIECES_TESTING_H

#include "base/buf.h"

/* A log grows only as far as it is written. Inflated headers can make it far longer than its
 * input. */
#define PIECES_LOG_MAX ((size_t)1 << 30)

/* describe reads the input in pieces of `step` bytes, and appends what it finds to the log. */
static inline void assert_same_in_pieces(void (*describe)(struct slice in, size_t step,
                                                          struct buf *log),
                                         struct slice in)
{
    cleanup_buf struct buf whole = {.max = PIECES_LOG_MAX}, cut = {.max = PIECES_LOG_MAX};

    describe(in, SIZE_MAX, &whole);
    describe(in, 1 + in.n % 7, &cut);
    assert(slice_eq(buf_slice(&whole), buf_slice(&cut)));
}

#endif
