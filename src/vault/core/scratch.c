#include "vault/core/scratch.h"

#include <fcntl.h>
#include <sys/mman.h>

int scratch_file(const char *dir, struct err *e)
{
    cleanup_free char *path = dir ? xasprintf("%s/snapshot.XXXXXX", dir) : NULL;
    int fd = path ? mkostemp(path, O_CLOEXEC) : memfd_create("snapshot", MFD_CLOEXEC);

    if (fd < 0)
        return err_set(e, -errno, "make a temporary file in '%s'", dir ? dir : "memory");
    if (path)
        unlink(path);
    return fd;
}
