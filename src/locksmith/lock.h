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
    struct arena arena; /* of the semaphore that was read last */
};
/* Connects, and makes the group's semaphore if there is none. 0, or what kept it from that. */
int lock_open(const struct conf *c, const char *group, struct lock **ret, struct err *e);
void lock_close(struct lock *l);

/* Without the tickets that have ended; good until the next call. */
int lock_read(struct lock *l, struct semaphore *ret, struct err *e);
/* 0; 1: held already; else as semaphore_lock. */
int lock_take(struct lock *l, const char *holder, struct err *e);
int lock_give(struct lock *l, const char *holder, struct err *e);
int lock_set_max(struct lock *l, int64_t max, int64_t *ret_old, struct err *e);

/* The key of a group's semaphore, "" being the default; free(). */
char *lock_key(const char *group);
/* /etc/machine-id, or -ENOENT. */
int lock_machine_id(char ret[64]);

#endif
