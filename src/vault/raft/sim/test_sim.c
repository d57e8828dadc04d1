#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/raft/sim/sim.h"

/* A failed check ends the process, and names the seed. */
static void fixed_seeds_pass_and_reach_every_path(void **state)
{
    struct sim_totals t = {0};

    for (uint64_t seed = 1; seed <= 100; seed++)
        sim_run(seed, false, &t);
    const uint64_t counts[] = {t.acknowledged, t.refused,     t.unconfirmed, t.terms,
                               t.snapshots,    t.compactions, t.fetches,     t.joins,
                               t.removals,     t.hand_overs,  t.recoveries};
    for (size_t i = 0; i < ARRAY_LEN(counts); i++)
        assert_true(counts[i] >= 20);
}

static void a_seed_always_gives_the_same_run(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) {
        struct sim_totals a = {0}, b = {0};
        sim_run(seed, false, &a);
        sim_run(seed, false, &b);
        assert_memory_equal(&a, &b, sizeof a);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fixed_seeds_pass_and_reach_every_path),
        cmocka_unit_test(a_seed_always_gives_the_same_run),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
