#include "wire/json/json.h"

#include "base/utf8.h"

#define ARENA_MAX ((size_t)64 << 20)

/* What was read and written is JSON that reads as the same tree, and is written the same again. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    struct json *v, *again;
    struct err e = {0};

    arena_init(&a, ARENA_MAX);
    int r = json_parse(&a, slice_of(data, size), &v, &e);
    if (r < 0 && (r != e.code || e.msg[0] == 0))
        abort();
    if (r == 0) {
        int64_t n;
        struct slice text = json_text(&a, v);
        if (!utf8_valid(text) || json_parse(&a, text, &again, NULL) < 0)
            abort();
        if (!json_equal(v, again) || !slice_eq(text, json_text(&a, again)))
            abort();
        if (!json_equal(v, json_clone(&a, v)))
            abort();
        json_to_i64(v, &n);
        size_t had = v->n;
        json_sort(v);
        if (v->n != had || !json_equal(v, again))
            abort();
    }
    arena_deinit(&a);
    return 0;
}
