#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "raft/talk_fixture.h"

static const struct talk_begin leader = {.members = "1v 2v 3v", .leads = true};

static void an_entry_is_committed_when_a_majority_holds_it(void **state)
{
    TALK(&leader, {"AppResp<2 t1 1/0", "App>2 t1 1/1 c1, apply 1..1"}, {"applied", ""},
         {"propose x", "App>2 t1 1/1 +1 c1, write t1 v1 2:1"}, /* 3 is still being probed */
         {"AppResp<2 t1 2/0", ""},                             /* our own disk is not there yet */
         {"written", "App>2 t1 2/1 c2, apply 2..2"}, {"applied", ""},
         {"AppResp<3 t1 1/0", "App>3 t1 1/1 +1 c2"}, {"AppResp<3 t1 2/0", ""});
    /* Two others are a majority without us; we apply it when we have it. */
    TALK(&leader, {"AppResp<2 t1 1/0", "App>2 t1 1/1 c1, apply 1..1"},
         {"AppResp<3 t1 1/0", "App>3 t1 1/1 c1"}, {"applied", ""},
         {"propose x", "App>2 t1 1/1 +1 c1, App>3 t1 1/1 +1 c1, write t1 v1 2:1"},
         {"AppResp<2 t1 2/0", ""}, {"AppResp<3 t1 2/0", "App>2 t1 2/1 c2, App>3 t1 2/1 c2"},
         {"written", "apply 2..2"});
}

/* Dissertation 3.6.2, figure 3.7: a majority has entry 2 of term 2, and it may still be replaced.
 */
static void older_terms_are_committed_only_with_an_entry_of_our_own(void **state)
{
    TALK((&(struct talk_begin){.members = "1v 2v 3v",
                               .terms = "1 2",
                               .commit = 1,
                               .term = 3,
                               .leads = true,
                               .message_bytes_max = 1}),
         {"applied", ""}, {"AppResp<2 t4 2/0", "App>2 t4 2/2 +4 c1"},
         {"AppResp<2 t4 3/0", "App>2 t4 3/4 c3, apply 2..3"});
}

/* The place where two logs agree is found with one probe for each term at most. */
static void logs_that_differ_are_brought_together(void **state)
{
    const struct talk_begin b = {
        .members = "1v 2v 3v", .terms = "1 3 3 3 5 5 5 5 5", .term = 5, .leads = true};

    TALK(&b,
         {"AppResp<2 t6 9/0 no 6/2", "App>2 t6 1/1 +3,3,3,5,5,5,5,5,6"}, /* it has 1 1 1 1 2 2 */
         {"AppResp<2 t6 10/0", "App>2 t6 10/6 c10, apply 1..10"});
    TALK(&b, {"AppResp<2 t6 9/0 no 3/3", "App>2 t6 3/3 +3,5,5,5,5,5,6"}, /* it ends there */
         {"AppResp<2 t6 9/0 no 3/3", ""}, /* twice: the second is old */
         {"AppResp<2 t6 3/0 no 0/0", "App>2 t6 +1,3,3,3,5,5,5,5,5,6"});
}

#define THRIFTY                                                                                    \
    {"AppResp<2 t1 1/0", "App>2 t1 1/1 c1, apply 1..1"}, {"AppResp<3 t1 1/0", "App>3 t1 1/1 c1"},  \
        {"applied", ""}, {"thrifty 1", ""}, {"propose x", "App>2 t1 1/1 +1 c1, write t1 v1 2:1"},  \
        {"written", ""}

static void a_thrifty_leader_sends_what_somebody_waits_for(void **state)
{
    TALK(&leader, THRIFTY, {"AppResp<2 t1 2/0", "apply 2..2"},
         {"thrifty 0", "App>2 t1 2/1 c2, App>3 t1 1/1 +1 c2"});
    /* 2 has become slow: 3 takes its place. */
    TALK(&leader, THRIFTY, {"thrifty 0", "App>3 t1 1/1 +1 c1"}, {"thrifty 1", ""},
         {"AppResp<3 t1 2/0", "apply 2..2"}, {"propose y", "App>3 t1 2/1 +1 c2, write t1 v1 3:1"});
    /* Clients of 3 read, or write. */
    TALK(&leader, THRIFTY, {"AppResp<2 t1 2/0", "apply 2..2"},
         {"Read<3 r9", "App>3 t1 1/1 +1 c2, Beat>2 t1 c2 r1, Beat>3 t1 c1 r1"});
    TALK(&leader, THRIFTY,
         {"Prop<3 +0", "App>2 t1 2/1 +1 c1, App>3 t1 1/1 +1,1 c1, write t1 v1 3:1"},
         {"written", ""}, {"AppResp<2 t1 3/0", "App>3 t1 3/1 c3, apply 2..3"});
}

static void a_probe_that_was_lost_is_repeated_with_the_heartbeat(void **state)
{
    TALK(&leader, {"propose x", "write t1 v1 2:1"}, {"tick 1", "Beat>2 t1, Beat>3 t1"},
         {"BeatResp<2 t1", "App>2 t1 +1,1"}, {"BeatResp<2 t1", "App>2 t1 +1,1"});
    /* Also one that was sent while all went well. */
    TALK(&leader, {"AppResp<2 t1 1/0", "App>2 t1 1/1 c1, apply 1..1"},
         {"propose x", "App>2 t1 1/1 +1 c1, write t1 v1 2:1"},
         {"propose y", "App>2 t1 2/1 +1 c1, write t1 v1 3:1"}, {"BeatResp<2 t1", "App>2 t1 3/1 c1"},
         {"AppResp<2 t1 3/0 no 1/1", "App>2 t1 1/1 +1,1 c1"},
         {"AppResp<2 t1 2/0", "App>2 t1 2/1 +1 c1"}, {"unreachable 2", "App>2 t1 2/1 +1 c1"});
}

static void what_is_on_its_way_is_bounded(void **state)
{
    TALK((&(struct talk_begin){
             .members = "1v 2v", .leads = true, .message_bytes_max = 5, .window_max = 2}),
         {"AppResp<2 t1 1/0", "App>2 t1 1/1 c1, apply 1..1"}, {"written", ""},
         {"propose 1234", "App>2 t1 1/1 +1 c1, write t1 v1 2:1"},
         {"propose 56", "App>2 t1 2/1 +1 c1, write t1 v1 3:1"}, {"propose 7", "write t1 v1 4:1"},
         {"propose 8", "write t1 v1 5:1"}, {"propose larger", "write t1 v1 6:1"},
         {"AppResp<2 t1 2/0",
          "App>2 t1 3/1 +1,1 c1"}, /* 7 and 8 fit together, and the window is full */
         {"AppResp<2 t1 5/0", "App>2 t1 5/1 +1 c1"});
}

static void old_entries_come_from_the_disk(void **state)
{
    const struct talk_begin b = {.members = "1v 2v 3v",
                                 .terms = "1 1 2 2 3",
                                 .term = 3,
                                 .commit = 5,
                                 .applied = 5,
                                 .leads = true};

    TALK(&b, {"AppResp<2 t4 5/0 no 1/1", "App>2 t4 1/1 c5"}, /* a probe needs the terms only */
         {"AppResp<2 t4 1/0", "fetch>2 2..6"}, {"BeatResp<2 t4", ""},
         {"fetched 1 2", "App>2 t4 1/1 +1,2 c5"},
         {"tick 1", "Beat>2 t4 c1, Beat>3 t4, fetch>2 4..6"},
         {"fetched 2 3", "App>2 t4 3/2 +2,3 c5"}, {"AppResp<2 t4 5/0", "App>2 t4 5/3 +4 c5"});
    TALK(&b, {"AppResp<2 t4 5/0 no 1/1", "App>2 t4 1/1 c5"}, {"AppResp<2 t4 1/0", "fetch>2 2..6"},
         {"fetched", "refused: No such file or directory"}, /* not to be had now */
         {"tick 1", "Beat>2 t4 c1, Beat>3 t4"}, {"BeatResp<2 t4", "fetch>2 2..6"},
         {"fetched 1 1", "refused: No such file or directory"}); /* of another log than ours */
}

static void who_lacks_what_is_gone_gets_a_snapshot(void **state)
{
    const struct talk_begin b = {.members = "1v 2v 3l",
                                 .terms = "1 1 2 2 3",
                                 .term = 3,
                                 .commit = 5,
                                 .applied = 5,
                                 .leads = true};

    TALK(&b, {"compact 4", ""}, {"AppResp<3 t4 5/0 no 1/1", "Snap>3 t4 s5/3 (1v 2v 3l)"},
         {"propose x", "write t4 v1 7:4"}, {"BeatResp<3 t4", ""},
         {"AppResp<3 t4 5/0", "App>3 t4 5/3 +4,4 c5"}); /* installed */
    TALK(&b, {"compact 4", ""}, {"AppResp<3 t4 5/0 no 1/1", "Snap>3 t4 s5/3 (1v 2v 3l)"},
         {"sent 3 badly", ""}, {"BeatResp<3 t4", "Snap>3 t4 s5/3 (1v 2v 3l)"}, {"sent 3 well", ""},
         {"BeatResp<3 t4", "App>3 t4 5/3 +4 c5"});
    /* The log is compacted while entries are read for it, so the term before them is unknown. */
    TALK(&b, {"AppResp<2 t4 5/0 no 1/1", "App>2 t4 1/1 c5"}, {"AppResp<2 t4 1/0", "fetch>2 2..6"},
         {"compact 2", ""}, {"fetched 1 2", "refused: No such file or directory"},
         {"BeatResp<2 t4", "Snap>2 t4 s5/3 (1v 2v 3l)"});
}

static void what_cannot_be_is_refused(void **state)
{
    TALK(&leader, {"AppResp<2 t1 7/0", "refused: malformed message"}, {"AppResp<9 t1 1/0", ""},
         {"App<2 t1 +1", ""}, {"Prop<2 +0", "write t1 v1 2:1"});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_entry_is_committed_when_a_majority_holds_it),
        cmocka_unit_test(older_terms_are_committed_only_with_an_entry_of_our_own),
        cmocka_unit_test(logs_that_differ_are_brought_together),
        cmocka_unit_test(a_thrifty_leader_sends_what_somebody_waits_for),
        cmocka_unit_test(a_probe_that_was_lost_is_repeated_with_the_heartbeat),
        cmocka_unit_test(what_is_on_its_way_is_bounded),
        cmocka_unit_test(old_entries_come_from_the_disk),
        cmocka_unit_test(who_lacks_what_is_gone_gets_a_snapshot),
        cmocka_unit_test(what_cannot_be_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
