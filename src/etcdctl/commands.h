/*
 * commands: finds the command that the words of a command line mean.
 */
#ifndef ETCDCTL_COMMANDS_H
#define ETCDCTL_COMMANDS_H

#include "cli/commands.h"
#include "etcdctl/ctl.h"

extern const struct commands command_tables; /* of struct command */

/* Puts whole names in the place of the first two words where these are their unambiguous
 * beginnings: "compact", "member li". They live as long as the program. */
void command_complete(int argc, char **argv);
/* NULL when there is none. *ret_words: how many of the words name it, 1 or 2. */
const struct command *command_find(int argc, char **argv, int *ret_words);
bool command_is_group(const char *word);
/* Whether a command's name begins with this word. */
bool command_begins(const char *word);
/* Says so, and what might have been meant: among all first words, or the second words of a group.
 * Returns the exit code. */
int command_unknown(const char *group, const char *word);

#endif
