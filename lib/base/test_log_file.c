#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "base/log_file.h"

static char dir[64];

static int setup(void **state)
{
    (void)snprintf(dir, sizeof dir, "/tmp/test_log_file_XXXXXX");
    log_setup(LOG_INFO, LOG_KV, STDERR_FILENO);
    return mkdtemp(dir) ? 0 : -1;
}

/* How many files there are; one that is not asked for by name is removed with remove. */
static int count(bool remove)
{
    DIR *d = opendir(dir);
    int n = 0;

    assert(d);
    for (struct dirent *i = readdir(d); i; i = readdir(d)) {
        cleanup_free char *path = xasprintf("%s/%s", dir, i->d_name);
        if (i->d_name[0] == '.')
            continue;
        n++;
        if (remove)
            unlink(path);
    }
    closedir(d);
    return n;
}

static int teardown(void **state)
{
    count(true);
    return rmdir(dir);
}

static off_t size_of(const char *name)
{
    cleanup_free char *path = xasprintf("%s/%s", dir, name);
    struct stat st;

    return stat(path, &st) == 0 ? st.st_size : -1;
}

static struct log_file *open_at(const char *name, int64_t bytes, int64_t files)
{
    cleanup_free char *path = xasprintf("%s/%s", dir, name);
    struct log_file_conf c = {path,          "vault", LOG_ROTATE_RENAME, (uint64_t)bytes,
                              60 * NS_PER_S, files};
    struct log_file *f;
    struct err e;

    assert_int_equal(log_file_open(&c, NS_PER_S, &f, &e), 0);
    return f;
}

static void lines_go_to_the_file_until_it_is_closed(void **state)
{
    static const char *const names[][2] = {
        {"", "vault.log"}, {"a", "a.log"}, {"b.txt", "b.txt"}, {NULL, NULL}};

    for (size_t i = 0; names[i][1]; i++) {
        struct log_file *f = open_at(names[i][0], 0, 0);
        log_info("test", "a line");
        off_t n = size_of(names[i][1]);
        assert_true(n > 0);
        log_file_close(f);
        log_info("test", "another");
        assert_int_equal(size_of(names[i][1]), n);
    }
    struct log_file_conf c = {.path = "/nowhere/at/all", .default_name = "vault"};
    struct log_file *f;
    struct err e;
    assert_int_equal(log_file_open(&c, 0, &f, &e), -ENOENT);
    assert_non_null(strstr(e.msg, "open log_file '/nowhere/at/all.log'"));
}

static void a_file_that_is_full_or_old_is_put_away(void **state)
{
    struct log_file *f = open_at("v.log", 100, 0);

    log_file_rotate(f, 100 * NS_PER_S); /* old, but there is nothing in it */
    assert_int_equal(count(false), 1);
    log_info("test", "a");
    log_file_rotate(f, 2 * NS_PER_S);
    assert_int_equal(count(false), 1);
    log_info("test", "a line that makes more than a hundred bytes, together with the other one");
    log_file_rotate(f, 3 * NS_PER_S);
    assert_int_equal(size_of("v.log"), 0);
    assert_true(size_of("v-0000000003000000000.log") > 100);
    log_info("test", "b");
    log_file_rotate(f, 63 * NS_PER_S);
    assert_int_equal(count(false), 2);
    log_file_rotate(f, 64 * NS_PER_S);
    assert_true(size_of("v-0000000064000000000.log") > 0);
    log_file_close(f);
}

static void the_newest_old_files_are_kept(void **state)
{
    struct log_file *f = open_at("v.log", 1, 2);

    for (uint64_t s = 8; s < 13; s++) {
        log_info("test", "a line");
        log_file_rotate(f, s * NS_PER_S);
    }
    assert_int_equal(count(false), 3);
    assert_true(size_of("v-0000000011000000000.log") > 0 &&
                size_of("v-0000000012000000000.log") > 0);
    log_file_close(f);
    f = open_at("v.log", 1, -1);
    log_info("test", "a line");
    log_file_rotate(f, 13 * NS_PER_S);
    assert_int_equal(count(false), 1);
    log_file_close(f);
}

static void rotated_files_expire_while_nothing_is_logged(void **state)
{
    cleanup_free char *path = xasprintf("%s/e", dir);
    const struct log_file_conf c = {path, "etcd", .max_bytes = 1, .keep_days = 1,
                                    .exact_name = true};
    struct log_file *f;

    assert_int_equal(log_file_open(&c, NS_PER_S, &f, NULL), 0);
    log_info("test", "a line");
    log_file_rotate(f, 2 * NS_PER_S);
    log_file_rotate(f, NS_PER_S); /* The clock has been set back. */
    log_file_rotate(f, 86401 * NS_PER_S);
    assert_true(size_of("e-0000000002000000000") > 0);
    log_file_rotate(f, 86402 * NS_PER_S);
    assert_int_equal(count(false), 1);
    assert_int_equal(size_of("e"), 0);
    log_file_close(f);
}

static void a_file_that_cannot_be_put_away_is_left_for_an_hour(void **state)
{
    struct log_file *f = open_at("v.log", 1, 0);
    cleanup_free char *in_its_way = xasprintf("%s/v-0000000002000000000.log", dir);

    assert_int_equal(mkdir(in_its_way, 0700), 0);
    log_info("test", "a line");
    log_file_rotate(f, 2 * NS_PER_S);
    log_file_rotate(f, 3601 * NS_PER_S);
    assert_int_equal(rmdir(in_its_way), 0);
    assert_int_equal(count(false), 1);
    log_file_rotate(f, 3602 * NS_PER_S);
    assert_int_equal(count(false), 2);
    log_file_close(f);
}

static void somebody_else_may_move_the_file(void **state)
{
    struct log_file *f = open_at("v.log", 0, 0);
    cleanup_free char *from = xasprintf("%s/v.log", dir), *to = xasprintf("%s/v.log.1", dir);

    assert_int_equal(rename(from, to), 0);
    log_info("test", "a line");
    assert_int_equal(size_of("v.log"), -1);
    log_file_reopen(f);
    log_info("test", "a line");
    assert_true(size_of("v.log") > 0);
    log_file_close(f);
}

static void files_of_others_are_not_removed(void **state)
{
    static const char *const names[] = {"v-2024.log", "v-0000000001000000000.log.gz",
                                        "w-0000000001000000000.log"};
    struct log_file *f = open_at("v.log", 1, -1);

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        cleanup_free char *path = xasprintf("%s/%s", dir, names[i]);
        assert_int_equal(file_write(AT_FDCWD, path, SLICE_EMPTY, 0600), 0);
    }
    log_info("test", "a line");
    log_file_rotate(f, 2 * NS_PER_S);
    assert_int_equal(size_of("v.log"), 0);
    assert_int_equal(count(false), 1 + ARRAY_LEN(names));
    log_file_close(f);
}

static void the_log_creates_the_next_file_before_a_line(void **state)
{
    static const struct {
        uint64_t max_bytes, max_age_ns;
        int64_t max_files;
        int files;
    } cases[] = {
        {0, 0, 0, 1}, {1, 0, 0, 4}, {1, 0, 2, 3}, {1, 0, -1, 1}, {0, 3600 * NS_PER_S, 0, 2}};
    cleanup_free char *path = xasprintf("%s/", dir);

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct log_file_conf c = {path,
                                        "c",
                                        LOG_ROTATE_CREATE,
                                        cases[i].max_bytes,
                                        cases[i].max_age_ns,
                                        cases[i].max_files};
        struct log_file *f;

        assert_int_equal(log_file_open(&c, NS_PER_S, &f, NULL), 0);
        assert_int_equal(size_of("c-0000000001000000000.log"), 0);
        for (int n = 0; n < 4; n++)
            log_info("test", "a line");
        log_file_close(f);
        assert_int_equal(count(true), cases[i].files);
    }
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(lines_go_to_the_file_until_it_is_closed),
        T(a_file_that_is_full_or_old_is_put_away),
        T(the_newest_old_files_are_kept),
        T(rotated_files_expire_while_nothing_is_logged),
        T(a_file_that_cannot_be_put_away_is_left_for_an_hour),
        T(somebody_else_may_move_the_file),
        T(files_of_others_are_not_removed),
        T(the_log_creates_the_next_file_before_a_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
