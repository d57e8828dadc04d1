#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/util.h"
#include "wire/http/http_url.h"

static void urls_are_taken_apart(void **state)
{
    static const struct {
        const char *url, *host, *authority, *target;
        uint16_t port;
        bool tls;
    } rows[] = {
        {"http://127.0.0.1:2380", "127.0.0.1", "127.0.0.1:2380", "/", 2380, false},
        {"https://a-b.example/raft?x=1", "a-b.example", "a-b.example", "/raft?x=1", 443, true},
        {"http://[::1]:80/", "::1", "[::1]:80", "/", 80, false},
        {"http://[fe80::1%eth0]", "fe80::1%eth0", "[fe80::1%eth0]", "/", 80, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct http_url u;
        assert_int_equal(http_url_parse(rows[i].url, &u), 0);
        assert_string_equal(u.host, rows[i].host);
        assert_true(slice_eq_str(u.authority, rows[i].authority));
        assert_true(slice_eq_str(u.target, rows[i].target));
        assert_int_equal(u.port, rows[i].port);
        assert_int_equal(u.tls, rows[i].tls);
    }
}

static void other_text_is_no_url(void **state)
{
    static const char *const no[] = {
        "",
        "127.0.0.1:2380",
        "unix:///run/x",
        "http://",
        "http://:80",
        "http://a:0",
        "http://a:65536",
        "http://a:x",
        "http://a:",
        "http://user@a",
        "http://a b",
        "http://a/b c",
        "http://a/#part",
        "http://[::1",
        "http://[::1]x",
        "http://[]",
        "http://a\r\nb",
        "http://a/\r\nX: y",
        "http://a?no-path",
        "http://a:000080",
        "http://a:-1",
        "http://a/\x7f",
        "http://a{b",
    };

    for (size_t i = 0; i < ARRAY_LEN(no); i++) {
        struct http_url u;
        if (http_url_parse(no[i], &u) != -EINVAL)
            fail_msg("%s", no[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(urls_are_taken_apart),
        cmocka_unit_test(other_text_is_no_url),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
