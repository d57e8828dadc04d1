#include "template/paths.h"

#include "base/utf8.h"
#include "base/util.h"

struct slice path_clean(struct arena *a, struct slice p)
{
    bool rooted = p.n && p.p[0] == '/';
    uint8_t *out = arena_alloc(a, p.n + 2);
    size_t n = 0, floor; /* what ".." cannot go below */

    if (!out)
        return SLICE_EMPTY;
    if (rooted)
        out[n++] = '/';
    floor = n;
    while (p.n) {
        const uint8_t *slash = memchr(p.p, '/', p.n);
        struct slice part = slice_of(p.p, slash ? (size_t)(slash - p.p) : p.n);
        p = slice_skip(p, part.n + (slash != NULL));
        if (part.n == 0 || slice_eq_str(part, "."))
            continue;
        bool up = slice_eq_str(part, "..");
        if (up && n > floor) {
            while (n > floor && out[n - 1] != '/')
                n--;
            n -= n > floor; /* the slash before it */
            continue;
        }
        if (up && rooted)
            continue;
        if (n > rooted)
            out[n++] = '/';
        memcpy(out + n, part.p, part.n);
        n += part.n;
        floor = up ? n : floor;
    }
    if (n == 0)
        out[n++] = '.';
    return slice_of(out, n);
}

struct slice path_join(struct arena *a, struct slice p, struct slice q)
{
    uint8_t *both = arena_alloc(a, p.n + 1 + q.n);

    if (!both)
        return SLICE_EMPTY;
    if (p.n == 0 || q.n == 0)
        return p.n + q.n ? path_clean(a, p.n ? p : q) : slice_of(both, 0);
    memcpy(both, p.p, p.n);
    both[p.n] = '/';
    memcpy(both + p.n + 1, q.p, q.n);
    return path_clean(a, slice_of(both, p.n + 1 + q.n));
}

struct slice path_base(struct slice p)
{
    if (p.n == 0)
        return SLICE_LIT(".");
    while (p.n > 1 && p.p[p.n - 1] == '/')
        p.n--;
    const uint8_t *slash = memrchr(p.p, '/', p.n);
    return slash && p.n > 1 ? slice_skip(p, (size_t)(slash - p.p) + 1) : p;
}

struct slice path_dir(struct arena *a, struct slice p)
{
    const uint8_t *slash = p.n ? memrchr(p.p, '/', p.n) : NULL;

    return path_clean(a, slice_of(p.p, slash ? (size_t)(slash - p.p) + 1 : 0));
}

/* One character of a pattern, which a backslash may stand before. */
static bool take_char(struct slice *pattern, uint32_t *ret)
{
    size_t n;

    if (pattern->n && pattern->p[0] == '\\')
        *pattern = slice_skip(*pattern, 1);
    if (pattern->n == 0)
        return false;
    *ret = utf8_decode(*pattern, &n);
    *pattern = slice_skip(*pattern, n);
    return true;
}

/* Behind '[': whether c is among them; *pattern moves behind ']'. 1, 0, -EINVAL. */
static int match_class(struct slice *pattern, uint32_t c)
{
    bool not = pattern->n && pattern->p[0] == '^', found = false;
    uint32_t low, high;

    *pattern = slice_skip(*pattern, not);
    for (size_t ranges = 0;; ranges++) {
        if (pattern->n && pattern->p[0] == ']' && ranges > 0)
            break;
        if (pattern->n == 0 || pattern->p[0] == '-' || pattern->p[0] == ']' ||
            !take_char(pattern, &low))
            return -EINVAL;
        high = low;
        if (pattern->n && pattern->p[0] == '-') {
            *pattern = slice_skip(*pattern, 1);
            if (pattern->n == 0 || pattern->p[0] == ']' || !take_char(pattern, &high))
                return -EINVAL;
        }
        found |= low <= c && c <= high;
    }
    *pattern = slice_skip(*pattern, 1);
    return found != not;
}

/* One piece of the pattern that is no star, against the first character of the name. */
static int match_one(struct slice *pattern, struct slice *name)
{
    size_t n = 0;
    uint32_t c = name->n ? utf8_decode(*name, &n) : '/', want;
    int r;

    if (pattern->p[0] == '[') {
        *pattern = slice_skip(*pattern, 1);
        r = match_class(pattern, c);
    } else if (pattern->p[0] == '?') {
        *pattern = slice_skip(*pattern, 1);
        r = c != '/';
    } else {
        if (!take_char(pattern, &want))
            return -EINVAL;
        r = want == c;
    }
    r = r > 0 && name->n == 0 ? 0 : r;
    *name = slice_skip(*name, n);
    return r;
}

int path_match(struct slice pattern, struct slice name)
{
    /* Where to go on when what follows the last star does not fit: one character later. Only the
     * last star has to be tried again, so the time is at most the product of both lengths. */
    struct slice star_pattern = SLICE_EMPTY, star_name = SLICE_EMPTY;
    bool star = false;

    for (;;) {
        int r = pattern.n == 0 && name.n == 0;
        if (r)
            return 1;
        if (pattern.n && pattern.p[0] == '*') {
            pattern = slice_skip(pattern, 1);
            star_pattern = pattern;
            star_name = name;
            star = true;
            continue;
        }
        if (pattern.n)
            r = match_one(&pattern, &name);
        if (r < 0)
            return r;
        if (r > 0)
            continue;
        if (!star || star_name.n == 0 || star_name.p[0] == '/')
            return 0;
        size_t n = utf8_char_len(star_name);
        star_name = slice_skip(star_name, n ? n : 1);
        pattern = star_pattern;
        name = star_name;
    }
}

size_t path_literal(struct slice pattern)
{
    size_t n = 0;

    while (n < pattern.n && !strchr("*?[\\", pattern.p[n]) && pattern.p[n])
        n++;
    return n;
}
