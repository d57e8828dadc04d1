#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/file.h"

static int dir; /* a folder of the test's own */
static char dir_name[] = "/tmp/stead-test-file-XXXXXX";

static int make_dir(void **state)
{
    assert_non_null(mkdtemp(dir_name));
    dir = open(dir_name, O_RDONLY | O_DIRECTORY);
    return dir < 0;
}

static int remove_dir(void **state)
{
    close(dir);
    return file_remove_all(AT_FDCWD, dir_name);
}

static void what_is_written_is_read_again(void **state)
{
    cleanup_buf struct buf b;
    struct stat st;

    buf_init(&b, 100);
    assert_int_equal(file_write(dir, "a", SLICE_LIT("first"), 0640), 0);
    assert_int_equal(file_write(dir, "a", SLICE_LIT("second"), 0640), 0);
    assert_int_equal(file_read(dir, "a", &b), 0);
    assert_true(slice_eq_str(buf_slice(&b), "second"));
    assert_int_equal(fstatat(dir, "a", &st, 0), 0);
    assert_int_equal(st.st_mode & 07777, 0640);
    assert_int_equal(file_read(dir, "none", &b), -ENOENT);
}

static void a_name_lasts_by_its_folder(void **state)
{
    assert_int_equal(file_make_dirs(dir, "in/it", 0755), 0);
    assert_int_equal(file_sync_parent(dir, "in"), 0);
    assert_int_equal(file_sync_parent(dir, "in/it//"), 0);
    assert_int_equal(file_sync_parent(dir, "/tmp"), 0);
    assert_int_equal(file_sync_parent(dir, "none/it/"), -ENOENT);
}

static void larger_than_allowed_is_refused(void **state)
{
    cleanup_buf struct buf exact, small;

    buf_init(&exact, 6);
    buf_init(&small, 5);
    assert_int_equal(file_write(dir, "six", SLICE_LIT("sixsix"), 0600), 0);
    assert_int_equal(file_read(dir, "six", &exact), 0);
    assert_int_equal(exact.n, 6);
    assert_int_equal(file_read(dir, "six", &small), -ENOBUFS);
}

static void a_failed_write_leaves_the_old(void **state)
{
    cleanup_buf struct buf b;

    buf_init(&b, 100);
    assert_int_equal(file_make_dirs(dir, "taken/by/folder", 0755), 0);
    assert_int_equal(file_write(dir, "taken", SLICE_LIT("x"), 0600), -EISDIR);
    assert_int_equal(faccessat(dir, "taken/by/folder", F_OK, 0), 0);
}

static void a_replaced_file_leaves_nothing(void **state)
{
    cleanup_buf struct buf b;

    buf_init(&b, 100);
    assert_int_equal(file_write(dir, "new", SLICE_LIT("1"), 0600), 0);
    assert_int_equal(file_replace_unsynced(dir, "new", "name"), 0);
    assert_int_equal(file_write(dir, "new", SLICE_LIT("2"), 0600), 0);
    assert_int_equal(file_replace_unsynced(dir, "new", "name"), 0);
    assert_int_equal(file_read(dir, "name", &b), 0);
    assert_true(slice_eq_str(buf_slice(&b), "2"));
    assert_int_equal(faccessat(dir, "new", F_OK, 0), -1);
    assert_int_equal(file_replace_unsynced(dir, "none", "name"), -ENOENT);
}

static void removal_stays_inside(void **state)
{
    assert_int_equal(file_make_dirs(dir, "keep", 0755), 0);
    assert_int_equal(file_write(dir, "keep/me", SLICE_LIT("x"), 0600), 0);
    assert_int_equal(file_make_dirs(dir, "go/deep/er", 0755), 0);
    assert_int_equal(symlinkat("../../keep", dir, "go/deep/link"), 0);
    assert_int_equal(fchmodat(dir, "go/deep", 0500, 0), 0);
    assert_int_equal(file_remove_all(dir, "go"), 0);
    assert_int_equal(faccessat(dir, "go", F_OK, 0), -1);
    assert_int_equal(faccessat(dir, "keep/me", F_OK, 0), 0);
    assert_int_equal(file_remove_all(dir, "go"), 0);
}

/* Whoever may make folders may nest them deeper than descriptors or the stack last. */
static void folders_of_any_depth_are_removed(void **state)
{
    cleanup_close int top = open(dir_name, O_RDONLY | O_DIRECTORY);
    struct rlimit few = {64 + 40, 4096}, before;
    int at = top;

    for (int i = 0; i < 3000; i++) {
        assert(at >= 0);
        assert_int_equal(mkdirat(at, i % 7 ? "a" : ".removed-0", 0700), 0);
        int next = openat(at, i % 7 ? "a" : ".removed-0", O_RDONLY | O_DIRECTORY);
        if (at != top)
            close(at);
        at = next;
        assert_true(at >= 0);
    }
    close(at);
    getrlimit(RLIMIT_NOFILE, &before);
    few.rlim_max = before.rlim_max;
    setrlimit(RLIMIT_NOFILE, &few);
    assert_int_equal(file_remove_all(top, ".removed-0"), 0);
    setrlimit(RLIMIT_NOFILE, &before);
    assert_int_equal(faccessat(top, ".removed-0", F_OK, 0), -1);
}

static void a_path_without_a_name_is_not_emptied(void **state)
{
    static const char *const paths[] = {"dots/.", "dots/./", "dots/in/..", "dots/in/..//"};

    assert_int_equal(file_make_dirs(dir, "dots/in", 0755), 0);
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        assert_int_equal(file_remove_all(dir, paths[i]), -EINVAL);
        assert_int_equal(faccessat(dir, "dots/in", F_OK, 0), 0);
    }
    assert_int_equal(file_remove_all(dir, "none/at/all"), 0);
    assert_int_equal(file_remove_all(dir, "dots//"), 0);
    assert_int_equal(faccessat(dir, "dots", F_OK, 0), -1);
}

/* In a sticky directory, only a file's owner may remove it. */
static void a_refused_file_is_reported_as_refused(void **state)
{
    if (geteuid() != 0)
        skip();
    assert_int_equal(file_make_dirs(dir, "sticky", 0755), 0);
    assert_int_equal(fchmodat(dir, "sticky", 01777, 0), 0);
    cleanup_close int sticky = openat(dir, "sticky", O_RDONLY | O_DIRECTORY);
    assert_int_equal(file_write(sticky, "roots", SLICE_LIT("x"), 0644), 0);
    assert_int_equal(seteuid(65534), 0);
    int r = file_remove_all(sticky, "roots");
    assert_int_equal(seteuid(0), 0);
    assert_int_equal(r, -EPERM);
}

#define NO_NAMESPACE 77

static const struct mount_case {
    const char *source, *target, *path;
    bool no_statx, no_proc;
    const char *message;
} mount_cases[] = {
    {"keep", "go/in", "go", .message = "remove 'go/in': it is a mount point"},
    {"keep", "go/in", "go/in", .message = "remove 'go/in': it is a mount point"},
    {"keep", "go", "go/", .message = "remove 'go/': it is a mount point"},
    {"keep/me", "go/in/file", "go/",
     .message = "remove 'go/in/file': it is a mount point, or in use"},
    {"keep", "go/in", "go", .no_statx = true, .message = "remove 'go/in': it is a mount point"},
    {"keep", "go", "go", .no_statx = true, .message = "remove 'go': it is a mount point"},
    {"keep", "go/in", "go", .no_statx = true, .no_proc = true,
     .message = "remove 'go': without statx or /proc, mount points cannot be detected"},
};

static bool refuse_statx(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_statx, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {ARRAY_LEN(code), code};

    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

/* Runs in a child, whose mounts end with it. Returns its exit status. */
static int remove_with_a_mount(const struct mount_case *c)
{
    struct err e = {0};

    if (unshare(CLONE_NEWNS | (geteuid() ? CLONE_NEWUSER : 0)) < 0 ||
        mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 || (c->no_statx && !refuse_statx()))
        return NO_NAMESPACE;
    if (chdir(dir_name) < 0 || mount(c->source, c->target, NULL, MS_BIND, NULL) < 0 ||
        (c->no_proc && mount("keep", "/proc", NULL, MS_BIND, NULL) < 0))
        return 2;
    if (file_remove_tree(AT_FDCWD, c->path, &e) < 0 && strcmp(e.msg, c->message) == 0)
        return 0;
    fprintf(stderr, "expected \"%s\", got \"%s\"\n", c->message, e.msg);
    return 1;
}

static void removal_enters_no_mount(void **state)
{
    for (size_t i = 0; i < ARRAY_LEN(mount_cases); i++) {
        int status;

        assert_int_equal(file_make_dirs(dir, "keep", 0755), 0);
        assert_int_equal(file_write(dir, "keep/me", SLICE_LIT("x"), 0600), 0);
        assert_int_equal(file_make_dirs(dir, "go/in", 0755), 0);
        assert_int_equal(file_write(dir, "go/in/file", SLICE_LIT("x"), 0600), 0);
        pid_t child = fork();
        if (child == 0)
            _exit(remove_with_a_mount(&mount_cases[i]));
        assert_int_equal(waitpid(child, &status, 0), child);
        if (WEXITSTATUS(status) == NO_NAMESPACE)
            skip();
        assert_int_equal(faccessat(dir, "keep/me", F_OK, 0), 0);
        assert_int_equal(status, 0);
    }
}

static void a_lock_is_waited_for(void **state)
{
    cleanup_close int mine = open(dir_name, O_RDONLY | O_DIRECTORY);
    int theirs = open(dir_name, O_RDONLY | O_DIRECTORY);

    assert_int_equal(file_lock(theirs, 0), 0);
    assert_int_equal(file_lock(mine, 50), -EWOULDBLOCK);
    pid_t child = fork(); /* has theirs as well, as a process that is ending has */
    if (child == 0) {
        usleep(200 * 1000);
        _exit(0);
    }
    close(theirs);
    assert_int_equal(file_lock(mine, 0), -EWOULDBLOCK);
    assert_int_equal(file_lock(mine, 30000), 0);
    assert_int_equal(waitpid(child, NULL, 0), child);
}

static void a_large_file_is_emptied_only_by_its_last_user(void **state)
{
    enum { NAME, READER, NOBODY };
    const off_t size = (9 << 20) + 1;

    for (int other = NAME; other <= NOBODY; other++) {
        const int fd = openat(dir, "large", O_RDWR | O_CREAT, 0600);
        cleanup_close int path = openat(dir, "large", O_PATH); /* This is no use of the file. */
        cleanup_close int reader = openat(dir, "large", O_RDONLY);
        struct stat st;

        assert(fd >= 0 && path >= 0);
        assert_int_equal(ftruncate(fd, size), 0);
        if (other != READER)
            close(take_fd(&reader));
        if (other != NAME)
            assert_int_equal(unlinkat(dir, "large", 0), 0);
        file_close_large(fd);
        assert_int_equal(fcntl(fd, F_GETFD), -1);
        assert_int_equal(fstat(path, &st), 0);
        assert_int_equal(st.st_size, other == NOBODY ? 0 : size);
    }
}

static void a_listing_tells_its_end_from_a_failure(void **state)
{
    int failure = 0;

    assert_int_equal(file_make_dirs(dir, "listed/only", 0700), 0);
    const int fd = file_open_subdir(dir, "listed");
    assert(fd >= 0);
    DIR *listed = fdopendir(fd);
    assert(listed);
    errno = EPERM;
    assert_string_equal(file_next_entry(listed, &failure)->d_name, "only");
    assert_null(file_next_entry(listed, &failure));
    assert_int_equal(failure, 0);

    /* The descriptor is replaced by one that cannot be listed. */
    cleanup_close int other = open("/dev/null", O_RDONLY | O_CLOEXEC);
    assert(other >= 0);
    assert_int_equal(dup2(other, fd), fd);
    assert_null(file_next_entry(listed, &failure));
    assert_int_equal(failure, -ENOTDIR);
    failure = -EPERM;
    assert_null(file_next_entry(listed, &failure));
    assert_int_equal(failure, -EPERM);
    closedir(listed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_written_is_read_again),
        cmocka_unit_test(a_name_lasts_by_its_folder),
        cmocka_unit_test(larger_than_allowed_is_refused),
        cmocka_unit_test(a_failed_write_leaves_the_old),
        cmocka_unit_test(a_replaced_file_leaves_nothing),
        cmocka_unit_test(a_listing_tells_its_end_from_a_failure),
        cmocka_unit_test(removal_stays_inside),
        cmocka_unit_test(folders_of_any_depth_are_removed),
        cmocka_unit_test(a_path_without_a_name_is_not_emptied),
        cmocka_unit_test(a_refused_file_is_reported_as_refused),
        cmocka_unit_test(removal_enters_no_mount),
        cmocka_unit_test(a_lock_is_waited_for),
        cmocka_unit_test(a_large_file_is_emptied_only_by_its_last_user),
    };
    return cmocka_run_group_tests_name("file", tests, make_dir, remove_dir);
}
