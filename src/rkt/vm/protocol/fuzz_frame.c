/* What a guest sends. The frames that are accepted are written back as the same bytes. */
#include "rkt/vm/protocol/frame.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_buf struct buf out = {.max = size + 1};
    struct slice rest = slice_of(data, size);
    struct frame f;
    struct err e;
    int r;

    while ((r = frame_parse(&rest, &f)) == 1) {
        r = frame_write(&out, f);
        assert(r == 0);
        if (f.kind == FRAME_FAILED && frame_error(&f, &e) < 0)
            assert(!strchr(e.msg, '\033'));
    }
    assert(r < 0 || rest.n < FRAME_MAX);
    assert(slice_eq(buf_slice(&out), slice_of(data, size - rest.n)));
    return 0;
}
