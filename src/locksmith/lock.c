#include "locksmith/lock.h"

#include <poll.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/rng.h"
#include "wire/http_url.h"

#define SWAPS_MAX   100 /* lost races before giving up: each means that another has won */
#define PAUSE_MS    20
#define ARENA_BYTES (16 * (size_t)SEMAPHORE_BYTES_MAX)

char *lock_key(const char *group)
{
    struct buf out;

    if (!*group)
        return xstrdup(STORE_PREFIX "semaphore");
    buf_init(&out, SIZE_MAX);
    buf_append_str(&out, STORE_PREFIX "groups/");
    http_url_escape(&out, slice_str(group), HTTP_URL_QUERY);
    buf_append_str(&out, "/semaphore");
    char *key = xstrdup(buf_cstr(&out));
    buf_deinit(&out);
    return key;
}

int lock_machine_id(char ret[64])
{
    cleanup_buf struct buf text = {.max = 4096};

    if (file_read(AT_FDCWD, "/etc/machine-id", &text) < 0)
        return -ENOENT;
    struct slice id = slice_trim(buf_slice(&text), " \t\r\n");
    snprintf(ret, 64, "%.*s", (int)MIN(id.n, 63u), id.n ? (const char *)id.p : "");
    return *ret ? 0 : -ENOENT;
}

/*
 * The store.
 */

/* *ret_revision: when it was last changed, for swap; 0: it is not there, and *ret is a new one. */
static int get(struct lock *l, struct semaphore *ret, int64_t *ret_revision, struct err *e)
{
    struct slice text;

    arena_reset(&l->arena);
    *ret = semaphore_new();
    int r = l->api->get(l->store, l->key, &l->arena, &text, ret_revision, e);
    if (r < 0 || *ret_revision == 0)
        return r;
    r = text.p ? semaphore_read(&l->arena, text, ret, e)
               : err_say(e, ERR_LIMIT, "the semaphore is too large");
    return r < 0 ? err_wrap(e, r, "%s", l->key) : 0;
}

static int put(struct lock *l, const struct semaphore *s, int64_t revision, struct err *e)
{
    cleanup_buf struct buf text = {.max = SEMAPHORE_BYTES_MAX};
    int r = semaphore_write(s, &text);

    return r < 0 ? err_set(e, r, "too many machines hold the lock")
                 : l->api->swap(l->store, l->key, buf_slice(&text), revision, e);
}

int lock_open(const struct conf *c, const char *group, struct lock **ret, struct err *e)
{
    const struct store_api *api = c->api == API_V2 ? &store_v2 : &store_v3;
    const struct client_conf conf = conf_client(c);
    struct semaphore s;
    int64_t revision;
    void *store;
    int r = api->open(&conf, &store, e);

    if (r < 0)
        return r;
    struct lock *l = xcalloc(1, sizeof *l);
    *l = (struct lock){.api = api, .store = store, .key = lock_key(group)};
    l->ttl_s = (int64_t)((c->ttl_ns + NS_PER_S - 1) / NS_PER_S);
    arena_init(&l->arena, ARENA_BYTES);
    r = get(l, &s, &revision, e);
    if (r == 0 && revision == 0)
        r = put(l, &s, 0, e); /* 1: another has just made it */
    if (r < 0) {
        lock_close(l);
        return r;
    }
    *ret = l;
    return 0;
}

void lock_close(struct lock *l)
{
    if (!l)
        return;
    l->api->close(l->store);
    arena_deinit(&l->arena);
    free(l->key);
    free(l);
}

/* Tickets of machines that have not come back in time. */
static void drop_ended(struct lock *l, struct semaphore *s)
{
    for (size_t i = s->n; i-- > 0;)
        if (s->tickets[i].lease && l->api->has_ended(l->store, s->tickets[i].lease))
            semaphore_unlock(s, s->tickets[i].holder, NULL);
}

int lock_read(struct lock *l, struct semaphore *ret, struct err *e)
{
    int64_t revision;
    int r = get(l, ret, &revision, e);

    if (r == 0)
        drop_ended(l, ret);
    return r;
}

/*
 * Changes.
 */

/* After a lost race: not all losers come back at the same moment. */
static void pause_a_little(void)
{
    struct rng rng;

    rng_seed_os(&rng);
    poll(NULL, 0, (int)rng_below(&rng, PAUSE_MS) + 1);
}

typedef int change_fn(struct lock *l, struct semaphore *s, void *ctx, struct err *e);

/* Reads, changes and writes until nobody has come between. A positive outcome of the change is
 * returned without writing. */
static int change(struct lock *l, change_fn *f, void *ctx, struct err *e)
{
    struct semaphore s;
    int64_t revision;

    for (int i = 0; i < SWAPS_MAX; i++) {
        int r = get(l, &s, &revision, e);
        if (r == 0)
            r = f(l, &s, ctx, e);
        if (r != 0)
            return r;
        r = put(l, &s, revision, e);
        if (r <= 0)
            return r;
        pause_a_little();
    }
    return err_say(e, ERR_UNAVAILABLE, "others change the lock all the time");
}

static int take(struct lock *l, struct semaphore *s, void *ctx, struct err *e)
{
    struct ticket *t = ctx;

    drop_ended(l, s);
    if (l->ttl_s && !t->lease && s->free > 0 && !semaphore_find(s, t->holder)) {
        int r = l->api->grant(l->store, l->ttl_s, &t->lease, e);
        if (r < 0)
            return r;
    }
    return semaphore_lock(&l->arena, s, t, e);
}

int lock_take(struct lock *l, const char *holder, struct err *e)
{
    int64_t now = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);

    return change(l, take, &(struct ticket){slice_str(holder), now, 0}, e);
}

static int give(struct lock *l, struct semaphore *s, void *ctx, struct err *e)
{
    return semaphore_unlock(s, slice_str(ctx), e);
}

int lock_give(struct lock *l, const char *holder, struct err *e)
{
    cleanup_free char *name = xstrdup(holder);

    return change(l, give, name, e);
}

struct new_max {
    int64_t max, old;
};

static int set_max(struct lock *l, struct semaphore *s, void *ctx, struct err *e)
{
    struct new_max *m = ctx;

    m->old = semaphore_set_max(s, m->max);
    return 0;
}

int lock_set_max(struct lock *l, int64_t max, int64_t *ret_old, struct err *e)
{
    struct new_max m = {.max = max};
    int r = change(l, set_max, &m, e);

    *ret_old = m.old;
    return r;
}
