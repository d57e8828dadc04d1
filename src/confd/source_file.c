/* YAML files, and folders of them, watched with inotify. */
#include "confd/source_internal.h"

#include <dirent.h>
#include <poll.h>
#include <sys/inotify.h>

#include "base/clock.h"
#include "base/file.h"
#include "template/paths.h"
#include "confd/yaml_keys.h"

#define DEEP_MAX  50 /* folders in folders: a link that leads back ends there */
#define SETTLE_MS 20 /* an editor writes a file in several steps */
#define EVENTS    (IN_CLOSE_WRITE | IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO | IN_ATTRIB)

struct files {
    int watch;
};

static int open_files(struct source *s, void **ret, struct err *e)
{
    if (!s->conf->files)
        return err_set(e, ERR_CONFIG, "the backend file needs -file PATH");
    struct files *f = xcalloc(1, sizeof *f);
    f->watch = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (f->watch < 0) {
        free(f);
        return err_set(e, -errno, "inotify");
    }
    *ret = f;
    return 0;
}

static void close_files(void *state)
{
    struct files *f = state;

    close(f->watch);
    free(f);
}

static int read_one(const char *path, struct keys *fresh, struct err *e)
{
    cleanup_buf struct buf text = {.max = YAML_KEYS_BYTES_MAX};
    int r = file_read(AT_FDCWD, path, &text);

    if (r < 0)
        return err_set(e, r, "%s", path);
    r = yaml_keys_read(buf_slice(&text), fresh, e);
    return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

static int read_path(struct source *s, const char *path, bool named, int deep, struct keys *fresh,
                     struct err *e);

static int read_folder(struct source *s, const char *path, int deep, struct keys *fresh,
                       struct err *e)
{
    const struct files *f = s->state;
    struct dirent **names;
    int n = scandir(path, &names, NULL, alphasort), r = 0;

    if (n < 0)
        return err_set(e, -errno, "%s", path);
    inotify_add_watch(f->watch, path, EVENTS);
    for (int i = 0; i < n; i++) {
        const char *name = names[i]->d_name;
        cleanup_free char *below = xasprintf("%s/%s", path, name);
        if (r == 0 && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && deep < DEEP_MAX)
            r = read_path(s, below, false, deep + 1, fresh, e);
        free(names[i]);
    }
    free(names);
    return r;
}

/* Whether an entry of a folder that stat fails on with this code may have held keys. */
static bool may_hold_keys(const struct source *s, const char *path, int code)
{
    const struct slice name = path_base(slice_str(path));
    struct stat st;

    if (code != -ENOENT)
        return code != -ELOOP; /* that is a link which leads back */
    /* It has just been removed, or is a link to nothing. Emacs locks a file with such a link. */
    return lstat(path, &st) == 0 && !slice_starts(name, SLICE_LIT(".#")) &&
           path_match(slice_str(s->conf->filter), name) > 0;
}

/* named: by the settings, so that the filter does not hold. */
static int read_path(struct source *s, const char *path, bool named, int deep, struct keys *fresh,
                     struct err *e)
{
    const struct files *f = s->state;
    struct stat st;

    if (stat(path, &st) < 0) {
        const int code = -errno;
        return named || may_hold_keys(s, path, code) ? err_set(e, code, "%s", path) : 0;
    }
    if (S_ISDIR(st.st_mode))
        return read_folder(s, path, deep, fresh, e);
    if (!named && path_match(slice_str(s->conf->filter), path_base(slice_str(path))) <= 0)
        return 0;
    if (named) {
        /* Its folder: many write a new file and give it the name of the old. */
        const char *slash = strrchr(path, '/');
        cleanup_free char *folder =
            slash ? xasprintf("%.*s", (int)MAX(slash - path, 1), path) : xstrdup(".");
        inotify_add_watch(f->watch, folder, EVENTS);
    }
    return read_one(path, fresh, e);
}

static int read_files(struct source *s, void *state, struct keys *fresh, struct err *e)
{
    int r = 0;

    for (char **at = s->conf->files; *at && r == 0; at++)
        r = read_path(s, *at, true, 0, fresh, e);
    return r;
}

static void drain(int fd)
{
    char events[4096] __attribute__((aligned(__alignof__(struct inotify_event))));

    while (read(fd, events, sizeof events) > 0)
        ;
}

static int wait_files(struct source *s, void *state, uint64_t timeout_ns, int wake_fd,
                      struct err *e)
{
    const struct files *f = state;
    struct pollfd p[] = {{.fd = f->watch, .events = POLLIN}, {.fd = wake_fd, .events = POLLIN}};
    uint64_t ms = timeout_ns / NS_PER_MS + 1;
    int n =
        poll(p, ARRAY_LEN(p), timeout_ns == UINT64_MAX ? -1 : (int)MIN(ms, (uint64_t)INT32_MAX));

    if (n == 0)
        return ERR_DEADLINE;
    if (p[1].revents)
        return -EINTR;
    poll(NULL, 0, SETTLE_MS);
    drain(f->watch);
    return 0;
}

const struct source_ops source_file = {.name = "file",
                                       .by_prefix = true,
                                       .open = open_files,
                                       .close = close_files,
                                       .read = read_files,
                                       .wait = wait_files};
