/*
 * signing_key: the private key that the option --key names, in a file or in a PKCS #11 token.
 */
#ifndef FLEET_SIGNING_KEY_H
#define FLEET_SIGNING_KEY_H

#include "fleet/fleet.h"
#include "fleet/trust/pkcs11_key.h"
#include "tpm/policy.h"

struct signing_key {
    struct tpm_signer signer; /* It signs any number of messages while the key is open. */
    EVP_PKEY *from_file;
    struct pkcs11_key *in_token;
};

/* Opens a key of P-256 or RSA 2048. *ret has to be zeroed, and is to be closed also after a
 * failure. Returns 0, a negated errno, ERR_MALFORMED, or what pkcs11_key_open does. */
int signing_key_open(struct fleet *f, const char *file_or_uri, struct signing_key *ret,
                     struct err *e);
void signing_key_close(struct signing_key *key);
#define cleanup_signing_key __attribute__((cleanup(signing_key_close)))

#endif
