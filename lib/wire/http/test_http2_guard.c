/* What a peer may do how often, and what it may do as often as it likes. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wire/http/http2_guard.h"
#include "wire/http/http2_testing.h"

/* One request; the server's part of its stream, or NULL: it was refused. */
static struct http2_stream *ask(struct pair *p, struct http2_stream **ret_client)
{
    p->server.s = NULL;
    *ret_client = http2_request(p->client.h, request, 4, false, NULL);
    run(p);
    return p->server.s;
}

static void take_back(struct pair *p, struct http2_stream *client)
{
    http2_reset(client, HTTP2_CANCEL);
    run(p);
}

/* What clientv3's KeepAliveOnce does: open a stream, take one answer, cancel. */
static void resets_of_answered_requests_cost_nothing(void **state)
{
    struct pair p;
    struct http2_stream *client;

    pair_init(&p);
    for (int i = 0; i < 20 * LIMIT_WASTE_PER_S; i++) {
        struct http2_stream *s = ask(&p, &client);
        assert_non_null(s);
        http2_respond(s, ok, 1, false);
        http2_send(s, SLICE_LIT("answer"));
        run(&p);
        take_back(&p, client);
    }
    assert_true(http2_usable(p.client.h));
    pair_deinit(&p);
}

/* How many of n requests are taken when each is taken back at once, with an answer of bytes that
 * nobody has seen (0: there is none yet). */
static int flood(struct pair *p, int n, size_t bytes)
{
    struct http2_stream *client;
    int taken = 0;

    for (int i = 0; i < n; i++) {
        struct http2_stream *s = ask(p, &client);
        taken += s != NULL;
        if (s && bytes) {
            http2_respond(s, ok, 1, false);
            assert_non_null(http2_send_reserve(s, bytes));
        }
        if (s)
            take_back(p, client);
    }
    return taken;
}

static void a_flood_of_resets_gets_no_more_work(void **state)
{
    struct pair p;
    struct http2_stream *first, *client;

    pair_init(&p);
    struct http2_stream *s = ask(&p, &first);
    http2_respond(s, ok, 1, false);
    assert_int_equal(flood(&p, 20000, 0), 5 * LIMIT_WASTE_PER_S + 1);
    assert_int_equal(p.client.error, HTTP2_REFUSED_STREAM);
    assert_true(http2_usable(p.client.h)); /* what it has goes on */
    http2_send(s, SLICE_LIT("still here"));
    run(&p);
    assert_true(slice_eq_str(buf_slice(&p.client.body), "still here"));
    p.now_ns += NS_PER_S;
    assert_int_equal(flood(&p, 20000, 0), LIMIT_WASTE_PER_S);
    p.now_ns += NS_PER_S;
    assert_non_null(ask(&p, &client));
    pair_deinit(&p);
}

static void answers_thrown_away_count_by_their_size(void **state)
{
    struct pair p;
    const size_t size = 100u << 20;
    int most = (int)(5 * LIMIT_WASTE_PER_S / (size / LIMIT_WASTE_BYTES));

    pair_init(&p);
    assert_uint_in_range(flood(&p, 100, size), most, most + 1);
    pair_deinit(&p);
}

static void unanswered_resets_at_a_bearable_pace_are_fine(void **state)
{
    struct pair p;

    pair_init(&p);
    for (int i = 0; i < 10000; i++) {
        assert_int_equal(flood(&p, 1, 0), 1);
        p.now_ns += NS_PER_S / LIMIT_WASTE_PER_S;
    }
    pair_deinit(&p);
}

/* A reset for a stream that never was, as gRPC's C core sends it, between two requests; the input
 * comes in pieces of all sizes. */
static void a_reset_without_a_stream_harms_nobody(void **state)
{
    static const struct slice reset = SLICE_LIT("\0\0\x04\x03\0\0\0\0\x63\0\0\0\x08");

    for (size_t piece = 1; piece < 200; piece++) {
        struct pair p;
        cleanup_buf struct buf sent;
        pair_init(&p);
        buf_init(&sent, 1u << 16);
        http2_request(p.client.h, request, 4, true, NULL);
        http2_flush(p.client.h);
        buf_append_slice(&sent, buf_slice(http2_output(p.client.h)));
        buf_append_slice(&sent, reset);
        buf_append_slice(&sent, reset);
        buf_clear(http2_output(p.client.h));
        http2_request(p.client.h, request, 4, true, NULL);
        http2_flush(p.client.h);
        buf_append_slice(&sent, buf_slice(http2_output(p.client.h)));
        buf_append_slice(&sent, reset);
        for (size_t at = 0; at < sent.n; at += piece)
            assert_int_equal(
                http2_feed(p.server.h, slice_of(sent.p + at, MIN(piece, sent.n - at)), p.now_ns),
                0);
        assert_string_equal(p.server.log, "HEHE");
        assert_false(http2_done(p.server.h));
        buf_clear(http2_output(p.client.h));
        pair_deinit(&p);
    }
}

/* Time passes in the steps of the server's loop. reads: the client takes what comes. */
static void pass_time(struct pair *p, uint64_t s, bool reads)
{
    for (uint64_t end = p->now_ns + s * NS_PER_S; p->now_ns < end; p->now_ns += NS_PER_S / 4) {
        if (p->now_ns >= http2_wake_ns(p->server.h))
            http2_tick(p->server.h, p->now_ns);
        if (reads)
            run(p);
        else
            http2_flush(p->server.h);
    }
}

static void an_answer_nobody_takes_is_dropped_in_the_end(void **state)
{
    static const struct {
        bool paced, reads;
        size_t left;
    } cases[] = {{false, false, 0}, {true, false, 1}, {false, true, 1}};
    const size_t size = 20u << 20;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct pair p;
        struct http2_stream *client;
        pair_init(&p);
        struct http2_stream *s = ask(&p, &client);
        if (cases[i].paced)
            http2_stream_set_paced(s);
        http2_respond(s, ok, 1, false);
        assert_non_null(http2_send_reserve(s, size));
        pass_time(&p, 59, cases[i].reads);
        assert_int_equal(http2_open_streams(p.server.h), 1);
        assert_true(cases[i].reads || http2_queued(p.server.h) >= size);
        pass_time(&p, 70, cases[i].reads);
        assert_int_equal(http2_queued(p.server.h) > size / 2, cases[i].paced);
        run(&p);
        assert_int_equal(http2_open_streams(p.server.h), cases[i].left);
        pair_deinit(&p);
    }
}

/* Broken requests, each of which we reset. */
static void a_flood_of_stream_errors_ends_the_connection(void **state)
{
    static const struct http_header bad[] = {HDR(":method", "GET"), HDR("upgrade", "x")};
    struct pair p;
    int n;

    pair_init(&p);
    for (n = 0; n < 5000 && http2_usable(p.client.h); n++) {
        http2_request(p.client.h, bad, 2, true, NULL);
        run(&p);
    }
    assert_int_equal(n, 5 * LIMIT_ERRORS_PER_S + 1);
    assert_string_equal(p.client.goaway, "too many stream errors");
    assert_string_equal(p.server.log, "");
    pair_deinit(&p);
}

/* Frames a well-behaved client does not send. */
static const struct slice ping = SLICE_LIT("\0\0\x08\x06\0\0\0\0\0________");
static const struct slice settings = SLICE_LIT("\0\0\0\x04\0\0\0\0\0");
static const struct slice empty_data = SLICE_LIT("\0\0\0\0\0\0\0\0\x01");

static void floods_of_control_frames_end_the_connection(void **state)
{
    const struct slice frames[] = {ping, settings, empty_data};

    for (size_t i = 0; i < ARRAY_LEN(frames); i++) {
        struct pair p;
        int n = 0;

        pair_init(&p);
        http2_request(p.client.h, request, 4, false, NULL);
        run(&p);
        while (n < 5000 && !http2_done(p.server.h)) {
            http2_feed(p.server.h, frames[i], p.now_ns);
            n++;
            http2_flush(p.server.h);
            buf_clear(http2_output(p.server.h));
        }
        assert_uint_in_range(n, LIMIT_CONTROL_PER_S - 2, LIMIT_CONTROL_PER_S + 1);
        pair_deinit(&p);
    }
}

static void settings_cost_more_where_many_streams_are_open(void **state)
{
    struct pair p;
    int n = 0;

    pair_init_conf(&p, (struct http2_conf){.streams_max = 50000}, (struct http2_conf){0});
    run(&p);
    for (int i = 0; i < 49000; i++)
        http2_request(p.client.h, request, 4, false, NULL);
    run(&p);
    assert_int_equal(http2_open_streams(p.server.h), 49000);
    p.now_ns += 10 * NS_PER_S;
    while (n < 5000 && !http2_done(p.server.h)) {
        http2_feed(p.server.h, settings, p.now_ns);
        n++;
    }
    assert_int_equal(n, LIMIT_CONTROL_PER_S / 50 + 1);
    pair_deinit(&p);
}

static void pings_that_answer_our_data_are_no_flood(void **state)
{
    struct pair p;

    pair_init(&p);
    http2_request(p.client.h, request, 4, false, NULL);
    run(&p);
    http2_respond(p.server.s, ok, 1, false);
    for (int i = 0; i < 5 * LIMIT_CONTROL_PER_S; i++) {
        http2_send(p.server.s, SLICE_LIT("x"));
        run(&p);
        http2_feed(p.server.h, ping, p.now_ns);
        run(&p);
        assert_false(http2_done(p.server.h));
    }
    pair_deinit(&p);
}

#define BDP_FRAME(flags) SLICE_LIT("\0\0\x08\x06" flags "\0\0\0\0\x02\x04\x10\x10\x09\x0e\x07\x07")

/* Whether the server's next output has the acknowledgement. The client does not get it. */
static bool acks_bdp_ping(struct http2 *h)
{
    const struct slice ack = BDP_FRAME("\x01");
    struct buf *out = http2_output(h);

    http2_flush(h);
    const bool found = out->n && memmem(out->p, out->n, ack.p, ack.n);
    buf_clear(out);
    return found;
}

static void a_bdp_ping_is_acknowledged_with_the_next_output_or_tick(void **state)
{
    struct http2_stream *client;
    struct pair p;

    pair_init(&p);
    struct http2_stream *s = ask(&p, &client);
    struct http2 *h = p.server.h;
    http2_feed(h, BDP_FRAME("\0"), p.now_ns);
    assert_false(acks_bdp_ping(h));
    http2_respond(s, ok, 1, false);
    assert_true(acks_bdp_ping(h));
    assert_true(http2_wake_ns(h) > p.now_ns);

    http2_feed(h, BDP_FRAME("\0"), p.now_ns);
    http2_feed(h, BDP_FRAME("\0"), p.now_ns);
    assert_int_equal(http2_output(h)->n, BDP_FRAME("\0").n); /* Only one of them waits. */
    buf_clear(http2_output(h));
    assert_true(http2_wake_ns(h) <= p.now_ns);
    http2_tick(h, p.now_ns);
    assert_true(acks_bdp_ping(h));

    assert_non_null(http2_send_reserve(s, 1));
    http2_feed(h, BDP_FRAME("\0"), p.now_ns);
    assert_int_equal(http2_output(h)->n, BDP_FRAME("\0").n); /* With data queued, none waits. */
    pair_deinit(&p);
}

/* Sends a ping each gap_ns until the server has enough; how many it took, at most 10. */
static int pings_until_goaway(uint64_t gap_ns, bool with_stream, bool answer_between)
{
    struct pair p;
    int n = 0;

    pair_init_conf(&p, (struct http2_conf){.keepalive_min_ns = 5 * NS_PER_S},
                   (struct http2_conf){0});
    if (with_stream)
        http2_request(p.client.h, request, 4, false, NULL);
    run(&p);
    if (answer_between)
        http2_respond(p.server.s, ok, 1, false);
    while (n < 10 && !http2_done(p.server.h)) {
        http2_feed(p.server.h, ping, p.now_ns);
        n++;
        p.now_ns += gap_ns;
        if (answer_between)
            http2_send(p.server.s, SLICE_LIT("x"));
        run(&p);
    }
    if (n < 10)
        assert_string_equal(p.client.goaway, "too_many_pings");
    pair_deinit(&p);
    return n;
}

static void too_many_pings_are_policed_as_grpc_go_does(void **state)
{
    assert_int_equal(pings_until_goaway(NS_PER_S, true, false), 4); /* first free, 2 strikes, out */
    assert_int_equal(pings_until_goaway(6 * NS_PER_S, true, false), 10);
    assert_int_equal(pings_until_goaway(6 * NS_PER_S, false, false), 4);
    assert_int_equal(pings_until_goaway(NS_PER_S, true, true), 10);
}

static void silent_peer_is_pinged_then_given_up(void **state)
{
    struct pair p;

    pair_init_conf(&p,
                   (struct http2_conf){.keepalive_interval_ns = 10 * NS_PER_S,
                                       .keepalive_timeout_ns = 3 * NS_PER_S},
                   (struct http2_conf){0});
    run(&p);
    assert_int_equal(http2_wake_ns(p.server.h), 11 * NS_PER_S);
    p.now_ns = 11 * NS_PER_S;
    http2_tick(p.server.h, p.now_ns);
    run(&p); /* the client answers */
    assert_int_equal(http2_wake_ns(p.server.h), 21 * NS_PER_S);
    http2_tick(p.server.h, 21 * NS_PER_S);
    http2_flush(p.server.h);
    assert_int_equal(http2_output(p.server.h)->n, 17);
    assert_false(http2_done(p.server.h));
    http2_tick(p.server.h, 24 * NS_PER_S);
    assert_true(http2_done(p.server.h));
    pair_deinit(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(resets_of_answered_requests_cost_nothing),
        cmocka_unit_test(a_flood_of_resets_gets_no_more_work),
        cmocka_unit_test(answers_thrown_away_count_by_their_size),
        cmocka_unit_test(unanswered_resets_at_a_bearable_pace_are_fine),
        cmocka_unit_test(a_reset_without_a_stream_harms_nobody),
        cmocka_unit_test(an_answer_nobody_takes_is_dropped_in_the_end),
        cmocka_unit_test(a_flood_of_stream_errors_ends_the_connection),
        cmocka_unit_test(floods_of_control_frames_end_the_connection),
        cmocka_unit_test(settings_cost_more_where_many_streams_are_open),
        cmocka_unit_test(pings_that_answer_our_data_are_no_flood),
        cmocka_unit_test(a_bdp_ping_is_acknowledged_with_the_next_output_or_tick),
        cmocka_unit_test(too_many_pings_are_policed_as_grpc_go_does),
        cmocka_unit_test(silent_peer_is_pinged_then_given_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
