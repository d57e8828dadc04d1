/*
 * signals: sends a signal from the host to an app of a running pod.
 *
 * The working directory is the pod's. An app's process is found by the number that is recorded
 * there, so this also works for a pod that an older release has started.
 */
#ifndef RKT_ENGINE_SIGNALS_H
#define RKT_ENGINE_SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <sys/signalfd.h>

/* Opens the app's process. pod is the host's PID of the pod's supervisor. Returns a pidfd that the
 * caller closes, with the host's PID in *ret_pid, or -ESRCH if the app does not run. */
int signals_open_app(pid_t pod, const char *app, pid_t *ret_pid);

/* Sends the signal to the app's main process. SIGSTOP and SIGCONT go to its process group, as in a
 * shell. Returns 0, -ESRCH if the app does not run, or another negated errno. */
int signals_send(pid_t pod, const char *app, int signal);

/* Adds the signals that the pod's parent passes on to all apps. */
void signals_add_forwarded(sigset_t *set);
/* Whether a signal comes from `stop --timeout`, whose milliseconds are then in ssi_int. */
bool signals_has_timeout(const struct signalfd_siginfo *info);

#endif
