#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/log.h"
#include "vulcand/routing/routing_testing.h"

#define FAILED "500 Internal Server Error"

static void put_middleware(const char *type, int priority, const char *settings)
{
    cleanup_free char *key = xasprintf("frontends/f/middlewares/%s%d", type, priority);
    cleanup_free char *json =
        xasprintf("{'Type':'%s','Priority':%d,'Middleware':{%s}}", type, priority, settings);

    put(key, json);
    assert_int_equal(routing->totals.n_bad_values, 0);
}

static unsigned count_forwarded(const char *line, unsigned n, uint64_t step_ns)
{
    unsigned n_forwarded = 0;

    for (unsigned i = 0; i < n; i++, now += step_ns)
        n_forwarded += strncmp(run(line, DISPATCH_RESPONSE, 200), "one", 3) == 0;
    return n_forwarded;
}

static void ratelimit_allows_its_burst_and_then_its_rate(void **state)
{
    const char *limit = "'PeriodSeconds':1,'Requests':4,'Burst':2,'Variable':'request.host'";

    put_middleware("ratelimit", 1, limit);
    assert_int_equal(count_forwarded("GET h /", 5, 0), 2);
    put_middleware("ratelimit", 1, limit);
    put_middleware("rewrite", 2, "'Regexp':'none'");
    put("backends/b/backend", "{'Type':'http'}");
    EXPECT("GET H:80 /", "429 max rate reached: retry-in 250ms 250ms");
    EXPECT("GET other /", "one /");
    assert_int_equal(count_forwarded("GET h /", 1001, 10 * NS_PER_MS), 40);
}

static void ratelimit_takes_rates_from_a_field(void **state)
{
    const char *two =
        "GET a /\nR:[{\"periodseconds\":1,\"Requests\":5},{\"PeriodSeconds\":3600,\"Requests\":7}]";
    const char *huge = "GET b /\nR:[{\"PeriodSeconds\":9223372036854775807,\"Requests\":1}]";

    put_middleware("ratelimit", 1,
                   "'PeriodSeconds':1,'Requests':1,'Burst':1,'Variable':'request.host','RateVar':'"
                   "request.header.R'");
    assert_int_equal(count_forwarded(two, 10, 0), 5);
    assert_int_equal(count_forwarded(two, 10, NS_PER_S), 2);
    assert_int_equal(count_forwarded(huge, 10, NS_PER_S), 1);
    assert_int_equal(count_forwarded("GET c /\nR:[{\"Requests\":5}]", 10, 0), 1);
    assert_int_equal(count_forwarded("GET d /\nR:[5", 10, 0), 1);
}

static void connlimit_counts_requests_in_progress(void **state)
{
    struct exchange x;

    put_middleware("connlimit", 1, "'Connections':1,'Variable':'request.header.K'");
    assert_string_equal(begin(&x, "GET h /\nK:a"), "one /");
    EXPECT("GET h /\nk:a", "429 max connections reached: 1");
    EXPECT("GET h /\nk:a", "429 max connections reached: 1");
    EXPECT("GET h /\nK:b", "one /");
    end(&x, DISPATCH_STATUS_ABORTED);
    EXPECT("GET h /\nK:a", "one /");
}

static void rewrite_changes_the_target_or_redirects(void **state)
{
    static const char *const cases[][3] = {
        {"'Regexp':'/old/(.*)','Replacement':'/new/$1'", "GET h /old/a%2Fb?q={}",
         "one /new/a%2Fb?q={}"},
        {"'Regexp':'/old','Replacement':''", "GET h /old?q", "one /?q"},
        {"'Regexp':'.*','Replacement':'a b?c d#e'", "GET h /", "one /a%20b?c%20d"},
        {"'Regexp':'/a','Replacement':'/%zz'", "GET h /a", FAILED},
        {"'Regexp':'/a','Replacement':'/\\r\\nX: y'", "GET h /a", FAILED},
        {"'Regexp':'^http:(.*)','Replacement':'https:$1','Redirect':true", "GET h:1 /a?b",
         "302 Found https://h:1/a?b"},
        {"'Regexp':'^http:(.*)','Replacement':'https:$1','Redirect':true",
         "GET h /\nX-Forwarded-Proto:https", "one /"},
        {"'Regexp':'/a','Replacement':'/a','Redirect':true", "GET h /a", "one /a"},
        {"'Regexp':'/(a)','Replacement':'/{{.Request.Header.Get `K`}}/${1}'", "GET h /a\nK:$1{{1}}",
         "one /$1%7B%7B1%7D%7D/a"},
        {"'Regexp':'/a','Replacement':'/{{.Request.Method}}'", "GET h /a?{{1}}", "one /GET?{{1}}"},
        {"'Regexp':'/a','Replacement':'/{{range index .Request.Header `X-Ab`}}{{.}}{{end}}'",
         "GET h /a\nx-aB:1\nX-AB:2\nx-ab:3\nX-Ab:4", "one /1234"},
        {"'Regexp':'/a','Replacement':'/{{.Request.ContentLength}}'", "PUT h /a\nContent-Length:7",
         "one /7"},
        {"'Regexp':'/a','Replacement':'/{{.Request.ContentLength}}'",
         "PUT h /a\nTransfer-Encoding:chunked", "one /-1"},
        {"'Regexp':'/a','Replacement':'/{{'", "GET h /a", FAILED},
        {"'Regexp':'/a','Replacement':'/{{'", "GET h /b", "one /b"},
        {"'Regexp':'(a+)+$'", "GET h /aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!", FAILED},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        put_middleware("rewrite", 1, cases[i][0]);
        EXPECT(cases[i][1], cases[i][2]);
    }
}

static void the_lower_priority_runs_first(void **state)
{
    put_middleware("rewrite", 10, "'Regexp':'$','Replacement':'c'");
    put_middleware("rewrite", -1, "'Regexp':'$','Replacement':'a'");
    put_middleware("rewrite", 2, "'Regexp':'$','Replacement':'b'");
    EXPECT("GET h /", "one /abc");
}

static void a_body_is_rendered_within_limits(void **state)
{
    static const char *const cases[][2] = {
        {"plain {", "plain {"},
        {"{{with .Request}}{{.Host}} {{.URL}} {{.URL.Path}} {{.URL.Query.Get `q`}} {{.UserAgent}} "
         "{{.RemoteAddr}} {{.Proto}}{{.Header.Get `none`}}{{end}}",
         "h http://h/b%21?q=1+2 /b! 1 2 u 192.0.2.1:0 HTTP/1.1"},
        {"{{with .Request}}{{.FormValue `q`}} {{.ContentLength}} {{.Header}} {{index .Header "
         "`None`}}{{end}}",
         "1 2 0 map[User-Agent:[u]] []"},
        {"{{.Nothing}}", NULL},
        {"{{", NULL},
        {"{{range 1000000000}}{{end}}", NULL},
        {"{{define `a`}}{{template `a`}}{{end}}{{template `a`}}", NULL},
    };
    cleanup_buf struct buf out;
    struct exchange x;

    buf_init(&out, 1000);
    put_middleware("rewrite", 1, "'Regexp':'/a','Replacement':'/b','RewriteBody':true");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        begin(&x, "GET h /a%21?q=1+2\nUser-Agent:u");
        assert_true(x.d.rewrites_body);
        buf_clear(&out);
        int r = dispatch_rewrite_body(&x.d, slice_str(cases[i][0]), &out);
        assert_string_equal(r < 0 ? describe(&x, false) : buf_cstr(&out), cases[i][1] ?: FAILED);
        end(&x, 200);
    }
}

static void on_webhook(void *ctx, const struct model_webhook *hook)
{
    note(hook->method, slice_str(hook->url));
}

static void cbreaker_trips_recovers_and_stands_by(void **state)
{
    routing->env.outputs.webhook = on_webhook;
    put_middleware("cbreaker", 1,
                   "'Condition':'NetworkErrorRatio() > 0.5',"
                   "'Fallback':{'Type':'response','Action':{'StatusCode':418,'Body':'later!'}},"
                   "'OnTripped':{'Type':'webhook','Action':{'Method':'PUT','URL':'http://t'}},"
                   "'OnStandby':{'Type':'webhook','Action':{'Method':'PUT','URL':'http://s'}},"
                   "'FallbackDuration':10000000000,'RecoveryDuration':10000000000");
    EXPECT("GET h /", "one /");
    assert_string_equal(run("GET h /", DISPATCH_BROKEN, 0), "one /, one /, 418 later!");
    expect_events("PUT http://t;");
    EXPECT("GET h /", "418 later!");
    assert_int_equal(count_forwarded("GET h /", 1000, 10 * NS_PER_MS), 0);
    assert_in_range(count_forwarded("GET h /", 500, 10 * NS_PER_MS), 120, 125);
    assert_in_range(count_forwarded("GET h /", 500, 10 * NS_PER_MS), 370, 380);
    expect_events("");
    assert_int_equal(count_forwarded("GET h /", 10, 0), 10);
    expect_events("PUT http://s;");
}

static void a_tripped_cbreaker_ends_the_retries(void **state)
{
    put_middleware(
        "cbreaker", 1,
        "'Condition':'ResponseCodeRatio(500, 600, 0, 600) > 0.5','FallbackDuration':1,"
        "'Fallback':{'Type':'redirect','Action':{'URL':'http://x','PreservePath':true}}");
    assert_string_equal(run("GET h /a%0d", DISPATCH_BROKEN, 0),
                        "one /a%0d, 302 Found http://x/a%0d");
}

static void on_trace(void *ctx, const struct model_trace *trace, struct slice json)
{
    note(trace->host, json);
}

static void trace_records_the_request_and_its_response(void **state)
{
    const struct http_header fields[] = {{SLICE_LIT("b"), SLICE_LIT("3")}};
    cleanup_free char *huge = xasprintf("GET h /\nA:%70000d", 1);
    struct exchange x;

    routing->env.outputs.trace = on_trace;
    put_middleware("trace", 1,
                   "'Addr':'syslog://log:514','ReqHeaders':['A','a','C'],'RespHeaders':['B']");
    begin(&x, "PUT h /p?q\nA:1\na:2");
    x.request.view.tls = &(struct request_tls){0x0304, "C"};
    dispatch_response_head(&x.d, fields, 1);
    dispatch_end(&x.d, &(struct dispatch_result){201, 4, 5}, now + 1500000);
    expect_events(
        "log {\"request\":{\"method\":\"PUT\",\"body_bytes\":4,\"url\":\"/p?q\","
        "\"headers\":{\"A\":[\"1\",\"2\"]},\"tls\":{\"version\":\"TLS13\",\"resume\":false,"
        "\"cipher_suite\":\"C\",\"server\":\"\"}},\"response\":{\"code\":201,"
        "\"roundtrip\":1.500000,\"headers\":{\"B\":[\"3\"]},\"body_bytes\":5}};");
    EXPECT(huge, "one /");
    assert_non_null(strstr(events, "\"url\":\"/\"}"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(ratelimit_allows_its_burst_and_then_its_rate),
        TEST(ratelimit_takes_rates_from_a_field),
        TEST(connlimit_counts_requests_in_progress),
        TEST(rewrite_changes_the_target_or_redirects),
        TEST(the_lower_priority_runs_first),
        TEST(a_body_is_rendered_within_limits),
        TEST(cbreaker_trips_recovers_and_stands_by),
        TEST(a_tripped_cbreaker_ends_the_retries),
        TEST(trace_records_the_request_and_its_response),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
