#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/arena_testing.h"
#include "vault/server/listener.h"

/* Who it is when a request with these headers comes from 10.0.0.1: an address, or an error. */
static const char *client(struct listener_conf l, const char *first, const char *second)
{
    struct http_request http = {0};
    struct request rq = {.arena = &arena, .http = &http};
    struct peer peer = {.addr = "10.0.0.1"};
    const char *const values[] = {first, second};

    for (size_t i = 0; i < ARRAY_LEN(values); i++)
        if (values[i])
            http.headers[http.nheaders++] =
                (struct http_header){SLICE_LIT("X-Forwarded-For"), slice_str(values[i])};
    int r = listener_client(&l, &rq, &peer);
    assert_int_equal(r, rq.resp.errors ? REQ_FAILED : 0);
    assert_int_equal(rq.resp.status, r < 0 ? 400 : 0);
    struct slice s = r < 0 ? rq.resp.errors->first->text : slice_str(peer.addr);
    return (const char *)arena_fmt(&arena, "%.*s", (int)s.n, (const char *)s.p).p;
}

static struct json *networks(const char *net)
{
    struct slice s = slice_str(net);

    return json_strs(&arena, &s, 1);
}

static void a_proxy_that_is_believed_names_the_client(void **state)
{
    struct listener_conf l = {.proxies = networks("10.0.0.0/24")};

    assert_string_equal(client(l, "1.2.3.4", NULL), "1.2.3.4");
    assert_string_equal(client(l, "9.9.9.9 ,\t1.2.3.4 ", NULL), "1.2.3.4");
    assert_string_equal(client(l, "9.9.9.9", "8.8.8.8, 2001:db8::1"), "2001:db8::1");
    assert_string_equal(client(l, "1.2.3.4:567", NULL), "1.2.3.4");
    assert_string_equal(client(l, "[2001:db8::1]:567", NULL), "2001:db8::1");
    assert_string_equal(client(l, NULL, NULL), "10.0.0.1");
}

static void hops_are_skipped_from_the_end(void **state)
{
    struct listener_conf l = {.proxies = networks("10.0.0.1"), .forwarded_skip = 1};

    assert_string_equal(client(l, "9.9.9.9, 1.2.3.4", "5.6.7.8"), "1.2.3.4");
    assert_non_null(strstr(client(l, "1.2.3.4", NULL), "(1) would skip before earliest"));
}

static void others_are_not_believed(void **state)
{
    struct listener_conf l = {0};

    assert_string_equal(client(l, "1.2.3.4", NULL), "10.0.0.1");
    l.proxies = networks("10.0.1.0/24");
    assert_string_equal(client(l, "1.2.3.4", NULL), "10.0.0.1");
    l.proxied_or_refuse = true;
    assert_non_null(strstr(client(l, "1.2.3.4", NULL), "not authorized for x-forwarded-for"));
    assert_string_equal(client(l, NULL, NULL), "10.0.0.1");
    l.forwarded_or_refuse = true;
    assert_non_null(strstr(client(l, NULL, NULL), "missing x-forwarded-for header"));
}

static void what_is_no_address_is_refused(void **state)
{
    static const char *const bad[] = {"",     "unknown",   "1.2.3", "1.2.3.4,",
                                      "[::1", "1.2.3.4/8", "::1::", "_hidden"};
    struct listener_conf l = {.proxies = networks("10.0.0.1")};

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        if (!strstr(client(l, bad[i], NULL), "malformed x-forwarded-for header"))
            fail_msg("'%s' was taken", bad[i]);
}

static void the_closest_status_says_which_headers_are_sent(void **state)
{
    struct http_header h[4] = {{SLICE_LIT("Cache-Control"), SLICE_LIT("no-store")}};
    struct listener_conf l = {0};
    struct json *headers;
    struct err e;

    assert_int_equal(listener_headers(&l, 200, h, 1, 4), 2);
    assert_true(slice_eq_str(h[1].name, "Strict-Transport-Security"));
    assert_int_equal(json_parse(&arena,
                                SLICE_LIT("{\"default\":{\"A\":\"1\",\"B\":\"1\",\"cache-control\":"
                                          "\"x\"},\"4xx\":{\"a\":\"2\",\"C\":\"2\"},\"404\":{\"A\":"
                                          "\"3\",\"D\":\"3\"}}"),
                                &headers, &e),
                     0);
    l.headers = headers;
    assert_int_equal(listener_headers(&l, 200, h, 1, 4), 4);
    assert_true(slice_eq_str(h[1].name, "A") && slice_eq_str(h[1].value, "1"));
    assert_int_equal(listener_headers(&l, 403, h, 1, 4), 4);
    assert_true(slice_eq_str(h[1].value, "2") && slice_eq_str(h[3].name, "B"));
    assert_int_equal(listener_headers(&l, 404, h, 1, 4), 4); /* B had no room */
    assert_true(slice_eq_str(h[1].value, "3") && slice_eq_str(h[3].name, "C"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_proxy_that_is_believed_names_the_client),
        cmocka_unit_test(hops_are_skipped_from_the_end),
        cmocka_unit_test(others_are_not_believed),
        cmocka_unit_test(what_is_no_address_is_refused),
        cmocka_unit_test(the_closest_status_says_which_headers_are_sent),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
