#include "etcdctl/commands.h"

#include "etcdctl/v2/ctl2.h"

#define COMMAND_WORD_MAX 32 /* of our own names */

static const struct command *const groups[] = {
    commands_kv,    commands_txn,      commands_watch,       commands_lease,
    commands_lock,  commands_endpoint, commands_maintenance, commands_snapshot,
    commands_files, commands_member,   commands_check,       commands_mirror,
    commands_auth,  commands_usage,    commands_misc,        NULL};
const struct commands command_tables = {groups, sizeof **groups};

const struct command *command_next(const struct command *at)
{
    return commands_next(&command_tables, at);
}

/* The one word that begins so, into out; a whole word, an unknown one and one that may mean several
 * stay. */
static void complete(const char *group, char **io_word, char out[COMMAND_WORD_MAX])
{
    const struct slice found = commands_complete(&command_tables, slice_str(group), *io_word);

    if (!found.n)
        return;
    snprintf(out, COMMAND_WORD_MAX, "%.*s", (int)found.n, (const char *)found.p);
    *io_word = out;
}

void command_complete(int argc, char **argv)
{
    static char whole[2][COMMAND_WORD_MAX];

    if (argc > 0)
        complete(NULL, &argv[0], whole[0]);
    if (argc > 1)
        complete(argv[0], &argv[1], whole[1]);
}

const struct command *command_find(int argc, char **argv, int *ret_words)
{
    return commands_find(&command_tables, argc, argv, ret_words);
}

bool command_is_group(const char *word)
{
    size_t n = strlen(word);

    for (const struct command *c = NULL; (c = command_next(c));)
        if (strncmp(c->name, word, n) == 0 && c->name[n] == ' ')
            return true;
    return false;
}

bool command_begins(const char *word)
{
    return slice_eq_str(commands_complete(&command_tables, SLICE_EMPTY, word), word);
}

/* Says what might have been meant. */
int command_unknown(const char *group, const char *word)
{
    cleanup_free char *near = commands_nearest(&command_tables, slice_str(group), word);

    fprintf(stderr, "Error: unknown command \"%s\" for \"etcdctl%s%s\"\n", word, group ? " " : "",
            group ? group : "");
    if (!group && ctl2_has(word))
        fprintf(stderr, "\nIt is a command of the v2 API: ETCDCTL_API=2 etcdctl %s\n\n", word);
    else if (near)
        fprintf(stderr, "\nDid you mean this?\n\t%s\n\n", near);
    fprintf(stderr, "Run 'etcdctl%s%s --help' for usage.\n", group ? " " : "", group ? group : "");
    return CTL_ERROR;
}
