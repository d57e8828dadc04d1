#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/util.h"
#include "wire/http/proxy_header.h"

#define LONG_LINE                                                                                  \
    "PROXY UNKNOWN ffff:f...f:ffff ffff:f...f:ffff 65535 65535 and so on and so on and so on and " \
    "so on and so on"

static void lines_are_told_from_what_is_none(void **state)
{
    static const struct {
        const char *in;
        int r;
        size_t n;
        const char *addr;
        uint16_t port;
    } cases[] = {
        {"PROXY TCP4 192.0.2.7 192.0.2.1 51234 8200\r\nGET / HTTP/1.1\r\n", 0, 43, "192.0.2.7",
         51234},
        {"PROXY TCP6 2001:db8::7 ::1 1 65535\r\n\x16\x03", 0, 36, "2001:db8::7", 1},
        {"PROXY UNKNOWN\r\n", 0, 15, "", 0},
        {"PROXY UNKNOWN ff:: ff:: 1 2\r\nx", 0, 29, "", 0},
        {"GET / HTTP/1.1\r\n", 0, 0, "", 0},
        {"PUT /", 0, 0, "", 0},
        {"\x16\x03\x01", 0, 0, "", 0},
        {"", 1, 0, "", 0},
        {"P", 1, 0, "", 0},
        {"PROXY TCP4 192.0.2.7 192.0.2.1 51234 8200\r", 1, 0, "", 0},
        {"PROXY TCP4 192.0.2.7 192.0.2.1 51234 8200\n", -EPROTO, 0, "", 0},
        {"PROXY TCP4 2001:db8::7 ::1 1 2\r\n", -EPROTO, 0, "", 0},
        {"PROXY TCP4 192.0.2.7 192.0.2.1 51234\r\n", -EPROTO, 0, "", 0},
        {"PROXY TCP4 192.0.2.7 192.0.2.1 51234 8200 x\r\n", -EPROTO, 0, "", 0},
        {"PROXY TCP4  192.0.2.7 192.0.2.1 51234 8200\r\n", -EPROTO, 0, "", 0},
        {"PROXY TCP4 192.0.2.7 192.0.2.1 65536 8200\r\n", -EPROTO, 0, "", 0},
        {"PROXY TCP4 192.0.2.7 192.0.2.1 01 8200\r\n", -EPROTO, 0, "", 0},
        {"PROXY TCP4 192.0.2.7 192.0.2.1 -1 8200\r\n", -EPROTO, 0, "", 0},
        {"PROXY \r\n", -EPROTO, 0, "", 0},
        {LONG_LINE, -EPROTO, 0, "", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct proxy_header h;
        int r = proxy_header_read(slice_str(cases[i].in), &h);
        if (r != cases[i].r || (r == 0 && (h.n != cases[i].n || h.port != cases[i].port ||
                                           strcmp(h.addr, cases[i].addr) != 0)))
            fail_msg("%s: %d, %zu bytes, '%s' port %u", cases[i].in, r, h.n, h.addr, h.port);
    }
}

/* However it is cut, the answer is the same once there is one. */
static void a_line_may_come_in_pieces(void **state)
{
    const char *whole = "PROXY TCP4 192.0.2.7 192.0.2.1 51234 8200\r\n";
    struct proxy_header h;

    for (size_t n = 0; n < strlen(whole); n++)
        assert_int_equal(proxy_header_read(slice_of(whole, n), &h), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_told_from_what_is_none),
        cmocka_unit_test(a_line_may_come_in_pieces),
    };

    return cmocka_run_group_tests_name("proxy_header", tests, NULL, NULL);
}
