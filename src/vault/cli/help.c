#include "base/help.h"
#include "vault/cli/cli.h"

static bool is_top(const struct cli_command *row)
{
    return !strchr(row->name, ' ') && !(row->flags & CLI_OLD);
}

static void list(FILE *out, bool common)
{
    for (const struct cli_command *row = cli_next(NULL); row; row = cli_next(row))
        if (is_top(row) && common == !!(row->flags & CLI_COMMON))
            help_printf(out, "    %-15s  %s\n", row->name, row->summary);
}

static void list_old(FILE *out)
{
    fputs("\nOlder commands:\n", out);
    for (const struct cli_command *row = cli_next(NULL); row; row = cli_next(row))
        if ((row->flags & CLI_OLD) && !(row->flags & CLI_MISSING))
            help_printf(out, "    %-15s  %s\n", row->name, row->summary);
}

void cli_help_all(FILE *out)
{
    fputs("Usage: vault <command> [args]\n\nCommon commands:\n", out);
    list(out, true);
    fputs("\nOther commands:\n", out);
    list(out, false);
    if (help_is_for_manual())
        list_old(out);
    help_printf(
        out,
        "\nvault <command> -help tells its flags. The command names of Vault's releases "
        "of 2016 (mount, auth-enable, init, unseal...) work too.\n\n"
        "Exit codes: 0 done, 1 wrong use or a local error, 2 the server refused or has no such "
        "thing.\n");
}

/* The commands one word below. */
static bool list_below(const struct cli_command *cmd, FILE *out)
{
    size_t n = strlen(cmd->name);
    bool any = false;

    for (const struct cli_command *row = cli_next(NULL); row; row = cli_next(row)) {
        const char *rest = row->name + n + 1;
        if (strncmp(row->name, cmd->name, n) != 0 || row->name[n] != ' ' || strchr(rest, ' '))
            continue;
        help_printf(out, "%s    %-20s  %s\n", any ? "" : "\nSubcommands:\n", rest, row->summary);
        any = true;
    }
    return any;
}

void cli_help_command(const struct cli_command *cmd, FILE *out)
{
    help_printf(out, "Usage: vault %s %s\n\n  %s\n", cmd->name,
                cmd->args ? cmd->args : "<subcommand> [options] [args]", cmd->summary);
    if (cmd->help)
        help_printf(out, "\n%s", cmd->help);
    list_below(cmd, out);
    if (cmd->rows && cmd->rows->type != OPT_TYPE_END) {
        fputs("\nFlags, before the arguments, with one dash or two:\n", out);
        opt_print_help(cmd->rows, out);
    }
}
