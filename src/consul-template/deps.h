/*
 * deps: all that templates have asked for, kept current: keys of etcd, secrets of Vault, files.
 */
#ifndef CONSUL_TEMPLATE_DEPS_H
#define CONSUL_TEMPLATE_DEPS_H

#include <sys/stat.h>

#include "etcd-client/keys.h"
#include "consul-template/secrets.h"

enum dep_kind {
    DEP_KEY,  /* one key */
    DEP_DIR,  /* all keys below it: "a" stands for "a/..." */
    DEP_FILE, /* a file's content */
};
struct dep {
    struct dep *next;
    enum dep_kind kind;
    char *name;
    char *label;      /* what the log calls a file, whose name may be made of a secret */
    uint64_t version; /* grows with each change */
    bool ready;       /* it has been read */
    struct stat seen; /* of a file */
};

struct deps;
struct deps *deps_new(const struct conf *c, struct asker *asker, struct login *login);
void deps_free(struct deps *d);
/* What is asked for, from now on kept current. Stays where it is. */
const struct dep *deps_get(struct deps *d, enum dep_kind kind, struct slice name);
/* The same of a DEP_FILE. The label is copied. */
const struct dep *deps_get_file(struct deps *d, struct slice name, const char *label);
const struct keys *deps_keys(const struct deps *d);
struct secrets *deps_secrets(struct deps *d);

/* Whether something was asked for that is not read yet, and can be had by waiting. */
bool deps_want(const struct deps *d);
/* Waits until a key or a file may have changed, for timeout_ns at most: 0. -EINTR: wake_fd is
 * readable. Touches no secret, so the asker may run meanwhile. */
int deps_wait(struct deps *d, uint64_t timeout_ns, int wake_fd);

#endif
