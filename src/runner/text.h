/*
 * text: takes apart the lines and fields of system files. Pure.
 */
#ifndef RUNNER_TEXT_H
#define RUNNER_TEXT_H

#include "base/slice.h"

/* Returns what precedes the first separator, or everything, and moves *rest past it. */
static inline struct slice text_cut(struct slice *rest, char separator)
{
    struct slice part = slice_of(rest->p, 0);

    while (part.n < rest->n && rest->p[part.n] != (uint8_t)separator)
        part.n++;
    *rest = slice_skip(*rest, part.n < rest->n ? part.n + 1 : part.n);
    return part;
}

#endif
