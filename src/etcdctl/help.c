#include "etcdctl/ctl.h"

#define COLUMNS      80
#define TAB          8
#define NAME_COLUMNS 20

/* The text, of which column at is the next, and a newline. Its lines, and the words that do not fit
 * into one, go on at column indent, which is TAB or more. */
static void print_folded(FILE *f, const char *text, int at, int indent)
{
    while (*text) {
        const int blanks = (int)strspn(text, " "), n = blanks + (int)strcspn(text + blanks, " \n");
        if (!n || (at > indent && at + n > COLUMNS)) {
            text += n ? blanks : 1;
            if (*text)
                fprintf(f, "\n\t%*s", indent - TAB, "");
            at = indent;
        } else {
            at += fprintf(f, "%.*s", n, text);
            text += n;
        }
    }
    fputc('\n', f);
}

static void print_section(FILE *f, const char *title, const char *text)
{
    fprintf(f, "%s:\n\t", title);
    print_folded(f, text, TAB, TAB);
}

static bool in_group(const struct command *c, const char *group)
{
    size_t n = strlen(group);

    return strncmp(c->name, group, n) == 0 && c->name[n] == ' ';
}

static void global_options(FILE *f)
{
    fputs("\nGLOBAL OPTIONS:\n", f);
    opt_print_help(ctl_global_rows, f);
    fputs("\nEach global option can also be set by the environment: ETCDCTL_ENDPOINTS,\n"
          "ETCDCTL_WRITE_OUT ...\n",
          f);
}

void help_command(const struct command *c, FILE *f)
{
    cleanup_free char *name = xasprintf("%s - %s", c->name, c->summary);
    cleanup_free char *usage = xasprintf("etcdctl %s%s%s%s", c->name, c->rows ? " [options]" : "",
                                         *c->args ? " " : "", c->args);

    print_section(f, "NAME", name);
    print_section(f, "\nUSAGE", usage);
    if (c->text)
        print_section(f, "\nDESCRIPTION", c->text);
    if (c->rows) {
        fputs("\nOPTIONS:\n", f);
        opt_print_help(c->rows, f);
    }
    global_options(f);
}

void help_group(const char *group, FILE *f)
{
    if (group)
        fprintf(f, "NAME:\n\t%s\n\nUSAGE:\n\tetcdctl %s <subcommand>\n", group, group);
    else
        fputs("NAME:\n\tetcdctl - A simple command line client for etcd3.\n\n"
              "USAGE:\n\tetcdctl [options] <command> [arguments]\n\n"
              "VERSION:\n\t" ETCD_VERSION " (stead " STEAD_VERSION
              ")\n\nAPI VERSION:\n\t" ETCD_API_VERSION "\n",
              f);
    fputs("\nCOMMANDS:\n", f);
    for (const struct command *c = NULL; (c = command_next(c));)
        if (!group || in_group(c, group))
            print_folded(f, c->summary, TAB - 1 + fprintf(f, "\t%-*s ", NAME_COLUMNS, c->name),
                         TAB + NAME_COLUMNS + 1);
    if (!group)
        fputs("\nEXAMPLES:\n"
              "\tetcdctl put greeting \"hello, etcd\"\n"
              "\tetcdctl get greeting -w json\n"
              "\tetcdctl watch --prefix /registry/ -- ./reload.sh\n"
              "\tetcdctl get --help\n"
              "\tETCDCTL_API=2 etcdctl --help    (set, ls, mkdir ... of the v2 API)\n",
              f);
    global_options(f);
}
