#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd/server/proposals.h"

static int answers, last_code;

static void done(void *ctx, int code, const ProtobufCMessage *response)
{
    answers++;
    last_code = code;
}

static void ids_tell_member_and_time_apart(void **state)
{
    static struct proposals a, b;

    proposals_init(&a, 0x8e9e05c52164694dULL, 0x123456789abcdULL);
    proposals_init(&b, 0x8e9e05c52164694eULL, 0x123456789abcdULL);
    assert_int_equal(proposals_next_id(&a), 0x694d456789abcd01ULL);
    assert_int_equal(proposals_next_id(&a), 0x694d456789abcd02ULL);
    assert_int_equal(proposals_next_id(&b), 0x694e456789abcd01ULL);
    proposals_deinit(&a);
    proposals_deinit(&b);
}

/* Also those whose ids share a slot, in any order. */
static void each_asker_hears_once(void **state)
{
    static struct proposals p;

    proposals_init(&p, 1, 0);
    answers = 0;
    for (uint64_t id = 1; id <= 3; id++)
        proposals_add(&p, id * PROPOSAL_SLOTS, id, &(struct cost){0})->done = done;
    assert_null(proposals_find(&p, 4 * PROPOSAL_SLOTS));
    proposals_end(&p, proposals_find(&p, 2 * PROPOSAL_SLOTS), 5, NULL);
    assert_int_equal(answers, 1);
    assert_int_equal(last_code, 5);
    assert_null(proposals_find(&p, 2 * PROPOSAL_SLOTS));
    assert_int_equal(proposals_oldest(&p)->id, PROPOSAL_SLOTS);
    proposals_end(&p, proposals_find(&p, 3 * PROPOSAL_SLOTS), 0, NULL);
    proposals_find(&p, PROPOSAL_SLOTS)->done = NULL; /* went away */
    proposals_end(&p, proposals_oldest(&p), 0, NULL);
    assert_int_equal(answers, 2);
    assert_int_equal(p.n, 0);
    assert_null(proposals_oldest(&p));
    proposals_deinit(&p);
}

static void costs_count_while_they_wait(void **state)
{
    static struct proposals p;

    proposals_init(&p, 1, 0);
    struct proposal *large = proposals_add(&p, 1, 0, &(struct cost){1000, 10});
    struct proposal *small = proposals_add(&p, 2, 0, &(struct cost){300, 1});
    assert_memory_equal(&p.cost, (&(struct cost){1300, 11}), sizeof p.cost);
    proposals_end(&p, large, 0, NULL);
    assert_memory_equal(&p.cost, (&(struct cost){300, 1}), sizeof p.cost);
    proposals_end(&p, small, ERR_TIMEOUT, NULL);
    assert_memory_equal(&p.cost, &(struct cost){0}, sizeof p.cost);
    proposals_deinit(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_tell_member_and_time_apart),
        cmocka_unit_test(each_asker_hears_once),
        cmocka_unit_test(costs_count_while_they_wait),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
