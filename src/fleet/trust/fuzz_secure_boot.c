#include "fleet/core/fleet_limits.h"
#include "fleet/trust/secure_boot.h"

static bool is_among(const uint8_t *const *values, const uint8_t *pcr)
{
    while (*values && memcmp(*values, pcr, SHA256_BYTES) != 0)
        values++;
    return *values != NULL;
}

static void plan(struct arena *a, const struct tpm_eventlog *log, struct slice lists)
{
    const struct tpm_eventlog sent = secure_boot_log_read(a, secure_boot_log_json(a, log));
    const struct secure_boot_updates updates = {{lists, lists, lists}};
    struct secure_boot present, steps[SECURE_BOOT_STEPS];
    struct tpm_policy policy = {0};
    uint8_t pcr[DIGEST_MAX];

    tpm_eventlog_replay(log, TPM_BANK_SHA256, PCR_SECURE_BOOT, pcr);
    if (secure_boot_read(&sent, pcr, &present, NULL) < 0 ||
        secure_boot_plan(a, &present, &updates, steps, NULL) < 0)
        return;
    secure_boot_add_plan(a, &policy, steps);
    /* A machine must be able to boot after any part of the updates. */
    const uint8_t *const *sealed = secure_boot_follow(a, &policy, present.pcr);
    for (size_t i = 0; i < SECURE_BOOT_STEPS; i++)
        assert(is_among(sealed, steps[i].pcr));
}

/* The input is an update, and optionally "@@" and an event log. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    const uint8_t *end = size ? memmem(data, size, "@@", 2) : NULL;
    const struct slice file = slice_of(data, end ? (size_t)(end - data) : size);
    uint8_t digest[SHA256_BYTES];
    struct tpm_eventlog log;
    struct slice lists;

    arena_init(&a, ARENA_MAX);
    if (secure_boot_read_update(file, &lists, NULL) < 0)
        return 0;
    assert(slice_eq(secure_boot_append(&a, lists, lists), lists));
    secure_boot_authority_digest(&a, lists, file, digest);
    if (end && tpm_eventlog_read(&a, slice_of(end + 2, size - file.n - 2), &log, NULL) == 0)
        plan(&a, &log, lists);
    return 0;
}
