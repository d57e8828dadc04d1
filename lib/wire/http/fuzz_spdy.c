/* What is read must not depend on where the bytes were cut. */
#include "wire/http/spdy.h"

static void read_all(struct slice in, size_t step, struct buf *log)
{
    enum spdy_event got = SPDY_MORE;
    struct spdy_reader r;
    struct spdy_frame f;

    spdy_reader_init(&r);
    while (in.n && got != SPDY_MALFORMED) {
        struct slice piece = slice_of(in.p, MIN(in.n, step));
        in = slice_skip(in, piece.n);
        while (got != SPDY_MALFORMED && (got = spdy_read(&r, &piece, &f)) != SPDY_MORE) {
            if (got == SPDY_DATA)
                buf_append_slice(log, f.bytes);
            else
                buf_printf(log, "%d on %u:", (int)got, got == SPDY_MALFORMED ? 0 : f.id);
            if (got == SPDY_OPEN)
                buf_printf(log, "%zu", spdy_header(f.bytes, "streamtype").n);
        }
        assert(got == SPDY_MALFORMED || piece.n == 0);
    }
    spdy_reader_deinit(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_buf struct buf whole, cut;

    buf_init(&whole, 16 * size + 64);
    buf_init(&cut, whole.max);
    read_all(slice_of(data, size), SIZE_MAX, &whole);
    read_all(slice_of(data, size), 1 + size % 7, &cut);
    assert(slice_eq(buf_slice(&whole), buf_slice(&cut)));
    return 0;
}
