#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "raft/talk_fixture.h"

static void a_new_member_counts_once_its_entry_is_applied(void **state)
{
    TALK((&(struct talk_begin){.members = "1v", .leads = true}), {"applied", ""},
         {"change +2", "write t1 v1 2:1"},
         {"written", "apply 2..2"},         /* decided by the old majority */
         {"applied", "App>2 t1 1/1 +1 c2"}, /* where it begins is not known yet */
         {"propose x", "write t1 v1 3:1"}, {"written", ""},
         {"AppResp<2 t1 1/0 no 0/0", "App>2 t1 c2"},
         {"AppResp<2 t1", "fetch>2 1..3"}, /* a single member keeps nothing in memory */
         {"fetched 1", "App>2 t1 +1 c2"}, {"tick 1", "Beat>2 t1, App>2 t1 1/1 +1,1 c2"},
         {"AppResp<2 t1 3/0", "App>2 t1 3/1 c3, apply 3..3"});
}

static void one_change_at_a_time(void **state)
{
    TALK((&(struct talk_begin){.members = "1v", .leads = true}), {"applied", ""},
         {"change +1 +2 +3", "write t1 v1 2:1"}, {"change +4", "refused: Device or resource busy"},
         {"written", "apply 2..2"}, {"change +4", "refused: Device or resource busy"});
    TALK((&(struct talk_begin){.members = "1v 2v", .terms = "1", .leads = true}),
         {"change +3", "refused: Device or resource busy"}); /* entry 1 might be one */
}

static void a_joint_change_is_left_by_itself_or_on_request(void **state)
{
    TALK((&(struct talk_begin){.members = "1v", .leads = true}), {"applied", ""},
         {"change ~2 ~3", "write t1 v1 2:1"}, {"written", "apply 2..2"},
         {"applied",
          "App>2 t1 1/1 +1,1 c2, App>3 t1 1/1 +1,1 c2, write t1 v1 3:1"}, /* the way out */
         {"written", "apply 3..3"}, {"applied", ""}, {"change", "refused: Invalid argument"});
    TALK((&(struct talk_begin){.members = "1v", .leads = true}), {"applied", ""},
         {"change explicit ~2", "write t1 v1 2:1"}, {"written", "apply 2..2"},
         {"applied", "App>2 t1 1/1 +1 c2"}, {"change +3", "refused: Invalid argument"},
         {"change", "write t1 v1 3:1"}, {"written", "apply 3..3"}, {"applied", ""});
}

static void both_majorities_decide_while_joint(void **state)
{
    TALK((&(struct talk_begin){.members = "1vo 2o 3o 4v 5v", .leads = true}),
         {"AppResp<2 t1 1/0", ""}, {"AppResp<3 t1 1/0", ""}, /* the old three hold it */
         {"AppResp<4 t1 1/0", "App>2 t1 1/1 c1, App>3 t1 1/1 c1, App>4 t1 1/1 c1, apply 1..1"});
}

/* Dissertation 4.2.2. */
static void a_leader_that_is_removed_hands_over(void **state)
{
    TALK((&(struct talk_begin){.members = "1v 2v 3v", .leads = true}),
         {"AppResp<2 t1 1/0", "App>2 t1 1/1 c1, apply 1..1"},
         {"AppResp<3 t1 1/0", "App>3 t1 1/1 c1"}, {"applied", ""},
         {"change -1", "App>2 t1 1/1 +1 c1, App>3 t1 1/1 +1 c1, write t1 v1 2:1"}, {"written", ""},
         {"AppResp<3 t1 2/0", "App>2 t1 2/1 c2, App>3 t1 2/1 c2, apply 2..2"},
         {"applied", "TimeoutNow>3 t1, App>3 t1 2/1 c2"},
         {"propose x", "refused: etcdserver: no leader"}, {"Vote<3 t2 2/1 forced", "write t2 v3"},
         {"written", "VoteResp>3 t2"}, {"tick 50", ""});
}

static void who_votes_is_known_before_an_election_begins(void **state)
{
    TALK((&(struct talk_begin){.members = "1v 2v 3v", .terms = "1", .no_pre_vote = true}),
         {"App<2 t1 1/1 +1*,1 c2", "AppResp>2 t1 1/0, write t1 2:1,1, apply 1..1"},
         {"written", "AppResp>2 t1 3/0"}, {"applied", "apply 2..2"}, {"tick 10", ""},
         {"applied", ""},
         {"tick 10", "write t2 v1"}); /* entry 3, which is not committed, does not matter */
}

/* A leader proposes entry 3 only when it has applied entry 2. */
static void a_second_change_commits_the_first(void **state)
{
    TALK((&(struct talk_begin){.members = "1v 2v 3v", .terms = "1", .no_pre_vote = true}),
         {"App<2 t1 1/1 +1*", "AppResp>2 t1 1/0, write t1 2:1"}, {"written", "AppResp>2 t1 2/0"},
         {"App<2 t1 2/1 +1*", "write t1 3:1, apply 1..1"}, {"applied", "apply 2..2"},
         {"written", "AppResp>2 t1 3/0"}, {"tick 10", ""}, {"applied", ""},
         {"tick 10", "write t2 v1"});
}

static void a_change_is_not_given_out_behind_other_entries(void **state)
{
    TALK((&(struct talk_begin){.members = "1v 2v 3v", .term = 1}),
         {"App<2 t1 +1,1,1*,1 c4", "write t1 1:1,1,1,1"},
         {"written", "AppResp>2 t1 4/0, apply 1..2"}, {"Beat<2 t1", "BeatResp>2 t1"},
         {"applied", "apply 3..4"});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_member_counts_once_its_entry_is_applied),
        cmocka_unit_test(one_change_at_a_time),
        cmocka_unit_test(a_joint_change_is_left_by_itself_or_on_request),
        cmocka_unit_test(both_majorities_decide_while_joint),
        cmocka_unit_test(a_leader_that_is_removed_hands_over),
        cmocka_unit_test(who_votes_is_known_before_an_election_begins),
        cmocka_unit_test(a_second_change_commits_the_first),
        cmocka_unit_test(a_change_is_not_given_out_behind_other_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
