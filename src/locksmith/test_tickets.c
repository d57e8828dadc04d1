#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "locksmith/lock.h"

static void expect(const struct semaphore *s, const char *want)
{
    struct buf out;

    buf_init(&out, 1000);
    assert_int_equal(semaphore_write(s, &out), 0);
    assert_string_equal(buf_cstr(&out), want);
    buf_deinit(&out);
}

static void tickets_are_taken_and_given_back(void **state)
{
    const struct ticket a = {SLICE_LIT("a"), 5, 0}, b = {SLICE_LIT("b"), 6, 7};
    struct semaphore s = semaphore_new();
    struct arena arena;
    struct err e;

    arena_init(&arena, 100000);
    expect(&s, "{\"semaphore\":1,\"max\":1,\"holders\":null}");
    assert_int_equal(semaphore_lock(&arena, &s, &b, &e), 0);
    assert_int_equal(semaphore_lock(&arena, &s, &b, &e), 1); /* keeps it */
    assert_int_equal(semaphore_lock(&arena, &s, &a, &e), ERR_CONFIG);
    assert_string_equal(e.msg, "semaphore is at 0");
    assert_int_equal(semaphore_set_max(&s, 2), 1);
    assert_int_equal(semaphore_lock(&arena, &s, &a, &e), 0);
    expect(&s, "{\"semaphore\":0,\"max\":2,\"holders\":[\"a\",\"b\"],"
               "\"tickets\":{\"a\":{\"since\":5},\"b\":{\"since\":6,\"lease\":7}}}");
    assert_int_equal(semaphore_set_max(&s, 1), 2);
    assert_int_equal(s.free, -1);
    assert_int_equal(semaphore_unlock(&s, SLICE_LIT("a"), &e), 0);
    assert_int_equal(semaphore_unlock(&s, SLICE_LIT("a"), &e), ERR_KEY_NOT_FOUND);
    assert_string_equal(e.msg, "holder does not exist");
    assert_int_equal(semaphore_unlock(&s, SLICE_LIT("b"), &e), 0);
    expect(&s, "{\"semaphore\":1,\"max\":1,\"holders\":[]}");
    arena_deinit(&arena);
}

static void what_the_original_wrote_is_read(void **state)
{
    static const char *const texts[] = {"{\"semaphore\":1,\"max\":1,\"holders\":null}",
                                        "{\"semaphore\":0,\"max\":2,\"holders\":[\"x\",\"y\"]}",
                                        "{\"semaphore\":2,\"max\":2,\"holders\":[]}"};
    struct semaphore s;
    struct arena a;
    struct err e;

    arena_init(&a, 100000);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        assert_int_equal(semaphore_read(&a, slice_str(texts[i]), &s, &e), 0);
        expect(&s, texts[i]);
    }
    assert_int_equal(semaphore_read(&a, SLICE_LIT("[]"), &s, &e), ERR_MALFORMED);
    assert_int_equal(semaphore_read(&a, SLICE_LIT("{}"), &s, &e), ERR_MALFORMED);
    arena_deinit(&a);
}

static void machines_with_one_id_are_told_apart(void **state)
{
    static const char text[] =
        "{\"semaphore\":0,\"max\":2,\"holders\":[\"new\",\"old\"],\"tickets\":"
        "{\"new\":{\"since\":5,\"host\":\"a\",\"boot\":\"1\"},"
        "\"old\":{\"since\":6,\"lease\":7}}}";
    static const struct {
        struct machine machine;
        int want;
    } cases[] = {
        {{"new", "a", "1", false}, 0},          {{"new", "renamed", "1", false}, 0},
        {{"new", "a", "2", true}, 0},           {{"new", "a", "2", false}, ERR_IN_USE},
        {{"new", "b", "2", true}, ERR_IN_USE},  {{"new"}, 0},
        {{"old", "b", "2", false}, 0},          {{"new", "A.example.com", "2", true}, 0},
        {{"new", "ab", "2", true}, ERR_IN_USE}, {{"new", "", "2", true}, ERR_IN_USE},
    };
    struct semaphore s;
    struct arena a;
    struct err e;

    arena_init(&a, 100000);
    assert_int_equal(semaphore_read(&a, slice_str(text), &s, &e), 0);
    expect(&s, text);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct machine *m = &cases[i].machine;
        assert_int_equal(ticket_check_owner(semaphore_find(&s, slice_str(m->id)), m, &e),
                         cases[i].want);
    }
    arena_deinit(&a);
}

static void groups_have_keys_of_their_own(void **state)
{
    static const struct {
        const char *group, *key;
    } cases[] = {
        {"", "/coreos.com/updateengine/rebootlock/semaphore"},
        {"a b/\xc3\xa9-1", "/coreos.com/updateengine/rebootlock/groups/a+b%2F%C3%A9-1/semaphore"}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *key = lock_key(cases[i].group);
        assert_string_equal(key, cases[i].key);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tickets_are_taken_and_given_back),
        cmocka_unit_test(what_the_original_wrote_is_read),
        cmocka_unit_test(machines_with_one_id_are_told_apart),
        cmocka_unit_test(groups_have_keys_of_their_own),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
