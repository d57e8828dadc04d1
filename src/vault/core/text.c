/* text: times, durations and small strings as answers show them. */
#include <stdarg.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/duration.h"
#include "base/rfc3339.h"
#include "vault/core/request.h"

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
