/* What of the database engine needs a clock and no database; the rest:
 * tests/vault/test_database.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/engine/database.h"
#include "vault/engine/engine_testing.h"
#include "vault/engine/db_call.h"

static struct rig *g;
static const char *reach; /* what the left-overs' connection is; NULL: its config is gone */
static unsigned asked;

static int server_of(struct request *rq, struct slice config, struct db_server *ret)
{
    assert_true(slice_eq_str(config, "c"));
    asked++;
    *ret = (struct db_server){&pg_driver, reach};
    return reach ? 0 : -ENOENT;
}

static void begin(void)
{
    rig_forget(g);
    assert_int_equal(vault_internal_begin(&g->vault, &g->arena, &g->rq), 0);
    g->rq.view = view_sub(&g->rq.root, "logical/rig/");
}

/* Vault dies after the server's commit: neither the lease nor an undo comes about. */
static void die_half_way(const char *user)
{
    struct db_user u = {.server = {&pg_driver, "host=/nowhere"}, .name = slice_str(user)};

    begin();
    assert_int_equal(db_wal_begin(&g->rq, &u, SLICE_LIT("c"), NULL, NULL), 0);
    g->rq.undo = NULL;
    assert_int_equal(vault_internal_end(&g->rq, -ECANCELED), -ECANCELED);
}

static size_t left_over(void)
{
    struct json *keys;

    begin();
    assert_int_equal(view_list(&g->rq.view, SLICE_LIT("wal/"), SLICE_EMPTY, 0, &keys), 0);
    size_t n = keys->n;
    vault_internal_end(&g->rq, -ECANCELED);
    return n;
}

static void look(int (*fn)(struct request *rq, db_server_of *server_of))
{
    begin();
    asked = 0;
    assert_int_equal(vault_internal_end(&g->rq, fn(&g->rq, server_of)), 0);
}

static void a_left_over_user_is_looked_for_when_its_request_must_have_ended(void **state)
{
    die_half_way("v-1");
    reach = "host=/nowhere";
    g->time.wall_ns += (DB_WAL_PATIENCE_S - 1) * NS_PER_S;
    look(db_wal_tick);
    assert_int_equal(asked, 0);
    die_half_way("v-2");
    g->time.wall_ns += 2 * NS_PER_S;
    look(db_wal_tick); /* the server cannot be reached: it stays for the next time */
    assert_int_equal(asked, 1);
    assert_int_equal(left_over(), 2);
    reach = NULL;
    look(db_wal_tick);
    assert_int_equal(left_over(), 1);
}

static void all_are_looked_for_before_the_mount_goes(void **state)
{
    die_half_way("v-1");
    die_half_way("v-2");
    reach = NULL;
    look(db_wal_unmounted);
    assert_int_equal(asked, 2);
    assert_int_equal(left_over(), 0);
}

static void a_request_that_goes_well_leaves_nothing(void **state)
{
    struct db_user u = {.server = {&pg_driver, "host=/nowhere"}, .name = SLICE_LIT("v-1")};

    begin();
    assert_int_equal(db_wal_begin(&g->rq, &u, SLICE_LIT("c"), NULL, NULL), 0);
    assert_int_equal(vault_internal_end(&g->rq, db_wal_end(&g->rq, u.name)), 0);
    assert_int_equal(left_over(), 0);
}

static void a_role_says_how_its_users_are_made(void **state)
{
    rig_refuses(g, 400, "database name is required", OP_UPDATE, "roles/r",
                "{\"creation_statements\":\"x\"}");
    rig_refuses(g, 400, "creation_statements are required: how a user is made", OP_UPDATE,
                "roles/r", "{\"db_name\":\"c\",\"creation_statements\":[]}");
    rig_refuses(g, 400, "credential_type: expected password, the only one there is", OP_UPDATE,
                "roles/r",
                "{\"db_name\":\"c\",\"creation_statements\":\"x\",\"credential_type\":\"rsa\"}");
    rig_does(g, 404, OP_READ, "roles/r", NULL);
    rig_does(g, 404, OP_LIST, "roles", NULL);
    rig_does(g, 204, OP_UPDATE, "roles/r",
             "{\"db_name\":\"c\",\"creation_statements\":\"x\",\"default_ttl\":\"1h\","
             "\"credential_type\":null}");
    rig_does(g, 204, OP_UPDATE, "roles/r", "{\"max_ttl\":7200}");
    rig_does(g, 200, OP_READ, "roles/r", NULL);
    cleanup_free char *shown = text_of(json_text(&g->arena, g->rq.resp.data));
    assert_string_equal(shown, "{\"db_name\":\"c\",\"creation_statements\":[\"x\"],"
                               "\"revocation_statements\":[],\"rollback_statements\":[],"
                               "\"renew_statements\":[],\"default_ttl\":3600,\"max_ttl\":7200,"
                               "\"credential_type\":\"password\",\"credential_config\":null}");
    rig_refuses(g, 400, "failed to find entry for connection with name: \"c\"", OP_READ, "creds/r",
                NULL);
    rig_refuses(g, 400, "unknown role: q", OP_READ, "creds/q", NULL);
    rig_does(g, 204, OP_DELETE, "roles/r", NULL);
    rig_does(g, 404, OP_READ, "roles/r", NULL);
}

static void a_template_is_checked_when_it_is_written(void **state)
{
    rig_refuses(
        g, 400,
        "error creating database object: invalid username_template: template: "
        "username_template:1:2: executing \"username_template\" at <.Name>: can't evaluate field "
        "Name in type dbplugin.UsernameMetadata",
        OP_UPDATE, "config/c",
        "{\"plugin_name\":\"postgresql-database-plugin\",\"connection_url\":\"host=/nowhere\","
        "\"verify_connection\":false,\"username_template\":\"{{.Name}}\"}");
    rig_does(g, 204, OP_UPDATE, "config/c",
             "{\"plugin_name\":\"postgresql-database-plugin\",\"connection_url\":\"host=/nowhere\","
             "\"verify_connection\":false,\"username_template\":\"{{.RoleName}}\"}");
}

/* The role was rotated at midnight on the second day of 1970, and is scheduled for 03:00. */
static int64_t ttl_at(int64_t hour, int window_s)
{
    begin();
    struct slice role = arena_fmt(
        &g->arena,
        "{\"rotation_schedule\":\"0 3 * * *\",\"rotation_window\":%d,\"rotated\":86400000000000}",
        window_s);
    assert_int_equal(
        vault_internal_end(&g->rq, view_put(&g->rq.view, SLICE_LIT("static-role/s"), role)), 0);
    g->time.wall_ns = (uint64_t)(24 + hour) * 3600 * NS_PER_S;
    rig_does(g, 200, OP_READ, "static-creds/s", NULL);
    return json_get_i64(g->rq.resp.data, "ttl", -1);
}

static void a_scheduled_rotation_is_due_until_its_window_closes(void **state)
{
    assert_int_equal(ttl_at(1, 7200), 2 * 3600);
    assert_int_equal(ttl_at(4, 7200), 0);
    assert_int_equal(ttl_at(6, 7200), 21 * 3600);
    assert_int_equal(ttl_at(6, 0), 0);
}

static int set_up(void **state)
{
    g = rig_new(&database_engine);
    return 0;
}

static int tear_down(void **state)
{
    db_pool_free(&g->vault);
    rig_free(g);
    return 0;
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(a_left_over_user_is_looked_for_when_its_request_must_have_ended),
        T(all_are_looked_for_before_the_mount_goes),
        T(a_request_that_goes_well_leaves_nothing),
        T(a_role_says_how_its_users_are_made),
        T(a_scheduled_rotation_is_due_until_its_window_closes),
        T(a_template_is_checked_when_it_is_written),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
