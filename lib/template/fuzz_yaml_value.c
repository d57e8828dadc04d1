#include "base/buf.h"
#include "template/yaml_value.h"

/* Whether it could be read, and written. */
static bool turn(struct arena *a, struct slice text, struct buf *out)
{
    struct err e = {0};
    struct value v;

    buf_init(out, 16 << 20);
    return yaml_to_value(a, text, &v, &e) == 0 && yaml_from_value(v, out, &e) == 0;
}

/* What was written reads as the same again; but for -0.0, which becomes -0, which is 0. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf first, second = {0}, third = {0};
    struct arena a;

    arena_init(&a, (size_t)64 << 20);
    if (turn(&a, slice_of(data, size), &first) && turn(&a, buf_slice(&first), &second) &&
        turn(&a, buf_slice(&second), &third) && !slice_eq(buf_slice(&second), buf_slice(&third)))
        abort();
    buf_deinit(&first);
    buf_deinit(&second);
    buf_deinit(&third);
    arena_deinit(&a);
    return 0;
}
