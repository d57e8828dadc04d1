/*
 * notify: tells the service manager how a program is doing, by the protocol of sd_notify(3): one
 * datagram of "NAME=value" lines to the socket named in NOTIFY_SOCKET. Units with Type=notify count
 * a service as started once it says NOTIFY_READY, and end what never says it.
 */
#ifndef BASE_NOTIFY_H
#define BASE_NOTIFY_H

#define NOTIFY_READY    "READY=1"
#define NOTIFY_STOPPING "STOPPING=1"

/* Sends state. 1: sent; 0: nobody asked to be told; -EAFNOSUPPORT: NOTIFY_SOCKET names no Unix
 * socket ("/path" or "@name"); another negated errno when it could not be sent. Does not wait. Any
 * thread may call. */
int notify_send(const char *state);
/* The same for servers: what could not be sent is a warning in the log, and no more. It waits for a
 * busy service manager only with NOTIFY_READY and MAINPID=. */
void notify_tell(const char *state);
/* Shows a problem in the status line of `systemctl status`, or with NULL clears that line. Sends
 * only changes. One thread may call. */
void notify_problem(const char *text);
/* For a program that starts others: they are not the service, and what they say is not meant. Call
 * it in the child, before exec. */
void notify_forget(void);

#endif
