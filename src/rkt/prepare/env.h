/*
 * env: the environment of an app, put together from many sources. Pure.
 */
#ifndef RKT_PREPARE_ENV_H
#define RKT_PREPARE_ENV_H

#include "rkt/appc/manifest.h"

/* Of one app. Kubernetes adds seven for each service of a pod's namespace. */
#define ENV_VARS_MAX 32768
#define ENV_FILE_BYTES_MAX                                                                         \
    (1 << 20) /* of --set-env-file; execve takes no more than 2 MiB in all                         \
               */

struct env {
    struct arena *a;
    struct err *e;
    struct ac_pairs vars;
    size_t room;
    struct ac_pair **index; /* a hash table of vars, with twice the room */
};

/* What holds wins over what is there (env_set), or only fills gaps (env_offer). Names and values
 * are borrowed. 0; ERR_LIMIT with more than ENV_VARS_MAX variables. */
int env_set(struct env *v, const char *name, const char *value);
int env_offer(struct env *v, const char *name, const char *value);
int env_set_all(struct env *v, const struct ac_pairs *from);

/* "NAME=VALUE" strings as flags give them. A name twice is an error, and so is one that is none:
 * ERR_CONFIG. */
int env_parse_flags(struct arena *a, const char *const *items, struct ac_pairs *ret, struct err *e);
/* The same, a line each; blank lines and those that begin with '#' or ';' are skipped. */
int env_parse_file(struct arena *a, struct slice text, const char *path, struct ac_pairs *ret,
                   struct err *e);

/* Adds to *vars what every app has: PATH, SHELL and container unless set, and AC_APP_NAME. What its
 * user adds follows in user.h. inherit: NULL, or an environment (NAME=VALUE) that fills gaps. */
int env_complete(struct env *v, const char *app, const char *const *inherit);

#endif
