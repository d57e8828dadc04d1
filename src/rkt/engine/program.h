/*
 * program: what an app executes: the handlers before and after it, and itself.
 *
 * Handlers run as root, as upstream's do, with the app's capabilities and seccomp filter.
 */
#ifndef RKT_ENGINE_PROGRAM_H
#define RKT_ENGINE_PROGRAM_H

#include "rkt/engine/confine.h"
#include "rkt/engine/plan.h"

/* What rkt's caller ignores or blocks, a program in a pod does not. */
void program_reset_signals(void);

/* Runs the app in this process, which is in its root and has its standard input and output: the
 * pre-start handler to its success, the program, and the post-stop handler after it. Handlers are
 * root's, with the app's capabilities and filter, whoever the app runs as. ready: as for
 * confine_self. up: see ready.h; or -1. Ends with the program's exit code, or EXIT_EXEC with the
 * reason on stderr. */
noreturn void program_run(const struct plan_app *app, const struct confine *c, const int ready[2],
                          int up);
/* The same without handlers, as a new child of this process' parent, born with no more privileges
 * than it will have. This process ends with 0 when there is one, whose number is in *ret then. c
 * has may_clone and leads_session. */
noreturn void program_join(const struct plan_app *app, const struct confine *c, int up, pid_t *ret);
/* Any one command, found as the app's own would be, as a new child of this process' parent, born
 * with no more rights than it will have. Ends with 0 when there is one, whose number is in *ret
 * then, and which begins at a byte from go; when there comes none it ends. c has may_clone. The
 * reason of a failure goes to report, or to stderr if that is -1. Unless program_fd is -1, that
 * file is executed instead of argv[0]. */
noreturn void program_visit(const struct plan_app *app, const struct confine *c,
                            const char *const *argv, int program_fd, int go, int report,
                            pid_t *ret);

#endif
