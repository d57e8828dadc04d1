/*
 * session: `enter` and `kill` for a pod in a virtual machine.
 *
 * The command connects to a socket in the pod's directory. The proxy passes the connection's bytes
 * to a new process in the guest, which calls the ordinary engine. The two exchange frames.
 */
#ifndef RKT_VM_SESSION_H
#define RKT_VM_SESSION_H

#include <stdnoreturn.h>

#include "rkt/engine/engine.h"

#define SESSIONS_MAX 64 /* Each costs the guest three processes. Further ones wait. */

/* Makes the socket in the working directory, for root alone. Returns it, or a negated errno. */
int session_listen(struct err *e);
/* As engine_enter and engine_kill. They give up root before they read from the guest. */
int session_enter(const struct settings *s, char **argv, struct err *e);
int session_kill(const struct settings *s, const char *uuid, struct err *e);
/* Serves one session in a new process of the guest. */
noreturn void session_serve(int connection, pid_t supervisor);

/* Opens the master and the slave of a raw terminal, which the caller closes. Returns 0 or a negated
 * errno. Sizes are as in FRAME_RESIZE, and 0 if unknown. */
int terminal_open(uint32_t size, int ret[2], struct err *e);
uint32_t terminal_size(int fd);
void terminal_resize(int fd, uint32_t size);

#endif
