#include "rkt/engine/hostside.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/file.h"
#include "rkt/engine/mnt.h"

#define LAYERS_MAX  48 /* that fit into one option by their numbers; the store merges more */
#define STACK_MAX   (LAYERS_MAX * 129)
#define OPTION_MAX  256 /* bytes of one option, for the kernel */
#define ID_PATH_MAX 512

/* overlayfs takes names, and few bytes of them. So the layers are opened, and named by their
 * descriptors: relative to /proc/self/fd a layer takes three bytes. */
struct layers {
    int fd[LAYERS_MAX + 2]; /* the trees, topmost first; then upper and work */
    size_t n;
};

static void cleanup_layers_p(struct layers *l)
{
    for (size_t i = 0; i < l->n; i++)
        close(l->fd[i]);
}

static int open_layer(struct layers *l, const char *path, struct err *e)
{
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0)
        return err_set(e, -errno, "open \"%s\"", path);
    l->fd[l->n++] = fd;
    return 0;
}

static int open_tree_id(struct layers *l, const char *id, struct err *e)
{
    char path[ID_PATH_MAX];

    if (l->n == LAYERS_MAX)
        return err_set(e, ERR_LIMIT,
                       "app has more than %d layers: prepare the pod again, which merges them",
                       LAYERS_MAX);
    if (!*id || *id == '.' || strchr(id, '/') ||
        snprintf(path, sizeof(path), HOST_TREES_DIR "/%s/rootfs", id) >= (int)sizeof(path))
        return err_set(e, ERR_CONFIG, "\"%s\" is no tree's name", id);
    return open_layer(l, path, e);
}

/* appsinfo/APP/treeStoreID: a line each, the topmost first. */
static int open_trees(struct layers *l, const char *app, struct err *e)
{
    char path[ID_PATH_MAX];
    struct buf text;
    int r;

    snprintf(path, sizeof(path), "appsinfo/%s/treeStoreID", app);
    buf_init(&text, STACK_MAX);
    r = file_read(AT_FDCWD, path, &text);
    if (r < 0)
        r = err_set(e, r, "read \"%s\"", path);
    char *rest = r < 0 ? NULL : (char *)(uintptr_t)buf_cstr(&text);
    for (char *id; r == 0 && (id = strsep(&rest, "\n"));)
        if (*id)
            r = open_tree_id(l, id, e);
    buf_deinit(&text);
    if (r == 0 && l->n == 0)
        r = err_set(e, ERR_CONFIG, "\"%s\" names no tree", path);
    return r;
}

static int open_or_make(struct layers *l, const char *path, struct err *e)
{
    struct stat st;

    if (stat(path, &st) < 0 && errno == ENOENT) {
        int r = file_make_dirs(AT_FDCWD, path, 0755);
        if (r < 0)
            return err_set(e, r, "make \"%s\"", path);
    }
    return open_layer(l, path, e);
}

/* The app's own layer, unless prepare has made it. */
static int open_own(struct layers *l, const char *app, uid_t root, struct err *e)
{
    static const char *const names[] = {"upper", "work"};
    char path[ID_PATH_MAX];
    int r =
        mkdir("overlay", 0700) < 0 && errno != EEXIST ? err_set(e, -errno, "make \"overlay\"") : 0;

    for (size_t i = 0; i < ARRAY_LEN(names) && r == 0; i++) {
        snprintf(path, sizeof(path), "overlay/%s/%s", app, names[i]);
        r = open_or_make(l, path, e);
        if (r == 0 && root != 0 && chown(path, root, root) < 0)
            r = err_set(e, -errno, "give \"%s\" to the pod's root", path);
    }
    return r;
}

/* One option for all of them, which any kernel takes; one for each came with Linux 6.5. */
static int name_lower(const struct layers *l, char ret[OPTION_MAX], struct err *e)
{
    size_t n = 0;

    for (size_t i = 0; i < l->n - 2 && n < OPTION_MAX; i++)
        n += (size_t)snprintf(ret + n, OPTION_MAX - n, "%s%d", i ? ":" : "", l->fd[i]);
    return n < OPTION_MAX
               ? 0
               : err_set(e, ERR_LIMIT, "too many open files to name %zu layers", l->n - 2);
}

/* volatile: the app's own layer is not written out when the pod ends, which would make every pod
 * wait for all of the file system's writers. A pod does not survive the machine's crash; its
 * volumes do, and are no part of this. */
static int mount_layers(const struct layers *l, unsigned attrs, struct err *e)
{
    char lower[OPTION_MAX], upper[16], work[16];
    const struct mnt_opt opts[] = {
        {"lowerdir", lower}, {"upperdir", upper}, {"workdir", work}, {"volatile", NULL}, {NULL}};

    int r = name_lower(l, lower, e);
    if (r < 0)
        return r;
    snprintf(upper, sizeof(upper), "%d", l->fd[l->n - 2]);
    snprintf(work, sizeof(work), "%d", l->fd[l->n - 1]);
    return mnt_new("overlay", opts, attrs, e);
}

/* overlayfs marks a volatile layer, which a crash of the machine may have damaged. There has been
 * none while the pod runs. */
void host_root_reuse(const struct plan_app *app)
{
    cleanup_free char *mark = xasprintf("overlay/%s/work/work/incompat", app->name);

    (void)file_remove_all(AT_FDCWD, mark);
}

int host_root(const struct plan_app *app, uid_t root, struct err *e)
{
    __attribute__((cleanup(cleanup_layers_p))) struct layers l = {.n = 0};
    cleanup_close int pod = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    int r = open_trees(&l, app->name, e);

    if (r == 0)
        r = open_own(&l, app->name, root, e);
    if (r < 0)
        return r;
    if (pod < 0 || chdir("/proc/self/fd") < 0)
        return err_set(e, -errno, "name the layers: is /proc mounted?");
    int mount = mount_layers(&l, app->nodes_anywhere ? 0 : MOUNT_ATTR_NODEV, e);
    if (fchdir(pod) < 0)
        return err_set(e, -errno, "return to the pod's folder");
    return mount;
}
