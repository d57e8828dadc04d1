/*
 * What the files of this module need to send commands: tpm2-tss, which is loaded at run time so
 * that machines without a TPM do not need it, and the inside of a connection.
 */
#ifndef TPM_DEVICE_INTERNAL_H
#define TPM_DEVICE_INTERNAL_H

#include <tss2/tss2_esys.h>
#include <tss2/tss2_mu.h>

#include "tpm/device.h"
#include "tpm/tcti.h"

/* clang-format off */
#define ESYS_FUNCTIONS(X) \
    X(Initialize) X(Finalize) X(FlushContext) X(EvictControl) X(GetCapability) \
    X(TR_FromTPMPublic) X(TR_Close) X(TR_GetName) X(TRSess_SetAttributes) \
    X(ReadClock) X(PCR_Read) X(PCR_Extend) X(Quote) X(ActivateCredential) \
    X(CreatePrimary) X(Create) X(Load) X(LoadExternal) X(ReadPublic) X(Unseal) \
    X(StartAuthSession) X(PolicySecret) X(PolicyPCR) X(PolicyAuthorize) X(VerifySignature) \
    X(NV_DefineSpace) X(NV_ReadPublic) X(NV_Read) X(NV_Increment) X(NV_Certify) X(PolicyNV) \
    X(NV_UndefineSpace)
#define MU_FUNCTIONS(X) \
    X(TPM2B_PUBLIC_Marshal) X(TPM2B_PUBLIC_Unmarshal) \
    X(TPM2B_PRIVATE_Marshal) X(TPM2B_PRIVATE_Unmarshal) \
    X(TPMT_PUBLIC_Marshal) X(TPMT_PUBLIC_Unmarshal) X(TPMT_SIGNATURE_Marshal)
/* clang-format on */

/* Once tpm_load has succeeded, Esys_Quote is esys.Quote, and Tss2_MU_TPMT_PUBLIC_Marshal is
 * esys.TPMT_PUBLIC_Marshal. Results come from malloc, so cleanup_free releases them. */
extern struct esys {
#define X(name) __typeof__(Esys_##name) *(name);
    ESYS_FUNCTIONS(X)
#undef X
#define X(name) __typeof__(Tss2_MU_##name) *(name);
    MU_FUNCTIONS(X)
#undef X
} esys;

/* These stand for the three session arguments of a command. */
#define NO_SESSIONS    ESYS_TR_NONE, ESYS_TR_NONE, ESYS_TR_NONE
#define ONE_SESSION(s) (s), ESYS_TR_NONE, ESYS_TR_NONE

struct tpm {
    ESYS_CONTEXT *context;
    char *path;
    struct tpm_tcti tcti;
};

/* A loaded object or session, which is flushed at the end of its scope. Without a resource manager,
 * a TPM has room for only three of each, and keeps them after the connection ends.
 *
 *     cleanup_tpm_handle struct tpm_handle key = {tpm, ESYS_TR_NONE};
 */
struct tpm_handle {
    struct tpm *tpm;
    ESYS_TR tr;
};
void tpm_handle_flush(struct tpm_handle *handle);
#define cleanup_tpm_handle __attribute__((cleanup(tpm_handle_flush)))

/* Returns a response code without the number of the handle, session or parameter that it concerns,
 * so that it can be compared with TPM2_RC_... (part 2, 6.6). */
TSS2_RC tpm_rc_base(TSS2_RC rc);
/* Turns rc, which is not 0, into an error of device.h. action is a phrase like "read PCRs". */
int tpm_fail(const struct tpm *tpm, TSS2_RC rc, const char *action, struct err *e);
/* Selects the registers of mask in the SHA-256 bank. */
TPML_PCR_SELECTION tpm_pcr_selection(uint32_t mask);

#endif
