/*
 * range: which addresses host-local may hand out, from its configuration. Pure.
 *
 * "ranges" is a list of sets; a pod gets an address of each set, from whichever of its ranges has
 * one free. "subnet" beside it is a set of one range.
 */
#ifndef RKT_NET_PLUGINS_RANGE_H
#define RKT_NET_PLUGINS_RANGE_H

#include "net/ip.h"
#include "wire/json/json.h"

#define RANGES_MAX 16 /* in a set, and sets */

struct range {
    struct cidr subnet;
    struct ip first, last; /* both may be handed out */
    struct ip gateway;     /* may not */
};
struct range_set {
    struct range v[RANGES_MAX];
    size_t n;
};

/* ipam: the object of that name. runtime: ranges that the runtime says ("ipRanges"), or NULL. At
 * least one set, or ERR_CONFIG. */
int ranges_parse(const struct json *ipam, const struct json *runtime, struct range_set *ret,
                 size_t *ret_n, struct err *e);
/* The range that has it, but for its gateway; or NULL. */
const struct range *range_of(const struct range_set *s, const struct ip *a);
/* The address to try after a: the next of the set, round and round. a of no range: the first. */
struct ip range_after(const struct range_set *s, const struct ip *a);

#endif
