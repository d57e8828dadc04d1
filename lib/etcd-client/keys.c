#include "etcd-client/keys.h"

void keys_deinit(struct keys *k)
{
    for (size_t i = 0; i < k->n; i++)
        free(k->items[i]);
    free(k->items);
    *k = (struct keys){0};
}

size_t keys_seek(const struct keys *k, struct slice key)
{
    size_t low = 0, high = k->n;

    /* A full read comes in order. */
    if (k->n && slice_cmp(keys_key(k->items[k->n - 1]), key) < 0)
        return k->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_cmp(keys_key(k->items[middle]), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool stands_at(const struct keys *k, size_t at, struct slice key)
{
    return at < k->n && slice_eq(keys_key(k->items[at]), key);
}

const struct keys_item *keys_get(const struct keys *k, struct slice key)
{
    size_t at = keys_seek(k, key);

    return stands_at(k, at, key) ? k->items[at] : NULL;
}

static struct keys_item *new_item(struct slice key, struct slice value, int64_t create_revision,
                                  int64_t mod_revision)
{
    struct keys_item *i = xmalloc(sizeof *i + key.n + value.n);

    *i = (struct keys_item){create_revision, mod_revision, key.n, value.n};
    if (key.n)
        memcpy(i->bytes, key.p, key.n);
    if (value.n)
        memcpy(i->bytes + key.n, value.p, value.n);
    return i;
}

static bool same(const struct keys_item *a, const struct keys_item *b)
{
    return a->mod_revision == b->mod_revision && a->create_revision == b->create_revision &&
           slice_eq(keys_value(a), keys_value(b));
}

bool keys_put(struct keys *k, struct slice key, struct slice value, int64_t create_revision,
              int64_t mod_revision)
{
    struct keys_item *item = new_item(key, value, create_revision, mod_revision);
    size_t at = keys_seek(k, key);

    if (stands_at(k, at, key)) {
        bool is_new = !same(k->items[at], item);
        free(k->items[at]);
        k->items[at] = item;
        return is_new;
    }
    if (k->n == k->cap) {
        k->cap = k->cap ? 2 * k->cap : 16;
        k->items = xrealloc(k->items, k->cap * sizeof(void *));
    }
    memmove(k->items + at + 1, k->items + at, (k->n - at) * sizeof(void *));
    k->items[at] = item;
    k->n++;
    return true;
}

bool keys_remove(struct keys *k, struct slice key)
{
    size_t at = keys_seek(k, key);

    if (!stands_at(k, at, key))
        return false;
    free(k->items[at]);
    k->n--;
    memmove(k->items + at, k->items + at + 1, (k->n - at) * sizeof(void *));
    return true;
}

void keys_replace(struct keys *k, struct keys *next, void (*changed)(void *ctx, struct slice key),
                  void *ctx)
{
    struct keys old = *k;
    size_t i = 0, j = 0;

    *k = *next;
    *next = (struct keys){0};
    while (i < old.n || j < k->n) {
        int c = i == old.n  ? 1
                : j == k->n ? -1
                            : slice_cmp(keys_key(old.items[i]), keys_key(k->items[j]));
        if (c != 0 || !same(old.items[i], k->items[j]))
            changed(ctx, keys_key(c < 0 ? old.items[i] : k->items[j]));
        i += c <= 0;
        j += c >= 0;
    }
    keys_deinit(&old);
}
