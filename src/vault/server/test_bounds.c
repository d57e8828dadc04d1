#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/server/routes_testing.h"

/*
 * A longest life that somebody has set is kept however more is asked for: at the making, by what
 * else is set, and at a renewal.
 */

#define LONG  "\"90000h\""
#define HOUR  3600
#define BOUND "\"1h\""

/* Each route with such a field: what is set there, and how somebody gets something by it. set: the
 * beginning of what is sent, to which the bound is added; NULL: not here, but where it says. */
static const struct way {
    const char *route;
    const char *set_path, *set, *get_path, *get;
    const char *before[2][2]; /* paths and bodies, once */
} ways[] = {
    {"auth/at-userpass0/users/@username", "auth/at-userpass0/users/a", "{\"password\":\"x\",",
     "auth/at-userpass0/login/a",
     "{\"password\":\"x\",\"token_ttl\":" LONG ",\"token_max_ttl\":" LONG ",\"token_period\":" LONG
     "}"},
    {"auth/at-userpass0/users/@username/password"}, /* the same table; these write one thing */
    {"auth/at-userpass0/users/@username/policies"},
    {"auth/at-userpass0/login/@username"}, /* and whoever logs in has no say: see above */
    {"auth/at-approle0/role/:role_name", "auth/at-approle0/role/a",
     "{\"role_id\":\"r\",\"bind_secret_id\":false,\"token_bound_cidrs\":\"127.0.0.0/8\",",
     "auth/at-approle0/login", "{\"role_id\":\"r\"}"},
    {"auth/token/roles/@role_name", "auth/token/roles/a", "{", "auth/token/create/a",
     "{\"ttl\":" LONG ",\"explicit_max_ttl\":" LONG "}"},
    {"auth/token/create", "auth/token/create", "{\"ttl\":" LONG ",", NULL, NULL},
    {"auth/token/create-orphan", "auth/token/create-orphan", "{\"ttl\":" LONG ",", NULL, NULL},
    {"auth/token/create/@role_name",
     "auth/token/create/open",
     "{\"ttl\":" LONG ",",
     NULL,
     NULL,
     {{"auth/token/roles/open", "{}"}}},
    {"sys/auth/*path",
     "sys/auth/short/tune",
     "{",
     "auth/short/login/a",
     "{\"password\":\"x\"}",
     {{"sys/auth/short", "{\"type\":\"userpass\"}"},
      {"auth/short/users/a", "{\"password\":\"x\",\"token_ttl\":" LONG "}"}}},
    {"auth/at-approle0/role/:role_name/:setting"}, /* one of the role's, written alone */
    {"at-pki0/roles/:name",
     "at-pki0/roles/a",
     "{\"allow_any_name\":true,\"key_type\":\"ec\",",
     "at-pki0/issue/a",
     "{\"common_name\":\"a.b\",\"ttl\":" LONG "}",
     {{"at-pki0/root/generate/internal",
       "{\"common_name\":\"r\",\"key_type\":\"ec\",\"ttl\":\"90000h\"}"}}},
    {"at-pki0/roles/:name", "at-pki0/roles/b", "{\"allow_any_name\":true,\"key_type\":\"ec\",",
     "at-pki0/issue/b", "{\"common_name\":\"a.b\",\"not_after\":\"2035-01-01T00:00:00Z\"}"},
    /* The same fields and functions as users of userpass (auth/params.h); a login takes more. */
    {"auth/at-aws0/role/:role"},
    {"auth/at-cert0/certs/:name"},
    {"auth/at-github0/config"},
    {"auth/at-ldap0/config"},
    {"auth/at-jwt0/role/:name"},
    {"auth/at-oidc0/role/:name"},
    {"auth/at-kubernetes0/role/:name"},
    /* tests/vault/test_database.py, with a database. */
    {"at-database0/roles/:name"},
    /* tests/vault/test_ldap.py */
    {"at-ldap0/role/*name"},
    {"at-ldap0/library/:name"},
    /* tests/peers/test_peer_vault_engines.py */
    {"at-kubernetes0/roles/:name"},
    /* tests/vault/test_acme.py */
    {"at-pki0/config/acme"},
    /* engine/ssh/test_ssh_decide.c */
    {"at-ssh0/roles/@role"},
    /* Leases of secrets: the same bound as tokens of sys/auth. */
    {"sys/mounts/*path"},
};

/* What else may be set there, that would give more. */
static const char *const more[] = {"\"a\":1", "\"token_ttl\":" LONG, "\"ttl\":" LONG,
                                   "\"token_period\":" LONG, "\"period\":" LONG};

static bool is_bound(const char *field)
{
    return strstr(field, "max_ttl") || strstr(field, "max_lease_ttl");
}

/* Seconds of a token, or of a certificate. */
static int64_t life(struct world *w)
{
    int64_t end = json_get_i64(data(w), "expiration", 0);

    return end ? end - (int64_t)(clock_wall_ns(&clock_system) / NS_PER_S)
               : json_get_i64(json_get(w->body, "auth"), "lease_duration", -1);
}

/* Whether it was set; refusing is as good. */
static bool check_one(struct world *w, const struct way *way, const char *field, const char *with)
{
    const char *set = text(arena_fmt(&w->arena, "%s\"%s\":" BOUND ",%s}", way->set, field, with));

    if (call(w, w->root, "POST", way->set_path, set) >= 300)
        return false;
    if (way->get_path)
        assert_int_equal(call(w, w->root, "POST", way->get_path, way->get), 200);
    if (life(w) <= 0 || life(w) > HOUR)
        fail_msg("%s with %s gives %lld s", way->set_path, set, (long long)life(w));
    const char *token = auth_member(w, "client_token");
    const char *renew =
        text(arena_fmt(&w->arena, "{\"token\":\"%s\",\"increment\":" LONG "}", token));
    if (*token && (call(w, w->root, "POST", "auth/token/renew", renew) != 200 || life(w) > HOUR))
        fail_msg("%s with %s is renewed to %lld s", way->set_path, set, (long long)life(w));
    return true;
}

static void check_way(struct world *w, const struct way *way, const char *field)
{
    size_t good = 0;

    for (size_t i = 0; i < 2 && way->before[i][0]; i++)
        (void)call(w, w->root, "POST", way->before[i][0], way->before[i][1]);
    for (size_t i = 0; i < ARRAY_LEN(more); i++) {
        /* Who may renew for ever is bounded by the explicit maximum alone, as the originals. */
        bool for_ever = strstr(more[i], "period") && !strstr(field, "explicit");
        good += !for_ever && check_one(w, way, field, more[i]);
    }
    if (!good)
        fail_msg("%s with %s cannot be set: %d", way->set_path, field, w->status);
}

static void check_bound(struct world *w, const struct place *p, const struct route *r)
{
    const char *shown = text(arena_fmt(&w->arena, "%s%s", p->base, r->pattern));

    for (const struct field *f = r->fields; r->write && f && f->name; f++) {
        size_t found = 0;
        for (size_t i = 0; is_bound(f->name) && i < ARRAY_LEN(ways); i++) {
            if (strcmp(ways[i].route, shown) != 0)
                continue;
            found++;
            if (ways[i].set)
                check_way(w, &ways[i], f->name);
        }
        if (is_bound(f->name) && !found)
            fail_msg("%s: who keeps to %s? Say so in the table", shown, f->name);
    }
}

static void a_longest_life_is_kept_by_every_way(void **state)
{
    visit_all(*state, true, check_bound);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_longest_life_is_kept_by_every_way, set_up_all, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
