/* The input is the claims of a token. Its "sub" also serves as the name of a claim to look up. */
#include "vault/auth/jwt_checks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct jwt_leeway leeway = {0};
    const struct slice bound[] = {SLICE_LIT("a")};
    struct json *claims;
    struct arena a;

    arena_init(&a, 16 << 20);
    if (json_parse_exact(&a, slice_of(data, size), &claims, NULL) == 0) {
        (void)jwt_check_times(claims, 1690000000, &leeway, NULL);
        (void)jwt_check_audience(claims, bound, 1, NULL);
        (void)jwt_claim(claims, json_get_str(claims, "sub"));
    }
    arena_deinit(&a);
    return 0;
}
