/*
 * prompt: secrets from people and pipes.
 */
#ifndef VAULT_CLI_PROMPT_H
#define VAULT_CLI_PROMPT_H

#include "vault/cli/cli.h"

#define PROMPT_MAX (32u * 1024 * 1024) /* the largest request a server takes */

/* Asks on stdout and reads a line from the terminal on stdin without echo. 0, -ENOTTY when stdin is
 * no terminal, -EINTR on Ctrl-C. *ret in the arena, trimmed. */
int prompt_hidden(struct cli *c, const char *question, char **ret, struct err *e);
/* Does the same, but keeps the spaces at both ends of the line. */
int prompt_password(struct cli *c, const char *question, char **ret, struct err *e);
/* All of a file, or of stdin for "-": up to PROMPT_MAX. 0 or negative. */
int prompt_read(struct cli *c, const char *path, struct slice *ret, struct err *e);
/* The same for what a request will carry: nothing but blanks is refused, as a pipe without a writer
 * or a file that was never filled would put nothing in a secret's place. So is stdin with
 * -non-interactive. */
int prompt_read_value(struct cli *c, const char *path, struct slice *ret, struct err *e);

#endif
