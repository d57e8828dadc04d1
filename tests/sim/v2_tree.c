/* A client that builds and removes directories of the v2 API, and gives nodes times to live. What
 * it hears is not judged: check.c compares the members' trees, and clients.c has keys of its own.
 */
#include "life.h"

#define TTL_MAX_MS 6000

static void ignore(void *ctx, int code, const ProtobufCMessage *response)
{
}

static void on_write(struct life *l, struct event *e)
{
    static const char *const paths[] = {"/1/a", "/1/a/b", "/1/a/b/c", "/1/a/_d", "/1/e", "/1/e/f"};
    static const enum v2_method methods[] = {V2_PUT, V2_PUT, V2_PUT, V2_POST, V2_DELETE};
    struct v2_request r = {.method = methods[rng_below(&l->rng, ARRAY_LEN(methods))]};
    char value[24];

    snprintf(value, sizeof value, "%" PRIu64, l->numbers);
    r.path = slice_str(paths[rng_below(&l->rng, ARRAY_LEN(paths))]);
    r.dir = chance(l, 300);
    r.recursive = r.method == V2_DELETE && chance(l, 700);
    if (r.method != V2_DELETE && chance(l, 500)) /* No member's clock is far behind this. */
        r.expires_ns = (int64_t)(SIM_EPOCH_NS + l->now + between(l, 1, TTL_MAX_MS) * NS_PER_MS);
    r.refresh = r.method == V2_PUT && r.expires_ns && chance(l, 300);
    r.has_prev_exist = r.prev_exist = r.method == V2_PUT && chance(l, 200);
    if (r.method != V2_DELETE && !r.dir && !r.refresh)
        r.value = slice_str(value);
    (void)v2_propose(e->node->server, &r, ignore, NULL);
    server_turn(e->node->server);
}

static void on_next(struct life *l, struct event *e)
{
    struct node *n = node_any(l);

    if (l->calm)
        return;
    if (n)
        event_add(l, l->now, on_write, n);
    event_add(l, l->now + between(l, 1, 400) * NS_PER_MS, on_next, NULL);
}

int v2_propose(struct server *s, const struct v2_request *r, proposal_done *done, void *ctx)
{
    const char *why;

    return server_v2_may_write(s, &why) ? ERR_NOT_CAPABLE
                                        : server_v2_propose(s, r, done, ctx, NULL);
}

void v2_tree_start(struct life *l)
{
    if (l->weather.v2)
        event_add(l, between(l, 0, 10000) * NS_PER_MS, on_next, NULL);
}

static int count_mortal(void *ctx, struct slice path, struct slice name, const struct v2_node *node)
{
    *(size_t *)ctx += node->expires_ns != 0;
    return node->dir;
}

static int leave(void *ctx, const struct v2_node *dir)
{
    return 0;
}

size_t v2_tree_expiring(struct node *n)
{
    struct table_reader r = rows_reader(n->server->mvcc);
    struct v2_found top;
    size_t count = 0;

    if (v2_find(&r, SLICE_LIT(V2_KEYS), &top) != 0 ||
        v2_walk(&r, SLICE_LIT(V2_KEYS), &top.node,
                &(struct v2_visitor){count_mortal, leave, &count}) < 0)
        life_fail(n->life, "%s cannot read its v2 tree", n->name);
    return count;
}
