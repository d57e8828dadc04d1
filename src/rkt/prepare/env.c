#include "rkt/prepare/env.h"

#include <stdio.h>

#include "base/map.h"
#include "rkt/appc/expect.h"

/* The slot of the index that has this name, or the free one where it belongs. */
static struct ac_pair **slot_of(const struct env *v, const char *name)
{
    const size_t size = 2 * v->room;
    size_t i = siphash13((const uint64_t[2]){0}, slice_str(name)) % size;

    while (v->index[i] && strcmp(v->index[i]->name, name) != 0)
        i = (i + 1) % size;
    return &v->index[i];
}

static struct ac_pair *find(const struct env *v, const char *name)
{
    return v->room ? *slot_of(v, name) : NULL;
}

/* The arrays double: what they had before stays in the arena, as much again at most. */
static int grow(struct env *v)
{
    const size_t room = v->room ? v->room * 2 : 32;
    struct ac_pair *more = arena_alloc(v->a, room * sizeof(*more));
    struct ac_pair **index = arena_alloc(v->a, 2 * room * sizeof(void *));

    if (!more || !index)
        return err_say(v->e, ERR_LIMIT, "the environment is too large");
    v->index = memset(index, 0, 2 * room * sizeof(void *));
    v->room = room;
    for (size_t i = 0; i < v->vars.n; i++) {
        more[i] = v->vars.v[i];
        *slot_of(v, more[i].name) = &more[i];
    }
    v->vars.v = more;
    return 0;
}

static int add(struct env *v, const char *name, const char *value)
{
    if (v->vars.n == ENV_VARS_MAX)
        return err_say(v->e, ERR_LIMIT, "more than %d environment variables", ENV_VARS_MAX);
    const int r = v->vars.n == v->room ? grow(v) : 0;
    if (r < 0)
        return r;
    v->vars.v[v->vars.n] = (struct ac_pair){name, value};
    *slot_of(v, name) = &v->vars.v[v->vars.n++];
    return 0;
}

int env_set(struct env *v, const char *name, const char *value)
{
    struct ac_pair *there = find(v, name);

    if (!there)
        return add(v, name, value);
    there->value = value;
    return 0;
}

int env_offer(struct env *v, const char *name, const char *value)
{
    return find(v, name) ? 0 : add(v, name, value);
}

int env_set_all(struct env *v, const struct ac_pairs *from)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < from->n; i++)
        r = env_set(v, from->v[i].name, from->v[i].value);
    return r;
}

/* One "NAME=VALUE" that has not been there. where: "" or " (file ...)". */
static int add_text(struct env *v, struct slice text, const char *where)
{
    const uint8_t *equals = text.n ? memchr(text.p, '=', text.n) : NULL;
    size_t n = equals ? (size_t)(equals - text.p) : 0;

    if (n == 0 || memchr(text.p, 0, text.n))
        return err_say(v->e, ERR_CONFIG, "environment variable must be specified as name=value%s",
                       where);
    const char *name = arena_dup(v->a, text.p, n);
    const char *value = arena_dup(v->a, text.p + n + 1, text.n - n - 1);
    if (!name || !value)
        return err_say(v->e, ERR_LIMIT, "the environment is too large%s", where);
    const char *expected = expect_variable(slice_str(name));
    if (expected)
        return err_say(v->e, ERR_CONFIG, "environment variable \"%.64s\"%s: expected %s", name,
                       where, expected);
    if (find(v, name))
        return err_say(v->e, ERR_CONFIG, "environment variable \"%.64s\" already set%s", name,
                       where);
    return add(v, name, value);
}

int env_parse_flags(struct arena *a, const char *const *items, struct ac_pairs *ret, struct err *e)
{
    struct env v = {.a = a, .e = e};
    int r = 0;

    for (; r == 0 && items && *items; items++)
        r = add_text(&v, slice_str(*items), "");
    *ret = v.vars;
    return r;
}

int env_parse_file(struct arena *a, struct slice text, const char *path, struct ac_pairs *ret,
                   struct err *e)
{
    struct env v = {.a = a, .e = e};
    char where[256];
    int r = 0;

    snprintf(where, sizeof where, " (file \"%.200s\")", path);
    while (r == 0 && text.n) {
        const uint8_t *end = memchr(text.p, '\n', text.n);
        struct slice line = slice_of(text.p, end ? (size_t)(end - text.p) : text.n);
        text = slice_skip(text, line.n + !!end);
        if (line.n && line.p[line.n - 1] == '\r')
            line.n--;
        if (line.n && line.p[0] != '#' && line.p[0] != ';')
            r = add_text(&v, line, where);
    }
    *ret = v.vars;
    return r;
}

/* By which a service manager speaks with the process that it has started: that is rkt. */
static bool is_managers(const char *name)
{
    static const char *const names[] = {"NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC",
                                        "LISTEN_PID",    "LISTEN_FDS",   "LISTEN_FDNAMES"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

/* What cannot be a variable of an app (bash's functions) stays behind. */
static int offer_all(struct env *v, const char *const *environment)
{
    int r = 0;

    for (; r == 0 && environment && *environment; environment++) {
        size_t n = strcspn(*environment, "=");
        const char *name = arena_dup(v->a, *environment, n);
        if (!name)
            return err_say(v->e, ERR_LIMIT, "the environment is too large");
        if ((*environment)[n] == '=' && !is_managers(name) && !expect_variable(slice_str(name)))
            r = env_offer(v, name, *environment + n + 1);
    }
    return r;
}

int env_complete(struct env *v, const char *app, const char *const *inherit)
{
    static const struct ac_pair defaults[] = {
        {"PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
        {"SHELL", "/bin/sh"},
    };
    int r = env_offer(v, "container", "rkt") ?: offer_all(v, inherit);

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(defaults); i++)
        r = env_offer(v, defaults[i].name, defaults[i].value);
    return r ?: env_set(v, "AC_APP_NAME", app);
}
