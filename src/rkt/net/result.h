/*
 * result: what a CNI plugin answers, in every version's form.
 *
 * Versions 0.1.0 and 0.2.0 have one address of each family ("ip4", "ip6"), later ones lists.
 * Reading takes either form; writing makes the one asked for. Pure.
 */
#ifndef RKT_NET_RESULT_H
#define RKT_NET_RESULT_H

#include "rkt/net/dns.h"
#include "net/ip.h"
#include "wire/json/json.h"

#define RESULT_LIST_MAX 64 /* interfaces, addresses, routes: real ones have a handful */

enum cni_version { CNI_0_1_0, CNI_0_2_0, CNI_0_3_0, CNI_0_3_1, CNI_0_4_0, CNI_1_0_0, CNI_VERSIONS };

/* "" is the first, as the specification has it. 0 or -EOPNOTSUPP. */
int cni_version_parse(struct slice text, enum cni_version *ret);
const char *cni_version_text(enum cni_version v);

struct cni_iface {
    const char *name, *mac;
    const char *sandbox; /* the namespace's path; "": on the host */
};
struct cni_ip {
    struct cidr address;
    struct ip gateway; /* family 0: none */
    int iface;         /* index of the interface that has it; -1: not said */
};
struct cni_route {
    struct cidr dst;
    struct ip gateway; /* family 0: that of the address */
};
struct cni_result {
    struct cni_iface ifaces[RESULT_LIST_MAX];
    size_t nifaces;
    struct cni_ip ips[RESULT_LIST_MAX];
    size_t nips;
    struct cni_route routes[RESULT_LIST_MAX];
    size_t nroutes;
    struct dns dns;
};

/* Strings lie in the arena. 0; ERR_MALFORMED with what is wrong; -ENOMEM. */
int cni_result_decode(struct arena *a, const struct json *v, struct cni_result *ret, struct err *e);
/* As a tree; strings are borrowed. Ask arena_failed. */
struct json *cni_result_encode(struct arena *a, enum cni_version version,
                               const struct cni_result *r);
/* {"nameservers","domain","search","options"}, as results and configurations have it. */
struct dns cni_dns_decode(struct arena *a, const struct json *v);

#endif
