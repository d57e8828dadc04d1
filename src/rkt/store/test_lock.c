#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/util.h"
#include "rkt/store/lock.h"

static FILE *file;
static char path[64];

/* In memory: on a busy disk one step of work can take longer than all the patience. */
static int set_up(void **state)
{
    file = fdopen(memfd_create("lock", MFD_CLOEXEC), "r+");
    snprintf(path, sizeof(path), "/proc/%d/fd/%d", getpid(), file ? fileno(file) : -1);
    return !file;
}

static int tear_down(void **state)
{
    return fclose(file);
}

static int grow(int step)
{
    return truncate(path, step);
}

static int shrink(int step)
{
    return truncate(path, 1000 - step);
}

static int touch(int step)
{
    return utimensat(AT_FDCWD, path, NULL, 0);
}

/* A process that has locked the file when this returns. It works on it every 20 ms, steps times,
 * and ends after that; without work it never does. */
static pid_t start_holder(int (*work)(int step), int steps)
{
    int ready[2];
    char c;

    assert_int_equal(pipe(ready), 0);
    pid_t pid = fork();
    if (pid == 0) {
        int fd = open(path, O_RDONLY);
        if (fd < 0 || flock(fd, LOCK_EX) < 0 || write(ready[1], "", 1) != 1)
            _exit(1);
        while (!work)
            pause();
        for (int i = 1; i <= steps; i++)
            if (usleep(20000) < 0 || work(i) < 0)
                _exit(1);
        _exit(0);
    }
    assert_int_equal(read(ready[0], &c, 1), 1);
    close(ready[0]);
    close(ready[1]);
    return pid;
}

static void a_lock_held_too_long_is_an_error_that_names_the_holder(void **state)
{
    struct err e = {0};
    pid_t pid = start_holder(NULL, 0);
    cleanup_free char *words = xasprintf("process %d of user ", pid);

    assert_int_equal(lock_wait(fileno(file), LOCK_SH, "x/y", 50, &e), ERR_IN_USE);
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    assert_non_null(strstr(e.msg, "'x/y'"));
    assert_non_null(strstr(e.msg, words));
    assert_int_equal(lock_wait(fileno(file), LOCK_EX, "x/y", 0, &e), 0);
}

static void who_works_on_the_file_is_waited_for(void **state)
{
    int (*const works[])(int) = {grow, shrink, touch};
    struct err e = {0};

    for (size_t i = 0; i < ARRAY_LEN(works); i++) {
        pid_t pid = start_holder(works[i], 40);
        assert_int_equal(lock_wait(fileno(file), LOCK_EX, "x", 400, &e), 0); /* of 800 */
        assert_int_equal(flock(fileno(file), LOCK_UN), 0);
        waitpid(pid, NULL, 0);
    }
}

static void a_folder_that_changes_is_no_reason_to_wait(void **state)
{
    struct err e = {0};

    snprintf(path, sizeof(path), "/tmp/test-lock-XXXXXX");
    assert_non_null(mkdtemp(path));
    cleanup_close int fd = open(path, O_RDONLY | O_DIRECTORY);
    pid_t pid = start_holder(touch, 100);
    int r = lock_wait(fd, LOCK_SH, "x", 200, &e); /* of 2000 */
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    rmdir(path);
    assert_int_equal(r, ERR_IN_USE);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(a_lock_held_too_long_is_an_error_that_names_the_holder),
        T(who_works_on_the_file_is_waited_for),
        T(a_folder_that_changes_is_no_reason_to_wait),
    };
    return cmocka_run_group_tests_name("lock", tests, NULL, NULL);
}
