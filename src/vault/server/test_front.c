#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/server/front.h"
#include "vault/server/way_testing.h"

static void ignore_reply(struct http_exchange *x, int status, const struct http_header *headers,
                         size_t n, struct slice body)
{
}

/* Writes a secret of this size. No worker has it before the turn of the loop ends. */
static void write_secret(struct world *w, const char *path, size_t bytes, bool stays)
{
    static const struct http_exchange_ops ops = {.reply = ignore_reply};
    char *body = xasprintf("{\"a\":\"%*s\"}", (int)bytes, "");
    const struct http_request http = {.method = SLICE_LIT("PUT"),
                                      .path = arena_fmt(&w->arena, "/v1/%s", path),
                                      .headers = {{SLICE_LIT("X-Vault-Token"), slice_str(w->root)}},
                                      .nheaders = 1,
                                      .body = slice_str(body)};
    struct http_exchange x = {.ops = &ops, .req = &http};
    struct pool *pool;
    uv_loop_t loop;

    uv_loop_init(&loop);
    assert_int_equal(pool_new(&loop, 2, 1, &pool), 0);
    struct front *f = front_new(w->v, pool, &loop);
    front_http(f, &x);
    if (!stays) {
        x.on_abort(&x);
        free(take_ptr(&body)); /* it goes with the connection */
    }
    front_turn(f);
    pool_stop(pool, NULL, NULL);
    front_stop(f);
    uv_run(&loop, UV_RUN_DEFAULT);
    front_free(f);
    pool_free(pool);
    assert_int_equal(uv_loop_close(&loop), 0);
    free(body);
}

/* The bound on all bodies counts those of open connections: no other may wait in memory. */
static void a_large_body_that_still_waits_goes_with_its_sender(void **state)
{
    static const struct {
        const char *path;
        size_t bytes;
        bool stays;
        int then;
    } cases[] = {
        {"secret/large-and-stays", PLACE_LONG_BYTES, true, 200},
        {"secret/large-and-goes", PLACE_LONG_BYTES, false, 404},
        {"secret/small-and-goes", 10, false, 200},
    };
    struct world *w = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        write_secret(w, cases[i].path, cases[i].bytes, cases[i].stays);
        assert_int_equal(call(w, w->root, "GET", cases[i].path, ""), cases[i].then);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_large_body_that_still_waits_goes_with_its_sender, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
