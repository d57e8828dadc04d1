#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/log.h"
#include "vault/engine/engine_testing.h"
#include "vault/sys/cors.h"
#include "vault/sys/monitor.h"
#include "vault/sys/quota.h"
#include "vault/sys/sys.h"

static int set_up(void **state)
{
    struct rig *g = rig_new(&sys_engine);

    g->vault.quotas = quotas_new();
    g->vault.cors = cors_new();
    g->vault.conf.raw_endpoint = true;
    *state = g;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *g = *state;

    quotas_free(g->vault.quotas);
    cors_free(g->vault.cors);
    rig_free(g);
    return 0;
}

static void has(struct rig *g, const char *key, const char *text)
{
    const struct json *v = json_get(g->rq.resp.data, key);
    cleanup_free char *got = text_of(v ? json_text(&g->arena, v) : slice_str("nothing"));

    assert_string_equal(got, text);
}

/*
 * Raw storage.
 */

static void raw_storage_is_there_only_where_the_settings_allow_it(void **state)
{
    struct rig *g = *state;

    g->vault.conf.raw_endpoint = false;
    rig_refuses(g, 404, "1 error occurred:\n\t* unsupported path\n\n", OP_READ, "raw/a", NULL);
    rig_refuses(g, 404, "1 error occurred:\n\t* unsupported path\n\n", OP_LIST, "raw/", NULL);
}

static void raw_values_come_back_as_put(void **state)
{
    struct rig *g = *state;

    rig_does(g, 204, OP_UPDATE, "raw/a/b", "{\"value\": \"x\"}");
    assert_int_equal(g->rq.op, OP_CREATE);
    rig_does(g, 204, OP_UPDATE, "raw/a/b", "{\"value\": \"y\"}");
    assert_int_equal(g->rq.op, OP_UPDATE);
    rig_does(g, 200, OP_READ, "raw/a/b", NULL);
    has(g, "value", "\"y\"");
    rig_does(g, 200, OP_READ, "raw/a/b", "{\"encoding\": \"base64\"}");
    has(g, "value", "\"eQ==\"");
    rig_does(g, 200, OP_LIST, "raw/", NULL);
    has(g, "keys", "[\"a/\",\"core/\"]");
    rig_does(g, 200, OP_LIST, "raw/a/", NULL);
    has(g, "keys", "[\"b\"]");
    rig_does(g, 204, OP_DELETE, "raw/a/b", NULL);
    rig_does(g, 404, OP_READ, "raw/a/b", NULL);
}

static void raw_bytes_that_are_no_text_need_base64(void **state)
{
    struct rig *g = *state;

    rig_does(g, 204, OP_UPDATE, "raw/a", "{\"value\": \"/w==\", \"encoding\": \"base64\"}");
    rig_refuses(g, 400, "the value is no text: ask with encoding=base64", OP_READ, "raw/a", NULL);
    rig_does(g, 200, OP_READ, "raw/a", "{\"encoding\": \"base64\"}");
    has(g, "value", "\"/w==\"");
    rig_refuses(g, 400, "value is no base64", OP_UPDATE, "raw/a",
                "{\"value\": \"?\", \"encoding\": \"base64\"}");
    rig_refuses(g, 400, "invalid encoding \"hex\": base64, or none", OP_READ, "raw/a",
                "{\"encoding\": \"hex\"}");
}

static void what_opens_the_barrier_is_out_of_raws_reach(void **state)
{
    static const char *const paths[] = {"core/keyring", "core/keyring-mark", "core/seal-config",
                                        "core/hsm/barrier-unseal-keys"};
    struct rig *g = *state;

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        cleanup_free char *path = xasprintf("raw/%s", paths[i]);
        cleanup_free char *read = xasprintf("cannot read '%s'", paths[i]);
        cleanup_free char *write = xasprintf("cannot write '%s'", paths[i]);
        cleanup_free char *delete = xasprintf("cannot delete '%s'", paths[i]);
        rig_refuses(g, 400, read, OP_READ, path, NULL);
        rig_refuses(g, 400, write, OP_UPDATE, path, "{\"value\": \"x\"}");
        rig_refuses(g, 400, delete, OP_DELETE, path, NULL);
    }
}

/*
 * Quotas. No mounts in the rig: rules for everything.
 */

static void a_rule_is_kept_shown_and_taken_away(void **state)
{
    struct rig *g = *state;

    rig_does(g, 404, OP_LIST, "quotas/rate-limit/", NULL);
    rig_does(g, 204, OP_UPDATE, "quotas/rate-limit/all",
             "{\"rate\": 12.5, \"interval\": \"1m\", \"block_interval\": 90}");
    rig_does(g, 200, OP_READ, "quotas/rate-limit/all", NULL);
    has(g, "rate", "12.5");
    has(g, "interval", "60");
    has(g, "block_interval", "90");
    has(g, "path", "\"\"");
    has(g, "type", "\"rate-limit\"");
    rig_does(g, 204, OP_UPDATE, "quotas/rate-limit/all", "{\"rate\": 3}"); /* the rest stays */
    rig_does(g, 200, OP_READ, "quotas/rate-limit/all", NULL);
    has(g, "rate", "3");
    has(g, "interval", "60");
    rig_does(g, 204, OP_UPDATE, "quotas/rate-limit/all", "{\"rate\": 3, \"path\": \"\"}");
    rig_does(g, 200, OP_READ, "quotas/rate-limit/all", NULL);
    has(g, "interval", "1");
    has(g, "block_interval", "0");
    rig_does(g, 200, OP_LIST, "quotas/rate-limit/", NULL);
    has(g, "keys", "[\"all\"]");
    rig_does(g, 204, OP_DELETE, "quotas/rate-limit/all", NULL);
    rig_does(g, 404, OP_READ, "quotas/rate-limit/all", NULL);
}

static void a_rule_that_makes_no_sense_is_refused(void **state)
{
    static const struct {
        const char *body, *why;
    } cases[] = {
        {"{}", "'rate' is invalid"},
        {"{\"rate\": 0}", "'rate' is invalid: above 0"},
        {"{\"rate\": -1}", "'rate' is invalid: above 0"},
        {"{\"rate\": 1e300}", "'rate' is invalid: above 0"},
        {"{\"rate\": \"many\"}", "'rate' is invalid: expected a number"},
        {"{\"rate\": 1, \"interval\": -1}", "'interval' is invalid: expected 1 s to a year"},
        {"{\"rate\": 1, \"block_interval\": -1}",
         "'block_interval' is invalid: expected 0 s to a year"},
    };
    struct rig *g = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        rig_refuses(g, 400, cases[i].why, OP_UPDATE, "quotas/rate-limit/a", cases[i].body);
    rig_does(g, 204, OP_UPDATE, "quotas/rate-limit/a", "{\"rate\": 1}");
    rig_refuses(g, 400, "quota rule with similar properties exists under the name \"a\"", OP_UPDATE,
                "quotas/rate-limit/b", "{\"rate\": 1}");
}

/* A request from that address, as the HTTP front makes it. 0, or the status. */
static int knock(struct rig *g, const char *path, const char *addr, struct quota_headers *h)
{
    static const struct http_request http;
    struct peer peer = {0};

    memcpy(peer.addr, addr, strlen(addr));
    rig_forget(g);
    g->rq = (struct request){.vault = &g->vault,
                             .arena = &g->arena,
                             .http = &http,
                             .peer = &peer,
                             .path = slice_str(path)};
    *h = (struct quota_headers){.n = 0};
    return quotas_check(&g->rq, h) == 0 ? 0 : g->rq.resp.status;
}

static void a_client_past_its_rate_waits_and_others_do_not(void **state)
{
    struct rig *g = *state;
    struct quota_headers h;

    g->time.mono_ns = NS_PER_S;
    rig_does(g, 204, OP_UPDATE, "quotas/rate-limit/all", "{\"rate\": 2, \"interval\": 10}");
    assert_int_equal(knock(g, "secret/a", "10.0.0.1", &h), 0);
    assert_int_equal(h.n, 0);
    assert_int_equal(knock(g, "other/b", "10.0.0.1", &h), 0);
    g->time.mono_ns += 4 * NS_PER_S;
    assert_int_equal(knock(g, "secret/a", "10.0.0.1", &h), 429);
    assert_string_equal((const char *)g->rq.resp.errors->first->text.p,
                        "request path \"secret/a\": rate limit quota exceeded");
    assert_int_equal(h.n, 4);
    assert_string_equal((const char *)h.h[0].name.p, "Retry-After");
    assert_string_equal((const char *)h.h[0].value.p, "6");
    assert_int_equal(knock(g, "secret/a", "10.0.0.2", &h), 0);
    assert_int_equal(knock(g, "sys/health", "10.0.0.1", &h), 0); /* exempt */
    g->time.mono_ns += 6 * NS_PER_S;
    assert_int_equal(knock(g, "secret/a", "10.0.0.1", &h), 0);
}

static void a_changed_rule_counts_anew(void **state)
{
    struct rig *g = *state;
    struct quota_headers h;

    rig_does(g, 204, OP_UPDATE, "quotas/rate-limit/all", "{\"rate\": 1, \"interval\": 100}");
    assert_int_equal(knock(g, "a", "10.0.0.1", &h), 0);
    assert_int_equal(knock(g, "a", "10.0.0.1", &h), 429);
    rig_does(g, 204, OP_UPDATE, "quotas/rate-limit/all", "{\"rate\": 1}");
    assert_int_equal(knock(g, "a", "10.0.0.1", &h), 0);
    rig_does(g, 204, OP_DELETE, "quotas/rate-limit/all", NULL);
    for (int i = 0; i < 5; i++)
        assert_int_equal(knock(g, "a", "10.0.0.1", &h), 0);
}

static void a_rule_written_past_the_checks_does_no_harm(void **state)
{
    struct rig *g = *state;
    struct quota_headers h;

    rig_does(
        g, 204, OP_UPDATE, "raw/sys/quotas",
        "{\"value\": \"{\\\"rules\\\": {\\\"a\\\": {\\\"rate\\\": -5, \\\"interval\\\": 0}}}\"}");
    rig_does(g, 204, OP_UPDATE, "quotas/config", "{}"); /* in force from here on */
    assert_int_equal(knock(g, "a", "10.0.0.1", &h), 0);
    assert_int_equal(knock(g, "a", "10.0.0.1", &h), 429);
}

static void what_holds_for_all_quotas_can_be_set(void **state)
{
    struct rig *g = *state;
    struct quota_headers h;

    rig_does(g, 200, OP_READ, "quotas/config", NULL);
    has(g, "enable_rate_limit_response_headers", "false");
    assert_int_equal(json_get(g->rq.resp.data, "rate_limit_exempt_paths")->n, 7);
    rig_does(g, 204, OP_UPDATE, "quotas/config",
             "{\"rate_limit_exempt_paths\": [\"free/*\"], "
             "\"enable_rate_limit_response_headers\": true}");
    rig_does(g, 204, OP_UPDATE, "quotas/rate-limit/all", "{\"rate\": 2, \"interval\": 100}");
    assert_int_equal(knock(g, "sys/health", "10.0.0.1", &h), 0);
    assert_int_equal(h.n, 3);
    assert_string_equal((const char *)h.h[1].name.p, "X-Ratelimit-Remaining");
    assert_string_equal((const char *)h.h[1].value.p, "1");
    assert_int_equal(knock(g, "free/x", "10.0.0.1", &h), 0);
    assert_int_equal(h.n, 0);
    rig_does(g, 200, OP_READ, "quotas/config", NULL);
    has(g, "rate_limit_exempt_paths", "[\"free/*\"]");
}

/*
 * Pages of other origins.
 */

/* A request with these headers; true: answered before it was looked at. */
static bool visit(struct rig *g, const char *method, const char *origin, const char *asked)
{
    static struct http_request http;

    http = (struct http_request){.method = slice_str(method), .nheaders = asked ? 2 : 1};
    http.headers[0] = (struct http_header){SLICE_LIT("Origin"), slice_str(origin)};
    http.headers[1] =
        (struct http_header){SLICE_LIT("Access-Control-Request-Method"), slice_str(asked)};
    rig_forget(g);
    g->rq = (struct request){.vault = &g->vault, .arena = &g->arena, .http = &http};
    bool answered = cors_answers(&g->vault, &g->rq);
    if (!answered)
        cors_headers(&g->vault, &g->rq);
    return answered;
}

static void assert_header(const struct rig *g, const char *name, const char *value)
{
    const struct response *a = &g->rq.resp;

    for (size_t i = 0; i < a->nheaders; i++)
        if (slice_eq_str(a->headers[i].name, name)) {
            assert_true(slice_eq_str(a->headers[i].value, value));
            return;
        }
    assert_null(value);
}

static void pages_of_other_origins_may_not_call_unless_told(void **state)
{
    struct rig *g = *state;

    assert_false(visit(g, "GET", "https://a", NULL));
    assert_header(g, "Access-Control-Allow-Origin", NULL);
    rig_does(g, 204, OP_UPDATE, "config/cors", "{\"allowed_origins\": [\"https://a\"]}");
    assert_false(visit(g, "GET", "https://A", NULL));
    assert_header(g, "Access-Control-Allow-Origin", "https://A");
    assert_header(g, "Vary", "Origin");
    assert_true(visit(g, "GET", "https://b", NULL));
    assert_int_equal(g->rq.resp.status, 403);
    assert_header(g, "Access-Control-Allow-Origin", NULL);
    rig_does(g, 204, OP_DELETE, "config/cors", NULL);
    assert_false(visit(g, "GET", "https://b", NULL));
    assert_header(g, "Access-Control-Allow-Origin", NULL);
}

static void a_preflight_is_answered_for_the_methods_there_are(void **state)
{
    struct rig *g = *state;

    rig_does(g, 204, OP_UPDATE, "config/cors",
             "{\"allowed_origins\": \"*\", \"allowed_headers\": \"X-Mine\"}");
    assert_true(visit(g, "OPTIONS", "https://x", "LIST"));
    assert_int_equal(g->rq.resp.status, 200);
    assert_header(g, "Access-Control-Allow-Origin", "https://x");
    assert_header(g, "Access-Control-Max-Age", "300");
    assert_header(g, "Access-Control-Allow-Headers",
                  "Content-Type,X-Requested-With,X-Vault-AWS-IAM-Server-ID,X-Vault-MFA,"
                  "X-Vault-No-Request-Forwarding,X-Vault-Wrap-Format,X-Vault-Wrap-TTL,"
                  "X-Vault-Policy-Override,Authorization,X-Vault-Token,X-Mine");
    assert_true(visit(g, "OPTIONS", "https://x", "BREW"));
    assert_int_equal(g->rq.resp.status, 405);
}

static void origins_that_make_no_sense_are_refused(void **state)
{
    struct rig *g = *state;

    rig_refuses(g, 400, "at least one origin or the wildcard must be provided", OP_UPDATE,
                "config/cors", "{}");
    rig_refuses(g, 400, "wildcard must be the only value", OP_UPDATE, "config/cors",
                "{\"allowed_origins\": [\"*\", \"https://a\"]}");
    rig_refuses(g, 400, "origins and headers are printable ASCII", OP_UPDATE, "config/cors",
                "{\"allowed_origins\": [\"https://a\\r\\nX: y\"]}");
}

/*
 * The rest.
 */

static void headers_of_the_interface_are_kept(void **state)
{
    struct rig *g = *state;

    rig_does(g, 404, OP_LIST, "config/ui/headers/", NULL);
    rig_does(g, 204, OP_UPDATE, "config/ui/headers/X-Frame", "{\"values\": [\"a\", \"b\"]}");
    rig_does(g, 200, OP_READ, "config/ui/headers/x-frame", NULL);
    has(g, "value", "\"a\"");
    rig_does(g, 200, OP_READ, "config/ui/headers/x-frame", "{\"multivalue\": true}");
    has(g, "values", "[\"a\",\"b\"]");
    rig_refuses(g, 400, "X-Vault headers cannot be set", OP_UPDATE,
                "config/ui/headers/X-Vault-Token", "{\"values\": \"a\"}");
    rig_does(g, 204, OP_DELETE, "config/ui/headers/x-frame", NULL);
    rig_does(g, 404, OP_READ, "config/ui/headers/x-frame", NULL);
}

static void the_logs_level_can_be_changed_and_had_back(void **state)
{
    struct rig *g = *state;
    enum log_level before = log_get_level();

    rig_does(g, 204, OP_UPDATE, "loggers", "{\"level\": \"Trace\"}");
    assert_int_equal(log_get_level(), LOG_DEBUG);
    rig_does(g, 200, OP_READ, "loggers/core", NULL);
    has(g, "core", "\"debug\"");
    rig_refuses(g, 400, "invalid level provided: \"loud\": trace, debug, info, warn or error",
                OP_UPDATE, "loggers", "{\"level\": \"loud\"}");
    rig_refuses(g, 400, "level is required", OP_UPDATE, "loggers", "{}");
    rig_refuses(g, 404, "logger \"x\" not found", OP_READ, "loggers/x", NULL);
    rig_refuses(g, 404, "logger \"x\" not found", OP_UPDATE, "loggers/x", "{\"level\": \"info\"}");
    rig_does(g, 204, OP_UPDATE, "loggers/policy", "{\"level\": \"error\"}");
    rig_does(g, 200, OP_READ, "loggers", NULL);
    has(g, "policy", "\"error\"");
    has(g, "core", "\"debug\"");
    rig_does(g, 204, OP_DELETE, "loggers/policy", NULL);
    rig_does(g, 200, OP_READ, "loggers/policy", NULL);
    has(g, "policy", "\"debug\"");
    rig_does(g, 204, OP_DELETE, "loggers", NULL);
    assert_int_equal(log_get_level(), before);
}

static void the_log_is_heard_by_who_monitors_it(void **state)
{
    struct rig *g = *state;
    cleanup_buf struct buf b;

    buf_init(&b, STREAM_PIECE_BYTES);
    rig_refuses(g, 400, "unknown log level: expected trace, debug, info, warn or error", OP_READ,
                "monitor", "{\"log_level\": \"loud\"}");
    rig_refuses(g, 400, "unknown log format: expected standard or json", OP_READ, "monitor",
                "{\"log_format\": \"xml\"}");
    rig_does(g, 204, OP_READ, "monitor", "{\"log_level\": \"debug\", \"log_format\": \"json\"}");
    struct stream_source *s = g->rq.stream;
    log_debug("core", "heard");
    assert_int_equal(s->read(s, &b), 0);
    assert_non_null(strstr(buf_cstr(&b), "\"msg\":\"heard\"}\n"));
    buf_clear(&b);
    assert_int_equal(s->read(s, &b), 0);
    assert_int_equal(b.n, 0);
    for (size_t i = 0; i < MONITOR_BYTES / 50; i++)
        log_debug("core", "more than it can hold");
    bool told = false;
    for (int i = 0; i < 2; i++) {
        buf_clear(&b);
        assert_int_equal(s->read(s, &b), 0);
        told = told || memmem(b.p, b.n, "lines dropped", 13);
    }
    assert_true(told);
    barrier_seal(g->vault.barrier);
    assert_int_equal(s->read(s, &b), 1);
    request_stream_drop(&g->rq);
}

static void plugins_are_built_in_and_stay_so(void **state)
{
    struct rig *g = *state;

    rig_does(g, 200, OP_READ, "plugins/catalog", NULL);
    has(g, "database",
        "[\"mysql-aurora-database-plugin\",\"mysql-database-plugin\",\"mysql-legacy-database-"
        "plugin\","
        "\"mysql-rds-database-plugin\",\"postgresql-database-plugin\"]");
    rig_does(g, 200, OP_READ, "plugins/catalog/secret/kv", NULL);
    has(g, "builtin", "true");
    rig_does(g, 404, OP_READ, "plugins/catalog/secret/system", NULL);
    rig_does(g, 404, OP_READ, "plugins/catalog/auth/kv", NULL);
    rig_refuses(g, 400, "\"x\" is not a supported plugin type: auth, database or secret", OP_LIST,
                "plugins/catalog/x/", NULL);
    rig_refuses(
        g, 400,
        "plugins are built into this server: none can be registered, replaced or taken away",
        OP_UPDATE, "plugins/catalog/secret/mine", "{\"command\": \"mine\"}");
    rig_refuses(g, 400, "plugin or mounts must be provided, and not both", OP_UPDATE,
                "plugins/reload/backend", "{}");
    rig_does(g, 200, OP_UPDATE, "plugins/reload/backend", "{\"plugin\": \"kv\"}");
}

static void raft_speaks_only_where_the_storage_is_called_so(void **state)
{
    struct rig *g = *state;

    rig_refuses(g, 404, "1 error occurred:\n\t* unsupported path\n\n", OP_READ,
                "storage/raft/configuration", NULL);
    g->vault.conf.storage_type = "raft";
    rig_does(g, 200, OP_READ, "storage/raft/configuration", NULL);
    assert_int_equal(json_get(json_get(g->rq.resp.data, "config"), "servers")->n, 1);
    rig_does(g, 200, OP_READ, "storage/raft/autopilot/state", NULL);
    has(g, "failure_tolerance", "0");
    has(g, "healthy", "true");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(raw_storage_is_there_only_where_the_settings_allow_it),
        TEST(raw_values_come_back_as_put),
        TEST(raw_bytes_that_are_no_text_need_base64),
        TEST(what_opens_the_barrier_is_out_of_raws_reach),
        TEST(a_rule_is_kept_shown_and_taken_away),
        TEST(a_rule_that_makes_no_sense_is_refused),
        TEST(a_client_past_its_rate_waits_and_others_do_not),
        TEST(a_changed_rule_counts_anew),
        TEST(a_rule_written_past_the_checks_does_no_harm),
        TEST(what_holds_for_all_quotas_can_be_set),
        TEST(pages_of_other_origins_may_not_call_unless_told),
        TEST(a_preflight_is_answered_for_the_methods_there_are),
        TEST(origins_that_make_no_sense_are_refused),
        TEST(headers_of_the_interface_are_kept),
        TEST(the_logs_level_can_be_changed_and_had_back),
        TEST(the_log_is_heard_by_who_monitors_it),
        TEST(plugins_are_built_in_and_stay_so),
        TEST(raft_speaks_only_where_the_storage_is_called_so),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
