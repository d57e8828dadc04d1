#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/process.h"

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})
#define SH(text)  LIST("sh", "-c", text)
#define LONG_NS   (60 * NS_PER_S) /* A time limit that no passing test reaches. */

static const struct process_limits patient = {.timeout_ns = LONG_NS};

static void expect_output(struct process_conf c, const char *expected)
{
    cleanup_buf struct buf out = {.max = 1000};
    struct process_result result;

    c.output = c.output ?: PROCESS_CAPTURE_STDOUT;
    assert_int_equal(process_run(&c, &patient, &out, &result, NULL), 0);
    assert_string_equal(buf_cstr(&out), expected);
    assert_true(result.status == 0 && !result.timed_out && !result.truncated);
}

static void the_child_gets_what_is_configured(void **state)
{
    static const uint8_t megabyte[1 << 20];
    const struct {
        struct process_conf conf;
        const char *out;
    } cases[] = {
        {{.argv = LIST("printf", "%s|", "a b", "$HOME")}, "a b|$HOME|"},
        {{.argv = LIST("name", "-c", "echo $0"), .path = "/bin/sh"}, "name\n"},
        {{.argv = LIST("cat")}, ""},
        {{.argv = LIST("cat"), .input = slice_str("text")}, "text"},
        {{.argv = LIST("wc", "-c"), .input = slice_of(megabyte, sizeof megabyte)}, "1048576\n"},
        {{.argv = SH("echo $OURS $MORE"), .env_extra = LIST("MORE=2")}, "1 2\n"},
        {{.argv = LIST("env"), .env = LIST("A=1", "AB=2"), .env_extra = LIST("A=3")},
         "AB=2\nA=3\n"},
        {{.argv = SH("pwd -P"), .dir = "/proc"}, "/proc\n"},
        {{.argv = SH("echo a; echo b >&2"), .output = PROCESS_CAPTURE_BOTH}, "a\nb\n"},
    };

    setenv("OURS", "1", 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        expect_output(cases[i].conf, cases[i].out);
}

static void descriptors_are_passed_only_on_request(void **state)
{
    const char *const *list = SH("for n in 3 9; do test -e /proc/$$/fd/$n && echo $n; done; true");
    cleanup_close int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
    assert(null >= 0);
    cleanup_close int nine = dup2(null, 9);

    expect_output((struct process_conf){.argv = list}, "");
    expect_output((struct process_conf){.argv = list, .fd3 = &null}, "3\n");
    expect_output((struct process_conf){.argv = SH("readlink /proc/self/fd/2"),
                                        .stdio = (int[]){-1, -1, null}},
                  "/dev/null\n");
    expect_output((struct process_conf){.argv = list, .fd3 = &null, .inherit_fds = true}, "3\n9\n");
}

static void closed_standard_descriptors_are_not_mixed_up(void **state)
{
    cleanup_close int saved = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 10);

    assert(saved >= 0);
    close(STDIN_FILENO);
    expect_output((struct process_conf){.argv = LIST("cat"), .input = slice_str("x")}, "x");
    dup2(saved, STDIN_FILENO);
}

static void the_child_starts_with_clean_signals(void **state)
{
    const struct {
        const char *const *argv;
        int code;
    } cases[] = {{SH("kill -USR1 $$"), 128 + SIGUSR1},
                 {SH("kill -PIPE $$"), 128 + SIGPIPE},
                 {SH("exit 3"), 3}};
    sigset_t usr1, before, after;
    pid_t pid;

    sigemptyset(&usr1);
    sigaddset(&usr1, SIGUSR1);
    sigprocmask(SIG_BLOCK, &usr1, &before);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(process_start(&(struct process_conf){.argv = cases[i].argv}, &pid, NULL),
                         0);
        assert_int_equal(process_exit_code(process_wait(pid)), cases[i].code);
    }
    sigprocmask(SIG_SETMASK, &before, &after);
    assert_true(sigismember(&after, SIGUSR1) && !sigismember(&after, SIGTERM));
}

/* An emulator turns vfork into fork, so a child cannot tell its parent why it has failed. */
static bool vfork_shares_memory(void)
{
    static volatile bool is_shared;
    /* NOLINTBEGIN(*vfork,*Vfork,cert-msc*,bugprone-unsafe-functions) */
    const pid_t child = vfork();

    if (child == 0) {
        is_shared = true;
        _exit(0);
    }
    /* NOLINTEND(*vfork,*Vfork,cert-msc*,bugprone-unsafe-functions) */
    assert_int_equal(waitpid(child, NULL, 0), child);
    return is_shared;
}

static void a_failure_to_start_is_an_error_and_leaves_no_child(void **state)
{
    const struct {
        struct process_conf conf;
        int code;
        const char *message;
    } cases[] = {
        {{.argv = LIST("no-such-program")}, -ENOENT, "run no-such-program: "},
        {{.argv = LIST("x"), .path = "/dev/null"}, -EACCES, "run /dev/null: "},
        {{.argv = LIST("true"), .dir = "/dev/null"}, -ENOTDIR, "enter '/dev/null': "},
    };
    struct err e;
    pid_t pid;

    if (!vfork_shares_memory()) {
        print_message("the emulator has no vfork\n");
        skip();
    }
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(process_start(&cases[i].conf, &pid, &e), cases[i].code);
        assert_non_null(strstr(e.msg, cases[i].message));
        assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
    }
}

static void output_is_cut_at_its_limit(void **state)
{
    const struct {
        const char *bytes;
        bool truncated;
    } cases[] = {{"100", false}, {"101", true}, {"1000000", true}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct process_conf c = {.argv = LIST("head", "-c", cases[i].bytes, "/dev/zero"),
                                       .output = PROCESS_CAPTURE_STDOUT};
        cleanup_buf struct buf out = {.max = 100};
        struct process_result result;

        assert_int_equal(process_run(&c, &patient, &out, &result, NULL), 0);
        assert_true(result.status == 0 && out.n == 100);
        assert_int_equal(result.truncated, cases[i].truncated);
    }
}

static void the_time_limit_stops_the_whole_group(void **state)
{
    static const int signals[] = {0, SIGTERM};

    for (size_t i = 0; i < ARRAY_LEN(signals); i++) {
        const struct process_limits limits = {100 * NS_PER_MS, signals[i], LONG_NS};
        struct process_result result;
        int ends[2];

        assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
        const struct process_conf c = {
            .argv = SH("sleep 100 & wait"), .own_group = true, .fd3 = &ends[1]};
        assert_int_equal(process_run(&c, &limits, NULL, &result, NULL), 0);
        assert_true(result.timed_out);
        assert_int_equal(process_exit_code(result.status), 128 + (signals[i] ?: SIGKILL));
        /* The pipe reports its end only when every process of the group has exited. */
        close(ends[1]);
        assert_int_equal(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, 20000), 1);
        close(ends[0]);
    }
}

static void a_child_that_ignores_the_signal_is_killed_after_the_grace(void **state)
{
    const struct process_conf c = {.argv = LIST("sleep", "100")};
    pid_t pid;

    assert_int_equal(process_start(&c, &pid, NULL), 0);
    cleanup_close int fd = process_watch(pid);
    struct pollfd end = {fd, POLLIN, 0};
    assert_false(process_ends_within(pid, 0));
    assert_int_equal(poll(&end, 1, 0), 0);
    assert_true(process_stop(pid, false, SIGWINCH, 20 * NS_PER_MS));
    assert_true(process_ends_within(pid, PROCESS_NO_TIMEOUT));
    assert_int_equal(poll(&end, 1, 0), 1);
    assert_int_equal(process_exit_code(process_wait(pid)), 128 + SIGKILL);

    assert_int_equal(process_start(&c, &pid, NULL), 0);
    assert_false(process_stop(pid, false, SIGTERM, LONG_NS));
    assert_int_equal(process_exit_code(process_wait(pid)), 128 + SIGTERM);
    assert_int_equal(process_wait(pid), -ECHILD);
}

static void *start_dependent_child(void *ret_pid)
{
    const struct process_conf c = {.argv = LIST("sleep", "20"), .parent_death_signal = SIGTERM};

    return process_start(&c, ret_pid, NULL) == 0 ? ret_pid : NULL;
}

static void a_child_can_end_with_its_parent(void **state)
{
    pthread_t thread;
    void *started;
    pid_t pid;

    assert_int_equal(pthread_create(&thread, NULL, start_dependent_child, &pid), 0);
    assert_int_equal(pthread_join(thread, &started), 0);
    assert_non_null(started);
    assert_int_equal(process_exit_code(process_wait(pid)), 128 + SIGTERM);
}

static void the_status_is_known_in_a_program_that_inherited_an_ignored_sigchld(void **state)
{
    const struct process_conf conf = {.argv = SH("exit 3")};
    struct process_result result;

    assert_true(signal(SIGCHLD, SIG_IGN) != SIG_ERR);
    assert_int_equal(process_run(&conf, &patient, NULL, &result, NULL), 0);
    assert_int_equal(process_exit_code(result.status), 3);
}

static void a_caught_signal_is_read_from_the_descriptor(void **state)
{
    static const int caught[] = {0, -1, SIGUSR2};
    struct signalfd_siginfo info = {0};
    sigset_t before;

    sigprocmask(SIG_BLOCK, NULL, &before);
    cleanup_close int fd = process_catch_signals(caught, ARRAY_LEN(caught), SFD_NONBLOCK);
    assert_int_equal(fcntl(fd, F_GETFD), FD_CLOEXEC);
    assert_true(fcntl(fd, F_GETFL) & O_NONBLOCK);
    assert_int_equal(raise(SIGUSR2), 0);
    assert_int_equal(read(fd, &info, sizeof info), sizeof info);
    assert_int_equal(info.ssi_signo, SIGUSR2);
    sigprocmask(SIG_SETMASK, &before, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_child_gets_what_is_configured),
        cmocka_unit_test(descriptors_are_passed_only_on_request),
        cmocka_unit_test(closed_standard_descriptors_are_not_mixed_up),
        cmocka_unit_test(the_child_starts_with_clean_signals),
        cmocka_unit_test(a_failure_to_start_is_an_error_and_leaves_no_child),
        cmocka_unit_test(output_is_cut_at_its_limit),
        cmocka_unit_test(the_time_limit_stops_the_whole_group),
        cmocka_unit_test(a_child_that_ignores_the_signal_is_killed_after_the_grace),
        cmocka_unit_test(a_child_can_end_with_its_parent),
        cmocka_unit_test(the_status_is_known_in_a_program_that_inherited_an_ignored_sigchld),
        cmocka_unit_test(a_caught_signal_is_read_from_the_descriptor),
    };

    (void)signal(SIGPIPE, SIG_IGN); /* Ignore SIGPIPE, as the real programs do. */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
