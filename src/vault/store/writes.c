#include "vault/store/writes.h"

/* Where a search for key went down: at each level the link that leads to what is not less. */
static struct write *search(const struct writes *w, struct slice key,
                            struct write *const **ret_path)
{
    struct write *const *links = w->head;

    for (int l = WRITES_LEVELS - 1; l >= 0; l--) {
        while (links[l] && slice_cmp(links[l]->key, key) < 0)
            links = links[l]->next;
        if (ret_path)
            ret_path[l] = &links[l];
    }
    return links[0];
}

struct write *writes_seek(const struct writes *w, struct slice key)
{
    return search(w, key, NULL);
}

struct write *writes_find(const struct writes *w, struct slice key)
{
    struct write *found = w->n ? search(w, key, NULL) : NULL;

    return found && slice_eq(found->key, key) ? found : NULL;
}

/* The hash is seeded, so nobody outside can choose keys that are all of one height. Its low bits
 * are the slot in the table of versions; these are others. */
static int height_of(uint64_t hash)
{
    return 1 + __builtin_ctzll((hash >> 24) | 1ull << (2 * (WRITES_LEVELS - 1))) / 2;
}

static int copy(struct arena *a, struct slice from, struct slice *ret)
{
    uint8_t *p = arena_alloc(a, from.n);

    if (!p)
        return -ENOMEM;
    if (from.n)
        memcpy(p, from.p, from.n);
    *ret = slice_of(p, from.n);
    return 0;
}

static struct write *add(struct writes *w, struct arena *a, uint64_t hash, struct slice key,
                         struct write *const **path)
{
    int height = height_of(hash);
    struct write *node = arena_alloc(a, sizeof *node + (size_t)height * sizeof node->next[0]);

    if (!node || copy(a, key, &node->key) < 0)
        return NULL;
    node->hash = hash;
    for (int l = 0; l < height; l++) {
        node->next[l] = *path[l];
        *(struct write **)(uintptr_t)path[l] = node;
    }
    w->n++;
    return node;
}

int writes_set(struct writes *w, struct arena *a, uint64_t hash, struct slice key,
               struct slice value, bool del)
{
    struct write *const *path[WRITES_LEVELS];
    struct write *node = search(w, key, path);
    struct slice kept = SLICE_EMPTY;

    if (!del && copy(a, value, &kept) < 0)
        return -ENOMEM;
    if ((!node || !slice_eq(node->key, key)) && !(node = add(w, a, hash, key, path)))
        return -ENOMEM;
    node->value = kept;
    node->del = del;
    return 0;
}
