/* routes_testing: every route of every engine, so that no new one is forgotten. Behind cmocka.h. */
#ifndef VAULT_SERVER_ROUTES_TESTING_H
#define VAULT_SERVER_ROUTES_TESTING_H

#include "base/log.h"
#include "vault/server/way_testing.h"

/* All routes of all engines, each engine at a place of its own. */
struct place {
    const struct engine *engine;
    char base[64]; /* "auth/userpass/" */
};

static void place_of(const struct engine *e, struct place *ret)
{
    static const struct {
        const char *type, *base;
    } fixed[] = {{"system", "sys/"},
                 {"cubbyhole", "cubbyhole/"},
                 {"identity", "identity/"},
                 {"token", "auth/token/"}};

    ret->engine = e;
    snprintf(ret->base, sizeof ret->base, "%sat-%s%d/", e->auth ? "auth/" : "", e->type,
             e->version);
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        if (!strcmp(e->type, fixed[i].type))
            snprintf(ret->base, sizeof ret->base, "%s", fixed[i].base);
}

static int set_up_all(void **state)
{
    struct place p;

    log_set_level(LOG_WARN); /* thousands are refused */
    set_up(state);
    struct world *w = *state;
    for (const struct engine *const *e = engines; *e; e++) {
        place_of(*e, &p);
        if (!strstr(p.base, "at-"))
            continue;
        const char *path = text(arena_fmt(&w->arena, "sys/%s%.*s", (*e)->auth ? "" : "mounts/",
                                          (int)strlen(p.base) - 1, p.base));
        const char *body =
            text(arena_fmt(&w->arena, "{\"type\":\"%s\",\"options\":{\"version\":\"%d\"}}",
                           (*e)->type, (*e)->version));
        assert_int_equal(call(w, w->root, "POST", path, body), 204);
    }
    return 0;
}

typedef void visit_fn(struct world *w, const struct place *p, const struct route *r);

static void visit_table(struct world *w, bool anon, const struct place *p, const struct route *r,
                        visit_fn *fn)
{
    for (; r && r->pattern; r++)
        if ((anon || !r->anon) && (!r->there || r->there(w->v))) {
            fn(w, p, r);
            arena_reset(&w->arena);
        }
}

/* anon: those too that need no token. */
static void visit_all(struct world *w, bool anon, visit_fn *fn)
{
    struct place p;

    for (const struct engine *const *e = engines; *e; e++) {
        place_of(*e, &p);
        visit_table(w, anon, &p, (*e)->routes, fn);
        for (const struct route *const *more = (*e)->more; more && *more; more++)
            visit_table(w, anon, &p, *more, fn);
    }
}

static bool finds_any_case(const struct route *r, struct slice capture)
{
    for (const struct field *f = r->fields; f && f->name; f++)
        if (slice_eq_str(capture, f->name))
            return f->type == F_LOWER || f->type == F_NAME;
    return false;
}

/* A path that the route serves: its names that are found in any case are word. */
UNUSED static const char *path_for(struct world *w, const struct place *p, const struct route *r,
                                   const char *word, bool *ret_any_case)
{
    struct slice path = slice_str(p->base), rest = slice_str(r->pattern);

    if (rest.n && rest.p[rest.n - 1] == '?')
        rest.n -= 2;
    while (rest.n) {
        const uint8_t *slash = memchr(rest.p, '/', rest.n);
        struct slice seg = slice_of(rest.p, slash ? (size_t)(slash - rest.p) : rest.n);
        bool name = seg.n && strchr(":@*", seg.p[0]);
        bool any = name && finds_any_case(r, slice_skip(seg, 1));
        *ret_any_case |= any;
        if (name)
            seg = slice_str(any ? word : "x1");
        path =
            arena_fmt(&w->arena, "%s%.*s%s", text(path), (int)seg.n, text(seg), slash ? "/" : "");
        rest = slice_skip(rest, slash ? (size_t)(slash - rest.p) + 1 : rest.n);
    }
    return text(path);
}

UNUSED static const char *const methods[] = {"GET", "LIST", "POST", "PATCH", "DELETE"};

UNUSED static bool has_method(const struct route *r, size_t i)
{
    const void *handlers[] = {(const void *)r->read, (const void *)r->list, (const void *)r->write,
                              (const void *)r->patch, (const void *)r->del};

    return handlers[i];
}

#endif
