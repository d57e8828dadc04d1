/*
 * reserve: which writes may use the last of the storage's space.
 *
 * Each storage keeps a reserve. Data may not touch it and logins get a part, so the rest is there
 * for deleting and for taking rights away.
 */
#ifndef VAULT_STORE_RESERVE_H
#define VAULT_STORE_RESERVE_H

/* WRITE_BULK is data that has to leave much of etcd's quota to secrets and etcd's other clients. */
enum write_priority { WRITE_BULK = -1, WRITE_DATA, WRITE_LOGIN, WRITE_ESSENTIAL };

/* Sets the priority of what this thread commits from now on, and returns the earlier one. It
 * belongs to the thread so that it covers all the transactions of a request. A thread begins with
 * WRITE_DATA. */
enum write_priority write_priority_set(enum write_priority priority);

#endif
