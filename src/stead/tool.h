/*
 * tool: the programs that belong to stead. They are in ../libexec/stead/bin of an installation, and
 * where there is no such directory, as in a build, beside the running one.
 */
#ifndef STEAD_TOOL_H
#define STEAD_TOOL_H

#include "base/err.h"

struct tool {
    const char *name;
    const char *help;
    const char *program; /* NULL if the program has the tool's name. */
    bool is_command;     /* The name is one of the program's commands, and is passed on. */
};

/* All there are, in the order of --help; ends with name NULL. */
extern const struct tool tools[];

/* The commands that the program stead-fleet has, in the same form. */
extern const struct tool fleet_commands[];

/* The full path of a program of ours, owned by the caller; ERR_CONFIG when it is not installed. */
int tool_find(const char *name, char **ret_path, struct err *e);
/* Becomes the tool or command that argv[1] names. Returns only on failure: ERR_USAGE for an unknown
 * name (with the nearest one), ERR_CONFIG, or a negated errno. */
int tool_exec(char **argv, struct err *e);

#endif
