/*
 * disk: keeps local volumes from filling the file system that they share with etcd.
 *
 * A directory has no size limit, and kubelet evicts one pod in several seconds, which frees no
 * volume. So while the disk is nearly full, each pod with a volume is killed at once. A pod can
 * take all space with one system call, so a reserve is kept in a file and released afterwards.
 */
#ifndef CSI_DISK_H
#define CSI_DISK_H

#include "csi/queue.h"

/* All sizes are in bytes. */
struct disk_facts {
    int64_t available; /* To an ordinary user such as etcd's. */
    int64_t root_only; /* The further free space, which a pod that runs as root can take too. */
    int64_t reserve;   /* The size of the file. */
    int64_t size;
    uint64_t inodes, free_inodes; /* Both are 0 if the file system has no limit. */
};

struct disk_plan {
    bool kill_pods;
    int64_t reserve, pause_ms;
};

/* Decides what to do now. It is pure. */
struct disk_plan disk_decide(const struct disk_facts *facts);

/* The task that never finishes. Its key is the protected directory. It does nothing while there is
 * no volume, or while that directory is on another file system. Returns 0 or a negated errno. */
int disk_protect(struct task *t, struct arena *a, struct err *e);

#endif
