/*
 * run and prepare: images become a pod.
 */
#include <limits.h>
#include <stdio.h>

#include "rkt/cli/cmd_app.h"
#include "rkt/cli/make_pod.h"
#include "rkt/cli/service.h"
#include "rkt/fetch/config.h"
#include "rkt/fetch/fetch.h"
#include "rkt/pod/name.h"

#define MEMORY_MAX ((size_t)256 << 20) /* manifests of all apps, and what is made of them */

/* ---- what goes together ---------------------------------------------------------------------- */

static bool has(words list)
{
    return list && *list;
}

static bool manifest_conflicts(const struct run_flags *f, size_t napps)
{
    const struct pod_flags *p = &f->pod;

    return napps || has(p->volumes) || has(p->mounts) || has(p->ports) || has(p->env) ||
           has(p->env_files) || p->inherit_env || f->pull_policy != PULL_NEW || f->store_only ||
           f->no_store;
}

/* The service's name becomes the pod's. */
static int take_service(const struct making *m, struct run_flags *f)
{
    if (f->pod_name)
        return err_say(m->e, ERR_CONFIG,
                       "--pod-name cannot be given: the pod has the name of its service, \"%.64s\"",
                       f->service);
    if (!f->pod_manifest && m->apps.n == 0)
        return err_say(m->e, ERR_CONFIG,
                       "no image is given: rkt-pod@.service expects ARGUMENTS=\"IMAGE\" in "
                       "/etc/stead/pods/%.64s.env",
                       f->service);
    f->pod_name = xstrdup(f->service);
    return 0;
}

static int check_flags(const struct making *m)
{
    const struct run_flags *f = m->f;
    const char *net = f->start.net ? f->start.net[0] : "";

    if (f->pod_manifest && manifest_conflicts(f, m->apps.n))
        return err_say(m->e, ERR_CONFIG, "conflicting flags set with --pod-manifest (see --help)");
    if (!f->pod_manifest && !f->is_mutable && m->apps.n == 0)
        return err_say(m->e, ERR_CONFIG,
                       "must provide at least one image or specify the pod manifest");
    if (f->start.interactive && m->apps.n > 1)
        return err_say(m->e, ERR_CONFIG, "interactive option only supports one image");
    if (has(f->pod.ports) && (strcmp(net, "none") == 0 || strcmp(net, "host") == 0))
        return err_say(m->e, ERR_CONFIG, "--port flag does not work with '%s' networking", net);
    if (f->pod_name && !pod_name_valid(f->pod_name))
        return err_say(m->e, ERR_CONFIG,
                       "--%s: expected at most %d letters, digits, '_', '.' and '-' that "
                       "begin with a letter or digit and do not look like a UUID, found \"%.64s\"",
                       f->service ? "service" : "pod-name", POD_NAME_MAX - 1, f->pod_name);
    /* The start checks the name again. This spares `run` a pod that it could not start. */
    int r = f->pod_name && !m->lasting ? pod_name_check_free(m->r, f->pod_name, m->e) : 0;
    return r < 0 ? r : run_prepared_check(&f->start, m->e);
}

/* ---- the engine ------------------------------------------------------------------------------ */

static bool means_kvm(const char *name)
{
    return name && (slice_starts(slice_str(basename(name)), SLICE_LIT("stage1-kvm")) ||
                    strcmp(name, "kvm") == 0);
}

/* Upstream's engines were images; three of their names mean ours. NULL: the usual one. */
static int engine_by_name(struct making *m, const char *name)
{
    const char *slash = strrchr(name, '/');
    const char *base = slash ? slash + 1 : name;

    if (strncmp(base, "stage1-fly", strlen("stage1-fly")) == 0) {
        m->engine = xstrdup("fly");
        return 0;
    }
    if (means_kvm(name)) {
        m->engine = xstrdup("kvm");
        return 0;
    }
    if (strncmp(base, "stage1-coreos", strlen("stage1-coreos")) == 0)
        return 0;
    return err_say(m->e, ERR_CONFIG,
                   "there is no engine \"%s\": known are stage1-coreos, stage1-fly and stage1-kvm; "
                   "another is a "
                   "program, given by --stage1-path",
                   name);
}

/* The configuration can only add confinement, so any other stage1 in it means the usual one. */
static int engine_by_config(struct making *m)
{
    cleanup_config struct config c;
    const int r = config_load(m->r, CONFIG_STAGE1, &c, m->e);

    if (r < 0 || !(means_kvm(c.stage1_name.text) || means_kvm(c.stage1_location.text)))
        return r;
    return engine_by_name(m, "kvm");
}

static int choose_engine(struct making *m)
{
    const struct run_flags *f = m->f;
    const char *name = f->stage1_name ? f->stage1_name : f->stage1_from_dir;
    int given = !!f->stage1_url + !!f->stage1_path + !!f->stage1_name + !!f->stage1_hash +
                !!f->stage1_from_dir;

    if (given > 1)
        return err_say(
            m->e, ERR_CONFIG,
            "only one of --stage1-path, --stage1-name and --stage1-from-dir is possible");
    if (f->stage1_url || f->stage1_hash)
        return err_say(m->e, ERR_CONFIG,
                       "engines are programs here, not images: give one with --stage1-path");
    if (name)
        return engine_by_name(m, name);
    if (!f->stage1_path)
        return engine_by_config(m);
    m->engine = realpath(f->stage1_path, NULL);
    if (!m->engine || access(m->engine, X_OK) < 0) {
        int r = -errno;
        free(m->engine);
        m->engine = NULL;
        return engine_by_name(m, f->stage1_path) == 0
                   ? 0
                   : err_set(m->e, r, "--stage1-path=%s", f->stage1_path);
    }
    return 0;
}

/* ---- the commands ------------------------------------------------------------------------------
 */

static int make(const struct rkt *r, struct run_flags *f, const struct opt *rows, int argc,
                char **argv, char ret_uuid[static UUID_TEXT], struct err *e)
{
    struct making m = {.r = r, .f = f, .lasting = rows == prepare_rows, .e = e};

    arena_init(&m.a, MEMORY_MAX);
    int result = run_args_parse(f, rows, argc, argv, &m.apps, e);
    f->pod.best_effort_limits = f->start.best_effort_limits;
    if (result == 0 && f->service)
        result = take_service(&m, f);
    if (result == 0)
        result = check_flags(&m);
    if (result == 0)
        result = choose_engine(&m);
    if (m.engine && strcmp(m.engine, "kvm") == 0)
        f->private_users = true; /* QEMU and virtiofsd run as these users. */
    if (result == 0 && f->service)
        service_remove_old_pods(r, f->service);
    if (result == 0)
        result = make_pod(&m, ret_uuid);
    store_close(m.store);
    free(m.engine);
    run_args_free(f, &m.apps);
    arena_deinit(&m.a);
    return result;
}

static int run_prepare(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    char uuid[UUID_TEXT];
    int result = make(r, flags, prepare_rows, argc, argv, uuid, e);

    if (result == 0)
        puts(uuid);
    return result;
}

static int run_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    struct run_flags *f = flags;
    char uuid[UUID_TEXT];
    int result = make(r, f, run_rows, argc, argv, uuid, e);

    return result < 0 ? result : run_prepared(r, &f->start, uuid, e);
}

int app_sandbox_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    struct run_flags *f = flags;
    char uuid[UUID_TEXT];

    f->is_mutable = true;
    if (argc > 0)
        return err_say(e, ERR_USAGE, "a sandbox starts without images; `rkt app add` adds them");
    return make(r, f, sandbox_rows, 0, argv, uuid, e) ?: run_prepared(r, &f->start, uuid, e);
}

int app_add_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    struct making m = {.r = r, .f = flags, .e = e};
    cleanup_pod struct pod *pod = NULL;

    if (argc < 2)
        return err_say(e, -EINVAL, "must provide the pod UUID and an IMAGEID");
    arena_init(&m.a, MEMORY_MAX);
    int result = run_args_parse(flags, add_rows, argc - 1, argv + 1, &m.apps, e);
    if (result == 0 && m.apps.n != 1)
        result = err_say(e, -EINVAL, "must give only one app");
    result = result ?: app_find_running(r, argv[0], &pod, e) ?: make_app(&m, pod);
    store_close(m.store);
    run_args_free(flags, &m.apps);
    arena_deinit(&m.a);
    return result;
}

#define WORDS_TEXT                                                                                 \
    "IMAGE is what `rkt fetch` takes. Flags of one app follow its image. The words after \"--\" "  \
    "are\n"                                                                                        \
    "its arguments, up to \"---\" or the end: they follow the command of an ACI, and take the "    \
    "place\n"                                                                                      \
    "of Cmd of an image from Docker, whose Entrypoint stays.\n"                                    \
    "\n"                                                                                           \
    "$ rkt run --volume=logs,kind=host,source=/var/log example.com/app --memory=64M -- "           \
    "--verbose\n"                                                                                  \
    "$ rkt run --insecure-options=image docker://busybox -- /bin/ls -l"

const struct command commands_run[] = {
    {.name = "run",
     .arguments = "[--volume=...] [--net[=NAME]] IMAGE [image flags] [-- args... [---]] ...",
     .help = "Run image(s) in a pod in rkt",
     .text = WORDS_TEXT,
     .opts = run_rows,
     .size = sizeof(struct run_flags),
     .needs_root = true,
     .flags_first = true,
     .has_images = true,
     .run = run_run},
    {.name = "prepare",
     .arguments = "[--volume=...] IMAGE [image flags] [-- args... [---]] ...",
     .help = "Prepare to run image(s) in a pod in rkt",
     .text = WORDS_TEXT "\n\nThe pod's UUID is printed; `rkt run-prepared` starts it.",
     .opts = prepare_rows,
     .size = sizeof(struct run_flags),
     .needs_root = true,
     .flags_first = true,
     .has_images = true,
     .run = run_prepare},
    {NULL},
};
