/*
 * authenticode: the digest by which firmware measures an EFI program. The module is pure.
 */
#ifndef TPM_AUTHENTICODE_H
#define TPM_AUTHENTICODE_H

#include "crypto/digest.h"

/* Hashes a PE32+ file without its checksum and signatures, which gives that digest if its sections
 * have no gaps between them. Returns false if it is no such file. */
bool tpm_authenticode(struct slice file, uint8_t out[static SHA256_BYTES]);

#endif
