/* snapshot_inspect: checks a snapshot without a server, and reports what takes its space. */
#ifndef VAULT_CLI_SNAPSHOT_INSPECT_H
#define VAULT_CLI_SNAPSHOT_INSPECT_H

#include "vault/cli/cli.h"

/* Inspects the file argv[0], and returns the exit code. */
int cmd_snapshot_inspect(struct cli *c, int argc, char **argv);

#endif
