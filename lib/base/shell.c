#include "base/shell.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/duration.h"

#define PIPE_READS 32 /* of 4096 bytes: more than a pipe holds */

static void become(const char *command, int out)
{
    int nothing = open("/dev/null", O_RDONLY);
    sigset_t none;

    setpgid(0, 0);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGPIPE, SIG_DFL); /* our programs ignore it, and a pipeline needs it */
    if (nothing >= 0)
        dup2(nothing, STDIN_FILENO);
    dup2(out, STDOUT_FILENO);
    dup2(out, STDERR_FILENO);
    execl("/bin/sh", "sh", "-c", command, (char *)NULL);
    _exit(127);
}

/* What is there to read; false at the end. What does not fit is thrown away. */
static bool take_output(int fd, struct buf *out)
{
    uint8_t bytes[4096];
    ssize_t n = read(fd, bytes, sizeof bytes);

    if (n <= 0)
        return n < 0 && (errno == EINTR || errno == EAGAIN);
    buf_append(out, bytes, MIN((size_t)n, out->max - out->n));
    return true;
}

static int told(int status, struct err *e)
{
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return 0;
    if (WIFEXITED(status))
        return err_say(e, ERR_CONFIG, "exit status %d", WEXITSTATUS(status));
    return err_say(e, ERR_CONFIG, "signal: %s", strsignal(WTERMSIG(status)));
}

static int wait_ms(uint64_t deadline_ns)
{
    uint64_t now = clock_mono_ns(&clock_system);
    uint64_t left = deadline_ns > now ? (deadline_ns - now) / NS_PER_MS + 1 : 0;

    return deadline_ns == UINT64_MAX ? -1 : (int)MIN(left, (uint64_t)INT32_MAX);
}

/* What a command has said before its end, and not more: what it left running may go on for ever. */
static void take_rest(int fd, struct buf *out)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};

    for (int i = 0; i < PIPE_READS && poll(&p, 1, 0) > 0 && take_output(fd, out); i++)
        ;
}

/* The command has ended when the shell has, whatever it left running in the background. */
static int watch(pid_t pid, int pid_fd, int fd, uint64_t timeout_ns, int wake_fd, struct buf *out,
                 struct err *e)
{
    uint64_t start = clock_mono_ns(&clock_system);
    uint64_t deadline_ns = timeout_ns > UINT64_MAX - start ? UINT64_MAX : start + timeout_ns;
    struct pollfd p[] = {{.fd = pid_fd, .events = POLLIN},
                         {.fd = wake_fd, .events = POLLIN},
                         {.fd = fd, .events = POLLIN}};
    char took[DURATION_CHARS];
    int status;

    for (;;) {
        int n = poll(p, ARRAY_LEN(p), wait_ms(deadline_ns));
        if (n > 0 && p[0].revents)
            break;
        if (n > 0 && p[1].revents)
            return err_set(e, -EINTR, "the command goes on alone");
        if (n > 0 && p[2].revents && !take_output(fd, out))
            p[2].fd = -1;
        if (clock_mono_ns(&clock_system) < deadline_ns)
            continue;
        kill(-pid, SIGKILL);
        waitpid(pid, &status, 0);
        return err_say(e, ERR_CONFIG, "took longer than %s", duration_format(timeout_ns, took));
    }
    take_rest(fd, out);
    waitpid(pid, &status, 0);
    return told(status, e);
}

int shell_run(const char *command, uint64_t timeout_ns, int wake_fd, struct buf *out, struct err *e)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_set(e, -errno, "pipe");
    cleanup_close int read_end = ends[0];
    cleanup_close int write_end = ends[1];
    pid_t pid = fork();
    if (pid < 0)
        return err_set(e, -errno, "fork");
    if (pid == 0)
        become(command, write_end);
    close(take_fd(&write_end));
    cleanup_close int pid_fd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (pid_fd < 0)
        return err_set(e, -errno, "watch the command");
    return watch(pid, pid_fd, read_end, timeout_ns, wake_fd, out, e);
}
