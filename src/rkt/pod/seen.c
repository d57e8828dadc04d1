#include "rkt/pod/seen.h"

#include <limits.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/file.h"

#define STATUS "stage1/rootfs/rkt/status"

static int read_mtime(const struct pod *p, const char *path, uint64_t *ret_ns)
{
    struct stat st;

    if (fstatat(p->fd, path, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return -errno;
    *ret_ns = (uint64_t)st.st_mtim.tv_sec * NS_PER_S + (uint64_t)st.st_mtim.tv_nsec;
    return 0;
}

static uint64_t mtime_ns(const struct pod *p, const char *path)
{
    uint64_t ns = 0;

    (void)read_mtime(p, path, &ns);
    return ns;
}

uint64_t pod_created_ns(const struct pod *p)
{
    return mtime_ns(p, "pod-created");
}

uint64_t pod_started_ns(const struct pod *p)
{
    return mtime_ns(p, "pid");
}

uint64_t pod_app_added_ns(const struct pod *p, const char *app)
{
    cleanup_free char *path = xasprintf("appsinfo/%s/manifest", app);

    return mtime_ns(p, path);
}

uint64_t pod_gc_marked_ns(const struct pod *p)
{
    const bool marked = p->state == POD_EXITED_GARBAGE || p->state == POD_EXITED_DELETING ||
                        p->state == POD_GARBAGE || p->state == POD_DELETING;
    struct stat st;

    if (!marked || fstat(p->fd, &st) < 0)
        return 0;
    return (uint64_t)st.st_ctim.tv_sec * NS_PER_S + (uint64_t)st.st_ctim.tv_nsec;
}

int pod_manifest_seen(const struct pod *p, struct arena *a, struct pod_manifest *ret, struct err *e)
{
    *ret = (struct pod_manifest){0};
    if (p->state == POD_EMBRYO || p->state == POD_PREPARING || p->state == POD_ABORTED_PREPARE ||
        p->state == POD_DELETING)
        return 0;
    const int r = pod_read_manifest(p, a, ret, e);
    /* A removal that is under way, or has failed, may have taken the manifest already. */
    return r == -ENOENT && (p->state == POD_EXITED_GARBAGE || p->state == POD_EXITED_DELETING) ? 0
                                                                                               : r;
}

/* A file that is one small number. */
static int read_number(const struct pod *p, const char *path, long *ret)
{
    cleanup_buf struct buf text;
    char *end;

    buf_init(&text, 32);
    int r = file_read(p->fd, path, &text);
    if (r < 0)
        return r;
    const char *s = buf_cstr(&text);
    errno = 0;
    *ret = s ? strtol(s, &end, 10) : 0;
    return !s || end == s || errno ? -EINVAL : 0;
}

static pid_t read_pid(const struct pod *p, const char *path)
{
    long pid;
    int r = read_number(p, path, &pid);

    if (r < 0)
        return r;
    return pid > 0 && pid <= INT_MAX ? (pid_t)pid : -EINVAL;
}

pid_t pod_pid(const struct pod *p)
{
    return read_pid(p, "pid");
}

pid_t pod_parent_pid(const struct pod *p)
{
    return read_pid(p, "ppid");
}

pid_t pod_app_pid(const struct pod *p, const char *app)
{
    cleanup_free char *path = xasprintf(STATUS "/%s-started", app);

    return read_pid(p, path);
}

static int read_reason(const struct pod *p, const char *path, char out[static APP_REASON_MAX])
{
    cleanup_close int fd = openat(p->fd, path, O_RDONLY | O_CLOEXEC);

    return fd < 0 || read(fd, out, APP_REASON_MAX - 1) < 0 ? -errno : 0;
}

/* -ENOENT: the files that have been read so far are all that there are. */
static int read_app(const struct pod *p, const char *app, struct app_seen *ret)
{
    char path[sizeof(STATUS) + AC_NAME_MAX + 16];
    long code;

    snprintf(path, sizeof(path), STATUS "/%s-started", app);
    int r = read_mtime(p, path, &ret->started_ns);
    if (r < 0 && r != -ENOENT)
        return r;
    snprintf(path, sizeof(path), STATUS "/%s", app);
    r = read_number(p, path, &code) ?: read_mtime(p, path, &ret->finished_ns);
    if (r < 0)
        return r == -EINVAL ? -ENOENT : r; /* The file is empty before the code is written. */
    ret->exited = true;
    ret->code = (int)code;
    snprintf(path, sizeof(path), STATUS "/%s.reason", app);
    return code ? read_reason(p, path, ret->reason) : 0;
}

int pod_app_seen(const struct pod *p, const char *app, struct app_seen *ret, struct err *e)
{
    *ret = (struct app_seen){0};
    const int r = read_app(p, app, ret);

    return r < 0 && r != -ENOENT
               ? err_set(e, r, "read the state of app \"%s\" of pod \"%s\"", app, p->uuid)
               : 0;
}
