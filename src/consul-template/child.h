/*
 * child: the program that -exec starts once all files are there, or the command of a template.
 *
 * Both write to our standard output and error, so what they leave in the background can go on
 * writing. A line for the shell gets a process group, which is signalled as a whole. An -exec
 * program that is a list of words or a single name gets its signals alone, and tells its workers.
 */
#ifndef CONSUL_TEMPLATE_CHILD_H
#define CONSUL_TEMPLATE_CHILD_H

#include "consul-template/conf.h"

struct child {
    const struct conf *conf;
    int pid;              /* 0: none */
    bool has_group;       /* It leads a process group. */
    int fd;               /* readable when it has ended; -1 */
    uint64_t deadline_ns; /* of -exec-timeout (monotonic); UINT64_MAX: none */
    char **variables;     /* more for its environment, ending with NULL; the owner's */
};

void child_init(struct child *c, const struct conf *conf);
int child_start(struct child *c, struct err *e);
/* Starts the command of a template instead. Returns 0 or a negated errno. */
int child_start_command(struct child *c, const struct item *it, struct err *e);
/* Waits for that command. Returns 0 if it succeeded; -EINTR when wake_fd is readable, and it runs
 * on; ERR_DEADLINE, without e, if it was killed at its timeout; or another failure with e set. */
int child_wait_command(struct child *c, int wake_fd, struct err *e);
void child_signal(const struct child *c, int signal);
/* Its kill signal; and SIGKILL when it stays longer than it may. */
void child_stop(struct child *c);
/* Tells it that files have changed: by its reload signal, or by starting it anew. */
int child_reload(struct child *c, struct err *e);
/* Its exit code when it has ended by itself, else -1. */
int child_ended(struct child *c);

#endif
