/*
 * cli: commands as tables, and the way from argv to one of them.
 *
 * rkt is two programs with one command line. `rkt` has the commands for pods that are prepared,
 * links little and starts in a millisecond; `rkt-full`, beside it, has all of them, with what
 * archives, signatures and the network need. What `rkt` does not have, it hands over: other
 * commands, shortened ones, help, mistakes. So nobody calls `rkt-full` himself.
 *
 * A group of commands is a table in a file of its own (cmd_X.c), named below and in main_full.c.
 */
#ifndef RKT_CLI_CLI_H
#define RKT_CLI_CLI_H

#include "base/opt.h"
#include "rkt/conf.h"

#define EXIT_RKT 254 /* any failure of rkt's own; other codes are the pod's */
/* A command of `rkt` that has changed nothing yet returns this to be run again by `rkt-full`. */
#define CLI_HAND_OVER 256

struct command {
    const char *name;       /* "list", "image rm" */
    const char *arguments;  /* "IMAGE...", for the usage line */
    const char *help;       /* one line */
    const char *text;       /* more, or NULL */
    const struct opt *opts; /* or NULL; .whole and .bare of base/opt.h are made for these */
    size_t size;            /* of the struct that opts fill */
    bool needs_root;
    bool flags_first; /* flags end at the first word; what follows it, and a "--" before it, is the
                         command's own to read (run, prepare, enter) */
    bool has_images;  /* Its words are images with flags and arguments, and global flags among them.
                       */
    bool takes_signal; /* As with kill(1), -HUP and -1 stand for --signal=HUP. */
    bool hidden;
    /* argv[0..argc) are the words that are no flags. flags: the struct of opts; NULL without. The
     * global flags are in r, wherever they stood. Returns the exit status, or a negative code with
     * e set: "COMMAND: TEXT" is said and the status is 254. ERR_USAGE is said as "Error: TEXT"
     * with the command's help after it; without a text only the help. */
    int (*run)(const struct rkt *r, void *flags, int argc, char **argv, struct err *e);
};

/* The groups; each ends with a NULL name. */
extern const struct command commands_pod[]; /* list status stop rm gc enter logs run-prepared... */
extern const struct command commands_run[]; /* run prepare */
extern const struct command commands_app[]; /* app ..., attach */
extern const struct command commands_fetch[];  /* fetch trust config */
extern const struct command commands_api[];    /* api-service */
extern const struct command commands_cri[];    /* cri */
extern const struct command commands_mds[];    /* metadata-service */
extern const struct command commands_runlog[]; /* log ... */
extern const struct command commands_image[];  /* image ..., export */

/* Parses the flags, finds the command (a unique prefix does), runs it, and returns the exit status.
 * groups ends with NULL. full: the program beside this one that gets, unchanged, whatever is no
 * exact name of a command here; NULL: this one has all. */
int cli_main(int argc, char **argv, const struct command *const *groups, const char *full);

/* A line on stderr that begins with the running command's last word: "rm: ...". */
void cli_note(const char *fmt, ...) PRINTF_LIKE(1, 2);

#endif
