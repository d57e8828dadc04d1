/* What is read must not depend on where the bytes were cut. */
#include "wire/http/websocket.h"

#include "wire/http/pieces_testing.h"

#define MESSAGE_MAX 300

static void read_all(struct slice in, size_t step, struct buf *told)
{
    struct websocket_reader r;
    enum websocket_read got = WEBSOCKET_READ_MORE;

    websocket_reader_init(&r, MESSAGE_MAX);
    while (in.n && got <= WEBSOCKET_READ_PING) {
        struct slice piece = slice_of(in.p, MIN(in.n, step)), payload;
        size_t n = piece.n;
        got = websocket_read(&r, &piece, &payload);
        in = slice_skip(in, n - piece.n);
        assert(got != WEBSOCKET_READ_MORE || piece.n == 0);
        if (got != WEBSOCKET_READ_MORE)
            buf_printf(told, "%d at %zu:", (int)got, in.n);
        if (got == WEBSOCKET_READ_MESSAGE || got == WEBSOCKET_READ_PING)
            buf_append_slice(told, payload);
    }
    websocket_reader_deinit(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    assert_same_in_pieces(read_all, slice_of(data, size));
    return 0;
}
