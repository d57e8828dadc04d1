/*
 * lock: the semaphore in etcd. Every change is a compare and swap, tried again when somebody else
 * was faster.
 */
#ifndef LOCKSMITH_LOCK_H
#define LOCKSMITH_LOCK_H

#include "locksmith/conf.h"
#include "locksmith/store.h"
#include "locksmith/tickets.h"

struct lock {
    const struct store_api *api;
    void *store;
    int64_t ttl_s; /* after which a ticket ends by itself; 0: never */
    char *key;
    char *user;         /* The common name of the client's certificate, or NULL. */
    struct arena arena; /* of the semaphore that was read last */
};
/* Connects, and makes the group's semaphore if there is none. 0, or what kept it from that. */
int lock_open(const struct conf *c, const char *group, struct lock **ret, struct err *e);
void lock_close(struct lock *l);

/* Without the tickets that have ended; good until the next call. */
int lock_read(struct lock *l, struct semaphore *ret, struct err *e);
/* 1: m holds a ticket; 0: it holds none; else as ticket_check_owner. */
int lock_is_held(struct lock *l, const struct machine *m, struct err *e);
/* 0; 1: it was held already, and is renewed; else as semaphore_lock and ticket_check_owner. */
int lock_take(struct lock *l, const struct machine *m, struct err *e);
/* As lock_take, but takes no new ticket. 0: m holds its ticket at this moment, and its time to live
 * has begun anew; ERR_KEY_NOT_FOUND: somebody has removed it. */
int lock_renew(struct lock *l, const struct machine *m, struct err *e);
/* 0, or as semaphore_unlock and ticket_check_owner. */
int lock_give(struct lock *l, const struct machine *m, struct err *e);
int lock_set_max(struct lock *l, int64_t max, int64_t *ret_old, struct err *e);

/* The key of a group's semaphore, "" being the default; free(). */
char *lock_key(const char *group);

#endif
