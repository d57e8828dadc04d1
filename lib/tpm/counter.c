#include "tpm/counter.h"

#include "tpm/ak_internal.h"

#define COUNTER_BYTES 8

static int open_counter(struct tpm *t, uint32_t index, struct tpm_index *ret, struct err *e)
{
    const int r = tpm_index_open(t, index, ret, e);

    if (r == 0 && ((ret->area.attributes & ~TPM_COUNTER_WRITTEN) != TPM_COUNTER_ATTRIBUTES ||
                   ret->area.nameAlg != TPM2_ALG_SHA256 || ret->area.authPolicy.size ||
                   ret->area.dataSize != COUNTER_BYTES))
        return err_say(e, -EEXIST,
                       "TPM %s: NV index 0x%x is needed for a counter, but holds something else, "
                       "which tpm2_nvreadpublic shows",
                       t->path, index);
    return r;
}

static int define(struct tpm *t, uint32_t index, struct err *e)
{
    const TPM2B_NV_PUBLIC area = {
        .nvPublic = {index, TPM2_ALG_SHA256, TPM_COUNTER_ATTRIBUTES, .dataSize = COUNTER_BYTES}};
    const TSS2_RC rc = esys.NV_DefineSpace(
        t->context, ESYS_TR_RH_OWNER, ONE_SESSION(ESYS_TR_PASSWORD), NULL, &area, &(ESYS_TR){0});

    return rc ? tpm_fail(t, rc, "create a counter", e) : 0;
}

static int increment(struct tpm *t, const struct tpm_index *nv, struct err *e)
{
    const TSS2_RC rc = esys.NV_Increment(t->context, nv->tr, nv->tr, ONE_SESSION(ESYS_TR_PASSWORD));

    return rc ? tpm_fail(t, rc, "increment the counter", e) : 0;
}

int tpm_counter_read(struct tpm *t, uint32_t index, uint64_t *ret, struct err *e)
{
    uint8_t bytes[COUNTER_BYTES];
    struct tpm_index nv;
    int r = open_counter(t, index, &nv, e);

    if (r == -ENOENT)
        r = define(t, index, e) ?: open_counter(t, index, &nv, e);
    /* A counter gets its first value from its first increment. */
    if (r == 0 && !(nv.area.attributes & TPM_COUNTER_WRITTEN))
        r = increment(t, &nv, e);
    r = r ?: tpm_index_read(t, &nv, bytes, e);
    if (r == 0)
        *ret = get_be64(bytes);
    return r;
}

int tpm_counter_increment(struct tpm *t, uint32_t index, struct err *e)
{
    struct tpm_index nv;

    return open_counter(t, index, &nv, e) ?: increment(t, &nv, e);
}

int tpm_counter_certify(struct tpm *t, struct arena *a, uint32_t index, struct slice nonce,
                        struct tpm_signed *ret, struct err *e)
{
    cleanup_tpm_handle struct tpm_handle ak = {t, ESYS_TR_NONE};
    cleanup_free TPM2B_ATTEST *message = NULL;
    cleanup_free TPMT_SIGNATURE *signature = NULL;
    const TPM2B_DATA data = tpm_nonce(nonce);
    struct tpm_index nv;
    const int r = open_counter(t, index, &nv, e) ?: tpm_ak_load(&ak, e);

    if (r < 0)
        return r;
    const TSS2_RC rc = esys.NV_Certify(t->context, ak.tr, nv.tr, nv.tr, ESYS_TR_PASSWORD,
                                       ESYS_TR_PASSWORD, ESYS_TR_NONE, &data, KEYS_OWN_SCHEME,
                                       COUNTER_BYTES, 0, &message, &signature);
    return rc ? tpm_fail(t, rc, "certify the counter", e)
              : tpm_signed_copy(a, message, signature, ret, e);
}

/* The label is the index's authPolicy, which these attributes leave unused. */
int tpm_label_define(struct tpm *t, uint32_t index, const uint8_t label[SHA256_BYTES],
                     struct err *e)
{
    TPM2B_NV_PUBLIC area = {.nvPublic = {index, TPM2_ALG_SHA256,
                                         TPMA_NV_OWNERREAD | TPMA_NV_OWNERWRITE | TPMA_NV_NO_DA,
                                         .authPolicy.size = SHA256_BYTES, .dataSize = 1}};

    memcpy(area.nvPublic.authPolicy.buffer, label, SHA256_BYTES);
    const TSS2_RC rc = esys.NV_DefineSpace(
        t->context, ESYS_TR_RH_OWNER, ONE_SESSION(ESYS_TR_PASSWORD), NULL, &area, &(ESYS_TR){0});
    return rc ? tpm_fail(t, rc, "create a label", e) : 0;
}

int tpm_label_read(struct tpm *t, uint32_t index, uint8_t ret[SHA256_BYTES], struct err *e)
{
    struct tpm_index nv;
    const int r = tpm_index_open(t, index, &nv, e);

    memcpy(ret, nv.area.authPolicy.buffer, SHA256_BYTES);
    return r;
}

int tpm_label_delete(struct tpm *t, uint32_t index, struct err *e)
{
    struct tpm_index nv;
    const int r = tpm_index_open(t, index, &nv, e);

    if (r < 0)
        return r == -ENOENT ? 0 : r;
    const TSS2_RC rc =
        esys.NV_UndefineSpace(t->context, ESYS_TR_RH_OWNER, nv.tr, ONE_SESSION(ESYS_TR_PASSWORD));
    return rc ? tpm_fail(t, rc, "delete a label", e) : 0;
}

int tpm_reset_count(struct tpm *t, uint32_t *ret, struct err *e)
{
    cleanup_free TPMS_TIME_INFO *now = NULL;
    const TSS2_RC rc = esys.ReadClock(t->context, NO_SESSIONS, &now);

    if (rc)
        return tpm_fail(t, rc, "read the clock", e);
    *ret = now->clockInfo.resetCount;
    return 0;
}
