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

static void a_mount_keeps_its_identity_and_tuning(void **state)
{
    t->conf.max_ttl_s = 60;
    trial_mount(t, "a/b/", "kv", "U",
                "{\"description\":\"mine\",\"local\":true,\"accessor\":\"kv_0011\",\"config\":{"
                "\"default_lease_ttl\":7200000000000,\"listing_visibility\":\"unauth\","
                "\"audit_non_hmac_request_keys\":[\"k\"],\"identity_token_key\":\"x\"}}");
    json_set_cstr(t->auth->first, "config", json_raw(&t->w.arena, SLICE_LIT("{\"token_type\":4}")));
    assert_int_equal(trial_import(t), 0);
    assert_string_equal(trial_omissions(t),
                        "a/b/\n  the setting identity_token_key is not supported\n");
    const char *shown = get("sys/mounts/a/b");
    static const char *const parts[] = {"\"uuid\":\"U\"",
                                        "\"accessor\":\"kv_0011\"",
                                        "\"local\":true",
                                        "\"description\":\"mine\"",
                                        "\"default_lease_ttl\":7200",
                                        "\"listing_visibility\":\"unauth\"",
                                        "\"audit_non_hmac_request_keys\":[\"k\"]"};
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        assert_non_null(strstr(shown, parts[i]));
    assert_non_null(strstr(get("sys/auth/token/tune"), "\"token_type\":\"default-batch\""));
}

static void what_is_left_out_is_listed_by_mount(void **state)
{
    trial_mount(t, "rabbitmq/", "rabbitmq", "S", NULL);
    trial_put(t, "logical/S/roles/r", "{}");
    trial_mount(t, "going/", "kv", "G", "{\"tainted\":true}");
    trial_mount(t, "agent-registry/", "agent_registry", "A", NULL);
    trial_mount(t, "kv/", "kv", "U", NULL);
    trial_put(t, "logical/U/a//b\033", "{}");
    trial_put(t, "logical/U/text", "no JSON");
    trial_put(t, "logical/U/good", "{\"a\":1}");
    trial_put(t, "logical/REMOVED/x", "{}");
    trial_put(t, "sys/counters/activity/x", "{}");
    trial_put(t, "sys/novel/one", "{}");
    trial_put(t, "sys/novel/two/deep", "{}");
    trial_put(t, "sys/token/novel", "{}");
    trial_put(t, "namespaces/N/core/mounts", "{}");
    assert_int_equal(trial_import(t), 0);
    assert_string_equal(
        trial_omissions(t),
        "auth/token/\n  novel: 1 record of a kind that is not supported\n"
        "going/\n  the whole mount, of type kv: it was being removed or moved\n"
        "kv/\n  a//b?: the name is too long, or has an empty part\n"
        "  text: the value is too large, nested too deeply, or no JSON object\n"
        "logical/\n  REMOVED/: 1 record of a mount that was removed\n"
        "namespaces/\n  N/: 1 record of a kind that is not supported\n"
        "rabbitmq/\n  the whole mount, of type rabbitmq: the type is not supported\n"
        "sys/\n  novel/: 2 records of a kind that is not supported\n");
    assert_string_equal(get("kv/good"), "{\"a\":1}");
    assert_int_equal(call(&t->w, t->w.root, "GET", "sys/mounts/rabbitmq", NULL), 400);
}

static void openbao_keeps_each_mount_in_a_record(void **state)
{
    trial_mount(t, "kv/", "kv", "U", NULL);
    trial_put(t, "logical/U/x", "{\"a\":1}");
    json_each (entry, t->mounts) {
        const char *scope = json_get_bool(entry, "local", false) ? "local-" : "";
        struct slice path =
            arena_fmt(&t->w.arena, "core/%smounts/%s", scope, text(json_get_str(entry, "uuid")));
        trial_put_bytes(t, text(path), json_text(&t->w.arena, entry));
    }
    t->mounts = NULL;
    assert_int_equal(trial_import(t), 0);
    assert_string_equal(get("kv/x"), "{\"a\":1}");
    assert_non_null(strstr(get("sys/mounts/cubbyhole"), "\"uuid\":\"CUBBYHOLE\""));
}

static void shares_from_before_vault_1_3_are_the_root_key(void **state)
{
    struct slice ring = arena_fmt(
        &t->w.arena, "{\"Keys\":[{\"Term\":7,\"Value\":\"%s\"},{\"Term\":1,\"Value\":\"%s\"}]}",
        text(trial_base64(t, SLICE_LIT(TRIAL_ROOT_KEY))),
        text(trial_base64(t, SLICE_LIT(TRIAL_TERM_KEY))));

    json_remove(t->records, SLICE_LIT("core/hsm/barrier-unseal-keys"));
    trial_put_raw(t, "core/keyring",
                  trial_encrypt(t, TRIAL_SHARE, SLICE_LIT("\0\0\0\1\1"), SLICE_EMPTY, ring));
    trial_mount(t, "kv/", "kv", "U", NULL);
    trial_put_raw(t, "logical/U/x",
                  trial_encrypt(t, TRIAL_ROOT_KEY, SLICE_LIT("\0\0\0\7\1"), SLICE_EMPTY,
                                SLICE_LIT("{\"a\":1}")));
    assert_int_equal(trial_import(t), 0);
    assert_string_equal(get("kv/x"), "{\"a\":1}");
}

static void a_value_moved_to_another_path_is_damage(void **state)
{
    trial_mount(t, "kv/", "kv", "U", NULL);
    trial_put(t, "logical/U/x", "{}");
    trial_put_raw(t, "logical/U/x.temp", json_get_str(t->records, "logical/U/x"));
    trial_put_raw(t, "logical/U/y", json_get_str(t->records, "logical/U/x"));
    assert_int_equal(trial_import(t), ERR_DATA_DAMAGED);
    assert_string_equal(t->e.msg, "the source is damaged: 'logical/U/y' cannot be decrypted");
}

static void thousands_of_mounts_fit_in_memory(void **state)
{
    for (int i = 0; i < 2000; i++) {
        const char *uuid = text(arena_fmt(&t->w.arena, "%d", i));
        trial_mount(t, text(arena_fmt(&t->w.arena, "kv%d/", i)), "kv", uuid, NULL);
    }
    trial_put(t, "logical/1999/x", "{\"a\":1}");
    assert_int_equal(trial_import(t), 0);
    assert_string_equal(get("kv1999/x"), "{\"a\":1}");
}

static void a_source_without_mounts_is_damaged(void **state)
{
    t->mounts = NULL;
    assert_int_equal(trial_import(t), ERR_DATA_DAMAGED);
    assert_string_equal(t->e.msg, "the source is damaged: a table of mounts is missing");
}

static void an_audit_device_keeps_its_salt(void **state)
{
    trial_put(t, "core/audit",
              "{\"entries\":["
              "{\"path\":\"a/"
              "\",\"type\":\"file\",\"uuid\":\"A\",\"options\":{\"file_path\":\"discard\"}},"
              "{\"path\":\"b/"
              "\",\"type\":\"file\",\"uuid\":\"B\",\"options\":{\"file_path\":\"discard\"}},"
              "{\"path\":\"c/\",\"type\":\"http\",\"uuid\":\"C\",\"options\":null}]}");
    trial_put(t, "audit/A/salt", "01234567-89ab-cdef-0123-456789abcdef");
    assert_int_equal(trial_import(t), 0);
    assert_string_equal(trial_omissions(t), "sys/\n  audit/c/: unknown backend type: \"http\"\n");
    assert_int_equal(call(&t->w, t->w.root, "PUT", "sys/audit-hash/a", "{\"input\":\"x\"}"), 200);
    assert_true(slice_eq_str(
        json_get_str(t->w.body, "hash"),
        "hmac-sha256:e54c16ad1c6ff652b3cdf9f82ecc91df334d1348f242960bf4e16728db362bf2"));
    assert_int_equal(call(&t->w, t->w.root, "PUT", "sys/audit-hash/b", "{\"input\":\"x\"}"), 200);
}

static void shares_are_read_as_people_save_them(void **state)
{
#define BASE64 "dW5zZWFsLWtleS1vZi10aGlydHktdHdvLWJ5dGVzLi4="
    static const struct {
        const char *line;
        int result;
        unsigned shares;
    } cases[] = {{BASE64, 0, 1},
                 {"\xef\xbb\xbf" BASE64 "\r", 0, 1},
                 {"Unseal Key 2: " BASE64, 0, 1},
                 {"  \"" BASE64 "\"\t", 0, 1},
                 {"756E7365616c2d6b65792d6f662d7468697274792d74776f2d62797465732e2e", 0, 1},
                 {" \r", 0, 0},
                 {"", 0, 0},
                 {"c2hvcnQ=", -EINVAL, 0},
                 {"Initial Root Token: hvs.x", -EINVAL, 0},
                 {BASE64 BASE64, -EINVAL, 0}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *line = xstrdup(cases[i].line);
        struct share_set set = {0};
        assert_int_equal(source_share_add(&set, (uint8_t *)line, strlen(line)), cases[i].result);
        assert_int_equal(set.n, cases[i].shares);
        assert_true(!set.n || slice_eq_str(set.share[0], TRIAL_SHARE));
        share_set_clear(&set);
    }
}

static int write_and_roll_back(struct request *rq, void *ctx)
{
    struct view v = view_sub(&rq->root, "test/");
    struct slice value;

    assert_int_equal(view_put(&v, SLICE_LIT("own"), SLICE_LIT("before")), 0);
    store_savepoint(v.txn);
    assert_int_equal(view_put(&v, SLICE_LIT("own"), SLICE_LIT("1")), 0);
    assert_int_equal(view_put(&v, SLICE_LIT("own"), SLICE_LIT("2")), 0);
    assert_int_equal(view_put(&v, SLICE_LIT("new"), SLICE_LIT("3")), 0);
    assert_int_equal(store_delete_prefix(v.txn, SLICE_LIT("core/")), 0);
    assert_int_equal(store_rollback(v.txn), 0);
    assert_int_equal(view_get(&v, SLICE_LIT("new"), &value), -ENOENT);
    assert_int_equal(view_get(&v, SLICE_LIT("own"), &value), 0);
    assert_true(slice_eq_str(value, "before"));
    return 0;
}

static void a_rollback_restores_what_was_there(void **state)
{
    assert_int_equal(trial_import(t), 0);
    assert_int_equal(vault_internal(t->w.v, write_and_roll_back, NULL), 0);
    trial_unseal(t);
    get("sys/mounts");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_old_share_unseals_the_imported_secrets),
        TEST(a_mount_keeps_its_identity_and_tuning),
        TEST(what_is_left_out_is_listed_by_mount),
        TEST(openbao_keeps_each_mount_in_a_record),
        TEST(shares_from_before_vault_1_3_are_the_root_key),
        TEST(a_value_moved_to_another_path_is_damage),
        TEST(thousands_of_mounts_fit_in_memory),
        TEST(a_source_without_mounts_is_damaged),
        TEST(an_audit_device_keeps_its_salt),
        TEST(shares_are_read_as_people_save_them),
        TEST(a_rollback_restores_what_was_there),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
