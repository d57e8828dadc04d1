#include "vault/store/series.h"

#include "base/utf8.h"

struct series {
    uint64_t n;
    struct summary *timer;
    char key[]; /* The words of the id, each with its NUL. */
};

static struct series *find_or_add(struct series_set *set, const char *const *id)
{
    char key[SERIES_KEY_MAX];
    size_t n = 0;

    for (size_t i = 0; id[i]; i++) {
        const size_t bytes = strlen(id[i]) + 1;
        assert(i < SERIES_WORDS_MAX);
        if (bytes > sizeof key - n)
            return NULL;
        memcpy(key + n, id[i], bytes);
        n += bytes;
    }
    struct series *s = map_get(&set->map, slice_of(key, n));
    if (s || map_count(&set->map) >= SERIES_MAX || !utf8_valid(slice_of(key, n)))
        return s;
    s = xcalloc(1, sizeof *s + n);
    map_put(&set->map, slice_of(memcpy(s->key, key, n), n), s);
    return s;
}

void series_add(struct series_set *set, const char *const *id, uint64_t n)
{
    pthread_mutex_lock(&set->lock);
    struct series *s = find_or_add(set, id);
    if (s)
        s->n += n;
    set->dropped += !s;
    pthread_mutex_unlock(&set->lock);
}

void series_observe(struct series_set *set, const char *const *id, uint64_t duration_ns,
                    uint64_t now_ns)
{
    pthread_mutex_lock(&set->lock);
    struct series *s = find_or_add(set, id);
    if (s) {
        s->timer = s->timer ?: xcalloc(1, sizeof *s->timer);
        summary_observe(s->timer, duration_ns, now_ns);
    }
    set->dropped += !s;
    pthread_mutex_unlock(&set->lock);
}

void series_replace(struct series_set *set, struct series_set *from)
{
    pthread_mutex_lock(&set->lock);
    map_for_each (it, &set->map) {
        free(((struct series *)it->value)->timer);
        free(it->value);
    }
    map_deinit(&set->map);
    set->map = from ? from->map : (struct map){0};
    set->dropped = from ? from->dropped : 0;
    pthread_mutex_unlock(&set->lock);
    if (from)
        from->map = (struct map){0};
}

static int by_key(const void *a, const void *b)
{
    return slice_cmp(((const struct map_entry *)a)->key, ((const struct map_entry *)b)->key);
}

uint64_t series_each(struct series_set *set, uint64_t now_ns,
                     void (*visit)(void *ctx, const char *const *id, uint64_t n,
                                   const struct summary *timer),
                     void *ctx)
{
    size_t n = 0;

    pthread_mutex_lock(&set->lock);
    cleanup_free struct map_entry *sorted = xcalloc(map_count(&set->map) + 1, sizeof *sorted);
    map_for_each (it, &set->map)
        sorted[n++] = *it;
    qsort(sorted, n, sizeof *sorted, by_key);
    for (size_t i = 0; i < n; i++) {
        const struct series *s = sorted[i].value;
        const char *id[SERIES_WORDS_MAX + 1] = {0};
        struct summary recent = {0};
        for (size_t at = 0, k = 0; at < sorted[i].key.n; at += strlen(s->key + at) + 1)
            id[k++] = s->key + at;
        if (s->timer)
            summary_merge(&recent, s->timer, now_ns);
        visit(ctx, id, s->n, s->timer ? &recent : NULL);
    }
    const uint64_t dropped = set->dropped;
    pthread_mutex_unlock(&set->lock);
    return dropped;
}
