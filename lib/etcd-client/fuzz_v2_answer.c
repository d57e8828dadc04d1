#include "etcd-client/v2_answer.h"

/* An answer is refused with words, or has a node exactly when all went well. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct v2_answer answer;
    struct keys keys = {0};
    struct err e = {0};
    struct arena a;

    arena_init(&a, (size_t)1 << 20);
    if (v2_answer_read(&a, slice_of(data, size), &answer, &e) < 0) {
        assert(e.msg[0]);
    } else {
        assert((answer.outcome == V2_DONE) == (answer.node != NULL) && answer.index >= 0);
        v2_answer_keys(answer.node, &keys);
    }
    keys_deinit(&keys);
    arena_deinit(&a);
    return 0;
}
