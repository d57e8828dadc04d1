#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "base/util.h"
#include "io/reverse.h"

static void every_line_and_alias_of_an_address_counts(void **state)
{
    static char text[] = "# 10.0.0.1 commented.test\n"
                         "10.0.0.1\ta.test b.test. # c.test\r\n"
                         "10.0.0.10 other.test\n"
                         "0:0::1 six.test\n"
                         " 10.0.0.1 A.test d.test";
    struct reverse_names found = {0};
    FILE *hosts = fmemopen(text, strlen(text), "r");

    reverse_read_hosts(hosts, "10.0.0.1", &found);
    assert_int_equal(fseek(hosts, 0, SEEK_SET), 0);
    reverse_read_hosts(hosts, "::1", &found);
    (void)fclose(hosts);
    assert_int_equal(found.n, 4);
    assert_string_equal(found.names[0], "a.test");
    assert_string_equal(found.names[1], "b.test");
    assert_string_equal(found.names[2], "d.test");
    assert_string_equal(found.names[3], "six.test");
    reverse_names_deinit(&found);
}

static void every_ptr_record_counts_up_to_where_the_response_is_cut(void **state)
{
    static const char response[] = "\0\1\201\200\0\1\0\3\0\0\0\0"
                                   "\1x\4arpa\0\0\14\0\1"
                                   "\300\14\0\5\0\1\0\0\0\1\0\2\300\16" /* a CNAME */
                                   "\300\14\0\14\0\1\0\0\0\1\0\10\1a\4test\0"
                                   "\300\14\0\14\0\1\0\0\0\1\0\4\1b\300\64";
    const size_t whole = sizeof response - 1, first_end = whole - 16;

    for (size_t n = 0; n <= whole; n++) {
        struct reverse_names found = {0};
        struct dns_message message;
        struct arena a;
        arena_init(&a, 1U << 20);
        (void)dns_read(&a, slice_of(response, n), &message);
        reverse_read_response(&message, &found);
        arena_deinit(&a);
        assert_int_equal(found.n, (n >= first_end) + (n == whole));
        for (size_t i = 0; i < found.n; i++)
            assert_string_equal(found.names[i], i ? "b.test" : "a.test");
        reverse_names_deinit(&found);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_line_and_alias_of_an_address_counts),
        cmocka_unit_test(every_ptr_record_counts_up_to_where_the_response_is_cut),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
