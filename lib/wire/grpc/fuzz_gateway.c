/* A connection's bytes in pieces, with a peer that reads now and then and goes at any point: no
 * call may outlive it. */
#include "wire/grpc/gateway_testing.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t step = 8 + size % 61;
    struct rig t;

    rig_init(&t);
    for (size_t at = 0; at < size; at += step) {
        http1_feed(t.h, slice_of(data + at, MIN(step, size - at)));
        if (data[at] & 1)
            buf_clear(http1_output(t.h));
        http1_resume(t.h);
    }
    if (size & 1)
        gateway_stop(t.gateway);
    rig_deinit(&t);
    return 0;
}
