/*
 * variables: an experiment's configuration and secrets, and their substitution for ${name}. Pure:
 * the environment and Vault are reached through the caller's functions.
 */
#ifndef DRILL_VARIABLES_H
#define DRILL_VARIABLES_H

#include "drill/experiment/document.h"

struct variable_sources {
    struct json *configuration; /* The values of --var and --var-file by name, or NULL. */
    struct json *secrets;       /* The scopes of secrets in --var-file, or NULL. */
    char *(*getenv)(const char *name);
    /* Reads the data of a secret as an object. Returns 0 or a negative code. */
    int (*read_vault)(struct arena *a, const struct json *configuration, const char *path,
                      struct json **ret, struct err *e);
};

struct variables {
    struct json *values;  /* By name. The configuration hides a secret of the same name. */
    struct json *secrets; /* An array of all values that must not be shown. */
};

/* Fills *ret from the experiment's "configuration" and "secrets". After a failure it has the
 * secrets that were read until then. Returns 0, or a negative code with the line. */
int variables_load(struct arena *a, const struct json *experiment,
                   const struct variable_sources *sources, struct variables *ret, struct err *e);

/* Adds "NAME=VALUE" or "NAME:TYPE=VALUE" to the object. Returns 0 or ERR_USAGE. */
int variables_add_flag(struct arena *a, struct json *object, const char *flag, struct err *e);

/* Returns a copy of v in which $name and ${name} are replaced, and $$ by $, as Python's
 * string.Template does it. Unknown names stay. A text that is just ${name} takes the variable's
 * type. Nodes keep their lines. The caller checks arena_failed. v may be NULL. */
struct json *variables_substitute(struct arena *a, const struct variables *vars,
                                  const struct json *v);

#endif
