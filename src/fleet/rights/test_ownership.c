#include "fleet/rights/ownership.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "wire/etcd_owners.h"

#define AT_V "{\"PublicIP\":\"10.0.0.1\"}"
#define AT_W "{\"PublicIP\":\"0.0.0.0\",\"PublicIPv6\":\"fd00::2\"}"

static const struct row {
    const char *key, *owner, *value, *record;
    bool permanent, overwritten, stays;
} rows[] = {
    {SUBNETS_DIR "10.1.1.0-24", "v", AT_V},
    {SUBNETS_DIR "10.1.2.0-24", "v", AT_V, .permanent = true, .stays = true},
    {SUBNETS_DIR "10.1.2.128-25", "w", AT_W},
    {SUBNETS_DIR "0.0.0.0-0&fd01::-64", "w", AT_W},
    {SUBNETS_DIR "10.1.3.0-24", "v", AT_V, "w.22222222"},
    {SUBNETS_DIR "10.1.4.0-24", "w", "{\"PublicIP\":\"192.0.2.1\"}", "w.22222222"},
    {SUBNETS_DIR "10.1.5.0-24", "", "{\"PublicIP\":1}"},
    {NAMES_DIR "a/10-1-1-5-80-0123abcd", "v"},
    {NAMES_DIR "a/10-0-0-1-0123abcd", "v"},
    {NAMES_DIR "a/fd01-0000-0000-0000-0000-0000-0000-0005-80-0123abcd", "w"},
    {NAMES_DIR "a/10-1-2-200-80-0123abcd", ""},
    {NAMES_DIR "a/10-1-5-5-80-0123abcd", ""},
    {NAMES_DIR "a/10-1-1-5-80", ""},
    {NAMES_DIR "b/10-1-1-5-80-0123abcd", "", .permanent = true},
    {NAMES_DIR "c/10-1-1-5-80-0123abcd", "w", .record = "w.22222222"},
    {NAMES_DIR "by-hand", "w", .record = "w.22222222", .permanent = true},
    {NAMES_DIR "of-a-namesake", "", .record = "w.33333333"},
    {NAMES_DIR "taken-over", "", .record = "w.22222222", .overwritten = true},
    {NAMES_DIR "points-at-v", "", "{\"host\":\"10.0.0.1\"}"},
    {BACKENDS_DIR "a/backend", "w", .record = "w.22222222", .stays = true},
    {BACKENDS_DIR "a/servers/backend", "w", .record = "w.22222222"},
};

static void add(struct ownership *o, const struct row *row)
{
    struct key_entry *entry = key_entry_new(slice_str(row->key), slice_str(row->value ?: ""));
    cleanup_free char *record = xasprintf(OWNERS_PREFIX "%s", row->key);

    entry->lease = !row->permanent;
    entry->mod_revision = row->overwritten;
    free(key_tree_put(&o->keys, entry));
    if (row->record)
        free(key_tree_put(&o->keys, key_entry_new(slice_str(record), slice_str(row->record))));
}

static void a_key_has_an_owner_only_by_evidence(void **state)
{
    struct machine machines[] = {{.name = "v", .address = "10.0.0.1", .key = "11111111aa"},
                                 {.name = "w", .address = "fd00::2", .key = "22222222bb"}};
    const struct roster roster = {.machines = machines, .n = ARRAY_LEN(machines)};
    cleanup_ownership struct ownership o = {&roster};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        add(&o, &rows[i]);
    ownership_index(&o);
    for (const struct row *row = rows; row < rows + ARRAY_LEN(rows); row++) {
        const struct key_entry *entry = key_tree_get(&o.keys, slice_str(row->key));
        const struct machine *m = ownership_find(&o, entry);
        if (strcmp(m ? m->name : "", row->owner) != 0 ||
            ownership_outlasts_machine(entry) != row->stays)
            fail_msg("%s", row->key);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_key_has_an_owner_only_by_evidence)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
