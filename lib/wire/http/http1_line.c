#include "wire/http/http1_line.h"

int http1_line_take(struct buf *kept, struct slice *in, size_t max, struct slice *ret)
{
    assert(kept->n <= max);
    size_t window = MIN(in->n, max - kept->n);
    const uint8_t *lf = window ? memchr(in->p, '\n', window) : NULL;
    size_t n = lf ? (size_t)(lf - in->p) + 1 : window;

    *ret = slice_of(in->p, n);
    if (kept->n || !lf) {
        if (buf_append(kept, in->p, n) < 0)
            return -ENOBUFS;
        *ret = buf_slice(kept);
    }
    *in = slice_skip(*in, n);
    if (!lf)
        return ret->n < max ? 0 : -E2BIG;
    if (ret->n < 2 || ret->p[ret->n - 2] != '\r')
        return -EINVAL;
    ret->n -= 2;
    buf_clear(kept); /* the bytes stay until the next append */
    return 1;
}
