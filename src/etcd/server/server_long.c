/* Long reads, beside the loop. Each gets a snapshot of all that is applied when its turn has come,
 * so it sees every write that was answered before it was asked:
 *
 *     waiting --a thread is free--> a commit, if needed --> snapshot, run --> done
 *
 * A waiting read holds no view. Each user has a queue, and the queues take turns: whatever others
 * have asked for, a read waits for at most one of each other user, beside those that run. */
#include "etcd/server/server_internal.h"

#include "wire/limits.h"

#define ANSWER_BYTES_MAX (LIMIT_RESPONSE_BYTES + LIMIT_GRPC_OVERHEAD)
#define SPARE_KEPT_NS    NS_PER_S /* clients that list again and again come back sooner */

/* Lives while its user has a read. */
struct long_queue {
    struct list link, waiting;
    size_t open; /* waiting or running */
    size_t n;
    uint8_t user[];
};

static struct long_queue *queue_of(struct long_reads *l, struct slice user)
{
    list_for_each (it, &l->queues) {
        struct long_queue *q = container_of(it, struct long_queue, link);
        if (slice_eq(slice_of(q->user, q->n), user))
            return q;
    }
    struct long_queue *q = xcalloc(1, sizeof *q + user.n);
    if (user.n)
        memcpy(q->user, user.p, q->n = user.n);
    list_init(&q->waiting);
    list_add_tail(&l->queues, &q->link);
    return q;
}

static bool any_waits(struct long_reads *l)
{
    list_for_each (it, &l->queues)
        if (!list_empty(&container_of(it, struct long_queue, link)->waiting))
            return true;
    return false;
}

/* --- memory of answers: fresh pages cost more than filling them --- */

void server_answer_sent(void *server, struct buf *answer)
{
    struct server *s = server;
    struct long_reads *l = &s->long_reads;

    if (l->nspare < ARRAY_LEN(l->spare) && answer->cap)
        l->spare[l->nspare++] =
            (struct buf){.p = take_ptr(&answer->p), .cap = answer->cap, .max = ANSWER_BYTES_MAX};
    buf_deinit(answer);
    l->spare_at_ns = server_now_ns(s);
    l->look_again = any_waits(l);
    if (l->look_again)
        server_turn_soon(s);
}

static int free_spare(void *bytes)
{
    free(bytes);
    return 0;
}

/* --- one read --- */

static int run(void *arg)
{
    struct long_read *r = arg;

    return r->run(r);
}

static void end(struct long_read *r, int code)
{
    if (--r->queue->open == 0) {
        list_del(&r->queue->link);
        free(r->queue);
    }
    if (!r->canceled)
        r->done(r, code);
    server_answer_sent(r->server, &r->answer);
    free(r);
}

static void after(void *arg, int code)
{
    struct long_read *r = arg;
    struct server *s = r->server;

    mvcc_unfreeze(s->mvcc, take_ptr(&r->store));
    s->views--;
    s->long_reads.running--;
    if (code == ERR_STOPPED && !s->stopping && !r->canceled) /* the leader has sent another store */
        list_add_head(&r->queue->waiting, &r->link);
    else
        end(r, code);
    server_long_step(s);
}

/* A commit is synced, which slows the log's syncs: it is spared where the last one will do. */
static bool take_snapshot(struct server *s, struct long_read *r)
{
    if (s->large.aside || !server_may_write(s))
        return false;
    if (r->key.n && mvcc_snapshot_range(s->mvcc, r->key, r->end, &r->store) == 0)
        return true;
    r->key = SLICE_EMPTY;
    return server_shows_all(s) && mvcc_snapshot(s->mvcc, &r->store) == 0;
}

/* False: not now. The end of a checkpoint and each tick try again. */
static bool begin(struct server *s, struct long_read *r)
{
    struct long_reads *l = &s->long_reads;

    if (!take_snapshot(s, r))
        return false;
    list_del(&r->link);
    list_del(&r->queue->link);
    list_add_tail(&l->queues, &r->queue->link);
    if (l->nspare && !r->answer.cap)
        r->answer = l->spare[--l->nspare];
    server_header(s, &r->header);
    s->views++;
    s->stats.long_reads++;
    l->running++;
    server_offload_short(s, run, after, r);
    return true;
}

/* --- whose turn it is --- */

static struct long_read *first_ready(struct long_queue *q)
{
    list_for_each (it, &q->waiting) {
        struct long_read *r = container_of(it, struct long_read, link);
        if (r->may_begin(r))
            return r;
    }
    return NULL;
}

static struct long_read *next(struct server *s)
{
    struct long_reads *l = &s->long_reads;
    bool in_the_way = !list_empty(&l->quiet_waits) && s->views == l->running;

    if (l->running == LONG_READS_MAX || s->stopping || server_is_installing(s) || in_the_way)
        return NULL;
    list_for_each (it, &l->queues) {
        struct long_read *r = first_ready(container_of(it, struct long_queue, link));
        if (r)
            return r;
    }
    return NULL;
}

static void begin_some(struct server *s)
{
    struct long_read *r;

    while ((r = next(s)) && begin(s, r))
        ;
}

void server_long_step(struct server *s)
{
    struct long_reads *l = &s->long_reads;

    l->look_again = false;
    while (!s->stopping && !s->views && !list_empty(&l->quiet_waits)) {
        struct quiet_wait *w = list_first(&l->quiet_waits, struct quiet_wait, link);
        list_del(&w->link);
        w->done(w);
    }
    begin_some(s);
}

void server_long_tick(struct server *s, uint64_t now_ns)
{
    struct long_reads *l = &s->long_reads;

    server_long_step(s);
    while (l->nspare && now_ns > l->spare_at_ns + SPARE_KEPT_NS && !s->stopping)
        server_offload_short(s, free_spare, NULL, l->spare[--l->nspare].p);
}

int server_read_long(struct server *s, struct long_read *r)
{
    uint64_t most = r->user.n ? s->conf->user_long_reads : 0;

    r->queue = queue_of(&s->long_reads, r->user);
    if (most && r->queue->open >= most) {
        s->stats.long_reads_refused++;
        free(r);
        return ERR_TOO_MANY_REQUESTS;
    }
    r->queue->open++;
    r->server = s;
    etcdserverpb__response_header__init(&r->header);
    buf_init(&r->answer, ANSWER_BYTES_MAX);
    list_add_tail(&r->queue->waiting, &r->link);
    begin_some(s);
    return 0;
}

void server_read_long_cancel(struct long_read *r)
{
    r->canceled = true;
    if (r->store)
        return;
    list_del(&r->link);
    end(r, ERR_CANCELED);
}

void server_when_quiet(struct server *s, struct quiet_wait *w)
{
    list_add_tail(&s->long_reads.quiet_waits, &w->link);
    server_long_step(s);
}

struct arena *server_scratch(struct server *s)
{
    return &s->long_reads.scratch;
}

void server_long_init(struct server *s)
{
    arena_init(&s->long_reads.scratch, ANSWER_ARENA_BYTES);
    list_init(&s->long_reads.queues);
    list_init(&s->long_reads.quiet_waits);
}

void server_long_free(struct server *s)
{
    arena_deinit(&s->long_reads.scratch);
    while (s->long_reads.nspare)
        buf_deinit(&s->long_reads.spare[--s->long_reads.nspare]);
}
