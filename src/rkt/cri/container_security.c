/*
 * container_security: a container's capabilities, seccomp filter, protected paths and user.
 */
#include "rkt/cri/container_spec.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/capability.h>

#include "base/file.h"
#include "base/log.h"
#include "rkt/appc/accounts.h"
#include "rkt/appc/docker.h"
#include "rkt/cri/calls.h"
#include "rkt/cri/in_vm.h"
#include "rkt/engine/apparmor.h"
#include "rkt/prepare/env.h"
#include "rkt/prepare/filter.h"
#include "rkt/prepare/syscall_groups.h"
#include "rkt/prepare/user.h"

/* the limit on a seccomp profile; Docker's default has 13,000 bytes */
#define PROFILE_MAX (1 << 20)
#define LOCALHOST   "localhost/"
#define NO_FILTER   "mode=retain,@appc.io/all"

const Cri__ContainerSecurity *container_security(const Cri__ContainerConfig *config)
{
    static const Cri__ContainerSecurity by_default = CRI__CONTAINER_SECURITY__INIT;

    return config->on_linux && config->on_linux->security_context
               ? config->on_linux->security_context
               : &by_default;
}

static uint64_t all_caps(void)
{
    uint64_t all = 0;

    for (int i = 0; cap_name(i); i++)
        all |= 1ULL << i;
    return all;
}

/* ALL is applied before single capabilities. An unknown capability name can be dropped, but not
 * added. */
static int choose_caps(const Cri__Capabilities *c, uint64_t start, uint64_t *ret, struct err *e)
{
    *ret = start;
    if (!c)
        return 0;
    for (size_t i = 0; i < c->n_add; i++)
        *ret = strcasecmp(c->add[i], "ALL") == 0 ? all_caps() : *ret;
    for (size_t i = 0; i < c->n_drop; i++)
        *ret = strcasecmp(c->drop[i], "ALL") == 0 ? 0 : *ret;
    for (size_t i = 0; i < c->n_add; i++) {
        const int cap = cap_number(slice_str(c->add[i]));
        if (cap < 0 && strcasecmp(c->add[i], "ALL") != 0)
            return err_say(e, ERR_CONFIG, "there is no capability \"%.64s\"", c->add[i]);
        *ret |= cap < 0 ? 0 : 1ULL << cap;
    }
    for (size_t i = 0; i < c->n_drop; i++) {
        const int cap = cap_number(slice_str(c->drop[i]));
        *ret &= cap < 0 ? UINT64_MAX : ~(1ULL << cap);
    }
    return 0;
}

static words names_of(uint64_t caps, struct arena *a)
{
    struct word_list names = {a};

    for (int i = 0; cap_name(i); i++)
        if (caps >> i & 1)
            word_add(&names, "%s", cap_name(i));
    return names.v;
}

/* An ambient capability is added to the other sets too. */
static int add_ambient(const struct container_spec *s, uint64_t *caps, struct app_flags *f)
{
    const Cri__Capabilities *given = container_security(s->config)->capabilities;
    uint64_t ambient;

    if (!given || !given->n_add_ambient)
        return 0;
    Cri__Capabilities c = *given;
    c.add = c.add_ambient;
    c.n_add = c.n_add_ambient;
    const int r = choose_caps(&c, 0, &ambient, s->e);
    *caps |= ambient;
    f->ambient_caps = names_of(ambient, s->a);
    return r ?: container_needs_level_2(s, "ambient capabilities");
}

/* Returns the default seccomp filter, extended by the system calls that the added capabilities are
 * meant for. */
static const char *default_filter(uint64_t caps, struct arena *a)
{
    static const struct {
        int cap;
        const char *calls;
    } more[] = {
        {CAP_SYS_ADMIN,
         "bpf,clone,clone3,fanotify_init,fsconfig,fsmount,fsopen,fspick,mount,mount_setattr,"
         "move_mount,open_tree,perf_event_open,pivot_root,quotactl,setdomainname,sethostname,"
         "lookup_dcookie,quotactl_fd,setns,syslog,umount,umount2,unshare"},
        {CAP_DAC_READ_SEARCH, "open_by_handle_at"},
        {CAP_SYS_BOOT, "reboot"},
        {CAP_SYS_MODULE, "delete_module,finit_module,init_module"},
        {CAP_SYS_NICE, "get_mempolicy,mbind,set_mempolicy,set_mempolicy_home_node"},
        {CAP_SYS_PACCT, "acct"},
        {CAP_SYS_PTRACE, "kcmp,pidfd_getfd,process_madvise"},
        {CAP_SYS_RAWIO, "ioperm,iopl"},
        {CAP_SYS_TIME, "clock_settime,clock_settime64,settimeofday,stime"},
        {CAP_SYS_TTY_CONFIG, "vhangup"},
        {CAP_SYSLOG, "syslog"},
        {CAP_BPF, "bpf"},
        {CAP_PERFMON, "perf_event_open"},
    };
    const char *calls = "";

    for (size_t i = 0; i < ARRAY_LEN(more) && calls; i++)
        if (caps >> more[i].cap & 1)
            calls = text_printf(a, "%s%s,", calls, more[i].calls);
    return calls && *calls
               ? text_printf(a, "mode=retain,errno=ENOSYS,%s" SYSCALLS_DEFAULT_FILTER, calls)
               : NULL;
}

static int compile_profile(struct container_spec *s, const char *path, uint64_t caps)
{
    cleanup_buf struct buf text = {.max = PROFILE_MAX};
    int r = path[0] == '/' ? file_read(AT_FDCWD, path, &text) : -EINVAL;

    r = r < 0 ? err_set(s->e, r, "read it")
              : filter_of_profile(s->a, buf_slice(&text), caps, &s->filter, s->e);
    return r < 0 ? err_wrap(s->e, r, "seccomp profile \"%s\"", path) : 0;
}

/* Chooses the seccomp filter. Before Kubernetes 1.20 the profile was named by a string, which is
 * accepted too. */
static int choose_filter(struct container_spec *s, uint64_t caps, struct app_flags *f)
{
    const Cri__ContainerSecurity *security = container_security(s->config);
    const Cri__SecurityProfile *profile = security->seccomp;
    const char *old = security->seccomp_profile_path;

    f->seccomp = NO_FILTER;
    if (security->privileged || (profile ? profile->profile_type == CRI__PROFILE_TYPE__UNCONFINED
                                         : !*old || strcmp(old, "unconfined") == 0))
        return 0;
    if (profile ? profile->profile_type == CRI__PROFILE_TYPE__RUNTIME_DEFAULT
                : strcmp(old, "runtime/default") == 0 || strcmp(old, "docker/default") == 0) {
        f->seccomp = default_filter(caps, s->a);
        return 0;
    }
    const char *path = profile ? profile->localhost_ref : old;
    if (slice_starts(slice_str(path), SLICE_LIT(LOCALHOST)))
        return compile_profile(s, path + strlen(LOCALHOST), caps);
    return profile ? compile_profile(s, path, caps)
                   : err_say(s->e, ERR_CONFIG, "there is no seccomp profile \"%.200s\"", old);
}

/* Chooses the AppArmor profile, which before Kubernetes 1.30 was named by a string. A container
 * that names none gets the default profile where that is loaded. */
static int choose_apparmor(const struct container_spec *s, struct app_flags *f)
{
    const Cri__ContainerSecurity *security = container_security(s->config);
    const Cri__SecurityProfile *profile = security->apparmor;
    const char *name = profile ? profile->localhost_ref : security->apparmor_profile;

    if (security->privileged || (profile ? profile->profile_type == CRI__PROFILE_TYPE__UNCONFINED
                                         : strcmp(name, "unconfined") == 0))
        return 0;
    /* A container in a virtual machine gets no AppArmor profile. A request that names one was
     * refused earlier. */
    if (in_vm(s->sandbox->request))
        return 0;
    if (!profile && !*name) {
        const int r = apparmor_check(APPARMOR_DEFAULT_PROFILE, s->e);
        f->apparmor = r == 0 ? APPARMOR_DEFAULT_PROFILE : NULL;
        /* -ENOENT means that securityfs is not mounted, as on a node that is a container. */
        return r == ERR_CONFIG || r == -ENOENT ? 0 : r;
    }
    if (profile ? profile->profile_type == CRI__PROFILE_TYPE__RUNTIME_DEFAULT
                : strcmp(name, "runtime/default") == 0)
        name = APPARMOR_DEFAULT_PROFILE;
    else if (slice_starts(slice_str(name), SLICE_LIT(LOCALHOST)))
        name += strlen(LOCALHOST);
    else if (!profile)
        return err_say(s->e, ERR_CONFIG, "there is no AppArmor profile \"%.200s\"", name);
    f->apparmor = name;
    return apparmor_check(name, s->e);
}

static int check_security(const struct container_spec *s)
{
    const Cri__ContainerSecurity *c = container_security(s->config);
    const Cri__LinuxSandboxConfig *pod = s->sandbox->request->config->on_linux;

    if (c->privileged && !(pod && pod->security_context && pod->security_context->privileged))
        return err_say(s->e, ERR_CONFIG, "a privileged container needs a privileged sandbox");
    if (c->run_as_group && !c->run_as_user && !*c->run_as_username)
        return err_say(s->e, ERR_CONFIG, "run_as_group is given without a user");
    /* Such a number would be looked up as a name, which the image could give to root. */
    if (c->run_as_user && (c->run_as_user->value < 0 || c->run_as_user->value >= UINT32_MAX))
        return err_say(s->e, ERR_CONFIG, "there can be no user with the number %" PRId64,
                       c->run_as_user->value);
    /* SELinux options only cause a warning. Charts set them for the nodes that need them, and
     * containerd ignores them by default. */
    if (c->selinux_options.len)
        log_warn("cri", "seLinuxOptions have no effect, because rkt sets no SELinux labels",
                 LOG_STR("pod", s->sandbox->id), LOG_STR("container", s->config->metadata->name));
    return 0;
}

int security_to_flags(struct container_spec *s, struct app_flags *f)
{
    static const char *const none[] = {NULL};
    const Cri__ContainerSecurity *c = container_security(s->config);
    const Cri__UserNamespace *users =
        sandbox_namespaces(s->sandbox->request->config)->userns_options;
    uint64_t caps = 0;
    const int r = check_security(s) ?: choose_caps(c->capabilities, CAPS_DEFAULT, &caps, s->e) ?: add_ambient(s, &caps, f);

    if (r < 0)
        return r;
    f->caps_retain = names_of(caps, s->a) ?: none;
    f->privileged = c->privileged;
    f->read_only_rootfs = c->readonly_rootfs;
    /* An empty list of masked paths is honoured only in a user namespace, the one case in which
     * kubelet sends it. Elsewhere it would let root out of the pod. */
    const words absent = users && users->mode == CRI__NAMESPACE_MODE__POD ? none : NULL;
    f->masked_paths = word_list_of(s->a, c->masked_paths, c->n_masked_paths) ?: absent;
    f->read_only_paths = word_list_of(s->a, c->readonly_paths, c->n_readonly_paths) ?: absent;
    return choose_apparmor(s, f) ?: choose_filter(s, caps, f);
}

/* ---- the user -------------------------------------------------------------------------------- */

static int add_group(struct container_spec *s, struct ac_app *app, int64_t gid)
{
    if (gid < 0 || gid >= UINT32_MAX)
        return err_say(s->e, ERR_CONFIG, "%" PRId64 " is not the number of a group", gid);
    for (size_t i = 0; i < app->ngids; i++)
        if (app->gids[i] == gid)
            return 0;
    s->user.supplemental_groups[s->user.n_supplemental_groups++] = gid;
    app->gids[app->ngids++] = (uint32_t)gid;
    return 0;
}

static int set_groups(struct container_spec *s, const struct account *user, struct slice groups,
                      struct ac_app *app)
{
    const Cri__ContainerSecurity *c = container_security(s->config);
    uint32_t of_image[USER_GROUPS_MAX];
    const size_t n = c->supplemental_groups_policy == CRI__GROUPS_POLICY__STRICT || !user->name.n
                         ? 0
                         : account_groups(groups, user->name, of_image, USER_GROUPS_MAX);
    const size_t most = 1 + n + c->n_supplemental_groups + s->cdi.gids.n;

    app->ngids = 0;
    app->gids = most > NGROUPS_MAX ? NULL : arena_alloc(s->a, most * sizeof *app->gids);
    s->user.supplemental_groups = arena_alloc(s->a, most * sizeof *s->user.supplemental_groups);
    if (!app->gids || !s->user.supplemental_groups)
        return err_say(s->e, ERR_LIMIT, "the container has too many groups");
    int r = add_group(s, app, s->user.gid);
    for (size_t i = 0; r == 0 && i < c->n_supplemental_groups; i++)
        r = add_group(s, app, c->supplemental_groups[i]);
    for (size_t i = 0; r == 0 && i < n; i++)
        r = add_group(s, app, of_image[i]);
    for (size_t i = 0; r == 0 && i < s->cdi.gids.n; i++)
        r = add_group(s, app, strtoll(s->cdi.gids.v[i], NULL, 10));
    return r;
}

/* The image's group counts only with the image's user, and only if its configuration names one. */
static int choose_group(struct container_spec *s, const struct account *user, struct slice groups,
                        const struct ac_app *app)
{
    const Cri__ContainerSecurity *c = container_security(s->config);
    uint32_t gid = user->gid;

    if (!c->run_as_user && !*c->run_as_username &&
        !ac_pairs_get(&s->image->manifest.annotations, DOCKER_USER) &&
        !(docker_is_root(app->user) && docker_is_root(app->group)) &&
        account_number(slice_str(app->group), &gid) < 0 &&
        account_find(groups, app->group, &gid, &(uint32_t){0}) < 0)
        return err_say(s->e, ERR_CONFIG, "the image has no group \"%.64s\"", app->group);
    s->user.gid = c->run_as_group ? c->run_as_group->value : gid;
    return 0;
}

int container_spec_set_user(void *ctx, int root, struct ac_app *app, struct err *e)
{
    struct container_spec *s = ctx;
    const Cri__ContainerSecurity *c = container_security(s->config);
    cleanup_buf struct buf passwd = {0}, groups = {0};
    const char *name = *c->run_as_username ? c->run_as_username
                       : c->run_as_user    ? text_printf(s->a, "%" PRId64, c->run_as_user->value)
                                           : app->user;
    struct env env = {.a = s->a, .e = e};
    struct account user = {0};
    int r = name ? user_read_accounts(root, &passwd, &groups, e)
                 : err_set(e, -ENOMEM, "choose the user");

    if (r < 0)
        return r;
    if (account_find_user(buf_slice(&passwd), name, &user) < 0 && !docker_is_root(name) &&
        account_number(slice_str(name), &user.uid) < 0)
        return err_say(e, ERR_CONFIG, "the image has no user \"%.64s\"", name);
    s->user.uid = user.uid;
    r = choose_group(s, &user, buf_slice(&groups), app)
            ?: set_groups(s, &user, buf_slice(&groups), app);
    app->user = text_printf(s->a, "%u", user.uid);
    app->group = text_printf(s->a, "%" PRId64, s->user.gid);
    const char *home = user.home.n ? arena_dup(s->a, user.home.p, user.home.n)
                       : user.uid  ? "/"
                                   : "/root";
    if (r == 0 && arena_failed(s->a))
        return err_say(e, ERR_LIMIT, "the request is too large");
    r = r ?: env_set_all(&env, &app->env) ?: env_offer(&env, "HOME", home);
    app->env = env.vars;
    return r;
}
