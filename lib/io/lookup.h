/*
 * lookup: the addresses of a host, from getaddrinfo(3), so that nsswitch.conf applies. That call
 * cannot be interrupted. It therefore runs in a thread of this module, which goes on when the
 * caller leaves. A silent name server takes no thread of libuv's pool, and a numeric address needs
 * none.
 */
#ifndef IO_LOOKUP_H
#define IO_LOOKUP_H

#include <netdb.h>
#include <uv.h>

/* The most lookup threads, which silent name servers can all block. Further callers wait for one to
 * end. */
#define LOOKUP_THREADS_MAX 64
/* The most threads for one name, so that a name that gets no answer holds up no other. */
#define LOOKUP_THREADS_EACH 4

/* Blocks until the monotonic deadline at most. A NULL host is this machine, and type is SOCK_STREAM
 * or SOCK_DGRAM. Returns 0 and a list that the caller frees, or NULL and a negated errno, such as
 * -EHOSTUNREACH if there is no such name, -EREMOTEIO if the name servers fail, -ERANGE if the
 * port is a number outside 0 to 65535, or -ETIMEDOUT. */
int lookup(const char *host, const char *port, int type, uint64_t deadline_ns,
           struct addrinfo **ret);
/* Looks a host up in the caller's thread, for as long as resolv.conf allows. Returns as lookup()
 * does. family may be AF_UNSPEC. */
int lookup_untimed(const char *host, uint16_t port, int family, struct addrinfo **ret);
/* Returns the static text for an error of lookup() or lookup_untimed(). */
const char *lookup_error(int code);

/* The callback of lookup_start, which owns the list `found`. If that is NULL, error is a static
 * text that says why. */
typedef void lookup_done(void *ctx, struct addrinfo *found, const char *error);
/* Starts a lookup, and calls done later on the loop. The returned lookup is valid until then, and
 * has a handle on the loop. A host that is not ASCII is looked up in Punycode. */
struct lookup *lookup_start(uv_loop_t *loop, const char *host, uint16_t port, lookup_done *done,
                            void *ctx);
/* Frees the lookup, which may be NULL, without calling done. It is for the loop's thread. */
void lookup_cancel(struct lookup *q);

/* A function of this type resolves a host name. It blocks, and has the same results as lookup(). */
typedef int lookup_resolver(const char *host, const char *port, int type, struct addrinfo **ret);
/* Has lookup_start ask this function for every host, in a process that may open no file or socket.
 * Call it before the first lookup. */
void lookup_delegate(lookup_resolver *resolver);

/* Returns the first IPv4 address, which Go prefers too, or else the head of the list. */
const struct addrinfo *addrinfo_prefer_ipv4(const struct addrinfo *list);
void addrinfo_freep(struct addrinfo **list);
#define cleanup_addrinfo __attribute__((cleanup(addrinfo_freep)))

#endif
