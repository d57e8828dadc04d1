#include "vault/core/names.h"

#include "base/err.h"
#include "vault/core/go_text.h"
#include "vault/core/request.h"

static int by_bytes(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

size_t names_sort(struct slice *v, size_t n)
{
    size_t kept = 0;

    if (n)
        qsort(v, n, sizeof *v, by_bytes);
    for (size_t i = 0; i < n; i++)
        if (!kept || !slice_eq(v[i], v[kept - 1]))
            v[kept++] = v[i];
    return kept;
}

int names_clean(struct arena *a, struct names in, bool add_default, struct names *ret)
{
    if (in.n > NAMES_MAX)
        return ERR_LIMIT;
    *ret = (struct names){arena_alloc(a, (in.n + 1) * sizeof *ret->v), 0};
    if (!ret->v)
        return -ENOMEM;
    for (size_t i = 0; i < in.n; i++) {
        struct slice s = arena_lower(a, slice_trim(in.v[i], " \t\n\r"));
        if (s.n)
            ret->v[ret->n++] = s;
        if (slice_eq_str(s, "root")) {
            ret->v[0] = s;
            ret->n = 1;
            return 0;
        }
    }
    if (add_default)
        ret->v[ret->n++] = slice_str("default");
    ret->n = names_sort(ret->v, ret->n);
    return 0;
}

int names_union(struct arena *a, struct names x, struct names y, struct names *ret)
{
    *ret = (struct names){arena_alloc(a, (x.n + y.n + 1) * sizeof *ret->v), x.n + y.n};
    if (!ret->v)
        return -ENOMEM;
    if (x.n)
        memcpy(ret->v, x.v, x.n * sizeof *x.v);
    if (y.n)
        memcpy(ret->v + x.n, y.v, y.n * sizeof *y.v);
    ret->n = names_sort(ret->v, ret->n);
    return 0;
}

bool names_has(struct names l, struct slice name)
{
    for (size_t i = 0; i < l.n; i++)
        if (slice_eq(l.v[i], name))
            return true;
    return false;
}

bool names_has_glob(struct names patterns, struct slice name)
{
    for (size_t i = 0; i < patterns.n; i++)
        if (text_glob(patterns.v[i], name))
            return true;
    return false;
}

bool names_subset(struct names all, struct names some)
{
    for (size_t i = 0; i < some.n; i++)
        if (!names_has(all, some.v[i]))
            return false;
    return true;
}

void names_remove(struct names *l, struct slice name)
{
    size_t n = 0;

    for (size_t i = 0; i < l->n; i++)
        if (!slice_eq(l->v[i], name))
            l->v[n++] = l->v[i];
    l->n = n;
}

#define TEXT_NAMES_MAX 100 /* names shown in an error: each step copies the ones before */

struct slice names_text(struct arena *a, struct names l)
{
    struct slice text = slice_str("[");

    for (size_t i = 0; i < l.n && i < TEXT_NAMES_MAX; i++)
        text = arena_fmt(a, "%.*s%s\"%.*s\"", (int)text.n, (const char *)text.p, i ? " " : "",
                         (int)l.v[i].n, (const char *)l.v[i].p);
    return arena_fmt(a, "%.*s]", (int)text.n, (const char *)text.p);
}

struct slice names_short_cidr(struct slice cidr)
{
    struct slice suffix = slice_str(cidr.n && memchr(cidr.p, ':', cidr.n) ? "/128" : "/32");

    if (cidr.n > suffix.n && slice_eq(slice_skip(cidr, cidr.n - suffix.n), suffix))
        cidr.n -= suffix.n;
    return cidr;
}
