#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wire/http/http1.h"

#define BODY_MAX 64
#define FEED     81920 /* One read of a connection, and a TLS record that it completes. */

/* A connection whose handler answers when told. */
struct peer {
    struct http1 *h;
    struct http_exchange *pending[4];
    size_t npending;
    int aborted, hooked;
};

static void on_abort(struct http_exchange *x)
{
    struct peer *p = x->user;

    p->aborted++;
}

/* Answers with the path, so that order shows. */
static void answer(struct http_exchange *x)
{
    http_reply(x, 200, NULL, x->req->path);
}

static void handle(void *ctx, struct http_exchange *x)
{
    struct peer *p = ctx;

    x->user = p;
    x->on_abort = on_abort;
    assert_true(p->npending < ARRAY_LEN(p->pending));
    p->pending[p->npending++] = x;
}

static void on_output(void *ctx)
{
    struct peer *p = ctx;

    p->hooked++;
}

static void peer_init(struct peer *p)
{
    *p = (struct peer){.h = http1_new(handle, p, BODY_MAX)};
    http1_set_output_hook(p->h, on_output, p);
}

static void peer_deinit(struct peer *p)
{
    http1_free(p->h);
}

static void feed(struct peer *p, const char *s)
{
    (void)http1_feed(p->h, slice_str(s));
}

static const char *output(struct peer *p)
{
    return buf_cstr(http1_output(p->h));
}

#define HOST            "Host: a\r\n"
#define GET(path)       "GET " path " HTTP/1.1\r\n" HOST "\r\n"
#define ANSWER(n, body) "HTTP/1.1 200 OK\r\nContent-Length: " n "\r\n\r\n" body

#define CHUNKED_HEAD "HTTP/1.1 200 OK\r\nX: y\r\nTransfer-Encoding: chunked\r\n"

static void begin_answer(struct http_exchange *x)
{
    struct http_header h = {SLICE_LIT("X"), SLICE_LIT("y")};

    x->ops->begin(x, 200, &h, 1);
}

static void an_answer_may_come_in_pieces(void **state)
{
    struct peer p;

    peer_init(&p);
    feed(&p, GET("/1"));
    struct http_exchange *x = p.pending[0];
    begin_answer(x);
    assert_string_equal(output(&p), CHUNKED_HEAD "\r\n");
    buf_clear(http1_output(p.h));
    assert_int_equal(x->ops->send(x, SLICE_LIT("0123456789abcdefg")), 0);
    assert_int_equal(x->ops->send(x, SLICE_EMPTY), 0); /* would be the end */
    assert_string_equal(output(&p), "11\r\n0123456789abcdefg\r\n");
    assert_int_equal(x->ops->waiting(x), 23);
    assert_int_equal(p.hooked, 2);
    x->ops->end(x);
    assert_string_equal(output(&p) + 23, "0\r\n\r\n");
    assert_int_equal(http1_phase(p.h), HTTP1_IDLE);
    assert_false(http1_done(p.h));
    peer_deinit(&p);
    assert_int_equal(p.aborted, 0);
}

static void pieces_wait_for_their_turn(void **state)
{
    struct peer p;

    peer_init(&p);
    feed(&p, GET("/1") GET("/2") GET("/3"));
    struct http_exchange *x = p.pending[1];
    begin_answer(x);
    x->ops->send(x, SLICE_LIT("a"));
    answer(p.pending[2]);
    assert_string_equal(output(&p), "");
    answer(p.pending[0]);
    assert_string_equal(output(&p), ANSWER("2", "/1") CHUNKED_HEAD "\r\n1\r\na\r\n");
    buf_clear(http1_output(p.h));
    x->ops->send(x, SLICE_LIT("b"));
    x->ops->end(x);
    assert_string_equal(output(&p), "1\r\nb\r\n0\r\n\r\n" ANSWER("2", "/3"));
    assert_true(http1_wants_read(p.h));
    peer_deinit(&p);
}

static void without_chunks_the_end_of_the_connection_ends_the_body(void **state)
{
    struct peer p;

    peer_init(&p);
    feed(&p, "GET /1 HTTP/1.0\r\nConnection: keep-alive\r\n\r\n" GET("/2"));
    struct http_exchange *x = p.pending[0];
    begin_answer(x);
    x->ops->send(x, SLICE_LIT("ab"));
    assert_false(http1_done(p.h));
    x->ops->end(x);
    answer(p.pending[1]);
    assert_string_equal(output(&p), "HTTP/1.1 200 OK\r\nX: y\r\nConnection: close\r\n\r\nab");
    assert_true(http1_done(p.h));
    peer_deinit(&p);
}

static void head_gets_no_pieces(void **state)
{
    struct peer p;

    peer_init(&p);
    feed(&p, "HEAD /1 HTTP/1.1\r\n" HOST "\r\n");
    struct http_exchange *x = p.pending[0];
    begin_answer(x);
    x->ops->send(x, SLICE_LIT("ab"));
    x->ops->end(x);
    assert_string_equal(output(&p), CHUNKED_HEAD "\r\n");
    peer_deinit(&p);
}

static void an_answer_that_has_not_ended_is_aborted(void **state)
{
    struct peer p;

    peer_init(&p);
    feed(&p, GET("/1"));
    begin_answer(p.pending[0]);
    peer_deinit(&p);
    assert_int_equal(p.aborted, 1);
}

static void bodies_share_a_budget(void **state)
{
    struct http_budget all;
    struct peer a, b, c;

    http_budget_init(&all, 100);
    peer_init(&a);
    peer_init(&b);
    peer_init(&c);
    http1_set_budget(a.h, &all);
    http1_set_budget(b.h, &all);
    http1_set_budget(c.h, &all);
    cleanup_free char *sixty =
        xasprintf("POST / HTTP/1.1\r\n" HOST "Content-Length: 60\r\n\r\n%060d", 0);
    feed(&a, sixty);
    assert_int_equal(all.used, 60);
    feed(&b, sixty);
    assert_non_null(strstr(output(&b), "HTTP/1.1 503 "));
    assert_int_equal(all.used, 60);
    answer(a.pending[0]);
    assert_int_equal(all.used, 0);
    (void)http1_feed(c.h, slice_of(sixty, strlen(sixty) - 1)); /* not whole, and given up */
    assert_int_equal(all.used, 59);
    peer_deinit(&c);
    assert_int_equal(all.used, 0);
    peer_deinit(&a);
    peer_deinit(&b);
}

static void a_body_that_is_slow_to_arrive_gives_way(void **state)
{
    struct http_budget all;
    struct peer slow[2], quick;

    http_budget_init(&all, 100);
    peer_init(&quick);
    http1_set_budget(quick.h, &all);
    cleanup_free char *forty =
        xasprintf("POST / HTTP/1.1\r\n" HOST "Content-Length: 40\r\n\r\n%040d", 0);
    for (int i = 0; i < 2; i++) {
        peer_init(&slow[i]);
        http1_set_budget(slow[i].h, &all);
        (void)http1_feed(slow[i].h, slice_of(forty, strlen(forty) - 1));
    }
    feed(&quick, forty);
    assert_int_equal(quick.npending, 1);
    assert_non_null(strstr(output(&slow[0]), "HTTP/1.1 503 "));
    assert_true(http1_done(slow[0].h));
    assert_int_equal(slow[0].hooked, 1); /* nothing else would make its connection write */
    assert_string_equal(output(&slow[1]), "");
    assert_int_equal(all.used, 79);
    feed(&slow[1], "0"); /* whole now */
    assert_int_equal(slow[1].npending, 1);
    for (int i = 0; i < 2; i++)
        peer_deinit(&slow[i]);
    peer_deinit(&quick);
    assert_int_equal(all.used, 0);
}

struct sink {
    struct http_sink base;
    char text[64];
    int freed;
};

static int sink_take(struct http_sink *s, struct slice piece)
{
    char *text = container_of(s, struct sink, base)->text;

    if (slice_eq_str(piece, "full"))
        return -ENOSPC;
    snprintf(text + strlen(text), 64 - strlen(text), "%.*s|", (int)piece.n, (const char *)piece.p);
    return 0;
}

static void sink_free(struct http_sink *s)
{
    container_of(s, struct sink, base)->freed++;
}

static struct http_sink *sink_for(void *ctx, const struct http_request *head,
                                  struct http_refusal *ret_no)
{
    struct sink *s = ctx;

    if (slice_eq_str(head->path, "/not-yours"))
        *ret_no = (struct http_refusal){403, "not yours"};
    return slice_eq_str(head->path, "/large") ? &s->base : NULL;
}

#define POST(path, how) "POST " path " HTTP/1.1\r\n" HOST how "\r\n\r\n"

static void a_large_body_goes_elsewhere_as_it_comes(void **state)
{
    struct sink s = {{.max = 2 * BODY_MAX, .take = sink_take, .free = sink_free}, "", 0};
    struct peer p;

    peer_init(&p);
    http1_set_sinks(p.h, sink_for, &s);
    feed(&p, POST("/large", "Content-Length: 100") "abc");
    assert_int_equal(http1_phase(p.h), HTTP1_ANSWERING);
    cleanup_free char *rest = xasprintf("%097d", 0);
    (void)http1_feed(p.h, slice_of(rest, 50));
    feed(&p, rest + 50);
    assert_int_equal(p.npending, 1);
    assert_ptr_equal(p.pending[0]->req->sink, &s.base);
    assert_int_equal(p.pending[0]->req->body.n, 0);
    assert_memory_equal(s.text, "abc|000", 7);
    answer(p.pending[0]);
    assert_int_equal(s.freed, 1);
    s.text[0] = 0;
    feed(&p, POST("/large", "Transfer-Encoding: chunked") "2\r\nab\r\n1\r\nc\r\n0\r\n\r\n");
    assert_string_equal(s.text, "abc|");
    answer(p.pending[1]);
    feed(&p, POST("/small", "Content-Length: 3") "abc");
    assert_true(slice_eq_str(p.pending[2]->req->body, "abc"));
    peer_deinit(&p);
    assert_int_equal(s.freed, 2);
}

/* However little memory a body may have. */
static void a_body_that_goes_elsewhere_comes_in_whole_reads(void **state)
{
    struct sink s = {{.max = FEED, .take = sink_take, .free = sink_free}, "", 0};
    cleanup_free char *body = xasprintf("%0*d", FEED, 0);
    struct peer p;

    peer_init(&p);
    http1_set_sinks(p.h, sink_for, &s);
    feed(&p, POST("/large", "Content-Length: 81920"));
    feed(&p, body);
    assert_string_equal(output(&p), "");
    assert_int_equal(p.npending, 1);
    peer_deinit(&p);
}

static void a_body_that_goes_elsewhere_has_its_bounds(void **state)
{
    static const struct {
        const char *request, *status;
    } cases[] = {
        {POST("/large", "Content-Length: 129"), "HTTP/1.1 413 "},
        {POST("/large", "Transfer-Encoding: chunked") "81\r\n", "HTTP/1.1 413 "},
        {POST("/large", "Content-Length: 4") "full", "HTTP/1.1 500 "},
        {POST("/small", "Content-Length: 65"), "HTTP/1.1 413 "},
        {POST("/not-yours", "Content-Length: 65"), "HTTP/1.1 403 "},
        {POST("/not-yours", "Transfer-Encoding: chunked") "41\r\n", "HTTP/1.1 403 "},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct sink s = {{.max = 2 * BODY_MAX, .take = sink_take, .free = sink_free}, "", 0};
        struct peer p;
        peer_init(&p);
        http1_set_sinks(p.h, sink_for, &s);
        feed(&p, cases[i].request);
        if (strncmp(output(&p), cases[i].status, strlen(cases[i].status)) != 0)
            fail_msg("%s: %s", cases[i].request, output(&p));
        peer_deinit(&p);
        assert_int_equal(s.freed, strstr(cases[i].request, "large") != NULL);
    }
}

/* Responses behind an open request count towards the limit, byte for byte, until they are sent. */
static void reading_stops_exactly_when_the_responses_fill_the_queue(void **state)
{
    const size_t framing = strlen(ANSWER("2", "/2") CHUNKED_HEAD "\r\n3fffff\r\n\r\n0\r\n\r\n");
    cleanup_free uint8_t *body = xcalloc(1, LIMIT_STREAM_QUEUE);
    struct peer p;

    peer_init(&p);
    for (size_t spare = 0; spare < 2; spare++) {
        const size_t n = LIMIT_STREAM_QUEUE - framing - spare;
        p.npending = 0;
        feed(&p, GET("/1") GET("/2") GET("/3"));
        answer(p.pending[1]);
        struct http_exchange *x = p.pending[2];
        begin_answer(x);
        assert_int_equal(x->ops->waiting(x), strlen(CHUNKED_HEAD "\r\n"));
        assert_int_equal(x->ops->send(x, slice_of(body, n)), 0);
        x->ops->end(x);
        assert_int_equal(http1_wants_read(p.h), spare);
        answer(p.pending[0]);
        buf_clear(http1_output(p.h));
    }
    peer_deinit(&p);
}

static void send_dot(struct http_exchange *x)
{
    assert_int_equal(x->ops->send(x, SLICE_LIT(".")), 0);
}

static void a_handler_is_woken_once_and_each_step_calls_the_hook(void **state)
{
    struct peer p;

    peer_init(&p);
    feed(&p, "GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
    struct http_exchange *x = p.pending[0];
    x->on_writable = send_dot;
    begin_answer(x);
    buf_clear(http1_output(p.h));
    assert_int_equal(http1_feed(p.h, SLICE_LIT(GET("/2"))), 1);
    x->ops->wake(x);
    http1_resume(p.h);
    x->ops->end(x);
    assert_string_equal(output(&p), ".");
    assert_int_equal(p.hooked, 4);
    peer_deinit(&p);
}

static void a_body_is_asked_for_once_and_counts_until_the_response_begins(void **state)
{
    struct http_budget budget;
    struct http_share other;
    struct peer p;

    peer_init(&p);
    http_budget_init(&budget, 4);
    http_share_init(&other, &budget, http_share_end);
    http1_set_budget(p.h, &budget);
    feed(&p, "PUT / HTTP/1.1\r\n" HOST "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n");
    feed(&p, "a");
    feed(&p, "bPUT / HTTP/1.1\r\n" HOST "Content-Length: 2\r\n\r\ncd");
    assert_string_equal(output(&p), "HTTP/1.1 100 Continue\r\n\r\n");
    assert_false(http_share_take(&other, 1));
    answer(p.pending[1]);
    assert_int_equal(budget.used, 2);
    begin_answer(p.pending[0]);
    assert_int_equal(budget.used, 0);
    peer_deinit(&p);
}

/* Later bytes would be taken for the lost ones, so the connection has to end. */
static void nothing_follows_a_response_that_had_no_room(void **state)
{
    enum { WHOLE, BEGIN, END, QUEUED, STEPS };

    for (int step = 0; step < STEPS; step++) {
        struct peer p;
        peer_init(&p);
        struct buf *out = http1_output(p.h);
        http1_feed(p.h,
                   SLICE_LIT("GET /1 HTTP/1.1\r\nHost: a\r\n\r\nGET /2 HTTP/1.1\r\nHost: a\r\n\r\n"
                             "GET /3 HTTP/1.1\r\nHost: a\r\n\r\n"));
        struct http_exchange *x = p.pending[0];
        const size_t max = out->max;
        if (step == END || step == QUEUED)
            x->ops->begin(x, 200, NULL, 0);
        if (step == QUEUED)
            answer(p.pending[1]);
        /* The output is emptied, and has room for the last chunk at most. */
        buf_deinit(out);
        buf_init(out, step == QUEUED ? strlen("0\r\n\r\n") : 1);
        if (step == BEGIN)
            x->ops->begin(x, 200, NULL, 0);
        if (step == WHOLE) {
            answer(x);
        } else {
            assert_int_equal(x->ops->send(x, SLICE_LIT("piece")), step == BEGIN ? 0 : -ENOBUFS);
            x->ops->end(x);
        }
        out->max = max;
        if (step != QUEUED)
            answer(p.pending[1]);
        answer(p.pending[2]);
        assert_string_equal(buf_cstr(out), step == QUEUED ? "0\r\n\r\n" : "");
        assert_true(http1_done(p.h));
        peer_deinit(&p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_answer_may_come_in_pieces),
        cmocka_unit_test(pieces_wait_for_their_turn),
        cmocka_unit_test(without_chunks_the_end_of_the_connection_ends_the_body),
        cmocka_unit_test(head_gets_no_pieces),
        cmocka_unit_test(an_answer_that_has_not_ended_is_aborted),
        cmocka_unit_test(bodies_share_a_budget),
        cmocka_unit_test(a_body_that_is_slow_to_arrive_gives_way),
        cmocka_unit_test(a_large_body_goes_elsewhere_as_it_comes),
        cmocka_unit_test(a_body_that_goes_elsewhere_comes_in_whole_reads),
        cmocka_unit_test(a_body_that_goes_elsewhere_has_its_bounds),
        cmocka_unit_test(reading_stops_exactly_when_the_responses_fill_the_queue),
        cmocka_unit_test(a_handler_is_woken_once_and_each_step_calls_the_hook),
        cmocka_unit_test(a_body_is_asked_for_once_and_counts_until_the_response_begins),
        cmocka_unit_test(nothing_follows_a_response_that_had_no_room),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
