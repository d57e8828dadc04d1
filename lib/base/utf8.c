#include "base/utf8.h"

#include "base/util.h"

/* RFC 3629 section 4: the first byte gives the length and what the second may be; all further
 * bytes are 80..bf. */
struct lead {
    uint8_t first, last; /* range of the first byte */
    uint8_t len;
    uint8_t second_min, second_max;
};

static const struct lead leads[] = {
    {0xc2, 0xdf, 2, 0x80, 0xbf}, {0xe0, 0xe0, 3, 0xa0, 0xbf}, {0xe1, 0xec, 3, 0x80, 0xbf},
    {0xed, 0xed, 3, 0x80, 0x9f}, {0xee, 0xef, 3, 0x80, 0xbf}, {0xf0, 0xf0, 4, 0x90, 0xbf},
    {0xf1, 0xf3, 4, 0x80, 0xbf}, {0xf4, 0xf4, 4, 0x80, 0x8f},
};

static const struct lead *lead_of(uint8_t c)
{
    for (size_t i = 0; i < ARRAY_LEN(leads); i++)
        if (c >= leads[i].first && c <= leads[i].last)
            return &leads[i];
    return NULL;
}

size_t utf8_char_len(struct slice s)
{
    if (s.n == 0)
        return 0;
    if (s.p[0] < 0x80)
        return 1;
    const struct lead *l = lead_of(s.p[0]);
    if (!l || s.n < l->len || s.p[1] < l->second_min || s.p[1] > l->second_max)
        return 0;
    for (size_t i = 2; i < l->len; i++)
        if ((s.p[i] & 0xc0) != 0x80)
            return 0;
    return l->len;
}

uint32_t utf8_decode(struct slice s, size_t *ret_n)
{
    static const uint8_t lead[] = {0, 0x7f, 0x1f, 0x0f, 0x07};
    size_t n = utf8_char_len(s);

    *ret_n = n ? n : 1;
    if (n == 0)
        return UTF8_REPLACE;
    uint32_t c = s.p[0] & lead[n];
    for (size_t i = 1; i < n; i++)
        c = c << 6 | (s.p[i] & 0x3f);
    return c;
}

size_t utf8_encode(uint32_t c, uint8_t out[UTF8_MAX])
{
    if (c > 0x10ffff || (c >= 0xd800 && c < 0xe000))
        c = UTF8_REPLACE;
    if (c < 0x80) {
        out[0] = (uint8_t)c;
        return 1;
    }
    if (c < 0x800) {
        out[0] = (uint8_t)(0xc0 | c >> 6), out[1] = (uint8_t)(0x80 | (c & 0x3f));
        return 2;
    }
    if (c < 0x10000) {
        out[0] = (uint8_t)(0xe0 | c >> 12), out[1] = (uint8_t)(0x80 | (c >> 6 & 0x3f));
        out[2] = (uint8_t)(0x80 | (c & 0x3f));
        return 3;
    }
    out[0] = (uint8_t)(0xf0 | c >> 18), out[1] = (uint8_t)(0x80 | (c >> 12 & 0x3f));
    out[2] = (uint8_t)(0x80 | (c >> 6 & 0x3f)), out[3] = (uint8_t)(0x80 | (c & 0x3f));
    return 4;
}

size_t utf8_prefix_len(struct slice s, size_t n)
{
    if (s.n <= n)
        return s.n;
    while (n && (s.p[n] & 0xc0) == 0x80)
        n--;
    return n;
}

size_t utf8_count(struct slice s)
{
    size_t count = 0;

    for (; s.n; count++) {
        size_t n = utf8_char_len(s);
        s = slice_skip(s, n ? n : 1);
    }
    return count;
}

/* Bytes at the front that are plain ASCII, eight at a time. */
static size_t ascii_run(struct slice s)
{
    size_t n = 0;

    while (s.n - n >= 8 && !(get_le64(s.p + n) & 0x8080808080808080ULL))
        n += 8;
    return n;
}

bool utf8_valid(struct slice s)
{
    while (s.n) {
        size_t n = ascii_run(s);
        if (n == 0)
            n = utf8_char_len(s);
        if (n == 0)
            return false;
        s = slice_skip(s, n);
    }
    return true;
}

/* Length of a sequence that sets colours; 0: none. */
static size_t colour_len(struct slice s)
{
    size_t n = 2;

    if (s.n < 3 || s.p[0] != 0x1b || s.p[1] != '[')
        return 0;
    while (n < s.n && ((s.p[n] >= '0' && s.p[n] <= '9') || s.p[n] == ';'))
        n++;
    return n < s.n && s.p[n] == 'm' ? n + 1 : 0;
}

static bool is_harmless(struct slice c)
{
    if (c.n == 1)
        return (c.p[0] >= ' ' && c.p[0] != 0x7f) || c.p[0] == '\n' || c.p[0] == '\t';
    return c.n > 2 || (c.n == 2 && !(c.p[0] == 0xc2 && c.p[1] < 0xa0)); /* U+0080 to U+009F */
}

void utf8_tame(void *text, size_t n, bool colours)
{
    uint8_t *p = text;

    for (size_t i = 0, step; i < n; i += step) {
        struct slice rest = slice_of(p + i, n - i);
        step = colours ? colour_len(rest) : 0;
        if (step)
            continue;
        step = utf8_char_len(rest);
        if (!is_harmless(slice_of(p + i, step)))
            memset(p + i, p[i] == '\r' ? ' ' : '?', step = MAX(step, (size_t)1));
    }
}

struct slice utf8_skip_mark(struct slice s)
{
    const struct slice mark = SLICE_LIT("\xef\xbb\xbf");

    return slice_starts(s, mark) ? slice_skip(s, mark.n) : s;
}

struct slice utf8_unify_lines(void *text, size_t n)
{
    uint8_t *p = text;
    size_t kept = 0;

    for (size_t i = 0; i < n; i++)
        if (p[i] != '\r')
            p[kept++] = p[i];
        else if (i + 1 == n || p[i + 1] != '\n')
            p[kept++] = '\n';
    return slice_of(p, kept);
}
