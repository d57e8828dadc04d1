#include "rkt/net/exec.h"

#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/file.h"
#include "rkt/net/member.h"

#define VARIABLES 8 /* of ours in the environment */
#define IGNORE    "IgnoreUnknown="

int cni_find(const char *path, const char *type, char ret[static PATH_MAX], struct err *e)
{
    for (const char *at = path; *at;) {
        size_t n = strcspn(at, ":");
        struct stat st;
        if (n && snprintf(ret, PATH_MAX, "%.*s/%s", (int)n, at, type) < PATH_MAX &&
            stat(ret, &st) == 0 && S_ISREG(st.st_mode) && access(ret, X_OK) == 0)
            return 0;
        at += n + (at[n] == ':');
    }
    ret[0] = 0;
    err_set(e, ERR_CONFIG, "could not find plugin \"%s\" in %s", type, path);
    return -ENOENT;
}

/* The first plugin of a network and those after it get the same words, of which each knows some:
 * CNI's own library refuses the others, unless it is told to ignore them. */
static char *make_args(const char *args)
{
    bool told = strncmp(args, IGNORE, strlen(IGNORE)) == 0 || strstr(args, ";" IGNORE);

    return xasprintf("CNI_ARGS=%s%s", *args && !told ? IGNORE "1;" : "", args);
}

/* Ours, then what we were given, but for older variables of such a call. */
static char **make_environment(const struct cni_call *c)
{
    size_t n = 0, given = 0;

    while (environ[given])
        given++;
    char **env = xcalloc(VARIABLES + given + 1, sizeof(*env));
    env[n++] = xasprintf("CNI_COMMAND=%s", c->command);
    env[n++] = xasprintf("CNI_CONTAINERID=%s", c->id);
    env[n++] = xasprintf("CNI_NETNS=%s", c->netns);
    env[n++] = xasprintf("CNI_IFNAME=%s", c->ifname);
    env[n++] = make_args(c->args);
    env[n++] = xasprintf("CNI_PATH=%s", c->path);
    env[n++] = xstrdup("CNI_VERSION=0.1.0"); /* what the first plugins asked for */
    env[n++] = xasprintf("CNI_NETNS_ENDS=%d", c->ending);
    for (size_t i = 0; i < given; i++)
        if (strncmp(environ[i], "CNI_", 4) != 0)
            env[n++] = environ[i];
    return env;
}

static void free_environment(char **env)
{
    for (size_t i = 0; i < VARIABLES; i++)
        free(env[i]);
    free(env);
}

/* Files in memory instead of pipes: nobody has to write and read at once. */
static int memory_file(struct slice content)
{
    cleanup_close int fd = memfd_create("cni", MFD_CLOEXEC);

    if (fd < 0 || file_write_fd(fd, content) < 0 || lseek(fd, 0, SEEK_SET) < 0)
        return -errno;
    return take_fd(&fd);
}

static int spawn(const char *program, const struct cni_call *call, int in, int out, pid_t *ret)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attr;
    sigset_t none;
    char *argv[] = {(char *)(uintptr_t)program, NULL};
    char **env = make_environment(call);

    sigemptyset(&none);
    posix_spawn_file_actions_init(&files);
    posix_spawnattr_init(&attr);
    posix_spawnattr_setsigmask(&attr, &none);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK);
    posix_spawn_file_actions_adddup2(&files, in, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
    if (call->lock >= 0)
        posix_spawn_file_actions_adddup2(&files, call->lock, CNI_LOCK_FD);
    posix_spawn_file_actions_addclosefrom_np(&files, CNI_LOCK_FD + (call->lock >= 0));
    int r = -posix_spawn(ret, program, &files, &attr, argv, env);
    posix_spawnattr_destroy(&attr);
    posix_spawn_file_actions_destroy(&files);
    free_environment(env);
    return r;
}

/* Kills what has not ended by then, and says whether it had to. */
static bool kill_after(pid_t pid, unsigned wait_ms)
{
    cleanup_close int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    struct pollfd end = {.fd = fd, .events = POLLIN};

    return fd >= 0 && TEMP_FAILURE_RETRY(poll(&end, 1, (int)wait_ms)) == 0 &&
           kill(pid, SIGKILL) == 0;
}

static int wait_for(pid_t pid)
{
    int status;

    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -errno;
    return status;
}

static int read_answer(struct arena *a, int fd, struct json **ret, struct err *e)
{
    cleanup_buf struct buf text;

    *ret = NULL;
    buf_init(&text, CNI_ANSWER_MAX);
    if (lseek(fd, 0, SEEK_SET) < 0)
        return err_set(e, -errno, "read the answer");
    int r = file_read_fd(fd, &text);
    if (r < 0)
        return err_set(e, r, "read the answer");
    if (text.n == 0)
        return 0;
    void *copy = arena_dup(a, text.p, text.n);
    return copy ? json_parse(a, slice_of(copy, text.n), ret, e)
                : err_set(e, -ENOMEM, "read the answer");
}

/* {"code","msg","details"}, as upstream prints it. */
static int plugin_failed(struct arena *a, const char *program, int status,
                         const struct json *answer, struct err *e)
{
    const char *msg = member_cstr(a, answer, "msg"), *details = member_cstr(a, answer, "details");

    if (msg[0])
        return err_set(e, ERR_UNAVAILABLE, "%s%s%s", msg, details[0] ? "; " : "", details);
    if (WIFSIGNALED(status))
        return err_set(e, ERR_UNAVAILABLE, "plugin %s was killed by signal %d", program,
                       WTERMSIG(status));
    return err_set(e, ERR_UNAVAILABLE, "plugin %s failed with status %d and did not say why",
                   program, WEXITSTATUS(status));
}

int cni_exec(struct arena *a, const char *program, const struct cni_call *call, struct slice conf,
             struct json **ret, struct err *e)
{
    cleanup_close int in = memory_file(conf);
    cleanup_close int out = memory_file(SLICE_EMPTY);
    struct err unread = {0};
    pid_t pid;

    *ret = NULL;
    if (in < 0 || out < 0)
        return err_set(e, in < 0 ? in : out, "make a file in memory");
    int r = spawn(program, call, in, out, &pid);
    if (r < 0)
        return err_set(e, r, "execute plugin %s", program);
    unsigned wait_ms = call->wait_ms ? call->wait_ms : CNI_WAIT_MS;
    bool late = kill_after(pid, wait_ms);
    int status = wait_for(pid);
    if (late)
        return err_set(e, ERR_UNAVAILABLE, "plugin %s did not end within %u s and was killed",
                       program, wait_ms / 1000);
    if (status < 0)
        return err_set(e, status, "wait for plugin %s", program);
    r = read_answer(a, out, ret, &unread);
    if (status != 0)
        return plugin_failed(a, program, status, r < 0 ? NULL : *ret, e);
    return r < 0 ? err_set(e, r, "answer of plugin %s: %s", program, unread.msg) : 0;
}
