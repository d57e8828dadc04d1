#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/util.h"
#include "wire/http/http2_fields.h"

#define FIELDS_MAX 8

struct field {
    const char *name, *value;
};

/* How many of the fields are handed on. */
static size_t take_all(struct http2_fields *f, const struct field *fields)
{
    size_t taken = 0;

    for (size_t i = 0; i < FIELDS_MAX && fields[i].name; i++)
        taken += http2_fields_take(f, slice_str(fields[i].name), slice_str(fields[i].value));
    return taken;
}

#define GET {":method", "GET"}, {":scheme", "http"}, {":path", "/a?b"}

static void requests_that_make_sense(void **state)
{
    static const struct {
        struct field fields[FIELDS_MAX];
        size_t taken;
        int64_t length;
    } cases[] = {
        {{GET}, 3, -1},
        {{GET, {":authority", "a.example:1"}}, 4, -1},
        {{GET, {":authority", "http://127.0.0.1:2379"}}, 4, -1},
        {{GET, {":authority", "#initially=[https://example.com:2379]"}}, 4, -1},
        {{GET, {":authority", "unix:@/run/x"}}, 4, -1},
        {{GET, {":authority", ""}}, 4, -1},
        {{GET, {"host", "a"}, {"te", "Trailers"}, {"te", "trailers"}}, 6, -1},
        {{GET, {"content-length", "0"}}, 4, 0},
        {{GET, {"content-length", "9223372036854775807"}}, 4, INT64_MAX},
        {{GET, {"odd name", "x"}, {"odd-value", "a\x01"}, {"x", " y"}, {"z", "1"}}, 4, -1},
        {{{":path", "*"}, {":scheme", "http"}, {":method", "OPTIONS"}}, 3, -1},
        {{{":method", "CONNECT"}, {":authority", "a:1"}}, 2, -1},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct http2_fields f = http2_fields_begin();
        assert_int_equal(take_all(&f, cases[i].fields), cases[i].taken);
        if (!http2_fields_request(&f))
            fail_msg("case %zu", i);
        assert_int_equal(f.length, cases[i].length);
    }
}

static void requests_that_make_none(void **state)
{
    static const struct field cases[][FIELDS_MAX] = {
        {{NULL}},
        {{":method", "GET"}, {":scheme", "http"}},
        {{":method", "GET"}, {":path", "/"}},
        {{":scheme", "http"}, {":path", "/"}},
        {{":method", ""}, {":scheme", "http"}, {":path", "/"}},
        {{":method", "G T"}, {":scheme", "http"}, {":path", "/"}},
        {{":method", "GET"}, {":scheme", ""}, {":path", "/"}},
        {{":method", "GET"}, {":scheme", "http"}, {":path", ""}},
        {{":method", "GET"}, {":scheme", "http"}, {":path", "a"}},
        {{":method", "GET"}, {":scheme", "http"}, {":path", "/a b"}},
        {{":method", "CONNECT"}, {":scheme", "http"}, {":path", "/"}, {":authority", "a"}},
        {{":method", "CONNECT"}},
        {GET, {":method", "GET"}},
        {GET, {":authority", "a"}, {":authority", "a"}},
        {GET, {":authority", "a\r\n"}},
        {GET, {":status", "200"}},
        {GET, {":", "x"}},
        {GET, {"x", "y"}, {":authority", "a"}},
        {GET, {"odd name", "y"}, {":authority", "a"}},
        {GET, {"host", "a"}, {"host", "a"}},
        {GET, {"Accept", "a"}},
        {GET, {"connection", "close"}},
        {GET, {"keep-alive", "1"}},
        {GET, {"proxy-connection", "close"}},
        {GET, {"transfer-encoding", "chunked"}},
        {GET, {"upgrade", "h2c"}},
        {GET, {"te", "gzip"}},
        {GET, {"content-length", "1"}, {"content-length", "1"}},
        {GET, {"content-length", ""}},
        {GET, {"content-length", "-1"}},
        {GET, {"content-length", "1,1"}},
        {GET, {"content-length", "9223372036854775808"}},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct http2_fields f = http2_fields_begin();
        take_all(&f, cases[i]);
        if (http2_fields_request(&f))
            fail_msg("case %zu", i);
    }
}

static void trailers_have_no_pseudo_fields(void **state)
{
    struct http2_fields f = http2_fields_begin();

    assert_true(http2_fields_take(&f, slice_str("x-sum"), slice_str("1")));
    assert_true(http2_fields_trailers(&f));
    f = http2_fields_begin();
    http2_fields_take(&f, slice_str(":path"), slice_str("/"));
    assert_false(http2_fields_trailers(&f));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_that_make_sense),
        cmocka_unit_test(requests_that_make_none),
        cmocka_unit_test(trailers_have_no_pseudo_fields),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
