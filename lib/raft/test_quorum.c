#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/rng.h"
#include "raft/config_fixture.h"
#include "raft/quorum.h"

#define NONE UINT64_MAX

static void a_majority_decides_how_far_the_log_is_committed(void **state)
{
    static const struct {
        const char *config;
        uint64_t values[6], want;
    } rows[] = {
        {"", {0}, NONE},
        {"1v", {12}, 12},
        {"1v 2v", {12, 5}, 5},
        {"1v 2v", {0, 5}, 0},
        {"1v 2v 3v", {12, 5, 0}, 5},
        {"1v 2v 3v", {12, 5, 6}, 6},
        {"1v 2v 3v", {7, 7, 0}, 7},
        {"1v 2v 3v 4v", {9, 8, 7, 6}, 7},
        {"1v 2v 3v 4v 5v", {1, 2, 3, 4, 5}, 3},
        {"1v 2l 3l", {4, 99, 99}, 4},
        /* joint: both majorities */
        {"1vo 2vo 3vo", {3, 9, 5}, 5},
        {"1o 2o 3v", {10, 8, 5}, 5},
        {"1o 2o 3v", {10, 8, 20}, 8},
        {"1vo 2o 3o 4v 5v 6l", {50, 60, 70, 10, 20, 99}, 20},
        {"1vo 2on 3o 4v 5v", {50, 0, 7, 80, 90}, 7},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct raft_config c = config_of(rows[i].config);
        uint64_t got = quorum_index(&c, rows[i].values);
        if (got != rows[i].want)
            fail_msg("%zu: %s: got %" PRIu64, i, rows[i].config, got);
    }
}

static void a_majority_decides_an_election(void **state)
{
    static const struct {
        const char *config, *votes;
        enum quorum_result want;
    } rows[] = {
        {"", "", QUORUM_WON},
        {"1v", "_", QUORUM_OPEN},
        {"1v", "y", QUORUM_WON},
        {"1v", "n", QUORUM_LOST},
        {"1v 2v", "y_", QUORUM_OPEN},
        {"1v 2v", "n_", QUORUM_LOST},
        {"1v 2v 3v", "yy_", QUORUM_WON},
        {"1v 2v 3v", "yn_", QUORUM_OPEN},
        {"1v 2v 3v", "n_n", QUORUM_LOST},
        {"1v 2v 3v 4v", "yynn", QUORUM_LOST},
        {"1v 2v 3v 4v", "yyy_", QUORUM_WON},
        {"1v 2l 3l", "_yy", QUORUM_OPEN},
        {"1vo 2vo 3vo 4l", "yy_n", QUORUM_WON},
        {"1o 2v", "y_", QUORUM_OPEN},
        {"1o 2v", "n_", QUORUM_LOST},
        {"1o 2v", "yn", QUORUM_LOST},
        {"1o 2v", "yy", QUORUM_WON},
        {"1o 2vo 3vo 4v", "n_yy", QUORUM_OPEN},
        {"1o 2vo 3vo 4v", "nyyn", QUORUM_WON},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct raft_config c = config_of(rows[i].config);
        enum quorum_vote votes[RAFT_MEMBERS_MAX] = {0};
        for (size_t k = 0; rows[i].votes[k]; k++)
            votes[k] = rows[i].votes[k] == 'y'   ? VOTE_YES
                       : rows[i].votes[k] == 'n' ? VOTE_NO
                                                 : VOTE_MISSING;
        if (quorum_result(&c, votes) != rows[i].want)
            fail_msg("%s: %s", rows[i].config, rows[i].votes);
    }
}

/* An index is committed when the election "does your log reach it?" is won: the two must agree. */
static void indexes_and_votes_agree(void **state)
{
    struct rng rng;

    rng_seed(&rng, 9);
    for (int round = 0; round < 20000; round++) {
        struct raft_config c = {0};
        uint64_t values[RAFT_MEMBERS_MAX];
        enum quorum_vote at[RAFT_MEMBERS_MAX], above[RAFT_MEMBERS_MAX];
        c.n = 1 + rng_below(&rng, 9);
        for (size_t i = 0; i < c.n; i++) {
            c.members[i] = (struct raft_member){i + 1, 1 + (unsigned)rng_below(&rng, 4)};
            values[i] = rng_below(&rng, 12);
        }
        uint64_t index = quorum_index(&c, values);
        if (index == NONE)
            continue;
        for (size_t i = 0; i < c.n; i++) {
            at[i] = values[i] >= index ? VOTE_YES : VOTE_NO;
            above[i] = values[i] > index ? VOTE_YES : VOTE_NO;
        }
        assert_int_equal(quorum_result(&c, at), QUORUM_WON);
        assert_int_equal(quorum_result(&c, above), QUORUM_LOST);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_majority_decides_how_far_the_log_is_committed),
        cmocka_unit_test(a_majority_decides_an_election),
        cmocka_unit_test(indexes_and_votes_agree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
