/*
 * counter: a number in a TPM's non-volatile memory that never goes back, not even when its index is
 * deleted and defined again (TPM 2.0 Library part 1, "NV Counter Index"). Increments wear the chip.
 *
 * All functions block, and return 0 or an error of device.h.
 */
#ifndef TPM_COUNTER_H
#define TPM_COUNTER_H

#include "tpm/attest.h"
#include "tpm/device.h"

/* Reads the counter, which is above 0, and first creates it if the index is free. Returns -EEXIST
 * if the index holds something else. The other functions need a counter that has been read once. */
int tpm_counter_read(struct tpm *t, uint32_t index, uint64_t *ret, struct err *e);
int tpm_counter_increment(struct tpm *t, uint32_t index, struct err *e);
/* Has the AK sign the value and a nonce of up to TPM_NONCE_MAX bytes (part 3, 31.16). The result is
 * in the arena. */
int tpm_counter_certify(struct tpm *t, struct arena *a, uint32_t index, struct slice nonce,
                        struct tpm_signed *ret, struct err *e);

/* A label is 32 public bytes that an NV index gets when it is created, so no power cut leaves half
 * of one. The TPM's owner can delete it. Reading a free index gives -ENOENT. */
int tpm_label_define(struct tpm *t, uint32_t index, const uint8_t label[SHA256_BYTES],
                     struct err *e);
int tpm_label_read(struct tpm *t, uint32_t index, uint8_t ret[SHA256_BYTES], struct err *e);
/* It is no error if the index is free. */
int tpm_label_delete(struct tpm *t, uint32_t index, struct err *e);

/* Reads the TPM's own count of the machine's boots, which quotes also have (part 3, 29.1). */
int tpm_reset_count(struct tpm *t, uint32_t *ret, struct err *e);

#endif
