#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "base/util.h"
#include "etcdctl/v2/path.h"

static void a_path_is_written_in_one_way(void **state)
{
    static const char *const cases[][2] = {
        {"", "/"},
        {"/", "/"},
        {"//", "/"},
        {"a", "/a"},
        {"a/", "/a/"},
        {"/a//b", "/a/b"},
        {"/a/./b", "/a/b"},
        {"/a/b/..", "/a"},
        {"/a/b/../", "/a/"},
        {"..", "/"},
        {"../../members", "/members"},
        {"/.a/..b/...", "/.a/..b/..."},
        {"/a/*", "/a/*"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *path = path_canonical(cases[i][0]);
        assert_string_equal(path, cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_path_is_written_in_one_way)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
