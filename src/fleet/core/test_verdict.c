#include "fleet/core/verdict.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/rng.h"
#include "fleet/core/level.h"

#define MACHINES  1000
#define SERVERS   SERVERS_MAX
#define MINUTE_MS 60000

/* A simulated fleet whose servers take one step a minute. The servers are its first machines. */
static struct {
    struct arena a;
    struct roster roster;
    struct machine machines[MACHINES];
    size_t servers, writes;
    size_t unreached; /* So many machines at the end of the roster get no challenge. */
    bool deaf;
    bool down[SERVERS];        /* Such a server takes no step, and its votes stay. */
    uint64_t gain_ms[SERVERS]; /* How much each server's clock gains in each step. */
    enum verdict results[SERVERS][MACHINES];
    struct observation seen[SERVERS][MACHINES];
} w;

static void configure(const char *value)
{
    struct json *known = w.roster.settings.known = json_obj(&w.a);

    json_set_cstr(roster_part(&w.a, known, "config"), "all",
                  text_object(&w.a, SUSPEND_KEY, value, NULL));
}

static void found(size_t servers, size_t machines)
{
    arena_deinit(&w.a);
    memset(&w, 0, sizeof w);
    arena_init(&w.a, ARENA_MAX);
    w.servers = servers;
    w.roster =
        (struct roster){{.trust.required = true, .level = LEVEL_NEWEST}, w.machines, machines};
    for (size_t i = 0; i < machines; i++)
        w.machines[i] = (struct machine){text_fmt(&w.a, "m%zu", i), "", "",
                                         i < servers ? ROLE_SERVER : ROLE_WORKER};
    configure("1h");
}

static void respond(size_t first, size_t n, enum verdict result)
{
    for (size_t s = 0; s < w.servers; s++)
        for (size_t i = first; i < first + n; i++)
            w.results[s][i] = result;
}

static void step(size_t s)
{
    const struct verdict_times times = verdict_times(&w.a, &w.roster.settings);
    const char *self = w.machines[s].name;
    struct tally t = verdict_tally(&w.roster);
    struct observation *seen[MACHINES];
    const struct survey survey = {self, &w.roster, seen};

    if (w.down[s])
        return;
    for (size_t i = 0; i < w.roster.n; i++)
        seen[i] = &w.seen[s][i];
    roster_each (m, &w.roster) {
        struct observation *o = &w.seen[s][m - w.machines];
        if (m->removing || !verdict_is_judge(&t, self, m)) {
            *o = (struct observation){0};
            continue;
        }
        if (m < w.machines + w.roster.n - w.unreached)
            verdict_record(o, w.results[s][m - w.machines]);
        verdict_observe(o, &t, m, w.deaf ? 0 : MINUTE_MS + w.gain_ms[s]);
        const enum verdict vote = verdict_next_vote(o, &times, machine_vote(m, self));
        const enum logins logins = verdict_next_logins(&survey, &times, &t, m);
        if (vote != machine_vote(m, self))
            machine_set_vote(&w.a, m, self, vote, "why");
        else if (logins != machine_logins(m))
            machine_set_logins(&w.a, m, logins);
        else if (logins == LOGINS_RESTORING)
            machine_set_logins(&w.a, m, LOGINS_ACTIVE);
        else
            continue;
        w.writes++;
        t = verdict_tally(&w.roster);
    }
}

static size_t suspended_after(size_t minutes)
{
    for (size_t i = 0; i < minutes * w.servers; i++)
        step(i % w.servers);
    return verdict_tally(&w.roster).suspended;
}

static const char *problem(size_t i)
{
    const struct tally t = verdict_tally(&w.roster);

    return verdict_problem(&w.a, &t, &w.machines[i]);
}

static void only_a_lasting_failure_costs_writes(void **state)
{
    found(3, MACHINES);
    respond(0, MACHINES, VERDICT_SILENT);
    suspended_after(9);
    respond(0, MACHINES, VERDICT_PASSED);
    suspended_after(2);
    assert_int_equal(w.writes, 0);
    respond(7, 1, VERDICT_REFUSED);
    assert_int_equal(suspended_after(9), 0);
    assert_string_equal(problem(7), "server m0: why");
    assert_int_equal(suspended_after(3), 1);
    assert_string_equal(problem(7), "suspended; server m0: why");
    respond(7, 1, VERDICT_PASSED);
    suspended_after(3);
    assert_string_equal(problem(7), "");
    assert_int_equal(w.writes, 9);
    assert_int_equal(machine_epoch(&w.machines[7]), 2);
}

static void silence_counts_only_while_servers_listen(void **state)
{
    found(3, 4);
    respond(3, 1, VERDICT_SILENT);
    assert_int_equal(suspended_after(58), 0);
    w.deaf = true;
    assert_int_equal(suspended_after(1000), 0);
    w.deaf = false;
    assert_int_equal(suspended_after(2), 1);
}

static void silence_or_a_restart_ends_no_refusal(void **state)
{
    found(3, 4);
    respond(3, 1, VERDICT_REFUSED);
    suspended_after(8);
    memset(w.seen, 0, sizeof w.seen);
    assert_int_equal(verdict_next_vote(&w.seen[0][3], NULL, VERDICT_REFUSED), VERDICT_REFUSED);
    respond(3, 1, VERDICT_SILENT);
    assert_int_equal(suspended_after(9), 0);
    assert_int_equal(suspended_after(2), 1);
    assert_int_equal(machine_vote(&w.machines[3], "m0"), VERDICT_REFUSED);
}

static void one_server_decides_nothing(void **state)
{
    for (size_t servers = 2; servers <= SERVERS; servers++) {
        found(servers, 10);
        w.results[0][9] = VERDICT_REFUSED;
        assert_int_equal(suspended_after(100), 0);
        assert_string_equal(problem(9), "");
    }
}

static void a_mass_failure_and_its_end_suspend_nobody(void **state)
{
    static const struct {
        size_t servers, machines, first, failing, suspended;
    } cases[] = {{1, 1, 0, 1, 0}, {1, 9, 0, 1, 0}, {2, 9, 0, 1, 0}, {3, 3, 0, 1, 1},
                 {3, 3, 0, 2, 0}, {1, 3, 1, 1, 1}, {1, 3, 1, 2, 0}, {1, 2, 1, 1, 1},
                 {2, 2, 0, 1, 0}, {2, 3, 0, 1, 0}, {3, 4, 0, 1, 1}, {3, 9, 0, 2, 0},
                 {5, 9, 0, 2, 2}, {3, 9, 3, 2, 2}, {3, 9, 3, 3, 0}, {3, 9, 0, 9, 0},
                 {3, 12, 1, 3, 1}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        found(cases[i].servers, cases[i].machines);
        respond(cases[i].first, cases[i].failing, VERDICT_REFUSED);
        assert_int_equal(suspended_after(100), cases[i].suspended);
        assert_string_not_equal(problem(cases[i].first), "");
        for (size_t n = 1; n <= cases[i].failing; n++) {
            respond(cases[i].first, n, VERDICT_PASSED);
            assert_true(suspended_after(2) <= cases[i].suspended);
        }
    }
}

static void a_fleet_of_three_suspends_only_from_its_level_on(void **state)
{
    found(3, 3);
    w.roster.settings.level = LEVEL_SUSPENDS_ONE - 1;
    respond(0, 1, VERDICT_REFUSED);
    assert_int_equal(suspended_after(100), 0);
    w.roster.settings.level = LEVEL_SUSPENDS_ONE;
    assert_int_equal(suspended_after(9), 0);
    assert_int_equal(suspended_after(2), 1);
}

/* Gives each machine the result that its digit in `digits` names, to the base 3. */
static void respond_by_digits(size_t digits)
{
    static const enum verdict results[] = {VERDICT_PASSED, VERDICT_SILENT, VERDICT_REFUSED};

    for (size_t m = 0; m < w.roster.n; m++, digits /= 3)
        respond(m, 1, results[digits % 3]);
}

/* Three machines go through every pair of states, and then one of three servers may die. Most
 * servers must keep their logins throughout, and the right policy must restore all that live. */
static void a_fleet_of_three_never_locks_its_operator_out(void **state)
{
    const size_t states = 27;
    size_t suspensions = 0;

    for (size_t variant = 0; variant < 4; variant++)
        for (size_t pair = 0; pair < states * states; pair++) {
            found(MIN(variant + 1, (size_t)3), 3);
            configure("3m");
            for (size_t minute = 0; minute < 10; minute++) {
                respond_by_digits(minute < 5 ? pair / states : pair % states);
                const size_t suspended = suspended_after(1);
                assert_true(suspended <= 1 && 2 * verdict_tally(&w.roster).n_judges > w.servers);
                suspensions += suspended;
            }
            respond(0, 3, VERDICT_PASSED);
            if (variant == 3) {
                w.down[0] = true;
                respond(0, 1, VERDICT_SILENT);
            }
            suspended_after(6);
            for (size_t m = 0; m < 3; m++)
                if (!w.down[m] && machine_logins(&w.machines[m]) != LOGINS_ACTIVE)
                    fail_msg("variant %zu, pair %zu: m%zu: %s", variant, pair, m, problem(m));
        }
    assert_true(suspensions > 1000);
}

static void a_suspension_waits_until_the_others_have_passed_again(void **state)
{
    found(3, 9);
    suspended_after(1);
    w.unreached = 2;
    respond(3, 1, VERDICT_REFUSED);
    assert_int_equal(suspended_after(100), 0);
    w.unreached = 1;
    assert_int_equal(suspended_after(2), 1);
}

static void suspension_is_the_operators_choice(void **state)
{
    found(3, 9);
    configure("");
    respond(3, 1, VERDICT_REFUSED);
    respond(4, 1, VERDICT_OLD);
    assert_int_equal(suspended_after(100), 0);
    assert_string_equal(problem(4), "");
    configure("1h");
    assert_int_equal(suspended_after(100), 1);
    w.roster.settings.trust.required = false;
    assert_int_equal(suspended_after(1), 0);
    assert_int_equal(verdict_check_setting("59s", &(struct err){0}), ERR_USAGE);
    assert_int_equal(verdict_check_setting("60", &(struct err){0}), ERR_USAGE);
}

static void lost_votes_restore_nobody(void **state)
{
    found(1, 4);
    respond(3, 1, VERDICT_SILENT);
    assert_int_equal(suspended_after(61), 1);
    w.machines[0].name = "restored";
    memset(w.seen, 0, sizeof w.seen);
    assert_int_equal(suspended_after(1), 1);
}

static void removals_leave_no_majority_of_servers_suspended(void **state)
{
    found(5, 9);
    respond(0, 2, VERDICT_REFUSED);
    assert_int_equal(suspended_after(12), 2);
    w.machines[2].removing = w.machines[3].removing = true;
    assert_int_equal(suspended_after(100), 1);
}

static void random_failures_keep_the_limits_and_heal(void **state)
{
    size_t suspensions = 0;
    struct rng rng;

    for (uint64_t seed = 0; seed < 30; seed++) {
        rng_seed(&rng, seed);
        found(1 + seed % SERVERS, SERVERS + rng_below(&rng, 8));
        for (int i = 0; i < 30; i++) {
            const size_t m = rng_below(&rng, w.roster.n), s = rng_below(&rng, w.servers);
            respond(m, 1, rng_below(&rng, VERDICT_REFUSED + 1));
            w.results[s][m] = rng_below(&rng, VERDICT_REFUSED + 1);
            suspensions += suspended_after(rng_below(&rng, 20));
            const struct tally t = verdict_tally(&w.roster);
            assert_true(3 * t.suspended < w.roster.n && 2 * t.n_judges > w.servers);
        }
        respond(0, w.roster.n, VERDICT_PASSED);
        suspended_after(6);
        for (size_t i = 0; i < w.roster.n; i++)
            assert_string_equal(problem(i), "");
    }
    assert_true(suspensions > 10);
}

/* Gives a server random challenge results, as behind a partial partition or with a wrong date. */
static void disturb_server(struct rng *rng, size_t s)
{
    const uint64_t one_in = 1 + rng_below(rng, w.roster.n);

    w.down[s] = rng_below(rng, 3) == 0;
    w.gain_ms[s] = rng_below(rng, 2) * 1000 * MINUTE_MS;
    if (rng_below(rng, 3) == 0)
        memset(w.seen[s], 0, sizeof w.seen[s]);
    for (size_t i = 0; i < w.roster.n; i++)
        w.results[s][i] =
            rng_below(rng, one_in) ? VERDICT_PASSED : VERDICT_SILENT + rng_below(rng, 2);
    respond(s, 1, w.down[s] || rng_below(rng, 2) ? VERDICT_SILENT : VERDICT_PASSED);
}

static void a_faulty_minority_of_servers_neither_suspends_nor_saves_a_machine(void **state)
{
    struct rng rng;

    for (uint64_t seed = 0; seed < 50; seed++) {
        rng_seed(&rng, seed);
        found(3 + seed % (SERVERS - 2), 13);
        const size_t faulty = (w.servers - 1) / 2, changed = w.roster.n - 1;
        respond(changed, 1, VERDICT_REFUSED);
        for (int i = 0; i < 10; i++) {
            disturb_server(&rng, rng_below(&rng, faulty));
            suspended_after(2 + rng_below(&rng, 30));
            for (size_t m = faulty; m < changed; m++)
                assert_true(machine_epoch(&w.machines[m]) == 0 && !*problem(m));
        }
        assert_int_equal(machine_epoch(&w.machines[changed]), 1);
    }
}

/* Each policy refuses some part of the fleet. Before the right one comes, servers die for good. */
static void wrong_policies_leave_a_server_that_ends_them(void **state)
{
    size_t suspensions = 0;
    struct rng rng;

    for (uint64_t seed = 0; seed < 200; seed++) {
        rng_seed(&rng, seed);
        found(1 + seed % SERVERS, SERVERS + rng_below(&rng, 8));
        for (int i = 0; i < 3; i++) {
            const uint64_t one_in = 1 + rng_below(&rng, 6);
            for (size_t m = 0; m < w.roster.n; m++)
                respond(m, 1, rng_below(&rng, one_in) ? VERDICT_PASSED : VERDICT_REFUSED);
            suspensions += suspended_after(rng_below(&rng, 30));
            const struct tally t = verdict_tally(&w.roster);
            assert_true(3 * t.suspended < w.roster.n && 2 * t.n_judges > w.servers);
        }
        const size_t dead = (w.servers - 1) / 2;
        memset(w.down, true, dead);
        respond(0, w.roster.n, VERDICT_PASSED);
        respond(0, dead, VERDICT_SILENT);
        suspended_after(20);
        for (size_t m = dead; m < w.roster.n; m++)
            if (*problem(m))
                fail_msg("seed %" PRIu64 ": m%zu: %s", seed, m, problem(m));
    }
    assert_true(suspensions > 100);
}

static void unknown_words_fail_until_the_machine_passes(void **state)
{
    struct machine *m = &w.machines[3];

    found(3, 9);
    m->known = json_obj(&w.a);
    struct json *part = roster_part(&w.a, m->known, "attestation");
    json_set_cstr(part, "logins", json_cstr(&w.a, "new"));
    json_set_cstr(roster_part(&w.a, part, "votes"), "m0",
                  text_object(&w.a, "verdict", "new", NULL));
    assert_int_equal(machine_vote(m, "m0"), VERDICT_SILENT);
    assert_true(machine_is_suspended(m));
    assert_int_equal(suspended_after(5), 0);
    assert_int_equal(machine_vote(m, "m0"), VERDICT_PASSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_lasting_failure_costs_writes),
        cmocka_unit_test(silence_counts_only_while_servers_listen),
        cmocka_unit_test(silence_or_a_restart_ends_no_refusal),
        cmocka_unit_test(one_server_decides_nothing),
        cmocka_unit_test(a_mass_failure_and_its_end_suspend_nobody),
        cmocka_unit_test(a_fleet_of_three_suspends_only_from_its_level_on),
        cmocka_unit_test(a_fleet_of_three_never_locks_its_operator_out),
        cmocka_unit_test(a_suspension_waits_until_the_others_have_passed_again),
        cmocka_unit_test(suspension_is_the_operators_choice),
        cmocka_unit_test(lost_votes_restore_nobody),
        cmocka_unit_test(unknown_words_fail_until_the_machine_passes),
        cmocka_unit_test(removals_leave_no_majority_of_servers_suspended),
        cmocka_unit_test(random_failures_keep_the_limits_and_heal),
        cmocka_unit_test(a_faulty_minority_of_servers_neither_suspends_nor_saves_a_machine),
        cmocka_unit_test(wrong_policies_leave_a_server_that_ends_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
