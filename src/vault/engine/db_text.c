#include "vault/engine/db_text.h"

#include <time.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/percent.h"
#include "vault/core/request.h"

#define TEXT_MAX (1024 * 1024) /* statements an operator writes */

static struct slice keep(struct arena *a, struct buf *b)
{
    void *p = arena_dup(a, b->p, b->n);
    struct slice s = slice_of(p, p ? b->n : 0);

    if (b->n)
        explicit_bzero(b->p, b->n);
    return s;
}

static const struct slice *value_of(struct slice name, const struct db_fill *f)
{
    name = slice_trim(name, " ");
    if (slice_eq_str(name, "name") || slice_eq_str(name, "username"))
        return &f->name;
    if (slice_eq_str(name, "password"))
        return &f->password;
    return slice_eq_str(name, "expiration") ? &f->expiration : NULL;
}

#define PLACEHOLDER_MAX 64 /* bytes within the braces, blanks too: no need to look further */

/* What stands for the placeholder at the start of text, and its length there; NULL: none begins
 * here. */
static const struct slice *placeholder(struct slice text, const struct db_fill *f, size_t *ret_n)
{
    if (!slice_starts(text, SLICE_LIT("{{")))
        return NULL;
    const uint8_t *end = memmem(text.p, MIN(text.n, (size_t)PLACEHOLDER_MAX + 4), "}}", 2);
    if (!end)
        return NULL;
    *ret_n = (size_t)(end - text.p) + 2;
    return value_of(slice_of(text.p + 2, *ret_n - 4), f);
}

struct slice db_fill_text(struct arena *a, struct slice text, const struct db_fill *f)
{
    cleanup_buf struct buf b;
    size_t took;

    buf_init(&b, TEXT_MAX);
    for (; text.n; text = slice_skip(text, took)) {
        const struct slice *v = placeholder(text, f, &took);
        if (!v)
            took = 1;
        if (buf_append_slice(&b, v ? *v : slice_of(text.p, 1)) < 0)
            return SLICE_EMPTY;
    }
    return keep(a, &b);
}

/*
 * SQL. A value with a quote in it would end the quotes it stands in, and go on as SQL. It may stand
 * only where it is all there is between two quotes, which then are doubled in it.
 */

static bool has_any(struct slice s, const char *bytes)
{
    for (size_t i = 0; i < s.n; i++)
        if (!s.p[i] || strchr(bytes, s.p[i]))
            return true;
    return false;
}

/* What is no more than a word or a time, wherever it stands. */
static bool is_harmless(struct slice v, uint8_t quote, bool mysql)
{
    if (quote)
        return !has_any(v, "\"'\\") && !has_any(v, mysql ? "`" : "$");
    for (size_t i = 0; i < v.n; i++) {
        uint8_t c = v.p[i];
        bool word = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                    c == '_' || c == '.' || c >= 0x80;
        if (!word && (c != '-' || (i && v.p[i - 1] == '-')))
            return false;
    }
    return true;
}

static bool has_pair(struct slice text, const char pair[static 2])
{
    for (size_t i = 1; i < text.n; i++)
        if (text.p[i - 1] == (uint8_t)pair[0] && text.p[i] == (uint8_t)pair[1])
            return true;
    return false;
}

/* Where a quote may not be what it seems: comments, dollar quotes, escapes. */
static bool is_plain_sql(struct slice text)
{
    return !has_any(text, "$\\") && !has_pair(text, "--") && !has_pair(text, "/*");
}

/* Whether v is all there is between two quotes of the kind that only doubling gets out of: not E''
 * or U&"", where a backslash has a meaning. */
static bool stands_alone(struct slice text, struct slice rest, size_t took, uint8_t quote)
{
    size_t at = (size_t)(rest.p - text.p);

    if (!quote || rest.p[-1] != quote || took == rest.n || rest.p[took] != quote)
        return false;
    return at < 2 || strchr(" \t\r\n(,=|", text.p[at - 2]);
}

static int append_doubled(struct buf *b, struct slice v, uint8_t quote)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < v.n; i++) {
        if (v.p[i] == quote)
            r = buf_append_byte(b, quote);
        if (r == 0)
            r = buf_append_byte(b, v.p[i]);
    }
    return r;
}

struct slice db_fill_sql(struct arena *a, struct slice text, const struct db_fill *f)
{
    cleanup_buf struct buf b;
    struct slice rest = text;
    uint8_t quote = 0; /* within which text stands */
    size_t took;

    buf_init(&b, TEXT_MAX);
    for (; rest.n; rest = slice_skip(rest, took)) {
        const struct slice *v = placeholder(rest, f, &took);
        int r;
        if (!v) {
            took = 1;
            if (!quote && (*rest.p == '"' || *rest.p == '\'' || (*rest.p == '`' && f->mysql)))
                quote = *rest.p;
            else if (*rest.p == quote)
                quote = 0;
            r = buf_append_byte(&b, *rest.p);
        } else if (v == &f->expiration || is_harmless(*v, quote, f->mysql)) {
            r = buf_append_slice(&b, *v);
        } else {
            bool good = stands_alone(text, rest, took, quote) && is_plain_sql(text);
            r = good && !has_any(*v, "") ? append_doubled(&b, *v, quote) : -EINVAL;
        }
        if (r < 0)
            return SLICE_EMPTY;
    }
    return keep(a, &b);
}

static struct slice plain(struct arena *a, struct slice s, size_t max)
{
    size_t n = MIN(s.n, max);
    char *p = arena_dup(a, s.p, n);

    for (size_t i = 0; p && i < n; i++)
        if (!((p[i] >= 'a' && p[i] <= 'z') || (p[i] >= 'A' && p[i] <= 'Z') ||
              (p[i] >= '0' && p[i] <= '9') || p[i] == '_' || p[i] == '-' || p[i] == '.'))
            p[i] = '-';
    return slice_of(p, p ? n : 0);
}

struct slice db_user_name(struct arena *a, const struct db_name_form *form, struct slice display,
                          struct slice role, struct slice random, uint64_t now_s)
{
    struct slice d = plain(a, display, form->display_max), r = plain(a, role, form->role_max);
    struct slice s =
        arena_fmt(a, "v-%.*s%s%.*s-%.*s-%" PRIu64, SLICE_ARG(d), form->display_max ? "-" : "",
                  SLICE_ARG(r), SLICE_ARG(random), now_s);

    return slice_of(s.p, MIN(s.n, form->name_max));
}

/* libpq's rules for "key = 'value'". */
static void quote_value(struct buf *b, struct slice s)
{
    (void)buf_append_byte(b, '\'');
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\'' || s.p[i] == '\\')
            (void)buf_append_byte(b, '\\');
        (void)buf_append_byte(b, s.p[i]);
    }
    (void)buf_append_byte(b, '\'');
}

static struct slice escaped(struct arena *a, struct slice s, bool url, bool raw)
{
    cleanup_buf struct buf b;

    buf_init(&b, TEXT_MAX);
    if (raw)
        (void)buf_append_slice(&b, s);
    else if (url)
        (void)percent_encode(&b, s, "");
    else
        quote_value(&b, s);
    return keep(a, &b);
}

struct slice db_conninfo(struct arena *a, struct slice url, struct slice user,
                         struct slice password, bool raw)
{
    bool is_url = slice_starts(url, SLICE_LIT("postgres://")) ||
                  slice_starts(url, SLICE_LIT("postgresql://"));
    struct db_fill f = {.name = escaped(a, user, is_url, raw),
                        .password = escaped(a, password, is_url, raw)};

    return db_fill_text(a, url, &f);
}

struct slice db_time(struct arena *a, uint64_t ns)
{
    time_t t = (time_t)(ns / NS_PER_S);
    struct tm tm;

    gmtime_r(&t, &tm);
    return arena_fmt(a, "%04d-%02d-%02d %02d:%02d:%02d+0000", tm.tm_year + 1900, tm.tm_mon + 1,
                     tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec);
}
