/*
 * server_testing: a server on a port of its own and clients driven in turn with its loop, for the
 * tests of io. Included after cmocka.
 */
#ifndef IO_SERVER_TESTING_H
#define IO_SERVER_TESTING_H

#include <arpa/inet.h>
#include <poll.h>
#include <sys/socket.h>

#include "health.pb-c.h"
#include "io/server_internal.h"

#define WAIT_MS 5000 /* for what should happen at once */
#define BIG     (8u * 1024 * 1024)

struct rig {
    uv_loop_t loop;
    struct io_server *server;
    struct grpc_methods *methods;
    uint16_t port;
    int turns, requests;
    struct grpc_call *waiting;
    struct http_exchange *held;
    bool answer_in_turn;
    bool aborted;
    bool stopped;
    uint8_t *big;
};

static inline void reply_serving(struct grpc_call *c)
{
    Grpc__Health__V1__HealthCheckResponse r = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;

    r.status = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
    grpc_call_reply(c, &r.base);
}

static inline void on_check(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    struct rig *r = grpc_call_app(c);

    r->requests++;
    r->waiting = c;
    if (!r->answer_in_turn)
        reply_serving(c);
}

static inline void on_wait(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    struct rig *r = grpc_call_app(c);

    r->requests++;
}

static inline void on_stream(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    struct rig *r = grpc_call_app(c);

    r->waiting = c;
}

static const struct grpc_method methods[] = {
    {.path = "/t.S/Stream",
     .request = &grpc__health__v1__health_check_request__descriptor,
     .server_streaming = true,
     .on_message = on_stream},
    {.path = "/t.S/Check",
     .request = &grpc__health__v1__health_check_request__descriptor,
     .on_message = on_check},
    {.path = "/t.S/Wait",
     .request = &grpc__health__v1__health_check_request__descriptor,
     .on_message = on_wait},
    {0},
};

static inline void on_turn(void *ctx)
{
    struct rig *r = ctx;

    r->turns++;
    if (r->answer_in_turn && r->waiting)
        reply_serving(take_ptr(&r->waiting));
}

static inline void on_abort(struct http_exchange *x)
{
    struct rig *r = x->user;

    r->aborted = true;
    r->held = NULL;
}

static inline void on_http(void *ctx, struct http_exchange *x)
{
    struct rig *r = ctx;

    r->requests++;
    if (slice_eq_str(x->req->path, "/big")) {
        http_reply(x, 200, "text/plain", slice_of(r->big, BIG));
    } else if (slice_eq_str(x->req->path, "/hold")) {
        r->held = x;
        x->user = r;
        x->on_abort = on_abort;
    } else {
        http_reply(x, 200, "text/plain", SLICE_LIT("fine"));
    }
}

static inline void start(struct rig *r, struct io_server_conf conf, struct tls_context *tls)
{
    struct err e = {0};

    *r = (struct rig){.big = xcalloc(1, BIG)};
    uv_loop_init(&r->loop);
    r->methods = grpc_methods_new(r);
    grpc_methods_add(r->methods, methods);
    conf.loop = &r->loop;
    conf.methods = r->methods;
    conf.http = on_http;
    conf.http_ctx = conf.turn_ctx = r;
    conf.on_turn = on_turn;
    assert_int_equal(io_server_new(&conf, &r->server, &e), 0);
    if (io_server_listen(r->server, "127.0.0.1", 0, tls, &r->port, &e) < 0)
        fail_msg("%s", e.msg);
}

static inline void on_stopped(void *ctx)
{
    struct rig *r = ctx;

    r->stopped = true;
}

static inline void finish(struct rig *r)
{
    if (!r->server->stopping)
        io_server_stop(r->server, 0, on_stopped, r);
    uv_run(&r->loop, UV_RUN_DEFAULT);
    assert_true(r->stopped);
    io_server_free(r->server);
    grpc_methods_free(r->methods);
    assert_int_equal(uv_loop_close(&r->loop), 0);
    free(r->big);
}

/*
 * A client on a socket, driven in turn with the loop.
 */

/* rcvbuf: bytes the kernel may hold for us; 0: its own choice. */
static inline int dial_with(struct rig *r, int rcvbuf)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(r->port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert(fd >= 0);
    if (rcvbuf)
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &rcvbuf, sizeof rcvbuf);
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    return fd;
}

static inline int dial(struct rig *r)
{
    return dial_with(r, 0);
}

/* Connects from one address of loopback to the server's port at another. */
static inline int dial_between(struct rig *r, const char *from, const char *to)
{
    struct sockaddr_in a;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert(fd >= 0);
    uv_ip4_addr(from, 0, &a);
    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    uv_ip4_addr(to, r->port, &a);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    return fd;
}

static inline void turn_loop(struct rig *r)
{
    uv_run(&r->loop, UV_RUN_NOWAIT);
}

/* Runs the loop until the condition holds, and fails the test after a minute. */
#define RUN_UNTIL(r, condition)                                                                    \
    for (const uint64_t began_ns = uv_hrtime(); !(condition); turn_loop(r))                        \
    assert_true(uv_hrtime() - began_ns < 60 * NS_PER_S)

/* Runs the loop until the socket has something, and reads it: bytes, 0 at the end, -1 on error. */
static inline ssize_t receive(struct rig *r, int fd, void *to, size_t n)
{
    uint64_t end = uv_hrtime() + WAIT_MS * NS_PER_MS;

    while (uv_hrtime() < end) {
        turn_loop(r);
        ssize_t got = recv(fd, to, n, MSG_DONTWAIT);
        if (got >= 0 || errno != EAGAIN)
            return got;
        poll(&(struct pollfd){fd, POLLIN, 0}, 1, 1);
    }
    fail_msg("nothing came");
    return -1;
}

static inline void send_all(struct rig *r, int fd, struct slice s)
{
    while (s.n > 0) {
        ssize_t n = send(fd, s.p, s.n, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n < 0)
            assert_int_equal(errno, EAGAIN);
        else
            s = slice_skip(s, (size_t)n);
        turn_loop(r);
    }
}

#define GET(path) SLICE_LIT("GET " path " HTTP/1.1\r\nHost: a\r\n\r\n")

/* Reads the response to a request that on_http answers at once. */
static inline void assert_fine(struct rig *r, int fd)
{
    char text[256] = "";

    for (size_t n = 0; !strstr(text, "\r\n\r\nfine"); n = strlen(text))
        assert_true(receive(r, fd, text + n, sizeof text - 1 - n) > 0);
}

static inline void assert_served(struct rig *r, int fd)
{
    send_all(r, fd, GET("/"));
    assert_fine(r, fd);
}

#endif
