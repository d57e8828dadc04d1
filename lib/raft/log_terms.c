#include "raft/log_terms.h"

void log_terms_init(struct log_terms *t, uint64_t index, uint64_t term)
{
    *t = (struct log_terms){.cap = 4, .last = index};
    t->runs = xmalloc(t->cap * sizeof t->runs[0]);
    t->runs[t->n++] = (struct term_run){index, term};
}

void log_terms_deinit(struct log_terms *t)
{
    free(t->runs);
    *t = (struct log_terms){0};
}

void log_terms_append(struct log_terms *t, uint64_t term)
{
    t->last++;
    if (t->runs[t->n - 1].term == term)
        return;
    if (t->n == t->cap) {
        t->cap *= 2;
        t->runs = xrealloc(t->runs, t->cap * sizeof t->runs[0]);
    }
    t->runs[t->n++] = (struct term_run){t->last, term};
}

/* The run an entry belongs to; the newest ones are asked for most. */
static size_t run_of(const struct log_terms *t, uint64_t index)
{
    size_t i = t->n - 1;

    while (i > 0 && t->runs[i].first > index)
        i--;
    return i;
}

void log_terms_cut(struct log_terms *t, uint64_t index)
{
    assert(index >= log_terms_first(t));
    if (index >= t->last)
        return;
    t->n = run_of(t, index) + 1;
    t->last = index;
}

void log_terms_begin(struct log_terms *t, uint64_t index)
{
    assert(index <= t->last);
    if (index <= log_terms_first(t))
        return;
    size_t i = run_of(t, index);
    memmove(t->runs, t->runs + i, (t->n - i) * sizeof t->runs[0]);
    t->n -= i;
    t->runs[0].first = index;
}

uint64_t log_terms_at(const struct log_terms *t, uint64_t index)
{
    if (index < log_terms_first(t) || index > t->last)
        return 0;
    return t->runs[run_of(t, index)].term;
}

uint64_t log_terms_agree(const struct log_terms *t, uint64_t index, uint64_t term)
{
    if (index < log_terms_first(t) || index > t->last)
        return index;
    for (size_t i = run_of(t, index);; i--) {
        if (t->runs[i].term <= term)
            return index;
        index = t->runs[i].first ? t->runs[i].first - 1 : 0;
        if (i == 0)
            return index;
    }
}
