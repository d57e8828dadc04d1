/*
 * spdy_testing: what a reader of SPDY finds, as text.
 */
#ifndef WIRE_SPDY_TESTING_H
#define WIRE_SPDY_TESTING_H

#include "wire/http/spdy.h"

/* Reads the input in pieces of `step` bytes, and appends the events and the data to the log. */
static inline void spdy_describe(struct slice in, size_t step, struct buf *log)
{
    static const char *const names[] = {"", "open", "", "end", "reset", "ping", "malformed"};
    enum spdy_event got = SPDY_MORE;
    struct spdy_reader r;
    struct spdy_frame f;

    spdy_reader_init(&r);
    while (in.n && got != SPDY_MALFORMED) {
        struct slice piece = slice_of(in.p, MIN(in.n, step));
        in = slice_skip(in, piece.n);
        while (got != SPDY_MALFORMED && (got = spdy_read(&r, &piece, &f)) != SPDY_MORE) {
            if (got != SPDY_DATA)
                buf_printf(log, "<%s %u>", names[got], got == SPDY_MALFORMED ? 0 : f.id);
            if (got == SPDY_OPEN)
                buf_append_slice(log, spdy_header(f.bytes, "streamtype"));
            buf_append_slice(log, got == SPDY_OPEN ? spdy_header(f.bytes, "accept") : f.bytes);
        }
        assert(got == SPDY_MALFORMED || piece.n == 0);
    }
    spdy_reader_deinit(&r);
}

#endif
