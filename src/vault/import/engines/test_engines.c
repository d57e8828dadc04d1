#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/import/engines/engines_testing.h"

#define KEY "{'key':'AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8='}"

static void archived_versions_can_be_used_again(void **state)
{
    begin("m/", "transit");
    put("policy/k", "{'name':'k','exportable':true,'latest_version':2,'min_decryption_version':2,"
                    "'keys':{'2':" KEY "}}");
    put("archive/k", "{'keys':[{}," KEY "," KEY "]}");
    put("policy/x", "{'name':'x','type':11,'latest_version':1,'keys':{'1':" KEY "}}");
    put("archive/x", "{}");
    put("config/keys", "{'disable_upsert':true}");
    IMPORT_OMITTING("policy/x");
    expect("GET", "export/encryption-key/k/1", NULL, 400, NULL);
    expect("PUT", "keys/k/config", "{'min_decryption_version':1}", 200, NULL);
    expect("GET", "export/encryption-key/k/1", NULL, 200, "AAECAwQF");
    expect("GET", "config/keys", NULL, 200, "'disable_upsert':true");
}

static void totp_keys_may_be_named_by_an_address(void **state)
{
    begin("m/", "totp");
    put("key/a@b.test", "{'key':'MFRGGZDF','period':30,'algorithm':2,'digits':8}");
    put("key/md5", "{'key':'MFRGGZDF','period':30,'algorithm':3,'digits':8}");
    IMPORT_OMITTING("key/md5");
    expect("GET", "keys/a@b.test", NULL, 200, "'algorithm':'SHA512'");
    expect("GET", "code/a@b.test", NULL, 200, NULL);
}

static void put_static_role(const char *name, const char *connection, const char *times)
{
    put(format("static-role/%s", name),
        format("{'db_name':'%s','static_account':{'username':'u','password':'old',"
               "'last_vault_rotation':'2020-01-02T00:00:00Z',%s}}",
               connection, times));
}

static int check_next_passwords(struct request *rq, void *ctx)
{
    static const char *const expected[][2] = {
        {"config/pg", "SECRET2"}, {"static-role/period", "SECRET3"}, {"static-role/yearly", ""}};
    const struct mounts *mounts;
    struct json *stored;

    assert_int_equal(mounts_get(&rq->root, &mounts), 0);
    struct view v = view_sub_slice(&rq->root, mounts_at(mounts, SLICE_LIT("m/"))->storage);
    for (size_t i = 0; i < ARRAY_LEN(expected); i++) {
        assert_int_equal(view_get_json(&v, slice_str(expected[i][0]), &stored), 0);
        assert_true(slice_eq_str(json_get_str(stored, "next_password"), expected[i][1]));
    }
    return 0;
}

/* Nothing listens at port 1, so the ordinary routes would refuse these. */
static void databases_are_not_contacted(void **state)
{
    begin("m/", "database");
    put("config/pg", "{'plugin_name':'postgresql-database-plugin','verify_connection':true,"
                     "'allowed_roles':['*'],'connection_details':{'password':'SECRET1',"
                     "'connection_url':'host=127.0.0.1 port=1'}}");
    put("config/my", "{'plugin_name':'mssql-database-plugin'}");
    put("role/old", "{'db_name':'pg','statements':{'creation_statements':'SELECT 1'}}");
    put("role/keys", "{'db_name':'pg','statements':{'creation':['x']},'credential_type':1}");
    put_static_role("period", "pg", "'rotation_period':6000000000000000000");
    put_static_role("yearly", "pg",
                    "'rotation_schedule':'0 0 1 1 *','next_vault_rotation':'2200-01-01T00:00:00Z'");
    put_static_role("other", "my", "'rotation_period':60000000000");
    put("wal/1", "{'type':'rotateRootWALKey','data':{'ConnectionName':'pg',"
                 "'OldPassword':'SECRET1','NewPassword':'SECRET2'}}");
    put("wal/2", "{'type':'staticRotationKey','data':{'role_name':'period',"
                 "'new_password':'SECRET3','last_vault_rotation':'2020-01-02T00:00:00Z'}}");
    put("wal/3", "{'type':'staticRotationKey','data':{'role_name':'yearly',"
                 "'new_password':'SECRET4','last_vault_rotation':'2020-01-01T00:00:00Z'}}");
    IMPORT_OMITTING("config/my", "credential_type", "static-role/other", "config/pg: a rotation",
                    "static-role/period: a rotation");
    expect("GET", "config/pg", NULL, 200, "'verify_connection':true");
    expect("GET", "roles/old", NULL, 200, "'creation_statements':['SELECT 1']");
    expect("GET", "static-creds/period", NULL, 200, "'password':'old'");
    expect("GET", "static-creds/yearly", NULL, 200, "2020-01-02T00:00:00Z");
    assert_true(json_get_i64(data(&trial->w), "ttl", 0) > (int64_t)400 * 86400);
    assert_int_equal(vault_internal(trial->w.v, check_next_passwords, NULL), 0);
}

static void the_old_postgresql_engine_is_imported(void **state)
{
    begin("m/", "postgresql");
    put("config/connection", "{'value':'host=127.0.0.1 port=1','max_open_connections':4}");
    put("config/lease", "{'Lease':60000000000,'LeaseMax':120000000000}");
    put("role/r", "{'sql':'SELECT 1'}");
    import_omitting(NULL, 0);
    expect("GET", "config/connection", NULL, 200, "'max_open_connections':4");
    expect("GET", "config/lease", NULL, 200, "'lease_max':'2m0s'");
    expect("GET", "roles/r", NULL, 200, "SELECT 1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(archived_versions_can_be_used_again, end),
        cmocka_unit_test_teardown(totp_keys_may_be_named_by_an_address, end),
        cmocka_unit_test_teardown(databases_are_not_contacted, end),
        cmocka_unit_test_teardown(the_old_postgresql_engine_is_imported, end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
