#include "rkt/cli/help.h"

#include "base/help.h"
#include "rkt/cli/find.h"
#include "rkt/cli/globals.h"

#define LISTED_MAX 128 /* commands on one page; we have some 30 */

static int by_name(const void *a, const void *b)
{
    return strcmp((*(const struct command *const *)a)->name,
                  (*(const struct command *const *)b)->name);
}

static void print_flags(const char *title, const struct opt *rows, FILE *out)
{
    fprintf(out, "\n%s:\n", title);
    opt_print_help(rows, out);
}

static void print_commands(const struct command *const *groups, struct slice family, FILE *out)
{
    const struct command *listed[LISTED_MAX];
    size_t n = 0;

    each_command(c, groups)
    {
        if (!c->hidden && n < LISTED_MAX && slice_starts(slice_str(c->name), family))
            listed[n++] = c;
    }
    qsort(listed, n, sizeof(listed[0]), by_name);
    fputs("\nCOMMANDS:\n", out);
    for (size_t i = 0; i < n; i++)
        help_printf(out, "\t%-18s  %s\n", listed[i]->name, listed[i]->help);
}

static void print_text(const char *text, FILE *out)
{
    fputs("\nDESCRIPTION:\n", out);
    help_indented(out, "\t", text);
}

void help_all(const struct command *const *groups, FILE *out)
{
    fputs("NAME:\n\trkt - rkt, the application container runner\n"
          "\nUSAGE:\n\trkt [command]\n"
          "\nVERSION:\n\t" RKT_VERSION "\n",
          out);
    print_commands(groups, SLICE_EMPTY, out);
    print_text("A CLI for running app containers on Linux.\n\n"
               "To get the help on any specific command, run \"rkt help command\".",
               out);
    print_flags("GLOBAL OPTIONS", globals_rows, out);
}

void help_family(const struct command *const *groups, struct slice family, FILE *out)
{
    fprintf(out, "NAME:\n\t%.*s - Operate on %.*s(s)\n\nUSAGE:\n\trkt %.*s [command]\n",
            (int)family.n, (const char *)family.p, (int)family.n, (const char *)family.p,
            (int)family.n, (const char *)family.p);
    print_commands(groups, family, out);
    print_flags("GLOBAL OPTIONS", globals_rows, out);
}

void help_command(const struct command *c, FILE *out)
{
    help_printf(out, "NAME:\n\t%s - %s\n\nUSAGE:\n\trkt %s%s%s [flags]\n", c->name, c->help,
                c->name, c->arguments ? " " : "", c->arguments ? c->arguments : "");
    if (c->text)
        print_text(c->text, out);
    if (c->opts)
        print_flags("OPTIONS", c->opts, out);
    print_flags("GLOBAL OPTIONS", globals_rows, out);
}
