#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "base/rng.h"
#include "history.h"

static enum linear_verdict judge(const char *text)
{
    const struct linear_op *wrong = NULL;
    struct history h;
    struct err e = {0};

    if (history_read(slice_str(text), &h, &e) < 0)
        fail_msg("%s", e.msg);
    enum linear_verdict v = linear_check(h.ops, h.n, &wrong);
    assert_true((v == LINEAR_RIGHT) == (wrong == NULL));
    history_deinit(&h);
    return v;
}

struct history_case {
    const char *name, *text;
};

static void histories_that_can_be_true_pass(void **state)
{
    static const struct history_case cases[] = {
        {"nothing", ""},
        {"one after the other", "1 put a 1 1 2 ok\n1 get a - 3 4 1\n1 delete a - 5 6 ok\n"
                                "1 get a - 7 8 -\n1 delete a - 9 10 no\n"},
        {"a read beside a write sees the old value", "1 put a 1 1 9 ok\n2 get a - 2 3 -\n"},
        {"or the new one", "1 put a 1 1 9 ok\n2 get a - 2 3 1\n"},
        {"two writes at once end in any order",
         "1 put a 1 1 5 ok\n2 put a 2 1 5 ok\n3 get a - 6 7 1\n3 get a - 8 9 1\n"},
        {"comparing",
         "1 cas a ->1 1 2 ok\n1 cas a ->2 3 4 no\n1 cas a 1>2 5 6 ok\n1 get a - 7 8 2\n"},
        {"a write without answer happened late",
         "1 put a 1 1 ? ?\n2 get a - 2 3 -\n2 get a - 8 9 1\n"},
        {"or never", "1 put a 1 1 ? ?\n2 get a - 2 3 -\n2 get a - 8 9 -\n"},
        {"a value nobody saw explains why another was not there",
         "1 put a 1 1 2 ok\n2 put a 9 1 ? ?\n1 cas a 1>2 3 4 no\n"},
        {"deletes without answer", "1 put a 1 1 2 ok\n2 delete a - 1 ? ?\n3 delete a - 1 ? ?\n"
                                   "1 get a - 3 4 -\n1 put a 1 5 6 ok\n1 get a - 7 8 -\n"},
        {"the same value twice", "1 put a 1 1 2 ok\n2 put a 1 1 ? ?\n1 put a 2 3 4 ok\n"
                                 "1 get a - 5 6 2\n1 get a - 7 8 1\n"},
        {"keys do not touch each other", "1 put a 1 1 2 ok\n1 get b - 3 4 -\n1 get a - 5 6 1\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (judge(cases[i].text) != LINEAR_RIGHT)
            fail_msg("%s", cases[i].name);
}

static void histories_known_to_be_wrong_are_caught(void **state)
{
    static const struct history_case cases[] = {
        {"a lost write", "1 put a 1 1 2 ok\n1 get a - 3 4 -\n"},
        {"an old value", "1 put a 1 1 2 ok\n1 put a 2 3 4 ok\n2 get a - 5 6 1\n"},
        {"back in time", "1 put a 1 1 9 ok\n2 get a - 2 3 1\n2 get a - 4 5 -\n"},
        {"two readers see two orders",
         "1 put a 1 1 5 ok\n2 put a 2 1 5 ok\n3 get a - 6 7 1\n4 get a - 8 9 2\n"},
        {"a value from nowhere", "1 get a - 1 2 7\n"},
        {"a value before its write", "1 get a - 1 2 7\n1 put a 7 3 4 ok\n"},
        {"before an unanswered write began", "1 get a - 1 2 7\n1 put a 7 3 ? ?\n"},
        {"a write without answer undone", "1 put a 1 1 ? ?\n2 get a - 2 3 1\n2 get a - 4 5 -\n"},
        {"two win one comparison", "1 cas a ->1 1 4 ok\n2 cas a ->2 1 4 ok\n"},
        {"a comparison fails for no reason", "1 put a 1 1 2 ok\n1 cas a 1>2 3 4 no\n"},
        {"a delete finds nothing", "1 put a 1 1 2 ok\n1 delete a - 3 4 no\n"},
        {"one delete explains two", "1 put a 1 1 2 ok\n2 delete a - 1 ? ?\n1 get a - 3 4 -\n"
                                    "1 put a 1 5 6 ok\n1 get a - 7 8 -\n"},
        {"on one of many keys",
         "1 put a 1 1 2 ok\n1 put b 1 3 4 ok\n1 get b - 5 6 -\n1 get a - 7 8 1\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (judge(cases[i].text) != LINEAR_WRONG)
            fail_msg("%s", cases[i].name);
}

/* --- against trying everything --- */

static bool does(const struct linear_op *op, uint32_t *io)
{
    bool fits = op->kind == LINEAR_DELETE ? *io != LINEAR_NOTHING : *io == op->old;

    if (op->kind == LINEAR_GET)
        return op->end == LINEAR_NEVER || *io == op->value;
    if (op->kind == LINEAR_PUT || fits)
        *io = op->kind == LINEAR_DELETE ? LINEAR_NOTHING : op->value;
    return op->kind == LINEAR_PUT || op->end == LINEAR_NEVER || fits == op->done;
}

static bool can_be(const struct linear_op *ops, size_t n, unsigned placed, uint32_t value)
{
    uint64_t first_end = LINEAR_NEVER;

    for (size_t i = 0; i < n; i++)
        if (!(placed >> i & 1))
            first_end = MIN(first_end, ops[i].end);
    if (first_end == LINEAR_NEVER)
        return true;
    for (size_t i = 0; i < n; i++) {
        uint32_t after = value;
        if (!(placed >> i & 1) && ops[i].begin <= first_end && does(&ops[i], &after) &&
            can_be(ops, n, placed | 1u << i, after))
            return true;
    }
    return false;
}

static void small_histories_are_judged_as_by_trying_everything(void **state)
{
    const struct linear_op *wrong;
    struct linear_op ops[7];
    unsigned right = 0, rounds = 40000;
    struct rng rng;

    rng_seed(&rng, 5);
    for (unsigned round = 0; round < rounds; round++) {
        size_t n = 2 + rng_below(&rng, ARRAY_LEN(ops) - 1);
        bool unique = rng_below(&rng, 2);
        for (size_t i = 0; i < n; i++) {
            uint64_t begin = rng_below(&rng, 14);
            ops[i] = (struct linear_op){.kind = (enum linear_kind)rng_below(&rng, 4),
                                        .done = rng_below(&rng, 2),
                                        .begin = begin,
                                        .end = begin + 1 + rng_below(&rng, 6),
                                        .old = (uint32_t)rng_below(&rng, 4),
                                        .value = (uint32_t)rng_below(&rng, 4)};
            if (unique && ops[i].kind != LINEAR_GET)
                ops[i].value = (uint32_t)i + 1;
            if (ops[i].kind == LINEAR_DELETE)
                ops[i].value = LINEAR_NOTHING;
            if (rng_below(&rng, 4) == 0)
                ops[i].end = LINEAR_NEVER;
        }
        bool expected = can_be(ops, n, 0, LINEAR_NOTHING);
        right += expected;
        assert_int_equal(linear_check(ops, n, &wrong), expected ? LINEAR_RIGHT : LINEAR_WRONG);
    }
    assert_uint_in_range(right, rounds / 10, rounds * 9 / 10);
}

/* --- size --- */

/* What n clients see of a true store, every tenth answer lost. The last read may lie. */
static struct linear_op *long_history(size_t n, bool lie)
{
    struct linear_op *ops = xcalloc(n, sizeof *ops);
    uint32_t value = LINEAR_NOTHING;
    struct rng rng;

    rng_seed(&rng, 9);
    for (size_t i = 0; i < n; i++) {
        bool get = rng_below(&rng, 2), lost = rng_below(&rng, 10) == 0;
        uint64_t at = 100 * i + 1000;
        if (!get && !(lost && rng_below(&rng, 2)))
            value = (uint32_t)i + 1;
        ops[i] = (struct linear_op){.kind = get ? LINEAR_GET : LINEAR_PUT,
                                    .value = get ? value : (uint32_t)i + 1,
                                    .begin = at - rng_below(&rng, 900),
                                    .end = lost ? LINEAR_NEVER : at + rng_below(&rng, 900)};
    }
    ops[n - 1] = (struct linear_op){.kind = LINEAR_GET,
                                    .value = lie ? 1 : value,
                                    .begin = 100 * n + 2000,
                                    .end = 100 * n + 2001};
    return ops;
}

static void long_histories_are_judged(void **state)
{
    const struct linear_op *wrong;

    for (int lie = 0; lie < 2; lie++) {
        struct linear_op *ops = long_history(50000, lie);
        assert_int_equal(linear_check(ops, 50000, &wrong), lie ? LINEAR_WRONG : LINEAR_RIGHT);
        if (lie)
            assert_ptr_equal(wrong, &ops[49999]);
        free(ops);
    }
}

/* --- text --- */

static void lines_that_make_no_sense_are_refused(void **state)
{
    static const char *const lines[] = {"1 put a 1 1 2",
                                        "1 put a 1 1 2 ok more",
                                        "1 move a 1 1 2 ok",
                                        "1 put a 1 x 2 ok",
                                        "1 put a 1 3 2 ok",
                                        "1 put a 1 1 ? ok",
                                        "1 put a 1 1 2 ?",
                                        "1 put a 1 1 2 no",
                                        "1 put a 1 1 2 perhaps",
                                        "1 cas a 1 1 2 ok",
                                        "1 put a 1 1 99999999999999999999999 ok"};

    for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
        cleanup_free char *text = xasprintf("# a history\n\n1 get a - 1 2 -\n%s\n", lines[i]);
        struct err e = {0};
        struct history h;
        if (history_read(slice_str(text), &h, &e) != ERR_MALFORMED)
            fail_msg("taken: %s", lines[i]);
        assert_non_null(strstr(e.msg, "line 4: "));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(histories_that_can_be_true_pass),
        cmocka_unit_test(histories_known_to_be_wrong_are_caught),
        cmocka_unit_test(small_histories_are_judged_as_by_trying_everything),
        cmocka_unit_test(long_histories_are_judged),
        cmocka_unit_test(lines_that_make_no_sense_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
