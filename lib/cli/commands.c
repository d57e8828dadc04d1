#include "cli/commands.h"

#include "base/opt.h"

#define each_row(row, t)                                                                           \
    for (const char *const *group_ = (t)->groups; *group_; group_++)                               \
        for (const char *row = *group_; name_of(row); row += (t)->row_size)

static const char *name_of(const void *row)
{
    return *(const char *const *)row;
}

static bool is_hidden(const struct commands *t, const void *row)
{
    return t->is_hidden && t->is_hidden(row);
}

/* Empty when the name has another parent. */
static struct slice word_behind(const char *name, struct slice parent)
{
    if (parent.n && (!slice_starts(slice_str(name), parent) || name[parent.n] != ' '))
        return SLICE_EMPTY;
    name += parent.n + (parent.n > 0);
    return slice_of(name, strcspn(name, " "));
}

const void *commands_next(const struct commands *t, const void *row)
{
    bool passed = !row;

    each_row (it, t) {
        if (passed)
            return it;
        passed = it == row;
    }
    return NULL;
}

/* How many words of argv the name is, when all of it stands there; else 0. */
static int words_matched(const char *name, int argc, char **argv)
{
    int n = 0;

    for (; *name; n++) {
        const size_t len = strcspn(name, " ");
        if (n >= argc || !slice_eq_str(slice_of(name, len), argv[n]))
            return 0;
        name += len + (name[len] == ' ');
    }
    return n;
}

const void *commands_find(const struct commands *t, int argc, char **argv, int *ret_words)
{
    const void *best = NULL;

    *ret_words = 0;
    each_row (row, t) {
        const int n = words_matched(name_of(row), argc, argv);
        if (n > *ret_words) {
            *ret_words = n;
            best = row;
        }
    }
    return best;
}

struct slice commands_complete(const struct commands *t, struct slice parent, const char *typed)
{
    struct slice found = SLICE_EMPTY;
    bool several = false;

    each_row (row, t) {
        const struct slice word = word_behind(name_of(row), parent);
        if (!*typed || !slice_starts(word, slice_str(typed)))
            continue;
        if (slice_eq_str(word, typed))
            return word;
        if (is_hidden(t, row))
            continue;
        several |= found.n && !slice_eq(found, word);
        found = word;
    }
    return several ? SLICE_EMPTY : found;
}

const void *commands_find_short(const struct commands *t, int argc, char **argv, int *ret_words,
                                struct slice *ret_parent)
{
    struct slice known = SLICE_EMPTY;

    *ret_parent = known;
    for (*ret_words = 0; *ret_words < argc;) {
        const struct slice word = commands_complete(t, known, argv[*ret_words]);
        const size_t before = known.n + (known.n > 0);
        if (!word.n)
            break;
        known = slice_of(word.p - before, before + word.n);
        ++*ret_words;
        each_row (row, t)
            if (slice_eq_str(known, name_of(row)))
                return row;
    }
    *ret_parent = known;
    return NULL;
}

char *commands_nearest(const struct commands *t, struct slice parent, const char *typed)
{
    cleanup_free char **words = xcalloc(1, sizeof *words);
    size_t n = 0;

    each_row (row, t) {
        const struct slice word = word_behind(name_of(row), parent);
        if (!word.n || is_hidden(t, row))
            continue;
        words = xrealloc(words, (n + 2) * sizeof *words);
        words[n++] = xasprintf("%.*s", (int)word.n, (const char *)word.p);
        words[n] = NULL;
    }
    const char *near = opt_did_you_mean(typed, (const char *const *)words);
    char *copy = near ? xstrdup(near) : NULL;
    while (n)
        free(words[--n]);
    return copy;
}
