/*
 * compose_app: what holds for one app.
 */
#include "base/buf.h"
#include "rkt/appc/app_options.h"
#include "rkt/appc/docker.h"
#include "rkt/appc/stopping.h"
#include "rkt/appc/types.h"
#include "rkt/prepare/compose_internal.h"
#include "rkt/prepare/env.h"
#include "rkt/prepare/image_fit.h"
#include "rkt/prepare/limits.h"
#include "rkt/prepare/volume.h"

/* The last part of the image's name, or what the user calls it. */
static int name_app(const struct compose *c, const struct app_wish *wish, const struct image *image,
                    const char **ret)
{
    const char *slash = strrchr(image->manifest.name, '/');
    char name[AC_NAME_MAX];

    *ret = wish->flags.name;
    if (*ret)
        return ac_name_valid(slice_str(*ret)) && strlen(*ret) < AC_NAME_MAX
                   ? 0
                   : err_say(c->e, ERR_CONFIG,
                             "--name: expected at most %d lower-case letters and digits, with "
                             "'-' between them, found \"%.64s\"",
                             AC_NAME_MAX - 1, *ret);
    if (ac_name_from(slice_str(slash ? slash + 1 : image->manifest.name), name) < 0)
        return err_say(c->e, ERR_CONFIG, "no app name can be made of \"%s\": give one with --name",
                       image->manifest.name);
    *ret = arena_dup(c->a, name, strlen(name));
    return *ret ? 0 : compose_full(c);
}

/* --exec is one word, blanks and all; the words after "--" follow it. */
static int set_exec(const struct compose *c, const struct app_wish *wish, const struct image *image,
                    struct ac_app *app)
{
    struct ac_app only = {.exec = (const char *[]){wish->flags.exec, NULL}};
    const struct image_manifest replaced = {.app = &only};

    app->exec = image_exec(c->a, wish->flags.exec ? &replaced : &image->manifest, wish->args);
    if (!app->exec)
        return compose_full(c);
    if (!app->exec[0])
        return err_say(c->e, ERR_CONFIG,
                       "image \"%s\" has no command to run: give one with --exec=PATH",
                       image->manifest.name);
    return 0;
}

static int set_gids(const struct compose *c, const char *const *list, struct ac_app *app)
{
    app->ngids = 0;
    app->gids = compose_room(c, words_count(list), sizeof(*app->gids));
    for (; app->gids && *list; list++) {
        char *end;
        unsigned long gid = strtoul(*list, &end, 10);
        if (**list < '0' || **list > '9' || *end || gid >= UINT32_MAX)
            return err_say(c->e, ERR_CONFIG,
                           "--supplementary-gids: expected numbers, found \"%.32s\"", *list);
        app->gids[app->ngids++] = (uint32_t)gid;
    }
    return app->gids ? 0 : compose_full(c);
}

int compose_pairs(const struct compose *c, const char *flag, words list, struct ac_pairs *to)
{
    for (; list && *list; list++) {
        size_t n = strcspn(*list, "=");
        const char *name = arena_dup(c->a, *list, n);
        if (!(*list)[n] || n == 0)
            return err_say(c->e, ERR_CONFIG, "--%s: expected NAME=VALUE, found \"%.64s\"", flag,
                           *list);
        if (!name || ac_pairs_set(c->a, to, name, *list + n + 1) < 0)
            return compose_full(c);
    }
    return 0;
}

static int set_env(const struct compose *c, const struct app_flags *f, const char *name,
                   struct ac_app *app)
{
    struct env v = {.a = c->a, .e = c->e};
    struct ac_pairs own = {0};
    int r = f ? env_parse_flags(c->a, f->env, &own, c->e) : 0;

    if (r == 0)
        r = env_set_all(&v, &app->env);
    if (r == 0)
        r = env_set_all(&v, &own);
    if (r == 0)
        r = env_set_all(&v, &c->env);
    if (r == 0)
        r = env_complete(&v, name, c->inherit);
    app->env = v.vars;
    return r;
}

/* The app's own mounts win over those of all apps at the same path. */
static int set_mounts(const struct compose *c, const struct app_flags *f, struct pod_app *pa)
{
    const words lists[] = {f->mounts, c->flags->mounts};
    size_t own = words_count(f->mounts);
    int r = 0;

    pa->mounts =
        compose_room(c, own + words_count(c->flags->mounts) + c->nmounts, sizeof(*pa->mounts));
    if (!pa->mounts)
        return compose_full(c);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        for (const char *const *text = lists[i]; r == 0 && text && *text; text++) {
            struct ac_mount *mount = &pa->mounts[pa->nmounts];
            bool taken = false;
            r = mount_parse(c->a, *text, mount, c->e);
            for (size_t k = 0; r == 0 && i == 1 && k < own; k++)
                taken |= strcmp(pa->mounts[k].path, mount->path) == 0;
            pa->nmounts += !taken;
        }
    }
    for (size_t i = 0; i < c->nmounts; i++)
        pa->mounts[pa->nmounts++] = c->mounts[i];
    return r;
}

/* Every app gets its limits here, whichever way it comes into the pod. given: as rights_decide has
 * it. of_image: the section `app` is the image's, and not the user's own. */
static int set_limits(const struct compose *c, const struct app_flags *given, bool of_image,
                      const struct image *image, struct composed *ret, size_t i)
{
    static const struct app_flags none = {0};
    struct app_limits limits;
    int r = limits_apply(c->a, given ? given : &none, c->flags->best_effort_limits,
                         ret->manifest.apps[i].app, &limits, c->e);

    if (r < 0 || !of_image)
        return r;
    ret->keep_filter[i] = rights_keep_filter(image, given);
    if (!limits.no_new_privs)
        r = limits_set_gain(c->a, ret->manifest.apps[i].app, rights_may_gain(image), c->e);
    if (r < 0)
        return r;
    return rights_decide(image, given, &limits, &ret->rights, c->e);
}

/* These flags reach stage1 as annotations, and take the place of the image's. */
static int set_process(const struct compose *c, const struct app_flags *f, struct pod_app *pa)
{
    const struct ac_pair rows[] = {{DOCKER_STOP, f->stop_signal},
                                   {DOCKER_STOP_TIMEOUT, f->stop_timeout},
                                   {AC_PID1, f->pid1 ? "true" : NULL}};

    if (f->stop_signal && !stop_signal_parse(f->stop_signal))
        return err_say(c->e, ERR_CONFIG,
                       "--stop-signal: expected a signal such as TERM or 15, found \"%.32s\"",
                       f->stop_signal);
    if (f->stop_timeout && stop_timeout_parse(f->stop_timeout, &(uint64_t){0}) < 0)
        return err_say(c->e, ERR_CONFIG,
                       "--stop-timeout: expected seconds or a duration such as 2m, found \"%.32s\"",
                       f->stop_timeout);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (rows[i].value && ac_pairs_set(c->a, &pa->annotations, rows[i].name, rows[i].value) < 0)
            return compose_full(c);
    return 0;
}

/* Adds the words to an annotation, each as a line. */
static int add_lines(const struct compose *c, const char *name, words list, struct pod_app *pa)
{
    cleanup_buf struct buf text = {.max = MANIFEST_MAX};

    if (!list)
        return 0;
    int r = buf_append_str(&text, ac_pairs_get(&pa->annotations, name) ?: "");
    for (; r == 0 && *list; list++) {
        if (strchr(*list, '\n'))
            return err_say(c->e, ERR_CONFIG, "--%s: a value has a line break",
                           strchr(name, '/') + 1);
        r = buf_printf(&text, "%s\n", *list);
    }
    const char *value = r < 0 ? NULL : arena_dup(c->a, text.n ? (void *)text.p : "", text.n);
    return !value || ac_pairs_set(c->a, &pa->annotations, name, value) < 0 ? compose_full(c) : 0;
}

/* app_options_read says what is wrong with these. */
static int set_options(const struct compose *c, const struct app_flags *f, struct pod_app *pa)
{
    const struct ac_pair rows[] = {
        {AC_STDIN, f->streams[0]},  {AC_STDOUT, f->streams[1]},
        {AC_STDERR, f->streams[2]}, {AC_STDIN_ONCE, f->stdin_once ? "true" : NULL},
        {AC_LOG_PATH, f->log_path}, {AC_PID, f->pid},
        {AC_APPARMOR, f->apparmor}, {AC_PRIVILEGED, f->privileged ? "true" : NULL}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (rows[i].value && ac_pairs_set(c->a, &pa->annotations, rows[i].name, rows[i].value) < 0)
            return compose_full(c);
    const int r = add_lines(c, AC_AMBIENT_CAPS, f->ambient_caps, pa)
                      ?: add_lines(c, AC_MOUNT_OPTIONS, f->mount_options, pa);
    if (r < 0)
        return r;
    return add_lines(c, AC_MASKED_PATHS, f->masked_paths, pa)
               ?: add_lines(c, AC_READ_ONLY_PATHS, f->read_only_paths, pa)
                      ?: add_lines(c, AC_CGROUP_CONF, f->cgroup_conf, pa);
}

/* The files are written anew with one line for each, so that updates do not add up. */
int compose_limits(const struct compose *c, const struct app_flags *f, struct pod_app *app)
{
    const struct app_flags limits = {
        .memory = f->memory, .cpu = f->cpu, .cpu_shares = f->cpu_shares};
    struct app_options o;
    int r = limits_apply(c->a, &limits, false, app->app, &(struct app_limits){0}, c->e);

    r = r ?: add_lines(c, AC_CGROUP_CONF, f->cgroup_conf, app) ?: app_options_read(c->a, app, &o, c->e);
    if (r < 0 || !f->cgroup_conf)
        return r;
    r = ac_pairs_set(c->a, &app->annotations, AC_CGROUP_CONF, "");
    for (size_t i = 0; r == 0 && i < o.cgroup_conf.n; i++) {
        cleanup_free char *line =
            xasprintf("%s=%s", o.cgroup_conf.v[i].name, o.cgroup_conf.v[i].value);
        r = add_lines(c, AC_CGROUP_CONF, (const char *const[]){line, NULL}, app);
    }
    return r;
}

static int set_flags(const struct compose *c, const struct app_flags *f, struct pod_app *pa)
{
    struct ac_app *app = pa->app;
    int r = f->gids ? set_gids(c, f->gids, app) : 0;

    app->user = f->user ? f->user : app->user;
    app->group = f->group ? f->group : app->group;
    app->working_dir = f->working_dir ? f->working_dir : app->working_dir;
    pa->read_only_rootfs = f->read_only_rootfs;
    if (r == 0)
        r = compose_pairs(c, "annotation", f->annotations, &pa->annotations);
    if (r == 0)
        r = set_process(c, f, pa) ?: set_options(c, f, pa);
    if (r == 0)
        r = compose_pairs(c, "user-annotation", f->user_annotations, &app->user_annotations);
    if (r == 0)
        r = compose_pairs(c, "user-label", f->user_labels, &app->user_labels);
    return r == 0 ? set_mounts(c, f, pa) : r;
}

/* A copy of the section `app` that may be changed; one for root when there is none. */
static struct ac_app *copy_app(const struct compose *c, const struct ac_app *from)
{
    static const char *nothing[] = {NULL};
    struct ac_app *app = compose_room(c, 1, sizeof(*app));

    if (app)
        *app = from ? *from : (struct ac_app){.exec = nothing, .user = "0", .group = "0"};
    return app;
}

/* An engine asks no image: what it has to know of it goes into the pod's manifest. */
static int pass_annotations(const struct compose *c, const struct image *image, struct pod_app *pa)
{
    static const char *const names[] = {DOCKER_REPOSITORY, DOCKER_STOP, DOCKER_STOP_TIMEOUT,
                                        AC_NOTIFIES};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *value = ac_pairs_get(&image->manifest.annotations, names[i]);
        if (value && !ac_pairs_get(&pa->annotations, names[i]) &&
            ac_pairs_set(c->a, &pa->annotations, names[i], value) < 0)
            return compose_full(c);
    }
    return 0;
}

static void set_image(const struct image *image, struct pod_app *pa)
{
    pa->image_name = image->manifest.name;
    pa->image_id = image->key;
    pa->image_labels = image->manifest.labels;
}

int compose_app(const struct compose *c, const struct app_wish *wish, const struct image *image,
                struct composed *ret, size_t i)
{
    struct pod_app *pa = &ret->manifest.apps[i];
    int r = image_fits(image, c->e);

    pa->app = copy_app(c, image->manifest.app);
    set_image(image, pa);
    if (!pa->app)
        return compose_full(c);
    if (r == 0)
        r = name_app(c, wish, image, &pa->name);
    if (r == 0)
        r = set_exec(c, wish, image, pa->app);
    if (r == 0)
        r = set_flags(c, &wish->flags, pa);
    if (r == 0)
        r = set_limits(c, &wish->flags, true, image, ret, i);
    if (r == 0)
        r = pass_annotations(c, image, pa);
    return r == 0 ? set_env(c, &wish->flags, pa->name, pa->app) : r;
}

int compose_complete_app(const struct compose *c, const struct image *image, struct composed *ret,
                         size_t i)
{
    struct pod_app *pa = &ret->manifest.apps[i];
    bool of_image = !pa->app;
    int r = image_fits(image, c->e);

    if (r < 0)
        return r;
    if (!pa->app && !image->manifest.app)
        return err_say(c->e, ERR_CONFIG,
                       "no app section in the pod manifest or the image manifest of \"%s\"",
                       pa->name);
    pa->app = copy_app(c, pa->app ? pa->app : image->manifest.app);
    pa->image_id = image->key;
    if (!pa->app)
        return compose_full(c);
    r = set_limits(c, NULL, of_image, image, ret, i);
    if (r == 0)
        r = pass_annotations(c, image, pa);
    return r == 0 ? set_env(c, NULL, pa->name, pa->app) : r;
}
