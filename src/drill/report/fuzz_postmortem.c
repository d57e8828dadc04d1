#include "drill/report/postmortem.h"

/* Any JSON is refused with a message, or gives a draft without control characters. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_buf struct buf out;
    struct json *journal = NULL;
    struct err e = {0};
    struct arena a;
    int r;

    arena_init(&a, 4 << 20);
    buf_init(&out, 1 << 20);
    r = json_parse_object(&a, slice_of(data, size), &journal, &e)
            ?: postmortem_write(&a, journal, &out, &e);
    assert(r == 0 || e.msg[0]);
    for (size_t i = 0; i < out.n; i++)
        assert(out.p[i] >= ' ' || out.p[i] == '\n' || out.p[i] == '\t');
    arena_deinit(&a);
    return 0;
}
