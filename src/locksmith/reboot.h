/*
 * reboot: this machine's ticket, in etcd or with a FleetLock server, and the reboot that it allows.
 *
 * Every reboot goes through reboot_now. It relies on nothing that was found out before it was
 * called, and a failure to find something out never allows a reboot.
 */
#ifndef LOCKSMITH_REBOOT_H
#define LOCKSMITH_REBOOT_H

#include "locksmith/bus.h"
#include "locksmith/conf.h"
#include "locksmith/tickets.h"
#include "locksmith/window.h"

enum lock_kind {
    LOCK_ETCD,
    LOCK_FLEET,
    LOCK_IF_STORE, /* becomes LOCK_ETCD for good at the first sign of a store */
    LOCK_NONE,
};
struct reboot {
    const struct conf *conf;
    enum lock_kind lock;
    struct machine machine;
    const struct window *window; /* NULL: at any time */
    time_t delayed_s; /* the time that users were given, by which the window may be overrun */
    int signals;      /* readable once the program is asked to end, or -1 */
    struct bus *bus;  /* opened when it is needed; the caller closes it */
};

/* Without a lock these three return 0. Failures are negative, and e must not be NULL. */

/* 0 or 1: the machine holds a ticket. */
int reboot_take_ticket(struct reboot *rb, struct err *e);
/* 1 or 0. A FleetLock server does not tell, which counts as 1. */
int reboot_holds_ticket(struct reboot *rb, struct err *e);
/* 1: it was given back; 0: the machine held none. */
int reboot_give_ticket(struct reboot *rb, struct err *e);

/* Runs one of the operator's commands; an empty one succeeds. Returns what shell_run does, with the
 * command's output in e. */
int reboot_run(const struct reboot *rb, const char *command, struct err *e);
/* 0, or ERR_DEADLINE: the window is closed. */
int reboot_check_window(const struct reboot *rb, struct err *e);
/* 0, or -EINTR: the program is asked to end. */
int reboot_check_signals(const struct reboot *rb, struct err *e);

enum {
    REBOOT_NOT_ALLOWED = 1, /* the ticket is not confirmed, or the window is closed */
    REBOOT_REFUSED,         /* logind has refused, or cannot be reached */
};
/* Confirms and renews the ticket, checks the window, and reboots. 0: the reboot is under way; one
 * of the outcomes above: the machine stays up; -EINTR: the program is asked to end; other
 * negatives: the reboot has reported a failure, but the machine may go down all the same. */
int reboot_now(struct reboot *rb, struct err *e);

#endif
