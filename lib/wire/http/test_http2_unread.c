/* Streams that are late or are not read, and what they may still be given. */
#include <setjmp.h>
#include <stdint.h>

#include <cmocka.h>

#include "wire/http/http2_testing.h"
#include "wire/http/http2_unread.h"
#include "wire/http/http_timeouts.h"

#define FRAME_BYTES 16384

static const uint8_t body[4 * HTTP2_OUTPUT_HIGH];

/* Returns the server's side of a new stream, whose response has begun. */
static struct http2_stream *open_stream(struct pair *p, bool request_ends)
{
    http2_request(p->client.h, request, ARRAY_LEN(request), request_ends, NULL);
    run(p);
    assert_int_equal(http2_respond(p->server.s, ok, 1, false), 0);
    run(p);
    return p->server.s;
}

static void each_timeout_ends_only_what_it_is_for(void **state)
{
    static const struct {
        struct http_timeouts timeouts;
        bool request_ends, reset;
    } cases[] = {
        {{0}, false, false},
        {{.idle_ns = 9}, false, false},
        {{.read_ns = 9}, false, true},
        {{.read_ns = 10}, false, false},
        {{.read_ns = 9}, true, false},
        {{.write_ns = 9}, true, true},
        {{.write_ns = 10}, true, false},
    };
    struct pair p;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        pair_init(&p);
        struct http2_stream *s = open_stream(&p, cases[i].request_ends);
        http2_enforce_timeouts(p.server.h, &cases[i].timeouts, p.now_ns + 10);
        assert_int_equal(http2_stream_is_reset(s), cases[i].reset);
        assert_true(http2_usable(p.server.h));
        pair_deinit(&p);
    }
    pair_init(&p);
    run(&p);
    http2_enforce_timeouts(p.server.h, &(struct http_timeouts){.idle_ns = 9}, p.now_ns + 10);
    run(&p);
    assert_string_equal(p.client.log, "G");
    pair_deinit(&p);
}

static void a_stream_has_the_room_of_the_socket_or_of_its_turn(void **state)
{
    struct pair p;

    pair_init(&p);
    struct http2_stream *s = open_stream(&p, true), *busy = open_stream(&p, true);
    assert_int_equal(http2_stream_room(s, 1000), 1000);
    assert_int_equal(http2_stream_room(s, SIZE_MAX), HTTP2_OUTPUT_HIGH);
    assert_int_equal(http2_unsent_memory(p.server.h), 0);
    assert_int_equal(http2_send(busy, slice_of(body, sizeof body)), 0);
    assert_int_equal(http2_stream_room(s, 0), 0);
    http2_flush(p.server.h);
    assert_true(http2_unsent_memory(p.server.h) >= sizeof body);
    assert_int_equal(http2_stream_room(s, 0), FRAME_BYTES);
    assert_int_equal(http2_stream_room(busy, SIZE_MAX), 0);
    pair_deinit(&p);
}

static void only_streams_that_made_no_progress_are_reset(void **state)
{
    static const struct {
        bool paced, flushed;
        size_t min_bytes, resets;
        uint32_t error;
    } cases[] = {
        {false, false, 1, 1, HTTP2_ENHANCE_YOUR_CALM},
        {true, false, 1, 1, HTTP2_REFUSED_STREAM},
        {false, true, 1, 0},
        {false, false, 100 * sizeof body, 0},
    };
    struct pair p;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        pair_init(&p);
        open_stream(&p, true);
        struct http2_stream *s = open_stream(&p, true);
        http2_expect_progress(p.server.h, 1000);
        if (cases[i].paced)
            http2_stream_set_paced(s);
        http2_send(s, slice_of(body, sizeof body));
        assert_int_equal(http2_reset_stalled(p.server.h, 0), 0);
        http2_expect_progress(p.server.h, 1000);
        if (cases[i].flushed)
            http2_flush(p.server.h);
        assert_int_equal(http2_reset_stalled(p.server.h, cases[i].min_bytes), cases[i].resets);
        assert_int_equal(http2_reset_stalled(p.server.h, cases[i].min_bytes), 0);
        run(&p);
        assert_int_equal(p.client.error, cases[i].error);
        pair_deinit(&p);
    }
}

static void nothing_is_sent_after_the_end_or_a_reset(void **state)
{
    struct buf lent = {.max = 1};
    struct pair p;

    for (int reset = 0; reset <= 1; reset++) {
        pair_init(&p);
        struct http2_stream *s = open_stream(&p, true);
        if (reset)
            http2_reset(s, HTTP2_CANCEL);
        else
            http2_send_end(s);
        assert_int_equal(http2_send(s, SLICE_LIT("x")), -EPIPE);
        assert_int_equal(http2_send_parts(s, &SLICE_LIT("x"), 1), -EPIPE);
        assert_int_equal(http2_send_buf(s, &lent, NULL, NULL), -EPIPE);
        assert_null(http2_send_reserve(s, 1));
        http2_send_trailers(s, trailer, 1);
        http2_send_end(s);
        run(&p);
        assert_string_equal(p.client.log, reset ? "HC" : "HEC");
        assert_int_equal(p.client.body.n, 0);
        pair_deinit(&p);
    }
}

static void a_client_without_streams_does_not_ping(void **state)
{
    struct pair p;

    pair_init_conf(
        &p, (struct http2_conf){0},
        (struct http2_conf){.keepalive_interval_ns = NS_PER_S, .keepalive_timeout_ns = NS_PER_S});
    run(&p);
    for (uint64_t s = 1; s <= 5; s++) {
        http2_tick(p.client.h, s * NS_PER_S);
        assert_false(carry(&p, p.client.h, p.server.h));
        assert_true(http2_wake_ns(p.client.h) > s * NS_PER_S);
    }
    http2_terminate(p.client.h, HTTP2_NO_ERROR, "");
    http2_tick(p.client.h, 9 * NS_PER_S);
    assert_int_equal(http2_wake_ns(p.client.h), UINT64_MAX);
    assert_false(http2_usable(p.client.h));
    pair_deinit(&p);
}

static void an_incomplete_frame_or_header_block_counts_as_memory(void **state)
{
    /* A HEADERS frame without END_HEADERS, whose payload is the field ":method: GET". */
    const struct slice frame = SLICE_LIT("\0\0\1\1\0\0\0\0\1\x82");
    struct pair p;

    pair_init(&p);
    run(&p);
    assert_int_equal(http2_unparsed_memory(p.server.h), 0);
    assert_int_equal(http2_feed(p.server.h, slice_of(frame.p, 5), p.now_ns), 0);
    assert_uint_in_range(http2_unparsed_memory(p.server.h), 5, FRAME_BYTES);
    assert_int_equal(http2_feed(p.server.h, slice_skip(frame, 5), p.now_ns), 0);
    assert_true(http2_unparsed_memory(p.server.h) >= LIMIT_HEADER_BYTES);
    pair_deinit(&p);
}

static void a_held_stream_receives_only_its_window_until_more_is_expected(void **state)
{
    struct pair p;

    pair_init_conf(&p, (struct http2_conf){.stream_window = FRAME_BYTES}, (struct http2_conf){0});
    struct http2_stream *s = open_stream(&p, false);
    http2_stream_hold(s);
    assert_int_equal(http2_send(p.client.s, slice_of(body, sizeof body)), 0);
    run(&p);
    assert_int_equal(p.server.body.n, FRAME_BYTES);
    http2_stream_expect(s, 100);
    http2_stream_hold(s);
    run(&p);
    assert_int_equal(p.server.body.n, 2 * FRAME_BYTES + 100);
    http2_stream_expect(s, 0);
    run(&p);
    assert_int_equal(p.server.body.n, sizeof body);
    pair_deinit(&p);
}

/* An increment of 0 would be a protocol error (RFC 9113, 6.9). */
static void a_window_is_not_widened_by_nothing_or_in_vain(void **state)
{
    static const struct {
        bool request_ends, reset;
        size_t more;
    } cases[] = {{false, false, 0}, {true, false, 1}, {false, true, 1}};
    struct pair p;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        pair_init(&p);
        struct http2_stream *s = open_stream(&p, cases[i].request_ends);
        if (cases[i].reset)
            http2_reset(s, HTTP2_CANCEL);
        const size_t before = http2_output(p.server.h)->n;
        http2_stream_expect(s, cases[i].more);
        assert_int_equal(http2_output(p.server.h)->n, before);
        pair_deinit(&p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_timeout_ends_only_what_it_is_for),
        cmocka_unit_test(a_stream_has_the_room_of_the_socket_or_of_its_turn),
        cmocka_unit_test(only_streams_that_made_no_progress_are_reset),
        cmocka_unit_test(nothing_is_sent_after_the_end_or_a_reset),
        cmocka_unit_test(a_client_without_streams_does_not_ping),
        cmocka_unit_test(an_incomplete_frame_or_header_block_counts_as_memory),
        cmocka_unit_test(a_held_stream_receives_only_its_window_until_more_is_expected),
        cmocka_unit_test(a_window_is_not_widened_by_nothing_or_in_vain),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
