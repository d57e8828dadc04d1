#include "wire/config/toml_internal.h"

#include "base/hex.h"
#include "base/utf8.h"

#define SCALAR_MAX 400 /* the longest number that is worth writing */

/*
 * Strings.
 */

static int take_unicode(struct toml *t, size_t digits, struct buf *out)
{
    uint8_t bytes[UTF8_MAX];
    uint64_t c = 0;

    for (size_t i = 0; i < digits; i++, t->at++) {
        int d = toml_peek(t) < 0 ? -1 : hex_digit((uint8_t)toml_peek(t));
        if (d < 0)
            return toml_fail(t, "expected %zu hexadecimal digits", digits);
        c = c << 4 | (uint64_t)d;
    }
    if (c > 0x10ffff || (c >= 0xd800 && c < 0xe000))
        return toml_fail(t, "no character has this number");
    return buf_append(out, bytes, utf8_encode((uint32_t)c, bytes));
}

/* A backslash before a line's end: blanks and line ends up to the next word are no part of it. */
static bool skip_fold(struct toml *t)
{
    size_t at = t->at;

    while (at < t->text.n && (t->text.p[at] == ' ' || t->text.p[at] == '\t'))
        at++;
    if (at == t->text.n || (t->text.p[at] != '\n' && t->text.p[at] != '\r'))
        return false;
    while (at < t->text.n && strchr(" \t\r\n", t->text.p[at]) && t->text.p[at])
        at++;
    t->at = at;
    return true;
}

static int take_escape(struct toml *t, bool lines, struct buf *out)
{
    static const char escapes[] = "b\bt\tn\nf\fr\r\"\"\\\\";
    int c = toml_peek(t);

    if (lines && skip_fold(t))
        return 0;
    t->at += c >= 0;
    if (c == 'u' || c == 'U')
        return take_unicode(t, c == 'u' ? 4 : 8, out);
    for (size_t i = 0; i + 1 < sizeof escapes; i += 2)
        if (c == escapes[i])
            return buf_append_byte(out, (uint8_t)escapes[i + 1]);
    return toml_fail(t, "expected one of \\b \\t \\n \\f \\r \\\" \\\\ \\uXXXX \\UXXXXXXXX");
}

/* Up to the quotes that end it. Of three, up to two more may stand before them. */
static int take_chars(struct toml *t, const char *quotes, struct buf *out)
{
    bool lines = quotes[1], raw = quotes[0] == '\'';
    int r = 0;

    while (r == 0) {
        int c = toml_peek(t);
        if (c == quotes[0] && toml_take(t, quotes)) {
            for (int i = 0; i < 2 && lines && toml_peek(t) == quotes[0] && r == 0; i++, t->at++)
                r = buf_append_byte(out, (uint8_t)c);
            return r;
        }
        if (c < 0 || (!lines && c == '\n'))
            return toml_fail(t, "expected %s at the end of the string", quotes);
        if ((c < ' ' && c != '\t' && !(lines && (c == '\n' || c == '\r'))) || c == 0x7f)
            return toml_fail(t, "a control character in a string");
        t->at++;
        r = c == '\\' && !raw ? take_escape(t, lines, out) : buf_append_byte(out, (uint8_t)c);
    }
    return r;
}

int toml_string(struct toml *t, bool lines, struct slice *ret)
{
    static const char *const kinds[] = {"\"\"\"", "'''", "\"", "'"};
    const char *quotes = NULL;
    struct buf out;

    for (size_t i = lines ? 0 : 2; i < ARRAY_LEN(kinds) && !quotes; i++)
        quotes = toml_take(t, kinds[i]) ? kinds[i] : NULL;
    assert(quotes);
    if (quotes[1] && !toml_take(t, "\n"))
        toml_take(t, "\r\n");
    buf_init(&out, TOML_BYTES_MAX);
    int r = take_chars(t, quotes, &out);
    *ret = slice_of(r == 0 ? arena_dup(t->a, out.p, out.n) : NULL, out.n);
    buf_deinit(&out);
    return r == 0 && !ret->p ? err_say(t->e, ERR_LIMIT, "more than fits in memory") : r;
}

/*
 * Numbers and dates.
 */

/* 0x1f, 0o17, 0b1: as decimal text. */
static int take_prefixed(struct toml *t, const char *digits, unsigned base, struct json **ret)
{
    uint64_t v = 0;

    for (const char *p = digits; *p; p++) {
        int d = hex_digit((uint8_t)*p);
        if (d < 0 || (unsigned)d >= base)
            return toml_fail(t, "expected digits of base %u", base);
        if (__builtin_mul_overflow(v, (uint64_t)base, &v) || v + (uint64_t)d > INT64_MAX)
            return toml_fail(t, "the number is past 64 bits");
        v += (uint64_t)d;
    }
    *ret = json_i64(t->a, (int64_t)v);
    return 0;
}

/* Digits, with a fraction and an exponent perhaps: TOML's own grammar, which is that of JSON but
 * for the sign. */
static bool is_decimal(const char *s)
{
    size_t whole = strspn(s, "0123456789");

    if (whole == 0 || (whole > 1 && s[0] == '0'))
        return false;
    s += whole;
    if (*s == '.') {
        size_t n = strspn(++s, "0123456789");
        if (n == 0)
            return false;
        s += n;
    }
    if (*s == 'e' || *s == 'E') {
        s += 1 + (s[1] == '+' || s[1] == '-');
        size_t n = strspn(s, "0123456789");
        if (n == 0)
            return false;
        s += n;
    }
    return !*s;
}

/* Copies the word without '_', which may only stand between digits. */
static bool join_digits(struct slice word, char *out)
{
    for (size_t i = 0; i < word.n; i++) {
        if (word.p[i] != '_')
            *out++ = (char)word.p[i];
        else if (i == 0 || i + 1 == word.n || hex_digit(word.p[i - 1]) < 0 ||
                 hex_digit(word.p[i + 1]) < 0)
            return false;
    }
    *out = 0;
    return true;
}

static int take_number(struct toml *t, struct slice word, struct json **ret)
{
    static const char *const prefixes[] = {"0x", "0o", "0b"};
    static const unsigned bases[] = {16, 8, 2};
    char text[SCALAR_MAX + 1];

    if (word.n > SCALAR_MAX || !join_digits(word, text))
        return toml_fail(t, "expected a number");
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
        if (strncmp(text, prefixes[i], 2) == 0 && text[2])
            return take_prefixed(t, text + 2, bases[i], ret);
    const char *digits = text + (text[0] == '+' || text[0] == '-');
    if (!is_decimal(digits))
        return toml_fail(t,
                         "expected a value: a string in quotes, a number, true, false, a date, a "
                         "list or a table");
    *ret = json_fmt(t->a, "%s%s", text[0] == '-' ? "-" : "", digits);
    if (*ret)
        (*ret)->kind = JSON_NUM;
    return 0;
}

/* 2006-01-02 and 15:04, and what may follow them. */
static bool is_date(struct slice w)
{
    static const char *const shapes[] = {"0000-00-00", "00:00:00"};

    for (size_t i = 0; i < ARRAY_LEN(shapes); i++) {
        size_t n = strlen(shapes[i]), k = 0;
        while (k < n && k < w.n &&
               (shapes[i][k] == '0' ? w.p[k] >= '0' && w.p[k] <= '9' : w.p[k] == shapes[i][k]))
            k++;
        if (k == n)
            return true;
    }
    return false;
}

static bool is_scalar(int c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (c > 0 && strchr("+-_.:", c));
}

int toml_scalar(struct toml *t, struct json **ret)
{
    size_t start = t->at, end = start;

    while (end < t->text.n && is_scalar(t->text.p[end]))
        end++;
    struct slice word = slice_of(t->text.p + start, end - start);
    if (is_date(word) && word.n == 10 && end + 1 < t->text.n && t->text.p[end] == ' ' &&
        t->text.p[end + 1] >= '0' && t->text.p[end + 1] <= '9') {
        for (end++; end < t->text.n && is_scalar(t->text.p[end]); end++)
            ;
        word.n = end - start;
    }
    struct slice unsigned_word =
        word.n && (word.p[0] == '+' || word.p[0] == '-') ? slice_skip(word, 1) : word;
    int r = 0;
    if (slice_eq_str(word, "true") || slice_eq_str(word, "false"))
        *ret = json_bool(t->a, word.n == 4);
    else if (is_date(word) || slice_eq_str(unsigned_word, "inf") ||
             slice_eq_str(unsigned_word, "nan"))
        *ret = json_str(t->a, word);
    else
        r = take_number(t, word, ret);
    if (r == 0)
        t->at = end;
    return r;
}
