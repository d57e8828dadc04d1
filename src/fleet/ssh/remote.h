/*
 * remote: the steps of `stead join --ssh` on one host. Each runs remote.sh there through the user's
 * ssh, which never prompts. Different hosts may be worked on by different threads.
 */
#ifndef FLEET_SSH_REMOTE_H
#define FLEET_SSH_REMOTE_H

#include "fleet/core/text.h"
#include "runner/target.h"

struct remote_conf {
    const char *server, *token;
    const char *packages; /* A directory of .deb files, or NULL for the host's apt. */
};

struct remote {
    const char *label; /* As the user wrote it. */
    struct runner_target target;
    struct arena arena;
    /* remote_check sets these. */
    const char *boot_id;
    const char *name;         /* That which it would get in the fleet, or "" if it has one. */
    const char *architecture; /* That of the packages which it needs, or "" if it has stead. */
};

/* Parses [ssh://][USER@]HOST[:PORT], and borrows the text. Returns 0 or ERR_USAGE. */
int remote_init(struct remote *h, const char *text, struct err *e);
/* It is needed after a failure of remote_init too. */
void remote_deinit(struct remote *h);

/* A step may be repeated. It returns 0, or a failure with the last lines that the host has printed.
 */
typedef int remote_step(struct remote *h, const struct remote_conf *c, struct err *e);
/* It changes nothing, except that apt may refresh its lists. */
int remote_check(struct remote *h, const struct remote_conf *c, struct err *e);
/* Installs the packages if remote_check has found none, and then checks again. */
int remote_install(struct remote *h, const struct remote_conf *c, struct err *e);
int remote_join(struct remote *h, const struct remote_conf *c, struct err *e);

#endif
