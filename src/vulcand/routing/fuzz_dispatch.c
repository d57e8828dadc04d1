#include "base/log.h"
#include "vulcand/expr/request_testing.h"
#include "vulcand/routing/live.h"

static const char *const configuration[][2] = {
    {"backends/b/backend", "{\"Type\":\"http\",\"Settings\":{\"Sticky\":{\"Cookie\":\"c\"}}}"},
    {"backends/b/servers/s", "{\"URL\":\"http://one\"}"},
    {"frontends/f/frontend",
     "{\"Type\":\"http\",\"BackendId\":\"b\",\"Route\":\"PathRegexp(``)\"}"},
};

static void check_target(struct slice s)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] <= ' ' || s.p[i] >= 0x7f)
            abort();
}

static void run(struct routing *r, const struct request_view *rq, const char *body)
{
    cleanup_buf struct buf out;
    struct dispatch d;

    buf_init(&out, 1 << 16);
    if (dispatch_begin(&d, r, NULL, rq, NS_PER_S) == DISPATCH_FORWARD) {
        if (d.call.url.n) {
            check_target(d.path);
            check_target(d.query);
        }
        while (dispatch_retry(&d, DISPATCH_RESPONSE, 502, true, NS_PER_S))
            continue;
        dispatch_response_head(&d, rq->headers, rq->n_headers);
        if (d.rewrites_body)
            dispatch_rewrite_body(&d, slice_str(body), &out);
    }
    dispatch_end(&d, &(struct dispatch_result){200}, NS_PER_S);
}

static void drop_trace(void *ctx, const struct model_trace *trace, struct slice json)
{
}

/* The first line is a middleware, the second a response's body, and the rest a request. A
 * rewritten target must be fit for a request line. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    cleanup_free char *text = xasprintf("%.*s", (int)size, size ? (const char *)data : "");
    char *rest = text;
    const char *middleware = strsep(&rest, "\n"), *body = strsep(&rest, "\n");
    struct test_request rq;
    struct routing *r;

    log_set_level(LOG_FATAL);
    if (routing_new(&(struct routing_options){0}, &r, NULL) < 0)
        abort();
    r->env.outputs.trace = drop_trace;
    for (size_t i = 0; i < ARRAY_LEN(configuration); i++)
        routing_put(r, slice_str(configuration[i][0]), slice_str(configuration[i][1]));
    routing_put(r, SLICE_LIT("frontends/f/middlewares/m"), slice_str(middleware));
    routing_commit(r);
    for (int i = 0; i < 2; i++)
        run(r, test_request(&rq, rest ?: "GET h /"), body);
    routing_free(r);
    return 0;
}
