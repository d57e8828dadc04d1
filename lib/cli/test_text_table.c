#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/text_table.h"

static void a_table_has_a_frame_and_aligned_cells(void **state)
{
    static const char *const columns[] = {"ID", "TOOK", NULL};
    static const char *const cells[] = {"1", "17µs", "1234567", ""};
    char *text = NULL;
    size_t n = 0;
    FILE *f = open_memstream(&text, &n);

    text_table_write(f, columns, cells, 2);
    fclose(f);
    assert_string_equal(text, "+---------+------+\n"
                              "|   ID    | TOOK |\n"
                              "+---------+------+\n"
                              "|       1 | 17µs |\n"
                              "| 1234567 |      |\n"
                              "+---------+------+\n");
    free(text);
}

static void sizes_read_as_in_go_humanize(void **state)
{
    static const struct {
        uint64_t n;
        const char *want;
    } cases[] = {{0, "0 B"},           {9, "9 B"},          {999, "999 B"},  {1000, "1.0 kB"},
                 {20480, "20 kB"},     {1250000, "1.3 MB"}, {9960, "10 kB"}, {2147483648, "2.1 GB"},
                 {UINT64_MAX, "18 EB"}};
    char out[TEXT_BYTES_MAX];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(text_bytes(cases[i].n, out), cases[i].want);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_table_has_a_frame_and_aligned_cells),
        cmocka_unit_test(sizes_read_as_in_go_humanize),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
