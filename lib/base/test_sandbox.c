#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <linux/filter.h>
#include <linux/landlock.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "base/file.h"
#include "base/process.h"
#include "base/sandbox.h"

/* A sandbox cannot be left again, so each case runs in a child, whose exit status is the line that
 * failed. */
#define EXPECT(condition)                                                                          \
    do {                                                                                           \
        if (!(condition))                                                                          \
            _exit(__LINE__);                                                                       \
    } while (0)

static void run_in_child(void (*body)(uint32_t), uint32_t argument)
{
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    print_message("with a sanitizer, the sandbox would refuse calls that it needs\n");
    skip();
#endif
    if (syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION) < 0) {
        print_message("this kernel or the emulator has no Landlock\n");
        skip();
    }
    cleanup_free char *dir = xasprintf("%s/sandbox-XXXXXX", getenv("TMPDIR") ?: "/tmp");

    assert_non_null(mkdtemp(dir));
    const pid_t child = fork();

    if (child == 0) {
        EXPECT(chdir(dir) == 0);
        body(argument);
        _exit(0);
    }
    const int status = process_wait(child);

    assert_int_equal(file_remove_all(AT_FDCWD, dir), 0);
    assert_int_equal(process_exit_code(status), 0);
}

static int write_file(const char *path)
{
    return file_write(AT_FDCWD, path, SLICE_LIT("x"), 0600);
}

static bool may_execute(void)
{
    char *const none[] = {NULL};

    return execve("", none, none) < 0 && errno != EPERM;
}

static void use_missing_directory(uint32_t unused)
{
    EXPECT(mkdir("var", 0700) == 0 && mkdir("run", 0700) == 0 && write_file("run/old") == 0);
    sandbox_enter(&(struct sandbox_conf){.directory = "var/a/b/", .socket = "run/socket"});
    EXPECT(file_make_dirs(AT_FDCWD, "var/a/b", 0700) == 0);
    EXPECT(write_file("var/a/b/file") == 0 && write_file("var/a/b/file") == 0);
    EXPECT(mknod("run/socket", S_IFSOCK | 0600, 0) == 0 && unlink("run/socket") == 0);
    EXPECT(write_file("run/file") == -EACCES && write_file("file") == -EACCES);
    EXPECT(open("run/old", O_WRONLY | O_CLOEXEC) < 0 && symlink("/", "var/link") < 0);
}

static void only_the_named_paths_are_written_even_if_they_are_made_later(void **state)
{
    run_in_child(use_missing_directory, 0);
}

static void use_linked_directory(uint32_t unused)
{
    EXPECT(mkdir("var", 0700) == 0 && mkdir("disk", 0700) == 0 && mkdir("links", 0700) == 0);
    EXPECT(symlink("../disk", "var/state") == 0 && symlink("../disk", "links/a") == 0);
    sandbox_enter(
        &(struct sandbox_conf){.directory = "var/state", .socket = "", .pruned = "links"});
    EXPECT(write_file("var/state/file") == 0 && write_file("file") == -EACCES);
    EXPECT(unlink("links/a") == 0 && write_file("links/a") == -EACCES);
}

static void a_directory_may_be_a_link(void **state)
{
    run_in_child(use_linked_directory, 0);
}

static void enter_without_landlock(uint32_t action)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_capset, 1, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_landlock_create_ruleset, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, action), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    const struct sock_fprog filter = {ARRAY_LEN(code), code};

    EXPECT(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    EXPECT(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0 && may_execute());
    sandbox_enter(&(struct sandbox_conf){0});
    EXPECT(!may_execute() && prctl(PR_GET_DUMPABLE) == 0);
    EXPECT(write_file("file") == (action == SECCOMP_RET_ALLOW ? -EACCES : 0));
}

/* The four seccomp actions simulate an old kernel, an old systemd unit of ours, somebody else's
 * unit, and our present unit. */
static void what_a_filter_or_the_kernel_refuses_is_left_out(void **state)
{
    run_in_child(enter_without_landlock, SECCOMP_RET_ERRNO | ENOSYS);
    run_in_child(enter_without_landlock, SECCOMP_RET_ERRNO | EPERM);
    run_in_child(enter_without_landlock, SECCOMP_RET_KILL_PROCESS);
    run_in_child(enter_without_landlock, SECCOMP_RET_ALLOW);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_named_paths_are_written_even_if_they_are_made_later),
        cmocka_unit_test(a_directory_may_be_a_link),
        cmocka_unit_test(what_a_filter_or_the_kernel_refuses_is_left_out),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
