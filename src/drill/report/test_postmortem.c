#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "drill/experiment/document.h"
#include "drill/report/postmortem.h"

#define AT(second) "'2030-01-01T00:00:" second "+00:00'"
#define PROBE(name, met, second)                                                                   \
    "{activity: {name: " name "}, tolerance_met: " met ", end: " AT(second) "}"

/* clang-format off */
static const char journal[] =
    "experiment: {title: '# <b>', steady-state-hypothesis: {probes: [{name: p}, {name: q}]}}\n"
    "start: " AT("00") "\n"
    "stead: {outcome: deviated, faults: [{name: f, fault: stop, machine: m, state: undone, start: " AT("10") ", end: " AT("30") "}]}\n"
    "steady_states:\n"
    "  during:\n"
    "  - {steady_state_met: false, probes: [" PROBE("p", "false", "05") "]}\n"
    "  - {steady_state_met: false, probes: [" PROBE("p", "false", "12") "]}\n"
    "  - {steady_state_met: true, probes: [" PROBE("p", "true", "13") ", " PROBE("q", "true", "14") "]}\n"
    "  - {steady_state_met: false, probes: [" PROBE("p", "false", "15") "]}\n"
    "  - {steady_state_met: false, probes: [" PROBE("p", "true", "17") ", " PROBE("q", "false", "18") "]}\n"
    "run:\n"
    "- {activity: {name: \"a|b\\nc\"}, status: succeeded, start: " AT("20") ", duration: 1, output: {stdout: \"```\\n<i>\\e[2J\\r# x\"}}\n"
    "- {activity: {name: page}, status: succeeded, output: {through: terminal, by: '[x](y)', expected: 60, actual: 90}}\n";
/* clang-format on */

static void a_draft_has_the_times_and_shows_foreign_text_as_text(void **state)
{
    static const char *const expected[] = {
        "# Postmortem: \\# \\<b\\>\n",
        "| the whole steady state | 2.0 s | it did not recover |\n| p | 2.0 s | 7.0 s |\n",
        "| 00:00:20 | 20.0 s | Step: a\\|b c (ended after 1.0 s) |\n",
        "| 00:00:30 | 30.0 s | Undone on m: f |\n",
        "| page | 60.0 s | 90.0 s | **late** | \\[x\\](y) |",
        "\n\n    ```\n    <i>?[2J # x\n",
    };
    cleanup_buf struct buf out;
    struct err e = {0};
    struct json *root;
    struct arena a;

    arena_init(&a, 1 << 20);
    buf_init(&out, 1 << 20);
    assert_int_equal(document_parse(&a, slice_str(journal), &root, &e), 0);
    assert_int_equal(postmortem_write(&a, root, &out, &e), 0);
    for (size_t i = 0; i < ARRAY_LEN(expected); i++)
        if (!strstr(buf_cstr(&out), expected[i]))
            fail_msg("no %s in %s", expected[i], buf_cstr(&out));
    json_set_cstr(json_get(root, "stead"), "version", json_i64(&a, 2));
    assert_int_equal(postmortem_write(&a, root, &out, &e), ERR_FORMAT);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_draft_has_the_times_and_shows_foreign_text_as_text)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
