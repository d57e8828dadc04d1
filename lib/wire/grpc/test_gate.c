/* grpc_methods_gate: one function that sees every message before its method. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "health.pb-c.h"
#include "wire/grpc/grpc_client.h"
#include "wire/grpc/grpc_conn.h"

struct rig {
    struct grpc_methods *methods;
    struct grpc_conn_conf conf;
    struct grpc_conn *server;
    struct grpc_client *client;
    int judged, delivered, canceled, gone, ended;
    struct grpc_call *held;
    bool resumes;
    int status; /* -1: the call goes on */
    char text[64];
};

static void on_gone(struct grpc_call *c)
{
    struct rig *r = grpc_call_app(c);

    r->gone++;
    r->held = NULL;
}

static int gate(struct grpc_call *c, const ProtobufCMessage *msg)
{
    struct rig *r = grpc_call_app(c);
    const Grpc__Health__V1__HealthCheckRequest *q = (const void *)msg;

    r->judged++;
    assert_true(slice_eq_str(grpc_call_metadata(c, "token"), "t"));
    if (strcmp(q->service, "wait") == 0) {
        r->held = r->held ? NULL : c; /* passes when it is seen again */
        return r->held ? grpc_call_hold(c, on_gone) : 0;
    }
    return strcmp(q->service, "open") == 0 ? 0 : ERR_PERMISSION_DENIED;
}

static void on_message(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    struct rig *r = grpc_call_app(c);

    r->delivered++;
    if (!grpc_call_method(c)->client_streaming)
        grpc_call_reply(c, msg);
}

static void on_cancel(struct grpc_call *c)
{
    ((struct rig *)grpc_call_app(c))->canceled++;
}

static const struct grpc_method methods[] = {
    {"/t.S/Unary", &grpc__health__v1__health_check_request__descriptor, .on_message = on_message,
     .on_cancel = on_cancel},
    {"/t.S/Stream", &grpc__health__v1__health_check_request__descriptor, .client_streaming = true,
     .on_message = on_message, .on_cancel = on_cancel},
    {0}};

static void on_answer(struct grpc_client_call *call, struct slice raw)
{
}

static void on_status(struct grpc_client_call *call, int status, struct slice text,
                      const struct http_header *trailers, size_t n)
{
    struct rig *r = grpc_client_call_user(call);

    r->status = status;
    snprintf(r->text, sizeof r->text, "%.*s", (int)text.n, text.n ? (const char *)text.p : "");
}

static uint64_t no_time(const void *app)
{
    return 0;
}

static void on_ended(struct grpc_call *c, int status, const char *text, uint64_t took_ns)
{
    ((struct rig *)grpc_call_app(c))->ended++;
}

static int setup(void **state)
{
    static const struct grpc_witness witness = {no_time, on_ended};
    struct rig *r = xcalloc(1, sizeof *r);

    r->methods = grpc_methods_new(r);
    grpc_methods_add(r->methods, methods);
    grpc_methods_gate(r->methods, gate);
    grpc_methods_witness(r->methods, &witness);
    r->conf = (struct grpc_conn_conf){.methods = r->methods, .request_max = 1024, .streams_max = 8};
    r->server = grpc_conn_new(&r->conf, 1);
    r->client =
        grpc_client_new(&(struct grpc_client_conf){.authority = "a:1", .user_agent = "t"}, 1);
    *state = r;
    return 0;
}

static int teardown(void **state)
{
    struct rig *r = *state;

    grpc_conn_free(r->server);
    grpc_client_free(r->client, NULL);
    grpc_methods_free(r->methods);
    free(r);
    return 0;
}

/* A whole call: a message for each name, up to NULL. */
static void call(struct rig *r, const char *path, const char *const *names)
{
    static const struct grpc_client_handler handler = {.on_message = on_answer,
                                                       .on_status = on_status};
    const struct http_header token = {SLICE_LIT("token"), SLICE_LIT("t")};
    struct grpc_client_call *c = grpc_client_open(r->client, path, 0, 1, &token, 1, &handler, r);
    struct http2 *server = grpc_conn_http2(r->server);

    for (; *names; names++) {
        Grpc__Health__V1__HealthCheckRequest q = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
        q.service = (char *)(uintptr_t)*names;
        assert_int_equal(grpc_client_send(c, &q.base), 0);
    }
    grpc_client_half_close(c);
    r->status = -1;
    for (int turn = 0; turn < 100 && r->status < 0; turn++) {
        grpc_client_flush(r->client);
        grpc_conn_feed(r->server, buf_slice(grpc_client_output(r->client)), 1);
        buf_clear(grpc_client_output(r->client));
        if (r->held && r->resumes)
            grpc_call_resume(r->held);
        http2_flush(server);
        grpc_client_feed(r->client, buf_slice(http2_output(server)), 1);
        buf_clear(http2_output(server));
    }
}

static void a_method_hears_nothing_of_a_refused_call(void **state)
{
    struct rig *r = *state;

    call(r, "/t.S/Unary", (const char *const[]){"closed", NULL});
    assert_int_equal(r->status, GRPC_PERMISSION_DENIED);
    assert_string_equal(r->text, err_text(ERR_PERMISSION_DENIED));
    assert_int_equal(r->delivered + r->canceled, 0);
    call(r, "/t.S/Unary", (const char *const[]){"open", NULL});
    assert_int_equal(r->status, GRPC_OK);
    assert_int_equal(r->delivered, 1);
}

static void a_stream_ends_at_the_first_refused_message(void **state)
{
    struct rig *r = *state;

    call(r, "/t.S/Stream", (const char *const[]){"open", "open", "closed", "open", NULL});
    assert_int_equal(r->status, GRPC_PERMISSION_DENIED);
    assert_int_equal(r->judged, 3);
    assert_int_equal(r->delivered, 2);
    assert_int_equal(r->canceled, 1);
}

static void what_is_held_goes_on_in_order(void **state)
{
    struct rig *r = *state;

    r->resumes = true;
    call(r, "/t.S/Unary", (const char *const[]){"wait", NULL});
    assert_int_equal(r->status, GRPC_OK);
    call(r, "/t.S/Stream", (const char *const[]){"open", "wait", "open", "wait", NULL});
    assert_int_equal(r->status, GRPC_OK);
    assert_int_equal(r->delivered, 1 + 4);
    call(r, "/t.S/Stream", (const char *const[]){"wait", "closed", "open", NULL});
    assert_int_equal(r->status, GRPC_PERMISSION_DENIED);
    assert_int_equal(r->delivered, 1 + 4 + 1);
    assert_int_equal(r->ended, 3);
    assert_int_equal(r->gone, 0);
}

static void the_gate_hears_of_a_held_call_that_ends(void **state)
{
    struct rig *r = *state;

    call(r, "/t.S/Unary", (const char *const[]){"wait", NULL});
    assert_int_equal(r->status, -1);
    grpc_conn_stop(r->server);
    assert_int_equal(r->gone, 1);
    assert_int_equal(r->ended, 1);
    assert_int_equal(r->delivered + r->canceled, 0);
}

static void what_waits_behind_a_held_message_is_bounded(void **state)
{
    struct rig *r = *state;
    char name[1001] = "";
    const char *names[GRPC_HELD_MAX / 1000 + 2] = {"wait"};

    memset(name, 'x', sizeof name - 1);
    for (size_t i = 1; i < ARRAY_LEN(names) - 1; i++)
        names[i] = name;
    call(r, "/t.S/Stream", names);
    assert_int_equal(r->status, GRPC_RESOURCE_EXHAUSTED);
    assert_int_equal(r->gone, 1);
    assert_int_equal(r->judged, 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_method_hears_nothing_of_a_refused_call),
        TEST(a_stream_ends_at_the_first_refused_message),
        TEST(what_is_held_goes_on_in_order),
        TEST(the_gate_hears_of_a_held_call_that_ends),
        TEST(what_waits_behind_a_held_message_is_bounded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
