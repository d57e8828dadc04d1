#include "vault/import/engines/kv_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    struct slice name;
    struct kv_meta m;

    arena_init(&a, 16u << 20);
    if (kv_message_metadata(&a, slice_of(data, size), &name, &m) == 0) {
        assert(!name.n || (name.p >= data && name.p + name.n <= data + size));
        assert(m.created_ns <= INT64_MAX && m.updated_ns <= INT64_MAX && m.delete_after_s >= 0);
        for (size_t i = 1; i < m.nversions; i++)
            assert(m.versions[i - 1].n <= m.versions[i].n);
        json_text(&a, m.custom);
        json_text(&a, kv_author_describe(&a, m.updated_by));
    }
    arena_deinit(&a);
    return 0;
}
