#include "rkt/vm/protocol/mux.h"

#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/socket.h>

#include <cmocka.h>

static struct mux near, far;

static int set_up(void **state)
{
    int pair[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    mux_init(&near, pair[0]);
    mux_init(&far, pair[1]);
    return 0;
}

static int tear_down(void **state)
{
    mux_deinit(&near);
    mux_deinit(&far);
    return 0;
}

/* As pipe(2), with a stream between the two ends. */
static void open_stream(uint32_t id, int ret[2])
{
    int in[2], out[2];

    assert_int_equal(pipe2(in, O_NONBLOCK), 0);
    assert_int_equal(pipe2(out, O_NONBLOCK), 0);
    mux_add(&near, id, in[0], MUX_READ);
    mux_add(&far, id, out[1], MUX_WRITE);
    ret[0] = out[0];
    ret[1] = in[1];
}

static void settle(void)
{
    for (int i = 0; i < 40; i++) {
        struct mux *m = i % 2 ? &far : &near;
        mux_wait(m, NULL, 0, 0);
        assert_int_equal(mux_next(m, &(struct frame){0}), 0);
    }
}

static void an_unread_stream_holds_up_no_other_and_loses_nothing(void **state)
{
    static char bytes[FRAME_PAYLOAD_MAX];
    int unread[2], other[2];
    ssize_t n, pending = 0;

    open_stream(1, unread);
    open_stream(2, other);
    for (; (n = write(unread[1], bytes, sizeof bytes)) > 0; settle())
        pending += n;
    mux_mark(&near, 1);
    assert_int_equal(write(other[1], "x", 1), 1);
    close(other[1]);
    settle();
    assert_int_equal(read(other[0], bytes, 2), 1);
    assert_int_equal(read(other[0], bytes, 2), 0);
    assert_false(mux_delivered(&near));
    for (; (n = read(unread[0], bytes, sizeof bytes)) > 0; settle())
        pending -= n;
    assert_int_equal(pending, 0);
    assert_true(mux_delivered(&near));
}

static void a_writer_learns_that_the_reader_has_gone(void **state)
{
    int ends[2];

    open_stream(1, ends);
    close(ends[0]);
    assert_int_equal(write(ends[1], "x", 1), 1);
    settle();
    assert_int_equal(write(ends[1], "x", 1), -1);
    assert_int_equal(errno, EPIPE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_unread_stream_holds_up_no_other_and_loses_nothing,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_writer_learns_that_the_reader_has_gone, set_up,
                                        tear_down),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
