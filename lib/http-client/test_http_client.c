#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "http-client/http_client.h"
#include "io/server.h"
#include "io/tls.h"
#include "io/tls_testing.h"

#define WAIT_MS 5000 /* for what should happen at once */
#define BIG     (3u * 1024 * 1024 + 7)

struct rig {
    uv_loop_t loop;
    struct io_server *server;
    struct http_client *client;
    uint16_t port;
    struct http_exchange *open; /* an answer in pieces, or one that is owed */
    bool aborted;
    int stopped;
    uint64_t taken, wrong; /* bytes of a large body, and those that were not as expected */
};

/* --- the server --- */

static int take(struct http_sink *s, struct slice piece);
static void release(struct http_sink *s)
{
}
static struct rig *sink_rig;
static struct http_sink sink = {.max = 2 * BIG, .take = take, .free = release};

static int take(struct http_sink *s, struct slice piece)
{
    for (size_t i = 0; i < piece.n; i++)
        sink_rig->wrong += piece.p[i] != (uint8_t)((sink_rig->taken + i) % 251);
    sink_rig->taken += piece.n;
    return 0;
}

static struct http_sink *sinks(void *ctx, const struct http_request *head,
                               const struct http_peer *peer, struct http_refusal *ret_no)
{
    sink_rig = ctx;
    return slice_eq_str(head->path, "/upload") ? &sink : NULL;
}

static void on_abort(struct http_exchange *x)
{
    struct rig *r = x->user;

    r->aborted = true;
    r->open = NULL;
}

static void on_http(void *ctx, struct http_exchange *x)
{
    struct http_header h = {SLICE_LIT("X-Host"), x->req->authority};
    struct rig *r = ctx;

    x->user = r;
    x->on_abort = on_abort;
    if (slice_eq_str(x->req->path, "/hold")) {
        r->open = x;
    } else if (slice_eq_str(x->req->path, "/pieces")) {
        r->open = x;
        x->ops->begin(x, 200, &h, 1);
    } else if (slice_eq_str(x->req->path, "/no")) {
        http_reply(x, 412, "text/plain", SLICE_LIT("never"));
    } else {
        x->ops->reply(x, 200, &h, 1, x->req->body);
    }
}

static void start(struct rig *r, struct tls_context *server, struct tls_context *client)
{
    struct err e = {0};

    *r = (struct rig){0};
    uv_loop_init(&r->loop);
    struct io_server_conf conf = {
        .loop = &r->loop, .http = on_http, .sinks = sinks, .http_ctx = r, .body_max = 100};
    assert_int_equal(io_server_new(&conf, &r->server, &e), 0);
    assert_int_equal(io_server_listen(r->server, "127.0.0.1", 0, server, &r->port, &e), 0);
    r->client =
        http_client_new(&(struct http_client_conf){.loop = &r->loop, .tls = client, .idle_max = 2});
}

static void on_stopped(void *ctx)
{
    struct rig *r = ctx;

    r->stopped++;
}

static void finish(struct rig *r)
{
    http_client_stop(r->client, on_stopped, r);
    io_server_stop(r->server, 0, on_stopped, r);
    uv_run(&r->loop, UV_RUN_DEFAULT);
    assert_int_equal(r->stopped, 2);
    http_client_free(r->client);
    io_server_free(r->server);
    assert_int_equal(uv_loop_close(&r->loop), 0);
}

/* --- a call, and what came of it --- */

struct seen {
    struct http_call *call;
    int status, result, pieces;
    bool done, cancel_at_piece;
    char body[64], why[256], host[64];
    size_t n;
};

static void on_head(struct http_call *c, const struct http1_answer *a)
{
    struct seen *s = http_call_user(c);
    struct slice host = http_headers_get(a->headers, a->nheaders, "x-host");

    s->status = a->status;
    snprintf(s->host, sizeof s->host, "%.*s", (int)host.n, host.n ? (const char *)host.p : "");
}

static void on_piece(struct http_call *c, struct slice piece)
{
    struct seen *s = http_call_user(c);

    s->pieces++;
    memcpy(s->body + s->n, piece.p, MIN(piece.n, sizeof s->body - 1 - s->n));
    s->n += MIN(piece.n, sizeof s->body - 1 - s->n);
    if (s->cancel_at_piece)
        http_call_cancel(c);
}

static void on_done(struct http_call *c, int r, const char *why)
{
    struct seen *s = http_call_user(c);

    assert_false(s->done);
    s->done = true;
    s->result = r;
    snprintf(s->why, sizeof s->why, "%s", why);
}

static void ask_with(struct rig *r, struct seen *s, struct http_ask ask, const char *scheme,
                     const char *path)
{
    cleanup_free char *url = xasprintf("%s:%u%s", scheme, r->port, path);

    *s = (struct seen){0};
    ask.url = url;
    ask.method = ask.method ? ask.method : "GET";
    ask.on_head = on_head;
    ask.on_piece = on_piece;
    ask.on_done = on_done;
    ask.user = s;
    s->call = http_client_ask(r->client, &ask);
}

static void ask(struct rig *r, struct seen *s, const char *path)
{
    ask_with(r, s, (struct http_ask){0}, "http://127.0.0.1", path);
}

static void on_late(uv_timer_t *t)
{
    fail_msg("it did not happen");
}

/* Runs the loop until *what is at least n. */
static void run_until(struct rig *r, const int *what, int n)
{
    uv_timer_t late;

    uv_timer_init(&r->loop, &late);
    uv_timer_start(&late, on_late, WAIT_MS, 0);
    while (*what < n)
        uv_run(&r->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&late, NULL);
    uv_run(&r->loop, UV_RUN_NOWAIT);
}

static void wait_for(struct rig *r, struct seen *s)
{
    uv_timer_t late;

    uv_timer_init(&r->loop, &late);
    uv_timer_start(&late, on_late, WAIT_MS, 0);
    while (!s->done)
        uv_run(&r->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&late, NULL);
    uv_run(&r->loop, UV_RUN_NOWAIT);
}

/* --- tests --- */

static void calls_share_a_connection(void **state)
{
    struct seen s;
    struct rig r;

    start(&r, NULL, NULL);
    for (int i = 0; i < 3; i++) {
        ask_with(&r, &s, (struct http_ask){.method = "POST", .body = SLICE_LIT("hello")},
                 "http://127.0.0.1", "/");
        wait_for(&r, &s);
        assert_int_equal(s.result, 0);
        assert_int_equal(s.status, 200);
        assert_string_equal(s.body, "hello");
    }
    cleanup_free char *host = xasprintf("127.0.0.1:%u", r.port);
    assert_string_equal(s.host, host);
    assert_int_equal(io_server_connections(r.server), 1);
    ask(&r, &s, "/no");
    wait_for(&r, &s);
    assert_int_equal(s.result, 0);
    assert_int_equal(s.status, 412);
    finish(&r);
}

/* Each at its own connection; of those only idle_max stay. */
static void calls_at_one_time_do_not_wait_for_each_other(void **state)
{
    struct seen held, s[4];
    struct rig r;

    start(&r, NULL, NULL);
    ask(&r, &held, "/hold");
    for (size_t i = 0; i < ARRAY_LEN(s); i++)
        ask(&r, &s[i], "/");
    for (size_t i = 0; i < ARRAY_LEN(s); i++)
        wait_for(&r, &s[i]);
    assert_false(held.done);
    http_reply(r.open, 200, NULL, SLICE_LIT("late"));
    wait_for(&r, &held);
    assert_string_equal(held.body, "late");
    for (int i = 0; i < 20; i++)
        uv_run(&r.loop, UV_RUN_NOWAIT);
    assert_true(io_server_connections(r.server) <= 2);
    finish(&r);
}

static void an_answer_comes_in_pieces(void **state)
{
    struct seen s;
    struct rig r;

    start(&r, NULL, NULL);
    ask_with(&r, &s, (struct http_ask){0}, "http://localhost", "/pieces"); /* a name */
    run_until(&r, &s.status, 200);
    for (int i = 1; i <= 3; i++) {
        r.open->ops->send(r.open, SLICE_LIT("abc"));
        run_until(&r, &s.pieces, i);
    }
    assert_false(s.done);
    r.open->ops->end(r.open);
    wait_for(&r, &s);
    assert_int_equal(s.result, 0);
    assert_string_equal(s.body, "abcabcabc");
    finish(&r);
}

static void send_file(struct rig *r, const char *scheme)
{
    cleanup_free uint8_t *bytes = xmalloc(BIG);
    int fd = memfd_create("upload", MFD_CLOEXEC);
    struct seen s;

    for (size_t i = 0; i < BIG; i++)
        bytes[i] = (uint8_t)(i % 251);
    assert_int_equal(write(fd, bytes, BIG), BIG);
    lseek(fd, 5, SEEK_SET); /* the first five go ahead */
    r->taken = 0;
    ask_with(r, &s,
             (struct http_ask){
                 .method = "POST", .body = slice_of(bytes, 5), .file = fd, .file_bytes = BIG - 5},
             scheme, "/upload");
    wait_for(r, &s);
    assert_int_equal(s.result, 0);
    assert_int_equal(s.status, 200);
    assert_int_equal(r->taken, BIG);
    assert_int_equal(r->wrong, 0);
}

static void a_file_follows_the_body(void **state)
{
    struct rig r;

    start(&r, NULL, NULL);
    send_file(&r, "http://127.0.0.1");
    send_file(&r, "http://127.0.0.1"); /* on the same connection */
    assert_int_equal(io_server_connections(r.server), 1);
    finish(&r);
}

static void a_file_that_shrank_is_told(void **state)
{
    int fd = memfd_create("upload", MFD_CLOEXEC);
    struct seen s;
    struct rig r;

    start(&r, NULL, NULL);
    ask_with(&r, &s, (struct http_ask){.method = "POST", .file = fd, .file_bytes = 10},
             "http://127.0.0.1", "/upload");
    wait_for(&r, &s);
    assert_string_equal(s.why, "read the file to be sent: it is shorter than it was");
    finish(&r);
}

static void what_cannot_be_asked_is_told(void **state)
{
    static const struct {
        const char *url, *why;
        int result;
    } rows[] = {
        {"ftp://a", "not a request that can be sent: a malformed URL, or fields too long",
         ERR_USAGE},
        {"https://127.0.0.1:1", "https:// needs certificates to trust, and none are set",
         ERR_USAGE},
        {"http://127.0.0.1:1", "connect to 127.0.0.1:1: connection refused", ERR_UNAVAILABLE},
        {"http://[::1]:1", "connect to ::1:1: ", ERR_UNAVAILABLE}, /* there may be no IPv6 */
    };
    struct rig r;

    start(&r, NULL, NULL);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct seen s = {0};
        http_client_ask(r.client,
                        &(struct http_ask){
                            .method = "GET", .url = rows[i].url, .on_done = on_done, .user = &s});
        assert_false(s.done); /* only from the loop */
        wait_for(&r, &s);
        assert_int_equal(s.result, rows[i].result);
        assert_memory_equal(s.why, rows[i].why, strlen(rows[i].why));
    }
    finish(&r);
}

static void silence_has_its_limits(void **state)
{
    struct seen head, more;
    struct rig r;

    start(&r, NULL, NULL);
    ask_with(&r, &head, (struct http_ask){.head_ms = 100}, "http://127.0.0.1", "/hold");
    wait_for(&r, &head);
    assert_int_equal(head.result, ERR_DEADLINE);
    assert_string_equal(head.why, "no answer within 100 ms");
    ask_with(&r, &more, (struct http_ask){.silence_ms = 150}, "http://127.0.0.1", "/pieces");
    run_until(&r, &more.status, 200);
    r.open->ops->send(r.open, SLICE_LIT("a"));
    wait_for(&r, &more);
    assert_string_equal(more.why, "nothing more came within 150 ms");
    assert_string_equal(more.body, "a");
    finish(&r);
    assert_true(r.aborted);
}

static void a_call_can_be_cancelled_at_any_time(void **state)
{
    struct seen s[4];
    struct rig r;

    start(&r, NULL, NULL);
    ask(&r, &s[0], "/");
    http_call_cancel(s[0].call); /* before it began */
    ask(&r, &s[1], "/");
    uv_run(&r.loop, UV_RUN_NOWAIT);
    uv_run(&r.loop, UV_RUN_NOWAIT);
    if (!s[1].done)
        http_call_cancel(s[1].call); /* while it connects */
    ask_with(&r, &s[2], (struct http_ask){0}, "http://localhost", "/");
    uv_run(&r.loop, UV_RUN_NOWAIT);
    http_call_cancel(s[2].call); /* while its name is looked up */
    ask(&r, &s[3], "/pieces");
    run_until(&r, &s[3].status, 200);
    s[3].cancel_at_piece = true;
    r.open->ops->send(r.open, SLICE_LIT("a"));
    run_until(&r, &s[3].pieces, 1);
    ask(&r, &s[2], "/hold"); /* open at the end */
    for (int i = 0; i < 10; i++)
        uv_run(&r.loop, UV_RUN_NOWAIT);
    finish(&r);
    assert_false(s[0].done || s[2].done || s[3].done);
}

/* --- a server that does as the test says --- */

static int listen_raw(struct rig *r)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    socklen_t n = sizeof a;

    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(listen(fd, 5), 0);
    getsockname(fd, (struct sockaddr *)&a, &n);
    r->port = ntohs(a.sin_port);
    return fd;
}

/* Waits for a request on fd, or for a connection if so, and answers it. */
static int answer_raw(struct rig *r, int fd, bool listening, const char *answer)
{
    char request[500];

    for (int i = 0; i < WAIT_MS; i++) {
        uv_run(&r->loop, UV_RUN_NOWAIT);
        if (listening) {
            int conn = accept4(fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
            if (conn >= 0)
                return answer_raw(r, conn, false, answer);
        } else if (recv(fd, request, sizeof request, 0) > 0) {
            assert_int_equal(send(fd, answer, strlen(answer), MSG_NOSIGNAL), strlen(answer));
            return fd;
        }
        usleep(1000);
    }
    fail_msg("no request came");
    return -1;
}

#define EMPTY "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"

/* A kept connection that ends as a request comes: a GET is asked again, a POST is not. */
static void only_what_changes_nothing_is_asked_twice(void **state)
{
    struct seen s;
    struct rig r;

    start(&r, NULL, NULL);
    int fd = listen_raw(&r);
    for (int post = 0; post < 2; post++) {
        ask(&r, &s, "/");
        int conn = answer_raw(&r, fd, true, EMPTY);
        wait_for(&r, &s);
        ask_with(&r, &s, (struct http_ask){.method = post ? "POST" : "GET"}, "http://127.0.0.1",
                 "/");
        close(answer_raw(&r, conn, false, ""));
        if (!post)
            close(answer_raw(&r, fd, true, EMPTY "and more")); /* which spoils it for others */
        wait_for(&r, &s);
        assert_int_equal(s.result, post ? ERR_UNAVAILABLE : 0);
    }
    assert_string_equal(s.why, "the connection ended without an answer");
    close(fd);
    finish(&r);
}

/* As servers do that look at the head alone: they answer, and close with much unread. */
static void an_answer_before_the_body_is_sent_is_heard(void **state)
{
    struct seen s;
    struct rig r;

    start(&r, NULL, NULL);
    int fd = listen_raw(&r), file = memfd_create("upload", MFD_CLOEXEC);
    assert_int_equal(ftruncate(file, 64u << 20), 0);
    ask_with(&r, &s, (struct http_ask){.method = "POST", .file = file, .file_bytes = 64u << 20},
             "http://127.0.0.1", "/");
    close(answer_raw(&r, fd, true, "HTTP/1.1 412 No\r\nContent-Length: 2\r\n\r\nno"));
    wait_for(&r, &s);
    assert_int_equal(s.result, 0);
    assert_int_equal(s.status, 412);
    assert_string_equal(s.body, "no");
    close(fd);
    finish(&r);
}

static void garbage_is_told(void **state)
{
    struct seen s;
    struct rig r;

    start(&r, NULL, NULL);
    int fd = listen_raw(&r);
    ask(&r, &s, "/");
    close(answer_raw(&r, fd, true, "220 mail.example ESMTP\r\n"));
    wait_for(&r, &s);
    assert_string_equal(s.why, "answer not understood: not an HTTP/1 answer");
    close(fd);
    finish(&r);
}

static void tls_is_spoken_and_checked(void **state)
{
    struct tls_files server = {.cert = path("server.crt"), .key = path("server.key")};
    struct tls_files good = {.trusted_ca = path("ca.crt"), .http1_only = true},
                     bad = {.trusted_ca = path("other.crt"), .http1_only = true};
    struct tls_context *s, *c[2];
    struct err e = {0};

    assert_int_equal(tls_server_context(&server, &s, &e), 0);
    assert_int_equal(tls_client_context(&good, &c[0], &e), 0);
    assert_int_equal(tls_client_context(&bad, &c[1], &e), 0);
    for (int i = 0; i < 2; i++) {
        struct seen seen;
        struct rig r;
        start(&r, s, c[i]);
        if (i == 0)
            send_file(&r, "https://127.0.0.1");
        ask_with(&r, &seen, (struct http_ask){0}, "https://127.0.0.1", "/");
        wait_for(&r, &seen);
        assert_int_equal(seen.result, i ? ERR_UNAVAILABLE : 0);
        if (i)
            assert_non_null(strstr(seen.why, "certificate verify failed"));
        finish(&r);
        tls_context_free(c[i]);
    }
    tls_context_free(s);
}

static int make_certificates(void **state)
{
    if (!tls_test_dir_make())
        return -1;
    struct identity ca = make("ca", NULL, 0, NULL), other = make("other", NULL, 0, NULL);
    free_identity(make("server", "IP:127.0.0.1", 2, &ca));
    free_identity(ca);
    free_identity(other);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(calls_share_a_connection),
        cmocka_unit_test(calls_at_one_time_do_not_wait_for_each_other),
        cmocka_unit_test(an_answer_comes_in_pieces),
        cmocka_unit_test(a_file_follows_the_body),
        cmocka_unit_test(a_file_that_shrank_is_told),
        cmocka_unit_test(what_cannot_be_asked_is_told),
        cmocka_unit_test(silence_has_its_limits),
        cmocka_unit_test(a_call_can_be_cancelled_at_any_time),
        cmocka_unit_test(only_what_changes_nothing_is_asked_twice),
        cmocka_unit_test(an_answer_before_the_body_is_sent_is_heard),
        cmocka_unit_test(garbage_is_told),
        cmocka_unit_test(tls_is_spoken_and_checked),
    };
    return cmocka_run_group_tests(tests, make_certificates, tls_test_dir_remove);
}
