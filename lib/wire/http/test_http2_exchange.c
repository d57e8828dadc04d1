/* Requests over HTTP/2 that are no calls, or no proper ones, and how they are answered. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "health.pb-c.h"
#include "wire/grpc/grpc_conn.h"

struct app {
    struct http_exchange *exchange;
    bool aborted;
    char request[4096];
};

static void on_unary(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    Grpc__Health__V1__HealthCheckResponse r = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;

    grpc_call_reply(c, &r.base);
}

static void on_streamed(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
}

static const struct grpc_method methods[] = {
    {.path = "/t.S/Stream",
     .request = &grpc__health__v1__health_check_request__descriptor,
     .client_streaming = true,
     .on_message = on_streamed},
    {.path = "/t.S/Unary",
     .request = &grpc__health__v1__health_check_request__descriptor,
     .on_message = on_unary},
    {0},
};

static void on_abort(struct http_exchange *x)
{
    struct app *app = x->user;

    app->aborted = true;
}

static void handler(void *ctx, struct http_exchange *x)
{
    struct app *app = ctx;
    const struct http_request *r = x->req;

    snprintf(app->request, sizeof app->request, "%.*s %.*s ?%.*s @%.*s %zu %zu", (int)r->method.n,
             (const char *)r->method.p, (int)r->path.n, (const char *)r->path.p, (int)r->query.n,
             r->query.p ? (const char *)r->query.p : "", (int)r->authority.n,
             (const char *)r->authority.p, r->nheaders, r->body.n);
    if (slice_eq_str(r->path, "/later")) {
        app->exchange = x;
        x->user = app;
        x->on_abort = on_abort;
        return;
    }
    http_reply(x, 200, "text/plain", SLICE_LIT("fine\n"));
}

struct rig {
    struct app app;
    struct grpc_methods *methods;
    struct grpc_conn_conf conf;
    struct grpc_conn *server;
    uint64_t now_ns;
};

static int setup(void **state)
{
    struct rig *r = xcalloc(1, sizeof *r);

    r->now_ns = NS_PER_S;
    r->methods = grpc_methods_new(&r->app);
    grpc_methods_add(r->methods, methods);
    r->conf = (struct grpc_conn_conf){
        .methods = r->methods, .http = handler, .http_ctx = &r->app, .streams_max = 2000};
    r->server = grpc_conn_new(&r->conf, r->now_ns);
    *state = r;
    return 0;
}

static int teardown(void **state)
{
    struct rig *r = *state;

    grpc_conn_free(r->server);
    grpc_methods_free(r->methods);
    free(r);
    return 0;
}

struct plain {
    struct http2 *h;
    char status[8], type[32], grpc_status[4], text[128], body[64];
    size_t nfields;
    bool closed;
};

static void copy(char *to, size_t size, struct slice s)
{
    snprintf(to, size, "%.*s", (int)s.n, (const char *)s.p);
}

static void plain_headers(struct http2_stream *s, const struct http_header *h, size_t n,
                          bool too_large, bool end)
{
    struct plain *p = http2_user(http2_stream_conn(s));

    p->nfields = n;
    for (size_t i = 0; i < n; i++) {
        if (slice_eq_str(h[i].name, ":status"))
            copy(p->status, sizeof p->status, h[i].value);
        if (slice_eq_str(h[i].name, "content-type"))
            copy(p->type, sizeof p->type, h[i].value);
        if (slice_eq_str(h[i].name, "grpc-status"))
            copy(p->grpc_status, sizeof p->grpc_status, h[i].value);
        if (slice_eq_str(h[i].name, "grpc-message"))
            copy(p->text, sizeof p->text, h[i].value);
    }
}

static void plain_data(struct http2_stream *s, struct slice data)
{
    struct plain *p = http2_user(http2_stream_conn(s));

    copy(p->body, sizeof p->body, data);
}

static void plain_close(struct http2_stream *s, uint32_t error)
{
    struct plain *p = http2_user(http2_stream_conn(s));

    p->closed = true;
}

static const struct http2_ops plain_ops = {
    .on_headers = plain_headers, .on_data = plain_data, .on_close = plain_close};

static void plain_run(struct rig *r, struct plain *p)
{
    struct http2 *s = grpc_conn_http2(r->server);

    for (int i = 0; i < 20; i++) {
        http2_flush(p->h);
        grpc_conn_feed(r->server, buf_slice(http2_output(p->h)), r->now_ns);
        buf_clear(http2_output(p->h));
        http2_flush(s);
        http2_feed(p->h, buf_slice(http2_output(s)), r->now_ns);
        buf_clear(http2_output(s));
    }
}

/* A request of these fields and no body, on a connection of its own. */
static void plain_fields(struct rig *r, struct plain *p, const struct http_header *h, size_t n)
{
    struct http2_conf conf = {.ops = &plain_ops, .user = p};

    *p = (struct plain){0};
    p->h = http2_new(&conf, r->now_ns);
    http2_request(p->h, h, n, true, NULL);
    plain_run(r, p);
}

static struct http2_stream *plain_request(struct rig *r, struct plain *p, const char *method,
                                          const char *path, const char *type, struct slice body,
                                          bool end)
{
    struct http2_conf conf = {.ops = &plain_ops, .user = p};
    struct http_header h[] = {
        {SLICE_LIT(":method"), slice_str(method)},    {SLICE_LIT(":scheme"), SLICE_LIT("http")},
        {SLICE_LIT(":path"), slice_str(path)},        {SLICE_LIT(":authority"), SLICE_LIT("me")},
        {SLICE_LIT("content-type"), slice_str(type)}, {SLICE_LIT("grpc-encoding"), SLICE_LIT("gz")},
    };

    *p = (struct plain){0};
    p->h = http2_new(&conf, r->now_ns);
    struct http2_stream *s = http2_request(p->h, h, ARRAY_LEN(h), false, NULL);
    http2_send(s, body);
    if (end)
        http2_send_end(s);
    plain_run(r, p);
    return s;
}

static void plain_done(struct rig *r, struct plain *p)
{
    http2_free(p->h);
    grpc_conn_free(r->server);
    r->server = grpc_conn_new(&r->conf, r->now_ns);
}

static void requests_that_are_no_proper_calls(void **state)
{
    static const struct {
        const char *method, *path, *type;
        struct slice body;
        const char *status, *grpc_status, *text, *answer;
    } cases[] = {
        {"GET", "/t.S/Unary", "application/grpc", SLICE_LIT(""), "405", "", "", ""},
        {"POST", "/t.S/Unary", "text/plain", SLICE_LIT(""), "415", "", "", ""},
        {"POST", "/t.S/Unary", "application/grpcx", SLICE_LIT(""), "415", "", "", ""},
        {"POST", "/t.S/Unary", "application/grpc+proto", SLICE_LIT("\0\0\0\0\0"), "200", "", "",
         "*"},
        {"POST", "/t.S/Unary", "application/grpc", SLICE_LIT("\1\0\0\0\0"), "200", "12",
         "grpc: Decompressor is not installed for grpc-encoding \"gz\"", ""},
        {"POST", "/t.S/Unary", "application/grpc", SLICE_LIT("\0\0\0"), "200", "13",
         "unexpected EOF", ""},
        {"GET", "/health?x=1", "text/plain", SLICE_LIT(""), "200", "", "", "fine\n"},
        {"HEAD", "/health", "text/plain", SLICE_LIT(""), "200", "", "", ""},
    };
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct plain p;
        plain_request(r, &p, cases[i].method, cases[i].path, cases[i].type, cases[i].body, true);
        assert_string_equal(p.status, cases[i].status);
        assert_string_equal(p.grpc_status, cases[i].grpc_status);
        assert_string_equal(p.text, cases[i].text);
        if (cases[i].answer[0] != '*')
            assert_string_equal(p.body, cases[i].answer);
        assert_true(p.closed);
        plain_done(r, &p);
    }
}

static void http_request_reaches_the_handler_whole(void **state)
{
    struct rig *r = *state;
    struct plain p;

    plain_request(r, &p, "PUT", "/a/b?c=d", "text/plain", SLICE_LIT("body"), true);
    assert_string_equal(r->app.request, "PUT /a/b ?c=d @me 2 4");
    assert_string_equal(p.type, "text/plain");
    plain_done(r, &p);
}

static void a_host_in_place_of_an_authority_is_kept_whole(void **state)
{
    static const size_t sizes[] = {1, 20, 63, 64, 190, 250, 500, 1000, 3000};
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        char name[3001] = "", want[4096];
        struct plain p;
        memset(name, 'h', sizes[i]);
        struct http_header h[] = {{SLICE_LIT(":method"), SLICE_LIT("GET")},
                                  {SLICE_LIT(":scheme"), SLICE_LIT("http")},
                                  {SLICE_LIT(":path"), SLICE_LIT("/health?a=b")},
                                  {SLICE_LIT("x-token"), SLICE_LIT("secret")},
                                  {SLICE_LIT("host"), slice_str(name)}};
        plain_fields(r, &p, h, ARRAY_LEN(h));
        snprintf(want, sizeof want, "GET /health ?a=b @%s 2 0", name);
        assert_string_equal(r->app.request, want);
        assert_string_equal(p.status, "200");
        plain_done(r, &p);
    }
}

static void copy_value(size_t n)
{
    uint8_t bytes[8];
    struct http_room room = {bytes, 8};

    http_room_keep(&room, (struct http_header){SLICE_LIT("name"), slice_of(bytes, n)});
}

/* Room that was counted wrongly ends the program before a byte is written beside it. */
static void what_was_not_counted_does_not_fit(void **state)
{
    static const struct {
        size_t n;
        int signal;
    } cases[] = {{4, 0}, {5, SIGABRT}, {SIZE_MAX, SIGABRT}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        int status;
        pid_t pid = fork();
        if (pid == 0) {
            fclose(stderr);
            signal(SIGABRT, SIG_DFL);
            copy_value(cases[i].n);
            _exit(0);
        }
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_int_equal(WIFSIGNALED(status) ? WTERMSIG(status) : 0, cases[i].signal);
    }
}

static void many_and_long_reply_fields_all_arrive(void **state)
{
    struct rig *r = *state;
    struct http_header h[HTTP_REPLY_HEADERS_MAX];
    char names[HTTP_REPLY_HEADERS_MAX][64];
    struct plain p;

    for (size_t i = 0; i < ARRAY_LEN(h); i++) {
        snprintf(names[i], sizeof names[i], "X-%050zu", i);
        h[i] = (struct http_header){slice_str(names[i]), SLICE_LIT("v")};
    }
    plain_request(r, &p, "GET", "/later", "text/plain", SLICE_LIT(""), true);
    r->app.exchange->ops->reply(r->app.exchange, 200, h, ARRAY_LEN(h), SLICE_LIT(""));
    plain_run(r, &p);
    assert_int_equal(p.nfields, ARRAY_LEN(h) + 2); /* :status, content-length */
    plain_done(r, &p);
}

/* gRPC clients send what they were told to connect to; a web server is asked by its host's name. */
static void an_authority_matters_to_those_who_use_it(void **state)
{
    static const struct {
        const char *authority; /* NULL: none */
        const char *web;       /* status */
    } cases[] = {
        {"127.0.0.1:2379", "200"},
        {"http://127.0.0.1:2379", "400"},
        {"/tmp/etcd.sock", "400"},
        {"unix:@/run/x", "400"},
        {"#initially=[https://a:1]", "400"},
        {"", "200"},
        {NULL, "400"},
    };
    struct rig *r = *state;

    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        const char *authority = cases[i / 2].authority;
        bool call = i % 2;
        struct plain p;
        struct http_header h[] = {
            {SLICE_LIT(":method"), call ? SLICE_LIT("POST") : SLICE_LIT("GET")},
            {SLICE_LIT(":scheme"), SLICE_LIT("http")},
            {SLICE_LIT(":path"), call ? SLICE_LIT("/t.S/Unary") : SLICE_LIT("/health")},
            {SLICE_LIT("content-type"), call ? SLICE_LIT("application/grpc") : SLICE_LIT("a/b")},
            {SLICE_LIT("x"), SLICE_LIT("y")}};
        if (authority) {
            h[4] = h[3];
            h[3] = (struct http_header){SLICE_LIT(":authority"), slice_str(authority)};
        }
        plain_fields(r, &p, h, ARRAY_LEN(h));
        assert_string_equal(p.status, call ? "200" : cases[i / 2].web);
        /* That there was no message is for the call to say: it got so far. */
        assert_string_equal(p.text, call ? "grpc: request ended without a message" : "");
        plain_done(r, &p);
    }
}

/* What is malformed costs its sender the stream, and nobody else anything. */
static void a_body_of_another_length_than_announced_is_no_request(void **state)
{
    static const struct {
        const char *length, *status;
    } cases[] = {{"4", "200"}, {"3", ""}, {"5", ""}, {"x", ""}};
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct http2_conf conf = {.ops = &plain_ops};
        struct plain p = {0};
        struct http_header h[] = {{SLICE_LIT(":method"), SLICE_LIT("PUT")},
                                  {SLICE_LIT(":scheme"), SLICE_LIT("http")},
                                  {SLICE_LIT(":path"), SLICE_LIT("/a")},
                                  {SLICE_LIT(":authority"), SLICE_LIT("me")},
                                  {SLICE_LIT("content-length"), slice_str(cases[i].length)}};
        conf.user = &p;
        p.h = http2_new(&conf, r->now_ns);
        struct http2_stream *s = http2_request(p.h, h, ARRAY_LEN(h), false, NULL);
        http2_send(s, SLICE_LIT("body"));
        http2_send_end(s);
        plain_run(r, &p);
        assert_string_equal(p.status, cases[i].status);
        assert_true(p.closed && http2_usable(p.h));
        assert_int_equal(grpc_conn_open(r->server), 0);
        plain_done(r, &p);
    }
}

static void http_answer_may_come_later_or_never(void **state)
{
    struct rig *r = *state;
    struct plain p;

    plain_request(r, &p, "GET", "/later", "text/plain", SLICE_LIT(""), true);
    assert_string_equal(p.status, "");
    http_reply(r->app.exchange, 503, NULL, SLICE_LIT("soon"));
    plain_run(r, &p);
    assert_string_equal(p.status, "503");
    assert_string_equal(p.body, "soon");
    plain_done(r, &p);

    struct http2_stream *s =
        plain_request(r, &p, "GET", "/later", "text/plain", SLICE_LIT(""), true);
    http2_reset(s, HTTP2_CANCEL);
    plain_run(r, &p);
    assert_true(r->app.aborted);
    assert_int_equal(grpc_conn_open(r->server), 0);
    plain_done(r, &p);
}

static void http_answer_may_come_in_pieces(void **state)
{
    struct rig *r = *state;
    struct plain p;

    plain_request(r, &p, "GET", "/later", "text/plain", SLICE_LIT(""), true);
    struct http_exchange *x = r->app.exchange;
    x->ops->begin(x, 200, NULL, 0);
    assert_int_equal(x->ops->send(x, SLICE_LIT("one ")), 0);
    assert_int_equal(x->ops->waiting(x), 4);
    plain_run(r, &p);
    assert_string_equal(p.body, "one ");
    assert_false(p.closed);
    assert_int_equal(x->ops->send(x, SLICE_LIT("two")), 0);
    x->ops->end(x);
    plain_run(r, &p);
    assert_string_equal(p.body, "two");
    assert_true(p.closed);
    assert_int_equal(grpc_conn_open(r->server), 0);
    plain_done(r, &p);
}

static void http_body_is_bounded(void **state)
{
    struct rig *r = *state;
    struct plain p;
    cleanup_free uint8_t *big = xcalloc(1, LIMIT_HTTP1_BODY + 1);

    plain_request(r, &p, "PUT", "/a", "text/plain", slice_of(big, LIMIT_HTTP1_BODY + 1), true);
    assert_string_equal(p.status, "413");
    plain_done(r, &p);
}

static void http_bodies_share_a_budget(void **state)
{
    struct rig *r = *state;
    struct http_budget all;
    struct plain p;

    http_budget_init(&all, 100);
    r->conf.budget = &all;
    plain_request(r, &p, "PUT", "/later", "text/plain", SLICE_LIT("0123456789"), true);
    assert_int_equal(all.used, 10);
    http_reply(r->app.exchange, 200, NULL, SLICE_LIT(""));
    assert_int_equal(all.used, 0);
    plain_run(r, &p);
    plain_done(r, &p);
    all.max = 9;
    plain_request(r, &p, "PUT", "/a", "text/plain", SLICE_LIT("0123456789"), true);
    assert_string_equal(p.status, "503");
    assert_int_equal(all.used, 0);
    plain_done(r, &p);
    r->conf.budget = NULL;
}

static void give_way(struct http_share *s)
{
    http_share_end(s);
}

static void an_http_body_that_is_slow_to_arrive_gives_way(void **state)
{
    struct rig *r = *state;
    struct http_budget all;
    struct http_share other;
    struct plain p;

    http_budget_init(&all, 15);
    http_share_init(&other, &all, give_way);
    r->conf.budget = &all;
    plain_request(r, &p, "PUT", "/a", "text/plain", SLICE_LIT("0123456789"), false);
    assert_int_equal(all.used, 10);
    assert_true(http_share_take(&other, 10));
    assert_int_equal(all.used, 10);
    plain_run(r, &p);
    assert_string_equal(p.status, "503");
    plain_done(r, &p);
    http_share_end(&other);
    r->conf.budget = NULL;
}

static void a_call_counts_while_it_arrives_and_gives_way(void **state)
{
    struct rig *r = *state;
    struct http_budget all;
    struct http_share other;
    struct plain p;

    http_budget_init(&all, 10000);
    http_share_init(&other, &all, give_way);
    r->conf.budget = &all;
    r->conf.request_max = 100;
    for (int i = 0; i < 4; i++) {
        bool unary = i & 1, whole = i & 2;
        struct http2_stream *s =
            plain_request(r, &p, "POST", unary ? "/t.S/Unary" : "/t.S/Stream", "application/grpc",
                          SLICE_LIT("\0\0\0\0\4\n\2x"), false);
        assert_true(all.used >= 3);
        if (whole)
            http2_send(s, SLICE_LIT("y"));
        if (whole && unary)
            http2_send_end(s);
        plain_run(r, &p);
        assert_true(http_share_take(&other, all.max));
        plain_run(r, &p);
        assert_string_equal(p.grpc_status, whole ? "" : "8");
        assert_int_equal(p.closed, unary || !whole);
        plain_done(r, &p);
        http_share_end(&other);
        assert_int_equal(all.used, 0);
    }
    r->conf.budget = NULL;
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
    const struct CMUnitTest tests[] = {
        T(requests_that_are_no_proper_calls),
        T(http_request_reaches_the_handler_whole),
        T(a_host_in_place_of_an_authority_is_kept_whole),
        T(what_was_not_counted_does_not_fit),
        T(many_and_long_reply_fields_all_arrive),
        T(an_authority_matters_to_those_who_use_it),
        T(a_body_of_another_length_than_announced_is_no_request),
        T(http_answer_may_come_later_or_never),
        T(http_answer_may_come_in_pieces),
        T(http_body_is_bounded),
        T(http_bodies_share_a_budget),
        T(a_call_counts_while_it_arrives_and_gives_way),
        T(an_http_body_that_is_slow_to_arrive_gives_way),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
