#include "template/text.h"

#include <pthread.h>

#include "base/base64.h"
#include "base/utf8.h"
#include "wire/json/json.h"

/* Where sep comes next; without sep behind the first character. s.n: nowhere. */
static size_t next_part(struct slice s, struct slice sep)
{
    const uint8_t *at = s.n && sep.n ? memmem(s.p, s.n, sep.p, sep.n) : NULL;
    size_t n = utf8_char_len(s);

    if (sep.n)
        return at ? (size_t)(at - s.p) : s.n;
    return s.n ? (n ? n : 1) : 0;
}

int text_split(struct template_call *c, struct slice s, struct slice sep)
{
    struct slice rest = s;
    size_t n = sep.n > 0, at;

    while ((at = next_part(rest, sep)) < rest.n || (!sep.n && rest.n)) {
        rest = slice_skip(rest, at + sep.n);
        n++;
    }
    struct value_list *l = value_list_new(c->arena, "string", n);
    if (!l)
        return -ENOBUFS;
    for (size_t i = 0; i < n; i++) {
        at = next_part(s, sep);
        l->items[i] = value_str(slice_of(s.p, at));
        s = slice_skip(s, MIN(at + sep.n, s.n));
    }
    c->ret = value_of_list(l);
    return 0;
}

int text_join(struct template_call *c, const struct value_list *l, struct slice sep)
{
    struct buf out;
    int r = 0;

    buf_init(&out, c->arena->max);
    for (size_t i = 0; i < l->n && r == 0; i++) {
        if (i)
            r = buf_append_slice(&out, sep);
        if (r == 0)
            r = buf_append_slice(&out, l->items[i].s);
    }
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

static locale_t unicode_locale;

static void open_locale(void)
{
    unicode_locale =
        newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL) ?: newlocale(LC_CTYPE_MASK, "C", NULL);
}

locale_t text_locale(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, open_locale);
    return unicode_locale;
}

/* Go counts the spaces that do not break a line, which the C library does not. */
bool text_is_space(uint32_t c)
{
    return c == 0x85 || c == 0xa0 || c == 0x2007 || c == 0x202f || iswspace_l(c, text_locale());
}

/* set is NULL for white space. */
static struct slice trim(struct slice s, const struct slice *set)
{
    size_t from = s.n, to = 0, n;

    for (size_t at = 0; at < s.n; at += n) {
        const uint32_t c = utf8_decode(slice_skip(s, at), &n);
        if (set ? set->n && memmem(set->p, set->n, s.p + at, n) : text_is_space(c))
            continue;
        from = MIN(from, at);
        to = at + n;
    }
    return slice_skip(slice_of(s.p, to), MIN(from, to));
}

struct slice text_trim(struct slice s, struct slice set)
{
    return trim(s, &set);
}

struct slice text_trim_space(struct slice s)
{
    return trim(s, NULL);
}

static int change_case(struct template_call *c, struct slice s, wint_t (*change)(wint_t, locale_t))
{
    const locale_t locale = text_locale();
    uint8_t bytes[UTF8_MAX];
    struct buf out;
    int r = 0;

    buf_init(&out, c->arena->max);
    while (s.n && r == 0) {
        size_t n, len = utf8_char_len(s);
        uint32_t letter = utf8_decode(s, &n);
        r = len ? buf_append(&out, bytes, utf8_encode(change(letter, locale), bytes))
                : buf_append(&out, s.p, 1);
        s = slice_skip(s, n);
    }
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

int text_upper(struct template_call *c, struct slice s)
{
    return change_case(c, s, towupper_l);
}

int text_lower(struct template_call *c, struct slice s)
{
    return change_case(c, s, towlower_l);
}

int text_replace(struct template_call *c, struct slice s, struct slice old, struct slice new,
                 int64_t n)
{
    int64_t left = n < 0 ? INT64_MAX : n;
    struct buf out;
    int r = 0;

    buf_init(&out, c->arena->max);
    if (old.n == 0 && left > 0) {
        r = buf_append_slice(&out, new);
        left--;
    }
    while (s.n && r == 0) {
        size_t at = left > 0 ? next_part(s, old) : s.n;
        bool found = left > 0 && (old.n ? at < s.n : true);
        r = buf_append(&out, s.p, at);
        if (r == 0 && found) {
            r = buf_append_slice(&out, new);
            left--;
        }
        s = slice_skip(s, found ? at + old.n : at);
    }
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

int text_base64_encode(struct template_call *c, struct slice s)
{
    size_t n = base64_encoded_len(s.n);
    char *out = arena_alloc(c->arena, n);

    if (!out)
        return -ENOBUFS;
    base64_encode(s.p, s.n, out);
    c->ret = value_str(slice_of(out, n));
    return 0;
}

int text_base64_decode(struct template_call *c, struct slice s)
{
    uint8_t *joined = arena_alloc(c->arena, s.n);
    uint8_t *out = arena_alloc(c->arena, base64_decoded_max(s.n));
    size_t n = 0;

    if (!joined || !out)
        return -ENOBUFS;
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] != '\r' && s.p[i] != '\n')
            joined[n++] = s.p[i];
    /* Go wants the padding and the standard alphabet, but ignores the unused bits. */
    if (n % 4 || memchr(joined, '-', n) || memchr(joined, '_', n) ||
        base64_decode_any(slice_of(joined, n), out, &n) < 0)
        return template_fail(c, ERR_CONFIG, "illegal base64 data");
    c->ret = value_str(slice_of(out, n));
    return 0;
}

int text_parse_json(struct template_call *c, struct slice s, struct json **ret)
{
    struct err e;
    int r = json_parse(c->arena, s, ret, &e);

    if (r == 0)
        return 0;
    char *quoted = strstr(e.msg, ", found "); /* a character of the text follows */
    if (quoted)
        *quoted = 0;
    return template_fail(c, r, "%v", template_words(e.msg));
}

int text_fail_to_parse(struct template_call *c, const char *func, const struct err *why)
{
    static const char range[] = "value out of range";
    const char *last = why ? strrchr(why->msg, ':') : NULL;

    return template_fail(c, ERR_CONFIG, "%v: parsing %q: %v", template_words(func), c->args[0],
                         template_words(last && strstr(last, range) ? range : "invalid syntax"));
}
