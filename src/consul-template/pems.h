/*
 * pems: certificates and keys in a text, told apart.
 */
#ifndef CONSUL_TEMPLATE_PEMS_H
#define CONSUL_TEMPLATE_PEMS_H

#include "base/arena.h"

#define PEMS_CHAIN_MAX 16 /* certificates of authorities; people have three */

/* Each with a line end behind it; empty where there is none. */
struct pems {
    struct slice cert, key; /* the key is that of the certificate */
    bool several;           /* different certificates that are no authority's; cert is the last */
    struct slice chain[PEMS_CHAIN_MAX]; /* each authority once, in their order */
    size_t nchain;
    struct slice common_name; /* of cert, without a line end */
    int64_t from_s, until_s;  /* when cert is valid, or else the CA that ends first; since 1970 */
};
/* What is between the parts is passed over, and so are indentation and escaped line ends within
 * them. 0; ERR_MALFORMED: a certificate cannot be read; -ENOBUFS. */
int pems_read(struct arena *a, struct slice text, struct pems *ret);
/* Whether p->cert certifies the key of a PKCS#10 request in PEM. */
bool pems_are_for_request(const struct pems *p, struct slice csr);

#endif
