/*
 * lookup: names to addresses within a time limit. getaddrinfo(3) waits for name servers as long as
 * resolv.conf lets it, and cannot be told to stop. So it runs in a thread of its own, which goes on
 * when the caller's time is up. Any thread may call this.
 */
#ifndef VAULT_CORE_LOOKUP_H
#define VAULT_CORE_LOOKUP_H

#include <netdb.h>
#include <stdint.h>

/* Silent name servers can hold this many threads. Further callers wait for one of them to end. */
#define LOOKUP_THREADS_MAX 64
/* One name gets only this many of them, so that a silent name holds up no other. */
#define LOOKUP_THREADS_EACH 4

/* host NULL: this machine. type: SOCK_STREAM or SOCK_DGRAM. deadline_ns: monotonic. 0 and a list
 * for freeaddrinfo; -EHOSTUNREACH: there is no such name; -ETIMEDOUT; -EAGAIN: no thread could be
 * started. After a failure *ret is NULL. */
int lookup(const char *host, const char *port, int type, uint64_t deadline_ns,
           struct addrinfo **ret);

#endif
