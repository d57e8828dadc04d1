/*
 * cgroup_internal: hierarchies, limits and devices, shared by the files of cgroup.
 */
#ifndef RKT_ENGINE_CGROUP_INTERNAL_H
#define RKT_ENGINE_CGROUP_INTERNAL_H

#include "rkt/engine/cgroup.h"

#define HIERARCHY_PATH 64
#define GROUP_PATH     (HIERARCHY_PATH + CGROUP_PARENT_MAX + 384) /* with UUID.APP and a file */

enum controller {
    CG_DEVICES,
    CG_PIDS,
    CG_MEMORY,
    CG_CPU,
    CG_CPUACCT,
    CG_CPUSET,
    CG_BLKIO,
    CG_IO,
    CG_HUGETLB,
    CG_CONTROLLERS
};

struct hierarchy {
    int version;               /* 1, 2; 0: this machine has the controller nowhere */
    char path[HIERARCHY_PATH]; /* where it is mounted */
};
/* Where a controller is. The same version 2 serves many. */
struct hierarchy hierarchy_of(enum controller c);
const char *controller_name(enum controller c);
/* The root of version 2, or version 0. */
struct hierarchy hierarchy_v2(void);
/* Every hierarchy a pod may have groups in, each once. Their number. */
size_t hierarchies_all(struct hierarchy ret[CG_CONTROLLERS + 1]);

/* The files of cgroup_tree.c. Each returns 0 or a negated errno. */
int group_write(int dir, const char *file, const char *value);
/* Makes the group at path, which lies in h, and the groups above it that are missing. */
int group_make(const struct hierarchy *h, const char *path);
/* Gives the groups below place->parent a controller of version 2. -EBUSY: that cannot be done. */
int group_hand_down(const struct hierarchy *h, const struct cgroup_place *place, enum controller c);

#define LIMIT_FILES_MAX 2
struct limit { /* a value for a file of a controller, in the words of each version */
    enum controller controller;
    struct {
        const char *file;
        char value[32];
    } files[2][LIMIT_FILES_MAX]; /* by version - 1; file NULL: none */
};
#define LIMITS_MAX 4
/* What an app's limits are in control groups; tasks: how many it may have. Pure. Their number. */
size_t limits_list(const struct app_limits *l, uint64_t tasks, struct limit ret[LIMITS_MAX]);
/* cpu.shares (2..262144, normal 1024) as cpu.weight (1..10000, normal 100). */
uint64_t limit_weight(uint64_t shares);

struct device_rule {
    char type;        /* 'c', 'b' */
    int major, minor; /* -1: any */
    unsigned access;  /* of DEVICE_* */
};
enum { DEVICE_MKNOD = 1, DEVICE_READ = 2, DEVICE_WRITE = 4 }; /* as the kernel's BPF_DEVCG_ACC_* */
#define DEVICE_RULES_MAX (16 + PLAN_MOUNTS_MAX)

/* The devices an app may use: the standard ones, and volumes that are devices. Their number. */
size_t devices_list(const struct plan_app *app, struct device_rule ret[DEVICE_RULES_MAX]);
/* Allows only these in a group, given by its folder. */
int devices_limit_v1(int group, const struct device_rule *rules, size_t n);
int devices_limit_v2(int group, const struct device_rule *rules, size_t n);

#endif
