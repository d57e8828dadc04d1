/*
 * cli: the `vault` command. A command is a row of cli_commands: its name, flags and a function that
 * does one thing over the HTTP API and returns the exit code: 0 done, 1 wrong use or a local error,
 * 2 the server says no or has nothing there.
 *
 * Everything a command allocates lies in the arena of the context and is freed at exit. Single
 * threaded. Secrets are read from the terminal without echo, from stdin or from a file; where
 * upstream also takes them as arguments, so do we.
 */
#ifndef VAULT_CLI_CLI_H
#define VAULT_CLI_CLI_H

#include <stdio.h>

#include "base/arena.h"
#include "base/client_env.h"
#include "base/slice.h"
#include "vault/cli/flags.h"
#include "wire/json/json.h"

#define CLI_MEMORY_MAX (512u * 1024 * 1024) /* the largest answer (HTTP_BODY_MAX), parsed */

enum cli_format { CLI_TABLE, CLI_JSON, CLI_YAML, CLI_PRETTY, CLI_RAW };

struct http;
struct cli_command;
struct cli {
    struct arena a;
    struct cli_flags f;
    struct opt_set opts;
    const struct cli_command *cmd;
    enum cli_format format;
    bool detailed;
    char **argv; /* main's */
    bool old;    /* called by a name of 2016 */
    FILE *out, *err;
    struct http *http;      /* made by the first request */
    struct client_env file; /* what the machine's client settings add for its server */
    const char *token;      /* set: used instead of the environment's and the stored one */
    const char *error;      /* what the last failed api_call has to say */
};

enum cli_command_flag {
    CLI_OLD = 1,        /* a 2016 name: not listed in help */
    CLI_COMMON = 2,     /* listed first */
    CLI_RAW_OK = 4,     /* knows -format=raw */
    CLI_ALL_ARGS = 8,   /* takes its words unparsed */
    CLI_PATH_ARG = 16,  /* the first argument is a path on the server: completed by asking it */
    CLI_MISSING = 32,   /* upstream's, and refused here: not in the manual */
    CLI_PASSES_ON = 64, /* flags among its arguments are for another program */
};

#define CLI_ARGS_ANY (-1)
struct cli_command {
    const char *name; /* words with one blank between: "kv metadata get" */
    const char *args; /* as in the usage line */
    const char *summary;
    const char *help; /* paragraphs and examples; NULL: the summary says all */
    int min, max;     /* arguments; max CLI_ARGS_ANY: no bound */
    unsigned flags;   /* enum cli_command_flag */
    const struct opt *rows;
    int (*run)(struct cli *c, int argc, char **argv); /* NULL: only a parent of others */
};

/* The rows of each family, ended by one without a name. */
extern const struct cli_command logical_commands[], kv_commands[], kv_version_commands[],
    kv_metadata_commands[], mount_commands[], audit_commands[], audit_verify_commands[],
    audit_who_commands[], policy_commands[], token_commands[], lease_commands[], login_commands[],
    operator_commands[], init_commands[], rekey_commands[], root_commands[], status_commands[],
    plugin_commands[], transit_commands[], raft_commands[], monitor_commands[], misc_commands[],
    old_commands[], old_mount_commands[], import_commands[], migrate_commands[], export_commands[],
    autopilot_commands[], ssh_commands[], pki_commands[], debug_commands[], diagnose_commands[];
extern const struct cli_command *const cli_families[]; /* NULL-terminated */

/* The command whose words stand at the front of argv, the longest; *ret_words says how many. NULL:
 * none. */
const struct cli_command *cli_find(int argc, char **argv, int *ret_words);
/* Next command in table order; NULL begins, and ends. */
const struct cli_command *cli_next(const struct cli_command *prev);

/* Life cycle of a context; init leaves the format a table and nothing parsed. */
void cli_init(struct cli *c, FILE *out, FILE *err);
void cli_deinit(struct cli *c);
/* Runs `vault argv[1]...` and returns the exit code. */
int cli_main(struct cli *c, int argc, char **argv);

/* help.c */
void cli_help_all(FILE *out);
void cli_help_command(const struct cli_command *cmd, FILE *out);
/* complete.c: answers bash's `complete -C` from COMP_LINE. */
int cli_complete(struct cli *c, const char *line);
int cli_autocomplete_install(struct cli *c, const char *program, bool install);

/* Whether the flag of that name was given to this command. */
bool cli_given(const struct cli *c, const char *flag);
/* printf into the arena; never NULL: exits when memory is used up. */
char *cli_fmt(struct cli *c, const char *fmt, ...) PRINTF_LIKE(2, 3);
char *cli_str(struct cli *c, struct slice s);

/* A line on stdout. */
void cli_say(struct cli *c, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* A line on stderr, yellow on a terminal. */
void cli_warn(struct cli *c, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* A line on stderr, red on a terminal; returns code. */
int cli_fail(struct cli *c, int code, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Paths: without slashes at both ends; with exactly one at the end ("" stays). */
char *cli_path_trim(struct cli *c, const char *s);
char *cli_path_dir(struct cli *c, const char *s);
/* a/b without doubled slashes; an empty part is left out. */
char *cli_path_join(struct cli *c, const char *a, const char *b);
/* As the server wants a duration flag: a bare number is seconds. */
char *cli_duration(struct cli *c, const char *s);
/* {"k": "v"} of a list flag of k=v; a piece without '=' belongs to the value before it, because
 * list flags are cut at commas. NULL when one has no key: told on stderr. */
struct json *cli_pairs(struct cli *c, const char *flag, char **list);
struct json *cli_strings(struct cli *c, char **list);

#endif
