/*
 * srv: where a service is, from DNS (RFC 2782).
 */
#ifndef IO_SRV_H
#define IO_SRV_H

#include "base/arena.h"
#include "base/err.h"
#include "wire/dns/message.h"

#define SRV_MAX 64 /* of one answer: more machines than a client tries */

struct srv {
    const char *target; /* with a dot at its end, as DNS has it */
    uint16_t port, priority, weight;
};

/* Asks the resolver for a name such as "_etcd-client._tcp.example.com"; one without a dot at its
 * end is looked for in the domains that resolv.conf searches, too. Waits as long as resolv.conf
 * says (some 10 s for each server that is silent). The targets lie in the arena. 0, -ENOENT if
 * there are no such records, or ERR_UNAVAILABLE. */
int srv_lookup(struct arena *a, const char *name, struct srv ret[SRV_MAX], size_t *ret_n,
               struct err *e);
/* The same of an answer that is here: 0, or ERR_LIMIT, and then no records: a part
 * of a service's places could be taken for all of them. */
int srv_read(struct arena *a, const struct dns_message *response, struct srv ret[SRV_MAX],
             size_t *ret_n);

#endif
