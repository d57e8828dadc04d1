/*
 * monitor: one app of a mutable pod, from its start to its exit code.
 */
#include "rkt/engine/sandbox.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/process.h"
#include "rkt/appc/stopping.h"
#include "rkt/engine/cgroup.h"
#include "rkt/engine/failpoint.h"
#include "rkt/engine/guard.h"
#include "rkt/engine/load.h"
#include "rkt/engine/ready.h"
#include "rkt/engine/record.h"
#include "rkt/engine/relay.h"

#define NEVER UINT64_MAX
/* A pipe holds at most 1 MiB, which so many reads empty. A process that has left the app's cgroups
 * could go on writing for ever. */
#define LAST_READS_MAX 256

struct monitor {
    struct run *run;
    struct monitor_start start;
    struct plan_app *app;
    enum { APP_STARTING, APP_RUNNING, APP_FAILED } state;
    struct err failure; /* why it did not start */
    pid_t pid;
    int pidfd, events, up;
    int outputs[2]; /* pipes, or a terminal and -1 */
    struct output log;
    struct stream streams[2];
    struct relay relay;
    bool stopping, overdue;
    uint64_t kill_at_ns;
};

/* ---- starting -------------------------------------------------------------------------------- */

/* The end that the monitor keeps does not block. */
static int open_pipe(int *ret_app, int *ret_own, bool inward, uid_t owner)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) < 0)
        return -errno;
    *ret_app = ends[!inward];
    *ret_own = ends[inward];
    return fcntl(*ret_own, F_SETFL, O_NONBLOCK) < 0 || fchown(*ret_app, owner, owner) < 0 ? -errno
                                                                                          : 0;
}

static int open_channels(struct monitor *m, struct err *e)
{
    const struct app_options *o = &m->app->options;
    const uid_t root = m->run->users.first;
    int *stdio = m->app->stdio, pair[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
        return err_set(e, -errno, "make a socket");
    m->events = pair[0];
    m->run->events = m->run->inside.events = pair[1];
    int r = open_pipe(&m->run->inside.up, &m->up, false, root);
    stdio[0] = stdio[1] = stdio[2] = -1;
    if (r == 0 && !o->tty && o->takes_input)
        r = open_pipe(&stdio[0], &m->relay.input, true, root);
    else if (r == 0 && !o->tty && (stdio[0] = open("/dev/null", O_RDONLY | O_CLOEXEC)) < 0)
        r = -errno;
    for (int i = 0; i < 2 && r == 0 && !o->tty; i++)
        r = open_pipe(&stdio[i + 1], &m->outputs[i], false, root);
    return r < 0 ? err_set(e, r, "make the app's input and output") : 0;
}

static int open_log(struct monitor *m, struct err *e)
{
    const char *path = m->app->options.log_path;

    m->log = (struct output){.app = m->app->name,
                             .dirfd = m->run->parent.podfd,
                             .path = path,
                             .log = -1,
                             .console = path ? -1 : STDOUT_FILENO,
                             .tame = isatty(STDOUT_FILENO)};
    stream_init(&m->streams[0], &m->log, "stdout");
    stream_init(&m->streams[1], &m->log, "stderr");
    return path ? output_reopen(&m->log, e) : 0;
}

static int start_app(struct monitor *m, struct err *e)
{
    struct run *run = m->run;
    int r = record_reserve(run->parent.podfd, m->start.app, e)
                ?: load_app(&run->arena, m->start.app, run->settings, &m->app, e);

    if (r < 0)
        return r;
    m->relay.options = &m->app->options;
    run->inside.plan = (struct plan){m->app, 1};
    r = open_log(m, e) ?: open_channels(m, e) ?: run_open_later_app(run, e);
    if (r < 0)
        return r;
    failpoint();
    m->pid = m->log.pid = launch_app(run, m->start.supervisor, e);
    if (m->pid < 0)
        return m->pid;
    run_close_apps(run);
    m->pidfd = process_watch(m->pid);
    return m->pidfd < 0 ? err_set(e, m->pidfd, "open the app's process") : 0;
}

static void take_terminal(struct monitor *m, int master)
{
    fcntl(master, F_SETFL, O_NONBLOCK);
    m->outputs[0] = m->relay.terminal = master;
    if (m->app->options.takes_input)
        m->relay.input = fcntl(master, F_DUPFD_CLOEXEC, 3);
}

/* Only stage1's own processes have the socket, and they close it before the app's code runs. */
static void read_events(struct monitor *m)
{
    struct event ev;
    int fd, r;

    while ((r = event_receive(m->events, &ev, &(pid_t){0}, &fd)) == 1) {
        if (ev.kind == EVENT_FAILED)
            err_say(&m->failure, ERR_CONFIG, "%s", ev.text);
        if (ev.kind == EVENT_TERMINAL && fd >= 0)
            take_terminal(m, fd);
    }
    if (r != -EAGAIN)
        close(take_fd(&m->events));
}

/* The pipe ends when the app's program is executed. A message in it says why that has failed.
 * Until then the process may have all privileges, so it is not made known for others to join. */
static void read_up(struct monitor *m)
{
    char text[ERR_MSG_MAX];
    ssize_t n;

    while ((n = read(m->up, text, sizeof text)) > 0)
        err_say(&m->failure, -ENOEXEC, "%.*s", (int)n, text);
    if (n < 0)
        return;
    close(take_fd(&m->up));
    if (m->events >= 0)
        read_events(m);
    if (!m->failure.code && ready_was_killed(m->pid, m->app->app->post_stop))
        err_say(&m->failure, -ECANCELED, "app \"%s\" has ended before its program was executed",
                m->app->name);
    m->state = m->failure.code ? APP_FAILED : APP_RUNNING;
    if (m->state == APP_FAILED)
        return;
    record_started(m->run->parent.podfd, m->app->name, m->pid);
    control_respond(m->start.client, 0, NULL);
    if (m->start.client >= 0)
        close(take_fd(&m->start.client));
}

/* ---- running --------------------------------------------------------------------------------- */

/* Returns whether there was something. A terminal that nobody has open fails with EIO. */
static bool read_output(struct monitor *m, int i)
{
    static uint8_t bytes[CONTROL_PAYLOAD_MAX];
    const ssize_t n = m->outputs[i] < 0 ? -1 : read(m->outputs[i], bytes, sizeof bytes);

    if (n > 0 && !m->app->options.discards[i]) {
        stream_write(&m->streams[i], slice_of(bytes, (size_t)n));
        relay_output(&m->relay, i ? CHANNEL_STDERR : CHANNEL_STDOUT, slice_of(bytes, (size_t)n));
    }
    if (n <= 0 && m->outputs[i] >= 0 && (n == 0 || errno != EAGAIN)) {
        /* Closing a terminal would hang up an app that has only closed its descriptors. */
        if (m->outputs[i] != m->relay.terminal)
            close(m->outputs[i]);
        m->outputs[i] = -1;
    }
    return n > 0;
}

/* The signal is sent once. A later request can only shorten the time. */
static void stop(struct monitor *m, int32_t ms)
{
    const uint64_t timeout_ns = ms == CONTROL_STOP_DEFAULT ? m->app->stop_timeout_ns
                                : ms < 0                   ? STOP_TIMEOUT_NONE
                                                           : (uint64_t)ms * NS_PER_MS;

    if (!m->stopping && timeout_ns > 0) {
        kill(m->pid, m->app->stop_signal);
        kill(-m->pid, SIGCONT); /* A paused app could not act on it. */
    }
    m->stopping = true;
    if (timeout_ns != STOP_TIMEOUT_NONE)
        m->kill_at_ns = MIN(m->kill_at_ns, clock_mono_ns(&clock_system) + timeout_ns);
}

static int update(struct monitor *m, struct err *e)
{
    struct plan_app *app;
    struct arena a;

    arena_init(&a, PLAN_MAX);
    int r = load_app(&a, m->app->name, m->run->settings, &app, e);
    r = r ?: cgroup_update(&m->run->cgroups, app, m->run->settings->best_effort_limits, e);
    arena_deinit(&a);
    return r;
}

static void read_request(struct monitor *m)
{
    struct control_request request;
    struct event storage;
    struct err e = {0};
    cleanup_close int client = -1;
    const int r = control_receive(m->start.requests, &storage, &request, &client);

    if (r == 0)
        close(take_fd(&m->start.requests));
    if (r != 1)
        return;
    if (request.verb == CONTROL_STOP)
        stop(m, request.value);
    if (request.verb == CONTROL_STOP || request.verb == CONTROL_ATTACH)
        relay_add(&m->relay, take_fd(&client), request.verb == CONTROL_ATTACH);
    else if (request.verb == CONTROL_REOPEN_LOG)
        control_respond(client, output_reopen(&m->log, &e), &e);
    else if (request.verb == CONTROL_UPDATE)
        control_respond(client, update(m, &e), &e);
    else
        control_respond(client, err_say(&e, -EOPNOTSUPP, "an older release runs this pod"), &e);
}

/* This also kills what the app has left running. */
static void remove_cgroups(struct monitor *m)
{
    struct err e = {0};

    if (cgroup_remove_app(&m->run->cgroups, m->start.app, &e) < 0)
        fprintf(stderr, "run: %s\n", e.msg);
}

/* An AppArmor profile can forbid the app to receive signals. */
static void kill_app(struct monitor *m)
{
    if (kill(m->pid, SIGKILL) < 0)
        remove_cgroups(m);
}

/* Returns the milliseconds until the app is due to be killed, or -1. */
static int kill_if_due(struct monitor *m)
{
    const uint64_t now = clock_mono_ns(&clock_system);

    if (m->kill_at_ns <= now) {
        kill_app(m);
        m->overdue = true;
        m->kill_at_ns = NEVER;
    }
    return m->kill_at_ns == NEVER
               ? -1
               : (int)MIN((m->kill_at_ns - now) / NS_PER_MS + 1, (uint64_t)INT32_MAX);
}

enum { AT_APP, AT_POD, AT_EVENTS, AT_UP, AT_REQUESTS, AT_STDOUT, AT_STDERR, AT_RELAY };

static void follow(struct monitor *m)
{
    for (;;) {
        struct pollfd fds[AT_RELAY + RELAY_FDS_MAX] = {
            {m->pidfd, POLLIN},     {m->start.supervisor, POLLIN}, {m->events, POLLIN},
            {m->up, POLLIN},        {m->start.requests, POLLIN},   {m->outputs[0], POLLIN},
            {m->outputs[1], POLLIN}};
        const size_t n = AT_RELAY + relay_list(&m->relay, fds + AT_RELAY);

        if (poll(fds, n, kill_if_due(m)) <= 0)
            continue;
        if (fds[AT_APP].revents)
            return;
        if (fds[AT_POD].revents) {
            close(take_fd(&m->start.supervisor));
            kill_app(m);
        }
        if (fds[AT_EVENTS].revents)
            read_events(m);
        if (fds[AT_UP].revents)
            read_up(m);
        if (fds[AT_REQUESTS].revents)
            read_request(m);
        for (int i = 0; i < 2; i++)
            if (fds[AT_STDOUT + i].revents)
                read_output(m, i);
        relay_step(&m->relay);
    }
}

/* ---- ending ---------------------------------------------------------------------------------- */

static const char *reason_of(const struct monitor *m, int code, bool out_of_memory)
{
    if (code == 0)
        return NULL;
    if (code == 128 + SIGKILL && m->overdue)
        return "stop-timeout";
    return out_of_memory ? "out-of-memory" : m->state == APP_FAILED ? "start-failed" : NULL;
}

/* Whoever sees the exit code finds all of the app's output in its log. */
static int finish(struct monitor *m, const char **ret_reason)
{
    const bool out_of_memory = cgroup_ran_out_of_memory(&m->app->cgroups);

    /* This ends the handlers, which may hold the pipe. The app's process is inspected after it. */
    remove_cgroups(m);
    if (m->up >= 0)
        read_up(m);
    const int code = process_exit_code(process_wait(m->pid));
    for (int i = 0; i < 2; i++) {
        for (int k = 0; k < LAST_READS_MAX && read_output(m, i); k++)
            ;
        stream_end(&m->streams[i]);
    }
    if (out_of_memory && m->failure.code == -ECANCELED)
        err_wrap(&m->failure, -ECANCELED, "out of memory");
    *ret_reason = reason_of(m, code, out_of_memory);
    return code;
}

noreturn void monitor_main(struct run *run, const struct monitor_start *start)
{
    cleanup_free char *title = xasprintf("rkt-app %s %s", run->uuid, start->app);
    struct monitor *m = xmalloc(sizeof *m);
    const char *reason = "start-failed";
    int code = EXIT_ENGINE;

    *m = (struct monitor){.run = run,
                          .start = *start,
                          .outputs = {-1, -1},
                          .relay = {.input = -1, .terminal = -1},
                          .kill_at_ns = NEVER};
    failpoint_role("monitor");
    guard_retitle(title);
    if (start_app(m, &m->failure) == 0) {
        follow(m);
        code = finish(m, &reason);
    } else {
        remove_cgroups(m);
    }
    failpoint();
    if (reason)
        record_reason(run->parent.podfd, start->app, reason);
    record_exited_reserved(run->parent.podfd, start->app, code);
    control_respond(m->start.client, m->failure.code, &m->failure);
    relay_finish(&m->relay, code);
    _exit(0);
}
