/* subnet_file: the file that tells container runtimes the host's subnet (net/subnet_env.h). */
#ifndef FLANNEL_SUBNET_FILE_H
#define FLANNEL_SUBNET_FILE_H

#include "flannel/backend.h"

/* Gives the networks and subnets of an earlier run, or zeros if there is no valid file. */
void subnet_file_read(const char *path, struct cidr ret_network[static FAMILIES],
                      struct cidr ret_subnet[static FAMILIES]);
/* Writes the file, unless it is as it should be. */
int subnet_file_sync(const struct host *h, struct err *e);

#endif
