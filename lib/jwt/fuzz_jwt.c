/* A token, a line end, and a key set or one key in PEM: all of it as somebody else sends it. */
#include "jwt/keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size ? memchr(data, '\n', size) : NULL;
    struct slice token = slice_of(data, end ? (size_t)(end - data) : size);
    struct slice keys = end ? slice_of(end + 1, size - token.n - 1) : SLICE_EMPTY;
    struct arena a;
    struct jwt t;
    struct json *set;
    struct err e;

    arena_init(&a, 16 << 20);
    (void)jwt_pem_check(keys, &e);
    if (jwt_parse(&a, token, &t, &e) == 0) {
        assert(t.signed_part.n && t.alg.n);
        (void)jwt_verify_pem(&t, keys);
        if (json_parse_object(&a, keys, &set, NULL) == 0)
            (void)jwt_verify_set(&t, set);
    }
    arena_deinit(&a);
    return 0;
}
