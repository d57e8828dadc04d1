/*
 * ip: addresses and prefixes of both families as values. Pure.
 */
#ifndef NET_IP_H
#define NET_IP_H

#include "base/slice.h"

#define IP_TEXT   46 /* INET6_ADDRSTRLEN */
#define CIDR_TEXT 50

struct ip {
    uint8_t family; /* AF_INET, AF_INET6; 0: none */
    uint8_t b[16];  /* as on the wire; the first 4 for AF_INET, the others 0 */
};
struct cidr { /* an address with the length of its network's prefix */
    struct ip ip;
    uint8_t bits;
};

static inline size_t ip_len(const struct ip *a)
{
    return a->family == 2 /* AF_INET */ ? 4 : 16;
}

/* 0 or -EINVAL. */
int ip_parse(struct slice text, struct ip *ret);
/* "10.1.2.3/24". Without a prefix: -EINVAL. */
int cidr_parse(struct slice text, struct cidr *ret);
/* Both return out; "" for none. */
const char *ip_text(const struct ip *a, char out[static IP_TEXT]);
const char *cidr_text(const struct cidr *c, char out[static CIDR_TEXT]);

bool ip_eq(const struct ip *a, const struct ip *b);
/* As numbers, <0, 0, >0; of one family. */
int ip_cmp(const struct ip *a, const struct ip *b);
/* The next address, or the one before; past the end it wraps. */
struct ip ip_next(struct ip a);
struct ip ip_prev(struct ip a);
/* The first address of the network (host bits 0), and the last (host bits 1). */
struct ip cidr_first(const struct cidr *c);
struct ip cidr_last(const struct cidr *c);
bool cidr_contains(const struct cidr *c, const struct ip *a);
/* "255.255.255.0" as an address. */
struct ip cidr_mask(const struct cidr *c);

#endif
