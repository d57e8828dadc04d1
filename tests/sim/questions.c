/* What members ask each other beside the messages of raft: renewals of leases, hashes, versions.
 * The pages of the peer port answer; question and answer may each be late or lost. */
#include "life.h"

#include "etcd/api/peer_pages.h"

/* Stays to the end of the life, for either side may crash. */
struct peers_question {
    struct node *from, *to;
    unsigned start;                                         /* of from */
    void (*done)(void *ctx, int status, struct slice body); /* NULL: nobody waits any more */
    void *ctx;
    struct http_request request;
    struct http_exchange exchange;
    int status;
    struct slice answer;
};

static struct slice copy_of(struct slice s)
{
    return s.n ? slice_of(memcpy(xmalloc(s.n), s.p, s.n), s.n) : SLICE_EMPTY;
}

/* e->b: with the answer; else its time is up. */
static void on_end(struct life *l, struct event *e)
{
    struct peers_question *q = (void *)(uintptr_t)e->a;
    void (*done)(void *ctx, int status, struct slice body) = q->done;

    q->done = NULL;
    if (!done || q->start != q->from->start)
        return;
    done(q->ctx, e->b ? q->status : ERR_UNAVAILABLE, e->b ? q->answer : SLICE_EMPTY);
    server_turn(q->from->server);
}

static void reply(struct http_exchange *x, int status, const struct http_header *headers, size_t n,
                  struct slice body)
{
    struct peers_question *q = container_of(x, struct peers_question, exchange);
    struct life *l = q->from->life;

    if (network_loses(l, q->to, q->from))
        return;
    q->status = status;
    q->answer = copy_of(body);
    /* In some lives, members seem to be of release 0.3 to each other, and compare hashes. */
    char *sums = body.n ? memmem(q->answer.p, body.n, "\"sums\"", 6) : NULL;
    if (sums && l->seed % 3 == 2)
        sums[1] = '-';
    struct event *e = event_add(l, node_now(q->to) + network_delay_ns(l), on_end, q->from);
    e->a = (uintptr_t)q;
    e->b = true;
}

static void on_asked(struct life *l, struct event *e)
{
    struct peers_question *q = (void *)(uintptr_t)e->a;

    peer_pages_handle(q->to->server, &q->exchange);
    server_turn(q->to->server);
}

struct peers_question *question_ask(struct node *from, uint64_t id, const char *method,
                                    const char *path, struct slice body, uint32_t timeout_ms,
                                    void (*done)(void *ctx, int status, struct slice body),
                                    void *ctx)
{
    static const struct http_exchange_ops ops = {.reply = reply};
    struct life *l = from->life;
    struct peers_question *q = xmalloc(sizeof *q);

    *q = (struct peers_question){.from = from,
                                 .to = network_node(l, id),
                                 .start = from->start,
                                 .done = done,
                                 .ctx = ctx,
                                 .request = {.method = slice_str(method),
                                             .path = copy_of(slice_str(path)),
                                             .body = copy_of(body)},
                                 .exchange = {.ops = &ops, .req = &q->request}};
    if (from->queries_to_lose && !l->calm)
        from->queries_to_lose--;
    else if (!network_loses(l, from, q->to))
        event_add(l, node_now(from) + network_delay_ns(l), on_asked, q->to)->a = (uintptr_t)q;
    event_add(l, node_now(from) + timeout_ms * NS_PER_MS, on_end, from)->a = (uintptr_t)q;
    return q;
}

void question_cancel(struct peers_question *q)
{
    q->done = NULL;
}
