/*
 * completion: a script with which a shell completes a program's commands and flags, made from the
 * program's tables.
 */
#ifndef CLI_COMPLETION_H
#define CLI_COMPLETION_H

#include "base/opt.h"
#include "cli/commands.h"

#define COMPLETION_SHELLS "bash|zsh|fish|powershell"

struct completion {
    const char *program;
    const struct commands *commands; /* of one or two words; those of a group stand together */
    const struct opt *flags;         /* of all commands */
    const struct opt *(*flags_of)(const void *row); /* may be NULL, and may return it */
};

/* False: the shell is none of COMPLETION_SHELLS, and nothing was written. */
bool completion_print(const struct completion *c, const char *shell, FILE *f);

#endif
