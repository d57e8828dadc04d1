/*
 * child: the program that -exec starts once all files are there, in a group of its own.
 */
#ifndef CONSUL_TEMPLATE_CHILD_H
#define CONSUL_TEMPLATE_CHILD_H

#include "consul-template/conf.h"

struct child {
    const struct conf *conf;
    int pid;              /* 0: none */
    int fd;               /* readable when it has ended; -1 */
    uint64_t deadline_ns; /* of -exec-timeout (monotonic); UINT64_MAX: none */
    char **variables;     /* more for its environment, ending with NULL; the owner's */
};

void child_init(struct child *c, const struct conf *conf);
int child_start(struct child *c, struct err *e);
void child_signal(const struct child *c, int signal);
/* Its kill signal; and SIGKILL when it stays longer than it may. */
void child_stop(struct child *c);
/* Tells it that files have changed: by its reload signal, or by starting it anew. */
int child_reload(struct child *c, struct err *e);
/* Its exit code when it has ended by itself, else -1. */
int child_ended(struct child *c);

#endif
