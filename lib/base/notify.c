#include "base/notify.h"

#include <sys/socket.h>
#include <sys/un.h>

#include "base/err.h"
#include "base/log.h"
#include "base/utf8.h"

#define SOCKET_ENV   "NOTIFY_SOCKET"
#define STATUS_BYTES 512 /* A status line is cut here, at a few rows of a terminal. */

static int send_state(const char *state, int flags)
{
    const char *path = getenv(SOCKET_ENV);
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t n = path ? strlen(path) : 0;

    if (n == 0)
        return 0;
    if ((path[0] != '/' && path[0] != '@') || n >= sizeof(to.sun_path))
        return -EAFNOSUPPORT;
    memcpy(to.sun_path, path, n);
    if (path[0] == '@')
        to.sun_path[0] = '\0'; /* abstract: unix(7) */
    cleanup_close int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    ssize_t sent;
    do
        sent = sendto(fd, state, strlen(state), MSG_NOSIGNAL | flags, (struct sockaddr *)&to,
                      (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n));
    while (sent < 0 && errno == EINTR);
    return sent < 0 ? -errno : 1;
}

int notify_send(const char *state)
{
    return send_state(state, MSG_DONTWAIT);
}

/* These are said only once, so they wait for room in the queue of a busy service manager. Without
 * the first, a unit would stay starting forever. Without the second, systemd would stop the unit
 * when its former main process ends. */
static bool must_arrive(const char *state)
{
    return strcmp(state, NOTIFY_READY) == 0 || strncmp(state, "MAINPID=", strlen("MAINPID=")) == 0;
}

void notify_tell(const char *state)
{
    int r = send_state(state, must_arrive(state) ? 0 : MSG_DONTWAIT);

    if (r < 0)
        log_warn("notify", "could not tell the service manager", LOG_STR("state", state),
                 LOG_STR("error", err_text(r)));
}

void notify_problem(const char *text)
{
    static char last[STATUS_BYTES] = "STATUS=";
    char state[STATUS_BYTES] = "";

    /* A second line would be a statement of its own, and systemd ignores invalid UTF-8. */
    (void)snprintf(state, sizeof state, "STATUS=%s", text ?: "");
    state[strcspn(state, "\n")] = '\0';
    utf8_tame(state, strlen(state), false);
    if (strcmp(state, last) == 0)
        return;
    memcpy(last, state, sizeof last);
    notify_tell(state);
}

void notify_forget(void)
{
    unsetenv(SOCKET_ENV);
}
