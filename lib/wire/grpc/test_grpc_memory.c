/* What a peer that does not read, or does not finish its requests, may cost. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wire/grpc/grpc_testing.h"

/* Makes a call of the method with a complete request. Its outcome goes to o. */
static struct grpc_client_call *ask(struct rig *r, const char *path, struct outcome *o)
{
    struct grpc_client_call *c = open_call(r, path, o);

    send_name(c, "x");
    grpc_client_half_close(c);
    carry(r, true);
    return c;
}

#define UNREAD (LIMIT_CONN_QUEUE + 1)

/* If a peer sends requests but reads no responses, only a few more calls run, and the next when one
 * of them has ended. */
static void few_calls_run_while_the_peer_takes_no_answers(void **state)
{
    struct rig *r = *state;
    struct outcome o, many[40];
    struct grpc_client_call *calls[40];
    cleanup_free uint8_t *big = xcalloc(1, UNREAD);

    ask(r, "/t.S/Later", &o);
    struct grpc_call *first = r->app.waiting;
    grpc_call_send_parts(first, &(struct slice){big, UNREAD}, 1);
    grpc_call_finish(first, GRPC_OK, NULL);
    for (size_t i = 0; i < ARRAY_LEN(many); i++)
        calls[i] = ask(r, "/t.S/Unary", &many[i]);
    int ran = r->app.started;
    assert_uint_in_range(ran, 2, 30);
    assert_false(grpc_conn_resume(r->server));
    grpc_client_cancel(calls[39]); /* this call has not started */
    carry(r, true);
    assert_false(grpc_conn_resume(r->server));
    grpc_client_cancel(calls[0]); /* this call has started */
    carry(r, true);
    assert_true(grpc_conn_resume(r->server));
    assert_int_equal(r->app.started, ran + 1);
    do
        run(r);
    while (grpc_conn_resume(r->server));
    assert_int_equal(o.bytes, UNREAD);
    for (size_t i = 1; i < 39; i++)
        assert_int_equal(many[i].status, GRPC_OK);
    assert_int_equal(grpc_conn_open(r->server), 0);
}

/* A call that keeps sending requests and reads nothing is ended before it has filled our memory. */
static void answers_to_a_stream_of_messages_are_read_or_it_ends(void **state)
{
    struct rig *r = *state;
    struct outcome o;
    struct grpc_client_call *c = open_call(r, "/t.S/Echo", &o);

    for (int i = 0; i < 100; i++)
        send_name(c, "large");
    carry(r, true);
    assert_uint_in_range(http2_queued(grpc_conn_http2(r->server)), LIMIT_CONN_QUEUE,
                         LIMIT_CONN_QUEUE + 2 * LARGE_ANSWER);
    run(r);
    assert_int_equal(o.status, GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(grpc_conn_open(r->server), 0);
}

static void unread_events_hold_up_no_other_call(void **state)
{
    struct rig *r = *state;
    struct outcome o, o2, o3[40];
    cleanup_free uint8_t *big = xcalloc(1, UNREAD);

    struct grpc_client_call *c = ask(r, "/t.S/Watch", &o);
    struct grpc_call *full = r->app.waiting;
    struct grpc_client_call *c2 = ask(r, "/t.S/Watch", &o2);
    struct grpc_call *other = r->app.waiting;
    grpc_call_send_parts(full, &(struct slice){big, UNREAD}, 1);
    for (size_t i = 0; i < ARRAY_LEN(o3); i++)
        ask(r, "/t.S/Unary", &o3[i]);
    assert_int_equal(r->app.started, 2 + ARRAY_LEN(o3));
    /* Only the call with unread responses is told to stop sending. */
    assert_true(grpc_call_crowded(full));
    assert_false(grpc_call_crowded(other));
    grpc_call_send_parts(other, &(struct slice){big, GRPC_LOW_WATER + 1}, 1);
    assert_true(grpc_call_crowded(other));
    run(r);
    assert_false(grpc_call_crowded(full) || grpc_call_crowded(other));
    assert_int_equal(r->app.writable, 2);
    grpc_client_cancel(c);
    grpc_client_cancel(c2);
    run(r);
}

static void unfinished_requests_are_bounded_per_connection(void **state)
{
    struct rig *r = *state;
    static const uint8_t half[REQUEST_MAX - 100];
    static struct outcome o[1100];
    size_t refused = 0;

    for (size_t i = 0; i < ARRAY_LEN(o); i++) {
        struct grpc_client_call *c = open_call(r, "/t.S/Unary", &o[i]);
        grpc_client_send_raw(c, slice_of(half, sizeof half));
        run(r);
        refused += o[i].status == GRPC_RESOURCE_EXHAUSTED;
    }
    assert_uint_in_range(refused, 50, 100); /* the limit has room for 1024 requests of 64 KiB */
}

static void a_call_that_was_let_run_may_answer_though_others_wait(void **state)
{
    struct rig *r = *state;
    static struct outcome o[40];
    cleanup_free uint8_t *big = xcalloc(1, UNREAD);

    ask(r, "/t.S/Later", &o[0]);
    struct grpc_call *early = r->app.waiting;
    ask(r, "/t.S/Later", &o[1]);
    grpc_call_send_parts(r->app.waiting, &(struct slice){big, UNREAD}, 1);
    for (size_t i = 2; i < ARRAY_LEN(o); i++)
        ask(r, "/t.S/Later", &o[i]);
    assert_true(grpc_call_may_answer(r->app.waiting));
    assert_false(grpc_call_may_answer(early));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(few_calls_run_while_the_peer_takes_no_answers),
        T(answers_to_a_stream_of_messages_are_read_or_it_ends),
        T(unread_events_hold_up_no_other_call),
        T(unfinished_requests_are_bounded_per_connection),
        T(a_call_that_was_let_run_may_answer_though_others_wait),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
