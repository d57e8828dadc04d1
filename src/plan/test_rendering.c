#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "plan/rendering.h"

static void only_attributes_with_an_unmarked_secret_are_left_out(void **state)
{
    static const char plan[] =
        "{\"format_version\":\"1.2\",\"resource_changes\":[{\"type\":\"t\",\"name\":\"a\","
        "\"change\":{\"after\":{\"key\":[\"one\\n\\ntwo\",\"hunter2\"],\"copy\":\"one\\n\\ntwo\","
        "\"block\":[{\"x\":\"hunter2\"}]},\"after_sensitive\":{\"key\":true}}}]}";
    static const char text[] = "\n  # t.a[\"hunter2\"] will be created\n"
                               "-/+ resource \"t\" \"a\" {\n"
                               "      + copy = <<-EOT\n"
                               "            one\n\n"
                               "          + two\n"
                               "        EOT\n"
                               "      + key  = (sensitive value)\n"
                               "      + block {\n"
                               "          + x = \"hunter2\"\n"
                               "        }\n"
                               "    }\n"
                               "  . resource \"t\" \"a\" {\n"
                               "    block \"label\" {}\n"
                               "    copy = <<-EOT\n"
                               "        one\n\n"
                               "        two\n"
                               "    EOT\n"
                               "}\n"
                               "  + resource \"t\" \"b\" {\n"
                               "      + copy = \"\x1b\"\n";
    struct summary_input in = {0};
    struct arena a;

    arena_init(&a, 1 << 20);
    assert_int_equal(summary_read(&a, SLICE_LIT(plan), &in, NULL), 0);
    assert_string_equal((const char *)rendering_mask(&a, &in, SLICE_LIT(text)).p,
                        "  # t.a(sensitive)\n"
                        "-/+ resource \"t\" \"a\" {\n"
                        "      + copy = (sensitive)\n"
                        "      + key  = (sensitive value)\n"
                        "      + block = (sensitive)\n"
                        "    }\n"
                        "  . resource \"t\" \"a\" {\n"
                        "    block = (sensitive)\n"
                        "    copy = (sensitive)\n"
                        "}\n"
                        "  + resource \"t\" \"b\" {\n"
                        "      + copy = \"?\"");
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_attributes_with_an_unmarked_secret_are_left_out),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
