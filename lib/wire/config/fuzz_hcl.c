#include "wire/config/hcl.h"

#include "base/utf8.h"

#define ARENA_MAX ((size_t)64 << 20)

/* Whatever was read is a tree that is JSON when written. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    struct json *v, *again;
    struct err e = {0};

    arena_init(&a, ARENA_MAX);
    int r = hcl_parse(&a, slice_of(data, size), &v, &e);
    if (r < 0 && (r != e.code || e.msg[0] == 0))
        abort();
    if (r == 0) {
        struct slice text = json_text(&a, v);
        if (v->kind != JSON_OBJ || !utf8_valid(text) || hcl_parse(&a, text, &again, NULL) < 0)
            abort();
        if (!json_equal(v, again))
            abort();
    }
    arena_deinit(&a);
    return 0;
}
