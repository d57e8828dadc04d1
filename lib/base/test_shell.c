#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/clock.h"
#include "base/shell.h"

static void a_command_is_known_by_its_end(void **state)
{
    static const struct {
        const char *command, *out, *error;
    } cases[] = {
        {"echo a; echo b >&2", "a\nb\n", ""},
        {"cat", "", ""},
        {"echo why; exit 3", "why\n", "exit status 3"},
        {"kill -9 $$", "", "signal: Killed"},
        {"kill -PIPE $$", "", "signal: Broken pipe"},
        {"no-such-program 2>/dev/null", "", "exit status 127"},
        {"echo x; sleep 100 & ", "x\n", ""}, /* what goes on behind it is not waited for */
        {"sleep 100", "", "took longer than 3s"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        struct buf out;
        buf_init(&out, 1000);
        int r = shell_run(cases[i].command, 3 * NS_PER_S, -1, &out, &e);
        assert_string_equal(e.msg, cases[i].error);
        assert_int_equal(r, *cases[i].error ? ERR_CONFIG : 0);
        assert_string_equal(buf_cstr(&out), cases[i].out);
        buf_deinit(&out);
    }
}

static void long_outputs_are_cut_and_the_command_ends_well(void **state)
{
    struct err e = {0};
    struct buf out;

    buf_init(&out, 100);
    assert_int_equal(shell_run("yes | head -c 1000000", UINT64_MAX, -1, &out, &e), 0);
    assert_int_equal(out.n, 100);
    buf_deinit(&out);
}

static void a_signal_is_not_kept_waiting(void **state)
{
    struct err e = {0};
    struct buf out;
    int ends[2];

    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], "x", 1), 1);
    buf_init(&out, 100);
    assert_int_equal(shell_run("sleep 2", UINT64_MAX, ends[0], &out, &e), -EINTR);
    buf_deinit(&out);
    close(ends[0]);
    close(ends[1]);
}

static void a_quoted_word_is_taken_literally(void **state)
{
    static const char *const words[] = {"", "a b", "it's", "''", "$HOME; `true` \\ \" *\n"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        cleanup_buf struct buf command = {.max = 100}, out = {.max = 100};

        buf_append_str(&command, "printf %s ");
        assert_int_equal(shell_quote(&command, slice_str(words[i])), 0);
        assert_int_equal(shell_run(buf_cstr(&command), UINT64_MAX, -1, &out, NULL), 0);
        assert_string_equal(buf_cstr(&out), words[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_command_is_known_by_its_end),
        cmocka_unit_test(long_outputs_are_cut_and_the_command_ends_well),
        cmocka_unit_test(a_signal_is_not_kept_waiting),
        cmocka_unit_test(a_quoted_word_is_taken_literally),
    };

    signal(SIGPIPE, SIG_IGN); /* as the programs do */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
