/*
 * tmpfs: the files of a secret, on a file system of their own that is mounted read-only.
 *
 * As in kubelet's own volumes, KEY links to ..data/KEY, and ..data to the directory of the current
 * version. The driver writes through a detached mount, so a target is never empty or writable.
 */
#ifndef CSI_TMPFS_H
#define CSI_TMPFS_H

#include "csi/secret_rules.h"

/* Returns 1 if target is a mount point, 0 if it is none or is missing, or a negated errno. */
int tmpfs_is_mounted(const char *target, struct err *e);
/* Both take the result of secret_files, and return 0 or a negated errno, after which the pod sees
 * what it saw before. The first mounts on an existing directory. The second swaps the files of a
 * mounted target if they differ. */
int tmpfs_create(const char *target, const struct json *files, const struct file_access *access,
                 struct err *e);
int tmpfs_update(const char *target, const struct json *files, const struct file_access *access,
                 struct err *e);
/* Unmounts and removes target, which may be missing. Returns 0 or a negated errno. */
int tmpfs_remove(const char *target, struct err *e);

#endif
