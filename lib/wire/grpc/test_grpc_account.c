/* What calls are charged in a memory budget, and what happens to those that find no room. */
#include <setjmp.h>
#include <stdint.h>

#include <cmocka.h>

#include "wire/grpc/grpc_budget.h"
#include "wire/grpc/grpc_testing.h"

#define MIB   ((size_t)1 << 20)
#define LIMIT MEMORY_LIMIT_MIN

static const struct http_peer peer;
static struct memory_budget *memory;
static struct send_account mine;
static struct memory_holder other;
static struct outcome o;

static struct send_account *account_of(const struct http_peer *p)
{
    return &mine;
}

static void on_http(void *ctx, struct http_exchange *x)
{
    http_reply(x, 200, NULL, SLICE_EMPTY);
}

static void on_renew(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    reply_serving(c);
}

static void connect_with_window(struct rig *r, uint32_t stream_window)
{
    grpc_conn_free(r->server);
    r->conf.stream_window = stream_window;
    r->server = grpc_conn_new(&r->conf, r->now_ns);
    grpc_conn_set_peer(r->server, &peer);
}

static int set_up(void **state)
{
    static const struct grpc_method urgent[] = {
        {"/t.S/Renew", &grpc__health__v1__health_check_request__descriptor, .is_urgent = true,
         .on_message = on_renew},
        {0}};
    const int result = setup(state);
    struct rig *r = *state;

    memory = memory_budget_new(LIMIT, 0, (const uint64_t[2]){0});
    mine = (struct send_account){.budget = grpc_methods_set_budget(r->methods, LIMIT, memory)};
    mine.budget->account_of = account_of;
    list_init(&mine.waiting);
    memory_holder_open(&mine.memory, memory, "192.0.2.1");
    memory_holder_open(&other, memory, "192.0.2.2");
    grpc_methods_add(r->methods, urgent);
    r->conf.request_max = 2 * MIB;
    r->conf.http = on_http;
    connect_with_window(r, MEMORY_UPLOAD_BYTES);
    return result;
}

static int tear_down(void **state)
{
    const int result = teardown(state);

    assert_true(list_empty(&memory->waiting));
    memory_holder_close(&mine.memory);
    memory_holder_close(&other);
    assert_int_equal(memory->total, 0);
    memory_budget_free(memory);
    return result;
}

static void hold(struct memory_holder *h, enum memory_use use, size_t bytes)
{
    memory_charge(h, use, &(size_t){h->held[use]}, bytes);
}

static void send_bytes(struct grpc_client_call *c, size_t n)
{
    cleanup_free char *name = xcalloc(1, n + 1);

    send_name(c, memset(name, 'x', n));
}

/* Makes a call with a complete request of about n bytes. */
static struct grpc_client_call *ask(struct rig *r, const char *path, size_t n, struct outcome *ret)
{
    struct grpc_client_call *c = open_call(r, path, ret);

    send_bytes(c, n);
    grpc_client_half_close(c);
    run(r);
    return c;
}

static void assert_refused(const char *text)
{
    assert_int_equal(o.status, GRPC_RESOURCE_EXHAUSTED);
    assert_string_equal(o.text, text);
}

static struct slice alice(struct grpc_call *c)
{
    return SLICE_LIT("alice");
}

static void a_call_is_charged_to_its_user_and_a_claim_outlasts_it(void **state)
{
    struct rig *r = *state;

    grpc_methods_set_users(r->methods, alice);
    ask(r, "/t.S/Later", 10000, &o);
    const struct memory_account *account = grpc_call_memory(r->app.waiting)->account;
    assert_string_equal(account->name, "alice");
    assert_true(account->held[MEMORY_REQUESTS] >= MEMORY_REQUEST_COPIES * 10000);
    grpc_call_charge(r->app.waiting, MEMORY_WATCHERS, 77);
    assert_int_equal(account->held[MEMORY_WATCHERS], 77);
    struct memory_claim claim = grpc_call_claim_request(r->app.waiting);
    grpc_call_finish(r->app.waiting, GRPC_OK, NULL);
    assert_int_equal(claim.use, MEMORY_REQUESTS);
    assert_true(claim.bytes >= MEMORY_REQUEST_COPIES * 10000);
    assert_int_equal(account->total, claim.bytes);
    memory_claim_release(&claim);
}

static void only_an_urgent_call_exceeds_the_share_of_its_account(void **state)
{
    struct rig *r = *state;

    hold(&mine.memory, MEMORY_REQUESTS, LIMIT / 2);
    ask(r, "/t.S/Unary", 1, &o);
    assert_refused(GRPC_TEXT_NO_MEMORY);
    assert_int_equal(r->app.started, 0);
    ask(r, "/t.S/Renew", 1, &o);
    assert_int_equal(o.status, GRPC_OK);
    assert_int_equal(memory->refusals[MEMORY_REQUESTS], 1);
    assert_string_equal(memory_use_name(memory->refused_use), "requests");
    assert_int_equal(mine.memory.held[MEMORY_REQUESTS], LIMIT / 2);
}

static void an_open_call_may_grow_only_a_little_once_memory_has_run_out(void **state)
{
    /* The second request is too large only when it has been decoded. */
    static const size_t sizes[] = {100, 3000, 30000};
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        hold(&other, MEMORY_REQUESTS, 0);
        struct grpc_client_call *c = open_call(r, "/t.S/Unary", &o);
        run(r);
        hold(&other, MEMORY_REQUESTS, LIMIT);
        send_bytes(c, sizes[i]);
        grpc_client_half_close(c);
        run(r);
        if (i > 0)
            assert_refused(GRPC_TEXT_NO_MEMORY);
        assert_int_equal(r->app.started, 1);
        assert_int_equal(mine.memory.held[MEMORY_REQUESTS], 0);
    }
}

static int refuse_for_memory(struct grpc_call *c, const ProtobufCMessage *msg)
{
    return GRPC_NO_MEMORY;
}

static void a_gate_may_refuse_a_call_for_lack_of_memory(void **state)
{
    struct rig *r = *state;

    grpc_methods_gate(r->methods, refuse_for_memory);
    ask(r, "/t.S/Unary", 1, &o);
    assert_refused(GRPC_TEXT_NO_MEMORY);
}

static void an_upload_waits_for_memory_while_other_calls_go_on(void **state)
{
    struct rig *r = *state;
    struct outcome small, canceled;

    hold(&other, MEMORY_UPLOADS, 11 * MIB);
    run(r);
    struct grpc_client_call *upload = ask(r, "/t.S/Later", MIB, &o);
    grpc_client_cancel(ask(r, "/t.S/Later", MIB, &canceled));
    ask(r, "/t.S/Unary", 1, &small);
    assert_int_equal(small.status, GRPC_OK);
    assert_true(grpc_client_queued(upload) >= MIB - MEMORY_UPLOAD_BYTES);
    assert_false(memory_budget_admit_waiting(memory));
    assert_false(grpc_conn_awaits_upload(r->server));

    hold(&other, MEMORY_UPLOADS, 0);
    assert_true(memory_budget_admit_waiting(memory));
    assert_true(grpc_conn_awaits_upload(r->server));
    assert_false(memory_budget_admit_waiting(memory));
    run(r);
    assert_false(grpc_conn_awaits_upload(r->server));
    assert_int_equal(r->app.started, 2);
    assert_uint_in_range(mine.memory.held[MEMORY_UPLOADS], MEMORY_REQUEST_COPIES * MIB,
                         MEMORY_REQUEST_COPIES * MIB + 100);
    assert_true(mine.memory.held[MEMORY_REQUESTS] < MEMORY_UPLOAD_BYTES);
    struct memory_claim claim = grpc_call_claim_request(r->app.waiting);
    assert_int_equal(claim.use, MEMORY_UPLOADS);
    memory_claim_release(&claim);
    grpc_call_finish(r->app.waiting, GRPC_OK, NULL);
    assert_int_equal(mine.memory.held[MEMORY_UPLOADS], 0);
}

static void a_stream_holds_the_memory_of_an_upload_only_while_it_arrives(void **state)
{
    struct rig *r = *state;
    struct grpc_client_call *c = open_call(r, "/t.S/Echo", &o);

    for (size_t i = 1; i <= 2; i++) {
        send_bytes(c, MIB / 4);
        run(r);
        assert_int_equal(o.messages, i);
        assert_int_equal(mine.memory.held[MEMORY_UPLOADS], 0);
    }
}

/* The window is wider than the server's own, as if the client had ignored that. */
static void an_upload_that_has_arrived_waits_no_more(void **state)
{
    struct rig *r = *state;

    connect_with_window(r, MIB);
    hold(&mine.memory, MEMORY_UPLOADS, LIMIT / 2);
    ask(r, "/t.S/Later", 2 * MEMORY_UPLOAD_BYTES, &o);
    assert_int_equal(r->app.started, 1);
    assert_true(list_empty(&memory->waiting));
    assert_true(mine.memory.held[MEMORY_REQUESTS] >=
                MEMORY_REQUEST_COPIES * 2 * MEMORY_UPLOAD_BYTES);
}

static void a_large_response_without_room_ends_only_a_unary_call(void **state)
{
    static const uint8_t zeros[SEND_SMALL_BYTES + 1];
    static const struct {
        const char *path;
        size_t bytes;
        int result;
    } cases[] = {{"/t.S/Later", SEND_SMALL_BYTES, 0},
                 {"/t.S/Watch", SEND_SMALL_BYTES + 1, 0},
                 {"/t.S/Later", SEND_SMALL_BYTES + 1, ERR_LIMIT}};
    struct rig *r = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        hold(&other, MEMORY_RESPONSES, 0);
        ask(r, cases[i].path, 1, &o);
        struct grpc_call *call = r->app.waiting;
        assert_true(grpc_call_allowance(call) > LIMIT / 2);
        assert_true(grpc_call_admit_response(call, LIMIT / 2));
        hold(&other, MEMORY_RESPONSES, LIMIT);
        assert_int_equal(grpc_call_allowance(call), 0);
        assert_int_equal(grpc_call_send_parts(call, &(struct slice){zeros, cases[i].bytes}, 1),
                         cases[i].result);
        if (cases[i].result == 0)
            grpc_call_finish(call, GRPC_OK, NULL);
        run(r);
        assert_int_equal(o.bytes, cases[i].result == 0 ? cases[i].bytes : 0);
    }
    assert_refused(GRPC_TEXT_RESPONSE_LOST);
}

static void on_status(struct http2_stream *s, const struct http_header *h, size_t n, bool too_large,
                      bool end)
{
    snprintf(o.text, sizeof o.text, "%.*s", SLICE_ARG(h[0].value));
}

static void exchange_bytes(struct rig *r, struct http2 *client)
{
    struct http2 *server = grpc_conn_http2(r->server);

    http2_flush(client);
    grpc_conn_feed(r->server, buf_slice(http2_output(client)), r->now_ns);
    buf_clear(http2_output(client));
    http2_flush(server);
    http2_feed(client, buf_slice(http2_output(server)), r->now_ns);
    buf_clear(http2_output(server));
}

static void a_plain_request_without_room_for_its_head_or_body_gets_503(void **state)
{
    static const struct http_header head[] = {{SLICE_LIT(":method"), SLICE_LIT("POST")},
                                              {SLICE_LIT(":scheme"), SLICE_LIT("http")},
                                              {SLICE_LIT(":path"), SLICE_LIT("/")},
                                              {SLICE_LIT(":authority"), SLICE_LIT("here")}};
    static const struct {
        size_t held_at_head, held_at_body;
        const char *status;
    } cases[] = {{LIMIT, 0, "503"}, {0, LIMIT, "503"}, {0, 0, "200"}};
    static const struct http2_ops ops = {.on_headers = on_status};
    struct rig *r = *state;
    struct http2 *client = http2_new(&(struct http2_conf){.ops = &ops}, r->now_ns);

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        o.text[0] = 0;
        hold(&other, MEMORY_REQUESTS, cases[i].held_at_head);
        struct http2_stream *s = http2_request(client, head, ARRAY_LEN(head), false, NULL);
        exchange_bytes(r, client);
        hold(&other, MEMORY_REQUESTS, cases[i].held_at_body);
        if (!o.text[0]) {
            assert_int_equal(http2_send(s, SLICE_LIT("body")), 0);
            http2_send_end(s);
            exchange_bytes(r, client);
        }
        assert_string_equal(o.text, cases[i].status);
        assert_int_equal(mine.memory.held[MEMORY_REQUESTS], 0);
    }
    http2_free(client);
}

#define A(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        A(a_call_is_charged_to_its_user_and_a_claim_outlasts_it),
        A(only_an_urgent_call_exceeds_the_share_of_its_account),
        A(an_open_call_may_grow_only_a_little_once_memory_has_run_out),
        A(a_gate_may_refuse_a_call_for_lack_of_memory),
        A(an_upload_waits_for_memory_while_other_calls_go_on),
        A(a_stream_holds_the_memory_of_an_upload_only_while_it_arrives),
        A(an_upload_that_has_arrived_waits_no_more),
        A(a_large_response_without_room_ends_only_a_unary_call),
        A(a_plain_request_without_room_for_its_head_or_body_gets_503),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
