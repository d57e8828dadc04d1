/*
 * enter and cat-manifest.
 */
#include "rkt/cli/cmd_pod.h"

#include "base/file.h"
#include "rkt/cli/args.h"
#include "rkt/cli/engine_call.h"
#include "rkt/cli/view.h"

#define DEFAULT_COMMAND "/bin/bash"

/* ---- enter -------------------------------------------------------------------------------------
 */

int choose_app(const struct pod_manifest *m, const char *wanted, const char *command,
               const char **ret, struct err *e)
{
    if (m->napps == 0)
        return err_say(e, -EINVAL, "the pod has no apps");
    for (size_t i = 0; i < m->napps; i++) {
        if (m->napps == 1 || (wanted && strcmp(m->apps[i].name, wanted) == 0))
            *ret = m->apps[i].name;
    }
    if (*ret && (!wanted || strcmp(*ret, wanted) == 0))
        return 0;
    if (m->napps > 1 && !wanted)
        cli_note("pod contains multiple apps:");
    else
        cli_note("pod has no app \"%s\" but:", wanted ? wanted : "");
    for (size_t i = 0; i < m->napps; i++)
        cli_note("\t%s", m->apps[i].name);
    return err_say(e, -EINVAL,
                   "unable to determine app name: specify app using \"rkt %s --app= ...\"",
                   command);
}

/* Small images have no bash. */
static const char *const any_shell[] = {
    "/bin/sh", "-c", "[ -x " DEFAULT_COMMAND " ] && exec " DEFAULT_COMMAND "; exec /bin/sh"};

/* Becomes the command, beside the app. */
static int enter(const struct rkt *r, const struct pod *p, const char *app,
                 const struct enter_flags *f, int argc, char **argv, struct err *e)
{
    cleanup_engine struct engine g = {0};
    cleanup_free char *name = xasprintf("--appname=%s", app);
    pid_t pid = pod_pid(p);
    char number[32];

    if (pid < 0)
        return err_set(e, pid, "get the PID of pod \"%s\"", p->uuid);
    snprintf(number, sizeof(number), "--pid=%d", pid);
    const char *front[7] = {"rkt-stage1", "enter", number, name};
    size_t nfront = 4;
    if (f->as_app)
        front[nfront++] = "--as-app";
    if (f->from_host)
        front[nfront++] = "--from-host";
    front[nfront++] = "--";
    cleanup_free const char **words =
        xcalloc(ARRAY_LEN(front) + (size_t)argc + ARRAY_LEN(any_shell) + 1, sizeof(*words));
    memcpy(words, front, nfront * sizeof(*front));
    memcpy(words + nfront, argv, (size_t)argc * sizeof(*words));
    if (argc == 0) {
        cli_note("no command specified, assuming \"%s\"", DEFAULT_COMMAND);
        memcpy(words + nfront, any_shell, sizeof(any_shell));
    }
    int rc = engine_find(r, p, &g, e);
    return rc < 0 ? rc : engine_exec(&g, p, words, e);
}

int enter_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    const struct enter_flags *f = flags;
    cleanup_pod struct pod *p = NULL;
    struct pod_manifest m;
    struct arena a;
    const char *app = NULL;

    if (argc == 0)
        return ERR_USAGE;
    if (f->from_host && (argc < 2 || argv[1][0] != '/'))
        return err_say(e, -EINVAL, "--from-host needs the absolute path of a program");
    int rc = pod_from_args(r, 1, argv, NULL, &p, e);
    if (rc < 0)
        return rc;
    if (p->state != POD_RUNNING)
        return err_say(e, -EINVAL, "pod \"%s\" isn't currently running", p->uuid);
    arena_init(&a, VIEW_MEMORY_MAX);
    rc = pod_read_manifest(p, &a, &m, e);
    if (rc == 0)
        rc = choose_app(&m, f->app, "enter", &app, e);
    if (rc == 0)
        rc = enter(r, p, app, f, argc - 1, argv + 1, e);
    arena_deinit(&a);
    return rc;
}

/* ---- cat-manifest ------------------------------------------------------------------------------
 */

int cat_manifest_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    const struct cat_flags *f = flags;
    cleanup_pod struct pod *p = NULL;
    cleanup_buf struct buf text;

    buf_init(&text, MANIFEST_MAX);
    int rc = pod_from_args(r, argc, argv, f->uuid_file, &p, e);
    if (rc < 0)
        return rc;
    rc = file_read(p->fd, "pod", &text);
    if (rc < 0)
        return err_set(e, rc, "cannot load pod manifest");
    return format_print(buf_slice(&text), f->pretty ? FORMAT_JSON_PRETTY : FORMAT_JSON, e);
}
