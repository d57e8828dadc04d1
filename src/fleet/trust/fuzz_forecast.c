#include "fleet/core/fleet_limits.h"
#include "fleet/trust/forecast.h"

static int read_file(void *ctx, const char *path, struct slice *ret, struct err *e)
{
    const struct slice *parts = ctx;

    *ret = parts[strstr(path, "grub.cfg") ? 0 : 1];
    return 0;
}

/* The input is grub.cfg, any other file and an event log, with "@@" between them. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    struct slice rest = slice_of(data, size), parts[2];
    struct forecast next, again;
    struct tpm_eventlog log;

    arena_init(&a, ARENA_MAX);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        const uint8_t *end = rest.n ? memmem(rest.p, rest.n, "@@", 2) : NULL;
        if (!end)
            return 0;
        parts[i] = slice_of(rest.p, (size_t)(end - rest.p));
        rest = slice_skip(rest, parts[i].n + 2);
    }
    if (tpm_eventlog_read(&a, rest, &log, NULL) < 0 ||
        forecast_make(&a, &log, read_file, parts, &next, NULL) < 0)
        return 0;
    assert(forecast_read(&a, forecast_json(&a, &next), &again, NULL) == 0);
    assert(!tpm_pcrs_differing(&next.pcrs, &again.pcrs));
    return 0;
}
