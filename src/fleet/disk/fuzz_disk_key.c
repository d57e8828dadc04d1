#include "fleet/disk/key.h"

/* A key that is accepted reads as the same after it has been written. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char text[DISK_KEY_CHARS + 1];
    struct disk_key key, same;

    if (disk_key_parse(slice_of(data, size), &key))
        assert(disk_key_parse(slice_str(disk_key_format(&key, text)), &same) &&
               memcmp(&key, &same, sizeof key) == 0);
    return 0;
}
