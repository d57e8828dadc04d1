/*
 * auth_testing: what the tests of auth methods share beside engine_testing.h: a mount, a peer, and
 * logins looked at from the outside. Included behind cmocka.h.
 */
#ifndef VAULT_AUTH_AUTH_TESTING_H
#define VAULT_AUTH_AUTH_TESTING_H

#include "vault/identity/lockout.h"
#include "vault/core/mount.h"
#include "vault/engine/engine_testing.h"

static struct mount rig_mount = {.path = SLICE_LIT("auth/rig/"),
                                 .uuid = SLICE_LIT("00000000-0000-0000-0000-000000000001"),
                                 .accessor = SLICE_LIT("auth_rig_1"),
                                 .auth = true};
static struct peer rig_peer;

/* With a mount, a client at 10.0.0.1, and what the engine does when it is mounted. */
UNUSED static struct rig *auth_rig(const struct engine *engine)
{
    struct rig *g = rig_new(engine);

    rig_mount.engine = engine;
    rig_mount.config = NULL;
    rig_peer = (struct peer){.addr = "10.0.0.1"};
    g->mount = &rig_mount;
    g->peer = &rig_peer;
    g->vault.conf.max_ttl_s = SYSTEM_TTL_S;
    g->vault.conf.default_ttl_s = SYSTEM_TTL_S;
    g->vault.lockout = lockout_new();
    if (engine->mounted) {
        assert_int_equal(vault_internal_begin(&g->vault, &g->arena, &g->rq), 0);
        g->rq.view = view_sub(&g->rq.root, "logical/rig/");
        assert_int_equal(vault_internal_end(&g->rq, engine->mounted(&g->rq)), 0);
    }
    return g;
}

UNUSED static void auth_rig_free(struct rig *g)
{
    lockout_free(g->vault.lockout);
    rig_free(g);
}

UNUSED static void rig_from(const char *addr)
{
    snprintf(rig_peer.addr, sizeof rig_peer.addr, "%s", addr);
}

UNUSED static void rig_later(struct rig *g, int64_t seconds)
{
    g->time.wall_ns += (uint64_t)seconds * NS_PER_S;
}

/* A login that is let in. The answer stays readable until the next call. */
UNUSED static const struct auth *rig_login(struct rig *g, const char *path, const char *body)
{
    rig_call(g, OP_UPDATE, path, body);
    if (!g->rq.resp.auth && g->rq.resp.errors)
        print_error("%s: %.*s\n", path, (int)g->rq.resp.errors->first->text.n,
                    (const char *)g->rq.resp.errors->first->text.p);
    assert_int_equal(g->result, 0);
    assert_non_null(g->rq.resp.auth);
    return g->rq.resp.auth;
}

/* The renewal of what a login gave: its status, and the refusal's text (the caller frees). */
UNUSED static int rig_renew(struct rig *g, const char *policies, const char *internal, char **ret)
{
    struct auth a = {0};
    struct json *list;

    *ret = NULL;
    rig_forget(g);
    assert_int_equal(vault_internal_begin(&g->vault, &g->arena, &g->rq), 0);
    g->rq.view = view_sub(&g->rq.root, "logical/rig/");
    g->rq.mount = g->mount;
    g->rq.peer = g->peer;
    assert_int_equal(json_parse_object(&g->arena, slice_str(internal), &a.internal, NULL), 0);
    assert_int_equal(json_parse(&g->arena, slice_str(policies), &list, NULL), 0);
    a.policies = arena_alloc(&g->arena, (list->n + 1) * sizeof *a.policies);
    json_each (p, list)
        a.policies[a.npolicies++] = p->text;
    g->result = vault_internal_end(&g->rq, g->engine->renew_auth(&g->rq, &a));
    if (g->rq.resp.errors)
        *ret = text_of(g->rq.resp.errors->first->text);
    return g->result == 0 ? 0 : rig_status(g);
}

UNUSED static void assert_text(struct slice got, const char *want)
{
    cleanup_free char *text = text_of(got);

    assert_string_equal(text, want);
}

/* ["a","b"] */
UNUSED static void assert_policies(const struct auth *a, const char *const *want)
{
    size_t n = 0;

    for (; want[n]; n++) {
        assert_true(n < a->npolicies);
        assert_text(a->policies[n], want[n]);
    }
    assert_int_equal(a->npolicies, n);
}

#endif
