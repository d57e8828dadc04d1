#include "flannel/policy/cni_leases.h"

#include <glob.h>

#include "base/file.h"
#include "wire/json/json.h"

#define FILE_MAX ((size_t)1 << 20) /* Both files have some hundred bytes. */

/* Returns 1 for the lease of a pod outside Kubernetes, 0 for another, or a negative code. */
static int is_of_other(const char *dir, const char *lease)
{
    __attribute__((cleanup(arena_deinit))) struct arena a = {.max = 16 * FILE_MAX};
    cleanup_buf struct buf owner = {.max = FILE_MAX}, saved = {.max = FILE_MAX};
    struct json *delegate = NULL;
    int r = file_read(AT_FDCWD, lease, &owner);
    const char *id = buf_cstr(&owner);

    if (r < 0 || !id || !*id)
        return r;
    cleanup_free char *path = xasprintf("%s/flannel/%.*s", dir, (int)strcspn(id, "\r\n"), id);
    /* A pod's further interfaces have files of their own. */
    const char *ifname = strchr(id, '\n');
    cleanup_free char *further = xasprintf("%s:%s", path, ifname ? ifname + 1 : "");
    r = file_read(AT_FDCWD, access(further, F_OK) == 0 ? further : path, &saved)
            ?: json_parse(&a, buf_slice(&saved), &delegate, NULL);
    return r < 0 ? r : !json_get_bool(delegate, "kubernetes", false);
}

static int is_fatal(const char *path, int code)
{
    return code != ENOENT && code != ENOTDIR;
}

int cni_leases_of_others(const char *dir, struct buf out[static FAMILIES], struct err *e)
{
    cleanup_free char *pattern = xasprintf("%s/networks/*/*", dir);
    __attribute__((cleanup(globfree))) glob_t found = {0};
    const int outcome = glob(pattern, 0, is_fatal, &found);
    int r = 0;

    if (outcome != 0 && outcome != GLOB_NOMATCH)
        return err_set(e, errno ? -errno : -EIO, "list %s", pattern);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *lease = found.gl_pathv[i];
        struct ip ip;

        if (ip_parse(slice_str(strrchr(lease, '/') + 1), &ip) < 0)
            continue;
        const int other = is_of_other(dir, lease);
        if (other > 0)
            buf_append(&out[ip.family == AF_INET ? V4 : V6], ip.b, ip_len(&ip));
        /* Without a file the pod has just ended, or is on another network. */
        if (other < 0 && other != -ENOENT)
            r = err_set(e, other, "find the pod of %s", lease);
    }
    return r;
}
