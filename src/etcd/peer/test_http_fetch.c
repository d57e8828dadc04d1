#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd/peer/http_fetch.h"
#include "http-client/stub_testing.h"

struct outcome {
    int status;
    char body[256];
};

static void on_fetched(void *ctx, int status, struct slice body)
{
    struct outcome *o = ctx;

    o->status = status;
    (void)snprintf(o->body, sizeof o->body, "%.*s", (int)body.n,
                   body.n ? (const char *)body.p : "");
}

static void on_stopped(void *ctx)
{
    /* The loop ends by itself, since nothing is left on it. */
}

static void expect(char *const *urls, int status, const char *body)
{
    struct outcome o = {0};
    const struct http_fetch_conf conf = {.method = "POST",
                                         .urls = urls,
                                         .path = "/path",
                                         .body = SLICE_LIT("ping"),
                                         .timeout_ms = 400,
                                         .done = on_fetched,
                                         .ctx = &o};
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    struct http_client *client = http_client_new(&(struct http_client_conf){.loop = &loop});
    http_fetch(client, &conf);
    while (!o.status)
        uv_run(&loop, UV_RUN_ONCE);
    http_client_stop(client, on_stopped, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    http_client_free(client);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(o.status, status);
    assert_memory_equal(o.body, body, strlen(body));
}

static void a_fetch_tries_one_server_after_the_other(void **state)
{
    struct stub good, silent, down;

    stub_init(&good);
    stub_init(&silent);
    stub_init(&down);
    close(down.fd);
    stub_add(&good, 200, "", "hello");
    stub_add(&good, 412, "", "never");
    stub_start(&good);
    cleanup_free char *refused =
        xasprintf("connect to %s: connection refused", down.url + strlen("http://"));

    expect((char *[]){down.url, good.url, NULL}, 200, "hello");
    expect((char *[]){good.url, good.url, NULL}, 412, "never");
    expect((char *[]){down.url, NULL}, ERR_UNAVAILABLE, refused);
    expect((char *[]){silent.url, NULL}, ERR_DEADLINE, "no answer within ");
    expect((char *[]){NULL}, ERR_USAGE, "not a request that can be sent");
    stub_stop(&good);
    close(silent.fd);
    assert_int_equal(good.nrequests, 2);
    assert_non_null(strstr(good.requests[0], "POST /path "));
    assert_non_null(strstr(good.requests[0], "\r\n\r\nping"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_fetch_tries_one_server_after_the_other)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
