/* The input is tried as the tar archive within a snapshot, as a vault.db, and as a key share. */
#include <sys/mman.h>
#include <zlib.h>

#include "vault/import/source_keys.h"

static void check_records(struct source *s)
{
    struct source_keys keys = {0};
    struct share_set shares = {0};
    struct arena a;

    arena_init(&a, SOURCE_VALUE_MAX);
    for (size_t i = 0; i < source_count(s); i++) {
        struct slice path, value;
        size_t found, end;
        if (source_record(s, i, &a, &path, &value) < 0 || source_find(s, path, &found) < 0 ||
            found != i || source_range(s, path, &found, &end) < 0 || found != i || end <= i)
            abort();
    }
    arena_deinit(&a);
    share_set_add(&shares, SLICE_LIT("unseal-key-of-thirty-two-bytes.."));
    if (source_seal_read(s, &keys.seal, NULL) == 0 && keys.seal.threshold == 1)
        (void)source_keys_open(&keys, s, &shares, NULL);
    source_keys_deinit(&keys);
    share_set_clear(&shares);
}

static int read_as_snapshot(struct source *s, struct slice input, struct err *e)
{
    cleanup_close int fd = memfd_create("snapshot", MFD_CLOEXEC);
    gzFile out = gzdopen(dup(fd), "wb0");

    gzwrite(out, input.p, (unsigned)input.n);
    gzclose(out);
    lseek(fd, 0, SEEK_SET);
    return source_read_snapshot(s, fd, e);
}

static int read_as_bbolt(struct source *s, struct slice input, struct err *e)
{
    return source_read_bbolt(s, "vault.db", input, false, e);
}

/* What was read before a failure is checked too, since a fuzzer cannot get the sums right. */
static void try_reader(int (*reader)(struct source *s, struct slice input, struct err *e),
                       struct slice input)
{
    struct source *s = source_new(memfd_create("spool", MFD_CLOEXEC), NULL);
    struct err e = {0};

    if (reader(s, input, &e) < 0 && !e.code)
        abort();
    if (source_finish(s, &e) == 0)
        check_records(s);
    source_free(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_free uint8_t *line = xmalloc(size + 1);
    struct share_set shares = {0};

    try_reader(read_as_snapshot, slice_of(data, size));
    try_reader(read_as_bbolt, slice_of(data, size));
    if (size)
        memcpy(line, data, size);
    (void)source_share_add(&shares, line, size);
    share_set_clear(&shares);
    return 0;
}
