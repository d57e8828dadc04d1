/* Any bytes as another member's entry, and as a row of requests to a new member: admit_fixture.h
 * says what has to hold. */
#include "base/file.h"
#include "etcd/apply/admit_fixture.h"

#include <fcntl.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char dir[] = "/tmp/fuzz-admit-XXXXXX";

static void remove_dir(void)
{
    file_remove_all(AT_FDCWD, dir);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool made;
    struct trial t;

    if (!made)
        made = mkdtemp(dir) && atexit(remove_dir) == 0;
    cleanup_free char *path = xasprintf("%s/db", dir);
    trial_init(&t, path);
    (void)entry_unpack(&t.arena, slice_of(data, size));
    trial_run(&t, slice_of(data, size));
    trial_deinit(&t);
    return 0;
}
