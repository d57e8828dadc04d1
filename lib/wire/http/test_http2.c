#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wire/http/hpack.h"
#include "wire/http/http2_testing.h"

static void request_and_answer_with_trailers(void **state)
{
    struct pair p;

    pair_init(&p);
    struct http2_stream *s = http2_request(p.client.h, request, 4, false, NULL);
    assert_int_equal(http2_send(s, SLICE_LIT("question")), 0);
    http2_send_end(s);
    assert_int_equal(http2_send(s, SLICE_LIT("more")), -EPIPE);
    run(&p);
    assert_string_equal(p.server.log, "HE");
    assert_true(slice_eq_str(buf_slice(&p.server.body), "question"));
    assert_int_equal(http2_respond_static(p.server.s, ok, 1), 0);
    assert_int_equal(http2_respond_static(p.server.s, ok, 1), -EPIPE);
    assert_int_equal(http2_send(p.server.s, SLICE_LIT("answer")), 0);
    http2_send_trailers(p.server.s, trailer, 1);
    run(&p);
    assert_string_equal(p.server.log, "HEC");
    assert_string_equal(p.client.log, "HTEC");
    assert_true(slice_eq_str(buf_slice(&p.client.body), "answer"));
    assert_string_equal(p.client.end_value, "yes");
    assert_int_equal(p.client.error, HTTP2_NO_ERROR);
    assert_int_equal(http2_open_streams(p.server.h), 0);
    pair_deinit(&p);
}

static void memory_of_a_pool_all_comes_back(void **state)
{
    struct mempool *pool = mempool_new(1000, false);
    struct pair p;

    pair_init_conf(&p, (struct http2_conf){.pool = pool}, (struct http2_conf){.pool = pool});
    for (int i = 0; i < 20; i++) {
        http2_request(p.client.h, request, 4, true, NULL);
        run(&p);
        http2_respond(p.server.s, ok, 1, false);
        http2_send(p.server.s, SLICE_LIT("answer"));
        if (i % 3)
            http2_send_trailers(p.server.s, trailer, 1);
        run(&p);
    }
    assert_true(http2_open_streams(p.server.h) > 0);
    assert_int_equal(p.client.body.n, 20 * strlen("answer"));
    pair_deinit(&p);
    mempool_free(pool); /* asserts it */
}

static void answer_in_parts_over_time(void **state)
{
    struct pair p;

    pair_init(&p);
    http2_request(p.client.h, request, 4, true, NULL);
    run(&p);
    http2_respond(p.server.s, ok, 1, false);
    for (int i = 0; i < 5; i++) {
        run(&p);
        http2_send(p.server.s, SLICE_LIT("part"));
    }
    run(&p);
    assert_int_equal(p.client.body.n, 20);
    assert_string_equal(p.client.log, "H");
    http2_send_end(p.server.s);
    run(&p);
    assert_string_equal(p.client.log, "HEC");
    pair_deinit(&p);
}

static void end_before_the_peers_resets_with_no_error(void **state)
{
    struct pair p;

    pair_init(&p);
    http2_request(p.client.h, request, 4, false, NULL);
    run(&p);
    http2_respond(p.server.s, ok, 1, true);
    run(&p);
    assert_string_equal(p.client.log, "HEC");
    assert_int_equal(p.client.error, HTTP2_NO_ERROR);
    assert_int_equal(http2_open_streams(p.server.h), 0);
    pair_deinit(&p);
}

static void large_answers_wait_with_the_stream_not_in_the_output(void **state)
{
    struct pair p;
    const size_t size = 8u << 20;

    pair_init(&p);
    http2_request(p.client.h, request, 4, true, NULL);
    run(&p);
    http2_respond(p.server.s, ok, 1, false);
    memset(http2_send_reserve(p.server.s, size), 'x', size);
    http2_flush(p.server.h);
    assert_uint_in_range(http2_output(p.server.h)->n, HTTP2_OUTPUT_HIGH, HTTP2_OUTPUT_HIGH + 65536);
    assert_uint_in_range(http2_queued(p.server.h), size, size + 65536);
    run(&p);
    assert_int_equal(p.client.body.n, size);
    assert_int_equal(http2_stream_queued(p.server.s), 0);
    assert_string_equal(p.server.log, "HEW");
    pair_deinit(&p);
}

/* A stream that is answered and waits for more to send. */
static struct http2_stream *waiting_stream(struct pair *p)
{
    http2_request(p->client.h, request, 4, true, NULL);
    run(p);
    http2_respond(p->server.s, ok, 1, false);
    run(p);
    return p->server.s;
}

/* Pieces of lengths 0, 1, 2 ... of one pattern; their sum. */
static size_t make_pieces(const uint8_t *pattern, struct slice *parts, size_t n)
{
    size_t at = 0;

    for (size_t i = 0; i < n; at += i++)
        parts[i] = slice_of(pattern + at, i);
    return at;
}

static void pieces_go_to_the_output_and_what_does_not_fit_to_the_queue(void **state)
{
    static const size_t counts[] = {1, 2, 30, 200, 600, 1000, 1999};
    static uint8_t pattern[2000 * 1000];
    static struct slice parts[2000];

    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (uint8_t)(i * 31 >> 3);
    for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
        struct pair p;
        pair_init(&p);
        struct http2_stream *s = waiting_stream(&p);
        size_t n = make_pieces(pattern, parts, counts[i]);
        assert_int_equal(http2_send_parts(s, parts, counts[i]), 0);
        if (n < HTTP2_OUTPUT_HIGH)
            assert_int_equal(http2_stream_queued(s), 0);
        else
            assert_uint_in_range(http2_output(p.server.h)->n, HTTP2_OUTPUT_HIGH,
                                 HTTP2_OUTPUT_HIGH + 65536);
        assert_true(http2_queued(p.server.h) >= n);
        assert_int_equal(http2_send(s, SLICE_LIT("after")), 0);
        assert_int_equal(http2_send_parts(s, &SLICE_LIT(" all"), 1), 0);
        http2_send_trailers(s, trailer, 1);
        assert_int_equal(http2_send_parts(s, parts, 1), -EPIPE);
        run(&p);
        assert_int_equal(p.client.body.n, n + 9);
        assert_memory_equal(p.client.body.p, pattern, n);
        assert_memory_equal(p.client.body.p + n, "after all", 9);
        assert_string_equal(p.client.log, "HTEC");
        assert_int_equal(http2_queued(p.server.h), 0);
        pair_deinit(&p);
    }
}

static void pieces_do_not_pass_a_full_output(void **state)
{
    struct pair p;
    static uint8_t bytes[100 * 1024];
    struct slice part = slice_of(bytes, sizeof bytes);

    pair_init(&p);
    struct http2_stream *s[5]; /* together more than the output takes */
    for (size_t i = 0; i < ARRAY_LEN(s); i++)
        s[i] = waiting_stream(&p);
    for (size_t i = 0; i < ARRAY_LEN(s); i++)
        assert_int_equal(http2_send_parts(s[i], &part, 1), 0);
    assert_true(http2_output(p.server.h)->n < HTTP2_OUTPUT_HIGH + 65536);
    assert_true(http2_queued(p.server.h) >= ARRAY_LEN(s) * sizeof bytes);
    http2_reset(s[1], HTTP2_CANCEL); /* queued or not: nothing of the others is lost */
    run(&p);
    assert_uint_in_range(p.client.body.n, 4 * sizeof bytes, 5 * sizeof bytes);
    assert_int_equal(http2_queued(p.server.h), 0);
    pair_deinit(&p);
}

static void a_small_answer_overtakes_a_large_one(void **state)
{
    struct pair p;
    const size_t size = 700 * 1024; /* inside the window, so only turns decide */

    pair_init(&p);
    http2_request(p.client.h, request, 4, true, NULL);
    run(&p);
    struct http2_stream *large = p.server.s;
    http2_request(p.client.h, request, 4, true, NULL);
    run(&p);
    struct http2_stream *small = p.server.s;
    http2_respond(large, ok, 1, false);
    memset(http2_send_reserve(large, size), 'x', size);
    http2_respond(small, ok, 1, false);
    http2_send(small, SLICE_LIT("small"));
    http2_flush(p.server.h);
    assert_int_equal(http2_stream_queued(small), 0);
    assert_true(http2_stream_queued(large) > size / 2);
    pair_deinit(&p);
}

static void reset_reaches_the_other_side(void **state)
{
    struct pair p;

    pair_init(&p);
    struct http2_stream *s = http2_request(p.client.h, request, 4, false, NULL);
    run(&p);
    http2_reset(s, HTTP2_CANCEL);
    run(&p);
    assert_string_equal(p.server.log, "HC");
    assert_int_equal(p.server.error, HTTP2_CANCEL);
    assert_int_equal(http2_queued(p.server.h), 0);
    pair_deinit(&p);
}

static void free_closes_open_streams(void **state)
{
    struct pair p;

    pair_init(&p);
    http2_request(p.client.h, request, 4, false, NULL);
    run(&p);
    http2_free(p.server.h);
    p.server.h = NULL;
    assert_string_equal(p.server.log, "HC");
    assert_int_equal(p.server.error, HTTP2_CANCEL);
    pair_deinit(&p);
}

static void header_limits_are_told(void **state)
{
    static const struct {
        size_t count, value_n;
        char seen;
    } cases[] = {{10, 10, 'H'}, {60, 10, 'H'}, {61, 1, 'L'}, {2, 8000, 'H'}, {3, 8000, 'L'}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct http_header h[80];
        uint8_t value[8000];
        struct pair p;

        memset(value, 'v', sizeof value);
        memcpy(h, request, sizeof request);
        for (size_t k = 0; k < cases[i].count; k++)
            h[4 + k] = (struct http_header){SLICE_LIT("x"), slice_of(value, cases[i].value_n)};
        pair_init(&p);
        if (4 + cases[i].count <= LIMIT_HEADER_COUNT + 8)
            http2_request(p.client.h, h, 4 + cases[i].count, true, NULL);
        run(&p);
        assert_int_equal(p.server.log[0], cases[i].seen);
        pair_deinit(&p);
    }
}

static void shutdown_lets_open_streams_finish(void **state)
{
    struct pair p;

    pair_init(&p);
    http2_request(p.client.h, request, 4, true, NULL);
    run(&p);
    http2_shutdown(p.server.h);
    run(&p);
    assert_string_equal(p.client.log, "G");
    assert_null(http2_request(p.client.h, request, 4, true, NULL));
    assert_false(http2_done(p.server.h));
    http2_respond(p.server.s, ok, 1, true);
    run(&p);
    assert_string_equal(p.client.log, "GHEC");
    assert_true(http2_done(p.server.h));
    assert_true(http2_done(p.client.h));
    pair_deinit(&p);
}

static void requests_past_the_peers_limit_wait(void **state)
{
    struct pair p;

    pair_init_conf(&p, (struct http2_conf){.streams_max = 2}, (struct http2_conf){0});
    run(&p);
    for (int i = 0; i < 3; i++)
        http2_request(p.client.h, request, 4, true, NULL);
    run(&p);
    assert_string_equal(p.server.log, "HEHE");
    http2_respond(p.server.s, ok, 1, true);
    run(&p);
    assert_string_equal(p.server.log, "HEHECHE");
    pair_deinit(&p);
}

static void a_request_that_still_waits_can_be_reset(void **state)
{
    struct pair p;

    pair_init_conf(&p, (struct http2_conf){.streams_max = 1}, (struct http2_conf){0});
    run(&p);
    http2_request(p.client.h, request, 4, true, NULL);
    struct http2_stream *waiting = http2_request(p.client.h, request, 4, true, NULL);
    run(&p);
    http2_reset(waiting, HTTP2_CANCEL);
    http2_respond(p.server.s, ok, 1, true);
    run(&p);
    assert_int_equal(http2_open_streams(p.client.h), 0);
    pair_deinit(&p);
}

static void goaway_refuses_requests_not_yet_sent(void **state)
{
    struct pair p;

    pair_init_conf(&p, (struct http2_conf){.streams_max = 1}, (struct http2_conf){0});
    run(&p);
    http2_request(p.client.h, request, 4, true, NULL);
    http2_request(p.client.h, request, 4, true, NULL);
    run(&p);
    http2_shutdown(p.server.h);
    run(&p);
    assert_string_equal(p.client.log, "CG");
    assert_int_equal(p.client.error, HTTP2_REFUSED_STREAM);
    assert_int_equal(http2_open_streams(p.client.h), 1);
    pair_deinit(&p);
}

static void garbage_ends_the_connection(void **state)
{
    struct pair p;

    pair_init(&p);
    assert_int_equal(http2_feed(p.server.h, SLICE_LIT("GET / HTTP/1.1\r\n\r\n and more"), 1),
                     ERR_MALFORMED);
    assert_true(http2_done(p.server.h));
    pair_deinit(&p);
}

static void too_many_fields_are_refused_and_the_stream_goes_on(void **state)
{
    static const struct http_header many[HPACK_FIELDS_MAX + 1];
    struct pair p;

    pair_init(&p);
    assert_null(http2_request(p.client.h, many, ARRAY_LEN(many), true, NULL));
    http2_request(p.client.h, request, ARRAY_LEN(request), true, NULL);
    run(&p);
    assert_int_equal(http2_respond(p.server.s, many, ARRAY_LEN(many), true), -ENOBUFS);
    assert_int_equal(http2_respond(p.server.s, ok, 1, true), 0);
    run(&p);
    assert_string_equal(p.client.log, "HEC");
    pair_deinit(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(request_and_answer_with_trailers),
        cmocka_unit_test(memory_of_a_pool_all_comes_back),
        cmocka_unit_test(answer_in_parts_over_time),
        cmocka_unit_test(end_before_the_peers_resets_with_no_error),
        cmocka_unit_test(large_answers_wait_with_the_stream_not_in_the_output),
        cmocka_unit_test(pieces_go_to_the_output_and_what_does_not_fit_to_the_queue),
        cmocka_unit_test(pieces_do_not_pass_a_full_output),
        cmocka_unit_test(a_small_answer_overtakes_a_large_one),
        cmocka_unit_test(reset_reaches_the_other_side),
        cmocka_unit_test(free_closes_open_streams),
        cmocka_unit_test(header_limits_are_told),
        cmocka_unit_test(shutdown_lets_open_streams_finish),
        cmocka_unit_test(requests_past_the_peers_limit_wait),
        cmocka_unit_test(a_request_that_still_waits_can_be_reset),
        cmocka_unit_test(goaway_refuses_requests_not_yet_sent),
        cmocka_unit_test(garbage_ends_the_connection),
        cmocka_unit_test(too_many_fields_are_refused_and_the_stream_goes_on),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
