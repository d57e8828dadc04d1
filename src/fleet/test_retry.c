/* How long fleet_retry goes on. */
#include "fleet/fleet.h"

#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>

#include <cmocka.h>

#define TIMEOUT_S 1

/* The first attempt outlasts the timeout and fails. Any further one succeeds. */
struct attempts {
    bool is_stopped;
    int n;
};

static int attempt(struct fleet *f, void *attempts, struct err *e)
{
    struct attempts *a = attempts;

    if (a->n++ > 0)
        return 0;
    poll(NULL, 0, TIMEOUT_S * 1000);
    if (a->is_stopped)
        assert_int_equal(kill(getpid(), SIGCONT), 0);
    return err_say(e, ERR_DEADLINE, "no response");
}

static void the_time_begins_again_only_after_a_stop(void **state)
{
    struct attempts stopped = {true}, slow = {false};
    struct err e = {0};

    assert_int_equal(fleet_retry(NULL, TIMEOUT_S, attempt, &stopped, &e), 0);
    assert_int_equal(stopped.n, 2);
    assert_int_equal(fleet_retry(NULL, TIMEOUT_S, attempt, &slow, &e), ERR_DEADLINE);
    assert_int_equal(slow.n, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_time_begins_again_only_after_a_stop)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
