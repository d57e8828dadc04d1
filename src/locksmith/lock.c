#include "locksmith/lock.h"

#include <poll.h>

#include "base/clock.h"
#include "base/percent.h"
#include "base/rng.h"
#include "crypto/x509/read.h"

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
    percent_encode_query(&out, slice_str(group));
    buf_append_str(&out, "/semaphore");
    char *key = xstrdup(buf_cstr(&out));
    buf_deinit(&out);
    return key;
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

static char *read_user(struct arena *a, const char *cert_file)
{
    cleanup_x509 X509 *cert = NULL;

    if (!cert_file || x509_read_file(cert_file, &cert) < 0)
        return NULL;
    const struct slice name = x509_common_name(a, cert);
    return name.n ? xasprintf("%.*s", SLICE_ARG(name)) : NULL;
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
    l->user = read_user(&l->arena, conf.cert);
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
    free(l->user);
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

int lock_is_held(struct lock *l, const struct machine *m, struct err *e)
{
    struct semaphore s;
    int r = lock_read(l, &s, e);

    if (r < 0)
        return r;
    const struct ticket *t = semaphore_find(&s, slice_str(m->id));
    if (!t)
        return 0;
    r = ticket_check_owner(t, m, e);
    return r < 0 ? r : 1;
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

struct request {
    const struct machine *machine;
    bool renews;   /* the ticket has to be in the semaphore already */
    bool was_held; /* set by take */
    int64_t lease; /* granted once, however often the swap is tried */
};

static int take(struct lock *l, struct semaphore *s, void *ctx, struct err *e)
{
    struct request *rq = ctx;
    const struct machine *m = rq->machine;
    const struct slice id = slice_str(m->id);
    const int64_t now = (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S);

    /* A ticket that has ended stays listed until somebody takes another. While it is listed, no
     * other machine has had its turn, so it may be taken again if there is room. */
    if (rq->renews && !semaphore_find(s, id))
        return err_say(e, ERR_KEY_NOT_FOUND, "the ticket was removed, or its -lock-ttl has ended");
    drop_ended(l, s);
    int r = semaphore_lock(&l->arena, s, &(struct ticket){.holder = id, .since = now}, e);
    if (r < 0)
        return r;
    rq->was_held = r == 1;
    struct ticket *t = semaphore_find(s, id);
    r = ticket_check_owner(t, m, e);
    if (r == 0 && l->ttl_s && !rq->lease)
        r = l->api->grant(l->store, l->ttl_s, &rq->lease, e);
    if (r < 0)
        return r;
    if (rq->was_held && t->lease == rq->lease &&
        (!m->boot || (slice_eq_str(t->boot, m->boot) && slice_eq_str(t->host, m->host))))
        return 1;
    t->since = t->since ?: now;
    t->lease = rq->lease;
    if (m->boot) {
        t->host = slice_str(m->host);
        t->boot = slice_str(m->boot);
        t->user = slice_str(l->user);
    }
    return 0;
}

static int take_in_time(struct lock *l, struct request *rq, struct err *e)
{
    const uint64_t start_ns = clock_mono_ns(&clock_system);
    int r = change(l, take, rq, e);

    if (r < 0)
        return r;
    if (l->ttl_s && (clock_mono_ns(&clock_system) - start_ns) / NS_PER_S >= (uint64_t)l->ttl_s)
        return err_say(e, ERR_DEADLINE, "the store took longer than -lock-ttl to respond");
    return 0;
}

int lock_take(struct lock *l, const struct machine *m, struct err *e)
{
    struct request rq = {.machine = m};
    int r = take_in_time(l, &rq, e);

    return r < 0 ? r : rq.was_held;
}

int lock_renew(struct lock *l, const struct machine *m, struct err *e)
{
    return take_in_time(l, &(struct request){.machine = m, .renews = true}, e);
}

static int give(struct lock *l, struct semaphore *s, void *ctx, struct err *e)
{
    const struct request *rq = ctx;
    const struct slice id = slice_str(rq->machine->id);
    const struct ticket *t = semaphore_find(s, id);
    int r = t ? ticket_check_owner(t, rq->machine, e) : 0;

    return r < 0 ? r : semaphore_unlock(s, id, e);
}

int lock_give(struct lock *l, const struct machine *m, struct err *e)
{
    return change(l, give, &(struct request){.machine = m}, e);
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
