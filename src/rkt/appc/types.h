/*
 * types: the small types of the App Container specification (0.8.11, "types"). Pure.
 */
#ifndef RKT_APPC_TYPES_H
#define RKT_APPC_TYPES_H

#include "base/slice.h"

#define AC_NAME_MAX 256 /* bytes with the NUL; the specification has no bound, file names have */

/* Images, labels, annotations, isolators: ^[a-z0-9]+([-._~/][a-z0-9]+)*$ */
bool ac_identifier_valid(struct slice s);
/* Apps, volumes, mount points, ports: ^[a-z0-9]+([-][a-z0-9]+)*$ */
bool ac_name_valid(struct slice s);
/* A name made of any text: lower case, each run of other characters one '-', none at the ends. 0;
 * -EINVAL when nothing is left; -ENAMETOOLONG. */
int ac_name_from(struct slice text, char out[static AC_NAME_MAX]);
int ac_identifier_from(struct slice text, char out[static AC_NAME_MAX]);

/* Quantities of the resource isolators: "500m", "1.5", "128M", "1Gi". In thousandths, rounded up.
 * 0; -EINVAL; -ERANGE past 63 bits or below 0. */
int ac_quantity(struct slice text, int64_t *ret_milli);

/* Whether the clean path is a file of /proc with figures of the machine, which lxcfs replaces. */
bool ac_is_proc_figure(const char *path);
/* Whether a volume may lie at the clean path: not over the root, nor over the rest of /proc, where
 * programs look at themselves. */
bool ac_mount_target_allowed(const char *path);

/* This machine in the words of image labels: "linux", and "amd64", "aarch64"... */
const char *ac_os(void);
const char *ac_arch(void);
/* An architecture in the words of Go, which Docker and OCI use ("arm64"), with its variant ("v7" or
 * NULL), to a label; NULL when unknown. And ac_arch() in Go's words. */
const char *ac_arch_from_go(const char *arch, const char *variant);
const char *ac_go_arch(void);
/* A label's architecture in Go's words; NULL when they have none for it. */
const char *ac_arch_to_go(const char *label);

#endif
