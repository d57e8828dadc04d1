#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/import/import_testing.h"

static struct trial *t;

static int begin(void **state)
{
    t = trial_new();
    return 0;
}

static int end(void **state)
{
    trial_free(t);
    return 0;
}

static const char *get(const char *path)
{
    assert_int_equal(call(&t->w, t->w.root, "GET", path, NULL), 200);
    return text(json_text(&t->w.arena, data(&t->w)));
}

static void the_old_share_unseals_the_imported_secrets(void **state)
{
    trial_mount(t, "secret/", "generic", "U", NULL);
    trial_put(t, "logical/U/a/b", "{\"n\":12345678901234567890123}\n");
    trial_put(t, "core/cluster/local/info", "{\"name\":\"old\",\"id\":\"17\"}");
    assert_int_equal(trial_import(t), 0);
    assert_string_equal(trial_omissions(t), "");
    assert_string_equal(get("secret/a/b"), "{\"n\":12345678901234567890123}");
    assert_int_equal(call(&t->w, "", "GET", "sys/seal-status", NULL), 200);
    assert_true(slice_eq_str(json_get_str(t->w.body, "cluster_name"), "old"));
    assert_true(slice_eq_str(json_get_str(t->w.body, "cluster_id"), "17"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_old_share_unseals_the_imported_secrets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
