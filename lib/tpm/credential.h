/*
 * credential: TPM2_MakeCredential without a TPM (TPM 2.0 Library part 1, 24).
 *
 * A TPM recovers the secret only if it has the endorsement key, and also a key of the given name.
 * That ties an attestation key to a known chip. The module does no I/O.
 */
#ifndef TPM_CREDENTIAL_H
#define TPM_CREDENTIAL_H

#include "crypto/digest.h"
#include "tpm/public.h"

/* The contents of TPM2B_ID_OBJECT and TPM2B_ENCRYPTED_SECRET, without their sizes. */
struct tpm_credential {
    uint8_t id_object[2 * (2 + SHA256_BYTES)];
    uint8_t encrypted_seed[2048 / 8];
};

/* ek is the public area of a TPM_KEY_EK, and ak that of a TPM_KEY_AK. Returns 0, ERR_NOT_TRUSTED if
 * one of them is not, or ERR_INTERNAL if OpenSSL fails. */
int tpm_credential_make(struct slice ek, struct slice ak, const uint8_t secret[static SHA256_BYTES],
                        struct tpm_credential *ret, struct err *e);

#endif
