#include "base/percent.h"

static int encode_byte(struct buf *out, uint8_t c, const char *kept)
{
    const bool letter = (c | 0x20) >= 'a' && (c | 0x20) <= 'z';

    if (letter || (c && (strchr("0123456789-._~", c) || strchr(kept, c))))
        return buf_append_byte(out, c);
    return buf_printf(out, "%%%02X", c);
}

int percent_encode(struct buf *out, struct slice text, const char *kept)
{
    int r = 0;

    assert(!strchr(kept, '%'));
    for (size_t i = 0; i < text.n && r == 0; i++)
        r = encode_byte(out, text.p[i], kept);
    return r;
}

int percent_encode_query(struct buf *out, struct slice text)
{
    int r = 0;

    for (size_t i = 0; i < text.n && r == 0; i++)
        r = text.p[i] == ' ' ? buf_append_byte(out, '+') : encode_byte(out, text.p[i], "");
    return r;
}
