#include "fleet/core/fleet_limits.h"
#include "fleet/trust/secure_boot.h"

static void plan(struct arena *a, const struct tpm_eventlog *log, struct slice lists)
{
    const struct tpm_eventlog sent = secure_boot_log_read(a, secure_boot_log_json(a, log));
    const struct secure_boot_updates updates = {{lists, lists, lists}};
    struct secure_boot present, steps[SECURE_BOOT_STEPS];
    struct tpm_policy policy = {0};
    uint8_t pcr[DIGEST_MAX];

    tpm_eventlog_replay(log, TPM_BANK_SHA256, PCR_SECURE_BOOT, pcr);
    if (secure_boot_read(&sent, pcr, &present, NULL) == 0 &&
        secure_boot_plan(a, &present, &updates, steps, NULL) == 0)
        secure_boot_add_plan(a, &policy, steps);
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
