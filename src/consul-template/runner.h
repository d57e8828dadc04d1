/*
 * runner: makes all files, runs what is to run after a change, and does so again with each.
 */
#ifndef CONSUL_TEMPLATE_RUNNER_H
#define CONSUL_TEMPLATE_RUNNER_H

#include "consul-template/conf.h"

enum {
    RUNNER_RELOAD = -1,      /* the configuration is to be read anew */
    RUNNER_FAILED = -2,      /* the words are in e */
    RUNNER_INTERRUPTED = -3, /* by a signal */
};

/* Takes over the signals of the process, opens the log, keeps the pid file, and works until it has
 * ended: 0, the exit code of the child, or one of the above. */
int runner_run(const struct conf *c, struct err *e);

#endif
