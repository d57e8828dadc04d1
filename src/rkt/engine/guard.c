#include "rkt/engine/guard.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>

#include "rkt/engine/mnt.h"

/* A program on a mount that is nowhere has no path: it is told. */
#define PATH_VARIABLE "RKT_STAGE1_PROGRAM"

static char *program_dir;

static void note_program(void)
{
    const char *told = getenv(PATH_VARIABLE);
    char path[PATH_MAX] = "/";
    ssize_t n = told ? snprintf(path, sizeof(path), "%s", told)
                     : readlink("/proc/self/exe", path, sizeof(path) - 1);
    const char *slash = n > 0 ? strrchr(path, '/') : NULL;

    program_dir = slash ? xasprintf("%.*s", (int)(slash - path), path) : xstrdup("");
}

const char *guard_program_dir(void)
{
    return program_dir;
}

int guard_open(const char *path, struct err *e)
{
    int r = mnt_check_kernel(e); /* the first of its calls is made here */

    if (r < 0)
        return r;
    cleanup_close int fd = mnt_copy(AT_FDCWD, path, false);
    r = fd < 0 ? fd : mnt_set(fd, "", MOUNT_ATTR_RDONLY, false);
    return r < 0 ? err_set(e, r, "open \"%s\" read-only", path) : take_fd(&fd);
}

int guard_exec(const char *path, char *const *argv, struct err *e)
{
    cleanup_close int fd = guard_open(path, e);

    if (fd < 0)
        return fd;
    if (setenv(PATH_VARIABLE, path, 1) < 0)
        return err_set(e, -errno, "execute \"%s\"", path);
    syscall(SYS_execveat, fd, "", argv, environ, AT_EMPTY_PATH);
    return err_set(e, -errno, "execute \"%s\"", path);
}

static struct {
    char *start, *end;
} words; /* as the kernel laid them down: the arguments, then the environment */

static void note_words(char **argv)
{
    char *last = argv[0];

    for (char **a = argv; *a; a++)
        last = *a;
    for (char **a = environ; *a; a++)
        last = *a;
    words.start = argv[0];
    words.end = last + strlen(last);
}

void guard_retitle(const char *title)
{
    size_t room = words.end > words.start ? (size_t)(words.end - words.start) : 0;

    if (room == 0)
        return;
    memset(words.start, 0, room);
    memcpy(words.start, title, MIN(strlen(title), room));
}

int guard_self(char **argv, struct err *e)
{
    struct statvfs fs;
    char path[PATH_MAX] = "";

    note_words(argv);
    note_program();
    if (prctl(PR_SET_DUMPABLE, 0) < 0 || statvfs("/proc/self/exe", &fs) < 0)
        return err_set(e, -errno, "protect this program: is /proc mounted?");
    (void)prctl(PR_SET_NAME, "rkt-stage1"); /* It would have the number of the descriptor. */
    if (fs.f_flag & ST_RDONLY)
        return 0;
    if (readlink("/proc/self/exe", path, sizeof(path) - 1) < 0)
        return err_set(e, -errno, "find this program");
    return guard_exec(path, argv, e);
}
