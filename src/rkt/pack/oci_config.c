/* oci_config: an image manifest in OCI's words. Pure. */
#include "base/rfc3339.h"
#include "rkt/appc/types.h"
#include "rkt/pack/build.h"

static struct json *words(struct arena *a, const char *const *v)
{
    struct json *list = json_arr(a);

    for (; v && *v; v++)
        json_add(list, json_cstr(a, *v));
    return list;
}

static struct json *map_of(struct arena *a, const struct ac_pairs *p)
{
    struct json *map = json_obj(a);

    for (size_t i = 0; i < p->n; i++)
        json_set_cstr(map, p->v[i].name, json_cstr(a, p->v[i].value));
    return map;
}

/* Sets a member that is not empty. */
static void set_some(struct json *obj, const char *key, struct json *v)
{
    if (v && v->n)
        json_set_cstr(obj, key, v);
}

static struct json *ports(struct arena *a, const struct ac_app *app)
{
    struct json *map = json_obj(a);

    for (size_t i = 0; i < app->nports; i++) {
        struct json *name = json_fmt(a, "%u/%s", app->ports[i].port, app->ports[i].protocol);
        if (name)
            json_set(map, name->text, json_obj(a));
    }
    return map;
}

static struct json *volumes(struct arena *a, const struct ac_app *app)
{
    struct json *map = json_obj(a);

    for (size_t i = 0; i < app->nmount_points; i++)
        json_set_cstr(map, app->mount_points[i].path, json_obj(a));
    return map;
}

static struct json *environment(struct arena *a, const struct ac_app *app)
{
    struct json *list = json_arr(a);

    for (size_t i = 0; i < app->env.n; i++)
        json_add(list, json_fmt(a, "%s=%s", app->env.v[i].name, app->env.v[i].value));
    return list;
}

/* "0:0" is what holds without a word. */
static struct json *user(struct arena *a, const struct ac_app *app)
{
    bool root = strcmp(app->user, "0") == 0 && strcmp(app->group, "0") == 0;
    return root ? NULL : json_fmt(a, "%s:%s", app->user, app->group);
}

static struct json *settings(struct arena *a, const struct build *b)
{
    const struct ac_app *app = b->manifest->app;
    struct json *c = json_obj(a);

    if (!app)
        return c;
    if (user(a, app))
        json_set_cstr(c, "User", user(a, app));
    set_some(c, "ExposedPorts", ports(a, app));
    set_some(c, "Env", environment(a, app));
    bool split = b->entrypoint || b->cmd;
    set_some(c, "Entrypoint", words(a, split ? b->entrypoint : (const char *const *)app->exec));
    set_some(c, "Cmd", words(a, b->cmd));
    set_some(c, "Volumes", volumes(a, app));
    if (app->working_dir)
        json_set_cstr(c, "WorkingDir", json_cstr(a, app->working_dir));
    set_some(c, "Labels", map_of(a, &b->manifest->annotations));
    return c;
}

static struct json *created(struct arena *a, int64_t seconds)
{
    char text[RFC3339_CHARS];

    rfc3339_write_seconds(seconds == TAR_KEEP_TIMES ? 0 : seconds, text);
    return json_fmt(a, "%s", text);
}

int build_oci_config(struct arena *a, const struct build *b, const char *diff_id, struct slice *ret,
                     struct err *e)
{
    const char *os = ac_pairs_get(&b->manifest->labels, "os");
    const char *arch = ac_pairs_get(&b->manifest->labels, "arch");
    struct json *c = json_obj(a), *rootfs = json_obj(a);

    arch = arch ? ac_arch_to_go(arch) : ac_go_arch();
    if (!arch)
        return err_say(e, ERR_USAGE, "OCI images have no word for architecture '%s'",
                       ac_pairs_get(&b->manifest->labels, "arch"));
    json_set_cstr(c, "created", created(a, b->mtime));
    json_set_cstr(c, "architecture", json_cstr(a, arch));
    json_set_cstr(c, "os", json_cstr(a, os ? os : ac_os()));
    json_set_cstr(c, "config", settings(a, b));
    json_set_cstr(rootfs, "type", json_cstr(a, "layers"));
    json_set_cstr(rootfs, "diff_ids", words(a, (const char *const[]){diff_id, NULL}));
    json_set_cstr(c, "rootfs", rootfs);
    *ret = json_text(a, c);
    return ret->p ? 0 : err_set(e, -ENOMEM, "the image's configuration is too large");
}
