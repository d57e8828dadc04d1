#include "vault/store/spool.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/emulator_testing.h"
#include "vault/store/resident_testing.h"

#define FILE_BYTES (16 * SPOOL_STEP_BYTES)
#define FILLING    0x5a

static int map_file(void **state)
{
    static struct slice file;
    const int fd = memfd_create("spool", MFD_CLOEXEC);

    assert_int_equal(ftruncate(fd, FILE_BYTES), 0);
    void *p = mmap(NULL, FILE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    assert_true(p != MAP_FAILED);
    munmap(memset(p, FILLING, FILE_BYTES), FILE_BYTES);
    p = mmap(NULL, FILE_BYTES, PROT_READ, MAP_SHARED, fd, 0);
    assert_true(p != MAP_FAILED);
    close(fd);
    file = slice_of(p, FILE_BYTES);
    *state = &file;
    return 0;
}

static int unmap_file(void **state)
{
    const struct slice *file = *state;

    return munmap((void *)(uintptr_t)file->p, file->n);
}

static void read_pages(struct slice part)
{
    for (size_t i = 0; i < part.n; i += (size_t)getpagesize())
        assert_int_equal(part.p[i], FILLING);
}

static void dropped_pages_leave_the_process_and_can_be_read_again(void **state)
{
    const struct slice file = *(struct slice *)*state;

    skip_in_emulator("count of resident pages");
    read_pages(file);
    assert_int_equal(resident_bytes((uintptr_t)file.p), FILE_BYTES);
    for (struct slice rest = file; rest.n;) {
        /* Steps end within a page, as records do. */
        const struct slice step = slice_of(rest.p, MIN(rest.n, (size_t)SPOOL_STEP_BYTES + 100));
        spool_drop(file, step);
        rest = slice_skip(rest, step.n);
        assert_true(resident_bytes((uintptr_t)file.p) < rest.n + (size_t)getpagesize());
    }
    read_pages(file);
}

static void pages_that_were_mapped_again_behind_the_reader_are_dropped_too(void **state)
{
    const struct slice file = *(struct slice *)*state;
    const struct slice last = slice_skip(file, FILE_BYTES - SPOOL_STEP_BYTES);

    read_pages(slice_skip(file, FILE_BYTES - 2 * SPOOL_STEP_BYTES));
    spool_drop(file, last);
    assert_int_equal(resident_bytes((uintptr_t)file.p), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(dropped_pages_leave_the_process_and_can_be_read_again,
                                        map_file, unmap_file),
        cmocka_unit_test_setup_teardown(
            pages_that_were_mapped_again_behind_the_reader_are_dropped_too, map_file, unmap_file),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
