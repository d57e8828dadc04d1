#include "base/goquote.h"

#include "base/hex.h"
#include "base/utf8.h"

/* Characters between 0x80 and 0xffff that Go does not print as they are: controls, spaces other
 * than ASCII's, format characters, surrogates, private use. */
static const struct {
    uint32_t first, last;
} unprintable[] = {
    {0x80, 0xa0},     {0xad, 0xad},       {0x600, 0x605},      {0x61c, 0x61c},   {0x6dd, 0x6dd},
    {0x70f, 0x70f},   {0x1680, 0x1680},   {0x180e, 0x180e},    {0x2000, 0x200f}, {0x2028, 0x202f},
    {0x205f, 0x206f}, {0x3000, 0x3000},   {0xd800, 0xf8ff},    {0xfeff, 0xfeff}, {0xfff0, 0xfffb},
    {0xfffe, 0xffff}, {0xe0000, 0xe0fff}, {0xf0000, 0x10ffff},
};

bool go_printable(uint32_t c)
{
    for (size_t i = 0; i < ARRAY_LEN(unprintable); i++)
        if (c >= unprintable[i].first && c <= unprintable[i].last)
            return false;
    return c >= 0x20 && c != 0x7f;
}

static const char escapes[] = "\aa\bb\ff\nn\rr\tt\vv";

static int quote_ascii(struct buf *out, uint8_t c)
{
    if (c == '"' || c == '\\')
        return buf_printf(out, "\\%c", c);
    for (size_t i = 0; i + 1 < sizeof escapes - 1; i += 2)
        if (c == (uint8_t)escapes[i])
            return buf_printf(out, "\\%c", escapes[i + 1]);
    if (c < 0x20 || c == 0x7f)
        return buf_printf(out, "\\x%02x", c);
    return buf_append_byte(out, c);
}

/* The first character of s; returns its length through ret_n. */
static int quote_char(struct buf *out, struct slice s, size_t *ret_n)
{
    uint32_t c = utf8_decode(s, ret_n);

    if (s.p[0] < 0x80)
        return quote_ascii(out, s.p[0]);
    if (*ret_n == 1)
        return buf_printf(out, "\\x%02x", s.p[0]);
    if (go_printable(c))
        return buf_append(out, s.p, *ret_n);
    return buf_printf(out, c < 0x10000 ? "\\u%04x" : "\\U%08x", c);
}

int go_quote(struct buf *out, struct slice s)
{
    int r = buf_append_byte(out, '"');

    while (r == 0 && s.n > 0) {
        size_t n;
        r = quote_char(out, s, &n);
        s = slice_skip(s, n);
    }
    return r < 0 ? r : buf_append_byte(out, '"');
}

/* n digits of the base from the front of *in. */
static int take_digits(struct slice *in, size_t n, unsigned base, uint32_t *ret_v)
{
    uint32_t v = 0;

    if (in->n < n)
        return -EINVAL;
    for (size_t i = 0; i < n; i++) {
        int d = hex_digit(in->p[i]);
        if (d < 0 || (unsigned)d >= base)
            return -EINVAL;
        v = v * base + (uint32_t)d;
    }
    *in = slice_skip(*in, n);
    *ret_v = v;
    return 0;
}

/* What stands behind a backslash. quote: the one that may be escaped. ret_byte: it is a byte (\x,
 * octal), and no character. */
static int unquote_escape(struct slice *in, uint8_t quote, uint32_t *ret, bool *ret_byte)
{
    static const struct {
        uint8_t letter, digits;
    } lengths[] = {{'x', 2}, {'u', 4}, {'U', 8}};

    if (in->n == 0)
        return -EINVAL;
    uint8_t c = in->p[0];

    *ret_byte = c == 'x' || (c >= '0' && c <= '7');
    if (c >= '0' && c <= '7')
        return take_digits(in, 3, 8, ret) < 0 || *ret > 0xff ? -EINVAL : 0;
    *in = slice_skip(*in, 1);
    for (size_t i = 0; i < ARRAY_LEN(lengths); i++)
        if (c == lengths[i].letter) {
            int r = take_digits(in, lengths[i].digits, 16, ret);
            return r == 0 && (*ret > 0x10ffff || (*ret >= 0xd800 && *ret < 0xe000)) ? -EINVAL : r;
        }
    if (c == quote || c == '\\') {
        *ret = c;
        return 0;
    }
    for (size_t i = 0; i + 1 < sizeof escapes - 1; i += 2)
        if (c == (uint8_t)escapes[i + 1]) {
            *ret = (uint8_t)escapes[i];
            return 0;
        }
    return -EINVAL;
}

static int append_escaped(struct slice *in, struct buf *out)
{
    uint8_t bytes[UTF8_MAX];
    uint32_t c;
    bool is_byte;
    int r = unquote_escape(in, '"', &c, &is_byte);

    if (r < 0)
        return r;
    return is_byte ? buf_append_byte(out, (uint8_t)c)
                   : buf_append(out, bytes, utf8_encode(c, bytes));
}

static int unquote_raw(struct slice *in, struct slice s, struct buf *out)
{
    const uint8_t *end = memchr(s.p, '`', s.n);

    if (!end)
        return -EINVAL;
    *in = slice_skip(s, (size_t)(end - s.p) + 1);
    for (const uint8_t *p = s.p; p < end; p++) {
        int r = *p == '\r' ? 0 : buf_append_byte(out, *p); /* as Go reads them in its source */
        if (r < 0)
            return r;
    }
    return 0;
}

int go_unquote(struct slice *in, struct buf *out)
{
    if (in->n == 0 || (in->p[0] != '"' && in->p[0] != '`'))
        return -EINVAL;
    struct slice s = slice_skip(*in, 1);
    if (in->p[0] == '`')
        return unquote_raw(in, s, out);
    while (s.n > 0) {
        uint8_t c = s.p[0];
        int r;
        s = slice_skip(s, 1);
        if (c == '"') {
            *in = s;
            return 0;
        }
        if (c == '\n')
            return -EINVAL;
        r = c == '\\' ? append_escaped(&s, out) : buf_append_byte(out, c);
        if (r < 0)
            return r;
    }
    return -EINVAL;
}

int go_unquote_char(struct slice *in, uint32_t *ret)
{
    bool is_byte;
    size_t n;

    if (in->n < 3 || in->p[0] != '\'' || in->p[1] == '\'' || in->p[1] == '\n')
        return -EINVAL;
    struct slice s = slice_skip(*in, 1);
    if (s.p[0] == '\\') {
        s = slice_skip(s, 1);
        if (unquote_escape(&s, '\'', ret, &is_byte) < 0)
            return -EINVAL;
    } else {
        *ret = utf8_decode(s, &n);
        s = slice_skip(s, n);
    }
    if (s.n == 0 || s.p[0] != '\'')
        return -EINVAL;
    *in = slice_skip(s, 1);
    return 0;
}
