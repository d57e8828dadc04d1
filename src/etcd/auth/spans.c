#include "etcd/auth/spans.h"

#include "base/util.h"

struct edge edge_of(struct slice key, struct slice range_end)
{
    if (range_end.n == 0)
        return (struct edge){key, .behind = true};
    return (struct edge){range_end, .never = range_end.n == 1 && range_end.p[0] == 0};
}

int edge_cmp(struct edge a, struct edge b)
{
    if (a.never || b.never)
        return a.never - b.never;
    if (a.key.n > b.key.n)
        return -edge_cmp(b, a);
    int c = slice_cmp(a.key, b.key);
    if (c == 0)
        return a.behind - b.behind;
    if (a.behind && b.key.n == a.key.n + 1 && b.key.p[a.key.n] == 0 && slice_starts(b.key, a.key))
        return -b.behind;
    return c;
}

static void append(struct spans *s, struct span span)
{
    if (s->n == s->cap) {
        s->cap = s->cap ? 2 * s->cap : 2;
        s->v = xrealloc(s->v, s->cap * sizeof *s->v);
    }
    s->v[s->n++] = span;
}

void spans_add(struct spans *s, struct slice key, struct slice range_end)
{
    struct span span = {key, edge_of(key, range_end)};

    /* Upstream takes an empty key for one behind all others. */
    if (key.n == 0 || edge_cmp((struct edge){key}, span.end) >= 0)
        return;
    append(s, span);
}

static int by_first(const void *a, const void *b)
{
    return slice_cmp(((const struct span *)a)->first, ((const struct span *)b)->first);
}

void spans_merge(struct spans *s)
{
    size_t last = 0;

    if (s->n == 0)
        return;
    qsort(s->v, s->n, sizeof *s->v, by_first);
    for (size_t i = 1; i < s->n; i++) {
        if (edge_cmp((struct edge){s->v[i].first}, s->v[last].end) > 0)
            s->v[++last] = s->v[i];
        else if (edge_cmp(s->v[i].end, s->v[last].end) > 0)
            s->v[last].end = s->v[i].end;
    }
    s->n = last + 1;
}

void spans_deinit(struct spans *s)
{
    free(s->v);
    *s = (struct spans){0};
}

bool span_holds(const struct span *s, struct slice key, struct slice range_end)
{
    return slice_cmp(s->first, key) <= 0 && edge_cmp((struct edge){key}, s->end) < 0 &&
           (range_end.n == 0 || edge_cmp(edge_of(key, range_end), s->end) <= 0);
}

/* How many spans begin at that place or before it. */
static size_t begun(const struct spans *s, struct edge at)
{
    size_t low = 0, high = s->n;

    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (edge_cmp((struct edge){s->v[mid].first}, at) <= 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

const struct span *spans_pass(const struct spans *s, struct edge *io_at)
{
    size_t n = begun(s, *io_at);

    if (n == 0 || edge_cmp(s->v[n - 1].end, *io_at) <= 0)
        return NULL;
    *io_at = s->v[n - 1].end;
    return &s->v[n - 1];
}

void spans_add_within(struct spans *s, const struct spans *from, struct edge at, struct edge end)
{
    size_t i = begun(from, at);

    if (i > 0 && edge_cmp(from->v[i - 1].end, at) > 0)
        i--;
    for (; i < from->n && edge_cmp((struct edge){from->v[i].first}, end) < 0; i++)
        append(s, from->v[i]);
}
