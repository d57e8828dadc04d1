#include "rkt/cri/container_spec.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/capability.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "base/file.h"
#include "rkt/cri/calls.h"
#include "rkt/net/dns.h"
#include "rkt/prepare/limits.h"

static void set_command(const struct container_spec *s, struct app_wish *wish)
{
    const Cri__ContainerConfig *c = s->config;
    struct word_list args = {s->a};

    wish->flags.exec = c->n_command ? c->command[0] : NULL;
    for (size_t i = 1; i < c->n_command; i++)
        word_add(&args, "%s", c->command[i]);
    for (size_t i = 0; i < c->n_args; i++)
        word_add(&args, "%s", c->args[i]);
    wish->args = args.v;
    if (*c->working_dir)
        wish->flags.working_dir =
            text_printf(s->a, "%s%s", *c->working_dir == '/' ? "" : "/", c->working_dir);
}

/* CRI numbers the signals by the alphabet, from 1, and then the real-time ones. */
static int set_stop_signal(const struct container_spec *s, struct app_flags *f)
{
    static const int named[] = {SIGABRT, SIGALRM, SIGBUS,    SIGCHLD,  SIGCHLD, SIGCONT,   SIGFPE,
                                SIGHUP,  SIGILL,  SIGINT,    SIGIO,    SIGABRT, SIGKILL,   SIGPIPE,
                                SIGPOLL, SIGPROF, SIGPWR,    SIGQUIT,  SIGSEGV, SIGSTKFLT, SIGSTOP,
                                SIGSYS,  SIGTERM, SIGTRAP,   SIGTSTP,  SIGTTIN, SIGTTOU,   SIGURG,
                                SIGUSR1, SIGUSR2, SIGVTALRM, SIGWINCH, SIGXCPU, SIGXFSZ};
    const int n = s->config->stop_signal, count = (int)ARRAY_LEN(named);

    if (n < 0 || n - count - 1 > SIGRTMAX - SIGRTMIN)
        return err_say(s->e, ERR_CONFIG, "there is no stop signal %d", n);
    if (n)
        f->stop_signal =
            text_printf(s->a, "%d", n <= count ? named[n - 1] : SIGRTMIN + n - count - 1);
    return 0;
}

static int set_streams(struct container_spec *s, struct app_flags *f)
{
    const Cri__ContainerConfig *c = s->config;
    const char *directory = s->sandbox->request->config->log_directory, *clean;

    f->streams[0] = c->has_stdin ? "stream" : NULL;
    f->streams[1] = c->tty ? "tty" : NULL;
    f->stdin_once = c->stdin_once;
    s->log_path = "";
    f->log_path = "/dev/null";
    if (!*directory || !*c->log_path)
        return 0;
    if (mount_path_clean(s->a, c->log_path, &clean) < 0)
        return err_say(s->e, ERR_CONFIG, "the log path \"%.200s\" leaves its directory",
                       c->log_path);
    s->log_path = f->log_path = text_printf(s->a, "%s%s", directory, clean);
    return 0;
}

static int set_pid(const struct container_spec *s, struct app_flags *f)
{
    const Cri__NamespaceOption *o = container_security(s->config)->namespace_options
                                        ?: sandbox_namespaces(s->sandbox->request->config);
    struct container *target;

    f->pid1 = o->pid == CRI__NAMESPACE_MODE__CONTAINER;
    f->pid = o->pid == CRI__NAMESPACE_MODE__NODE ? "host" : NULL;
    if (o->pid != CRI__NAMESPACE_MODE__TARGET)
        return 0;
    if (pods_find_container(s->sandbox->pods, o->target_id, &target, NULL) < 0 ||
        target->sandbox != s->sandbox)
        return err_say(s->e, ERR_CONFIG, "the sandbox has no container \"%.64s\"", o->target_id);
    f->pid = text_printf(s->a, "app:%s", target->id);
    return 0;
}

/* The score is always set, or the container would have the server's. Without CAP_SYS_RESOURCE, as
 * in a container, it cannot be lower than that. */
static const char *oom_score(const Cri__Resources *r, struct arena *a)
{
    cleanup_buf struct buf own = {.max = 32};
    int64_t score = r ? r->oom_score_adj : 0;

    if (prctl(PR_CAPBSET_READ, CAP_SYS_RESOURCE) == 0 &&
        file_read(AT_FDCWD, "/proc/self/oom_score_adj", &own) == 0 && buf_cstr(&own))
        score = MAX(score, strtoll(buf_cstr(&own), NULL, 10));
    return text_printf(a, "%" PRId64, score);
}

static int mount_volume(const struct container_spec *s, const Cri__Mount *m, struct ac_volume *ret)
{
    static const char *const propagations[] = {"private", "slave", "shared"};
    struct stat st;

    if (m->image)
        return err_say(s->e, ERR_CONFIG, "volumes from images are not supported");
    if ((unsigned)m->propagation >= ARRAY_LEN(propagations) || m->host_path[0] != '/')
        return err_say(s->e, ERR_CONFIG, "the mount on \"%.200s\" is not valid", m->container_path);
    if (m->recursive_read_only && (!m->readonly || m->propagation != CRI__PROPAGATION__PRIVATE))
        return err_say(s->e, ERR_CONFIG,
                       "a recursive read-only mount has to be read-only and private");
    /* kubelet relies on this for a hostPath without a type. */
    if (stat(m->host_path, &st) < 0 && errno == ENOENT)
        (void)file_make_dirs(AT_FDCWD, m->host_path, 0755);
    *ret = (struct ac_volume){.source = m->host_path,
                              .read_only = m->readonly,
                              .propagation = propagations[m->propagation],
                              .recursive_read_only = m->recursive_read_only,
                              .recursive_read_only_given = true};
    return 0;
}

static int device_volume(const struct container_spec *s, const Cri__Device *d,
                         struct ac_volume *ret)
{
    struct stat st;

    if (d->host_path[0] != '/' || stat(d->host_path, &st) < 0 ||
        !(S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode)))
        return err_say(s->e, ERR_CONFIG, "\"%.200s\" is not a device", d->host_path);
    *ret = (struct ac_volume){.source = d->host_path,
                              .read_only = *d->permissions && !strchr(d->permissions, 'w')};
    return 0;
}

static int set_volumes(const struct container_spec *s, struct compose *c)
{
    const Cri__ContainerConfig *config = s->config;
    const size_t n = config->n_mounts + config->n_devices;
    struct ac_volume *volumes = arena_alloc(s->a, n * sizeof *volumes);
    struct ac_mount *mounts = arena_alloc(s->a, n * sizeof *mounts);
    int r = config->n_cdi_devices ? err_say(s->e, ERR_CONFIG, "CDI devices are not supported") : 0;

    for (size_t i = 0; r == 0 && volumes && mounts && i < n; i++) {
        const Cri__Device *device =
            i < config->n_mounts ? NULL : config->devices[i - config->n_mounts];

        r = device ? device_volume(s, device, &volumes[i])
                   : mount_volume(s, config->mounts[i], &volumes[i]);
        volumes[i].name = text_printf(s->a, "%.16s-%zu", s->id, i);
        volumes[i].read_only_given = true;
        mounts[i] = (struct ac_mount){volumes[i].name, device ? device->container_path
                                                              : config->mounts[i]->container_path};
    }
    c->volumes = volumes;
    c->mounts = mounts;
    c->nvolumes = c->nmounts = n;
    return r;
}

static int set_env(const struct container_spec *s, struct compose *c)
{
    char name[HOSTNAME_TEXT];
    const int r = sandbox_hostname(s->sandbox->request->config, name, s->e);

    c->env.v = arena_alloc(s->a, (1 + s->config->n_envs) * sizeof *c->env.v);
    if (r < 0 || !c->env.v)
        return r;
    c->env.v[c->env.n++] = (struct ac_pair){"HOSTNAME", text_printf(s->a, "%s", name)};
    for (size_t i = 0; i < s->config->n_envs; i++)
        c->env.v[c->env.n++] = (struct ac_pair){s->config->envs[i]->key, s->config->envs[i]->value};
    return 0;
}

int container_spec_make(struct container_spec *s)
{
    const Cri__Resources *resources = s->config->on_linux ? s->config->on_linux->resources : NULL;
    struct compose c = {.a = s->a, .flags = &(struct pod_flags){0}, .e = s->e};
    struct app_wish wish = {.flags = {.name = s->id, .oom_score_adj = oom_score(resources, s->a)}};
    struct app_flags *f = &wish.flags;

    set_command(s, &wish);
    if (resources)
        resources_to_flags(resources, s->a, f);
    int r = set_stop_signal(s, f) ?: set_streams(s, f) ?: set_pid(s, f) ?: security_to_flags(s, f);
    r = r ?: set_volumes(s, &c) ?: set_env(s, &c);
    if (r == 0 && arena_failed(s->a))
        return err_say(s->e, ERR_LIMIT, "the request is too large");
    r = r ?: compose_wishes(&c, &wish, s->image, 1, &s->composed);
    return r
               ?: limits_set_no_new_privs(s->a, s->composed.manifest.apps->app,
                                          container_security(s->config)->no_new_privs, s->e);
}
