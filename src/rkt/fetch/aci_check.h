/*
 * aci_check: whether an ACI is what was asked for, and signed by who is trusted for its name.
 */
#ifndef RKT_FETCH_ACI_CHECK_H
#define RKT_FETCH_ACI_CHECK_H

#include "rkt/fetch/fetcher.h"
#include "rkt/fetch/pgp.h"

/* fd: a file that nobody else can change. signature: a detached one, or empty when none is wanted.
 * The signature is looked at first: nothing of an image that nobody trusted has signed is
 * unpacked. ERR_NOT_TRUSTED says what to do. ret_signer is set only if there is a signature. */
int aci_check(struct fetcher *f, int fd, struct slice signature, const struct aci_want *w,
              char ret_signer[static FINGERPRINT_MAX], struct err *e);

#endif
