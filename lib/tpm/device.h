/*
 * device: a connection to a TPM 2.0, which is a character device or the Unix socket of swtpm.
 *
 * Calls block, and one thread at a time may use a connection. Open one for each piece of work and
 * close it afterwards, because swtpm and /dev/tpm0 serve one connection at a time.
 *
 * Every function that talks to a TPM fails with one of these, and a message that says what to do:
 *
 *     ERR_UNAVAILABLE  It is absent, inaccessible, busy or locked out. A later try may succeed.
 *     ERR_DEADLINE     It did not respond in time. All later calls on the connection fail at once.
 *     ERR_NOT_TRUSTED  It refused a policy, a signature, or data that was made for another TPM.
 *     ERR_CONFIG       The library is missing, or the TPM is set up in a way that cannot be used.
 *     ERR_INTERNAL     It gave any other response code.
 */
#ifndef TPM_DEVICE_H
#define TPM_DEVICE_H

#include "tpm/pcr.h"

#define TPM_DEVICE_DEFAULT "/dev/tpmrm0"
/* Chips take up to a second or so for a command. Only generating an RSA key can take longer. */
#define TPM_TIMEOUT_MS 10000

struct tpm;

/* Loads tpm2-tss, which tpm_open otherwise does. The first call sets TSS2_LOG, unless it is set, to
 * keep the library from writing to stderr. So a program with threads calls this before it starts
 * them. Returns 0 or ERR_CONFIG. */
int tpm_load(struct err *e);

/* Connects without sending a command. timeout_ms, which is positive, limits connecting and each
 * command. In a program with threads, tpm_close waits until the kernel has ended a late command. */
int tpm_open(const char *path, unsigned timeout_ms, struct tpm **ret, struct err *e);
void tpm_close(struct tpm *tpm);
static inline void cleanup_tpm_p(struct tpm **tpm)
{
    tpm_close(*tpm);
}
#define cleanup_tpm __attribute__((cleanup(cleanup_tpm_p)))

/* Reads the registers of mask, and zeroes the others (TPM2_PCR_Read, part 3, 22.4). More than eight
 * are not read at one instant. A TPM whose SHA-256 bank is off gives ERR_CONFIG. */
int tpm_read_pcrs(struct tpm *tpm, uint32_t mask, struct tpm_pcrs *ret, struct err *e);
/* Extends one register (TPM2_PCR_Extend, part 3, 22.2). A TPM whose SHA-256 bank is off reports
 * success and does nothing, so read the register first. After ERR_DEADLINE or ERR_UNAVAILABLE the
 * register may or may not have been extended. */
int tpm_extend_pcr(struct tpm *tpm, unsigned index, const uint8_t digest[SHA256_BYTES],
                   struct err *e);

#endif
