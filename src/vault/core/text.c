/* text: times, durations and small strings as answers show them. */
#include <stdarg.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/duration.h"
#include "base/rfc3339.h"
#include "vault/core/request.h"

struct slice arena_vfmt(struct arena *a, const char *fmt, va_list ap)
{
    va_list again;
    char small[256];

    va_copy(again, ap);
    int n = vsnprintf(small, sizeof small, fmt, ap);
    char *p = n < 0 ? NULL : arena_alloc(a, (size_t)n + 1);
    if (p && (size_t)n < sizeof small)
        memcpy(p, small, (size_t)n + 1);
    else if (p)
        vsnprintf(p, (size_t)n + 1, fmt, again);
    va_end(again);
    return p ? slice_of(p, (size_t)n) : SLICE_EMPTY;
}

struct slice arena_fmt(struct arena *a, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    struct slice s = arena_vfmt(a, fmt, ap);
    va_end(ap);
    return s;
}

struct slice arena_lower(struct arena *a, struct slice s)
{
    char *p = arena_dup(a, s.p, s.n);

    if (!p)
        return SLICE_EMPTY;
    for (size_t i = 0; i < s.n; i++)
        if (p[i] >= 'A' && p[i] <= 'Z')
            p[i] = (char)(p[i] + 'a' - 'A');
    return slice_of(p, s.n);
}

struct slice time_rfc3339(struct arena *a, uint64_t ns)
{
    if (!ns)
        return slice_str("");
    char *text = arena_alloc(a, RFC3339_CHARS);
    return slice_of(text, text ? rfc3339_write(ns, text) : 0);
}

struct slice duration_text(struct arena *a, int64_t seconds)
{
    char *text = arena_alloc(a, DURATION_CHARS);

    return slice_str(text ? duration_format_seconds(seconds, text) : NULL);
}
