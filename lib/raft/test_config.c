#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/rng.h"
#include "raft/config_fixture.h"

#define NO "" /* refused */

static void changes_lead_from_one_configuration_to_the_next(void **state)
{
    static const struct {
        const char *from;
        enum raft_transition transition;
        const char *change, *to;
    } rows[] = {
        /* one voter at a time, in one step */
        {"", RAFT_AUTO, "+1", "1v"},
        {"1v", RAFT_AUTO, "+2", "1v 2v"},
        {"2v 9v", RAFT_AUTO, "+5", "2v 5v 9v"},
        {"1v 2v", RAFT_AUTO, "-1", "2v"},
        {"1v 2v", RAFT_AUTO, "~2", "1v 2l"},
        {"1v 2l", RAFT_AUTO, "+2", "1v 2v"},
        {"1v", RAFT_AUTO, "~7", "1v 7l"},
        {"1v 7l", RAFT_AUTO, "-7", "1v"},
        /* what is so already */
        {"1v 2v", RAFT_AUTO, "+2", "1v 2v"},
        {"1v 2l", RAFT_AUTO, "~2", "1v 2l"},
        {"1v", RAFT_AUTO, "-8", "1v"},
        {"1v", RAFT_AUTO, "=1", "1v"},
        {"1v", RAFT_AUTO, "+0", "1v"},
        /* nobody would be left */
        {"1v", RAFT_AUTO, "-1", NO},
        {"1v 2l", RAFT_AUTO, "~1", NO},
        {"1v 2v", RAFT_JOINT_EXPLICIT, "-1 -2", NO},
        /* into a joint configuration */
        {"1v 2v 3v", RAFT_AUTO, "+4 -1", "1o 2vo 3vo 4v auto"},
        {"1v", RAFT_JOINT_IMPLICIT, "+2", "1vo 2v auto"},
        {"1v", RAFT_JOINT_EXPLICIT, "+2", "1vo 2v"},
        {"1v", RAFT_JOINT_EXPLICIT, "", "1vo"},
        {"1v 2v 3l", RAFT_AUTO, "~1 +3", "1on 2vo 3v auto"},
        {"1v 2v", RAFT_AUTO, "~1 -1", "1o 2vo auto"},
        {"1v 2v", RAFT_AUTO, "~1 +1", "1vo 2vo auto"},
        {"1v 2v", RAFT_AUTO, "-3 ~3", "1vo 2vo 3l auto"},
        {"", RAFT_AUTO, "+1 +2", NO},
        /* within one, only the way out */
        {"1vo 2v", RAFT_AUTO, "+3", NO},
        {"1vo 2v", RAFT_AUTO, "+3 +4", NO},
        {"1vo 2v", RAFT_JOINT_EXPLICIT, "+3", NO},
        {"1o 2vo 3v 4l auto", RAFT_AUTO, "", "2v 3v 4l"},
        {"1on 2vo 3v", RAFT_AUTO, "", "1l 2v 3v"},
        {"1v 2v", RAFT_AUTO, "", NO},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct raft_config from = config_of(rows[i].from), to = {0};
        struct raft_change change = change_of(rows[i].transition, rows[i].change);
        char got[200];

        int r = config_change(&from, &change, &to);
        config_text(&to, got, sizeof got);
        if (r != (*rows[i].to ? 0 : -EINVAL) || strcmp(got, rows[i].to) != 0)
            fail_msg("%s, %s: got %d, %s, not %s", rows[i].from, rows[i].change, r, got,
                     rows[i].to);
        assert_true(config_valid(&to));
    }
}

static void members_are_bounded(void **state)
{
    struct raft_config c = {0};

    assert_int_equal(config_add(&c, 0, RAFT_VOTER), -EINVAL);
    for (uint64_t id = 1; id <= RAFT_MEMBERS_MAX; id++)
        assert_int_equal(config_add(&c, id, RAFT_LEARNER), 0);
    assert_int_equal(config_add(&c, 100, RAFT_LEARNER), -E2BIG);
    c.members[0].roles = RAFT_VOTER;
    struct raft_change change = change_of(RAFT_AUTO, "+100");
    assert_int_equal(config_change(&c, &change, &c), -E2BIG);
    assert_int_equal(c.n, RAFT_MEMBERS_MAX);
}

static void a_configuration_that_cannot_be_is_seen(void **state)
{
    static const char *const wrong[] = {"2v 1v",   "1v 1v", "0v",      "1",
                                        "1vl",     "1ol",   "1vn",     "1n",
                                        "1von 2v", "1ln",   "1v auto", "1v 2l auto"};

    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        struct raft_config c = config_of(wrong[i]);
        if (config_valid(&c))
            fail_msg("%s passes", wrong[i]);
    }
    struct raft_config c = {.n = RAFT_MEMBERS_MAX + 1};
    assert_false(config_valid(&c));
}

/* Whether some majority of a and some majority of b could decide without a common member. */
static bool can_split(const struct raft_config *a, const struct raft_config *b, uint64_t ids)
{
    for (uint64_t side = 0; side < 1ULL << ids; side++) {
        size_t n[2][2] = {{0}}, yes[2][2] = {{0}};
        for (uint64_t id = 1; id <= ids; id++) {
            for (size_t k = 0; k < 2; k++) {
                int at = config_find(k ? b : a, id);
                unsigned roles = at < 0 ? 0 : (k ? b : a)->members[at].roles;
                for (size_t half = 0; half < 2; half++) {
                    if (!(roles & (half ? RAFT_OUTGOING : RAFT_VOTER)))
                        continue;
                    n[k][half]++;
                    yes[k][half] += (side >> (id - 1) & 1) == k;
                }
            }
        }
        bool decides[2] = {true, true};
        for (size_t k = 0; k < 2; k++)
            for (size_t half = 0; half < 2; half++)
                decides[k] &= n[k][half] == 0 || yes[k][half] > n[k][half] / 2;
        if (decides[0] && decides[1])
            return true;
    }
    return false;
}

/* The reason for all the rules: whatever changes are allowed one after the other, a majority of one
 * configuration and one of the next always share a member. */
static void neighbours_always_share_a_member(void **state)
{
    enum { IDS = 6 };
    struct rng rng;
    size_t joint = 0, changed = 0;

    rng_seed(&rng, 5);
    struct raft_config c = config_of("1v 2v 3v"), next;
    for (int step = 0; step < 4000; step++) {
        struct raft_change change = {0}; /* leaves a joint configuration */
        if (rng_below(&rng, 2)) {
            change.transition = (enum raft_transition)rng_below(&rng, 3);
            change.nsteps = 1 + rng_below(&rng, 3);
        }
        for (size_t i = 0; i < change.nsteps; i++) {
            change.steps[i].type = (enum raft_step_type)rng_below(&rng, 4);
            change.steps[i].id = 1 + rng_below(&rng, IDS);
        }
        if (config_change(&c, &change, &next) < 0)
            continue;
        assert_true(config_valid(&next));
        assert_false(can_split(&c, &next, IDS));
        c = next;
        joint += config_joint(&c);
        changed++;
    }
    assert_true(joint > 300 && changed > 2 * joint);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_lead_from_one_configuration_to_the_next),
        cmocka_unit_test(members_are_bounded),
        cmocka_unit_test(a_configuration_that_cannot_be_is_seen),
        cmocka_unit_test(neighbours_always_share_a_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
