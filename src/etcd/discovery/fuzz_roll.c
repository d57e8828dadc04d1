/* What a discovery service holds, as lines: the size, then a key and its value in turn. */
#include "etcd/discovery/roll.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice take_line(struct slice *in)
{
    const uint8_t *end = in->n ? memchr(in->p, '\n', in->n) : NULL;
    struct slice line = slice_of(in->p, end ? (size_t)(end - in->p) : in->n);

    *in = slice_skip(*in, MIN(line.n + 1, in->n));
    return line;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct roll_entry self = {SLICE_LIT("a1"), SLICE_LIT("a=http://a:1")};
    cleanup_buf struct buf list = {.max = 4096};
    struct slice in = slice_of(data, size);
    struct roll roll = {0};
    struct err e = {0};

    if (roll_set_size(&roll, take_line(&in), &e) < 0)
        return 0;
    while (in.n) {
        struct slice key = take_line(&in);
        roll_add(&roll, key, take_line(&in), key.n ? key.p[0] : 0);
    }
    for (size_t i = 1; i < roll.n; i++)
        assert(roll.first[i - 1].index <= roll.first[i].index);
    int r = roll_judge(&roll, &self, &list, &e);
    assert(r < 0 ? e.msg[0] : (r == ROLL_COMPLETE) == (roll.n == roll.size));
    return 0;
}
