/* The input is a .key file, a NUL byte, and a .private file. */
#include "skydns/respond/dnssec_key.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const size_t n = size ? strnlen((const char *)data, size) : 0;
    const struct slice private = slice_skip(slice_of(data, size), MIN(n + 1, size));
    uint8_t signature[DNSSEC_KEY_BYTES_MAX];
    struct dnssec_key *key;
    struct err e = {0};

    if (dnssec_key_parse(slice_of(data, n), private, &key, &e) < 0)
        return 0;
    if (dnssec_key_sign(key, SLICE_LIT("data"), signature) == 0)
        abort();
    dnssec_key_free(key);
    return 0;
}
