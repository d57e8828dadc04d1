#include "rkt/net/exec.h"

#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/process.h"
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

static int run(const char *program, const struct cni_call *call, struct slice input,
               unsigned wait_ms, struct buf *out, struct process_result *ret)
{
    static_assert(CNI_LOCK_FD == 3, "the lock is passed as fd3");
    char **env = make_environment(call);
    const struct process_conf conf = {.path = program,
                                      .argv = (const char *const[]){program, NULL},
                                      .env = (const char *const *)env,
                                      .input = input,
                                      .output = PROCESS_CAPTURE_STDOUT,
                                      .fd3 = call->lock >= 0 ? &call->lock : NULL};
    int r = process_run(&conf, &(struct process_limits){.timeout_ns = wait_ms * NS_PER_MS}, out,
                        ret, NULL);

    free_environment(env);
    return r;
}

static int read_answer(struct arena *a, struct slice text, struct json **ret, struct err *e)
{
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
    const unsigned wait_ms = call->wait_ms ? call->wait_ms : CNI_WAIT_MS;
    cleanup_buf struct buf out = {.max = CNI_ANSWER_MAX};
    struct process_result result;
    struct err unread = {0};

    *ret = NULL;
    int r = run(program, call, conf, wait_ms, &out, &result);
    if (r < 0)
        return err_set(e, r, "execute plugin %s", program);
    if (result.timed_out)
        return err_set(e, ERR_UNAVAILABLE, "plugin %s did not end within %u s and was killed",
                       program, wait_ms / 1000);
    r = result.truncated ? err_set(&unread, -ENOBUFS, "read the answer")
                         : read_answer(a, buf_slice(&out), ret, &unread);
    if (result.status != 0)
        return plugin_failed(a, program, result.status, r < 0 ? NULL : *ret, e);
    return r < 0 ? err_set(e, r, "answer of plugin %s: %s", program, unread.msg) : 0;
}
