#include "wire/config/hcl_internal.h"

#include "base/utf8.h"

/* At "${": the bytes up to its '}', quotes and braces inside included; they are copied as they are.
 * 0: it does not end. */
static size_t interpolation_len(const uint8_t *p, const uint8_t *end)
{
    size_t open = 0;

    for (const uint8_t *q = p + 1; q < end; q++) {
        open += *q == '{';
        if (*q == '}' && --open == 0)
            return (size_t)(q + 1 - p);
    }
    return 0;
}

static bool at_interpolation(const uint8_t *p, const uint8_t *end)
{
    return end - p > 1 && p[0] == '$' && p[1] == '{';
}

static const char digits[] = "0123456789abcdef";

static int32_t hex_digits(const uint8_t *p, const uint8_t *end, size_t n)
{
    int64_t v = 0;

    if ((size_t)(end - p) < n)
        return -1;
    for (size_t i = 0; i < n; i++) {
        uint8_t c = p[i] >= 'A' && p[i] <= 'F' ? p[i] | 0x20 : p[i];
        const char *digit = memchr(digits, c, 16);
        if (!digit)
            return -1;
        v = v << 4 | (digit - digits);
    }
    return v > 0x10ffff || (v >= 0xd800 && v < 0xe000) ? -1 : (int32_t)v;
}

/* At a backslash: the character it stands for, and the length of the escape; -1: no escape. */
static int32_t escape(const uint8_t *p, const uint8_t *end, size_t *ret_len)
{
    static const char letters[] = "\"\\abfnrtv", bytes[] = "\"\\\a\b\f\n\r\t\v";

    if (end - p < 2)
        return -1;
    if (p[1] == 'u' || p[1] == 'U') {
        size_t n = p[1] == 'u' ? 4 : 8;
        *ret_len = 2 + n;
        return hex_digits(p + 2, end, n);
    }
    /* Bytes in hexadecimal and octal are taken if they are ASCII, so that a string stays UTF-8. */
    *ret_len = 4;
    if (p[1] == 'x') {
        const int32_t byte = hex_digits(p + 2, end, 2);
        return byte < 0x80 ? byte : -1;
    }
    if (end - p >= 4 && (p[1] == '0' || p[1] == '1') && (p[2] & 0xf8) == '0' &&
        (p[3] & 0xf8) == '0')
        return (p[1] & 7) << 6 | (p[2] & 7) << 3 | (p[3] & 7);
    *ret_len = 2;
    const char *letter = memchr(letters, p[1], sizeof letters - 1);
    return letter ? bytes[letter - letters] : -1;
}

static uint8_t *put_utf8(uint8_t *out, uint32_t c)
{
    static const uint8_t lead[] = {0, 0xc0, 0xe0, 0xf0};
    unsigned more = c < 0x80 ? 0 : c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;

    *out++ = (uint8_t)(lead[more] | c >> (6 * more));
    while (more--)
        *out++ = (uint8_t)(0x80 | (c >> (6 * more) & 0x3f));
    return out;
}

/* The length of the next piece of a string, checked: a character, an escape, an interpolation. */
static int piece(struct hcl_reader *r, size_t *ret_len)
{
    *ret_len = utf8_char_len(slice_of(r->p, (size_t)(r->end - r->p)));
    if (r->p == r->end)
        return hcl_fail(r, "expected '\"' at the end of a string, the text ends");
    if (*r->p == '\n')
        return hcl_fail(r, "expected '\"' at the end of a string, the line ends");
    if (*ret_len == 0 || *r->p == 0)
        return hcl_fail(r, "a byte that is no UTF-8 text");
    if (*r->p == '\\' && escape(r->p, r->end, ret_len) < 0)
        return hcl_fail(r, "an unknown escape: \\ goes with one of \"\\abfnrtv, uXXXX, UXXXXXXXX");
    if (at_interpolation(r->p, r->end)) {
        *ret_len = interpolation_len(r->p, r->end);
        if (*ret_len == 0 || !utf8_valid(slice_of(r->p, *ret_len)))
            return hcl_fail(r, "expected '}' to end what '${' begins");
    }
    return 0;
}

/* From behind the opening quote to the closing one. */
static int find_quote(struct hcl_reader *r, struct slice *ret, bool *ret_plain)
{
    const uint8_t *begin = r->p;

    *ret_plain = true;
    while (!hcl_at(r, '"')) {
        size_t len;
        int rc = piece(r, &len);
        if (rc < 0)
            return rc;
        if (*r->p == '\\')
            *ret_plain = false;
        while (len--)
            hcl_step(r);
    }
    *ret = slice_of(begin, (size_t)(r->p - begin));
    return 0;
}

/* Checked by find_quote. No escape grows. */
static int decode(struct hcl_reader *r, struct slice raw, struct slice *ret)
{
    uint8_t *text = arena_alloc(r->a, raw.n);
    uint8_t *out = text;
    const uint8_t *end = raw.p + raw.n;
    size_t len;

    if (!text)
        return hcl_fail_limit(r, "the text is too large");
    for (const uint8_t *p = raw.p; p < end; p += len) {
        if (*p == '\\') {
            out = put_utf8(out, (uint32_t)escape(p, end, &len));
            continue;
        }
        len = at_interpolation(p, end) ? interpolation_len(p, end) : 1;
        memcpy(out, p, len);
        out += len;
    }
    *ret = slice_of(text, (size_t)(out - text));
    return 0;
}

int hcl_read_string(struct hcl_reader *r, struct slice *ret)
{
    struct slice raw;
    bool plain;

    r->p++;
    int rc = find_quote(r, &raw, &plain);
    if (rc < 0)
        return rc;
    r->p++;
    if (!plain)
        return decode(r, raw, ret);
    *ret = raw;
    return 0;
}

static struct slice line_at(const uint8_t *p, const uint8_t *end)
{
    const uint8_t *stop = memchr(p, '\n', (size_t)(end - p));

    return slice_of(p, (size_t)((stop ? stop : end) - p));
}

static size_t indent_of(struct slice line)
{
    size_t n = 0;

    while (n < line.n && (line.p[n] == ' ' || line.p[n] == '\t'))
        n++;
    return n;
}

static bool is_closing(struct slice line, struct slice word)
{
    while (line.n && line.p[line.n - 1] == '\r')
        line.n--;
    return slice_eq(slice_skip(line, indent_of(line)), word);
}

/* The indent of the closing line comes off every line, if all have it; else they stay. */
static int unindent(struct hcl_reader *r, struct slice text, struct slice indent, struct slice *ret)
{
    const uint8_t *end = text.p + text.n;
    uint8_t *buf = arena_alloc(r->a, text.n), *out = buf;

    if (!buf)
        return hcl_fail_limit(r, "the text is too large");
    *ret = text;
    for (const uint8_t *p = text.p; p < end;) {
        struct slice line = line_at(p, end);
        if (!slice_starts(line, indent))
            return 0;
        p += line.n + 1; /* every line of a heredoc has its end */
        size_t n = line.n + 1 - indent.n;
        memcpy(out, line.p + indent.n, n);
        out += n;
    }
    *ret = slice_of(buf, (size_t)(out - buf));
    return 0;
}

/* The word behind "<<" or "<<-"; the reader goes to the next line. */
static int read_heredoc_word(struct hcl_reader *r, struct slice *ret)
{
    struct slice word = line_at(r->p, r->end);

    while (word.n && (word.p[word.n - 1] == '\r' || word.p[word.n - 1] == ' '))
        word.n--;
    if (word.n == 0 || memchr(word.p, ' ', word.n) || memchr(word.p, '"', word.n))
        return hcl_fail(r, "expected the heredoc's closing word after '<<'");
    *ret = word;
    while (r->p < r->end && *r->p != '\n')
        r->p++;
    if (r->p < r->end)
        hcl_step(r);
    return 0;
}

int hcl_read_heredoc(struct hcl_reader *r, struct slice *ret)
{
    struct hcl_reader begin = *r;
    struct slice word = SLICE_EMPTY, line;

    r->p += 2;
    bool indented = hcl_at(r, '-');
    if (indented)
        r->p++;
    int rc = read_heredoc_word(r, &word);
    if (rc < 0)
        return rc;
    const uint8_t *text = r->p;
    for (;;) {
        line = line_at(r->p, r->end);
        if (is_closing(line, word))
            break;
        r->p += line.n;
        if (r->p == r->end)
            return hcl_fail(&begin, "a heredoc whose closing word is missing");
        hcl_step(r);
    }
    *ret = slice_of(text, (size_t)(line.p - text));
    if (!utf8_valid(*ret))
        return hcl_fail(&begin, "a heredoc that is no UTF-8 text");
    size_t indent = indent_of(line);
    r->p += indent + word.n;
    return indented ? unindent(r, *ret, slice_of(line.p, indent), ret) : 0;
}

static bool at_digit(const struct hcl_reader *r)
{
    return r->p < r->end && *r->p >= '0' && *r->p <= '9';
}

static int skip_digits(struct hcl_reader *r)
{
    if (!at_digit(r))
        return hcl_fail(r, "expected a digit");
    while (at_digit(r))
        r->p++;
    return 0;
}

/* Hexadecimal or octal digits; negative: of a number below zero. */
static int read_based(struct hcl_reader *r, unsigned base, bool negative, struct slice *ret)
{
    const uint8_t *begin = r->p;
    uint64_t v = 0;

    for (; r->p < r->end; r->p++) {
        uint8_t c = *r->p;
        const char *at = memchr(digits, c >= 'A' && c <= 'F' ? c | 0x20 : c, base);
        if (!at)
            break;
        unsigned digit = (unsigned)(at - digits);
        if (v > ((uint64_t)INT64_MAX - digit) / base)
            return hcl_fail(r, "a number past 64 bits");
        v = v * base + digit;
    }
    if (r->p == begin || at_digit(r))
        return hcl_fail(r, "expected a digit of base %u", base);
    struct json *n = json_i64(r->a, negative ? -(int64_t)v : (int64_t)v);
    if (!n)
        return hcl_fail_limit(r, "the text is too large");
    *ret = n->text;
    return 0;
}

int hcl_read_number(struct hcl_reader *r, struct slice *ret)
{
    const uint8_t *begin = r->p;
    bool negative = hcl_at(r, '-');

    if (negative)
        r->p++;
    if (hcl_at2(r, "0x") || hcl_at2(r, "0X")) {
        r->p += 2;
        return read_based(r, 16, negative, ret);
    }
    if (hcl_at(r, '0') && r->end - r->p > 1 && r->p[1] >= '0' && r->p[1] <= '9') {
        r->p++;
        return read_based(r, 8, negative, ret);
    }
    int rc = skip_digits(r);
    if (rc == 0 && hcl_at(r, '.')) {
        r->p++;
        rc = skip_digits(r);
    }
    if (rc == 0 && (hcl_at(r, 'e') || hcl_at(r, 'E'))) {
        r->p++;
        if (hcl_at(r, '+') || hcl_at(r, '-'))
            r->p++;
        rc = skip_digits(r);
    }
    *ret = slice_of(begin, (size_t)(r->p - begin));
    return rc;
}
