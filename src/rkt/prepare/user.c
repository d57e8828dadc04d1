#include "rkt/prepare/user.h"

#include <fcntl.h>
#include <stdio.h>

#include "base/file.h"
#include "base/utf8.h"
#include "rkt/appc/accounts.h"
#include "rkt/appc/docker.h"
#include "rkt/prepare/env.h"
#include "rkt/prepare/fill.h"

static int full(struct err *e)
{
    return err_say(e, ERR_LIMIT, "the pod's manifest is too large");
}

bool user_needs_image(const struct image *image, const struct ac_app *app)
{
    return (!docker_is_root(app->user) || docker_made(&image->manifest.annotations)) &&
           app->user[0] != '/';
}

/* Docker's configuration said "USER" and no group, and the user of rkt did not say otherwise. */
static bool has_no_group(const struct image *image, const struct ac_app *app)
{
    const struct ac_app *own = image->manifest.app;

    return own && app->user == own->user && app->group == own->group &&
           (ac_pairs_get(&image->manifest.annotations, DOCKER_USER) ||
            (docker_is_root(own->user) && strcmp(own->user, own->group) == 0));
}

static int set_groups(struct arena *a, const struct account *user, struct slice group,
                      struct ac_app *app, struct err *e)
{
    uint32_t gids[USER_GROUPS_MAX];
    char text[16];
    int n = snprintf(text, sizeof text, "%u", user->gid);

    app->group = arena_dup(a, text, (size_t)n);
    if (!app->group)
        return full(e);
    if (app->ngids || !user->name.n)
        return 0;
    app->ngids = account_groups(group, user->name, gids, USER_GROUPS_MAX);
    app->gids = arena_dup(a, gids, app->ngids * sizeof *gids);
    return app->gids ? 0 : full(e);
}

/* Else a setgid program would rid the app of a group to which something is denied (CVE-2022-36109).
 */
static int repeat_own_group(struct arena *a, struct slice group, struct ac_app *app, struct err *e)
{
    uint32_t gids[1 + USER_GROUPS_MAX], unused;
    size_t n = 1;

    assert(app->ngids <= USER_GROUPS_MAX);
    if (account_number(slice_str(app->group), gids) < 0 &&
        account_find(group, app->group, gids, &unused) < 0)
        return 0;
    for (size_t i = 0; i < app->ngids; i++)
        if (app->gids[i] != gids[0])
            gids[n++] = app->gids[i];
    app->ngids = n;
    app->gids = arena_dup(a, gids, n * sizeof *gids);
    return app->gids ? 0 : full(e);
}

static int set_env(struct arena *a, const char *name, const char *home, struct ac_app *app,
                   struct err *e)
{
    struct env v = {.a = a, .e = e};
    int r = env_set_all(&v, &app->env);

    if (r == 0)
        r = env_offer(&v, "USER", name);
    if (r == 0)
        r = env_offer(&v, "LOGNAME", name);
    if (r == 0)
        r = env_offer(&v, "HOME", home);
    app->env = v.vars;
    return r;
}

int user_apply(struct arena *a, const struct image *image, struct slice passwd, struct slice group,
               struct ac_app *app, struct err *e)
{
    struct account user = {0};

    if (!user_needs_image(image, app))
        return set_env(a, "root", "/root", app, e);
    bool found = account_find_user(passwd, app->user, &user) == 0;
    bool groups_given = app->ngids;
    int r = has_no_group(image, app) ? set_groups(a, &user, group, app, e) : 0;
    if (r == 0 && !groups_given && docker_made(&image->manifest.annotations))
        r = repeat_own_group(a, group, app, e);
    if (r < 0)
        return r;
    if (!found && docker_is_root(app->user))
        return set_env(a, "root", "/root", app, e);
    bool has_home = found && user.home.n && user.home.p[0] == '/' && utf8_valid(user.home);
    const char *name =
        found && utf8_valid(user.name) ? arena_dup(a, user.name.p, user.name.n) : app->user;
    const char *home = has_home ? arena_dup(a, user.home.p, user.home.n) : "/";
    return name && home ? set_env(a, name, home, app, e) : full(e);
}

/* What is missing or no file says nothing; the engine tells who then has no number. */
static int read_text(int root, const char *path, struct buf *out, struct err *e)
{
    cleanup_close int fd = open_in_image(root, path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    struct stat st;

    buf_init(out, ACCOUNT_FILE_MAX);
    if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
        return 0;
    int r = file_read_fd(fd, out);
    return r < 0 ? err_set(e, r, "read \"%s\" in the image", path) : 0;
}

int user_read_accounts(int root, struct buf *ret_passwd, struct buf *ret_group, struct err *e)
{
    return read_text(root, "/etc/passwd", ret_passwd, e)
               ?: read_text(root, "/etc/group", ret_group, e);
}

int user_complete(struct arena *a, const struct image *image, int root, struct ac_app *app,
                  struct err *e)
{
    cleanup_buf struct buf passwd = {0}, group = {0};
    const int r = user_needs_image(image, app) ? user_read_accounts(root, &passwd, &group, e) : 0;

    return r < 0 ? r : user_apply(a, image, buf_slice(&passwd), buf_slice(&group), app, e);
}
