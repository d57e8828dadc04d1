/*
 * mounts: which volume lies where in which app. Pure.
 */
#ifndef RKT_PREPARE_MOUNTS_H
#define RKT_PREPARE_MOUNTS_H

#include "rkt/appc/manifest.h"

#define APP_MOUNTS_MAX 1024 /* of one app: each takes a descriptor while the pod starts */

/* An empty volume that nobody asked for: an app has a mount point and no volume for it. */
struct implicit_volume {
    const char *app, *point, *volume, *path;
    bool fill; /* begins with what the app's image has at the path, as Docker's do */
};
struct implicit_volumes {
    struct implicit_volume *v;
    size_t n;
};

/* Completes the mounts of all apps (each has its section `app`): a mount point without a mount gets
 * the volume of its name, or a new empty one. docker[i]: app i's image is filled into such volumes.
 * 0; ERR_CONFIG for a volume that is not there or a place where none may be; ERR_LIMIT. */
int mounts_complete(struct arena *a, struct pod_manifest *m, const bool *docker,
                    struct implicit_volumes *ret, struct err *e);

/* The path as an absolute one without empty parts, "." and a '/' at the end; upstream's users also
 * write "data" for "/data". -EINVAL: it has a "..", or nothing else; -ENOMEM. */
int mount_path_clean(struct arena *a, const char *path, const char **ret);

#endif
