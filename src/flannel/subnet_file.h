/* subnet_file: the file that tells container runtimes the host's subnet (net/subnet_env.h). */
#ifndef FLANNEL_SUBNET_FILE_H
#define FLANNEL_SUBNET_FILE_H

#include "flannel/backend.h"

/* Gives the networks and subnets of an earlier run, or zeros if there is no valid file. */
void subnet_file_read(const char *path, struct cidr ret_network[static FAMILIES],
                      struct cidr ret_subnet[static FAMILIES]);
/* Writes a file for these subnets if it is missing or its text would differ from *written, which it
 * then replaces and the caller frees. What others write there stays, since many units have
 * mk-docker-opts.sh overwrite the file. */
int subnet_file_sync(const struct host *h, const char *path,
                     const struct cidr subnet[static FAMILIES], char **written, struct err *e);
/* Locks PATH.lock for as long as *ret_fd is open. Returns ERR_CONFIG if another process has it, and
 * otherwise 0: a directory that cannot be written is left for subnet_file_sync to report. */
int subnet_file_lock(const char *path, int *ret_fd, struct err *e);

#endif
