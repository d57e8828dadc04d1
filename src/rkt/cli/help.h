/*
 * help: the help pages, with upstream's sections.
 */
#ifndef RKT_CLI_HELP_H
#define RKT_CLI_HELP_H

#include <stdio.h>

#include "base/slice.h"
#include "rkt/cli/cli.h"

/* All commands and the global flags. */
void help_all(const struct command *const *groups, FILE *out);
/* The commands of a family: "image". */
void help_family(const struct command *const *groups, struct slice family, FILE *out);
void help_command(const struct command *c, FILE *out);

#endif
