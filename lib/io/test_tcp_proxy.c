/* The test's one thread is the clients and the endpoints, and runs the proxy's loop meanwhile. */
#include <arpa/inet.h>
#include <linux/filter.h>
#include <poll.h>
#include <setjmp.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/util.h"
#include "io/tcp_proxy.h"

#define ENDPOINTS 2
#define WAIT_NS   (60 * NS_PER_S) /* Only a test that fails waits this long. */
#define HOUR_NS   (3600 * NS_PER_S)

static uv_loop_t loop;
static struct tcp_proxy_conf conf;
static struct tcp_proxy *proxy;
static struct sockaddr_in front;
/* Endpoint i has the address 127.0.0.(i + 1). It refuses connections until it listens. */
static int endpoints[ENDPOINTS];
static struct tcp_proxy_check *pending;

static void note_front(uv_handle_t *h, void *ctx)
{
    if (h->type == UV_TCP)
        uv_tcp_getsockname((uv_tcp_t *)h, (struct sockaddr *)&front, &(int){sizeof front});
}

/* The first `listening` endpoints accept connections. */
static void start(struct tcp_proxy_conf given, size_t listening)
{
    conf = given;
    conf.listen = (struct tcp_address){"127.0.0.1"};
    conf.nendpoints = given.nendpoints ?: ENDPOINTS;
    for (size_t i = 0; i < ENDPOINTS; i++) {
        struct sockaddr_in a = {AF_INET, 0, {htonl(INADDR_LOOPBACK + (uint32_t)i)}};
        endpoints[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        assert(endpoints[i] >= 0);
        assert_int_equal(bind(endpoints[i], (struct sockaddr *)&a, sizeof a), 0);
        getsockname(endpoints[i], (struct sockaddr *)&a, &(socklen_t){sizeof a});
        uv_ip4_name(&a, conf.endpoints[i].host, sizeof conf.endpoints[i].host);
        conf.endpoints[i].port = ntohs(a.sin_port);
        if (i < listening)
            assert_int_equal(listen(endpoints[i], 8), 0);
    }
    uv_loop_init(&loop);
    assert_int_equal(tcp_proxy_start(&loop, &conf, &proxy, NULL), 0);
    uv_walk(&loop, note_front, NULL);
}

static void finish(void)
{
    tcp_proxy_stop(proxy);
    uv_run(&loop, UV_RUN_DEFAULT);
    if (pending)
        tcp_proxy_checked(take_ptr(&pending), 0);
    tcp_proxy_free(proxy);
    assert_int_equal(uv_loop_close(&loop), 0);
    for (size_t i = 0; i < ENDPOINTS; i++)
        close(endpoints[i]);
}

static void turn(uint64_t began_ns)
{
    assert_true(uv_hrtime() - began_ns < WAIT_NS);
    uv_run(&loop, UV_RUN_NOWAIT);
}

/* Connects a client, which sends one byte. */
static int dial(void)
{
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert(fd >= 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&front, sizeof front), 0);
    assert_int_equal(send(fd, "x", 1, MSG_NOSIGNAL), 1);
    return fd;
}

/* Returns the number of bytes, or 0 if the connection has ended in any way. */
static size_t receive(int fd, void *to, size_t n)
{
    for (const uint64_t began_ns = uv_hrtime();; turn(began_ns)) {
        const ssize_t got = recv(fd, to, n, MSG_DONTWAIT);
        if (got >= 0 || errno != EAGAIN)
            return got > 0 ? (size_t)got : 0;
    }
}

static bool has_ended(int fd)
{
    return receive(fd, &(char){0}, 1) == 0;
}

/* Returns the endpoint that gets the client's byte and its socket, or -1 if the client is
 * disconnected. Connections that the proxy ends without a byte are passed over. */
static int serve(int client, int *ret_fd)
{
    for (const uint64_t began_ns = uv_hrtime();; turn(began_ns)) {
        if (poll(&(struct pollfd){client, POLLIN}, 1, 0) > 0 && has_ended(client))
            return -1;
        for (int i = 0; i < ENDPOINTS; i++) {
            cleanup_close int fd = accept4(endpoints[i], NULL, NULL, SOCK_CLOEXEC);
            if (fd >= 0 && !has_ended(fd)) {
                *ret_fd = take_fd(&fd);
                return i;
            }
        }
    }
}

/* Returns the socket of the first endpoint, which has to get the client. */
static int serve_at_first(int client)
{
    int fd = -1;

    assert_int_equal(serve(client, &fd), 0);
    assert(fd >= 0);
    return fd;
}

static int endpoint_of_next_client(void)
{
    cleanup_close int client = dial(), server = -1;

    return serve(client, &server);
}

static void endpoints_take_turns(void **state)
{
    start((struct tcp_proxy_conf){0}, ENDPOINTS);
    for (int i = 0; i < 2 * ENDPOINTS; i++)
        assert_int_equal(endpoint_of_next_client(), i % ENDPOINTS);
    finish();
}

static void a_client_that_has_half_closed_gets_its_response(void **state)
{
    char text[8] = "";

    start((struct tcp_proxy_conf){.silence_s = 60}, ENDPOINTS);
    cleanup_close int client = dial();
    shutdown(client, SHUT_WR);
    cleanup_close int server = serve_at_first(client);
    assert_true(has_ended(server));
    assert_int_equal(send(server, "late", 4, 0), 4);
    shutdown(server, SHUT_WR);
    assert_int_equal(receive(client, text, sizeof text), 4);
    assert_string_equal(text, "late");
    assert_true(has_ended(client));
    finish();
}

static void a_reset_by_the_endpoint_ends_the_client(void **state)
{
    start((struct tcp_proxy_conf){0}, ENDPOINTS);
    cleanup_close int client = dial();
    const int server = serve_at_first(client);
    setsockopt(server, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    close(server);
    assert_true(has_ended(client));
    finish();
}

static void a_slow_reader_holds_up_the_sender_and_loses_nothing(void **state)
{
    /* The period is a prime, so that a lost or repeated piece shows. */
    enum { PERIOD = 251, PIECE = 64 * 1024, IDLE_TURNS = 10 };
    static uint8_t pattern[PIECE + PERIOD], got[PIECE];
    size_t sent = 0;

    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (uint8_t)(i % PERIOD);
    start((struct tcp_proxy_conf){0}, ENDPOINTS);
    cleanup_close int client = dial(), server = serve_at_first(client);
    for (int idle = 0; idle < IDLE_TURNS; uv_run(&loop, UV_RUN_NOWAIT)) {
        const ssize_t n = send(client, pattern + sent % PERIOD, PIECE, MSG_DONTWAIT);
        idle = n > 0 ? 0 : idle + 1;
        sent += n > 0 ? (size_t)n : 0;
        assert_true(sent < (size_t)256 << 20); /* The kernel's buffers hold far less. */
    }
    shutdown(client, SHUT_WR);
    size_t received = 0;
    for (size_t n; (n = receive(server, got, sizeof got)); received += n)
        assert_int_equal(memcmp(got, pattern + received % PERIOD, n), 0);
    assert_int_equal(received, sent);
    finish();
}

static void an_endpoint_that_failed_is_used_only_if_no_other_works(void **state)
{
    start((struct tcp_proxy_conf){.retry_ns = HOUR_NS}, 0);
    assert_int_equal(endpoint_of_next_client(), -1);
    listen(endpoints[1], 8);
    assert_int_equal(endpoint_of_next_client(), 1);
    listen(endpoints[0], 8);
    assert_int_equal(endpoint_of_next_client(), 1);
    assert_int_equal(endpoint_of_next_client(), 1);
    finish();
}

static void a_probe_brings_an_endpoint_back(void **state)
{
    int probe = -1;

    start((struct tcp_proxy_conf){.retry_ns = 0}, 1);
    assert_int_equal(endpoint_of_next_client(), 0);
    assert_int_equal(endpoint_of_next_client(), 0);
    listen(endpoints[1], 8);
    cleanup_close int client = dial(), server = -1;
    for (const uint64_t began_ns = uv_hrtime(); probe < 0; turn(began_ns))
        probe = accept4(endpoints[1], NULL, NULL, SOCK_CLOEXEC);
    assert_true(has_ended(probe));
    close(probe);
    assert_int_equal(serve(client, &server), 0);
    assert_int_equal(endpoint_of_next_client(), 1);
    finish();
}

static void a_silent_endpoint_is_given_up(void **state)
{
    struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
    const struct sock_fprog filter = {1, &drop};

    start((struct tcp_proxy_conf){.nendpoints = 1, .dial_ms = 1}, 1);
    assert_int_equal(setsockopt(endpoints[0], SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter),
                     0);
    assert_int_equal(endpoint_of_next_client(), -1);
    finish();
}

static void check_by_table(void *ctx, const char *host, struct tcp_proxy_check *check)
{
    const uint8_t *penalties = ctx;

    tcp_proxy_checked(check, penalties[strcmp(host, "127.0.0.2") == 0]);
}

static void the_lowest_penalty_gets_the_client(void **state)
{
    static struct {
        uint8_t penalties[ENDPOINTS];
        int chosen;
    } cases[] = {
        {{0, 1}, 0},
        {{1, 0}, 1},
        {{2, 1}, 1},
        {{1, 2}, 0},
        {{TCP_PROXY_UNUSABLE, 9}, 1},
        {{9, TCP_PROXY_UNUSABLE}, 0},
        {{TCP_PROXY_UNUSABLE, TCP_PROXY_UNUSABLE}, -1},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        start((struct tcp_proxy_conf){.retry_ns = HOUR_NS,
                                      .check = check_by_table,
                                      .check_ctx = cases[i].penalties},
              ENDPOINTS);
        assert_int_equal(endpoint_of_next_client(), cases[i].chosen);
        assert_int_equal(endpoint_of_next_client(), cases[i].chosen);
        finish();
    }
}

static void check_later(void *ctx, const char *host, struct tcp_proxy_check *check)
{
    pending = check;
}

static void no_byte_passes_during_a_check_which_may_outlast_the_loop(void **state)
{
    int server = -1;

    start((struct tcp_proxy_conf){.check = check_later}, ENDPOINTS);
    cleanup_close int client = dial();
    for (const uint64_t began_ns = uv_hrtime(); !pending || server < 0; turn(began_ns))
        server = server < 0 ? accept4(endpoints[0], NULL, NULL, SOCK_CLOEXEC) : server;
    finish();
    assert_int_equal(recv(server, &(char){0}, 1, 0), 0);
    close(server);
}

static void clients_beyond_the_limit_are_disconnected(void **state)
{
    start((struct tcp_proxy_conf){.connections_max = 1}, ENDPOINTS);
    cleanup_close int client = dial(), server = serve_at_first(client);
    assert_int_equal(endpoint_of_next_client(), -1);
    assert_int_equal(send(server, "y", 1, 0), 1);
    assert_false(has_ended(client));
    finish();
}

static void the_shortest_limit_of_silence_lets_clients_through(void **state)
{
    start((struct tcp_proxy_conf){.silence_s = 1}, ENDPOINTS);
    assert_int_equal(endpoint_of_next_client(), 0);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(endpoints_take_turns),
        cmocka_unit_test(a_client_that_has_half_closed_gets_its_response),
        cmocka_unit_test(a_reset_by_the_endpoint_ends_the_client),
        cmocka_unit_test(a_slow_reader_holds_up_the_sender_and_loses_nothing),
        cmocka_unit_test(an_endpoint_that_failed_is_used_only_if_no_other_works),
        cmocka_unit_test(a_probe_brings_an_endpoint_back),
        cmocka_unit_test(a_silent_endpoint_is_given_up),
        cmocka_unit_test(the_lowest_penalty_gets_the_client),
        cmocka_unit_test(no_byte_passes_during_a_check_which_may_outlast_the_loop),
        cmocka_unit_test(clients_beyond_the_limit_are_disconnected),
        cmocka_unit_test(the_shortest_limit_of_silence_lets_clients_through),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
