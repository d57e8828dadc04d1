#include "tpm/policy.h"

/* What is written of an accepted policy is accepted again, and gives the same text. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    const struct tpm_release *release;
    struct tpm_policy policy;
    struct slice text, again;
    struct err e = {0};

    arena_init(&a, 2 * TPM_POLICY_ARENA_MAX);
    if (tpm_policy_read_unverified(&a, slice_of(data, size), &policy, &e) < 0 ||
        tpm_policy_write(&a, &policy, &text, &e) < 0)
        return 0;
    assert(tpm_policy_match(&policy, NULL, &(struct tpm_pcrs){0}, 0, &release, &e) < 0);
    assert(tpm_policy_read_unverified(&a, text, &policy, &e) == 0);
    assert(tpm_policy_write(&a, &policy, &again, &e) == 0 && slice_eq(text, again));
    return 0;
}
