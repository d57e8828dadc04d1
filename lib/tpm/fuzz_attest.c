#include "tpm/attest.h"

/* The input is read as an attestation, which has only one length, and as each kind of public area.
 */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tpm_attest attest;
    int uses = 0;

    if (tpm_attest_parse(slice_of(data, size), &attest) == 0)
        assert(tpm_attest_parse(slice_of(data, size - 1), &attest) == ERR_MALFORMED);
    for (enum tpm_key_use use = TPM_KEY_EK; use <= TPM_KEY_EXTERNAL; use++) {
        cleanup_pkey EVP_PKEY *key = NULL;
        uses += tpm_public_to_key(slice_of(data, size), use, &key, NULL) == 0;
    }
    assert(uses <= 1);
    return 0;
}
