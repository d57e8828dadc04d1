#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "etcd/discovery/roll.h"

struct row {
    const char *key, *value;
    int64_t index;
};

#define SELF(index) {"/t/a1", "a=http://a:1", index}
#define B(index)    {"/t/b1", "b=http://b:1,b=http://b:2", index}
#define C(index)    {"/t/c1", "c=http://c:1", index}

static const struct {
    const char *size;
    struct row rows[4];
    int verdict;
    const char *says; /* the whole list, or a part of the error */
} cases[] = {
    {"2", {{NULL}}, ROLL_ABSENT},
    {"2", {B(1), {"/t/_config", "", 0}}, ROLL_ABSENT},
    {" 2\n", {SELF(1)}, ROLL_WAITING},
    {"1", {B(2), SELF(1)}, ROLL_COMPLETE, "a=http://a:1"},
    {"2", {C(9), SELF(7), B(3)}, ROLL_COMPLETE, "b=http://b:1,b=http://b:2,a=http://a:1"},
    {"2", {SELF(9), C(7), B(3)}, ERR_CONFIG, "cluster is full"},
    {"2", {{"/t/a1", "x=http://a:1", 1}}, ERR_CONFIG, "duplicate id"},
    {"2", {{"/t/x1", "a=http://x:1", 1}}, ERR_CONFIG, "duplicate name"},
    {"3", {C(1), {"/t/x1", "c=http://x:1", 2}}, ERR_CONFIG, "duplicate name or URL"},
    {"3", {C(1), {"/t/x1", "x=http://c:1", 2}}, ERR_CONFIG, "duplicate name or URL"},
    {"2", {{"/t/x1", "hello", 1}}, ERR_CONFIG, "no member's NAME=URL"},
    {"3", {{"/t/x1", "x=http://x:1,y=http://y:1", 1}}, ERR_CONFIG, "no member's NAME=URL"},
    {"0", {{NULL}}, ERR_CONFIG, "size key is bad"},
    {"", {{NULL}}, ERR_CONFIG, "size key is bad"},
    {"3x", {{NULL}}, ERR_CONFIG, "size key is bad"},
    {"18446744073709551619", {{NULL}}, ERR_CONFIG, "size key is bad"},
};

static void the_first_to_register_found_the_cluster(void **state)
{
    const struct roll_entry self = {SLICE_LIT("a1"), SLICE_LIT("a=http://a:1")};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf list = {.max = 1000};
        struct roll roll = {0};
        struct err e = {0};
        int r = roll_set_size(&roll, slice_str(cases[i].size), &e);
        for (const struct row *x = cases[i].rows; x->key; x++)
            roll_add(&roll, slice_str(x->key), slice_str(x->value), x->index);
        if (r == 0)
            r = roll_judge(&roll, &self, &list, &e);
        if (r != cases[i].verdict || (r < 0 && !strstr(e.msg, cases[i].says)))
            fail_msg("case %zu: %d '%s'", i, r, e.msg);
        if (r == ROLL_COMPLETE)
            assert_string_equal(buf_cstr(&list), cases[i].says);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_first_to_register_found_the_cluster)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
