#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <sys/eventfd.h>

#include "vulcand/proxy/dialer.h"

#define FLOOD       1000
#define FLOOD_PORT  1
#define HONEST_PORT 2

/* The broker of these tests refuses every connection, once it is allowed to respond. */
static struct {
    size_t n_calls, n_results, results_max;
    size_t honest_call; /* The number of the call for HONEST_PORT, counted from 1. */
} broker;

int fake_open(void) __asm__("__wrap_broker_open_dialer");
int fake_open(void)
{
    return eventfd(0, EFD_CLOEXEC);
}

int fake_send(int fd, const struct broker_target *target) __asm__("__wrap_broker_send_connect");
int fake_send(int fd, const struct broker_target *target)
{
    broker.n_calls++;
    if (target->port == HONEST_PORT)
        broker.honest_call = broker.n_calls;
    return 0;
}

bool fake_receive(int fd, int *ret) __asm__("__wrap_broker_receive_socket");
bool fake_receive(int fd, int *ret)
{
    if (broker.n_results == broker.results_max)
        return false;
    broker.n_results++;
    *ret = -ECONNREFUSED;
    return true;
}

static void ignore(struct task *task)
{
}

static void a_dial_does_not_wait_for_the_flood_of_another_client(void **state)
{
    static struct dial flood[FLOOD];
    static struct scheduler scheduler;
    static struct dialer dialer;
    const struct broker_target of_flood = {.port = FLOOD_PORT}, of_honest = {.port = HONEST_PORT};
    struct dial honest = {.lane = 1};
    struct task task;
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(scheduler_init(&scheduler, &loop), 0);
    dialer_init(&dialer, &scheduler);
    task_init(&task, &scheduler, ignore);
    for (size_t i = 0; i < FLOOD; i++)
        assert_int_equal(dialer_connect(&dialer, &flood[i], &of_flood, &task), -EINPROGRESS);
    uv_run(&loop, UV_RUN_NOWAIT);
    assert_int_equal(broker.n_calls, DIALER_CALLS_MAX);

    assert_int_equal(dialer_connect(&dialer, &honest, &of_honest, &task), -EINPROGRESS);
    broker.results_max = SIZE_MAX;
    for (size_t i = 0; i < FLOOD && broker.n_results <= FLOOD; i++) {
        task_wake(&dialer.task);
        uv_run(&loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(broker.honest_call, DIALER_CALLS_MAX + 1);
    assert_int_equal(dialer_connect(&dialer, &honest, &of_honest, &task), -ECONNREFUSED);
    for (size_t i = 0; i < FLOOD; i++)
        assert_int_equal(dialer_connect(&dialer, &flood[i], &of_flood, &task), -ECONNREFUSED);

    task_stop(&task);
    dialer_deinit(&dialer);
    scheduler_close(&scheduler);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_dial_does_not_wait_for_the_flood_of_another_client)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
