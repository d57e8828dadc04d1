/*
 * unseal_nodes: `operator unseal -nodes`, which gives each key share to several servers.
 */
#ifndef VAULT_CLI_UNSEAL_NODES_H
#define VAULT_CLI_UNSEAL_NODES_H

#include "vault/cli/cli.h"

/* arg is one share, "-" for shares on stdin, one a line, or NULL to ask until every node is
 * unsealed or the answer is empty. The exit code is 2 if a node has failed; the others still get
 * the shares. */
int unseal_nodes(struct cli *c, const char *arg);

#endif
