/*
 * bus: what locksmith says and hears on the system's message bus: update_engine, which knows when a
 * reboot is needed, and logind, which reboots. DBUS_SYSTEM_BUS_ADDRESS names another bus.
 */
#ifndef LOCKSMITH_BUS_H
#define LOCKSMITH_BUS_H

#include "base/err.h"

struct bus;
/* 0, or a negated errno. */
int bus_open(struct bus **ret, struct err *e);
void bus_close(struct bus *b);

/* Begins to listen for what update_engine says, and asks it where it is now. *ret_operation: its
 * word for that, free(). */
int bus_listen(struct bus *b, char **ret_operation, struct err *e);
/* Whether it has said that a reboot is needed. */
bool bus_needs_reboot(const struct bus *b);
/* To poll, and then to take in what has come. A negated errno: the bus is gone. */
int bus_fd(const struct bus *b);
int bus_take(struct bus *b, struct err *e);

/* Asks logind to reboot the machine; only reboot_now calls it. 0; -EPERM: it has refused, and the
 * machine stays up; -EIO: it is not known whether the machine goes down. */
int bus_reboot(struct bus *b, struct err *e);
/* Says on the bus what update_engine says when a reboot is needed. */
int bus_say_need_reboot(struct bus *b, struct err *e);

#endif
