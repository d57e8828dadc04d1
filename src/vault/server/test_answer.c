#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"
#include "vault/server/answer.h"

static struct arena arena;
static struct request rq;

static void begin(void)
{
    arena_deinit(&arena);
    arena_init(&arena, 1 << 20);
    rq = (struct request){.arena = &arena, .id = "11111111-2222-4333-8444-555555555555"};
}

static void body_is(const char *text)
{
    struct slice b = answer_body(&rq);

    assert_string_equal(b.p ? (const char *)arena_dup(&arena, b.p, b.n) : "", text);
}

static void an_envelope_has_upstreams_order(void **state)
{
    begin();
    out_cstr(&rq, "z", "<&>");
    out_i64(&rq, "a", 1);
    rq.resp.lease_id = slice_str("kv/1");
    rq.resp.renewable = true;
    rq.resp.lease_duration_s = 60;
    req_warn(&rq, "careful %d", 1);
    body_is("{\"request_id\":\"11111111-2222-4333-8444-555555555555\",\"lease_id\":\"kv/1\","
            "\"renewable\":true,\"lease_duration\":60,"
            "\"data\":{\"z\":\"\\u003c\\u0026\\u003e\",\"a\":1},\"wrap_info\":null,"
            "\"warnings\":[\"careful 1\"],\"auth\":null,\"mount_type\":\"\"}\n");
    begin();
    body_is("{\"request_id\":\"11111111-2222-4333-8444-555555555555\",\"lease_id\":\"\","
            "\"renewable\":false,\"lease_duration\":0,\"data\":null,\"wrap_info\":null,"
            "\"warnings\":null,\"auth\":null,\"mount_type\":\"\"}\n");
}

static void a_login_shows_its_token(void **state)
{
    struct slice policies[] = {SLICE_LIT("default"), SLICE_LIT("dev")};
    struct auth auth = {
        .client_token = SLICE_LIT("hvs.1"),
        .accessor = SLICE_LIT("acc"),
        .policies = policies,
        .npolicies = 1,
        .all_policies = policies,
        .nall_policies = 2,
        .identity_policies = policies + 1,
        .nidentity_policies = 1,
        .ttl_s = 30,
        .renewable = true,
        .entity_id = SLICE_LIT("e"),
        .num_uses = 2,
    };

    begin();
    rq.resp.auth = &auth;
    body_is("{\"request_id\":\"11111111-2222-4333-8444-555555555555\",\"lease_id\":\"\","
            "\"renewable\":false,\"lease_duration\":0,\"data\":null,\"wrap_info\":null,"
            "\"warnings\":null,\"auth\":{\"client_token\":\"hvs.1\",\"accessor\":\"acc\","
            "\"policies\":[\"default\",\"dev\"],\"token_policies\":[\"default\"],"
            "\"identity_policies\":[\"dev\"],\"metadata\":null,\"lease_duration\":30,"
            "\"renewable\":true,\"entity_id\":\"e\",\"token_type\":\"service\",\"orphan\":false,"
            "\"mfa_requirement\":null,\"num_uses\":2},\"mount_type\":\"\"}\n");
}

/* What is wrapped must not stand beside its wrapping. */
static void a_wrapped_answer_shows_nothing_else(void **state)
{
    struct auth auth = {.client_token = SLICE_LIT("secret-token")};
    struct wrap_info wrap = {.token = SLICE_LIT("hvs.w"),
                             .accessor = SLICE_LIT("wa"),
                             .creation_path = SLICE_LIT("secret/a"),
                             .wrapped_accessor = SLICE_LIT("ta"),
                             .ttl_s = 60,
                             .created_ns = 1690000000 * NS_PER_S};

    begin();
    out_cstr(&rq, "a", "secret-data");
    rq.resp.auth = &auth;
    rq.resp.lease_id = slice_str("l");
    rq.resp.renewable = rq.resp.top_level_too = true;
    rq.resp.lease_duration_s = 9;
    rq.resp.wrap = &wrap;
    body_is("{\"request_id\":\"\",\"lease_id\":\"\",\"renewable\":false,\"lease_duration\":0,"
            "\"data\":null,\"wrap_info\":{\"token\":\"hvs.w\",\"accessor\":\"wa\",\"ttl\":60,"
            "\"creation_time\":\"2023-07-22T04:26:40Z\",\"creation_path\":\"secret/a\","
            "\"wrapped_accessor\":\"ta\"},\"warnings\":null,\"auth\":null,\"mount_type\":\"\"}\n");
}

static void the_body_follows_the_status(void **state)
{
    begin();
    rq.resp.status = 204;
    out_cstr(&rq, "a", "b");
    body_is("");
    rq.resp.status = 304; /* health's codes are the caller's choice */
    body_is("");
    begin();
    rq.resp.status = 404;
    body_is("{\"errors\":[]}\n");
    begin();
    req_fail(&rq, 400, "one");
    req_fail(&rq, 400, "<two>");
    out_cstr(&rq, "half", "done"); /* of a handler that failed later */
    body_is("{\"errors\":[\"one\",\"\\u003ctwo\\u003e\"]}\n");
    begin();
    rq.resp.bare = true;
    out_bool(&rq, "sealed", true);
    body_is("{\"sealed\":true}\n");
    begin();
    rq.resp.raw_type = "text/plain";
    rq.resp.raw = slice_str("as it is");
    body_is("as it is");
    begin();
    rq.resp.top_level_too = true;
    out_cstr(&rq, "k", "v");
    struct slice b = answer_body(&rq);
    assert_non_null(memmem(b.p, b.n, ",\"mount_type\":\"\",\"k\":\"v\"}", 25));
}

static void a_404_may_have_a_body_of_its_own(void **state)
{
    begin();
    rq.resp.status = 404;
    out_null(&rq, "data");
    struct slice b = answer_body(&rq);
    assert_non_null(memmem(b.p, b.n, "\"data\":{\"data\":null}", 20));
    begin();
    rq.resp.status = 404;
    req_warn(&rq, "wrong path");
    b = answer_body(&rq);
    assert_non_null(memmem(b.p, b.n, "\"warnings\":[\"wrong path\"]", 25));
}

static int teardown(void **state)
{
    arena_deinit(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_envelope_has_upstreams_order),
        cmocka_unit_test(a_login_shows_its_token),
        cmocka_unit_test(a_wrapped_answer_shows_nothing_else),
        cmocka_unit_test(the_body_follows_the_status),
        cmocka_unit_test(a_404_may_have_a_body_of_its_own),
    };

    return cmocka_run_group_tests(tests, NULL, teardown);
}
