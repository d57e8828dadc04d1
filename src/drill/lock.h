/*
 * lock: the key in etcd that lets a fleet have one drill at a time.
 *
 * A drill may take etcd away, or cut the controller off from it. So the key's lease outlasts the
 * longest fault, and a renewal that fails is only tried again. The drill is stopped only if etcd
 * says that another drill has the key.
 */
#ifndef DRILL_LOCK_H
#define DRILL_LOCK_H

#include "drill/drill.h"

#define LOCK_KEY "/stead/drill/lock"

struct lock;

/* Takes the lock, and renews it in a thread. *ret is NULL if no etcd is configured. Returns 0,
 * ERR_IN_USE with the holder, or another negative code if etcd refuses or does not respond. */
int lock_take(struct drill *d, struct lock **ret, struct err *e);
/* Ends the thread, and deletes the key unless it should last until its lease ends. Accepts NULL. */
void lock_release(struct lock *l, bool keep_key);

/* Prints who holds the lock, and deletes it if `remove` is set. Returns 0 or a negative code. */
int lock_show(const struct conf *conf, bool remove, struct err *e);

#endif
