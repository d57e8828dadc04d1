/*
 * pki_name: subjects and alternative names as DER.
 */
#ifndef CRYPTO_X509_NAME_H
#define CRYPTO_X509_NAME_H

#include "crypto/x509/cert.h"

bool pki_subject_empty(const struct pki_subject *s);
/* A Name: values of one kind are one set, in the order Go has. */
void pki_subject_write(struct der *d, const struct pki_subject *s);

bool pki_sans_empty(const struct pki_sans *s);
/* GeneralNames. 0 or -EINVAL (an OID that is none). */
int pki_sans_write(struct der *d, const struct pki_sans *s);

#endif
