#include "rkt/engine/inside.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "rkt/engine/failpoint.h"
#include "rkt/engine/hostside.h"
#include "rkt/engine/mnt.h"

/* What a pod's root must not change, and what it need not know. Upstream's list and those that
 * other engines have added since; which of them exist depends on the kernel. */
static const char *const read_only[] = {
    "proc/sys", "proc/bus", "proc/fs", "proc/irq", "proc/sysrq-trigger",
};
static const char *const hidden_dirs[] = {
    "proc/acpi",  "proc/asound", "proc/scsi",      "sys/firmware",
    "sys/module", "sys/power",   "sys/hypervisor", "sys/devices/virtual/powercap",
};
static const char *const hidden_files[] = {
    "proc/config.gz",     "proc/kallsyms",    "proc/kcore",      "proc/keys",
    "proc/kmem",          "proc/mem",         "proc/timer_list", "proc/timer_stats",
    "proc/latency_stats", "proc/sched_debug", "proc/interrupts",
};
#define TTY_GROUP "5" /* in every distribution */
#define CPUS      "sys/devices/system/cpu"
/* Every runtime of Kubernetes gives this much. A pod without a memory limit could otherwise fill
 * half of the machine's memory with files. */
#define MUTABLE_SHM_SIZE "64m"

/* Paths are relative to the pod's empty root, which is the working directory. What this kernel does
 * not have needs no cover. A copy has the attributes of what it is a copy of, so folders are
 * read-only. */
static int cover(const char *path, const char *with, struct err *e)
{
    failpoint();
    return mount(with, path, NULL, MS_BIND, NULL) < 0 && errno != ENOENT
               ? err_set(e, -errno, "cover /%s", path)
               : 0;
}

static int make_read_only(const char *path, struct err *e)
{
    int r = cover(path, path, e);

    if (r == 0)
        r = mnt_set(AT_FDCWD, path, MOUNT_ATTR_RDONLY, false);
    return r < 0 && r != -ENOENT ? err_set(e, r, "make /%s read-only", path) : 0;
}

/* How often a processor got hot tells, as interrupts do, what others compute. */
static int hide_heat(struct err *e)
{
    DIR *d = opendir(CPUS);
    struct dirent *entry;
    int r = 0;

    while (r == 0 && d && (entry = readdir(d))) {
        char path[sizeof(CPUS "//thermal_throttle") + NAME_MAX];
        if (strncmp(entry->d_name, "cpu", 3) != 0 || !isdigit((unsigned char)entry->d_name[3]))
            continue;
        snprintf(path, sizeof(path), CPUS "/%s/thermal_throttle", entry->d_name);
        r = cover(path, "none", e);
    }
    if (d)
        closedir(d);
    return r;
}

static const struct app_options no_options;

/* Covers the listed paths that begin with the prefix. A list of the app's own takes the place of
 * the one here (mask.c). */
static int protect_listed(const char *prefix, const struct app_options *o, struct err *e)
{
    size_t n = strlen(prefix);
    int r = 0;

    for (size_t i = 0; i < ARRAY_LEN(read_only) && r == 0 && !o->read_only; i++)
        if (strncmp(read_only[i], prefix, n) == 0)
            r = make_read_only(read_only[i], e);
    for (size_t i = 0; i < ARRAY_LEN(hidden_dirs) && r == 0 && !o->masked; i++)
        if (strncmp(hidden_dirs[i], prefix, n) == 0)
            r = cover(hidden_dirs[i], "none", e);
    for (size_t i = 0; i < ARRAY_LEN(hidden_files) && r == 0 && !o->masked; i++)
        if (strncmp(hidden_files[i], prefix, n) == 0)
            r = cover(hidden_files[i], "dev/null", e);
    return r;
}

static int protect(int world, const struct app_options *o, struct err *e)
{
    int r = fchdir(world) < 0 ? err_set(e, -errno, "enter the pod's empty root") : 0;

    if (r == 0)
        r = protect_listed("", o, e);
    if (r == 0 && !o->masked)
        r = hide_heat(e);
    /* The cover has places for the apps' own control groups. An app with a list of its own keeps
     * the rest of /sys/fs, where network agents mount the host's bpf. */
    if (r == 0)
        r = o->masked ? cover("sys/fs/cgroup", "fs/cgroup", e) : cover("sys/fs", "fs", e);
    return r;
}

static int attach(int fd, int world, const char *path, struct err *e)
{
    int r = fd < 0 ? fd : mnt_attach(fd, world, path);

    if (fd >= 0)
        close(fd);
    return r < 0 ? err_wrap(e, r, "mount the pod's /%s", path) : 0;
}

/* sysfs belongs to a network namespace, and only its owner may mount it: a pod with its own users
 * in the host's network gets a copy of the host's. */
static int open_sysfs(const struct inside *p, unsigned attrs, struct err *e)
{
    int fd = mnt_new("sysfs", NULL, attrs, e);

    if (fd != -EPERM || !p->own_users)
        return fd;
    fd = mnt_copy(AT_FDCWD, "/sys", true);
    int r = fd < 0 ? fd : mnt_set(fd, "", attrs, true);
    return r < 0 ? err_set(e, r, "copy /sys") : fd;
}

static int open_shm(const struct inside *p, struct err *e)
{
    const struct mnt_opt opts[] = {
        {"mode", "1777"}, {p->settings->is_mutable ? "size" : NULL, MUTABLE_SHM_SIZE}, {NULL}};

    if (p->shm >= 0)
        return p->shm;
    if (p->settings->ipc != IPC_PARENT)
        return mnt_new("tmpfs", opts, MNT_PLAIN, e);
    int fd = mnt_copy(AT_FDCWD, "/dev/shm", false);
    return fd < 0 ? err_set(e, fd, "open the host's /dev/shm") : fd;
}

/* A pod with its own users may not mount the host's queues. A kernel may have none at all. */
static int mount_queues(const struct inside *p, struct err *e)
{
    if (p->settings->ipc == IPC_PARENT && p->own_users)
        return 0;
    int fd = mnt_new("mqueue", NULL, MNT_PLAIN, e);
    return fd == -ENODEV ? 0 : attach(fd, p->world, "dev/mqueue", e);
}

static int mount_hosts(const struct inside *p, struct err *e)
{
    int r = 0;

    for (size_t i = 0; i < HOST_TREES && r == 0; i++)
        r = attach(p->host_trees[i], p->world, host_tree_names[i], e);
    return r;
}

int template_mount(const struct inside *p, struct err *e)
{
    if (p->fly)
        return mount_hosts(p, e);
    /* A pod with few users of its own may not have the group of terminals. */
    const struct mnt_opt pts[] = {
        {"mode", "0620"}, {"ptmxmode", "0666"}, {p->own_users ? NULL : "gid", TTY_GROUP}, {NULL}};
    const struct app_options *o =
        p->settings->is_mutable && p->plan.n ? &p->plan.apps->options : &no_options;
    bool open = p->settings->no_path_limits || o->privileged;
    unsigned sys_attrs = MNT_PLAIN | (open ? 0 : MOUNT_ATTR_RDONLY);
    int r =
        attach(p->proc >= 0 ? p->proc : mnt_new("proc", NULL, MNT_PLAIN, e), p->world, "proc", e);

    if (r == 0)
        r = attach(open_sysfs(p, sys_attrs, e), p->world, "sys", e);
    if (r == 0)
        r = attach(p->dev, p->world, "dev", e);
    if (r == 0)
        r = attach(mnt_new("devpts", pts, MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOEXEC, e), p->world,
                   "dev/pts", e);
    if (r == 0)
        r = attach(open_shm(p, e), p->world, "dev/shm", e);
    if (r == 0)
        r = mount_queues(p, e);
    return r < 0 || open ? r : protect(p->world, o, e);
}

int template_renew_proc(const struct inside *p, struct err *e)
{
    if (chdir("/") < 0)
        return err_set(e, -errno, "enter the pod's empty root");
    int r = attach(mnt_new("proc", NULL, MNT_PLAIN, e), AT_FDCWD, "proc", e);
    return r < 0 || p->settings->no_path_limits ? r : protect_listed("proc/", &no_options, e);
}
