/*
 * locked: memory for keys. Pages of their own between guard pages, locked into RAM, left out of
 * core files and of children, zeroed when freed.
 *
 * Small blocks share locked pages, so that the usual 8 MiB limit on locked memory holds thousands
 * of keys.
 */
#ifndef CRYPTO_LOCKED_H
#define CRYPTO_LOCKED_H

#include <stdbool.h>
#include <stddef.h>

/* Address space in all; pages are locked as they are first used. Keys are 32 bytes, private keys
 * some kilobytes, a long key ring 160 KiB. */
#define LOCKED_POOL_BYTES (1024 * 1024)

/* Zeroed. NULL when the pool is used up. Aligned to 16. Thread-safe. */
void *locked_alloc(size_t n);
/* Zeroes and frees; NULL is fine. Asserts that p came from locked_alloc and was not freed. */
void locked_free(void *p);
static inline void cleanup_locked_p(void *p)
{
    locked_free(*(void **)p);
}
#define cleanup_locked __attribute__((cleanup(cleanup_locked_p)))
/* Whether the pages are really locked (mlock may be refused by RLIMIT_MEMLOCK). */
bool locked_works(void);
/* No core files, no ptrace by others of the same user (prctl PR_SET_DUMPABLE 0, RLIMIT_CORE 0); all
 * of the process's memory locked, as it is touched, when may_lock and the limit on locked memory is
 * infinite or CAP_IPC_LOCK held: under a finite limit the lock would take, and later mappings
 * (thread stacks, the store) fail. 0; -EPERM: not locked for want of that; or another negated
 * errno. */
int locked_process(bool may_lock);

#endif
