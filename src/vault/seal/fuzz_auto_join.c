/* The input is the text of auto_join, and also a pod from the API server. */
#include "vault/seal/auto_join.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct auto_join j;
    struct err e = {0};
    struct arena a;

    arena_init(&a, (size_t)1 << 20);
    struct json *block = json_obj(&a), *pod;
    json_set_cstr(block, "auto_join", json_str(&a, slice_of(data, size)));
    if (auto_join_parse(&a, block, &j, &e) == 0)
        assert(strcspn((const char *)j.path.p, " \r\n#") == j.path.n);
    if (json_parse(&a, slice_of(data, size), &pod, NULL) == 0) {
        const struct slice url = auto_join_url(&a, &j, pod);
        assert(!url.n || !strpbrk((const char *)url.p + strlen("https://"), "/@ "));
    }
    arena_deinit(&a);
    return 0;
}
