/*
 * resource: one file of conf.d: which template makes which file of which keys, and what to run
 * then.
 */
#ifndef CONFD_RESOURCE_H
#define CONFD_RESOURCE_H

#include <sys/types.h>

#include "confd/conf.h"
#include "wire/json/json.h"

#define MODE_KEEP ((mode_t) - 1) /* that of the file which is there, or 0644 */

struct resource {
    const char *file; /* itself */
    const char *src;  /* the template's path */
    const char *dest;
    struct slice prefix;  /* "/...", taken off the keys that the template sees */
    struct slice *wishes; /* keys with the prefix */
    size_t nwishes;
    uid_t uid;
    gid_t gid;
    mode_t mode;
    const char *check_cmd, *reload_cmd; /* "" when there is none */

    /* Its life, of run.c. */
    bool due;    /* to be made anew */
    bool failed; /* the last time */
    struct resource *next;
};

/* A text of conf.d. Strings lie in the arena. ids of names (owner, group) are looked up on this
 * machine. 0, or ERR_CONFIG with words that file is put before. */
int resource_parse(struct arena *a, const char *file, struct slice text, const struct conf *c,
                   struct resource *ret, struct err *e);

/* All files of conf.d whose name ends with "toml", also in folders below, in order. Each that is
 * wrong is told in the log and counted; the others are good. 0 or a negated errno. */
int resource_load_all(struct arena *a, const struct conf *c, struct resource **ret, size_t *ret_bad,
                      struct err *e);

#endif
