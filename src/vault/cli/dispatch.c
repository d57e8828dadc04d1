/* From the words of the command line to the function of a command. */
#include "cli/commands.h"
#include "vault/cli/cli.h"
#include "vault/cli/env.h"

const struct cli_command *const cli_families[] = {
    logical_commands,    login_commands,        status_commands,
    raft_commands,       autopilot_commands,    monitor_commands,
    debug_commands,      misc_commands,         kv_commands,
    kv_version_commands, kv_metadata_commands,  mount_commands,
    audit_commands,      audit_verify_commands, audit_who_commands,
    policy_commands,     token_commands,        lease_commands,
    operator_commands,   diagnose_commands,     init_commands,
    rekey_commands,      root_commands,         plugin_commands,
    transit_commands,    old_commands,          old_mount_commands,
    import_commands,     migrate_commands,      export_commands,
    ssh_commands,        pki_commands,          NULL,
};

const struct cli_command *cli_next(const struct cli_command *prev)
{
    return commands_next(COMMANDS(cli_families), prev);
}

const struct cli_command *cli_find(int argc, char **argv, int *ret_words)
{
    return commands_find(COMMANDS(cli_families), argc, argv, ret_words);
}

static int unknown(struct cli *c, const char *parent, const char *word)
{
    cleanup_free char *near = commands_nearest(COMMANDS(cli_families), slice_str(parent), word);

    if (near)
        return cli_fail(c, 127, "vault: unknown command \"%s%s%s\"; did you mean \"%s\"?", parent,
                        *parent ? " " : "", word, near);
    cli_fail(c, 127, "vault: unknown command \"%s%s%s\"\n", parent, *parent ? " " : "", word);
    cli_help_all(c->err);
    return 127;
}

/* Upstream takes these four wherever they stand: they are moved before the arguments. */
static bool is_anywhere(const char *word)
{
    static const char *const names[] = {"format", "detailed", "output-curl-string",
                                        "output-policy"};
    const char *body = word + (word[0] == '-') + (word[0] == '-' && word[1] == '-');

    for (size_t i = 0; word[0] == '-' && i < ARRAY_LEN(names); i++) {
        size_t n = strlen(names[i]);
        if (strncmp(body, names[i], n) == 0 && (!body[n] || body[n] == '='))
            return true;
    }
    return false;
}

static int move_flags(int argc, char **argv, char **out)
{
    int n = 1, end = 1;

    out[0] = argv[0];
    while (end < argc && strcmp(argv[end], "--") != 0)
        end++;
    for (int i = 1; i < end; i++) {
        if (!is_anywhere(argv[i]))
            continue;
        out[n++] = argv[i];
        bool value_follows = strstr(argv[i], "format") && !strchr(argv[i], '=') && i + 1 < end;
        argv[i] = NULL;
        if (value_follows) {
            out[n++] = argv[++i];
            argv[i] = NULL;
        }
    }
    for (int i = 1; i < argc; i++)
        if (argv[i])
            out[n++] = argv[i];
    return n;
}

static void warn_late_flags(struct cli *c, int n, char **args)
{
    char *late = NULL;

    for (int i = 0; i < n; i++)
        if (args[i][0] == '-' && args[i][1])
            late = late ? cli_fmt(c, "%s,%s", late, args[i]) : args[i];
    if (late)
        cli_warn(c,
                 "Command flags must be provided before positional arguments. The following "
                 "arguments will not be parsed as flags: [%s]",
                 late);
}

static int set_format(struct cli *c)
{
    static const struct {
        const char *name;
        enum cli_format format;
    } formats[] = {
        {"table", CLI_TABLE}, {"json", CLI_JSON},     {"yaml", CLI_YAML},
        {"yml", CLI_YAML},    {"pretty", CLI_PRETTY}, {"raw", CLI_RAW},
    };
    const char *name = env_setting(c, ENV_FORMAT);

    c->detailed = c->f.detailed || env_bool("VAULT_DETAILED");
    for (size_t i = 0; name && i < ARRAY_LEN(formats); i++) {
        if (strcasecmp(name, formats[i].name) != 0)
            continue;
        c->format = formats[i].format;
        if (c->format == CLI_RAW && !(c->cmd->flags & CLI_RAW_OK))
            return cli_fail(c, 1, "This command does not support the -format=raw option.");
        return 0;
    }
    return name ? cli_fail(c, 1, "Invalid output format: %s", name) : 0;
}

static int check_count(struct cli *c, int n)
{
    const struct cli_command *cmd = c->cmd;
    bool few = n < cmd->min, many = cmd->max != CLI_ARGS_ANY && n > cmd->max;
    char *expected = cmd->min == cmd->max       ? cli_fmt(c, "%d", cmd->min)
                     : cmd->max == CLI_ARGS_ANY ? cli_fmt(c, "at least %d", cmd->min)
                                                : cli_fmt(c, "%d-%d", cmd->min, cmd->max);

    if (few)
        return cli_fail(c, 1, "Not enough arguments (expected %s, got %d)", expected, n);
    if (many)
        return cli_fail(c, 1, "Too many arguments (expected %s, got %d)", expected, n);
    return 0;
}

static int run_parsed(struct cli *c, int argc, char **argv)
{
    static const struct opt none[] = {OPT_END};
    cleanup_free char **words = xcalloc((size_t)argc + 1, sizeof *words);
    cleanup_free char **args = xcalloc((size_t)argc + 1, sizeof *args);
    struct err e = {0};
    bool help = false;
    int n;

    opt_init(&c->opts, c->cmd->rows ? c->cmd->rows : none, &c->f, NULL);
    int words_n = move_flags(argc, argv, words);
    if (opt_parse_args(&c->opts, words_n, words, true, args, &n, &help, &e) < 0)
        return cli_fail(c, 1, "%s", e.msg);
    if (help) {
        cli_help_command(c->cmd, c->out);
        return 0;
    }
    int r = set_format(c);
    if (r == 0)
        r = check_count(c, n);
    if (r)
        return r;
    if (!(c->cmd->flags & CLI_PASSES_ON))
        warn_late_flags(c, n, args);
    return c->cmd->run(c, n, args);
}

static bool is_help(const char *word)
{
    return strcmp(word, "-h") == 0 || strcmp(word, "-help") == 0 || strcmp(word, "--help") == 0 ||
           strcmp(word, "help") == 0;
}

/* A word that only groups others: help, and what was wrong with the next word. */
static int parent(struct cli *c, int argc, char **argv)
{
    if (argc > 0 && argv[0][0] != '-')
        return unknown(c, c->cmd->name, argv[0]);
    bool asked = argc > 0 && is_help(argv[0]);
    cli_help_command(c->cmd, asked ? c->out : c->err);
    return asked ? 0 : 1;
}

/* `vault -version`, `vault -autocomplete-install` and their like. */
static int program_flag(struct cli *c, const char *program, const char *word)
{
    const char *name = word + 1 + (word[1] == '-');

    if (strcmp(name, "v") == 0 || strcmp(name, "version") == 0) {
        static char vault[] = "vault", version[] = "version";
        return cli_main(c, 2, (char *[]){vault, version, NULL});
    }
    if (strcmp(name, "autocomplete-install") == 0)
        return cli_autocomplete_install(c, program, true);
    if (strcmp(name, "autocomplete-uninstall") == 0)
        return cli_autocomplete_install(c, program, false);
    return cli_fail(c, 1, "vault: unknown flag \"%s\"; vault -help lists the commands", word);
}

/* Flags may stand before the command: `vault -format=json status`. They are put behind it. */
static int skip_flags(int argc, char **argv)
{
    int at = 1;

    while (at < argc && argv[at][0] == '-') {
        bool value = is_anywhere(argv[at]) && strstr(argv[at], "format") && !strchr(argv[at], '=');
        if (!is_anywhere(argv[at]))
            return at;
        at += 1 + value;
    }
    return at;
}

int cli_main(struct cli *c, int argc, char **argv)
{
    int at = skip_flags(argc, argv), words;

    if (at >= argc || is_help(argv[at])) {
        cli_help_all(at < argc ? c->out : c->err);
        return at < argc ? 0 : 127;
    }
    if (argv[at][0] == '-')
        return program_flag(c, argv[0], argv[at]);
    c->cmd = cli_find(argc - at, argv + at, &words);
    if (!c->cmd)
        return unknown(c, "", argv[at]);
    if (c->cmd->flags & CLI_ALL_ARGS)
        return c->cmd->run(c, argc - at, argv + at);
    int rest = argc - at - words;
    if (!c->cmd->run)
        return parent(c, rest, argv + at + words);
    /* the command's last word, then the flags that stood before it, then the rest */
    cleanup_free char **all = xcalloc((size_t)argc + 2, sizeof *all);
    int n = 0;
    all[n++] = argv[at + words - 1];
    for (int i = 1; i < at; i++)
        all[n++] = argv[i];
    for (int i = at + words; i < argc; i++)
        all[n++] = argv[i];
    return run_parsed(c, n, all);
}
