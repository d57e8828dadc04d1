#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/rng.h"
#include "template/regex.h"
#include "vulcand/expr/request_testing.h"
#include "vulcand/expr/route.h"

static int match(const char *text, const char *request)
{
    struct test_request rq;
    struct matcher_input in;
    struct route *route;
    struct err e;

    if (route_new(text, &route, &e) < 0)
        fail_msg("%s: %s", text, e.msg);
    int r = matcher_input_init(&in, test_request(&rq, request)) ?: route_match(route, &in);
    route_free(route);
    return r;
}

static void matchers_test_their_part_of_the_request(void **state)
{
    static const struct {
        const char *route, *request;
        int want;
    } cases[] = {
        {"Path(`/a`)", "GET h /a?x", 1},
        {"Path(`/a`)", "GET h /a/", 0},
        {"Path(`/a`)", "GET h /%61", 0},
        {"Path(\"/\\x61\",) // comment", "GET h /a", 1},
        {"Path(`/<x>/b`)", "GET h /a%2Fc/b", 1},
        {"Path(`/<x>/b`)", "GET h /a/c/b", 0},
        {"Path(`/a/<string:x>`)", "GET h /a/", 1},
        {"Path(`/<x>.json`)", "GET h /a.json", 0},
        {"Path(`/v<int:n>/a`)", "GET h /v12/a", 1},
        {"Path(`/v<int:n>/a`)", "GET h /v1x/a", 0},
        {"Path(`/<int:n>`)", "GET h /12", 1},
        {"Path(`/<int:n>`)", "GET h /", 0},
        {"Path(`/a<path:rest>`)", "GET h /a/b/c", 1},
        {"Path(`/<>/<a`)", "GET h /<>/<a", 1},
        {"Host(`Example.com`)", "GET eXample.COM:8080 /", 1},
        {"Host(`<x>.example.com`)", "GET a.b.example.com /", 0},
        {"Host(`[::1]`)", "GET [::1]:80 /", 1},
        {"HostRegexp(`^A+$`)", "GET aA:1 /", 1},
        {"PathRegexp(`/b.*`)", "GET h /a/b", 1},
        {"PathRegexp(`^/b.*`)", "GET h /a/b", 0},
        {"Method(`GET`)", "get h /", 0},
        {"MethodRegexp(`POST|PUT`)", "PUT h /", 1},
        {"Header(`x-a`, `text/<x>`)", "GET h /\nX-A:text/html\nX-A:other", 1},
        {"Header(`X-A`, `<x>`)", "GET h /", 1},
        {"Header(`X-A`, `<x>`) && Path(`/`)", "GET h /", 0},
        {"Header(`X-A`, `<x>`) && Path(`/`)", "GET h /\nX-A:a", 1},
        {"Header(`X-A`, `<x>`) && PathRegexp(`/`)", "GET h /", 1},
        {"HeaderRegexp(`X-A`, `.+`)", "GET h /", 0},
        {"(Host(`h`) && /* c */ (Path(`/`)\n&& Method(`GET`)))", "GET h /", 1},
        {"Host(`h`) && Path(`/`) && Method(`GET`)", "PUT h /", 0},
        {"PathRegexp(`(a+)+$`)", "GET h /aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!", ERR_LIMIT},
        {"PathRegexp(`(a+)+$`) && Host(`x`)", "GET h /aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (match(cases[i].route, cases[i].request) != cases[i].want)
            fail_msg("%s on %s", cases[i].route, cases[i].request);
}

static void bad_routes_are_refused_with_a_reason(void **state)
{
    static const char *const cases[][2] = {
        {"", "character 1: expected a function"},
        {"Path(`/`) || Path(`/a`)", "joined by &&"},
        {"!Path(`/`)", "character 1"},
        {"Path(`/`) Path(`/`)", "character 11: expected an operator"},
        {"Path(`/`", "expected ',' or ')'"},
        {"Path('/')", "character 6"},
        {"Path(\"\\.\")", "a backslash is written twice"},
        {"Path(\"a\\x00\")", "a valid string"},
        {"Path(\"a\\x01\")", "control character"},
        {"Path(``)", "empty"},
        {"Path(1)", "must be a string"},
        {"path(`/`)", "unsupported function: path"},
        {"Header(`a`)", "takes 2 arguments"},
        {"Path(`/<float:x>`)", "<float:x> is none of"},
        {"Path(`/<int:a:b>`)", "is none of"},
        {"PathRegexp(`(`)", "PathRegexp: bad regular expression"},
        {"((((((((((((((((((((((((((((((((((", "fewer parentheses"},
    };
    struct err e;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(route_check(cases[i][0], &e), -EINVAL);
        if (!strstr(e.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], e.msg);
    }
}

/* The literal that is taken from a regular expression must never change its result. */
static void regexps_match_as_they_do_alone(void **state)
{
    static const char *const pieces[] = {
        "a", "b", "/", "/",   "\\/",  ".",    ".*",  ".+",  "?",     "*",     "+",   "^",  "$",
        "|", "(", ")", "{0}", "[a|]", "(?i)", "\\E", "\\w", "(a|b)", "(?#x)", "\\.", "\\Q"};
    struct regex *regex;
    struct rng rng;
    unsigned n_matched = 0;

    rng_seed(&rng, 1);
    for (int i = 0; i < 30000; i++) {
        char pattern[64], route[96], request[16] = "GET h /";
        size_t n = 0;
        for (uint64_t k = rng_below(&rng, 6) + 1; k; k--)
            n += (size_t)snprintf(pattern + n, sizeof pattern - n, "%s",
                                  pieces[rng_below(&rng, ARRAY_LEN(pieces))]);
        for (uint64_t k = rng_below(&rng, 6); k; k--)
            request[strlen(request)] = "abA/."[rng_below(&rng, 5)];
        if (regex_new(slice_str(pattern), &regex, NULL) < 0)
            continue;
        snprintf(route, sizeof route, "PathRegexp(`%s`)", pattern);
        int want = regex_match(regex, slice_str(request + 6), NULL);
        regex_free(regex);
        if (match(route, request) != want)
            fail_msg("%s on %s", route, request);
        n_matched += want == 1;
    }
    assert_true(n_matched > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(matchers_test_their_part_of_the_request),
        cmocka_unit_test(bad_routes_are_refused_with_a_reason),
        cmocka_unit_test(regexps_match_as_they_do_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
