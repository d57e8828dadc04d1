#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/auth/approle.h"
#include "vault/auth/auth_testing.h"

static int setup(void **state)
{
    struct rig *g = auth_rig(&approle_engine);

    rig_does(g, 204, OP_UPDATE, "role/web",
             "{\"role_id\":\"web-id\",\"token_policies\":\"web\",\"token_ttl\":60}");
    *state = g;
    return 0;
}

static int teardown(void **state)
{
    auth_rig_free(*state);
    return 0;
}

/* A secret id, and its accessor when asked for. */
static char *secret_id(struct rig *g, const char *body, char **ret_accessor)
{
    rig_does(g, 200, OP_UPDATE, "role/web/secret-id", body);
    if (ret_accessor)
        *ret_accessor = rig_str(g, "secret_id_accessor");
    return rig_str(g, "secret_id");
}

static char *login_body(const char *secret)
{
    return xasprintf("{\"role_id\":\"web-id\",\"secret_id\":\"%s\"}", secret);
}

static void a_role_and_a_secret_id_let_in(void **state)
{
    struct rig *g = *state;
    cleanup_free char *id = secret_id(g, "{\"metadata\":\"{\\\"k\\\":\\\"v\\\"}\"}", NULL);
    cleanup_free char *body = login_body(id);
    const struct auth *a = rig_login(g, "login", body);

    assert_text(a->alias_name, "web-id");
    assert_text(json_get_str(a->metadata, "role_name"), "web");
    assert_text(json_get_str(a->metadata, "k"), "v");
    assert_policies(a, (const char *const[]){"web", NULL});
    assert_int_equal(a->ttl_s, 60);
}

static void wrong_ids_are_refused(void **state)
{
    struct rig *g = *state;

    rig_refuses(g, 400, "missing role_id", OP_UPDATE, "login", NULL);
    rig_refuses(g, 400, "invalid role or secret ID", OP_UPDATE, "login",
                "{\"role_id\":\"x\",\"secret_id\":\"y\"}");
    rig_refuses(g, 400, "missing secret_id", OP_UPDATE, "login", "{\"role_id\":\"web-id\"}");
    rig_refuses(g, 400, "invalid role or secret ID", OP_UPDATE, "login",
                "{\"role_id\":\"web-id\",\"secret_id\":\"y\"}");
}

static void guesses_of_secret_ids_lock_the_role_id(void **state)
{
    struct rig *g = *state;
    cleanup_free char *id = secret_id(g, NULL, NULL), *body = login_body(id);

    for (int i = 0; i < 5; i++)
        rig_refuses(g, 400, "invalid role or secret ID", OP_UPDATE, "login",
                    "{\"role_id\":\"web-id\",\"secret_id\":\"y\"}");
    rig_refuses(g, 403, "permission denied", OP_UPDATE, "login", body);
    rig_later(g, LOCKOUT_DURATION_S);
    rig_login(g, "login", body);
}

static void uses_are_counted(void **state)
{
    struct rig *g = *state;
    char *accessor;
    cleanup_free char *id = secret_id(g, "{\"num_uses\":2}", &accessor), *body = login_body(id);

    free(accessor);
    rig_login(g, "login", body);
    rig_login(g, "login", body);
    rig_refuses(g, 400, "invalid role or secret ID", OP_UPDATE, "login", body);
    rig_does(g, 404, OP_LIST, "role/web/secret-id", NULL);
}

static void a_ttl_may_be_written_with_its_unit(void **state)
{
    struct rig *g = *state;
    cleanup_free char *id = secret_id(g, "{\"ttl\":\"30m\"}", NULL), *body = login_body(id);

    assert_int_equal(rig_i64(g, "secret_id_ttl"), 1800);
    rig_later(g, 1799);
    rig_login(g, "login", body);
    rig_later(g, 1);
    rig_refuses(g, 400, "invalid role or secret ID", OP_UPDATE, "login", body);
}

static void a_secret_id_gets_no_more_than_its_role_allows(void **state)
{
    static const struct {
        const char *body, *text;
    } cases[] = {
        {"{\"num_uses\":11}", "num_uses cannot be higher than the role's secret_id_num_uses"},
        {"{\"num_uses\":0}", "num_uses cannot be higher than the role's secret_id_num_uses"},
        {"{\"num_uses\":-1}", "num_uses cannot be negative"},
        {"{\"ttl\":\"2h\"}", "ttl cannot be longer than the role's secret_id_ttl"},
        {"{\"cidr_list\":\"10.0.0.0/8\"}",
         "cidr_list: \"10.0.0.0/8\" is not within the role's networks"},
        {"{\"cidr_list\":\"11.0.0.1\"}",
         "cidr_list: \"11.0.0.1\" is not within the role's networks"},
        {"{\"token_bound_cidrs\":\"0.0.0.0/0\"}",
         "token_bound_cidrs: \"0.0.0.0/0\" is not within the role's networks"},
        {"{\"token_bound_cidrs\":\"::ffff:10.0.0.0/104\"}",
         "token_bound_cidrs: \"::ffff:10.0.0.0/104\" is not within the role's networks"},
        {"{\"metadata\":\"[]\"}", "failed to parse metadata: expected a JSON object of strings"},
    };
    struct rig *g = *state;

    rig_does(g, 204, OP_UPDATE, "role/web",
             "{\"secret_id_num_uses\":10,\"secret_id_ttl\":\"1h\","
             "\"secret_id_bound_cidrs\":\"10.0.0.0/16\",\"token_bound_cidrs\":\"10.0.0.0/16\"}");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        rig_refuses(g, 400, cases[i].text, OP_UPDATE, "role/web/secret-id", cases[i].body);
    rig_does(g, 200, OP_UPDATE, "role/web/secret-id",
             "{\"num_uses\":10,\"cidr_list\":\"10.0.0.0/24,10.0.7.7\"}");
    rig_does(g, 200, OP_UPDATE, "role/web/secret-id", NULL);
    assert_int_equal(rig_i64(g, "secret_id_ttl"), 3600);

    /* An address alone and the same address with /32 are one network. */
    rig_does(g, 204, OP_UPDATE, "role/web", "{\"secret_id_bound_cidrs\":\"10.0.7.7\"}");
    rig_does(g, 200, OP_UPDATE, "role/web/secret-id", "{\"cidr_list\":\"10.0.7.7/32\"}");
    rig_refuses(g, 400, "cidr_list: \"10.0.7.7/31\" is not within the role's networks", OP_UPDATE,
                "role/web/secret-id", "{\"cidr_list\":\"10.0.7.7/31\"}");
}

static void a_secret_id_is_looked_up_and_destroyed(void **state)
{
    struct rig *g = *state;
    char *accessor;
    cleanup_free char *id = secret_id(g, "{\"num_uses\":7}", &accessor);
    cleanup_free char *by_id = xasprintf("{\"secret_id\":\"%s\"}", id);
    cleanup_free char *by_accessor = xasprintf("{\"secret_id_accessor\":\"%s\"}", accessor);

    free(accessor);
    rig_does(g, 200, OP_UPDATE, "role/web/secret-id/lookup", by_id);
    assert_int_equal(rig_i64(g, "secret_id_num_uses"), 7);
    assert_null(json_get(g->rq.resp.data, "secret_id"));
    rig_does(g, 200, OP_UPDATE, "role/web/secret-id-accessor/lookup", by_accessor);
    rig_does(g, 204, OP_UPDATE, "role/web/secret-id-accessor/destroy", by_accessor);
    rig_does(g, 404, OP_UPDATE, "role/web/secret-id-accessor/lookup", by_accessor);
    rig_does(g, 204, OP_UPDATE, "role/web/secret-id/lookup", by_id);
}

static void a_secret_id_of_your_own(void **state)
{
    struct rig *g = *state;

    rig_does(g, 200, OP_UPDATE, "role/web/custom-secret-id", "{\"secret_id\":\"mine\"}");
    rig_refuses(g, 400, "SecretID is already registered", OP_UPDATE, "role/web/custom-secret-id",
                "{\"secret_id\":\"mine\"}");
    rig_login(g, "login", "{\"role_id\":\"web-id\",\"secret_id\":\"mine\"}");
}

static void one_setting_changes_nothing_else(void **state)
{
    struct rig *g = *state;

    rig_does(g, 204, OP_UPDATE, "role/web/token-ttl",
             "{\"token_ttl\":90,\"token_policies\":\"root-like\",\"bind_secret_id\":true}");
    rig_does(g, 200, OP_READ, "role/web", NULL);
    assert_int_equal(rig_i64(g, "token_ttl"), 90);
    assert_text(json_get(g->rq.resp.data, "token_policies")->first->text, "web");
    rig_does(g, 200, OP_READ, "role/web/token-ttl", NULL);
    assert_int_equal(rig_i64(g, "token_ttl"), 90);
    rig_does(g, 204, OP_DELETE, "role/web/token-ttl", NULL);
    rig_does(g, 200, OP_READ, "role/web", NULL);
    assert_int_equal(rig_i64(g, "token_ttl"), 0);
    rig_does(g, 404, OP_READ, "role/web/nothing-of-it", NULL);
}

static void something_always_stands_before_the_token(void **state)
{
    static const char refused[] = "at least one constraint should be enabled on the role";
    struct rig *g = *state;

    rig_refuses(g, 400, refused, OP_UPDATE, "role/web", "{\"bind_secret_id\":false}");
    rig_refuses(g, 400, refused, OP_UPDATE, "role/web",
                "{\"bind_secret_id\":false,\"token_bound_cidrs\":[]}");
    rig_refuses(g, 400, "error parsing 'secret_id_bound_cidrs': \"x\" is no CIDR block", OP_UPDATE,
                "role/web", "{\"secret_id_bound_cidrs\":\"x\"}");
    rig_does(g, 204, OP_UPDATE, "role/web",
             "{\"bind_secret_id\":false,\"bound_cidr_list\":\"10.0.0.0/24\"}");
    rig_refuses(g, 400, refused, OP_DELETE, "role/web/secret-id-bound-cidrs", NULL);
    rig_login(g, "login", "{\"role_id\":\"web-id\"}");
    rig_from("10.0.9.1");
    rig_refuses(g, 400, "source address \"10.0.9.1\" unauthorized by CIDR restrictions on the role",
                OP_UPDATE, "login", "{\"role_id\":\"web-id\"}");
}

static void a_role_id_is_of_one_role(void **state)
{
    struct rig *g = *state;

    rig_refuses(g, 400, "the role ID is already in use", OP_UPDATE, "role/other",
                "{\"role_id\":\"web-id\"}");
    rig_refuses(g, 400, "missing role_id", OP_UPDATE, "role/web", "{\"role_id\":\"\"}");
    rig_does(g, 204, OP_UPDATE, "role/web/role-id", "{\"role_id\":\"new-id\"}");
    rig_refuses(g, 400, "invalid role or secret ID", OP_UPDATE, "login",
                "{\"role_id\":\"web-id\",\"secret_id\":\"y\"}");
    rig_does(g, 204, OP_UPDATE, "role/other", "{\"role_id\":\"web-id\"}");
}

static void a_deleted_role_takes_its_ids_along(void **state)
{
    struct rig *g = *state;
    cleanup_free char *id = secret_id(g, NULL, NULL), *body = login_body(id);
    char *text;

    assert_int_equal(rig_renew(g, "[]", "{\"role_name\":\"web\"}", &text), 0);
    rig_does(g, 204, OP_DELETE, "role/web", NULL);
    rig_refuses(g, 400, "invalid role or secret ID", OP_UPDATE, "login", body);
    assert_int_equal(rig_renew(g, "[]", "{\"role_name\":\"web\"}", &text), 400);
    assert_string_equal(text, "role does not exist during renewal");
    free(text);
    rig_does(g, 204, OP_UPDATE, "role/web", "{\"role_id\":\"web-id\"}");
    rig_refuses(g, 400, "invalid role or secret ID", OP_UPDATE, "login", body);
}

static size_t count_accessors(struct rig *g)
{
    return rig_call(g, OP_LIST, "role/web/secret-id", NULL) == 404
               ? 0
               : json_get(g->rq.resp.data, "keys")->n;
}

/* More than one look takes: those behind the first thousand go too. */
static void expired_secret_ids_go_by_themselves(void **state)
{
    struct rig *g = *state;

    for (int i = 0; i < 1100; i++)
        rig_does(g, 200, OP_UPDATE, "role/web/secret-id", NULL);
    for (int i = 0; i < 50; i++)
        rig_does(g, 200, OP_UPDATE, "role/web/secret-id", "{\"ttl\":10}");
    rig_later(g, 10);
    for (int i = 0; i < 3; i++)
        rig_tick(g);
    assert_int_equal(count_accessors(g), 1100);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(a_role_and_a_secret_id_let_in),
        T(wrong_ids_are_refused),
        T(guesses_of_secret_ids_lock_the_role_id),
        T(uses_are_counted),
        T(a_ttl_may_be_written_with_its_unit),
        T(a_secret_id_gets_no_more_than_its_role_allows),
        T(a_secret_id_is_looked_up_and_destroyed),
        T(a_secret_id_of_your_own),
        T(one_setting_changes_nothing_else),
        T(something_always_stands_before_the_token),
        T(a_role_id_is_of_one_role),
        T(a_deleted_role_takes_its_ids_along),
        T(expired_secret_ids_go_by_themselves),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
