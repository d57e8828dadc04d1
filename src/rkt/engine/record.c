#include "rkt/engine/record.h"

#include <fcntl.h>
#include <stdio.h>

#include "base/file.h"
#include "rkt/engine/failpoint.h"

#define STATUS_DIR "stage1/rootfs/rkt/status"
#define PATH_LEN   512
#define RESERVED   ".code"

static int put_text(int podfd, const char *path, const char *text)
{
    ssize_t n = (ssize_t)strlen(text);
    cleanup_close int fd = openat(podfd, path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);

    failpoint();
    if (fd >= 0 && write(fd, text, (size_t)n) == n)
        return 0;
    const int r = -errno;
    dprintf(STDERR_FILENO, "run: cannot write \"%s\" in the pod's folder: %s\n", path,
            strerror(-r));
    return r;
}

static int put(int podfd, const char *path, int value)
{
    char text[16];

    snprintf(text, sizeof(text), "%d", value);
    return put_text(podfd, path, text);
}

static int put_status(int podfd, const char *app, const char *suffix, int value)
{
    char path[PATH_LEN];

    snprintf(path, sizeof(path), STATUS_DIR "/%s%s", app, suffix);
    return put(podfd, path, value);
}

void record_parent(int podfd)
{
    put(podfd, "ppid", (int)getpid());
}

void record_pod(int podfd, pid_t supervisor)
{
    if (faccessat(podfd, STATUS_DIR, F_OK, 0) < 0)
        (void)file_make_dirs(podfd, STATUS_DIR, 0755);
    put(podfd, "pid", (int)supervisor);
}

void record_pod_exited(int podfd, int status)
{
    put(podfd, "exit-status", status);
}

void record_started(int podfd, const char *app, pid_t pid)
{
    put_status(podfd, app, "-started", (int)pid);
}

void record_exited(int podfd, const char *app, int code)
{
    put_status(podfd, app, "", code);
}

int record_reserve(int podfd, const char *app, struct err *e)
{
    const int r = put_status(podfd, app, RESERVED, 0);

    return r < 0 ? err_set(e, r, "make room for the app's exit code") : 0;
}

/* The file is closed under its new name, which is what inotify then reports. */
void record_exited_reserved(int podfd, const char *app, int code)
{
    cleanup_free char *path = xasprintf(STATUS_DIR "/%s", app);
    cleanup_free char *reserved = xasprintf("%s" RESERVED, path);
    cleanup_close int fd = openat(podfd, reserved, O_WRONLY | O_CLOEXEC);

    failpoint();
    if (fd < 0 || dprintf(fd, "%d", code) < 0 || renameat(podfd, reserved, podfd, path) < 0)
        record_exited(podfd, app, code);
}

void record_reason(int podfd, const char *app, const char *reason)
{
    char path[PATH_LEN];

    snprintf(path, sizeof(path), STATUS_DIR "/%s.reason", app);
    put_text(podfd, path, reason);
}

/* The exit code goes last, so that the app never seems to run. */
void record_forget(int podfd, const char *app)
{
    static const char *const suffixes[] = {"-started", ".reason", ""};
    char path[PATH_LEN];

    for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
        snprintf(path, sizeof(path), STATUS_DIR "/%s%s", app, suffixes[i]);
        (void)unlinkat(podfd, path, 0);
    }
}

bool record_has_exited(const char *app)
{
    char path[PATH_LEN];

    snprintf(path, sizeof(path), STATUS_DIR "/%s", app);
    return access(path, F_OK) == 0;
}

pid_t record_read(const char *path)
{
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    char text[16];
    ssize_t n = fd < 0 ? -1 : read(fd, text, sizeof(text) - 1);

    if (n <= 0) /* made, and not yet written */
        return -ENOENT;
    text[n] = 0;
    long pid = strtol(text, NULL, 10);
    return pid > 0 && pid <= INT32_MAX ? (pid_t)pid : -ENOENT;
}

pid_t record_read_app(const char *app)
{
    char path[PATH_LEN];

    snprintf(path, sizeof(path), STATUS_DIR "/%s-started", app);
    return record_read(path);
}
