#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "raft/sim/sim.h"

/* A broken promise ends the process with the seed. */
static void every_life_keeps_the_promises(void **state)
{
    struct sim sum = {0}, s;

    for (uint64_t seed = 1; seed <= 300; seed++) {
        sim_run(seed, 2000, false, &s);
        sum.elections += s.elections;
        sum.installs += s.installs;
        sum.fetched += s.fetched;
        sum.changes += s.changes;
        sum.reads_answered += s.reads_answered;
        sum.ncommitted += s.ncommitted;
    }
    /* All that can go wrong has had its occasion. */
    assert_true(sum.elections > 600);
    assert_true(sum.installs > 50);
    assert_true(sum.fetched > 2500);
    assert_true(sum.changes > 500);
    assert_true(sum.reads_answered > 2500);
    assert_true(sum.ncommitted > 15000);
}

static void a_seed_is_always_the_same_life(void **state)
{
    struct sim a, b;

    for (uint64_t seed = 7000; seed < 7010; seed++) {
        sim_run(seed, 2000, false, &a);
        sim_run(seed, 2000, false, &b);
        assert_int_equal(a.events_made, b.events_made);
        assert_memory_equal(&a.rng, &b.rng, sizeof a.rng);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_life_keeps_the_promises),
        cmocka_unit_test(a_seed_is_always_the_same_life),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
