#include "rkt/engine/oci_hooks.h"

#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/process.h"
#include "base/utf8.h"
#include "rkt/engine/control.h"
#include "rkt/engine/inside.h"
#include "rkt/engine/load.h"
#include "rkt/engine/mnt.h"

/* For a hook that names no timeout. kubelet gives up a start after two minutes. */
#define TIMEOUT_DEFAULT_S 100
#define HOST_ROOT         "/fs" /* The app no longer needs this directory of the pod's empty root. */

static const char **strings_of(struct arena *a, const struct json *list)
{
    const char **all = arena_alloc(a, ((list ? list->n : 0) + 1) * sizeof *all), **next = all;

    if (!all)
        return NULL;
    json_each (it, list)
        *next++ = arena_dup(a, it->text.p, it->text.n);
    *next = NULL;
    return all;
}

static int run_hook(struct arena *a, const struct json *hook, const char *bundle,
                    struct slice state, struct err *e)
{
    const struct slice path = json_get_str(hook, "path");
    const int64_t timeout_s = json_get_i64(hook, "timeout", TIMEOUT_DEFAULT_S);
    const struct process_conf conf = {.argv = strings_of(a, json_get(hook, "args")),
                                      .path = arena_dup(a, path.p, path.n),
                                      .env = strings_of(a, json_get(hook, "env")),
                                      .dir = bundle,
                                      .input = state,
                                      .output = PROCESS_CAPTURE_BOTH,
                                      .own_group = true,
                                      .parent_death_signal = SIGKILL};
    cleanup_buf struct buf out = {.max = ERR_MSG_MAX};
    struct process_result result;

    if (arena_failed(a))
        return err_say(e, ERR_LIMIT, "the hooks are too large");
    const int r = process_run(&conf, &(struct process_limits){(uint64_t)timeout_s * NS_PER_S}, &out,
                              &result, e);
    if (r < 0 || result.status == 0)
        return r;
    if (result.timed_out)
        return err_say(e, -ETIMEDOUT, "%s timed out after %llds", conf.path, (long long)timeout_s);
    const struct slice text = out.n ? slice_trim(buf_slice(&out), "\n") : SLICE_LIT("no output");
    return err_say(e, -ECANCELED, "%s ended with status %d: %.*s", conf.path,
                   process_exit_code(result.status), (int)text.n, (const char *)text.p);
}

static int run_stage(struct arena *a, const struct json *config, const char *stage,
                     const char *bundle, struct slice state, struct err *e)
{
    json_each (hook, json_get(json_get(config, "hooks"), stage))
        if (run_hook(a, hook, bundle, state, e) < 0)
            return err_wrap(e, e->code, "%s hook", stage);
    return 0;
}

/* A hook expects the host's files and the app's root in the app's mount namespace, where what it
 * mounts stays. The copy of the host's mounts goes when the app changes to its root. */
static int join_app(int process, const char *bundle, struct err *e)
{
    cleanup_free char *rootfs = xasprintf(HOST_ROOT "%s/rootfs", bundle);
    /* A new namespace lacks the mounts of other mount namespaces, which could not be attached. */
    cleanup_close int host = unshare(CLONE_NEWNS) < 0 ? -errno : mnt_copy(AT_FDCWD, "/", true);

    if (host < 0)
        return err_set(e, host, "copy the host's mounts for the hooks");
    if (setns(process, CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWUTS | CLONE_NEWIPC) < 0)
        return err_set(e, -errno, "join the app for its hooks");
    const int r = mnt_attach(host, AT_FDCWD, HOST_ROOT) ?: mnt_move("/root", AT_FDCWD, rootfs);
    if (r < 0 || chroot(HOST_ROOT) < 0 || chdir("/") < 0)
        return err_set(e, r ?: -errno, "mount the app's root for its hooks");
    return 0;
}

static int run_all(struct arena *a, const char *app, const char *bundle, pid_t pid, struct err *e)
{
    cleanup_free char *path = xasprintf("%s/config.json", bundle);
    cleanup_buf struct buf text = {.max = MANIFEST_MAX};
    cleanup_close int process = process_watch(pid);
    struct json *config = NULL, *state = json_obj(a);
    int r = file_read(AT_FDCWD, path, &text);

    if (r < 0)
        return err_set(e, r, "read %s", path);
    json_set_cstr(state, "ociVersion", json_cstr(a, OCI_VERSION));
    json_set_cstr(state, "id", json_cstr(a, app));
    json_set_cstr(state, "status", json_cstr(a, "creating"));
    json_set_cstr(state, "pid", json_i64(a, pid));
    json_set_cstr(state, "bundle", json_cstr(a, bundle));
    const struct slice input = json_text(a, state);
    r = json_parse_object(a, buf_slice(&text), &config, e);
    r = r ?: run_stage(a, config, "createRuntime", bundle, input, e);
    r = r ?: join_app(process, bundle, e);
    return r ?: run_stage(a, config, "createContainer", bundle, input, e);
}

static noreturn void runner_main(const char *app, const char *bundle, int sock)
{
    struct err e = {0};
    struct event request;
    struct arena a;
    pid_t pid;

    app_keep_only(&sock, 1);
    arena_init(&a, PLAN_MAX);
    if (poll(&(struct pollfd){sock, POLLIN}, 1, -1) == 1 &&
        event_receive(sock, &request, &pid, &(int){0}) == 1) {
        const int r = run_all(&a, app, bundle, pid, &e);
        utf8_tame(e.msg, strlen(e.msg), false);
        control_respond(sock, r, &e);
    }
    _exit(0);
}

pid_t oci_hooks_start(struct plan_app *app, struct err *e)
{
    cleanup_free char *path = xasprintf(OCI_BUNDLE, app->name), *bundle = realpath(path, NULL);
    int pair[2];

    if (!bundle)
        return errno == ENOENT ? 0 : err_set(e, -errno, "look at %s", path);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
        return err_set(e, -errno, "make a socket");
    cleanup_close int theirs = pair[0];
    app->hooks = pair[1];
    if (setsockopt(theirs, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) < 0)
        return err_set(e, -errno, "make a socket");
    const pid_t monitor = getpid(), pid = fork();
    if (pid == 0) {
        confine_end_with(monitor);
        runner_main(app->name, bundle, theirs);
    }
    return pid < 0 ? err_set(e, -errno, "start a process for the hooks") : pid;
}

int oci_hooks_await(const struct plan_app *app, struct err *e)
{
    if (app->hooks < 0)
        return 0;
    const int r = event_send(app->hooks, &(struct event){.kind = EVENT_READY}, 0, -1);
    return r < 0 ? err_set(e, r, "start the hooks") : control_await(app->hooks, app->name, e);
}
