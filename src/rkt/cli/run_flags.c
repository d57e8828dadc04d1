#include "rkt/cli/run_flags.h"

static const char *const policies[] = {"new", "update", "never", NULL};

#define APP_ROWS                                                                                   \
    OPT_LIST("annotation", struct run_flags, app.annotations, .whole = true, .arg = "NAME=VALUE",  \
             .help = "annotation of the preceding image's app"),                                   \
        OPT_STR("cpu", struct run_flags, app.cpu,                                                  \
                .help = "cpu limit for the preceding image (example: '--cpu=500m')"),              \
        OPT_STR("cpu-shares", struct run_flags, app.cpu_shares,                                    \
                .help = "assign the specified CPU time share weight, 2 to 262144"),                \
        OPT_LIST("caps-remove", struct run_flags, app.caps_remove,                                 \
                 .help = "capability to remove from the process's capabilities bounding set"),     \
        OPT_LIST("caps-retain", struct run_flags, app.caps_retain,                                 \
                 .help = "capability to retain in the process's capabilities bounding set; all "   \
                         "others will be removed"),                                                \
        OPT_LIST("cap-remove", struct run_flags, app.caps_remove, .hidden = true),                 \
        OPT_LIST("cap-retain", struct run_flags, app.caps_retain, .hidden = true),                 \
        OPT_LIST("environment", struct run_flags, app.env, .whole = true, .arg = "NAME=VALUE",     \
                 .help = "set an environment variable for the preceding image's app"),             \
        OPT_STR("exec", struct run_flags, app.exec,                                                \
                .help = "override the exec command for the preceding image"),                      \
        OPT_STR("group", struct run_flags, app.group,                                              \
                .help = "group override for the preceding image (example: '--group=group')"),      \
        OPT_STR("memory", struct run_flags, app.memory,                                            \
                .help = "memory limit for the preceding image (example: '--memory=16Mi')"),        \
        OPT_STR("name", struct run_flags, app.name,                                                \
                .help = "set the name of the app (example: '--name=foo'). If not set, the last "   \
                        "part of the image's name"),                                               \
        OPT_STR("oom-score-adj", struct run_flags, app.oom_score_adj,                              \
                .help = "oom-score-adj isolator override, -1000 to 1000"),                         \
        OPT_BOOL("pid1", struct run_flags, app.pid1,                                               \
                 .help = "run the preceding image's app as process 1 of a PID namespace of its "   \
                         "own, as init systems need"),                                             \
        OPT_BOOL("readonly-rootfs", struct run_flags, app.read_only_rootfs,                        \
                 .help = "if set, the app's rootfs will be mounted read-only"),                    \
        OPT_STR("seccomp", struct run_flags, app.seccomp,                                          \
                .help = "seccomp filter override (example: '--seccomp "                            \
                        "mode=retain,errno=EPERM,chmod,chown')"),                                  \
        OPT_STR("signature", struct run_flags, app.signature,                                      \
                .help = "local signature file to use in validating the preceding image"),          \
        OPT_STR("stop-signal", struct run_flags, app.stop_signal, .arg = "SIGNAL",                 \
                .help = "signal that asks the preceding image's app to end (default: the "         \
                        "image's, or TERM)"),                                                      \
        OPT_STR("stop-timeout", struct run_flags, app.stop_timeout, .arg = "DURATION",             \
                .help = "how long the preceding image's app may take to end before it is killed; " \
                        "-1 is no limit (default: the image's, or 10s)"),                          \
        OPT_LIST("supplementary-gids", struct run_flags, app.gids,                                 \
                 .help = "supplementary group IDs override for the preceding image (example: "     \
                         "'--supplementary-gids=1024,2048')"),                                     \
        OPT_STR("user", struct run_flags, app.user,                                                \
                .help = "user override for the preceding image (example: '--user=user')"),         \
        OPT_LIST("user-annotation", struct run_flags, app.user_annotations, .whole = true,         \
                 .arg = "NAME=VALUE", .help = "set the app's user annotations"),                   \
        OPT_LIST("user-label", struct run_flags, app.user_labels, .whole = true,                   \
                 .arg = "NAME=VALUE", .help = "set the app's user labels"),                        \
        OPT_STR("working-dir", struct run_flags, app.working_dir,                                  \
                .help = "override the working directory of the preceding image")

/* Before the first image it is for all apps. */
#define MOUNT_ROW                                                                                  \
    OPT_LIST(                                                                                      \
        "mount", struct run_flags, app.mounts, .whole = true, .arg = "volume=NAME,target=PATH",    \
        .help = "mount point binding a volume to a path within the preceding image's app, or "     \
                "within all apps")

#define NO_OVERLAY_ROW                                                                             \
    OPT_BOOL("no-overlay", struct run_flags, no_overlay,                                           \
             .help = "disable overlay filesystem: each app gets a copy of its image")
#define POD_NAME_ROW                                                                               \
    OPT_STR("pod-name", struct run_flags, pod_name, .arg = "NAME",                                 \
            .help = "name that other commands accept in place of the pod's UUID")
#define PRIVATE_USERS_ROW                                                                          \
    OPT_BOOL("private-users", struct run_flags, private_users, .help = "run within user namespaces")
#define PULL_POLICY_ROW                                                                            \
    OPT_ENUM("pull-policy", struct run_flags, pull_policy, .choices = policies, .def = "new",      \
             .help = "when to pull an image: new, update or never")
#define VOLUME_ROW                                                                                 \
    OPT_LIST("volume", struct run_flags, pod.volumes, .whole = true, .arg = "NAME,kind=KIND,...",  \
             .help = "volumes to make available in the pod. Syntax: "                              \
                     "NAME,kind=KIND,source=PATH,readOnly=BOOL,recursive=BOOL")
#define UUID_FILE_ROW                                                                              \
    OPT_STR("uuid-file-save", struct run_flags, uuid_file,                                         \
            .help = "write out pod UUID to specified file")

#define POD_ROWS                                                                                   \
    OPT_BOOL("inherit-env", struct run_flags, pod.inherit_env,                                     \
             .help = "inherit all environment variables not set by apps"),                         \
        NO_OVERLAY_ROW,                                                                            \
        OPT_BOOL("no-store", struct run_flags, no_store, .hidden = true,                           \
                 .help = "an older form of --pull-policy=update"),                                 \
        OPT_STR("pod-manifest", struct run_flags, pod_manifest,                                    \
                .help = "the path to the pod manifest. If it's non-empty, then only '--net', "     \
                        "'--no-overlay' and '--interactive' will have effect"),                    \
        POD_NAME_ROW,                                                                              \
        OPT_LIST("port", struct run_flags, pod.ports, .whole = true,                               \
                 .arg = "NAME:[HOSTIP:]HOSTPORT",                                                  \
                 .help = "ports to expose on the host (requires contained network). Syntax: "      \
                         "--port=NAME:[HOSTIP:]HOSTPORT. NAME is a port of an image, or any port " \
                         "written as 80-tcp"),                                                     \
        PRIVATE_USERS_ROW, PULL_POLICY_ROW,                                                        \
        OPT_LIST("set-env", struct run_flags, pod.env, .whole = true, .arg = "NAME=VALUE",         \
                 .help = "environment variable to set for apps, in the form key=value"),           \
        OPT_LIST("set-env-file", struct run_flags, pod.env_files, .whole = true,                   \
                 .help = "path to an environment variables file"),                                 \
        OPT_STR("stage1-from-dir", struct run_flags, stage1_from_dir,                              \
                .help = "engine by the file name upstream gave it: stage1-coreos.aci, "            \
                        "stage1-fly.aci, stage1-kvm.aci"),                                         \
        OPT_STR("stage1-hash", struct run_flags, stage1_hash, .hidden = true,                      \
                .help = "refused: use --stage1-path"),                                             \
        OPT_STR("stage1-name", struct run_flags, stage1_name,                                      \
                .help = "engine by the name upstream gave it: coreos.com/rkt/stage1-coreos, "      \
                        "coreos.com/rkt/stage1-fly, coreos.com/rkt/stage1-kvm (or kvm)"),          \
        OPT_STR("stage1-path", struct run_flags, stage1_path,                                      \
                .help = "program to use as the engine of this pod"),                               \
        OPT_STR("stage1-url", struct run_flags, stage1_url, .hidden = true,                        \
                .help = "refused: use --stage1-path"),                                             \
        OPT_BOOL("store-only", struct run_flags, store_only, .hidden = true,                       \
                 .help = "an older form of --pull-policy=never"),                                  \
        VOLUME_ROW

const struct opt run_rows[] = {
    RUN_PREPARED_ROWS,
    POD_ROWS,
    MOUNT_ROW,
    APP_ROWS,
    UUID_FILE_ROW,
    OPT_STR("service", struct run_flags, service, .arg = "NAME",
            .help = "as --pod-name, and remove the earlier pods of this service, except the last "
                    "one and the last that failed"),
    OPT_END,
};

const struct opt prepare_rows[] = {
    BEST_EFFORT_ROW,
    POD_ROWS,
    MOUNT_ROW,
    APP_ROWS,
    OPT_BOOL("quiet", struct run_flags, quiet,
             .help = "suppress superfluous output on stdout, print only the UUID on success"),
    OPT_END,
};

const struct opt sandbox_rows[] = {
    START_ROWS,
    NO_OVERLAY_ROW,
    POD_NAME_ROW,
    PRIVATE_USERS_ROW,
    OPT_STR("stage1-name", struct run_flags, stage1_name,
            .help = "stage1-coreos for an ordinary pod, or kvm for one in a virtual machine"),
    VOLUME_ROW,
    UUID_FILE_ROW,
    OPT_LIST("port", struct run_flags, pod.ports, .whole = true,
             .arg = "NAME:PROTOCOL:PODPORT:[HOSTIP]:HOSTPORT",
             .help = "port to expose on the host; 80-tcp:8080 is a shorter form"),
    OPT_LIST("annotation", struct run_flags, sandbox.annotations, .whole = true,
             .arg = "NAME=VALUE", .help = "annotation of the pod"),
    OPT_LIST("user-annotation", struct run_flags, sandbox.user_annotations, .whole = true,
             .arg = "NAME=VALUE", .help = "user annotation of the pod"),
    OPT_LIST("user-label", struct run_flags, sandbox.user_labels, .whole = true,
             .arg = "NAME=VALUE", .help = "user label of the pod"),
    OPT_LIST("sysctl", struct run_flags, sandbox.sysctls, .whole = true, .arg = "NAME=VALUE",
             .help = "kernel setting of the pod's network or IPC namespace"),
    OPT_STR("cgroup-parent", struct run_flags, sandbox.cgroup_parent, .arg = "PATH",
            .help = "the cgroup in which those of the apps are made (default: /rkt)"),
    OPT_END,
};

#define LATER_APP_ROWS                                                                             \
    OPT_LIST("mnt-volume", struct run_flags, app.mnt_volumes, .whole = true,                       \
             .arg = "name=NAME,kind=KIND,target=PATH,...",                                         \
             .help = "a volume and its mount at once, with the parameters of --volume"),           \
        OPT_STR("stdin", struct run_flags, app.streams[0], .arg = "MODE",                          \
                .help = "null, or stream or tty for input from `rkt attach`"),                     \
        OPT_STR("stdout", struct run_flags, app.streams[1], .arg = "MODE",                         \
                .help =                                                                            \
                    "log, stream, tty or null; all but null are logged and can be attached to"),   \
        OPT_STR("stderr", struct run_flags, app.streams[2], .arg = "MODE", .help = "as --stdout"), \
        OPT_BOOL("stdin-once", struct run_flags, app.stdin_once,                                   \
                 .help = "close the app's input when that of the first attached client ends"),     \
        OPT_STR("log-path", struct run_flags, app.log_path, .arg = "PATH",                         \
                .help = "write the log there, and leave its rotation to others"),                  \
        OPT_STR("pid", struct run_flags, app.pid, .arg = "pod|host|app:NAME",                      \
                .help = "whose PID namespace the app joins (default: the pod's)"),                 \
        OPT_BOOL(                                                                                  \
            "privileged", struct run_flags, app.privileged,                                        \
            .help =                                                                                \
                "all capabilities and devices, a writable /proc and /sys, and no seccomp filter"), \
        OPT_STR("apparmor", struct run_flags, app.apparmor, .arg = "PROFILE",                      \
                .help = "confine the app with an AppArmor profile that is loaded"),                \
        OPT_LIST("masked-paths", struct run_flags, app.masked_paths,                               \
                 .help = "paths to hide, in place of the default list"),                           \
        OPT_LIST("read-only-paths", struct run_flags, app.read_only_paths,                         \
                 .help = "paths to make read-only, in place of the default list with /proc/sys"),  \
        OPT_LIST("cgroup-conf", struct run_flags, app.cgroup_conf, .whole = true,                  \
                 .arg = "FILE=VALUE",                                                              \
                 .help = "write a value to a file of the app's cgroup, such as cpuset.cpus=0")

const struct opt add_rows[] = {PULL_POLICY_ROW, MOUNT_ROW, APP_ROWS, LATER_APP_ROWS, OPT_END};

static const struct opt app_rows[] = {MOUNT_ROW, APP_ROWS, LATER_APP_ROWS, OPT_END};

/* ---- words ----------------------------------------------------------------------------------- */

/* The flag of a single app that is set in f, or NULL. */
static const char *given_app_flag(const struct run_flags *f)
{
    for (const struct opt *row = app_rows; row->type != OPT_TYPE_END; row++) {
        const char *field = (const char *)f + row->offset;
        if (row->type == OPT_TYPE_BOOL ? *(const bool *)field
                                       : *(const void *const *)(const void *)field != NULL)
            return row->name;
    }
    return NULL;
}

/* What stood before the first image is for the pod. */
static int take_pod_flags(struct run_flags *f, struct err *e)
{
    f->pod.mounts = f->app.mounts;
    f->app.mounts = NULL;
    const char *name = given_app_flag(f);
    return name ? err_say(e, ERR_CONFIG, "--%s must follow an image", name) : 0;
}

/* Flags behind an image, in argv[at...]; returns where they end. Those of the app become its own,
 * those of the pod gather in f: lists there grow, which opt does to what flags gave before. */
static int parse_flags(struct run_flags *f, const struct opt *rows, int argc, char **argv, int at,
                       struct app_wish *app, struct err *e)
{
    cleanup_free char **rest = xcalloc((size_t)argc + 1, sizeof(*rest));
    struct opt_set set = {.rows = rows, .target = f};
    int nrest;
    bool help;

    memset(set.source, OPT_FROM_FLAG, sizeof set.source);
    f->app = app->flags;
    int r = opt_parse_args(&set, argc - at + 1, argv + at - 1, true, rest, &nrest, &help, e);
    app->flags = f->app;
    f->app = (struct app_flags){0};
    if (r < 0 || help)
        return r < 0 ? r : err_say(e, ERR_USAGE, "%s", "");
    int end = argc - nrest;
    return end - (end > at && strcmp(argv[end - 1], "--") == 0);
}

/* The words from argv[at] on, up to "---", are the app's arguments. Returns where they end. */
static int take_args(struct app_wishes *w, int argc, char **argv, int at, struct err *e)
{
    if (w->n == 0)
        return err_say(e, ERR_CONFIG, "an image is required before any app arguments");
    if (w->v[w->n - 1].args)
        return err_say(e, ERR_CONFIG, "only one set of app arguments allowed per image");
    w->v[w->n - 1].args = (const char *const *)(argv + at);
    while (at < argc && strcmp(argv[at], "---") != 0)
        at++;
    if (at == argc)
        return at;
    argv[at] = NULL;
    return at + 1;
}

static int add_image(struct app_wishes *w, const char *image, struct err *e)
{
    if (w->n == POD_APPS_MAX)
        return err_say(e, ERR_LIMIT, "more than %d apps in one pod", POD_APPS_MAX);
    w->v[w->n++] = (struct app_wish){.image = image};
    return 0;
}

int run_args_parse(struct run_flags *f, const struct opt *rows, int argc, char **argv,
                   struct app_wishes *ret, struct err *e)
{
    int at = 0, r = take_pod_flags(f, e);

    *ret = (struct app_wishes){.v = xcalloc(POD_APPS_MAX, sizeof(*ret->v))};
    while (r >= 0 && at < argc) {
        const char *word = argv[at];
        if (strcmp(word, "--") == 0) {
            r = at = take_args(ret, argc, argv, at + 1, e);
        } else if (strcmp(word, "---") == 0) {
            at++; /* closes nothing */
        } else if (word[0] == '-' && ret->n) {
            r = at = parse_flags(f, rows, argc, argv, at, &ret->v[ret->n - 1], e);
        } else {
            r = add_image(ret, word, e);
            at++;
        }
    }
    return MIN(r, 0);
}

void run_args_free(struct run_flags *f, struct app_wishes *w)
{
    struct opt_set set = {.rows = app_rows, .target = f};

    opt_free(&set); /* of no app: a mistake */
    for (size_t i = 0; i < w->n; i++) {
        f->app = w->v[i].flags;
        opt_free(&set);
    }
    free(w->v);
    *w = (struct app_wishes){0};
    f->app = (struct app_flags){.mounts = f->pod.mounts}; /* whose row this is */
    f->pod.mounts = NULL;
}
