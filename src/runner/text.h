/*
 * text: takes apart the lines and fields of system files. Pure.
 */
#ifndef RUNNER_TEXT_H
#define RUNNER_TEXT_H

#include "base/slice.h"

/* Returns what precedes the first separator, or everything, and moves *rest past it. */
static inline struct slice text_cut(struct slice *rest, char separator)
{
    const uint8_t *end = rest->n ? memchr(rest->p, separator, rest->n) : NULL;
    const struct slice part = slice_of(rest->p, end ? (size_t)(end - rest->p) : rest->n);

    *rest = slice_skip(*rest, part.n + (end != NULL));
    return part;
}

#endif
