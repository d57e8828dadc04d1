/*
 * kv_walk: finds the secrets below a directory of kv, with one ordinary list request for each
 * directory. So policies and the audit log apply as usual, and any server will do.
 */
#ifndef VAULT_CLI_KV_WALK_H
#define VAULT_CLI_KV_WALK_H

#include "vault/cli/kv_path.h"

/* Prints the paths of all secrets below p, relative to it. Returns the exit code. */
int kv_list_recursive(struct cli *c, const struct kv_path *p);
/* The command "kv search PATTERN [PATH]". */
int kv_search(struct cli *c, int argc, char **argv);

#endif
