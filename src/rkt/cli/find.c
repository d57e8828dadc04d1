#include "rkt/cli/find.h"

#include "cli/commands.h"

static bool is_hidden(const void *row)
{
    return ((const struct command *)row)->hidden;
}

const struct command *command_exact(const struct command *const *groups, int argc, char **argv,
                                    int *ret_used)
{
    return commands_find(COMMANDS(groups), argc, argv, ret_used);
}

const struct command *command_find(const struct command *const *groups, int argc, char **argv,
                                   int *ret_used, struct slice *ret_family)
{
    return commands_find_short(COMMANDS(groups, is_hidden), argc, argv, ret_used, ret_family);
}

char *command_nearest(const struct command *const *groups, struct slice family, const char *typed)
{
    return commands_nearest(COMMANDS(groups, is_hidden), family, typed);
}
