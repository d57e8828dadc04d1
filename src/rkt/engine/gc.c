#include <fcntl.h>

#include "rkt/engine/cgroup.h"
#include "rkt/engine/engine.h"
#include "rkt/engine/run_internal.h"

/* Mounts need no care: none was ever made outside the pod's own namespaces. */
int engine_gc(const struct settings *s, const char *uuid, struct err *e)
{
    cleanup_close int podfd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct cgroup_place place;

    if (podfd < 0)
        return err_set(e, -errno, "open the pod's folder");
    int r = cgroup_place_read(podfd, uuid, &place, e) ?: cgroup_remove(&place, e);
    return r < 0 ? r : run_network_down(podfd, uuid, e);
}
