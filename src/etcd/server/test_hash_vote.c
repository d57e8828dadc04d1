#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd/server/hash_vote.h"

/* Members as letters: the hash each has; '-': no answer, '+': ahead of what is committed (with hash
 * a), digits: another compaction. The leader is the first. */
static void read_members(const char *text, struct hash_answer *ret)
{
    for (size_t i = 0; text[i]; i++) {
        bool older = text[i] >= '0' && text[i] <= '9';
        ret[i] = (struct hash_answer){.id = i + 1,
                                      .known = text[i] != '-',
                                      .hash = text[i] == '+' ? 'a' : (uint32_t)text[i],
                                      .compact_rev = older ? 3 : 5,
                                      .revision = text[i] == '+' ? 11 : 10};
    }
}

static void the_majority_decides_whose_data_are_wrong(void **state)
{
    static const struct {
        const char *members;
        uint64_t wrong[5];
        size_t n;
        bool complete;
    } rows[] = {
        {"aaa", {0}, 0, true},      {"aab", {3}, 1, true},    {"baa", {1}, 1, true},
        {"abc", {0}, 1, true},      {"ab", {0}, 1, true},     {"a-a", {0}, 0, false},
        {"ab-", {0}, 1, false},     {"a--", {0}, 0, false},   {"a1a", {0}, 0, false},
        {"aaabc", {4, 5}, 2, true}, {"aabbc", {0}, 1, true},  {"aa+", {3}, 1, true},
        {"a", {0}, 0, true},        {"bba-a", {0}, 1, false}, {"aaab1", {4}, 1, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hash_answer all[5];
        uint64_t wrong[5];
        bool complete;
        read_members(rows[i].members, all);
        size_t n = hash_vote(all, strlen(rows[i].members), 10, wrong, &complete);
        if (n != rows[i].n || complete != rows[i].complete ||
            memcmp(wrong, rows[i].wrong, n * sizeof wrong[0]) != 0)
            fail_msg("%s: %zu wrong, the first %d", rows[i].members, n, (int)wrong[0]);
    }
}

static void trees_of_v2_are_compared_only_at_one_point(void **state)
{
    static const struct {
        struct v2_hash a, b;
        enum v2_comparison result;
    } rows[] = {
        {{9, 5, 1}, {9, 5, 1}, V2_HASHES_SAME},       {{9, 5, 1}, {12, 5, 1}, V2_HASHES_SAME},
        {{9, 0, 0}, {12, 0, 0}, V2_HASHES_SAME},      {{9, 5, 0}, {9, 0, 0}, V2_HASHES_SAME},
        {{9, 5, 1}, {12, 6, 2}, V2_HASHES_APART},     {{9, 0, 0}, {12, 6, 2}, V2_HASHES_APART},
        {{9, 5, 1}, {12, 5, 2}, V2_HASHES_DIFFERENT}, {{9, 5, 1}, {9, 6, 1}, V2_HASHES_DIFFERENT},
        {{9, 6, 1}, {12, 5, 1}, V2_HASHES_DIFFERENT}, {{9, 5, 1}, {9, 0, 0}, V2_HASHES_DIFFERENT},
        {{9, 5, 1}, {0}, V2_HASHES_MISSING},          {{9, 5, 1}, {12, 7, 1}, V2_HASHES_SAME},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (v2_hash_compare(&rows[i].a, &rows[i].b) != rows[i].result ||
            v2_hash_compare(&rows[i].b, &rows[i].a) != rows[i].result)
            fail_msg("row %zu", i);
}

/* A letter is the hash of a tree; '-' is a member without one, and '>' has applied a later write.
 */
static void members_without_a_hash_of_v2_are_never_judged_by_it(void **state)
{
    static const struct {
        const char *trees;
        size_t n;
        uint64_t wrong;
    } rows[] = {{"aaa", 0},    {"aa-", 0},    {"a--", 0},    {"-aa", 0},    {"aa>", 0},
                {"aab", 1, 3}, {"baa", 1, 1}, {"ab-", 1, 0}, {"abc", 1, 0}, {"a-aab", 1, 5}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct hash_answer all[5];
        uint64_t wrong[5] = {0};
        size_t n = strlen(rows[i].trees);
        bool complete;
        read_members("aaaaa", all);
        for (size_t k = 0; k < n; k++) {
            uint8_t tree = (uint8_t)rows[i].trees[k];
            if (tree != '-')
                all[k].v2 = (struct v2_hash){9u + (tree == '>'), 5u + (tree == '>'), tree};
        }
        if (hash_vote(all, n, 10, wrong, &complete) != rows[i].n || wrong[0] != rows[i].wrong)
            fail_msg("%s", rows[i].trees);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_majority_decides_whose_data_are_wrong),
        cmocka_unit_test(trees_of_v2_are_compared_only_at_one_point),
        cmocka_unit_test(members_without_a_hash_of_v2_are_never_judged_by_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
