/*
 * pki_constraints: the names that a CA may and may not sign for (RFC 5280 4.2.1.10). Pure.
 */
#ifndef CRYPTO_X509_CONSTRAINTS_H
#define CRYPTO_X509_CONSTRAINTS_H

#include "crypto/der.h"
#include "vault/engine/pki/pki_role.h"

/* In the order in which Go writes them. */
enum pki_subtree {
    PKI_SUBTREE_DNS,
    PKI_SUBTREE_IP,
    PKI_SUBTREE_EMAIL,
    PKI_SUBTREE_URI,
    PKI_SUBTREES
};

/* Texts as the operator gave them: "example.com", "10.0.0.0/8". */
struct pki_constraints {
    struct pki_strs permitted[PKI_SUBTREES], excluded[PKI_SUBTREES];
};

/* NULL if the text is a constraint of that type; otherwise what is expected, in words. */
const char *pki_constraint_check(enum pki_subtree type, struct slice text);
bool pki_constraints_empty(const struct pki_constraints *c);
/* Writes NameConstraints. 0, or -EINVAL for an IP range that fails pki_constraint_check. */
int pki_constraints_write(struct der *d, const struct pki_constraints *c);

#endif
