#include "fleet/core/usage.h"

/* The texts of a process's stat and statm, with a NUL between them. The first is also tried as an
 * old record. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_free char *stat = xcalloc(size + 2, 1);
    struct usage usage = {0};
    struct json *old = NULL;
    struct process p;
    struct arena a;

    if (size)
        memcpy(stat, data, size);
    if (process_read(stat, stat + strlen(stat) + 1, &p) == 0)
        usage = usage_of_tree(&p, 1, p.parent, 10, 65536);
    assert(usage.cpu_ms >= 0 && usage.memory >= 0);
    arena_init(&a, SIZE_MAX);
    (void)json_parse(&a, slice_str(stat), &old, NULL);
    usage_add_sample(&a, json_obj(&a), old, usage, 10000, 5000);
    arena_deinit(&a);
    return 0;
}
