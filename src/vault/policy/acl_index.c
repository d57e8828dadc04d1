/*
 * index: which of many rules may match a path, where a search by order cannot tell: those with '+',
 * and those in other letters. A sorted array is walked as if it were a tree: rules that begin alike
 * stand together, and each byte of the path narrows them down.
 */
#include "vault/policy/policy_internal.h"

#define FEW       4  /* rules that are sooner tried than narrowed down */
#define FORKS_MAX 32 /* '+' in one rule that are followed, each with a frame of the stack */
#define ENDED     (-1)

static int byte_at(const struct rule *rule, size_t at)
{
    return at < rule->path.n ? lower_byte(rule->path.p[at]) : ENDED;
}

static int order(const void *x, const void *y)
{
    const struct rule *a = *(const struct rule *const *)x, *b = *(const struct rule *const *)y;

    for (size_t i = 0; i <= a->path.n; i++)
        if (byte_at(a, i) != byte_at(b, i))
            return byte_at(a, i) - byte_at(b, i);
    return a < b ? -1 : a > b;
}

int index_make(struct arena *a, const struct rule *rules, size_t n,
               bool (*wanted)(const struct rule *rule), struct rule_index *ret)
{
    *ret = (struct rule_index){arena_alloc(a, n * sizeof *ret->v)};
    if (!ret->v)
        return -ENOMEM;
    for (size_t i = 0; i < n; i++)
        if (wanted(&rules[i]))
            ret->v[ret->n++] = &rules[i];
    qsort(ret->v, ret->n, sizeof *ret->v, order);
    return 0;
}

static size_t count_below(struct rule_index x, size_t at, int byte)
{
    size_t low = 0, high = x.n;

    while (low < high) {
        size_t middle = (low + high) / 2;
        if (byte_at(x.v[middle], at) < byte)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Of rules that are alike before at: those with this byte there. */
static struct rule_index narrow(struct rule_index x, size_t at, int byte)
{
    size_t first = count_below(x, at, byte);

    return (struct rule_index){x.v + first, count_below(x, at, byte + 1) - first};
}

struct rule_index index_alike(struct rule_index x, struct slice path)
{
    for (size_t i = 0; i < path.n && x.n; i++)
        x = narrow(x, i, lower_byte(path.p[i]));
    return narrow(x, path.n, ENDED);
}

struct walk {
    void (*visit)(void *ctx, const struct rule *rule);
    void *ctx;
};

static void visit_all(const struct walk *w, struct rule_index x)
{
    for (size_t i = 0; i < x.n; i++)
        w->visit(w->ctx, x.v[i]);
}

/* The rules' bytes before at have matched, forks of them a '+'; rest is left of the path. */
static void walk(const struct walk *w, struct rule_index x, size_t at, struct slice rest,
                 unsigned forks)
{
    for (bool begins = at == 0; x.n > FEW && forks < FORKS_MAX; at++) {
        visit_all(w, narrow(x, at, ENDED));
        if (begins) {
            size_t n = 0;
            while (n < rest.n && rest.p[n] != '/')
                n++;
            if (n != 1 || rest.p[0] != '+') /* else both ways are the same */
                walk(w, narrow(x, at, '+'), at + 1, slice_skip(rest, n), forks + 1);
        }
        if (!rest.n)
            return;
        x = narrow(x, at, lower_byte(rest.p[0]));
        begins = rest.p[0] == '/';
        rest = slice_skip(rest, 1);
    }
    visit_all(w, x);
}

void index_visit(struct rule_index x, struct slice text,
                 void (*visit)(void *ctx, const struct rule *rule), void *ctx)
{
    walk(&(struct walk){visit, ctx}, x, 0, text, 0);
}

struct search {
    const struct acl_path *path;
    struct slice text;
    bool exact;
    const struct rule *best;
};

static void try_rule(void *ctx, const struct rule *rule)
{
    struct search *s = ctx;

    if ((rule->kind == RULE_EXACT) == s->exact && (!s->best || rule_order(rule, s->best) < 0) &&
        rule_matches(rule, s->path, s->text))
        s->best = rule;
}

const struct rule *index_better(struct rule_index x, const struct acl_path *path, struct slice text,
                                bool exact, const struct rule *best)
{
    struct search s = {path, text, exact, best};

    index_visit(x, text, try_rule, &s);
    return s.best;
}
