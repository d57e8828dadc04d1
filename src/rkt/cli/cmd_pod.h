/*
 * cmd_pod: the pods' commands; the table that names them is in cmd_pod.c.
 */
#ifndef RKT_CLI_CMD_POD_H
#define RKT_CLI_CMD_POD_H

#include "rkt/appc/manifest.h"
#include "rkt/cli/cli.h"

/* The options' structs, which the table sizes and the commands read. */
struct list_flags {
    bool no_legend, full;
    char *format;
};
struct status_flags {
    char *wait, *wait_ready; /* "true", "false" or a duration */
    char *format, *uuid_file;
};
struct stop_flags {
    bool force;
    char *timeout, *uuid_file;
};
struct kill_flags {
    char *signal, *app, *uuid_file;
};
struct rm_flags {
    char *uuid_file;
};
struct gc_flags {
    uint64_t grace_ns, expire_ns;
    bool mark_only;
};
struct cat_flags {
    bool pretty;
    char *uuid_file;
};
struct enter_flags {
    char *app;
    bool as_app, from_host;
};
struct logs_flags {
    char *app;
    bool follow;
    uint64_t tail; /* lines; UINT64_MAX: all */
};

/* Gives the app that is meant: the one asked for, or the only one. Otherwise it lists the apps, and
 * says how to name one to that command. */
int choose_app(const struct pod_manifest *m, const char *wanted, const char *command,
               const char **ret, struct err *e);

#define COMMAND_RUN(name)                                                                          \
    int name(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
COMMAND_RUN(list_run);
COMMAND_RUN(status_run);
COMMAND_RUN(stop_run);
COMMAND_RUN(kill_run);
COMMAND_RUN(rm_run);
COMMAND_RUN(gc_run);
COMMAND_RUN(cat_manifest_run);
COMMAND_RUN(enter_run);
COMMAND_RUN(logs_run);

#endif
