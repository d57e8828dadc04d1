#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/server/routes_testing.h"

/* By a policy, not by the handler. */
static bool is_refused(struct world *w, const char *token, const char *method, const char *path,
                       const char *body)
{
    static const char by_policy[] = "1 error occurred:\n\t* permission denied\n\n";
    int status = call(w, token, method, path, body);
    const struct json *errors = json_get(w->body, "errors");

    return status == 403 && errors && errors->first && slice_eq_str(errors->first->text, by_policy);
}

#define ALL "[\"create\",\"read\",\"update\",\"patch\",\"delete\",\"list\",\"sudo\"]"

static size_t walked;

static void try_names(struct world *w, const struct place *p, const struct route *r)
{
    static const char *const words[] = {"boss", "Boss", "bOSS"};
    bool any_case = false;
    const char *denied = path_for(w, p, r, "Boss", &any_case);

    if (!any_case)
        return;
    walked++;
    const char *rules = text(arena_fmt(&w->arena,
                                       "path \"*\" { capabilities = " ALL " }\n"
                                       "path \"%s*\" { capabilities = [\"deny\"] }",
                                       denied));
    const char *token = token_with(w, rules, "");
    for (size_t m = 0; m < ARRAY_LEN(methods); m++)
        for (size_t i = 0; i < ARRAY_LEN(words) && has_method(r, m); i++) {
            const char *path = path_for(w, p, r, words[i], &any_case);
            if (!is_refused(w, token, methods[m], path, "{}"))
                fail_msg("%s %s is not refused by a deny for %s*: %d", methods[m], path, denied,
                         w->status);
        }
    if (is_refused(w, token, "GET", path_for(w, p, r, "other", &any_case), ""))
        fail_msg("%s* denies too much", denied);
}

static void a_deny_holds_for_every_spelling_of_a_name(void **state)
{
    walked = 0;
    visit_all(*state, false, try_names);
    assert_true(walked >= 20);
}

/*
 * Whether two spellings are one name is what the handler makes of them, not what the table says.
 */

/* A thing under a name, so that it can be asked for under another: how it is made. */
static const struct {
    const char *route, *body; /* NULL: it cannot be made under a name of ours */
} things[] = {
    {"sys/config/auditing/request-headers/*header", "{}"},
    {"sys/policies/acl/*name", "{\"policy\":\"path \\\"a\\\" {policy=\\\"read\\\"}\"}"},
    {"sys/policy/*name", "{\"policy\":\"path \\\"a\\\" {policy=\\\"read\\\"}\"}"},
    {"sys/policies/password/:name",
     "{\"policy\":\"length = 20\\nrule \\\"charset\\\" {charset = \\\"abcdefgh\\\"}\"}"},
    {"sys/mounts/*path", "{\"type\":\"kv\"}"},
    {"sys/auth/*path", "{\"type\":\"userpass\"}"},
    {"sys/quotas/rate-limit/:name", "{\"rate\":1000000}"},
    {"sys/config/ui/headers/:header", "{\"values\":\"a\"}"},
    {"sys/loggers/:name", NULL},
    {"sys/plugins/catalog/:type/:name", NULL},
    {"cubbyhole/*path", "{\"a\":1}"},
    {"identity/entity/name/*name", "{}"},
    {"identity/entity/id/:id", NULL},
    {"identity/group/name/*name", "{}"},
    {"identity/group/id/:id", NULL},
    {"identity/entity-alias/id/:id", NULL},
    {"identity/alias/id/:id", NULL},
    {"identity/persona/id/:id", NULL},
    {"identity/group-alias/id/:id", NULL},
    {"identity/mfa/method/totp/:method_id", NULL},
    {"identity/mfa/login-enforcement/:name",
     "{\"mfa_method_ids\":\"METHOD\",\"auth_method_types\":\"userpass\"}"},
    {"identity/oidc/key/:name", "{\"algorithm\":\"EdDSA\"}"},
    {"identity/oidc/role/:name", "{\"key\":\"Aa1\"}"},
    {"identity/oidc/client/:name", "{\"key\":\"Aa1\"}"},
    {"identity/oidc/assignment/:name", "{}"},
    {"identity/oidc/scope/:name", "{}"},
    {"identity/oidc/provider/:name", "{}"},
    {"identity/oidc/provider/:name/authorize", NULL},
    {"identity/oidc/provider/:name/userinfo", NULL},
    {"auth/token/roles/@role_name", "{}"},
    {"auth/token/lookup/*urltoken", NULL},
    {"auth/token/lookup-accessor/*urlaccessor", NULL},
    {"at-kv1/*path", "{\"a\":1}"},
    {"at-kv2/data/*path", "{\"data\":{\"a\":1}}"},
    {"at-kv2/metadata/*path", "{}"},
    {"at-kv2/*path", NULL},
    {"at-transit0/keys/:name", "{}"},
    {"at-totp0/keys/@name", "{\"generate\":true,\"issuer\":\"a\",\"account_name\":\"b\"}"},
    {"at-totp0/code/@name", NULL},
    {"at-database0/config/:name",
     "{\"plugin_name\":\"postgresql-database-plugin\",\"verify_connection\":false,"
     "\"connection_url\":\"postgresql:///x\"}"},
    {"at-database0/roles/:name", "{\"db_name\":\"a\",\"creation_statements\":\"b\"}"},
    {"at-database0/static-roles/:name", NULL},
    {"at-postgresql0/roles/:name", "{\"sql\":\"a\"}"},
    {"at-aws0/roles/@name", "{\"credential_type\":\"iam_user\"}"},
    {"at-aws0/creds/@name", NULL},
    {"at-aws0/sts/@name", NULL},
    {"at-aws0/static-roles/@name", NULL},
    {"auth/at-aws0/config/sts/:account_id", "{\"sts_role\":\"a\"}"},
    {"auth/at-aws0/role/:role", "{\"bound_iam_principal_arn\":\"arn:aws:iam::1:*\"}"},
    {"at-kubernetes0/roles/:name",
     "{\"allowed_kubernetes_namespaces\":\"a\",\"service_account_name\":\"b\"}"},
    {"at-ldap0/role/*name", "{\"creation_ldif\":\"dn: o=a\",\"deletion_ldif\":\"dn: o=a\"}"},
    {"at-ldap0/static-role/*name", NULL},
    {"at-ldap0/library/:name", NULL},
    {"at-pki0/roles/:name", "{}"},
    {"at-pki0/issuer/:issuer_ref", NULL},
    {"at-pki0/key/:key_ref", NULL},
    {"at-pki0/acme/mgmt/account/keyid/:keyid", NULL},
    {"auth/at-app-id0/map/:map/*key", "{\"value\":\"a\"}"},
    {"auth/at-approle0/role/:role_name", "{}"},
    {"auth/at-approle0/role/:role_name/:setting", NULL},
    {"auth/at-userpass0/users/@username", "{\"password\":\"a\"}"},
    {"auth/at-cert0/certs/:name", NULL},
    {"auth/at-cert0/crls/:name", NULL},
    {"auth/at-github0/map/:map/:key", "{\"value\":\"a\"}"},
    {"auth/at-jwt0/role/:name",
     "{\"role_type\":\"jwt\",\"user_claim\":\"a\",\"bound_subject\":\"b\"}"},
    {"auth/at-ldap0/groups/*name", "{}"},
    {"auth/at-ldap0/users/*name", "{}"},
    {"at-ssh0/roles/@role", "{\"key_type\":\"ca\",\"allow_user_certificates\":true}"},
    {"at-terraform-state0/state/*name", NULL},
    {"at-terraform-state0/lock/*name", NULL},
    {"at-terraform-state0/rules/*name", "{}"},
    {"at-terraform-state0/webhooks/*name", "{\"url\":\"http://a\",\"ui_address\":\"http://b\"}"},
    {"auth/at-kubernetes0/role/:name",
     "{\"bound_service_account_names\":\"a\",\"bound_service_account_namespaces\":\"b\"}"},
    {"auth/at-oidc0/role/:name",
     "{\"role_type\":\"jwt\",\"user_claim\":\"a\",\"bound_subject\":\"b\"}"},
};

static const char *thing_path(struct world *w, const struct place *p, const struct route *r,
                              const char *word)
{
    const char *colon = strpbrk(r->pattern, ":@*");
    const char *map = strstr(r->pattern, "map/:map/");

    if (map)
        return text(arena_fmt(&w->arena, "%smap/%s/%s", p->base,
                              strstr(p->base, "github") ? "teams" : "app-id", word));
    return text(
        arena_fmt(&w->arena, "%s%.*s%s", p->base, (int)(colon - r->pattern), r->pattern, word));
}

static const char *body_of(struct world *w, const char *body)
{
    const char *method = strstr(body, "METHOD");

    if (!method)
        return body;
    assert_int_equal(call(w, w->root, "POST", "identity/mfa/method/totp", "{\"issuer\":\"a\"}"),
                     200);
    struct slice id = json_get_str(data(w), "method_id");
    return text(arena_fmt(&w->arena, "%.*s%.*s%s", (int)(method - body), body, (int)id.n, text(id),
                          method + strlen("METHOD")));
}

static void try_thing(struct world *w, const struct place *p, const struct route *r)
{
    const char *shown = text(arena_fmt(&w->arena, "%s%s", p->base, r->pattern));
    const char *made, *other;
    size_t i = 0;

    if (!r->read || !r->write || !strpbrk(r->pattern, ":@*"))
        return;
    while (i < ARRAY_LEN(things) && strcmp(things[i].route, shown) != 0)
        i++;
    if (i == ARRAY_LEN(things))
        fail_msg("%s: how is a thing made there? Say so in the table", shown);
    if (!things[i].body)
        return;
    made = thing_path(w, p, r, "Aa1");
    other = thing_path(w, p, r, "aA1");
    if (call(w, w->root, "POST", made, body_of(w, things[i].body)) >= 300)
        fail_msg("%s cannot be made: %d", made, w->status);
    assert_int_equal(call(w, w->root, "GET", made, ""), 200);
    bool one = call(w, w->root, "GET", other, "") == 200;
    const char *token = token_with(w,
                                   text(arena_fmt(&w->arena,
                                                  "path \"*\" { capabilities = " ALL " }\n"
                                                  "path \"%s\" { capabilities = [\"deny\"] }",
                                                  made)),
                                   "");
    if (is_refused(w, token, "GET", other, "") != one)
        fail_msg("%s and %s are %s, but a rule for one holds %s", made, other,
                 one ? "one thing" : "two things", one ? "not for the other" : "for the other");
}

static void names_are_one_where_the_handler_finds_them_so(void **state)
{
    visit_all(*state, false, try_thing);
}

/*
 * Parameters.
 */

/* What a rule denies, and other ways to send it. */
static const struct {
    enum field_type type;
    const char *denied, *sent[3];
} spellings[] = {
    {F_STR, "\"5\"", {"5"}},
    {F_LOWER, "\"admin\"", {"\"ADMIN\""}},
    {F_NAME, "\"Admin\"", {"\"aDMIN\""}},
    {F_BOOL, "true", {"\"1\"", "1", "\"T\""}},
    {F_INT, "5", {"\"+5\"", "5.0"}},
    {F_SECONDS, "\"1h\"", {"3600", "\"60m\""}},
    {F_TIME, "\"2001-09-09T01:46:40Z\"", {"1000000000", "\"1000000000\""}},
    {F_LIST, "\"a\"", {"\"b, a\"", "[\"b\",\"a\"]"}},
    {F_NAMES, "\"admin\"", {"\"b,ADMIN\"", "[\"b\",\" Admin\"]"}},
    {F_WORDS, "\"admin\"", {"\"b, ADMIN\""}},
    {F_KV, "\"a=b\"", {"{\"c\":\"d\",\"a\":\"b\"}", "[\"a=b\"]"}},
};

static bool is_in_path(const struct route *r, const char *name)
{
    const char *at = strstr(r->pattern, name);

    return at && at > r->pattern && strchr(":@*", at[-1]);
}

static void try_field(struct world *w, const char *path, const struct field *f)
{
    const char *names[] = {f->name, f->newer};
    size_t s = 0;

    while (s < ARRAY_LEN(spellings) && spellings[s].type != f->type)
        s++;
    if (s == ARRAY_LEN(spellings)) /* values of any kind, which have one spelling */
        return;
    for (size_t n = 0; n < ARRAY_LEN(names) && names[n]; n++) {
        const char *rules = text(arena_fmt(&w->arena,
                                           "path \"*\" { capabilities = " ALL "\n"
                                           "denied_parameters = { \"%s\" = [%s] } }",
                                           names[n], spellings[s].denied));
        const char *token = token_with(w, rules, ",\"no_default_policy\":true");
        for (size_t i = 0; i < ARRAY_LEN(spellings[s].sent) && spellings[s].sent[i]; i++) {
            const char *value = spellings[s].sent[i];
            /* Of a key that stands twice the handler gets the last, and so must the rule. */
            const char *bodies[] = {
                text(arena_fmt(&w->arena, "{\"%s\":%s}", f->name, value)),
                text(arena_fmt(&w->arena, "{\"%s\":null,\"%s\":%s}", f->name, f->name, value))};
            for (size_t b = 0; b < ARRAY_LEN(bodies); b++)
                if (!is_refused(w, token, "POST", path, bodies[b]))
                    fail_msg("%s with %s is let through by %s", path, bodies[b], rules);
        }
        walked++;
    }
}

static void try_fields(struct world *w, const struct place *p, const struct route *r)
{
    bool any_case = false;

    if (r->precheck) /* refuses first, for what no caller gets */
        return;
    for (const struct field *f = r->fields; r->write && !r->free_form && f && f->name; f++)
        if (!is_in_path(r, f->name))
            try_field(w, path_for(w, p, r, "x1", &any_case), f);
}

static void a_denied_value_is_denied_however_it_is_sent(void **state)
{
    walked = 0;
    visit_all(*state, false, try_fields);
    assert_true(walked >= 1000);
}

static void what_is_allowed_is_what_the_handler_gets(void **state)
{
    static const struct {
        const char *allowed, *body;
        bool refused;
    } cases[] = {
        {"\"token_policies\" = [\"dev*\"]", "\"token_policies\":\"dev,admin\"", true},
        {"\"token_policies\" = [\"dev*\"]", "\"token_policies\":\"dev,DEV2\"", false},
        {"\"token_policies\" = [\"dev\", \"ops\"]", "\"token_policies\":\"ops, dev\"", false},
        {"\"token_policies\" = [\"dev,ops\"]", "\"token_policies\":\"dev,ops\"", false},
        {"\"token_policies\" = [\"dev,ops\"]", "\"token_policies\":\"dev\"", true},
        {"\"token_policies\" = [\"dev\"], \"*\" = []", "\"policies\":\"admin\"", true},
        {"\"token_policies\" = [\"dev\"], \"*\" = []", "\"policies\":\"dev\"", false},
        {"\"token_ttl\" = [\"1h\"]", "\"token_ttl\":3600", false},
        {"\"token_ttl\" = [\"1h\"]", "\"token_ttl\":\"2h\"", true},
        {"\"token_ttl\" = [\"*m\"]", "\"token_ttl\":\"5m\"", false},
        {"\"token_ttl\" = [\"*m\"]", "\"token_ttl\":\"5h\"", true},
        {"\"token_no_default_policy\" = [false]", "\"token_no_default_policy\":\"0\"", false},
        {"\"token_no_default_policy\" = [false]", "\"token_no_default_policy\":\"1\"", true},
        {"\"token_no_default_policy\" = [false]", "\"token_no_default_policy\":null", false},
    };
    struct world *w = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *rules =
            text(arena_fmt(&w->arena,
                           "path \"auth/at-userpass0/users/*\" { capabilities = " ALL "\n"
                           "allowed_parameters = { \"password\" = [], %s } }",
                           cases[i].allowed));
        const char *body = text(arena_fmt(&w->arena, "{\"password\":\"x\",%s}", cases[i].body));
        if (is_refused(w, token_with(w, rules, ""), "POST", "auth/at-userpass0/users/a", body) !=
            cases[i].refused)
            fail_msg("%s with %s: %d", cases[i].allowed, body, w->status);
    }
}

static void a_quota_counts_every_spelling(void **state)
{
    struct world *w = *state;

    assert_int_equal(call(w, w->root, "POST", "sys/quotas/rate-limit/ann",
                          "{\"path\":\"auth/at-userpass0/login/Ann\",\"rate\":2,"
                          "\"interval\":\"1h\"}"),
                     204);
    assert_int_equal(call(w, "", "POST", "auth/at-userpass0/login/ann", "{\"password\":\"a\"}"),
                     400);
    assert_int_equal(call(w, "", "POST", "auth/at-userpass0/login/ANN", "{\"password\":\"a\"}"),
                     400);
    assert_int_equal(call(w, "", "POST", "auth/at-userpass0/login/aNn", "{\"password\":\"a\"}"),
                     429);
    assert_int_equal(call(w, "", "POST", "auth/at-userpass0/login/bob", "{\"password\":\"a\"}"),
                     400);
}

static void capabilities_are_told_as_they_hold(void **state)
{
    struct world *w = *state;
    const char *token = token_with(w,
                                   "path \"auth/at-userpass0/users/*\" { policy = \"write\" }\n"
                                   "path \"auth/at-userpass0/users/Boss\" { policy = \"deny\" }",
                                   "");

    assert_int_equal(call(w, token, "POST", "sys/capabilities-self",
                          "{\"path\":\"auth/at-userpass0/users/boss\"}"),
                     200);
    assert_true(slice_eq_str(json_get(data(w), "capabilities")->first->text, "deny"));
}

int main(void)
{
#define TEST(fn) cmocka_unit_test_setup_teardown(fn, set_up_all, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_deny_holds_for_every_spelling_of_a_name),
        TEST(names_are_one_where_the_handler_finds_them_so),
        TEST(a_denied_value_is_denied_however_it_is_sent),
        TEST(what_is_allowed_is_what_the_handler_gets),
        TEST(a_quota_counts_every_spelling),
        TEST(capabilities_are_told_as_they_hold),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
