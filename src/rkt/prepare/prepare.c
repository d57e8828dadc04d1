#include "rkt/prepare/prepare.h"

#include <limits.h>
#include <stdio.h>

#include "base/file.h"
#include "rkt/appc/app_options.h"
#include "rkt/fetch/image_policy.h"
#include "rkt/pod/mutable.h"
#include "rkt/prepare/copy.h"
#include "rkt/prepare/filter.h"
#include "rkt/prepare/fill.h"
#include "rkt/prepare/numbers.h"
#include "rkt/prepare/stack.h"
#include "rkt/prepare/user.h"

/* ---- files ----------------------------------------------------------------------------------- */

static int put(const struct prepare *p, int podfd, const char *path, struct slice content,
               struct err *e)
{
    cleanup_close int fd =
        openat(podfd, path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0640);
    int r = fd < 0 ? -errno : file_write_fd(fd, content);

    if (r == 0 && p->lasting && fsync(fd) < 0)
        r = -errno;
    return r < 0 ? err_set(e, r, "write the pod's %s", path) : 0;
}

static int make_dirs(int podfd, const char *path, struct err *e)
{
    int r = file_make_dirs(podfd, path, 0755);

    return r < 0 ? err_set(e, r, "make the pod's folder %s", path) : 0;
}

/* What apps write is for root alone: a setuid program among it would be one of the host. Members of
 * the group see all the rest. */
static int make_closed(int podfd, struct err *e)
{
    static const char *const folders[] = {"overlay", "sharedVolumes", "stage1/rootfs/opt"};

    for (size_t i = 0; i < ARRAY_LEN(folders); i++)
        if (mkdirat(podfd, folders[i], 0700) < 0)
            return err_set(e, -errno, "make the pod's folder %s", folders[i]);
    return 0;
}

/* ---- an app's root --------------------------------------------------------------------------- */

static int put_stack(const struct prepare *p, int podfd, const char *app,
                     const struct tree_stack *stack, struct err *e)
{
    char path[PATH_MAX];
    struct buf text = {.max = TREE_STACK_MAX * TREE_ID_MAX};
    int r = 0;

    for (size_t i = 0; r == 0 && i < stack->n; i++)
        r = buf_printf(&text, "%s\n", stack->ids[i]);
    snprintf(path, sizeof path, "appsinfo/%s/treeStoreID", app);
    r = r < 0 ? err_set(e, r, "name the trees of app \"%s\"", app)
              : put(p, podfd, path, buf_slice(&text), e);
    buf_deinit(&text);
    return r;
}

/* Where the engine mounts in every app: made now, it takes no time from the pod's start. */
static int make_places(int podfd, const char *app, struct err *e)
{
    static const char *const places[] = {"dev", "proc", "sys"};
    char path[PATH_MAX];

    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        snprintf(path, sizeof path, "overlay/%s/upper/%s", app, places[i]);
        if (mkdirat(podfd, path, 0755) < 0 && errno != EEXIST)
            return err_set(e, -errno, "make the pod's folder %s", path);
    }
    return 0;
}

/* overlayfs shows the looks of the uppermost root folder: these have to be the image's. */
static int make_upper(int root, int podfd, const char *app, struct err *e)
{
    char path[PATH_MAX];
    struct stat st;

    snprintf(path, sizeof path, "overlay/%s/work", app);
    int r = make_dirs(podfd, path, e);
    snprintf(path, sizeof path, "overlay/%s/upper", app);
    if (r == 0)
        r = make_dirs(podfd, path, e);
    if (r == 0 && (fstat(root, &st) < 0 || fchownat(podfd, path, st.st_uid, st.st_gid, 0) < 0 ||
                   fchmodat(podfd, path, st.st_mode & 07777, 0) < 0))
        r = err_set(e, -errno, "make the pod's folder %s", path);
    return r < 0 ? r : make_places(podfd, app, e);
}

static int copy_root(int root, int podfd, const char *app, struct err *e)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "stage1/rootfs/opt/stage2/%s/rootfs", app);
    int r = make_dirs(podfd, path, e);
    if (r < 0)
        return r;
    cleanup_close int to = openat(podfd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return to < 0 ? err_set(e, -errno, "open the pod's folder %s", path) : copy_folder(root, to, e);
}

static bool has_fills(const struct prepare *p, const char *app)
{
    for (size_t i = 0; i < p->pod->implicit.n; i++)
        if (p->pod->implicit.v[i].fill && strcmp(p->pod->implicit.v[i].app, app) == 0)
            return true;
    return false;
}

#define TRY "overlay/try"

/* This says nothing of overlayfs, and will be otherwise the next time. */
static bool is_shortage(int r)
{
    return r == -EMFILE || r == -ENFILE || r == -ENOMEM || r == -ENOSPC || r == -EDQUOT;
}

/* Whether apps can have overlays of their images: not on every file system, nor in every container.
 * Asked once a pod, by doing it. */
static int decide_roots(struct prepare *p, int podfd, struct err *e)
{
    static const char *const folders[] = {TRY "/lower", TRY "/upper", TRY "/work"};
    int r = 0;

    if (p->copy_roots)
        return 0;
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(folders); i++)
        r = make_dirs(podfd, folders[i], e);
    if (r < 0)
        return r;
    r = stack_try(podfd, TRY);
    if (is_shortage(r))
        return err_set(e, r, "mount an overlay of the image");
    p->copy_roots = r < 0;
    if (r < 0 && p->note)
        p->note("overlayfs cannot be used in %s (%s): each app gets a copy of its image", p->r->dir,
                strerror(-r));
    (void)file_remove_all(podfd, TRY);
    return 0;
}

static int make_root(const struct prepare *p, int podfd, const struct pod_app *app,
                     const struct image *image, struct err *e)
{
    bool looks_inside = p->set_user || has_fills(p, app->name) || user_needs_image(image, app->app);
    struct tree_stack stack;
    int r = tree_render(p->store, p->a, image, p->copy_roots, &stack, e);

    if (r == 0)
        r = put_stack(p, podfd, app->name, &stack, e);
    if (r < 0)
        return r;
    /* The topmost layer that names the root folder decides about its looks; so does the kernel. */
    const struct tree_stack top = {stack.ids, 1};
    cleanup_close int root = stack_open(p->r->dir, looks_inside ? &stack : &top, e);
    if (root < 0)
        return root;
    r = p->copy_roots ? copy_root(root, podfd, app->name, e)
                      : make_upper(root, podfd, app->name, e);
    if (r == 0)
        r = p->set_user ? p->set_user(p->ctx, root, app->app, e)
                        : user_complete(p->a, image, root, app->app, e);
    return r == 0 ? fill_volumes(&p->pod->implicit, app->name, root, podfd, e) : r;
}

/* ---- an app ---------------------------------------------------------------------------------- */

static int make_filter(const struct prepare *p, int podfd, size_t i, struct err *e)
{
    const struct pod_app *app = &p->pod->manifest.apps[i];
    struct app_limits limits;
    char path[PATH_MAX];
    /* What cannot be enforced was refused, or let pass, when the manifest was made. */
    int r = isolators_decode(p->a, app->app->isolators, app->app->nisolators, true, &limits, e);

    limits.seccomp_within = p->pod->keep_filter[i];
    snprintf(path, sizeof path, "appsinfo/%s/seccomp", app->name);
    return r < 0 ? r : filter_write(p->r->dir, podfd, path, &limits, e);
}

static int make_app(const struct prepare *p, int podfd, size_t i, struct err *e)
{
    const struct pod_app *app = &p->pod->manifest.apps[i];
    const struct image *image = &p->images[i];
    char path[PATH_MAX];

    snprintf(path, sizeof path, "appsinfo/%s", app->name);
    int r = app_check_process(app, e) ?: make_dirs(podfd, path, e);
    snprintf(path, sizeof path, "appsinfo/%s/manifest", app->name);
    if (r == 0)
        r = put(p, podfd, path, image->manifest_text, e);
    snprintf(path, sizeof path, "appsinfo/%s/signer", app->name);
    if (r == 0 && image->is_signed)
        r = put(p, podfd, path, slice_str(*image->signer ? image->signer : "unknown"), e);
    snprintf(path, sizeof path, "appsinfo/%s/origin", app->name);
    if (r == 0 && image_policy_is_enforced(p->r))
        r = put(p, podfd, path, origin_write_all(p->a, image), e);
    if (r == 0)
        r = make_filter(p, podfd, i, e);
    if (r == 0)
        r = make_root(p, podfd, app, image, e);
    if (r == 0)
        (void)store_touch(p->store, image->key);
    return r < 0 ? err_wrap(e, r, "app \"%s\"", app->name) : 0;
}

/* ---- the pod --------------------------------------------------------------------------------- */

static int put_users(const struct prepare *p, int podfd, struct err *e)
{
    uint32_t first;
    char text[64];
    int r = numbers_find(p->r, &first, e);

    if (r < 0)
        return r;
    int n = snprintf(text, sizeof text, "%u:%u\n", first, NUMBERS_BLOCK);
    return put(p, podfd, "private-users-prepared", slice_of(text, (size_t)n), e);
}

static int put_manifest(const struct prepare *p, int podfd, struct err *e)
{
    struct slice text = pod_manifest_text(p->a, &p->pod->manifest, false);

    return text.p ? put(p, podfd, "pod", text, e)
                  : err_say(e, ERR_LIMIT, "the pod's manifest is too large");
}

int prepare_apps(const struct prepare *p, int podfd, struct err *e)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < p->pod->manifest.napps; i++)
        r = make_app(p, podfd, i, e);
    return r ?: make_volumes(&p->pod->manifest, podfd, e);
}

static int put_sandbox(const struct prepare *p, int podfd, struct err *e)
{
    const char *parent = p->sandbox->cgroup_parent;
    int r =
        put(p, podfd, MUTABLE_FILE, slice_str(p->copy_roots ? MUTABLE_COPY : MUTABLE_OVERLAY), e);

    /* Members of the group must not be able to take the lock. */
    if (r == 0 && fchmodat(podfd, MUTABLE_FILE, 0600, 0) < 0)
        r = err_set(e, -errno, "write the pod's " MUTABLE_FILE);
    if (r < 0 || !parent)
        return r;
    if (mount_path_clean(p->a, parent, &parent) < 0 || !parent[1] ||
        strlen(parent) >= CGROUP_PARENT_MAX)
        return err_say(e, ERR_CONFIG,
                       "--cgroup-parent: expected a path below the root of at most %d bytes, "
                       "without \"..\"",
                       CGROUP_PARENT_MAX - 2);
    return put(p, podfd, CGROUP_PARENT_FILE, slice_str(parent + 1), e);
}

int prepare_pod(const struct prepare *wanted, struct pod *pod, struct err *e)
{
    struct prepare decided = *wanted;
    const struct prepare *p = &decided;
    int r = put(p, pod->fd, "pod-created", SLICE_EMPTY, e);

    if (r == 0)
        r = make_dirs(pod->fd, "stage1/rootfs/rkt/status", e);
    if (r == 0)
        r = make_closed(pod->fd, e);
    if (r == 0)
        r = decide_roots(&decided, pod->fd, e);
    if (r == 0)
        r = prepare_apps(p, pod->fd, e);
    if (r == 0 && p->sandbox)
        r = put_sandbox(p, pod->fd, e);
    if (r == 0 && p->private_users)
        r = tree_open(p->store, e) ?: put_users(p, pod->fd, e); /* stage1 maps the trees' users. */
    if (r == 0 && p->engine)
        r = put(p, pod->fd, "engine", slice_str(p->engine), e);
    if (r == 0)
        r = put_manifest(p, pod->fd, e);
    if (r == 0 && p->lasting && fsync(pod->fd) < 0)
        r = err_set(e, -errno, "write the pod's folder to disk");
    r = r ?: pod_move(p->r, pod, POD_PREPARED, e);
    if (r == 0 && p->lasting && (r = file_sync_dir(pod->fd, "..")) < 0)
        r = err_set(e, r, "write the list of prepared pods to disk");
    return r;
}
