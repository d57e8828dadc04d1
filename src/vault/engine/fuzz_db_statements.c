#include "base/util.h"
#include "vault/engine/db_statements.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct arena a;
    size_t count;

    arena_init(&a, 64u << 20);
    const struct slice *sql = db_statements_decode(&a, json_str(&a, slice_of(data, n)), &count);
    for (size_t i = 0; i < count; i++)
        assert(slice_trim(sql[i], " \t\r\n").n);
    arena_deinit(&a);
    return 0;
}
