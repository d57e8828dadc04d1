#include "rkt/engine/inside.h"

#include <fcntl.h>
#include <stdio.h>

#include "base/file.h"

static const struct {
    const char *prefix; /* ends with '/', or is a whole name */
    enum own needs;
} allowed[] = {
    {"net/", OWN_NET},
    {"fs/mqueue/", OWN_IPC},
    {"kernel/sem", OWN_IPC},
    {"kernel/shmall", OWN_IPC},
    {"kernel/shmmax", OWN_IPC},
    {"kernel/shmmni", OWN_IPC},
    {"kernel/shm_rmid_forced", OWN_IPC},
    {"kernel/msgmax", OWN_IPC},
    {"kernel/msgmnb", OWN_IPC},
    {"kernel/msgmni", OWN_IPC},
};

/* As in sysctl.d(5), a name whose first separator is a dot has its dots and slashes swapped. So
 * net.ipv4.conf.eth0/7.rp_filter is about the interface eth0.7. The caller frees the path. */
static char *path_of(const char *name)
{
    char *path = xstrdup(name);

    if (name[strcspn(name, "./")] == '.')
        for (char *c = path; (c = strpbrk(c, "./")); c++)
            *c = *c == '.' ? '/' : '.';
    return path;
}

bool sysctl_allowed(const char *name, unsigned own)
{
    cleanup_free char *path = path_of(name);

    if (strstr(path, "/.") || strstr(path, "//"))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(allowed); i++) {
        size_t n = strlen(allowed[i].prefix);
        if (!(allowed[i].needs & own))
            continue;
        if (strncmp(path, allowed[i].prefix, n) == 0 &&
            (allowed[i].prefix[n - 1] == '/' || path[n] == 0))
            return true;
    }
    return false;
}

static int set_one(int dir, const struct ac_pair *s, struct err *e)
{
    cleanup_free char *relative = path_of(s->name), *path = xasprintf(SYSCTL_DIR "/%s", relative);
    cleanup_close int fd = openat(dir, dir == AT_FDCWD ? path : relative, O_WRONLY | O_CLOEXEC);
    int r = fd < 0 ? -errno : file_write_fd(fd, slice_str(s->value));
    return r < 0 ? err_set(e, r, "set sysctl \"%s\" to \"%s\"", s->name, s->value) : 0;
}

int sysctl_set(int dir, const struct ac_pairs *sysctls, unsigned own, struct err *e)
{
    int r = 0;

    for (size_t i = 0; i < sysctls->n && r == 0; i++) {
        if (!sysctl_allowed(sysctls->v[i].name, own))
            return err_set(e, -EPERM, "sysctl \"%s\" is not the pod's own but the host's",
                           sysctls->v[i].name);
        r = set_one(dir, &sysctls->v[i], e);
    }
    return r;
}
