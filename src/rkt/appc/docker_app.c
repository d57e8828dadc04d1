/*
 * docker_app: the part of Docker's configuration that says how to run the image.
 */
#include "rkt/appc/docker_internal.h"

#include <ctype.h>
#include <stdio.h>

#include "base/map.h"
#include "rkt/appc/expect.h"
#include "rkt/appc/types.h"

static int words_of(const struct docker_convert *c, const char *key, const char ***ret)
{
    const struct json *v = go_member(c->config, key);
    const struct place config = {.key = "config"}, at = {&config, key, 0};

    *ret = NULL;
    return v ? shape_read_strs(&c->rd, &at, v, ret) : 0;
}

static int convert_exec(const struct docker_convert *c)
{
    const char **entrypoint = NULL, **cmd;
    int r = docker_entrypoint(c) ? words_of(c, "Entrypoint", &entrypoint) : 0;

    if (r == 0)
        r = words_of(c, "Cmd", &cmd);
    if (r < 0)
        return r;
    c->app->exec = words_join(c->rd.a, entrypoint, cmd);
    return c->app->exec ? 0 : docker_full(c);
}

/* "", "USER" and "USER:GROUP". */
static int convert_user(const struct docker_convert *c)
{
    const char *user;
    int r = docker_text(c, c->config, "User", &user);

    if (r < 0)
        return r;
    size_t n = strcspn(user, ":");
    const char *name = n ? arena_dup(c->rd.a, user, n) : "0";
    c->app->user = name;
    c->app->group = user[n] && user[n + 1] ? user + n + 1 : name;
    return name ? 0 : docker_full(c);
}

/* "NAME=VALUE" each. Anything else sets no variable, and is left out. */
static int convert_env(const struct docker_convert *c)
{
    const char **env;
    int r = words_of(c, "Env", &env);

    for (; r == 0 && env && *env; env++) {
        size_t n = strcspn(*env, "=");
        if (!(*env)[n] || expect_any_variable(slice_of(*env, n)))
            continue;
        const char *name = arena_dup(c->rd.a, *env, n);
        if (!name || ac_pairs_set(c->rd.a, &c->app->env, name, *env + n + 1) < 0)
            return docker_full(c);
    }
    return r;
}

static int convert_working_dir(const struct docker_convert *c)
{
    const char *dir;
    int r = docker_text(c, c->config, "WorkingDir", &dir);

    if (r < 0 || !*dir)
        return r;
    if (*dir != '/') { /* relative to the root, as Docker has it */
        struct json *absolute = json_fmt(c->rd.a, "/%s", dir);
        dir = absolute ? (const char *)absolute->text.p : NULL;
    }
    c->app->working_dir = dir;
    return dir ? 0 : docker_full(c);
}

static bool mount_point_named(const struct ac_app *app, const char *name)
{
    for (size_t i = 0; i < app->nmount_points; i++)
        if (strcmp(app->mount_points[i].name, name) == 0)
            return true;
    return false;
}

/* Resolves each ".." of an absolute path by the text alone. */
static void resolve_dots(char *path)
{
    char *to = path;

    for (const char *from = path; *from;) {
        const struct slice part = slice_of(from, 1 + strcspn(from + 1, "/"));
        from += part.n;
        if (slice_eq_str(part, "/.."))
            to = memrchr(path, '/', (size_t)(to - path)) ?: path;
        else if (part.n > 1 && !slice_eq_str(part, "/."))
            to = (char *)memmove(to, part.p, part.n) + part.n;
    }
    *to = 0;
}

/* So much of a path names its volume. With the app's name before it, that is a file's name. */
#define VOLUME_NAME_CHARS 160

/* "volume-a-b" of "/a/b"; with "-2", "-3"... when it is taken ("/a-b"). A path on which nothing can
 * be mounted is left out. */
static int add_mount_point(const struct docker_convert *c, struct slice key)
{
    cleanup_free char *path =
        xasprintf("%s%.*s", key.n && key.p[0] == '/' ? "" : "/", (int)key.n, key.p);
    char text[AC_NAME_MAX], name[AC_NAME_MAX];

    if (strstr(path, "/.."))
        resolve_dots(path);
    if (!*path || !ac_mount_target_allowed(path))
        return 0;
    for (unsigned i = 1; i == 1 || mount_point_named(c->app, name); i++) {
        int n = snprintf(text, sizeof text, "volume-%.*s", VOLUME_NAME_CHARS, path);
        if (i > 1)
            snprintf(text + n, sizeof text - (size_t)n, "-%u", i);
        (void)ac_name_from(slice_str(text), name); /* It has a word, and is short enough. */
    }
    struct ac_mount_point *point = &c->app->mount_points[c->app->nmount_points++];
    *point = (struct ac_mount_point){.name = arena_dup(c->rd.a, name, strlen(name)),
                                     .path = arena_dup(c->rd.a, path, strlen(path))};
    return point->name && point->path ? 0 : docker_full(c);
}

#define VOLUMES_MAX 256 /* of one image: each name is compared with those before */

static int convert_volumes(const struct docker_convert *c)
{
    const struct json *volumes = go_member(c->config, "Volumes");
    int r = 0;

    if (!volumes || volumes->n == 0)
        return 0;
    if (volumes->n > VOLUMES_MAX)
        return err_set(c->rd.e, ERR_LIMIT, "the image has %zu volumes, at most %d are allowed",
                       volumes->n, VOLUMES_MAX);
    c->app->mount_points = arena_alloc(c->rd.a, volumes->n * sizeof(*c->app->mount_points));
    if (!c->app->mount_points)
        return docker_full(c);
    json_each (it, volumes)
        if (r == 0)
            r = add_mount_point(c, it->key);
    return r;
}

/* "80", "80/tcp", "8000-8010/udp". */
static int read_port(const struct docker_convert *c, const char *text, struct ac_port *ret)
{
    unsigned first = 0, last = 0;
    char protocol[8] = "tcp", name[AC_NAME_MAX];
    int n = 0, seen = sscanf(text, "%5u%n-%5u%n", &first, &n, &last, &n);

    if (seen < 2)
        last = first;
    const char *rest = text + n;
    if (*rest == '/' && strlen(rest) < sizeof protocol)
        memcpy(protocol, rest + 1, strlen(rest));
    for (char *p = protocol; *p; p++)
        *p = (char)tolower((unsigned char)*p);
    if (seen < 1 || (*rest && *rest != '/') || strlen(rest) >= sizeof protocol ||
        expect_protocol(slice_str(protocol)) || first == 0 || last < first || last > 65535)
        return ERR_MALFORMED;
    int length = last > first ? snprintf(name, sizeof name, "%u-%u-%s", first, last, protocol)
                              : snprintf(name, sizeof name, "%u-%s", first, protocol);
    *ret = (struct ac_port){.name = arena_dup(c->rd.a, name, (size_t)length),
                            .protocol = arena_dup(c->rd.a, protocol, strlen(protocol)),
                            .port = first,
                            .count = last - first + 1};
    return ret->name && ret->protocol ? 0 : docker_full(c);
}

int docker_port_of_name(struct arena *a, const char *name, struct ac_port *ret)
{
    const struct docker_convert c = {.rd = {.a = a}};
    cleanup_free char *text = xstrdup(name);
    char *dash = strrchr(text, '-');

    if (!dash)
        return ERR_MALFORMED;
    *dash = '/';
    return read_port(&c, text, ret);
}

/* "80" and "80/tcp" are the same port, and have the same name. */
static bool port_is_there(const struct ac_app *app, const struct ac_port *port)
{
    for (size_t i = 0; i < app->nports; i++)
        if (app->ports[i].port == port->port && app->ports[i].count == port->count &&
            strcmp(app->ports[i].protocol, port->protocol) == 0)
            return true;
    return false;
}

#define PORTS_MAX 20000 /* of one image: media servers expose 10000 in a row */

/* ExposedPorts only describes the image, so what is no port is left out, and so is a list that is
 * too long. */
static int convert_ports(const struct docker_convert *c)
{
    const struct json *ports = go_member(c->config, "ExposedPorts");
    struct ac_app *app = c->app;

    if (!ports || ports->n == 0 || ports->n > PORTS_MAX)
        return 0;
    app->ports = arena_alloc(c->rd.a, ports->n * sizeof(*app->ports));
    if (!app->ports)
        return docker_full(c);
    json_each (it, ports) {
        const char *text = arena_dup(c->rd.a, it->key.p, it->key.n);
        int r = text ? read_port(c, text, &app->ports[app->nports]) : docker_full(c);
        if (r < 0 && r != ERR_MALFORMED)
            return r;
        app->nports += r == 0 && !port_is_there(app, &app->ports[app->nports]);
    }
    return 0;
}

/* As Go reads them, null is an empty text, and the last label of a name counts. */
static int convert_user_labels(const struct docker_convert *c)
{
    const struct json *labels = go_member(c->config, "Labels");
    struct ac_pairs *to = &c->app->user_labels;
    struct map seen;

    if (!labels || labels->kind != JSON_OBJ || labels->n == 0)
        return 0;
    to->v = arena_alloc(c->rd.a, labels->n * sizeof *to->v);
    map_init(&seen, (uint64_t[2]){0, 0});
    json_each (it, labels) {
        const char *name = arena_dup(c->rd.a, it->key.p, it->key.n);
        if (!to->v || !name)
            break;
        struct ac_pair *pair = map_get(&seen, slice_str(name)) ?: &to->v[to->n++];
        *pair =
            (struct ac_pair){name, it->text.n ? arena_dup(c->rd.a, it->text.p, it->text.n) : ""};
        map_put(&seen, slice_str(name), pair);
    }
    map_deinit(&seen);
    return arena_failed(c->rd.a) ? docker_full(c) : 0;
}

int docker_convert_app(struct docker_convert *c)
{
    static int (*const steps[])(const struct docker_convert *c) = {
        convert_exec,    convert_user,  convert_env,         convert_working_dir,
        convert_volumes, convert_ports, convert_user_labels,
    };
    int r = 0;

    c->app = arena_alloc(c->rd.a, sizeof(*c->app));
    if (!c->app)
        return docker_full(c);
    *c->app = (struct ac_app){0};
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(steps); i++)
        r = steps[i](c);
    c->to->app = c->app;
    return r;
}
