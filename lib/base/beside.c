#include "base/beside.h"

#include <limits.h>

#include "base/util.h"

char *beside_program(const char *name)
{
    char self[PATH_MAX] = "";

    if (readlink("/proc/self/exe", self, sizeof self - 1) < 0)
        return NULL;
    return xasprintf("%.*s/%s", (int)(strrchr(self, '/') - self), self, name);
}
