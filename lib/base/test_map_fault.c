#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/map_fault.h"

#define MAP_BYTES (1u << 20) /* of a file of one page */

/* A child that touches at(map): what it says and how it ends. */
static int child(size_t offset, bool inside, const char *library, char *said, size_t size)
{
    int out[2], status;
    char path[] = "/tmp/test-map-fault.XXXXXX";
    int fd = mkstemp(path);

    assert_true(fd >= 0 && ftruncate(fd, 4096) == 0 && pipe(out) == 0);
    pid_t pid = fork();
    if (pid == 0) {
        volatile char *map = mmap(NULL, MAP_BYTES, PROT_READ, MAP_SHARED, fd, 0);
        signal(SIGSEGV, SIG_DFL);
        signal(SIGBUS, SIG_DFL);
        dup2(out[1], STDERR_FILENO);
        map_fault_install();
        map_fault_watch(fd, library, "the store is damaged: restore it");
        (void)(inside ? map[offset] : *(volatile char *)offset);
        _exit(0);
    }
    close(out[1]);
    ssize_t n = read(out[0], said, size - 1);
    said[n > 0 ? n : 0] = 0;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    close(out[0]);
    close(fd);
    unlink(path);
    return status;
}

static void a_fault_in_the_mapping_is_said(void **state)
{
    char said[1024];
    int status = child(MAP_BYTES / 2, true, "liblmdb", said, sizeof said);

    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), MAP_FAULT_EXIT);
    assert_string_equal(said, "the store is damaged: restore it\n");
}

static void reading_the_file_is_no_fault(void **state)
{
    char said[1024];

    assert_int_equal(child(100, true, "liblmdb", said, sizeof said), 0);
    assert_string_equal(said, "");
}

static void any_other_fault_takes_its_course(void **state)
{
    char said[1024];
    int status = child(64, false, "liblmdb", said, sizeof said);

    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGSEGV);
    assert_null(strstr(said, "damaged")); /* an emulator says something of its own */
}

/* The test's own code in the place of the library's. */
static void a_fault_in_the_library_is_said(void **state)
{
    char said[1024];
    int status = child(64, false, "test_map_fault", said, sizeof said);

    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), MAP_FAULT_EXIT);
    assert_string_equal(said, "the store is damaged: restore it\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fault_in_the_mapping_is_said),
        cmocka_unit_test(a_fault_in_the_library_is_said),
        cmocka_unit_test(reading_the_file_is_no_fault),
        cmocka_unit_test(any_other_fault_takes_its_course),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
