#include "fleet/core/seal_key.h"

/* The input is tried as vulcand.env and as a host's value. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;

    arena_init(&a, SIZE_MAX);
    const char *key = seal_key_of_settings(&a, text_copy(&a, slice_of(data, size)));
    assert(!*key || strlen(key) == (size_t)2 * SEAL_KEY_BYTES);
    (void)seal_key_try(text_fmt(&a, "%064d", 0), slice_of(data, size));
    arena_deinit(&a);
    return 0;
}
