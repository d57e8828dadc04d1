#include <sys/mman.h>

#include "base/file.h"
#include "fleet/backup/archive.h"

/* A file is either refused with a reason, or has a manifest that a restore can use. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a;
    cleanup_close int fd = memfd_create("archive", MFD_CLOEXEC);
    struct manifest m = {0};
    struct err e = {0};

    arena_init(&a, ARENA_MAX);
    assert(fd >= 0 && file_write_fd(fd, slice_of(data, size)) == 0);
    /* An encrypted file is read with the key of zeros. */
    const struct encryption_key zeros = {0};
    const bool has_key = slice_starts(slice_of(data, size), SLICE_LIT("stead"));
    const int r = archive_read(&a, fd, has_key ? &zeros : NULL, NULL, NULL, &m, &e);
    if (r < 0)
        assert((r == ERR_FORMAT || r == ERR_DATA_DAMAGED) && *e.msg);
    else
        assert(m.digest && m.revision > 0 && roster_count_servers(&m.roster) > 0);
    return 0;
}
