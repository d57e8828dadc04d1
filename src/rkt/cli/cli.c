#include "rkt/cli/cli.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/utf8.h"
#include "rkt/appc/stopping.h"
#include "rkt/cli/find.h"
#include "rkt/cli/globals.h"
#include "rkt/cli/help.h"

static const char *note_name = "rkt"; /* of the running command: its last word */

void cli_note(const char *fmt, ...)
{
    char text[ERR_MSG_MAX * 2];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    utf8_tame(text, strlen(text), false);
    fflush(stdout); /* so that both come in order where they go to one place */
    fprintf(stderr, "%s: %s\n", note_name, text);
}

/* One call, from argv to its end. */
struct call {
    const struct command *const *groups;
    const char *full;
    int argc;
    char **argv;
    int word; /* where the command's name stands in argv; argc: nowhere */
};

/* ---- the other program --------------------------------------------------------------------- */

/* Becomes the full program; returns only when that cannot be. */
static int hand_over(const struct call *c)
{
    cleanup_free char *folder = NULL;
    struct err e = {0};

    if (own_folder(&folder, &e) == 0) {
        cleanup_free char *path = xasprintf("%s/%s", folder, c->full);
        execv(path, c->argv);
        err_set(&e, -errno, "run %s, which has this command", path);
    }
    cli_note("%s", e.msg);
    return EXIT_RKT;
}

/* ---- flags --------------------------------------------------------------------------------- */

#define FLAGS_MAX 96 /* of one command with the global ones: run has some 50 */

/* The flags of all commands and of this one in one table, and one struct for both. */
struct flags {
    struct opt rows[FLAGS_MAX];
    struct opt_set set;
    struct globals *g;
    void *own; /* what the command gets: behind g */
};

#define OWN_AT ((sizeof(struct globals) + 15) / 16 * 16)

static void flags_init(struct flags *f, const struct command *c)
{
    size_t n = 0;

    for (const struct opt *row = globals_rows; row->type != OPT_TYPE_END; row++)
        f->rows[n++] = *row;
    for (const struct opt *row = c->opts; row && row->type != OPT_TYPE_END; row++) {
        assert(n < FLAGS_MAX - 1);
        f->rows[n] = *row;
        f->rows[n++].offset += OWN_AT;
    }
    f->rows[n] = (struct opt)OPT_END;
    f->g = xcalloc(1, OWN_AT + c->size);
    f->own = c->size ? (char *)f->g + OWN_AT : NULL;
    opt_init(&f->set, f->rows, f->g, NULL);
}

static void flags_deinit(struct flags *f)
{
    opt_free(&f->set);
    globals_deinit(f->g);
    free(f->g);
}

/* Whether argv[at] is a "--" that ended the flags, and not a flag's value. */
static bool ended_by_dashes(const struct command *c, int at, char **argv)
{
    return c->flags_first && at > 0 && strcmp(argv[at], "--") == 0;
}

/* The row of a word such as "--dir" or "--dir=/x", or NULL. */
static const struct opt *row_of(const struct flags *f, const char *word)
{
    const char *start = word + strspn(word, "-");
    cleanup_free char *name = xasprintf("%.*s", (int)strcspn(start, "="), start);

    return start == word ? NULL : opt_find(&f->set, name);
}

/* Parses the global flags that follow an image, and removes them from args. The words between "--"
 * and "---" belong to an app, and the value of another flag is no flag. */
static int take_global_flags(struct flags *f, char **args, int *nargs, struct err *e)
{
    bool of_app = false, help;
    int kept = 0, r = 0;

    for (int i = 0, n; r == 0 && i < *nargs; i += n) {
        of_app = of_app ? strcmp(args[i], "---") != 0 : strcmp(args[i], "--") == 0;
        const struct opt *row = of_app ? NULL : row_of(f, args[i]);
        bool value_follows =
            row && row->type != OPT_TYPE_BOOL && !row->bare && !strchr(args[i], '=');
        n = value_follows && i + 1 < *nargs ? 2 : 1;
        if (row && row->offset < OWN_AT) {
            char *flag[] = {args[i], args[i], args[i + n - 1]}, *rest[ARRAY_LEN(flag)];
            r = opt_parse_args(&f->set, n + 1, flag, false, rest, &(int){0}, &help, e);
        } else {
            memmove(args + kept, args + i, (size_t)n * sizeof(*args));
            kept += n;
        }
    }
    args[kept] = NULL;
    *nargs = kept;
    return r;
}

/* Replaces the first word such as "-HUP" with a flag, which it returns for the caller to free. */
static char *spell_out_signal(int argc, char **argv)
{
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (argv[i][0] == '-' && stop_signal_parse(argv[i] + 1))
            return argv[i] = xasprintf("--signal=%s", argv[i] + 1);
    return NULL;
}

/* ---- what is wrong ------------------------------------------------------------------------- */

/* Upstream's words for a flag nobody knows; ours for the rest. */
static void say_usage_error(const char *msg)
{
    static const char ours[] = "unknown flag '";
    const char *near = strstr(msg, "; did you mean");

    if (strncmp(msg, ours, strlen(ours)) == 0) {
        const char *flag = msg + strlen(ours);
        fprintf(stderr, "Error: unknown flag: %.*s%s\n", (int)strcspn(flag, "='"), flag,
                near ? near : "");
        return;
    }
    fprintf(stderr, "Error: %s\n", msg);
}

/* systemd.exec(5) describes the variable. */
static bool stdout_is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat st;

    if (!stream || fstat(STDOUT_FILENO, &st) < 0)
        return false;
    cleanup_free char *ours =
        xasprintf("%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
    return strcmp(stream, ours) == 0;
}

static int failed(const struct command *c, int r, const struct err *e)
{
    if (r != ERR_USAGE) {
        cli_note("%s", e->msg[0] ? e->msg : err_text(r));
        return EXIT_RKT;
    }
    if (e->msg[0])
        say_usage_error(e->msg);
    /* In the journal, the help would bury the error anew at each restart of a service. */
    if (!e->msg[0] || !stdout_is_journal())
        help_command(c, stdout);
    return EXIT_RKT;
}

/* Our command for a word of docker's and podman's, or NULL. */
static const char *ours_for(const char *word)
{
    static const char *const words[][2] = {
        {"ps", "list"},      {"pull", "fetch"},        {"images", "image list"}, {"exec", "enter"},
        {"rmi", "image rm"}, {"build", "image build"}, {"create", "prepare"},
    };

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (strcmp(word, words[i][0]) == 0)
            return words[i][1];
    return NULL;
}

static int unknown_command(const struct call *c, struct slice family)
{
    const char *word = c->argv[c->word + (family.n ? 1 : 0)];
    const char *ours = family.n ? NULL : ours_for(word);
    cleanup_free char *near = ours ? xstrdup(ours) : command_nearest(c->groups, family, word);

    fprintf(stderr, "Error: unknown command \"%s\" for \"rkt%s%.*s\"\n", word, family.n ? " " : "",
            (int)family.n, (const char *)family.p);
    if (near)
        fprintf(stderr, "\nDid you mean this?\n\t%s\n\n", near);
    fputs("Run 'rkt --help' for usage.\n", stderr);
    return EXIT_RKT;
}

/* ---- running ------------------------------------------------------------------------------- */

static int run_command(const struct command *c, struct flags *f, int argc, char **argv)
{
    cleanup_free char **args = xcalloc((size_t)argc + 1, sizeof(*args));
    cleanup_free char *signal_flag = c->takes_signal ? spell_out_signal(argc, argv) : NULL;
    struct err e = {0};
    bool help;
    int nargs;

    int r = opt_parse_args(&f->set, argc, argv, c->flags_first, args, &nargs, &help, &e);
    if (r == 0 && help) {
        help_command(c, stdout);
        return 0;
    }
    if (r == 0 && ended_by_dashes(c, argc - nargs - 1, argv)) {
        memmove(args + 1, args, (size_t)nargs * sizeof(*args));
        args[0] = argv[argc - nargs - 1];
        nargs++;
    }
    if (r == 0 && c->has_images)
        r = take_global_flags(f, args, &nargs, &e);
    if (r == 0)
        r = globals_finish(f->g, opt_given(&f->set, "dir"), &e);
    if (r == 0)
        r = c->run(&f->g->r, f->own, nargs, args, &e);
    return r < 0 ? failed(c, r, &e) : r;
}

/* The flags before the command's name belong to it as those behind do: one list of both. */
static int call_command(const struct call *c, const struct command *cmd, int used)
{
    cleanup_free char **argv = xcalloc((size_t)c->argc + 1, sizeof(*argv));
    const char *space = strrchr(cmd->name, ' ');
    int n = c->word - (c->word > 1 && strcmp(c->argv[c->word - 1], "--") == 0);
    int rest = c->argc - c->word - used;
    struct flags f;

    note_name = space ? space + 1 : cmd->name;
    if (cmd->needs_root && geteuid() != 0) {
        cli_note("cannot run as unprivileged user: run it as root, or with sudo");
        return EXIT_RKT;
    }
    if (cmd->needs_root) /* These commands make files that the users of a pod have to read. */
        umask(022);
    signal(SIGCHLD, SIG_DFL); /* If the caller ignores it, no child can be waited for. */
    memcpy(argv, c->argv, (size_t)n * sizeof(*argv));
    memcpy(argv + n, c->argv + c->word + used, (size_t)rest * sizeof(*argv));
    flags_init(&f, cmd);
    int status = run_command(cmd, &f, n + rest, argv);
    flags_deinit(&f);
    return status;
}

/* `rkt lo` and `rkt log` are short for `rkt logs`. The commands of the family "log" count only if
 * they are spelled out, because a pod's UUID or name may begin as they do. */
static const struct command *find_log_or_logs(const struct call *c, int *ret_used)
{
    char **argv = c->argv + c->word, logs[] = "logs";

    if (strcmp(argv[0], "lo") != 0 && strcmp(argv[0], "log") != 0)
        return NULL;
    return command_exact(c->groups, c->argc - c->word, argv, ret_used)
               ?: command_exact(c->groups, 1, (char *[]){logs}, ret_used);
}

static int dispatch_full(const struct call *c)
{
    int argc = c->argc - c->word, used;
    char **argv = c->argv + c->word;
    struct slice family = SLICE_EMPTY;

    const struct command *cmd =
        find_log_or_logs(c, &used) ?: command_find(c->groups, argc, argv, &used, &family);
    if (cmd)
        return call_command(c, cmd, used);
    if (family.n == 0 || (argc > 1 && argv[1][0] != '-'))
        return unknown_command(c, family);
    help_family(c->groups, family, stdout);
    return 0;
}

/* Finds where the command's name stands. 0; 1 when help is asked for before it; ERR_USAGE. */
static int find_word(struct call *c, struct err *e)
{
    static const struct command none = {0};
    cleanup_free char **args = xcalloc((size_t)c->argc + 1, sizeof(*args));
    struct flags f;
    bool help;
    int nargs;

    flags_init(&f, &none);
    int r = opt_parse_args(&f.set, c->argc, c->argv, true, args, &nargs, &help, e);
    c->word = c->argc - nargs;
    flags_deinit(&f);
    return r < 0 ? r : help;
}

/* A flag before the command's name may be the command's own, so that its name is looked for. */
static bool find_named(struct call *c)
{
    int used;

    for (int i = 1; i < c->argc && strcmp(c->argv[i], "--") != 0; i++)
        if (command_exact(c->groups, c->argc - i, c->argv + i, &used)) {
            c->word = i;
            return true;
        }
    return false;
}

static int dispatch(struct call *c)
{
    struct err e = {0};
    int r = find_word(c, &e), used;

    if (c->full) {
        const struct command *cmd = NULL;
        if (r == 0)
            cmd = command_exact(c->groups, c->argc - c->word, c->argv + c->word, &used);
        const int status = cmd ? call_command(c, cmd, used) : CLI_HAND_OVER;
        return status == CLI_HAND_OVER ? hand_over(c) : status;
    }
    if (r < 0 && find_named(c))
        r = 0;
    if (r == 0 && c->word < c->argc)
        return dispatch_full(c);
    if (r < 0)
        say_usage_error(e.msg);
    else if (r == 0)
        cli_note("missing command");
    help_all(c->groups, stdout);
    return r < 0 ? EXIT_RKT : r == 0 ? 2 : 0;
}

int cli_main(int argc, char **argv, const struct command *const *groups, const char *full)
{
    struct call c = {.groups = groups, .full = full, .argc = argc, .argv = argv};
    int status = dispatch(&c);

    if (fflush(stdout) < 0 || ferror(stdout)) {
        cli_note("write the answer: %s", strerror(errno));
        return status ? status : EXIT_RKT;
    }
    return status;
}
