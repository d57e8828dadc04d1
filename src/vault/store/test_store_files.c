/* The store and what lies under it: full maps, full disks, files, other processes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "vault/store/store_testing.h"

/* Full */

static int put_big(struct store *s, int i)
{
    static uint8_t big[32768];
    char key[32];
    struct test_txn x;

    snprintf(key, sizeof key, "big/%d", i);
    begin(s, &x);
    assert_int_equal(store_put(x.t, S(key), slice_of(big, sizeof big)), 0);
    return commit(&x);
}

static void full_map_refuses_and_lives_on(void **state)
{
    struct store *s = open_volatile(2 << 20);
    int r = 0, n = 0;
    char last[32];
    struct test_txn x;

    assert_int_equal(put_now(s, "kept", "1"), 0);
    for (; (r = put_big(s, n)) == 0; n++)
        assert_true(n < 1000);
    assert_int_equal(r, -ENOSPC);
    assert_true(n > 10);
    assert_true(holds(s, "kept", "1"));
    assert_int_equal(put_big(s, n), -ENOSPC);
    /* what could not be written counts as written for nobody who comes later */
    begin(s, &x);
    assert_true(sees(x.t, "kept", "1"));
    snprintf(last, sizeof last, "big/%d", n);
    assert_true(sees(x.t, last, NULL));
    assert_int_equal(store_put(x.t, S("kept"), S("3")), 0);
    assert_int_equal(commit(&x), 0);
    /* what takes no more room than before still passes, and so does deleting */
    assert_int_equal(put_now(s, "kept", "2"), 0);
    for (int i = 0; i < n; i++) {
        char key[32];

        snprintf(key, sizeof key, "big/%d", i);
        assert_int_equal(put_now(s, key, NULL), 0);
    }
    for (int i = 0; i < n; i++)
        assert_int_equal(put_big(s, i), 0);
    begin(s, &x);
    assert_int_equal(store_delete_prefix(x.t, S("big/")), 0);
    assert_int_equal(commit(&x), 0);
    assert_true(holds(s, "kept", "2"));
    store_close(s);
}

/* Files */

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
    return remove(path);
}

static int setup_dir(void **state)
{
    char name[] = "/tmp/test-vault-store-XXXXXX";

    if (!mkdtemp(name))
        return -1;
    *state = xstrdup(name);
    return 0;
}

static int teardown_dir(void **state)
{
    nftw(*state, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    free(*state);
    return 0;
}

static struct store *open_dir_of(const char *dir, uint64_t map_bytes)
{
    struct store_conf c = {.dir = dir, .map_bytes = map_bytes};
    struct err e = {0};
    struct store *s = NULL;

    if (store_open(&c, &s, &e) < 0)
        fail_msg("%s", e.msg);
    return s;
}

static struct store *open_dir(const char *dir)
{
    return open_dir_of(dir, TEST_MAP_BYTES);
}

static void what_does_not_grow_passes_in_a_map_made_smaller(void **state)
{
    struct store *s = open_dir_of(*state, 4 << 20);

    for (int i = 0; i < 63; i++)
        assert_int_equal(put_big(s, i), 0);
    store_close(s);
    s = open_dir_of(*state, 5 << 19);
    assert_int_equal(put_big(s, 63), -ENOSPC);
    assert_int_equal(put_big(s, 62), 0);
    for (int i = 0; i < 20; i++) {
        char key[32];

        snprintf(key, sizeof key, "big/%d", i);
        assert_int_equal(put_now(s, key, NULL), 0);
    }
    assert_int_equal(put_big(s, 63), 0);
    store_close(s);
}

static void commits_survive_reopening(void **state)
{
    cleanup_free char *dir = xasprintf("%s/made/here", (char *)*state);
    cleanup_free char *db = xasprintf("%s/store.db", dir);
    struct store *s = open_dir(dir);
    struct store_stats stats;
    struct stat st;

    assert_int_equal(put_now(s, "a", "1"), 0);
    assert_int_equal(put_now(s, "a/y/3/4", "2"), 0);
    assert_int_equal(put_now(s, "a", NULL), 0);
    store_stats(s, &stats);
    assert_int_equal(stats.commits, 3);
    assert_int_equal(stats.batches, 3);
    assert_int_equal(stats.conflicts, 0);
    assert_int_equal(stats.keys, 1);
    assert_true(stats.bytes > 0);
    store_close(s);

    assert_int_equal(stat(dir, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0700);
    assert_int_equal(stat(db, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    s = open_dir(dir);
    assert_true(holds(s, "a", NULL));
    assert_true(holds(s, "a/y/3/4", "2"));
    store_close(s);
}

static void second_user_is_refused(void **state)
{
    struct store *s = open_dir(*state), *other = NULL;
    struct store_conf c = {.dir = *state};
    struct err e = {0};
    int status;

    assert_int_equal(store_open(&c, &other, &e), ERR_IN_USE);
    assert_non_null(strstr(e.msg, *state));
    pid_t child = fork();
    if (child == 0)
        _exit(store_open(&c, &other, NULL) == ERR_IN_USE ? 0 : 1);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    store_close(s);
    store_close(open_dir(*state));
}

/* Puts one key after another and tells each by its number in the pipe, once it is committed. */
static void put_and_tell(const char *dir, int out)
{
    struct store *s = open_dir(dir);
    char key[32];

    for (uint32_t i = 0;; i++) {
        snprintf(key, sizeof key, "n/%" PRIu32, i);
        if (put_now(s, key, key) < 0 || write(out, &i, sizeof i) != sizeof i)
            _exit(1);
    }
}

static void a_killed_process_loses_nothing_it_told(void **state)
{
    uint32_t last = 0;
    char key[32];
    int ends[2], status;

    assert_int_equal(pipe(ends), 0);
    pid_t child = fork();
    if (child == 0)
        put_and_tell(*state, ends[1]);
    close(ends[1]);
    while (last < 200)
        assert_int_equal(read(ends[0], &last, sizeof last), sizeof last);
    assert_int_equal(kill(child, SIGKILL), 0);
    while (read(ends[0], &last, sizeof last) == sizeof last)
        ;
    close(ends[0]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));

    struct store *s = open_dir(*state);
    for (uint32_t i = 0; i <= last; i++) {
        snprintf(key, sizeof key, "n/%" PRIu32, i);
        assert_true(holds(s, key, key));
    }
    store_close(s);
}

static void write_file(const char *dir, const char *bytes, size_t n)
{
    cleanup_free char *path = xasprintf("%s/store.db", dir);
    cleanup_close int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);

    assert_true(fd >= 0);
    assert_int_equal(write(fd, bytes, n), n);
}

/* A power loss may leave any content there. */
static void half_made_files_are_made_anew(void **state)
{
    cleanup_free char *path = xasprintf("%s/store.db.new", (char *)*state);
    cleanup_close int fd = open(path, O_WRONLY | O_CREAT, 0600);

    assert_int_equal(write(fd, "half", 4), 4);
    struct store *s = open_dir(*state);
    assert_int_equal(put_now(s, "a", "1"), 0);
    store_close(s);
    assert_int_equal(access(path, F_OK), -1);
    s = open_dir(*state);
    assert_true(holds(s, "a", "1"));
    store_close(s);
}

static void foreign_and_cut_files_are_refused(void **state)
{
    static char junk[16384];
    cleanup_free char *path = xasprintf("%s/store.db", (char *)*state);
    struct store_conf c = {.dir = *state, .map_bytes = TEST_MAP_BYTES};
    struct err e = {0};
    struct store *s = NULL;
    struct stat st;

    memset(junk, 'j', sizeof junk);
    write_file(*state, junk, sizeof junk);
    assert_int_equal(store_open(&c, &s, &e), ERR_FORMAT);
    assert_int_equal(unlink(path), 0);
    cleanup_free char *readers = xasprintf("%s-lock", path);
    assert_int_equal(unlink(readers), 0);

    s = open_dir(*state);
    assert_int_equal(put_now(s, "a", "1"), 0);
    store_close(s);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(truncate(path, st.st_size - 4096), 0);
    assert_int_equal(store_open(&c, &s, &e), ERR_DATA_DAMAGED);
    assert_non_null(strstr(e.msg, "cut short"));
}

/* A disk without room, as far as a process can make one: files may not grow past a limit. */
static void failing_writes_are_errors_and_pass(void **state)
{
    struct store *s = open_dir(*state);
    struct rlimit before, tight;
    void (*handler)(int) = signal(SIGXFSZ, SIG_IGN);
    int n = 0;

    assert_int_equal(put_now(s, "kept", "1"), 0);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    tight = before;
    tight.rlim_cur = 1 << 20;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &tight), 0);
    while (put_big(s, n) == 0)
        assert_true(++n < 1000);
    int again = put_big(s, n);
    bool readable = holds(s, "kept", "1");
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    signal(SIGXFSZ, handler);

    assert_true(n > 5);
    assert_true(again < 0 && again != -EAGAIN);
    assert_true(readable);
    for (int i = 0; i < 20; i++)
        assert_int_equal(put_big(s, n + i), 0);
    store_close(s);
    s = open_dir(*state);
    assert_true(holds(s, "kept", "1"));
    store_close(s);
}

#define ON_DIR(f) cmocka_unit_test_setup_teardown(f, setup_dir, teardown_dir)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(full_map_refuses_and_lives_on),
        ON_DIR(what_does_not_grow_passes_in_a_map_made_smaller),
        ON_DIR(commits_survive_reopening),
        ON_DIR(second_user_is_refused),
        ON_DIR(a_killed_process_loses_nothing_it_told),
        ON_DIR(half_made_files_are_made_anew),
        ON_DIR(foreign_and_cut_files_are_refused),
        ON_DIR(failing_writes_are_errors_and_pass),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
