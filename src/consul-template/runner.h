/*
 * runner: makes all files, runs what is to run after a change, and does so again with each.
 */
#ifndef CONSUL_TEMPLATE_RUNNER_H
#define CONSUL_TEMPLATE_RUNNER_H

#include "consul-template/login.h"

enum {
    RUNNER_RELOAD = -1,      /* the configuration is to be read anew */
    RUNNER_FAILED = -2,      /* the words are in e */
    RUNNER_INTERRUPTED = -3, /* by a signal */
};

/* What works beside the templates with the same token: the listeners of an agent. */
struct runner_service {
    /* Called once the log is open and the signals are taken. 0, or negative with e. */
    int (*start)(void *ctx, struct err *e);
    void (*stop)(void *ctx); /* It follows a start that has succeeded. */
    login_observer *on_login;
    void *ctx;
    int doubt_fd; /* An eventfd that does not block. It is raised when Vault refuses the token. */
    /* For persist.h, before the start and after the stop. */
    void (*import)(void *ctx, struct arena *a, const struct json *state);
    struct json *(*export)(void *ctx, struct arena *a);
};

/* What lasts over a reload. It is zeroed before the first run. */
struct runner_state {
    const struct runner_service *service; /* It is the caller's, or NULL. */
    struct login *login;
    char **owed; /* the files whose commands have not yet run with success */
    size_t nowed;
    char *pid_file; /* The file that this process has written, which is removed at its end. */
};
void runner_state_deinit(struct runner_state *s);

/* Takes over the signals of the process, opens the log, keeps the pid file, and works until it has
 * ended: 0, the exit code of the child, or one of the above. */
int runner_run(const struct conf *c, struct runner_state *state, struct err *e);

#endif
