#include "etcd/auth/tokens.h"

struct token {
    struct list link;
    struct slice text;
    struct auth_who who;
    uint64_t used_ns, end_ns;
    uint8_t bytes[]; /* text and name */
};

void tokens_init(struct tokens *t, size_t bytes_max, uint64_t idle_ns, const uint64_t seed[2])
{
    *t = (struct tokens){.bytes_max = bytes_max, .idle_ns = idle_ns};
    map_init(&t->by_text, seed);
    list_init(&t->by_use);
}

static struct token *least_recent(const struct tokens *t)
{
    return list_empty(&t->by_use) ? NULL : list_first(&t->by_use, struct token, link);
}

static void forget(struct tokens *t, struct token *k)
{
    size_t n = k->text.n + k->who.name.n;

    map_remove(&t->by_text, k->text);
    list_del(&k->link);
    t->bytes -= sizeof *k + n;
    explicit_bzero(k->bytes, n);
    free(k);
}

void tokens_clear(struct tokens *t)
{
    const uint64_t seed[2] = {t->by_text.seed[0], t->by_text.seed[1]};

    for (struct token *k; (k = least_recent(t));)
        forget(t, k);
    map_deinit(&t->by_text);
    map_init(&t->by_text, seed);
}

void tokens_put(struct tokens *t, struct slice text, const struct auth_who *who, uint64_t now_ns,
                uint64_t end_ns)
{
    size_t size = sizeof(struct token) + text.n + who->name.n;
    struct token *k = xmalloc(size), *old = map_get(&t->by_text, text);

    assert(text.n);
    memcpy(k->bytes, text.p, text.n);
    if (who->name.n)
        memcpy(k->bytes + text.n, who->name.p, who->name.n);
    k->text = slice_of(k->bytes, text.n);
    k->who = (struct auth_who){slice_of(k->bytes + text.n, who->name.n), who->revision};
    k->used_ns = now_ns;
    k->end_ns = end_ns;
    if (old)
        forget(t, old);
    while (t->bytes + size > t->bytes_max && (old = least_recent(t)))
        forget(t, old);
    map_put(&t->by_text, k->text, k);
    list_add_tail(&t->by_use, &k->link);
    t->bytes += size;
}

static bool is_over(const struct tokens *t, const struct token *k, uint64_t now_ns)
{
    return now_ns >= k->end_ns || (now_ns > k->used_ns && now_ns - k->used_ns >= t->idle_ns);
}

/* In a time that does not tell where they differ. */
static bool same_secret(struct slice a, struct slice b)
{
    uint64_t difference = 0;
    size_t i = 0;

    if (a.n != b.n)
        return false;
    for (; i + 8 <= a.n; i += 8)
        difference |= get_le64(a.p + i) ^ get_le64(b.p + i);
    for (; i < a.n; i++)
        difference |= a.p[i] ^ b.p[i];
    return difference == 0;
}

/* The calls of a connection come together, so the last one used is tried before the hash. */
const struct auth_who *tokens_find(struct tokens *t, struct slice text, uint64_t now_ns)
{
    struct token *k =
        list_empty(&t->by_use) ? NULL : container_of(t->by_use.prev, struct token, link);

    if (!k || !same_secret(k->text, text))
        k = map_get(&t->by_text, text);
    if (!k || is_over(t, k, now_ns))
        return NULL;
    k->used_ns = now_ns;
    list_del(&k->link);
    list_add_tail(&t->by_use, &k->link);
    return &k->who;
}

void tokens_forget_user(struct tokens *t, struct slice name)
{
    list_for_each (it, &t->by_use) {
        struct token *k = container_of(it, struct token, link);
        if (slice_eq(k->who.name, name))
            forget(t, k);
    }
}

void tokens_expire(struct tokens *t, uint64_t now_ns)
{
    for (struct token *k; (k = least_recent(t)) && is_over(t, k, now_ns);)
        forget(t, k);
}
