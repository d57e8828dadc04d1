#include "vault/cli/hcl_format.h"

#include "wire/config/hcl.h"

struct format {
    struct buf *out;
    size_t depth;
    bool in_comment;      /* between the two marks of C's */
    struct slice heredoc; /* the word that ends it; n 0: not in one */
    unsigned blank;       /* empty lines held back */
};

#define BLANKS " \t\n\v\f\r"

/* The bytes of a string with its quotes, from its first. */
static size_t string_len(struct slice s)
{
    size_t i = 1;

    while (i < s.n && s.p[i] != '"')
        i += s.p[i] == '\\' && i + 1 < s.n ? 2 : 1;
    return i < s.n ? i + 1 : s.n;
}

static bool is_line_comment(struct slice s)
{
    return s.n && (s.p[0] == '#' || slice_starts(s, SLICE_LIT("//")));
}

/* How the line changes the depth: brackets outside strings and comments. */
static int depth_change(struct format *f, struct slice s)
{
    int change = 0;

    while (s.n && !is_line_comment(s)) {
        size_t skip = 1;
        if (f->in_comment || slice_starts(s, SLICE_LIT("/*"))) {
            const uint8_t *end = memmem(s.p, s.n, "*/", 2);
            f->in_comment = !end;
            skip = end ? (size_t)(end - s.p) + 2 : s.n;
        } else if (s.p[0] == '"') {
            skip = string_len(s);
        } else if (slice_starts(s, SLICE_LIT("<<"))) {
            size_t dash = s.n > 2 && s.p[2] == '-';
            f->heredoc = slice_trim(slice_skip(s, 2 + dash), BLANKS);
            skip = s.n;
        } else {
            change += strchr("{[(", s.p[0]) != NULL;
            change -= strchr("}])", s.p[0]) != NULL;
        }
        s = slice_skip(s, skip);
    }
    return change;
}

/* "a=b" as "a = b": the first '=' that is not in a string; what lies around it in a line. */
static void write_line(struct format *f, struct slice s)
{
    for (size_t i = 0; i < s.n && !is_line_comment(slice_skip(s, i));) {
        if (s.p[i] == '"') {
            i += string_len(slice_skip(s, i));
        } else if (s.p[i] != '=') {
            i++;
        } else {
            buf_append_slice(f->out, slice_trim(slice_of(s.p, i), BLANKS));
            buf_append_str(f->out, " = ");
            buf_append_slice(f->out, slice_trim(slice_skip(s, i + 1), BLANKS));
            return;
        }
    }
    buf_append_slice(f->out, s);
}

static void format_line(struct format *f, struct slice raw)
{
    struct slice s = slice_trim(raw, BLANKS);
    bool inside = f->in_comment;

    if (f->heredoc.n) {
        buf_append_slice(f->out, raw);
        buf_append_byte(f->out, '\n');
        if (slice_eq(s, f->heredoc))
            f->heredoc = SLICE_EMPTY;
        return;
    }
    if (!s.n) {
        f->blank = f->out->n > 0;
        return;
    }
    size_t closing = 0; /* brackets at the very beginning stand one level out */
    while (closing < s.n && strchr("}])", s.p[closing]))
        closing++;
    size_t level = f->depth - MIN(f->depth, closing);
    int change = depth_change(f, s);
    if (f->blank)
        buf_append_byte(f->out, '\n');
    f->blank = 0;
    buf_printf(f->out, "%*s", (int)level * 2, "");
    if (inside || is_line_comment(s) || slice_starts(s, SLICE_LIT("/*")))
        buf_append_slice(f->out, s);
    else
        write_line(f, s);
    buf_append_byte(f->out, '\n');
    f->depth = change < 0 && (size_t)-change > f->depth ? 0 : (size_t)((int64_t)f->depth + change);
}

/* Lines are moved without a full understanding of them, so what came out is read again. */
static int check_same(struct arena *a, const struct json *before, struct slice text, struct err *e)
{
    struct json *after;

    if (hcl_parse(a, text, &after, NULL) < 0 || !json_equal(before, after))
        return err_set(e, ERR_MALFORMED, "it cannot be formatted without changing what it says");
    return 0;
}

int hcl_format(struct arena *a, struct slice text, struct buf *out, struct err *e)
{
    struct format f = {.out = out};
    struct json *before;
    size_t start = out->n;
    int r = hcl_parse(a, text, &before, e);

    if (r < 0)
        return r;
    while (text.n) {
        const uint8_t *end = memchr(text.p, '\n', text.n);
        size_t n = end ? (size_t)(end - text.p) : text.n;
        format_line(&f, slice_of(text.p, n));
        text = slice_skip(text, n + (end != NULL));
    }
    return check_same(a, before, slice_skip(buf_slice(out), start), e);
}
