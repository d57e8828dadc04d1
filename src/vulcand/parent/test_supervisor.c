/* The supervisor starts this very program as its child, which then misbehaves as it is told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/emulator_testing.h"
#include "base/file.h"
#include "vulcand/parent/supervisor.h"
#include "vulcand/privsep/link.h"
#include "vulcand/privsep/message.h"

/* The first byte of a request for metrics chooses what the child does. */
enum trick { HONEST, WRONG_ID, TWICE, HUGE_VITALS, SHORT_VITALS, CLOSES_LINK, TRICKS };

static void reply(uint64_t id, const struct buf *body, uint32_t claimed_size)
{
    const struct link_head head = {id, 0, claimed_size};

    (void)file_write_fd(CHILD_LINK_FD, slice_of(&head, sizeof head));
    (void)file_write_fd(CHILD_LINK_FD, buf_slice(body));
}

static int hostile_child(void)
{
    static uint8_t body[1 << 16];
    cleanup_buf struct buf vitals = {.max = 100};
    enum trick trick = HONEST;
    bool has_served = false;
    struct link_head head;

    MESSAGE_ADD_VALUE(&vitals, &(struct proxy_vitals){.n_open_listeners = 7});
    while (recv(CHILD_LINK_FD, &head, sizeof head, MSG_WAITALL) == sizeof head) {
        if (head.size && recv(CHILD_LINK_FD, body, head.size, MSG_WAITALL) != head.size)
            break;
        if (head.code == CHILD_KEYS && !has_served)
            pause(); /* A child that starts with keys hangs while it loads them. */
        has_served |= head.code == CHILD_SERVE;
        if (head.code == CHILD_METRICS)
            trick = body[0];
        if (trick == CLOSES_LINK) {
            close(CHILD_LINK_FD);
            pause();
        }
        if (trick == SHORT_VITALS)
            vitals.n--;
        if (head.id)
            reply(head.id + (trick == WRONG_ID), &vitals,
                  trick == HUGE_VITALS && head.code == CHILD_VITALS ? UINT32_MAX
                                                                    : (uint32_t)vitals.n);
        if (trick == TWICE)
            reply(head.id, &vitals, (uint32_t)vitals.n);
    }
    return 1;
}

static void count(void *ctx)
{
    ++*(int *)ctx;
}

static void count_reply(void *ctx, int result, struct slice body)
{
    count(ctx);
}

static void a_child_that_breaks_the_protocol_is_replaced(void **state)
{
    static const struct destination_rules rules;
    struct supervisor_conf conf = {.options = {.proxy = {.destinations = &rules}},
                                   .listening = listening_new()};
    struct supervisor *s;
    int n_served = 0, n_replies = 0;
    uv_loop_t loop;

    skip_in_emulator("way to start the program again");
    log_setup(LOG_FATAL, LOG_KV, STDERR_FILENO);
    assert_int_equal(sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, NULL), 0);
    alarm(60);
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(supervisor_new(&loop, &conf, &s, NULL), 0);
    supervisor_serve(s, count, &n_served);
    for (int trick = HONEST; trick < TRICKS; trick++) {
        struct buf request = {.max = 1};

        buf_append_byte(&request, (uint8_t)trick);
        supervisor_send(s, CHILD_METRICS, &request, count_reply, &n_replies);
        while (n_replies <= trick || supervisor_state(s).n_restarts < (uint64_t)trick ||
               !supervisor_state(s).is_up)
            uv_run(&loop, UV_RUN_ONCE);
        assert_int_equal(supervisor_state(s).n_restarts, trick);
        assert_int_equal(supervisor_state(s).vitals.n_open_listeners, 7);
    }
    supervisor_close(s);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    listening_free(conf.listening);
    assert_int_equal(n_served, 1);
    assert_int_equal(n_replies, TRICKS);
}

/* Sets the interval of the supervisor's tick, which is recognized as its only repeating timer. */
static void set_tick(uv_handle_t *handle, void *ms)
{
    if (handle->type == UV_TIMER && uv_timer_get_repeat((uv_timer_t *)handle))
        uv_timer_set_repeat((uv_timer_t *)handle, (uintptr_t)ms);
}

static void note_end(void *ctx, bool is_clean)
{
    *(int *)ctx = is_clean ? 1 : -1;
}

static void a_child_that_hangs_while_it_loads_is_killed(void **state)
{
    static const struct destination_rules rules;
    struct supervisor_conf conf = {.options = {.proxy = {.destinations = &rules}},
                                   .listening = listening_new()};
    struct buf request = {.max = 1};
    struct supervisor *s;
    int n_served = 0, end = 0;
    uv_loop_t loop;

    skip_in_emulator("way to start the program again");
    alarm(60);
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(supervisor_new(&loop, &conf, &s, NULL), 0);
    supervisor_serve(s, count, &n_served);
    supervisor_put(s, SLICE_LIT(CHILD_KEY_INCOMPLETE), &SLICE_EMPTY);
    while (!n_served)
        uv_run(&loop, UV_RUN_ONCE);
    buf_append_byte(&request, CLOSES_LINK);
    supervisor_send(s, CHILD_METRICS, &request, NULL, NULL);
    uv_walk(&loop, set_tick, (void *)1);
    while (supervisor_state(s).n_restarts < 1 || !supervisor_state(s).is_silent)
        uv_run(&loop, UV_RUN_ONCE);
    while (supervisor_state(s).n_restarts < 2)
        uv_run(&loop, UV_RUN_ONCE);
    supervisor_close(s);

    /* The first child has no time limit for loading, until vulcand is stopped. */
    assert_int_equal(supervisor_new(&loop, &conf, &s, NULL), 0);
    supervisor_put(s, SLICE_LIT(CHILD_KEY_INCOMPLETE), &SLICE_EMPTY);
    supervisor_drain(s, false, note_end, &end);
    uv_walk(&loop, set_tick, (void *)1);
    while (!end)
        uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(end, -1);
    supervisor_close(s);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    listening_free(conf.listening);
}

static void warnings_become_single_printable_lines(void **state)
{
    cleanup_buf struct buf body = {.max = 1000};
    struct child_warnings w = {0};
    const uint64_t seed[2] = {0};

    message_add_text(&body, "a \033[2J\nMAINPID=1");
    message_add_text(&body, "");
    message_add_text(&body, "c");
    MESSAGE_ADD_VALUE(&body, &(uint32_t){1});
    message_add(&body, SLICE_LIT("listeners/\a"));
    message_add(&body, SLICE_LIT("bad\nvalue"));
    message_add_text(&body, "taken");
    MESSAGE_ADD_VALUE(&body, &(int){-EADDRINUSE});
    message_add_text(&body, "odd");
    MESSAGE_ADD_VALUE(&body, &(int){INT_MIN});
    assert_true(reply_read_warnings(buf_slice(&body), seed, &w));
    assert_string_equal(w.texts[CHILD_OF_LISTENERS], "a ?[2J");
    assert_null(w.texts[CHILD_OF_REFUSALS]);
    assert_string_equal(
        ((struct refusal *)map_get(&w.refused.map, SLICE_LIT("listeners/?")))->reason, "bad");
    assert_string_equal(child_warnings_of_listener(&w, "taken"), "Address already in use");
    assert_string_equal(child_warnings_of_listener(&w, "odd"), "unknown error");
    assert_null(child_warnings_of_listener(&w, "other"));
    child_warnings_deinit(&w);

    assert_false(reply_read_warnings(slice_of(body.p, body.n - 1), seed, &w));
    assert_null(w.texts[CHILD_OF_LISTENERS]);
    assert_false(reply_read_warnings(SLICE_EMPTY, seed, &w));
}

static void metrics_are_vulcands_own(void **state)
{
    assert_true(reply_has_metrics(SLICE_LIT("# TYPE vulcand_a gauge\nvulcand_a 1\n")));
    assert_false(reply_has_metrics(SLICE_LIT("vulcand_a 1\netcd_server_has_leader 1\n")));
    assert_false(reply_has_metrics(SLICE_LIT("vulcand_a 1")));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_child_that_breaks_the_protocol_is_replaced),
        cmocka_unit_test(a_child_that_hangs_while_it_loads_is_killed),
        cmocka_unit_test(warnings_become_single_printable_lines),
        cmocka_unit_test(metrics_are_vulcands_own),
    };

    if (argc == 2 && strcmp(argv[1], CHILD_ARGUMENT) == 0)
        return hostile_child();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
