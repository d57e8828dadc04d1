#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/help.h"
#include "base/opt.h"

#define W9  "123456789"
#define W29 W9 " " W9 " " W9
#define W69 W29 " " W29 " " W9

static char *text;
static size_t text_n;

static FILE *begin(void)
{
    return open_memstream(&text, &text_n);
}

static void end_with(FILE *out, const char *expected)
{
    fclose(out);
    assert_string_equal(text, expected);
    free(text);
}

static void lines_are_folded_by_their_kind(void **state)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"a  b\n\n\tc", "a  b\n\n\tc\n"},
        {W69 " 1234567890\nnext\n", W69 " 1234567890\nnext\n"}, /* just 80 */
        {W69 " 12345678901\nnext\n\nother\n", W69 "\n12345678901 next\n\nother\n"},
        {"\t" W69 " abc\n  other\n", "\t" W69 "\n        abc\n  other\n"},
        {"  get  " W69 " last\n  put  it\n", "  get  " W69 "\n       last\n  put  it\n"},
        {"  $ " W69 " --a-flag\n  $ b\n", "  $ " W69 " \\\n      --a-flag\n  $ b\n"},
        {"  $ " W69 "   # why so\n", "  # why so\n  $ " W69 "\n"},
        {W9 W9 W9 W9 W9 W9 W9 W9 W9 " a\n", W9 W9 W9 W9 W9 W9 W9 W9 W9 "\na\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        FILE *out = begin();
        help_printf(out, "%s", cases[i][0]);
        end_with(out, cases[i][1]);
    }
}

static void empty_lines_are_not_indented(void **state)
{
    FILE *out = begin();

    help_indented(out, "\t", "a\n\nb");
    end_with(out, "\ta\n\n\tb\n");
}

static void the_manual_gets_whole_lines_and_all_rows(void **state)
{
    struct conf {
        uint64_t n;
        char *wait;
    };
    static const struct opt rows[] = {
        OPT_U64("count", struct conf, n, .letter = 'n', .def = "3", .min = 1, .max = 9,
                .unit = "times", .help = "How often"),
        OPT_U64("old-count", struct conf, n, .hidden = true),
        OPT_STR("wait", struct conf, wait, .bare = "true", .hidden = true),
        OPT_IGNORED("idle", .hidden = true), OPT_END};
    FILE *out = begin();

    setenv("STEAD_HELP", "manual", 1);
    help_printf(out, W69 " " W69 "\n");
    opt_print_help(rows, out);
    unsetenv("STEAD_HELP");
    end_with(out, W69 " " W69 "\n"
                      "@listed\t-n, --count NUMBER\t3\t1 to 9 times\tHow often\n"
                      "@alias\t--old-count NUMBER\t\t\tcount\n"
                      "@hidden\t--wait[=TEXT]\t\t\t\n"
                      "@ignored\t--idle\t\t\t\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_folded_by_their_kind),
        cmocka_unit_test(empty_lines_are_not_indented),
        cmocka_unit_test(the_manual_gets_whole_lines_and_all_rows),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
