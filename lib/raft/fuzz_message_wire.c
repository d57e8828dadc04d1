#include "raft/message_wire.h"

#define ARENA_MAX (1024u * 1024)

/* What is read is written, and what is written reads as the same. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_buf struct buf once, twice;
    struct raft_message m;
    struct slice v2;
    struct arena a;

    arena_init(&a, ARENA_MAX);
    buf_init(&once, 40 * size + 1024);
    buf_init(&twice, 40 * size + 1024);
    if (raft_message_decode(slice_of(data, size), &a, &m, &v2) == 0) {
        if (raft_message_encode(&m, v2, &once) < 0)
            abort();
        arena_reset(&a);
        if (raft_message_decode(buf_slice(&once), &a, &m, &v2) < 0 ||
            raft_message_encode(&m, v2, &twice) < 0 ||
            !slice_eq(buf_slice(&once), buf_slice(&twice)))
            abort();
    }
    arena_deinit(&a);
    return 0;
}
