#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "vault-client/vault_path.h"

static void spellings_lead_to_the_secret_and_the_folder(void **state)
{
    static const struct {
        const char *typed, *mount;
        bool versioned;
        const char *secret, *folder;
    } cases[] = {
        {"kv/a", "kv/", false, "kv/a", "kv/a"},
        {"/kv//a/./b/../", "kv/", false, "kv/a", "kv/a"},
        {"kv/data/a", "kv/", false, "kv/data/a", "kv/data/a"},
        {"../kv/web shop", "", false, "kv/web shop", "kv/web shop"},
        {"kv", "kv/", true, "kv/data", "kv/metadata"},
        {"kv/a", "kv/", true, "kv/data/a", "kv/metadata/a"},
        {"kv//data//a", "kv/", true, "kv/data/a", "kv/metadata/data/a"},
        {"kv/metadata/", "kv/", true, "kv/data/metadata", "kv/metadata"},
        {"kv/metadata/a", "kv/", true, "kv/metadata/a", "kv/metadata/a"},
        {"kv/subkeys/a", "kv/", true, "kv/subkeys/a", "kv/metadata/subkeys/a"},
        {"kv/database/a", "kv/", true, "kv/data/database/a", "kv/metadata/database/a"},
        {"team/kv/a", "team/kv/", true, "team/kv/data/a", "team/kv/metadata/a"},
        {"kv/a", "namespace/kv/", true, "kv/data/a", "kv/metadata/a"},
        {"kv2/a", "kv/", true, "kv2/a", "kv2/a"},
    };
    struct arena a;

    arena_init(&a, 1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct slice path = slice_str(vault_path_clean(&a, slice_str(cases[i].typed)));
        const struct vault_mount m =
            vault_mount_of(path, slice_str(cases[i].mount), cases[i].versioned);
        assert_string_equal(vault_path_of_secret(&a, &m, path), cases[i].secret);
        assert_string_equal(vault_path_of_folder(&a, &m, path), cases[i].folder);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(spellings_lead_to_the_secret_and_the_folder),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
