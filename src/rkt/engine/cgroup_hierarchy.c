#include "rkt/engine/cgroup_internal.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/vfs.h>

static const char *const names[] = {"devices", "pids",  "memory", "cpu",    "cpuacct",
                                    "cpuset",  "blkio", "io",     "hugetlb"};

const char *controller_name(enum controller c)
{
    return names[c];
}

static struct hierarchy at(const char *path, int version, long magic)
{
    struct statfs fs;
    struct hierarchy h = {.version = version};

    if (statfs(path, &fs) < 0 || fs.f_type != magic)
        return (struct hierarchy){0};
    snprintf(h.path, sizeof(h.path), "%s", path);
    return h;
}

struct hierarchy hierarchy_v2(void)
{
    struct hierarchy h = at(CGROUP_ROOT, 2, CGROUP2_SUPER_MAGIC);

    return h.version ? h : at(CGROUP_ROOT "/unified", 2, CGROUP2_SUPER_MAGIC);
}

/* Whether a blank-separated list has the word. */
static bool has_word(const char *list, const char *word)
{
    size_t n = strlen(word);

    for (const char *p = list; (p = strstr(p, word)); p += n)
        if ((p == list || p[-1] == ' ') && (p[n] == 0 || p[n] == ' ' || p[n] == '\n'))
            return true;
    return false;
}

static struct hierarchy hierarchy_v1(enum controller c)
{
    char path[HIERARCHY_PATH];

    snprintf(path, sizeof(path), CGROUP_ROOT "/%s", names[c]);
    return at(path, 1, CGROUP_SUPER_MAGIC);
}

struct hierarchy hierarchy_of(enum controller c)
{
    char path[2 * HIERARCHY_PATH], list[256];
    struct hierarchy h = hierarchy_v1(c);

    if (h.version)
        return h;
    h = hierarchy_v2();
    if (!h.version || c == CG_DEVICES) /* no controller there, but programs */
        return h;
    snprintf(path, sizeof(path), "%s/cgroup.controllers", h.path);
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? 0 : read(fd, list, sizeof(list) - 1);
    list[MAX(n, 0)] = 0;
    return has_word(list, names[c]) ? h : (struct hierarchy){0};
}

size_t hierarchies_all(struct hierarchy ret[CG_CONTROLLERS + 1])
{
    size_t n = 0;

    for (int c = 0; c < CG_CONTROLLERS; c++) {
        struct hierarchy h = hierarchy_v1((enum controller)c);
        if (h.version)
            ret[n++] = h;
    }
    struct hierarchy v2 = hierarchy_v2();
    if (v2.version)
        ret[n++] = v2;
    return n;
}
