#include "check/unpack.h"

/* Every file of an archive that can be read has a path and content. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct unpacked_file *file;
    struct arena a;

    arena_init(&a, 1 << 20);
    if (unpack_archive(&a, slice_of(data, size), &file, NULL) == 0)
        for (; file; file = file->next)
            if (!file->path || !file->content.p)
                abort();
    arena_deinit(&a);
    return 0;
}
