/* A formatted policy still says the same. */
#include "vault/cli/hcl_format.h"
#include "wire/config/hcl.h"

#define TEXT_MAX (1u << 20)

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct arena a;
    struct buf out = {0};
    struct json *before, *after;

    arena_init(&a, 64u << 20);
    buf_init(&out, TEXT_MAX);
    if (n < TEXT_MAX / 64 && hcl_format(&a, slice_of(p, n), &out, NULL) == 0) {
        assert(hcl_parse(&a, slice_of(p, n), &before, NULL) == 0);
        assert(hcl_parse(&a, buf_slice(&out), &after, NULL) == 0);
        assert(json_equal(before, after));
    }
    buf_deinit(&out);
    arena_deinit(&a);
    return 0;
}
