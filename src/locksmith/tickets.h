/*
 * tickets: who may reboot: a semaphore with a number of tickets, and the machines that hold them.
 * Pure: the text in the store, and what lock, unlock and set-max do to it.
 *
 *     {"semaphore":0,"max":1,"holders":["69d2..."],"tickets":{"69d2...":{"since":1766500000}}}
 *
 * The first three members are the original's. tickets is ours, and others pass over it: since when
 * a machine holds its own (seconds since 1970), a lease when the ticket ends with it, and the host
 * name and boot id of the machine that took it, which tell cloned machines with one id apart.
 * A fleet releases the ticket of a removed machine by its user (src/fleet/update/locks.c).
 */
#ifndef LOCKSMITH_TICKETS_H
#define LOCKSMITH_TICKETS_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

#define SEMAPHORE_BYTES_MAX (1u << 20) /* some thousands of machines */

struct ticket {
    struct slice holder;
    int64_t since; /* 0: not known: taken by the original */
    int64_t lease; /* 0: it ends with unlock only */
    /* Both are empty if the ticket was taken by name, or an older program has rewritten it. */
    struct slice host, boot;
    /* The common name of its certificate for etcd. It is empty without one, and if boot is. */
    struct slice user;
};
/* Who asks for a ticket. */
struct machine {
    const char *id;
    const char *host, *boot; /* NULL: the machine is known by its id alone */
    bool just_booted;        /* it may still hold a ticket from an earlier boot */
};
struct semaphore {
    int64_t free, max;
    struct ticket *tickets; /* by holder */
    size_t n;
    bool touched; /* it has had holders: an empty list is [] then, and null before */
};

/* That of a group nobody has used. */
struct semaphore semaphore_new(void);
/* Strings lie in the arena. 0, or ERR_MALFORMED. */
int semaphore_read(struct arena *a, struct slice text, struct semaphore *ret, struct err *e);
int semaphore_write(const struct semaphore *s, struct buf *out);

struct ticket *semaphore_find(const struct semaphore *s, struct slice holder);
/* Checks that a ticket under m's id is m's own, as far as the ticket tells. 0, or ERR_IN_USE:
 * another machine with the same id has taken it. */
int ticket_check_owner(const struct ticket *t, const struct machine *m, struct err *e);
/* Takes a ticket. 0; 1: this machine holds one already, which it keeps; ERR_CONFIG: "semaphore is
 * at N". */
int semaphore_lock(struct arena *a, struct semaphore *s, const struct ticket *t, struct err *e);
/* Gives it back. 0, or ERR_KEY_NOT_FOUND: "holder does not exist". */
int semaphore_unlock(struct semaphore *s, struct slice holder, struct err *e);
/* Holders keep theirs; there may be fewer than none free for a while. Returns the old maximum. */
int64_t semaphore_set_max(struct semaphore *s, int64_t max);

#endif
