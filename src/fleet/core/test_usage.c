#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fleet/core/usage.h"

static void a_process_cannot_forge_fields_by_its_name(void **state)
{
    struct process p;

    (void)state;
    assert_int_equal(process_read("7 (a) S 9 (b) S 3 7 7 0 -1 4 1 0 0 0 1 20 300 4000 20 0\n",
                                  "99 30 10 1\n", &p),
                     0);
    assert_true(p.pid == 7 && p.parent == 3 && p.ticks == 4321 && p.pages == 30 &&
                p.shared_pages == 10);
    assert_int_equal(process_read("7 (a) S 3 7 7", "99 30 10", &p), ERR_MALFORMED);
}

static void a_tree_has_all_descendants_and_its_shared_pages_once(void **state)
{
    struct process all[] = {{12, 11, 1, 30, 20}, {20, 1, 500, 500, 0}, {11, 10, 2, 15, 10},
                            {13, 11, 4, 21, 20}, {10, 1, 800, 800, 0}, {30, 31, 1, 1, 0},
                            {31, 30, 1, 1, 0}};

    (void)state;
    processes_sort(all, ARRAY_LEN(all));
    const struct usage u = usage_of_tree(all, ARRAY_LEN(all), 10, 10, 1000);
    assert_true(u.cpu_ms == 70 && u.memory == 36000);
    assert_true(usage_of_tree(all, ARRAY_LEN(all), 30, 1, 1).cpu_ms <= (int64_t)ARRAY_LEN(all));
    assert_int_equal(usage_of_tree(all, ARRAY_LEN(all), 99, 1, 1).memory, 0);
}

static void samples_are_kept_for_an_hour(void **state)
{
    static const struct {
        int64_t cpu_ms, now_s, uptime_ms;
        const char *samples;
    } steps[] = {
        {1000, 100, 10000, "[[100,null,5]]"},
        {16000, 130, 40000, "[[100,null,5],[130,500,5]]"},
        {9000, 3700, 50000, "[[130,500,5],[3700,0,5]]"},
        {9100, 200, 50100, "[[130,500,5],[200,null,5]]"}, /* The clock was set back. */
    };
    struct json *old = NULL;
    struct arena a;

    (void)state;
    arena_init(&a, SIZE_MAX);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        struct json *record = json_obj(&a);
        usage_add_sample(&a, record, old, (struct usage){steps[i].cpu_ms, 5}, steps[i].now_s,
                         steps[i].uptime_ms);
        assert_true(slice_eq_str(json_text(&a, json_get(record, "samples")), steps[i].samples));
        old = record;
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_process_cannot_forge_fields_by_its_name),
        cmocka_unit_test(a_tree_has_all_descendants_and_its_shared_pages_once),
        cmocka_unit_test(samples_are_kept_for_an_hour)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
