#include "rkt/engine/confine.h"

#include <grp.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/keyctl.h>
#include <linux/sched.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

static int set_caps(uint64_t permitted, uint64_t effective, uint64_t inheritable)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {0};

    for (int i = 0; i < 2; i++) {
        data[i].permitted = (uint32_t)(permitted >> (32 * i));
        data[i].inheritable = (uint32_t)(inheritable >> (32 * i));
        data[i].effective = (uint32_t)(effective >> (32 * i));
    }
    return syscall(SYS_capset, &head, data) < 0 ? -errno : 0;
}

uint64_t confine_bounding(void)
{
    uint64_t set = 0;

    for (int cap = 0; cap < 64; cap++) {
        int r = prctl(PR_CAPBSET_READ, cap);
        if (r < 0)
            break;
        set |= (uint64_t)r << cap;
    }
    return set;
}

static int drop_bounding(uint64_t keep)
{
    for (int cap = 0; cap < 64; cap++)
        if (!(keep >> cap & 1) && prctl(PR_CAPBSET_DROP, cap) < 0)
            return errno == EINVAL ? 0 : -errno; /* past the last that this kernel knows */
    return 0;
}

int confine_caps(uint64_t bounding, uint64_t permitted)
{
    int r = drop_bounding(bounding);

    return r < 0 ? r : set_caps(permitted, permitted, 0);
}

void confine_end_with(pid_t parent)
{
    /* A parent outside the PID namespace has the number 0. */
    if (parent && (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || (getppid() ?: parent) != parent))
        raise(SIGKILL);
}

static int set_user(const struct confine *c)
{
    /* A filter may still have to be loaded with root's rights. */
    if (setgroups(c->ngids, c->gids) < 0 || setresgid(c->gid, c->gid, c->gid) < 0 ||
        prctl(PR_SET_KEEPCAPS, 1) < 0 || setresuid(c->uid, c->uid, c->uid) < 0 ||
        prctl(PR_SET_KEEPCAPS, 0) < 0)
        return -errno;
    return 0;
}

#define GATE_CODE   12
#define CLONE_FLAGS (CLONE_PARENT | CLONE_PARENT_SETTID)

/* What this program still calls once it is filtered, whatever the filter says of it: none is of use
 * to an app that has execve. So nothing is left to be done, and no right kept, when other apps
 * begin to run. The numbers mean nothing worse to programs of 32 bits. */
static void write_gate(struct sock_filter code[GATE_CODE], const struct confine *c)
{
    const uint32_t clone = c->may_clone ? __NR_clone : UINT32_MAX;
    const uint32_t session = c->leads_session ? __NR_setsid : UINT32_MAX;
    const uint32_t terminal = c->leads_session ? __NR_ioctl : UINT32_MAX;
    const struct sock_filter gate[GATE_CODE] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_read, 9, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_close, 8, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_capset, 7, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, session, 6, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, terminal, 0, 2),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[1])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, TIOCSCTTY, 3, 4),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, clone, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[0])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, CLONE_FLAGS, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };

    memcpy(code, gate, sizeof(gate));
}

/* Without no_new_privs this needs CAP_SYS_ADMIN. */
static int load_seccomp(const struct confine *c)
{
    size_t n = c->seccomp.n / sizeof(struct sock_filter);
    cleanup_free struct sock_filter *code = xcalloc(GATE_CODE + n, sizeof(*code));
    struct sock_fprog prog = {.len = (unsigned short)(GATE_CODE + n), .filter = code};

    write_gate(code, c);
    memcpy(code + GATE_CODE, c->seccomp.p, c->seccomp.n);
    return syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &prog) < 0 ? -errno : 0;
}

/* The numbers mean nothing worse to programs of 32 bits. */
int confine_idle(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_sendmsg, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_rt_sigsuspend, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog prog = {.len = ARRAY_LEN(code), .filter = code};

    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
                   syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &prog) < 0
               ? -errno
               : 0;
}

/* execve empties the permitted set of a user other than root. With no_new_privs it gives the
 * capabilities of the program's file only if that set had them. */
static int set_own_caps(const struct confine *c, uint64_t more)
{
    const uint64_t ambient = c->ambient & c->caps;
    const uint64_t effective = (c->uid == 0 ? c->caps : ambient) | more;

    return set_caps(effective | (c->file_caps ? c->caps : 0), effective, ambient);
}

static int give_up(const struct confine *c, struct err *e)
{
    int r = drop_bounding(c->caps);

    if (r < 0)
        return err_set(e, r, "limit capabilities");
    /* The host's session keyring is not the pod's. Where keys are not there, or forbidden to us
     * all, nobody reaches it. */
    if (syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, NULL) < 0 && errno != ENOSYS &&
        errno != EPERM && errno != EACCES)
        return err_set(e, -errno, "make a keyring for the app (/proc/sys/kernel/keys)");
    r = set_user(c);
    if (r < 0)
        return err_set(e, r, "become user %u, group %u", c->uid, c->gid);
    confine_end_with(c->parent);
    bool no_gain = c->no_new_privs || (c->uid != 0 && c->seccomp.n && !c->may_gain);
    r = set_own_caps(c, c->seccomp.n && !no_gain ? CAP_BIT_SYS_ADMIN : 0);
    if (r < 0)
        return err_set(e, r, "give up capabilities");
    for (int cap = 0; cap < 64; cap++)
        if ((c->ambient & c->caps) >> cap & 1 &&
            prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, cap, 0, 0) < 0)
            return err_set(e, -errno, "raise an ambient capability");
    /* As upstream: a filter and a user other than root go with no_new_privs, if nobody has said
     * that they need not. */
    if (no_gain && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return err_set(e, -errno, "set no_new_privs");
    return 0;
}

static int await_others(const int ready[2])
{
    char end;

    close(ready[1]);
    return read(ready[0], &end, 1) == 0 ? 0 : -EPIPE;
}

int confine_self(const struct confine *c, const int ready[2], struct err *e)
{
    int r = give_up(c, e);

    if (r < 0)
        return r;
    if (c->seccomp.n && (r = load_seccomp(c)) < 0)
        return err_set(e, r, "load the seccomp filter");
    r = set_own_caps(c, 0);
    if (r < 0)
        return err_set(e, r, "give up capabilities");
    r = ready ? await_others(ready) : 0;
    return r < 0 ? err_set(e, r, "wait for the supervisor") : 0;
}

pid_t confine_clone(pid_t *ret)
{
    return (pid_t)syscall(SYS_clone, CLONE_FLAGS, NULL, ret, NULL, NULL);
}
