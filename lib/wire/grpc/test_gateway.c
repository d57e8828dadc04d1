#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wire/grpc/gateway_testing.h"
#include "wire/grpc/gateway_internal.h"

static int setup(void **state)
{
    *state = xmalloc(sizeof(struct rig));
    rig_init(*state);
    return 0;
}

static int teardown(void **state)
{
    rig_deinit(*state);
    free(*state);
    return 0;
}

static void post(struct rig *t, const char *path, const char *headers, const char *body)
{
    cleanup_free char *text =
        xasprintf("POST %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %zu\r\n\r\n%s", path, headers,
                  strlen(body), body);

    http1_feed(t->h, slice_str(text));
}

/* Consumes the server's output, and asserts that it contains `want`. */
static void assert_said(struct rig *t, const char *want)
{
    struct buf *out = http1_output(t->h);

    if (!out->n || !memmem(out->p, out->n, want, strlen(want)))
        fail_msg("no '%s' in '%s'", want, buf_cstr(out));
    buf_clear(out);
}

static void requests_get_their_answers(void **state)
{
    static const struct {
        const char *path, *headers, *body, *said;
    } rows[] = {
        {"/echo", "", "", "Content-Length: 2\r\n\r\n{}"},
        {"/echo", "", "{\"lease\":1}\n", "\r\n\r\n{\"lease\":\"1\"}"},
        {"/echo", "", "{}{}", "400 Bad"},
        {"/echo?encoding=text", "", "{\"key\":\"!\"}", "{\"key\":\"!\"}"},
        {"/echo?encoding=hex", "", "", "400 Bad"},
        {"/echoes", "", "{}{\"lease\":1}",
         "{\"result\":{}}\n\r\n19\r\n{\"result\":{\"lease\":\"1\"}}\n\r\n0\r\n\r\n"},
        {"/echoes", "", "{}{", "400 Bad"},
        {"/echo", "", "[]", "expected an object"},
        {"/echo", "Some-Metadata-Authorization: bad\r\n", "", "200 OK"},
        {"/absent", "", "", "501 Not"},
        {"/other", "", "", "404 Not"},
        {"/echo", "Authorization: bad\r\n", "",
         "{\"error\":\"etcdserver: no leader\",\"code\":14,\"message\":\"etcdserver: no leader\"}"},
        {"/echoes", "Authorization: bad\r\n", "",
         "{\"error\":{\"grpc_code\":14,\"http_code\":503,\"http_status\":\"Service Unavailable\""},
        {"/echo", "Upgrade: websocket\r\n", "", "400 Bad"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        post(*state, rows[i].path, rows[i].headers, rows[i].body);
        assert_said(*state, rows[i].said);
    }
}

static void a_request_is_bounded_as_in_grpc(void **state)
{
    cleanup_free char *body = xasprintf("{\"key\":\"%0*d\"}", RIG_REQUEST_MAX, 0);

    post(*state, "/echo?encoding=text", "", body);
    assert_said(*state, "received message larger than max (1003 vs. 1000)");
}

static void a_call_has_metadata_and_an_address_but_no_certificate(void **state)
{
    struct rig *t = *state;

    post(t, "/wait", "AUTHORIZATION: t\r\nGrpc-Metadata-HasLeader: true\r\nToken: x\r\n", "");
    assert_true(slice_eq_str(grpc_call_metadata(t->waiting, "authorization"), "t"));
    assert_true(slice_eq_str(grpc_call_metadata(t->waiting, "hasleader"), "true"));
    assert_null(grpc_call_metadata(t->waiting, "token").p);
    const struct http_peer *peer = grpc_call_peer(t->waiting);
    assert_string_equal(peer->addr, "192.0.2.1");
    assert_int_equal(peer->cert_der.n, 0);
    assert_string_equal(peer->cert_serial, "");
    assert_int_equal(grpc_methods_unary_open(t->methods), 1);
}

static void a_call_begins_when_those_before_it_are_answered(void **state)
{
    struct rig *t = *state;

    post(t, "/wait", "", "");
    struct grpc_call *first = take_ptr(&t->waiting);
    post(t, "/wait", "", "");
    http1_resume(t->h);
    assert_null(t->waiting);
    grpc_call_fail(first, ERR_FUTURE_REV);
    assert_said(t, "future revision");
    http1_resume(t->h);
    assert_non_null(t->waiting);
}

static void a_call_goes_with_its_peer(void **state)
{
    struct rig *t = *state;

    post(t, "/wait", "Connection: close\r\n", "");
    assert_true(http1_awaits_end(t->h));
    http1_free(take_ptr(&t->h));
    assert_int_equal(t->canceled, 1);
}

static void a_stop_ends_all_calls(void **state)
{
    struct rig *t = *state;

    post(t, "/wait", "", "");
    post(t, "/wait", "", "");
    gateway_stop(t->gateway);
    assert_int_equal(t->canceled, 1);
    assert_int_equal(http1_phase(t->h), HTTP1_IDLE);
    assert_said(t, "server stopped");
    post(t, "/echo", "", "");
    assert_said(t, "server stopped");
}

static void a_stream_goes_at_the_pace_of_its_reader(void **state)
{
    struct rig *t = *state;
    struct buf *out = http1_output(t->h);
    size_t bytes = 0;

    post(t, "/flood", "", "{\"lease\":1000}");
    for (int i = 0; i < 100; i++)
        http1_resume(t->h);
    assert_true(t->left > 900);
    while (http1_phase(t->h) == HTTP1_ANSWERING) {
        assert_uint_in_range(out->n, 1, 128 * 1024);
        bytes += out->n;
        buf_clear(out);
        http1_resume(t->h);
    }
    assert_true(bytes + out->n > 1000 * RIG_VALUE_BYTES / 3 * 4);
    assert_said(t, "has been compacted\"}}\n\r\n0\r\n\r\n");
}

static void a_websocket_may_send_behind_its_handshake(void **state)
{
    struct rig *t = *state;

    http1_feed(t->h, SLICE_LIT("GET /echoes HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\n"
                               "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                               "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
                               "\x81\x82\0\0\0\0{}"));
    assert_said(t, "Connection: Upgrade\r\n\r\n\x81\x0d{\"result\":{}}");
    http1_feed(t->h, SLICE_LIT("\x88\x80\0\0\0\0GET / HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_int_equal(http1_output(t->h)->n, 4);
    assert_said(t, "\x88\x02\x03\xe8");
    assert_true(http1_done(t->h));
    assert_int_equal(t->canceled, 1);
}

static void a_browser_gives_its_token_as_a_protocol(void **state)
{
    struct rig *t = *state;

    http1_feed(t->h, SLICE_LIT("GET /wait HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\n"
                               "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                               "Sec-WebSocket-Protocol: Bearer, abc.7\r\n"
                               "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
                               "\x81\x82\0\0\0\0{}"));
    assert_said(t, "Sec-WebSocket-Protocol: Bearer\r\n");
    assert_true(slice_eq_str(grpc_call_metadata(t->waiting, "authorization"), "abc.7"));
}

static void only_post_is_allowed(void **state)
{
    struct rig *t = *state;

    http1_feed(t->h, SLICE_LIT("GET /echo HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_non_null(strstr(buf_cstr(http1_output(t->h)), "Allow: POST\r\n"));
    assert_said(t, "405 Method");
    post(t, "/echo?encoding=base64", "", "{\"key\":\"IQ==\"}");
    assert_said(t, "{\"key\":\"IQ==\"}");
}

static void take_back(void *ctx, struct buf *b)
{
    ++*(int *)ctx;
    buf_deinit(b);
}

static void an_encoded_answer_needs_a_route_that_knows_its_type(void **state)
{
    struct buf framed = {.max = 100};
    struct rig *t = *state;
    int returns = 0;

    post(t, "/wait", "", "");
    assert_true(grpc_call_is_carried(t->waiting));
    assert_true(grpc_call_may_answer(t->waiting));
    buf_append_slice(&framed, SLICE_LIT("\0\0\0\0\2\x18\x07"));
    grpc_call_reply_with(t->waiting, &framed, take_back, &returns);
    assert_said(t, "the answer cannot be written as JSON");
    assert_int_equal(returns, 1);
    assert_null(framed.p);
    assert_int_equal(grpc_methods_bytes_sent(t->methods), 2);

    post(t, "/typed", "", "");
    assert_int_equal(grpc_call_send_framed(t->waiting, &SLICE_LIT("\0\0\0\0\2\x18\x07"), 1, 1), 0);
    grpc_call_finish(t->waiting, GRPC_OK, NULL);
    assert_said(t, "\r\n\r\n{\"lease\":\"7\"}");
}

static void open_socket(struct rig *t, const char *path)
{
    cleanup_free char *text = xasprintf("GET %s HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\n"
                                        "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                                        "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
                                        path);

    http1_feed(t->h, slice_str(text));
    assert_said(t, "HTTP/1.1 101");
}

/* The codes are those of RFC 6455, 7.4.1. */
static void a_websocket_is_closed_with_the_reason(void **state)
{
    static const struct {
        struct slice frame;
        const char *close;
    } cases[] = {
        {SLICE_LIT("\x81\x02{}"), "\x88\x02\x03\xea"}, /* A client has to mask its frames. */
        {SLICE_LIT("\x81\xff\0\0\0\0\x7f\0\0\0\0\0\0\0"), "\x88\x02\x03\xf1"},
    };
    struct rig *t = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        open_socket(t, "/echoes");
        http1_feed(t->h, cases[i].frame);
        assert_said(t, cases[i].close);
        assert_true(http1_done(t->h));
        rig_deinit(t);
        rig_init(t);
    }
}

static void a_call_with_much_queued_is_crowded_until_its_answer_has_begun(void **state)
{
    static const uint8_t value[2 * GRPC_LOW_WATER];
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct rig *t = *state;

    put.value = PB_BYTES(slice_of(value, sizeof value));
    post(t, "/wait", "", "");
    assert_false(grpc_call_crowded(t->waiting));
    assert_int_equal(grpc_call_send(t->waiting, &put.base), 0);
    assert_true(grpc_call_crowded(t->waiting));
}

static void all_frames_of_one_read_are_handled(void **state)
{
    struct rig *t = *state;

    open_socket(t, "/echoes");
    assert_int_equal(t->gateway->arena.used, 0);
    http1_feed(t->h, SLICE_LIT("\x89\x81\0\0\0\0p\x81\x82\0\0\0\0{}\x81\x8b\0\0\0\0{\"lease\":1}"));
    assert_said(t, "\x8a\1p\x81\x0d{\"result\":{}}\x81\x18{\"result\":{\"lease\":\"1\"}}");
    assert_int_equal(t->gateway->arena.used, 0);
}

static void a_message_counts_while_it_arrives_and_gives_way(void **state)
{
    struct rig *t = *state;

    for (int by_other = 0; by_other < 2; by_other++) {
        struct http_budget *budget = &t->gateway->arriving;
        struct http_share other;
        budget->max = 2;
        http_share_init(&other, budget, http_share_end);
        open_socket(t, "/echoes");
        http1_feed(t->h, SLICE_LIT("\x81\x83\0\0\0\0{"));
        http1_feed(t->h, SLICE_LIT(" "));
        assert_int_equal(budget->used, 2);
        http1_feed(t->h, SLICE_LIT("}\x81\x89\0\0\0\0{"));
        assert_said(t, "{\"result\":{}}");
        assert_int_equal(budget->used, 1);
        if (by_other)
            assert_true(http_share_take(&other, 2));
        else
            http1_feed(t->h, SLICE_LIT("  "));
        assert_said(t, "\x88\x02\x03\xf5");
        http_share_end(&other);
        assert_int_equal(budget->used, 0);
        rig_deinit(t);
        rig_init(t);
    }
}

static struct send_account account;

static struct send_account *account_of(const struct http_peer *peer)
{
    return &account;
}

static size_t socket_room(struct send_account *a)
{
    return 1;
}

static void responses_count_in_the_budget_until_they_are_json(void **state)
{
    struct rig *t = *state;

    account = (struct send_account){.budget = grpc_methods_set_budget(t->methods, 8, NULL)};
    account.budget->account_of = account_of;
    account.budget->socket_room = socket_room;
    post(t, "/watch", "", "");
    for (int begun = 0; begun < 2; begun++) {
        assert_false(http1_wants_resume(t->h));
        grpc_call_send_parts(t->waiting, &SLICE_LIT("\x18\1"), 1);
        grpc_call_send_parts(t->waiting, &SLICE_LIT("\x18\2"), 1);
        assert_int_equal(account.relayed, 14);
        assert_int_equal(grpc_call_room(t->waiting), begun ? SEND_SMALL_BYTES - 14 : 0);
        http1_resume(t->h);
        assert_said(t, "\"1\"}}\n\r\n19\r\n{\"result\":{\"lease\":\"2\"}}\n");
        assert_int_equal(account.relayed, 0);
    }
}

static void send_value(struct rig *t, size_t bytes, int64_t lease)
{
    cleanup_free uint8_t *value = xcalloc(1, bytes);
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;

    put.value = PB_BYTES(slice_of(value, bytes));
    put.lease = lease;
    assert_int_equal(grpc_call_send(t->waiting, &put.base), 0);
}

static void a_long_line_is_one_chunk_and_the_next_ones_wait(void **state)
{
    struct rig *t = *state;

    post(t, "/watch", "", "");
    send_value(t, 90000, 1);
    send_value(t, 3, 2);
    http1_resume(t->h);
    /* The chunk has 120,000 bytes of base64, and 36 of JSON around them. */
    assert_said(t, "\r\n1d4e4\r\n{\"result\"");
    assert_int_equal(grpc_call_queued(t->waiting), 12);
    send_value(t, 3, 3);
    assert_int_equal(grpc_call_queued(t->waiting), 24);
    http1_resume(t->h);
    assert_said(t, "\"2\"}}\n\r\n28\r\n{\"result\":{\"value\":\"AAAA\",\"lease\":\"3\"}}\n");
}

static void a_long_message_of_a_websocket_comes_in_fragments(void **state)
{
    struct rig *t = *state;
    struct buf *out = http1_output(t->h);

    open_socket(t, "/watch");
    http1_feed(t->h, SLICE_LIT("\x81\x82\0\0\0\0{}"));
    send_value(t, 90000, 1);
    http1_resume(t->h);
    assert_int_equal(out->p[0], 0x01);
    assert_said(t, "{\"result\":{\"value\":\"AAAA");
    http1_resume(t->h);
    assert_int_equal(out->p[0], 0x80);
    assert_said(t, ",\"lease\":\"1\"}}");
}

static void handle_with_header(void *ctx, struct http_exchange *x)
{
    static const struct http_header origin = {SLICE_LIT("Access-Control-Allow-Origin"),
                                              SLICE_LIT("*")};
    struct rig *t = ctx;

    x->peer = &t->peer;
    gateway_handle(t->gateway, x, x->req->path, &origin, 1);
}

static void the_callers_headers_are_added_to_the_response(void **state)
{
    static const char *const paths[] = {"/echo", "/echoes", "/other"};
    struct rig *t = *state;

    http1_free(t->h);
    t->h = http1_new(handle_with_header, t, LIMIT_HTTP1_BODY);
    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        post(t, paths[i], "", "{}");
        assert_said(t, "\r\nAccess-Control-Allow-Origin: *\r\n");
    }
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(requests_get_their_answers),
        T(a_request_is_bounded_as_in_grpc),
        T(a_call_has_metadata_and_an_address_but_no_certificate),
        T(a_call_begins_when_those_before_it_are_answered),
        T(a_call_goes_with_its_peer),
        T(a_stop_ends_all_calls),
        T(a_stream_goes_at_the_pace_of_its_reader),
        T(a_websocket_may_send_behind_its_handshake),
        T(a_browser_gives_its_token_as_a_protocol),
        T(only_post_is_allowed),
        T(an_encoded_answer_needs_a_route_that_knows_its_type),
        T(a_websocket_is_closed_with_the_reason),
        T(a_call_with_much_queued_is_crowded_until_its_answer_has_begun),
        T(all_frames_of_one_read_are_handled),
        T(a_message_counts_while_it_arrives_and_gives_way),
        T(responses_count_in_the_budget_until_they_are_json),
        T(a_long_line_is_one_chunk_and_the_next_ones_wait),
        T(a_long_message_of_a_websocket_comes_in_fragments),
        T(the_callers_headers_are_added_to_the_response),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
