#include "vault/core/inflight.h"

#include <pthread.h>

#define SHARDS     64 /* So many that two processors seldom want the same lock. */
#define CLIENT_MAX 64 /* An entity's id has 36. */

struct inflight_entry {
    struct list node;
    struct inflight shown;
    char client[CLIENT_MAX];
};

static struct shard {
    _Alignas(64) pthread_mutex_t lock;
    struct list requests;
} shards[SHARDS] = {[0 ... SHARDS - 1] = {.lock = PTHREAD_MUTEX_INITIALIZER}};

static struct shard *lock(size_t i)
{
    struct shard *s = &shards[i % SHARDS];

    pthread_mutex_lock(&s->lock);
    if (!s->requests.next)
        list_init(&s->requests);
    return s;
}

static struct shard *lock_shard_of(const struct request *rq)
{
    return lock((uintptr_t)rq / sizeof *rq);
}

void inflight_enter(struct request *rq)
{
    struct inflight_entry *f = rq->inflight = arena_alloc(rq->arena, sizeof *f);

    if (!f)
        return;
    f->shown = (struct inflight){rq, rq->path};
    list_init(&f->node);
    struct shard *s = lock_shard_of(rq);
    list_add_tail(&s->requests, &f->node);
    pthread_mutex_unlock(&s->lock);
}

void inflight_leave(struct request *rq)
{
    struct inflight_entry *f = take_ptr(&rq->inflight);

    if (!f)
        return;
    struct shard *s = lock_shard_of(rq);
    list_del(&f->node);
    pthread_mutex_unlock(&s->lock);
}

void inflight_client(struct request *rq, struct slice id)
{
    struct inflight_entry *f = rq->inflight;

    if (!f || !id.n || id.n > CLIENT_MAX)
        return;
    struct shard *s = lock_shard_of(rq);
    f->shown.client = slice_of(memcpy(f->client, id.p, id.n), id.n);
    pthread_mutex_unlock(&s->lock);
}

void inflight_each(void (*cb)(void *ctx, const struct inflight *f), void *ctx)
{
    for (size_t i = 0; i < SHARDS; i++) {
        struct shard *s = lock(i);
        list_for_each (it, &s->requests)
            cb(ctx, &container_of(it, struct inflight_entry, node)->shown);
        pthread_mutex_unlock(&s->lock);
    }
}

static void count_one(void *ctx, const struct inflight *f)
{
    ++*(size_t *)ctx;
}

size_t inflight_count(void)
{
    size_t n = 0;

    inflight_each(count_one, &n);
    return n;
}
