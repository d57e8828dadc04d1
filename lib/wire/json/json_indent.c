#include "wire/json/json_indent.h"

static int new_line(struct buf *out, const char *indent, size_t depth)
{
    int r = buf_append_byte(out, '\n');

    for (size_t i = 0; r == 0 && i < depth; i++)
        r = buf_append_str(out, indent);
    return r;
}

/* Bytes of the string that s begins with, quotes included. */
static size_t string_length(struct slice s)
{
    size_t n = 1;

    while (n < s.n && s.p[n] != '"')
        n += s.p[n] == '\\' ? 2 : 1;
    return MIN(n + 1, s.n);
}

static struct slice skip_blanks(struct slice s)
{
    while (s.n && (s.p[0] == ' ' || s.p[0] == '\n' || s.p[0] == '\t' || s.p[0] == '\r'))
        s = slice_skip(s, 1);
    return s;
}

/* One character outside of strings, with the line ends around it. *empty: nothing stands yet
 * between the last opening bracket and here. */
static int mark(uint8_t c, const char *indent, size_t *depth, bool *empty, struct buf *out)
{
    bool closes = c == '}' || c == ']';
    bool was_empty = *empty;
    int r = 0;

    *empty = c == '{' || c == '[';
    if (closes && *depth)
        --*depth;
    if (was_empty != closes)
        r = new_line(out, indent, *depth);
    if (r == 0)
        r = buf_append_byte(out, c);
    if (r == 0 && c == ',')
        r = new_line(out, indent, *depth);
    if (r == 0 && c == ':')
        r = buf_append_byte(out, ' ');
    if (*empty)
        ++*depth;
    return r;
}

int json_indent(struct slice json, const char *indent, struct buf *out)
{
    size_t depth = 0;
    bool empty = false;
    int r = 0;

    for (json = skip_blanks(json); r == 0 && json.n; json = skip_blanks(json)) {
        size_t n = 1;
        if (json.p[0] == '"') {
            n = string_length(json);
            r = empty ? new_line(out, indent, depth) : 0;
            empty = false;
            if (r == 0)
                r = buf_append(out, json.p, n);
        } else {
            r = mark(json.p[0], indent, &depth, &empty, out);
        }
        json = slice_skip(json, n);
    }
    return r;
}
