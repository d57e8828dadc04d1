#include "runner/message.h"

/* A message that can be parsed is the same after it has been written and parsed again. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_buf struct buf out;
    struct json *head, *head_again;
    struct slice body, body_again;
    struct arena a;

    arena_init(&a, 4 * RUNNER_MESSAGE_MAX);
    buf_init(&out, RUNNER_MESSAGE_MAX);
    if (runner_message_parse(&a, slice_of(data, size), &head, &body, NULL) == 0 &&
        runner_message_begin(&out, head, body.n) == 0) {
        if (buf_append_slice(&out, body) < 0 ||
            runner_message_parse(&a, buf_slice(&out), &head_again, &body_again, NULL) < 0 ||
            !slice_eq(json_text(&a, head), json_text(&a, head_again)) ||
            !slice_eq(body, body_again))
            abort();
    }
    arena_deinit(&a);
    return 0;
}
