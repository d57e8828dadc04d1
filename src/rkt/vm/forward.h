/*
 * forward: a TCP connection to the guest's loopback address, as a session.
 *
 * The guest responds to FRAME_FORWARD with FRAME_UP, or with FRAME_EXITED and an errno. Each
 * direction is a stream of its own, so that either can end first.
 */
#ifndef RKT_VM_FORWARD_H
#define RKT_VM_FORWARD_H

#include "rkt/engine/engine.h"
#include "rkt/vm/protocol/mux.h"

/* On the host, connects the stream socket that is the standard input to the port in argv. The first
 * byte that it writes there is 0, or the errno of the failure. Returns 0 or a negative code. */
int forward_connect(const struct settings *s, char **argv, struct err *e);
/* In the guest, tries 127.0.0.1 and then ::1. Returns 0 after the end, or an errno. */
int forward_serve(struct mux *m, uint16_t port);

#endif
