/* Password policies as anybody may write them: read, and if they read, kept. */
#include "base/util.h"
#include "vault/policy/password.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Every run of one input draws the same. */
static uint32_t state;
static void draw(void *p, size_t n)
{
    uint8_t *out = p;

    for (size_t i = 0; i < n; i++) {
        state = state * 1664525 + 1013904223;
        out[i] = (uint8_t)(state >> 24);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct password_policy p;
    struct slice password;
    struct err e = {0};
    struct arena a;

    state = 1;
    arena_init(&a, 1 << 20);
    if (password_policy_parse(&a, slice_of(data, size), &p, &e) == 0 &&
        password_generate(&a, &p, draw, &password) == 0)
        assert(password.n >= p.length && password.n <= 4 * p.length);
    arena_deinit(&a);
    return 0;
}
