#include "confd/view.h"

#include "template/paths.h"

bool view_selects(struct slice wish, struct slice key, bool by_prefix)
{
    if (!slice_starts(key, wish))
        return false;
    return by_prefix || key.n == wish.n || wish.n == 0 || wish.p[wish.n - 1] == '/' ||
           key.p[wish.n] == '/';
}

static int by_key(const void *a, const void *b)
{
    const struct view_pair *x = a, *y = b;

    return slice_cmp(x->key, y->key);
}

/* Whether a name is clean already, as nearly all are. */
static bool is_clean(struct slice key)
{
    if (key.n == 0 || key.p[0] != '/' || (key.n > 1 && key.p[key.n - 1] == '/'))
        return false;
    for (size_t i = 1; i < key.n; i++)
        if (key.p[i - 1] == '/' && (key.p[i] == '/' || key.p[i] == '.'))
            return false;
    return true;
}

/* "/" and the key without the prefix. */
static struct slice stored_name(struct arena *a, struct slice key, struct slice prefix)
{
    if (slice_starts(key, prefix))
        key = slice_skip(key, prefix.n);
    return is_clean(key) ? key : path_join(a, SLICE_LIT("/"), key);
}

static bool is_wanted(struct slice key, const struct slice *wishes, size_t n, bool by_prefix)
{
    for (size_t i = 0; i < n; i++)
        if (view_selects(wishes[i], key, by_prefix))
            return true;
    return false;
}

/* The keys that begin with the wish stand together. */
static size_t count_under(const struct keys *all, struct slice wish, size_t from)
{
    size_t n = 0;

    while (from + n < all->n && slice_starts(keys_key(all->items[from + n]), wish))
        n++;
    return n;
}

/* Drops pairs whose key comes again: the later one counts. */
static void make_unique(struct view *v)
{
    size_t n = 0;

    for (size_t i = 0; i < v->n; i++)
        if (i + 1 == v->n || !slice_eq(v->pairs[i].key, v->pairs[i + 1].key))
            v->pairs[n++] = v->pairs[i];
    v->n = n;
}

int view_make(struct arena *a, const struct keys *all, const struct slice *wishes, size_t n,
              struct slice prefix, bool by_prefix, struct view *ret)
{
    size_t room = 0;
    bool sorted = true;

    *ret = (struct view){0};
    for (size_t i = 0; i < n; i++)
        room += count_under(all, wishes[i], keys_seek(all, wishes[i]));
    if (room > a->max / sizeof *ret->pairs)
        return -ENOBUFS;
    ret->pairs = arena_alloc(a, room * sizeof *ret->pairs);
    if (!ret->pairs)
        return -ENOBUFS;
    for (size_t i = 0; i < n; i++) {
        size_t from = keys_seek(all, wishes[i]), count = count_under(all, wishes[i], from);
        for (size_t k = from; k < from + count; k++) {
            const struct keys_item *item = all->items[k];
            /* What an earlier wish has brought is there. */
            if (!view_selects(wishes[i], keys_key(item), by_prefix) ||
                is_wanted(keys_key(item), wishes, i, by_prefix))
                continue;
            struct slice name = stored_name(a, keys_key(item), prefix);
            if (!name.p)
                return -ENOBUFS;
            sorted = sorted && (ret->n == 0 || slice_cmp(ret->pairs[ret->n - 1].key, name) < 0);
            ret->pairs[ret->n++] = (struct view_pair){name, keys_value(item)};
        }
    }
    if (!sorted) {
        qsort(ret->pairs, ret->n, sizeof *ret->pairs, by_key);
        make_unique(ret);
    }
    return 0;
}

size_t view_seek(const struct view *v, struct slice key)
{
    size_t low = 0, high = v->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_cmp(v->pairs[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct view_pair *view_get(const struct view *v, struct slice key)
{
    size_t at = view_seek(v, key);

    return at < v->n && slice_eq(v->pairs[at].key, key) ? &v->pairs[at] : NULL;
}
