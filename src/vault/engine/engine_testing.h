/*
 * engine_testing: what the tests of engines share: one engine mounted on a store in memory, and
 * requests in one line. Included by each test program behind cmocka.h.
 */
#ifndef VAULT_ENGINE_ENGINE_TESTING_H
#define VAULT_ENGINE_ENGINE_TESTING_H

#include "crypto/digest.h"
#include "vault/core/vault.h"
#include "vault/store/barrier_testing.h"

#define RIG_START_S 1690000000 /* 2023-07-22 */

struct rig {
    struct vault vault;
    struct clock clock;
    struct clock_manual time;
    const struct engine *engine;
    const struct mount *mount; /* NULL: engines that never look at theirs */
    const struct peer *peer;
    struct arena arena;
    struct request rq; /* the last one, its answer readable until the next */
    int result;
};

UNUSED static void rig_forget(struct rig *g)
{
    memo_release(g->vault.memo, &g->rq.held);
    arena_reset(&g->arena);
    g->rq = (struct request){0};
}

UNUSED static struct rig *rig_new(const struct engine *engine)
{
    struct store_conf conf = {.volatile_ = true};
    struct rig *g = xcalloc(1, sizeof(*g));

    g->engine = engine;
    g->time.wall_ns = RIG_START_S * NS_PER_S;
    g->clock = clock_manual_use(&g->time);
    arena_init(&g->arena, REQUEST_ARENA_BYTES);
    g->vault.clock = &g->clock;
    assert_int_equal(store_open(&conf, &g->vault.store, NULL), 0);
    g->vault.barrier = open_test_barrier(g->vault.store, g->time.wall_ns);
    g->vault.memo = memo_new(MEMO_ENTRIES_MAX);
    return g;
}

UNUSED static void rig_free(struct rig *g)
{
    rig_forget(g);
    memo_free(g->vault.memo);
    barrier_free(g->vault.barrier);
    store_close(g->vault.store);
    arena_deinit(&g->arena);
    free(g);
}

/* What the core makes of a handler's result. */
UNUSED static int rig_status(const struct rig *g)
{
    const struct response *a = &g->rq.resp;

    if (g->result == REQ_FAILED || (g->result == 0 && a->status))
        return a->status;
    if (g->result == REQ_NOTHING)
        return g->rq.op == OP_READ || g->rq.op == OP_LIST ? 404 : 204;
    if (g->result < 0)
        return 500;
    return a->data ? 200 : 204;
}

/* One request through route, handler and commit. Returns its HTTP status. */
UNUSED static int rig_call(struct rig *g, enum vault_op op, const char *path, const char *body)
{
    int r;

    rig_forget(g);
    g->rq.op = op;
    g->rq.rest = slice_str(path);
    assert_int_equal(vault_internal_begin(&g->vault, &g->arena, &g->rq), 0);
    g->rq.view = view_sub(&g->rq.root, "logical/rig/");
    g->rq.mount = g->mount;
    g->rq.peer = g->peer;
    if (body)
        assert_int_equal(json_parse_object(&g->arena, slice_str(body), &g->rq.data, NULL), 0);
    r = route_resolve(&g->rq, g->engine);
    if (r == 0)
        r = route_run(&g->rq);
    g->result = vault_internal_end(&g->rq, r);
    return rig_status(g);
}

UNUSED static void rig_tick(struct rig *g)
{
    rig_forget(g);
    assert_int_equal(vault_internal_begin(&g->vault, &g->arena, &g->rq), 0);
    g->rq.view = view_sub(&g->rq.root, "logical/rig/");
    g->rq.mount = g->mount;
    assert_int_equal(vault_internal_end(&g->rq, g->engine->tick(&g->rq)), 0);
}

/* The answer's parts, as C strings of the caller's. */
UNUSED static char *text_of(struct slice s)
{
    return xasprintf("%.*s", (int)s.n, s.n ? (const char *)s.p : "");
}
UNUSED static char *rig_str(struct rig *g, const char *key)
{
    return text_of(json_get_str(g->rq.resp.data, key));
}
UNUSED static int64_t rig_i64(struct rig *g, const char *key)
{
    return json_get_i64(g->rq.resp.data, key, -12345);
}
UNUSED static bool rig_bool(struct rig *g, const char *key)
{
    return json_get_bool(g->rq.resp.data, key, false);
}

/* Fails with the given status and text as the only error. */
UNUSED static void rig_refuses(struct rig *g, int status, const char *text, enum vault_op op,
                               const char *path, const char *body)
{
    cleanup_free char *said = NULL;

    rig_call(g, op, path, body);
    assert_non_null(g->rq.resp.errors);
    said = text_of(g->rq.resp.errors->first->text);
    assert_string_equal(said, text);
    assert_int_equal(rig_status(g), status);
}

/* Goes well with an answer, or, for status 204, without one. */
UNUSED static void rig_does(struct rig *g, int status, enum vault_op op, const char *path,
                            const char *body)
{
    int got = rig_call(g, op, path, body);

    if (got != status && g->rq.resp.errors)
        print_error("%s: %.*s\n", path, (int)g->rq.resp.errors->first->text.n,
                    (const char *)g->rq.resp.errors->first->text.p);
    assert_int_equal(got, status);
}

#endif
