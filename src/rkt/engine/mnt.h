/*
 * mnt: mounts as descriptors (open_tree, fsopen, mount_setattr, move_mount: Linux 5.12 and later).
 *
 * A mount is made detached, given its attributes, and attached when and where it is wanted; one
 * that is never attached goes with its descriptor. Descriptors are close-on-exec.
 */
#ifndef RKT_ENGINE_MNT_H
#define RKT_ENGINE_MNT_H

#include <sys/mount.h>

#include "base/err.h"

/* Attributes of what no program is to be started from, and of what holds no devices. */
#define MNT_PLAIN (MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC)

struct mnt_opt { /* value NULL: a flag. The last has no key. */
    const char *key, *value;
};

/* 0, or -ENOSYS where the kernel is too old for all this. */
int mnt_check_kernel(struct err *e);

/* A new file system, detached. attrs: of MOUNT_ATTR_*. Its descriptor, or a negated errno with
 * the kernel's own words in e. */
int mnt_new(const char *type, const struct mnt_opt *opts, unsigned attrs, struct err *e);
/* A detached copy of what is mounted there, with what is mounted below it when recursive. It is
 * private: no mount or unmount propagates to it or from it. Its descriptor or a negated errno. */
int mnt_copy(int dirfd, const char *path, bool recursive);
/* The same with a choice. propagation: MS_PRIVATE; MS_SLAVE: it receives the original's mounts and
 * unmounts; MNT_PEER: where the original is shared, they propagate in both directions. */
#define MNT_PEER 0
int mnt_copy_as(int dirfd, const char *path, bool recursive, uint64_t propagation);
/* How the mount in which path lies propagates: MS_SHARED, MS_SLAVE, both or 0. Or a negated errno.
 * Needs /proc. */
int mnt_propagation(const char *path);
/* Sets attributes of a mount (path "": of dirfd itself), and of all below it when recursive. */
int mnt_set(int dirfd, const char *path, uint64_t attrs, bool recursive);
/* The same with every field: propagation, id maps. */
int mnt_setattr(int dirfd, const char *path, const struct mount_attr *attr, bool recursive);
/* Attaches a detached mount, or moves an attached one given by a path. */
int mnt_attach(int mount, int dirfd, const char *path);
int mnt_move(const char *from, int dirfd, const char *path);
/* Attaches a detached mount on the open file or folder `at` in this namespace only, even where `at`
 * lies in a shared mount. Later mounts there propagate as before; with Linux before 5.15 they do
 * not. Needs /proc. */
int mnt_attach_locally(int mount, int at);
/* Makes the mount the root of this process' mount namespace, and lets go of all others. */
int mnt_pivot(int mount);

#endif
