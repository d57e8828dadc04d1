#include "rkt/engine/ready.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "base/file.h"
#include "base/notify.h"

#define SOCKET_ENV   "NOTIFY_SOCKET"
#define MESSAGE_MAX  4096 /* bytes, as systemd takes them */
#define MESSAGES_MAX 512  /* in a row: an app that never stops sending is not all there is */

/* The kernel's flags of a process, which ps(1) shows too. Both change before a process that exits
 * or executes a program closes its descriptors. */
#define PF_EXITING    0x04
#define PF_FORKNOEXEC 0x40
#define STAT_MAX      2048 /* bytes of /proc/PID/stat, which has a name and some fifty numbers */

static char *manager; /* a copy, since the environment is blotted out when the pod runs */

int ready_open(int *ret_read, int *ret_write, struct err *e)
{
    const char *to = getenv(SOCKET_ENV);
    int ends[2] = {-1, -1};

    free(manager);
    manager = to && *to ? xstrdup(to) : NULL;
    notify_forget();
    if (manager && (pipe2(ends, O_CLOEXEC) < 0 || fcntl(ends[0], F_SETFL, O_NONBLOCK) < 0))
        return err_set(e, -errno, "make a pipe");
    *ret_read = ends[0];
    *ret_write = ends[1];
    return 0;
}

bool ready_read(int fd, bool *all)
{
    char byte;
    ssize_t n;

    while ((n = read(fd, &byte, 1)) ==
           1) /* to its end: nobody may write to a pipe that is closed */
        *all = false;
    return n == 0 || (errno != EAGAIN && errno != EINTR);
}

/* They are the seventh field after the name. Returns 0 if they cannot be read. */
static unsigned long flags_of(pid_t pid)
{
    cleanup_free char *path = xasprintf("/proc/%d/stat", (int)pid);
    cleanup_buf struct buf text = {.max = STAT_MAX};
    const char *at = file_read(AT_FDCWD, path, &text) < 0 ? NULL : buf_cstr(&text);

    at = at ? strrchr(at, ')') : NULL;
    for (int i = 0; at && i < 7; i++)
        at = strchr(at + 1, ' ');
    return at ? strtoul(at, NULL, 10) : 0;
}

bool ready_was_killed(pid_t child, bool stays)
{
    const unsigned long flags = flags_of(child);
    siginfo_t end;

    if (!stays)
        return flags & PF_FORKNOEXEC;
    return flags & PF_EXITING && waitid(P_PID, (id_t)child, &end, WEXITED | WNOWAIT) == 0 &&
           end.si_code != CLD_EXITED;
}

int ready_listen(int dev, const char *name, struct err *e)
{
    cleanup_close int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct sockaddr_un at = {.sun_family = AF_UNIX};

    snprintf(at.sun_path, sizeof(at.sun_path), "/proc/self/fd/%d/%s", dev, name);
    if (fd < 0 || bind(fd, (struct sockaddr *)&at, sizeof(at)) < 0 ||
        fchmodat(dev, name, 0666, 0) < 0)
        return err_set(e, -errno, "make the socket /dev/%s", name);
    return take_fd(&fd);
}

/* Descriptors that come along are closed by the kernel, which is all that BARRIER=1 waits for. */
bool ready_heard(int fd)
{
    static const char line[] = "\n" NOTIFY_READY "\n";
    char text[1 + MESSAGE_MAX + 1] = "\n";
    ssize_t n;

    for (int i = 0; i < MESSAGES_MAX && (n = recv(fd, text + 1, MESSAGE_MAX, 0)) >= 0; i++) {
        text[1 + n] = '\n';
        if (memmem(text, (size_t)n + 2, line, strlen(line)))
            return true;
    }
    return false;
}

static void tell(const char *state, const char *verb)
{
    if (!manager)
        return;
    int r = setenv(SOCKET_ENV, manager, 1) < 0 ? -errno : notify_send(state);
    /* The queue of a busy manager is full, and only notify_tell waits for room. */
    if (r == -EAGAIN && strcmp(state, NOTIFY_READY) == 0) {
        notify_tell(state);
        r = 0;
    }
    notify_forget();
    if (r < 0)
        fprintf(stderr, "run: cannot tell \"%s\" that the pod %s: %s\n", manager, verb,
                strerror(-r));
}

void ready_tell(void)
{
    tell(NOTIFY_READY, "runs");
}

void ready_tell_stopping(void)
{
    tell(NOTIFY_STOPPING, "ends");
}
