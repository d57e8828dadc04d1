#include "rkt/engine/inside.h"

#include <fcntl.h>
#include <stdio.h>

#include "base/file.h"

#define SYSCTL_PATH_MAX 512

static const struct {
    const char *prefix; /* ends with '.', or is a whole name */
    enum own needs;
} allowed[] = {
    {"net.", OWN_NET},
    {"fs.mqueue.", OWN_IPC},
    {"kernel.sem", OWN_IPC},
    {"kernel.shmall", OWN_IPC},
    {"kernel.shmmax", OWN_IPC},
    {"kernel.shmmni", OWN_IPC},
    {"kernel.shm_rmid_forced", OWN_IPC},
    {"kernel.msgmax", OWN_IPC},
    {"kernel.msgmnb", OWN_IPC},
    {"kernel.msgmni", OWN_IPC},
};

bool sysctl_allowed(const char *name, unsigned own)
{
    if (strstr(name, "..") || strchr(name, '/'))
        return false;
    for (size_t i = 0; i < ARRAY_LEN(allowed); i++) {
        size_t n = strlen(allowed[i].prefix);
        if (!(allowed[i].needs & own))
            continue;
        if (strncmp(name, allowed[i].prefix, n) == 0 &&
            (allowed[i].prefix[n - 1] == '.' || name[n] == 0))
            return true;
    }
    return false;
}

static int set_one(int dir, const struct ac_pair *s, struct err *e)
{
    char path[SYSCTL_PATH_MAX];
    int n = snprintf(path, sizeof(path), SYSCTL_DIR "/%s", s->name);

    if (n >= (int)sizeof(path))
        return err_set(e, -ENAMETOOLONG, "sysctl \"%s\"", s->name);
    char *relative = path + strlen(SYSCTL_DIR "/");
    for (char *c = relative; *c; c++)
        *c = *c == '.' ? '/' : *c;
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
