/* A link and its servers on one loop. */
#include <setjmp.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/file.h"
#include "io/grpc_link.h"
#include "io/server_testing.h"

static struct rig rig;
static char dir[32];
static struct grpc_endpoint endpoints[4];
static struct grpc_link *the_link;
static struct seen {
    char changes[512]; /* Each change adds "ENDPOINT: REASON;", where the reason may be "ready". */
    int status, closed;
} seen;

static void on_change(void *ctx, const struct grpc_endpoint *at, const char *why)
{
    const size_t n = strlen(seen.changes);

    snprintf(seen.changes + n, sizeof seen.changes - n, "%td: %s;", at - endpoints, why ?: "ready");
}

static void on_closed(void *ctx)
{
    seen.closed++;
}

static void on_response(struct grpc_client_call *c, struct slice raw)
{
}

static void on_status(struct grpc_client_call *c, int status, struct slice text,
                      const struct http_header *trailers, size_t n)
{
    seen.status = status;
}

/* The server listens on the Unix socket of endpoint 0, and on the port of endpoint 1. */
static int set_up(void **state)
{
    seen = (struct seen){0};
    start(&rig, (struct io_server_conf){0}, NULL);
    snprintf(dir, sizeof dir, "/tmp/test_link.XXXXXX");
    assert_non_null(mkdtemp(dir));
    memset(endpoints, 0, sizeof endpoints);
    endpoints[0] = (struct grpc_endpoint){"localhost"};
    snprintf(endpoints[0].path, sizeof endpoints[0].path, "%s/socket", dir);
    endpoints[1] = (struct grpc_endpoint){"127.0.0.1", rig.port};
    return io_server_listen_at(rig.server, &(struct io_listen){endpoints[0].path}, NULL, NULL);
}

static int tear_down(void **state)
{
    grpc_link_close(take_ptr(&the_link));
    finish(&rig);
    assert_int_equal(seen.closed, 1);
    return file_remove_all(AT_FDCWD, dir);
}

static void open_link(size_t nendpoints, size_t first)
{
    the_link = grpc_link_new(&(struct grpc_link_conf){.loop = &rig.loop,
                                                      .endpoints = endpoints,
                                                      .nendpoints = nendpoints,
                                                      .first = first,
                                                      .client.user_agent = "test",
                                                      .on_change = on_change,
                                                      .on_closed = on_closed});
    assert_null(grpc_link_client(the_link));
}

/* Makes a call as soon as the link is ready, and waits until the server has it. */
static void call(const char *path)
{
    static const struct grpc_client_handler handler = {.on_message = on_response,
                                                       .on_status = on_status};
    const Grpc__Health__V1__HealthCheckRequest q = GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    const int before = rig.requests;

    RUN_UNTIL(&rig, grpc_link_client(the_link));
    seen.status = -1;
    assert_non_null(grpc_client_unary(grpc_link_client(the_link), path, 0, 0, NULL, 0, &q.base,
                                      &handler, NULL));
    RUN_UNTIL(&rig, rig.requests > before);
}

static void assert_ends_with(int status)
{
    RUN_UNTIL(&rig, seen.status >= 0);
    assert_int_equal(seen.status, status);
}

static void a_link_passes_over_endpoints_that_are_vacant_or_refuse(void **state)
{
    struct sockaddr_in a = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    cleanup_close int refusing = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert(refusing >= 0);
    assert_int_equal(bind(refusing, (struct sockaddr *)&a, sizeof a), 0);
    getsockname(refusing, (struct sockaddr *)&a, &(socklen_t){sizeof a});
    endpoints[2] = (struct grpc_endpoint){"127.0.0.1", ntohs(a.sin_port)};
    endpoints[3] = (struct grpc_endpoint){"localhost"};
    snprintf(endpoints[3].path, sizeof endpoints[3].path, "%s/missing", dir);
    endpoints[0].vacant = true;
    open_link(4, 2);
    call("/t.S/Check");
    assert_ends_with(GRPC_OK);
    assert_int_equal(grpc_link_at(the_link), 1);
    assert_string_equal(seen.changes,
                        "2: connection refused;3: no such file or directory;1: ready;");
}

static void a_server_that_speaks_no_http2_is_named_and_passed_over(void **state)
{
    struct unix_socket_file file;
    int fd = -1;

    snprintf(endpoints[0].path, sizeof endpoints[0].path, "%s/other", dir);
    cleanup_close int listener = unix_socket_listen(endpoints[0].path, 1, &file, NULL);
    open_link(2, 0);
    RUN_UNTIL(&rig, (fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0);
    send_all(&rig, fd, SLICE_LIT("HTTP/1.1 400 Bad Request\r\n\r\n"));
    RUN_UNTIL(&rig, grpc_link_client(the_link));
    close(fd);
    assert_string_equal(seen.changes,
                        "0: the server does not answer in HTTP/2; does it want TLS?;1: ready;");
}

static void a_call_may_end_at_the_server_that_the_link_has_left(void **state)
{
    open_link(2, 0);
    grpc_link_move(the_link, "nothing to leave yet");
    rig.server->conf.on_turn = NULL;
    rig.answer_in_turn = true;
    call("/t.S/Check");
    grpc_link_move(the_link, "it has no leader");
    assert_null(grpc_link_client(the_link));
    reply_serving(take_ptr(&rig.waiting));
    assert_ends_with(GRPC_OK);
    RUN_UNTIL(&rig, grpc_link_client(the_link));
    assert_int_equal(grpc_link_at(the_link), 1);
}

static void a_lost_connection_ends_its_calls_and_the_next_server_is_tried(void **state)
{
    open_link(2, 0);
    call("/t.S/Wait");
    conn_close(list_first(&rig.server->conns, struct conn, node));
    assert_ends_with(GRPC_UNAVAILABLE);
    call("/t.S/Check");
    assert_ends_with(GRPC_OK);
    assert_int_equal(grpc_link_at(the_link), 1);
}

static void a_server_that_stops_is_left(void **state)
{
    open_link(1, 0);
    call("/t.S/Wait");
    io_server_stop(rig.server, WAIT_MS, on_stopped, &rig);
    assert_ends_with(GRPC_UNAVAILABLE);
    RUN_UNTIL(&rig, strstr(seen.changes, ";0: the server "));
    assert_null(grpc_link_client(the_link));
}

static void closing_ends_open_calls_later_and_reports_no_change(void **state)
{
    open_link(1, 0);
    call("/t.S/Wait");
    grpc_link_close(take_ptr(&the_link));
    assert_int_equal(seen.status, -1);
    RUN_UNTIL(&rig, seen.closed);
    assert_int_equal(seen.status, GRPC_UNAVAILABLE);
    assert_string_equal(seen.changes, "0: ready;");
}

static void a_response_waits_while_the_link_does_not_read(void **state)
{
    open_link(1, 0);
    RUN_UNTIL(&rig, grpc_link_client(the_link));
    grpc_link_read(the_link, false);
    call("/t.S/Check");
    for (int i = 0; i < 10; i++)
        turn_loop(&rig);
    assert_int_equal(seen.status, -1);
    grpc_link_read(the_link, true);
    assert_ends_with(GRPC_OK);
}

static void an_endpoint_that_is_vacated_before_its_turn_is_not_dialled(void **state)
{
    open_link(2, 0);
    endpoints[0].vacant = true;
    RUN_UNTIL(&rig, grpc_link_client(the_link));
    assert_string_equal(seen.changes, "1: ready;");
}

#define T(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_link_passes_over_endpoints_that_are_vacant_or_refuse),
        T(a_server_that_speaks_no_http2_is_named_and_passed_over),
        T(a_call_may_end_at_the_server_that_the_link_has_left),
        T(a_lost_connection_ends_its_calls_and_the_next_server_is_tried),
        T(a_server_that_stops_is_left),
        T(closing_ends_open_calls_later_and_reports_no_change),
        T(a_response_waits_while_the_link_does_not_read),
        T(an_endpoint_that_is_vacated_before_its_turn_is_not_dialled),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
