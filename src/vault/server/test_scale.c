/* What is large costs a request nothing: counted in bytes of its arena, reads of the store and
 * OpenSSL's allocations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "crypto/x509/read.h"
#include "vault/core/go_text.h"
#include "vault/server/way_testing.h"
#include "vault/store/metrics.h"
#include "vault/store/store_internal.h"
#include "vault/token/lease_store.h"

#define SMALL    (32 * 1024) /* bytes of a request that has decrypted nothing large */
#define FMT(...) text(arena_fmt(&w->arena, __VA_ARGS__))

static _Thread_local size_t allocations;

static void *counted_malloc(size_t n, const char *file, int line)
{
    allocations++;
    return malloc(n);
}

static void must(struct world *w, const char *method, const char *path, const char *body)
{
    allocations = 0;
    if (call(w, w->root, method, path, body) >= 300)
        fail_msg("%s: %d", path, w->status);
}

static const char *got(struct world *w, const char *name)
{
    struct slice s = json_get_str(data(w), name);

    return FMT("%.*s", (int)s.n, text(s));
}

static void a_large_group_costs_its_members_nothing(void **state)
{
    enum { MEMBERS = 15000 };
    struct world *w = *state;
    cleanup_buf struct buf ids;

    log_in(w);
    const char *token = auth_member(w, "client_token"), *ann = auth_member(w, "entity_id");
    buf_init(&ids, 1 << 20);
    for (int i = 1; i < MEMBERS; i++) {
        must(w, "PUT", "identity/entity", "{}");
        buf_printf(&ids, "\"%s\",", got(w, "id"));
    }
    const char *body =
        FMT("{\"policies\":\"staff\",\"member_entity_ids\":[%.*s\"%s\"]}", (int)ids.n, ids.p, ann);
    must(w, "PUT", "identity/group/name/staff", body);
    assert_uint_in_range(w->used, 0, MEMBERS * 1500);
    uint64_t reads = metric_time_read(TIME_BARRIER_GET).count;
    must(w, "PUT", "identity/group/name/staff", body);
    assert_uint_in_range(metric_time_read(TIME_BARRIER_GET).count - reads, 0, 20);

    for (int i = 0; i < 2; i++)
        assert_int_equal(call(w, token, "GET", "auth/token/lookup-self", ""), 200);
    assert_int_equal(json_get(data(w), "identity_policies")->n, 1);
    assert_uint_in_range(w->used, 0, SMALL);
    assert_int_equal(call(w, "", "PUT", "auth/userpass/login/ann", "{\"password\":\"x\"}"), 200);
    assert_uint_in_range(w->used, 0, 2 * SMALL);

    w->pooled = true;
    must(w, "DELETE", FMT("identity/entity/id/%s", ann), "");
    assert_int_equal(w->lane, POOL_LONG);
    must(w, "GET", "identity/group/name/staff", "");
    assert_int_equal(json_get(data(w), "member_entity_ids")->n, MEMBERS - 1);
}

static void a_large_policy_is_read_once(void **state)
{
    struct world *w = *state;
    cleanup_buf struct buf rules;

    buf_init(&rules, 1 << 20);
    for (int i = 0; i < 10000; i++)
        buf_printf(&rules, "path \"secret/+/application-%d/*\" { capabilities = [\"read\"] }\n", i);
    const char *token = token_with(w, FMT("%.*s", (int)rules.n, rules.p), "");
    assert_int_equal(call(w, token, "GET", "secret/a/application-x/b", ""), 403);
    assert_int_equal(call(w, token, "GET", "secret/a/application-7/b", ""), 404);
    assert_uint_in_range(w->used, 0, SMALL);
}

static void only_the_version_in_use_is_read(void **state)
{
    struct world *w = *state;
    size_t rotating[2], signing[2];
    const char *first = NULL;

    must(w, "PUT", "sys/mounts/transit", "{\"type\":\"transit\"}");
    must(w, "PUT", "transit/keys/k", "{\"type\":\"ecdsa-p256\"}");
    for (int i = 0; i < 40; i++) {
        must(w, "PUT", "transit/keys/k/rotate", "");
        rotating[i > 1] = allocations;
        must(w, "PUT", "transit/sign/k", "{\"input\":\"aGk=\"}");
        signing[i > 1] = allocations;
        first = first ? first : got(w, "signature");
    }
    assert_uint_in_range(rotating[1], 1, 2 * rotating[0]);
    assert_uint_in_range(signing[1], 1, 2 * signing[0]);
    must(w, "PUT", "transit/verify/k", FMT("{\"input\":\"aGk=\",\"signature\":\"%s\"}", first));
    assert_true(json_get_bool(data(w), "valid", false));
}

static void a_backup_is_read_in_all_its_versions(void **state)
{
    struct world *w = *state;
    struct slice plain;
    struct json *backup;

    must(w, "PUT", "sys/mounts/transit", "{\"type\":\"transit\"}");
    must(w, "PUT", "transit/keys/k",
         "{\"type\":\"ed25519\",\"exportable\":true,\"allow_plaintext_backup\":true}");
    must(w, "PUT", "transit/keys/k/rotate", "");
    must(w, "GET", "transit/backup/k", "");
    assert_int_equal(text_base64(&w->arena, json_get_str(data(w), "backup"), &plain), 0);
    assert_int_equal(json_parse(&w->arena, plain, &backup, NULL), 0);
    struct json *oldest = json_get(json_get(backup, "policy"), "versions")->first;
    for (int damaged = 0; damaged < 2; damaged++) {
        struct slice sent = text_to_base64(&w->arena, json_text(&w->arena, backup));
        call(w, w->root, "PUT", FMT("transit/restore/k%d", damaged),
             FMT("{\"backup\":\"%.*s\"}", (int)sent.n, text(sent)));
        assert_int_equal(w->status, damaged ? 400 : 204);
        json_set_cstr(oldest, "key", json_cstr(&w->arena, "AAAA"));
    }
}

static void issue(struct world *w, int n)
{
    must(w, "PUT", "sys/mounts/pki", "{\"type\":\"pki\"}");
    must(w, "PUT", "pki/root/generate/internal", "{\"common_name\":\"ca\",\"key_type\":\"ec\"}");
    must(w, "PUT", "pki/roles/r",
         "{\"allow_any_name\":true,\"key_type\":\"ec\",\"ttl\":\"1h\",\"generate_lease\":true}");
    while (n--)
        must(w, "PUT", "pki/issue/r", "{\"common_name\":\"a\"}");
}

/* A list's number counts how many were built. */
static void assert_crl(struct world *w, int entries, int number)
{
    must(w, "GET", "pki/cert/crl", "");
    X509_CRL *crl = x509_read_crl_pem(slice_str(got(w, "certificate")));
    assert_non_null(crl);
    ASN1_INTEGER *n = X509_CRL_get_ext_d2i(crl, NID_crl_number, NULL, NULL);

    assert_int_equal(sk_X509_REVOKED_num(X509_CRL_get_REVOKED(crl)), entries);
    assert_int_equal(ASN1_INTEGER_get(n), number);
    ASN1_INTEGER_free(n);
    X509_CRL_free(crl);
}

static void revocations_that_wait_go_into_one_list(void **state)
{
    struct world *w = *state;

    issue(w, 400);
    must(w, "PUT", "sys/leases/revoke-prefix/pki", "{\"sync\":true}");
    assert_uint_in_range(allocations, 0, 400 * 20); /* reading one certificate takes hundreds */
    assert_crl(w, 400, 2);
    assert_crl(w, 400, 2);
    must(w, "GET", "pki/crl/pem", "");
    assert_uint_in_range(w->used, 0, 400 * 20); /* half of the list */
}

static void no_revocation_waits_for_ever(void **state)
{
    struct world *w = *state;

    issue(w, 1);
    must(w, "PUT", "sys/leases/revoke-prefix/pki", "{\"sync\":true}");
    vault_tick(w->v);
    must(w, "PUT", "pki/issue/r", "{\"common_name\":\"a\"}");
    must(w, "PUT", "pki/revoke", FMT("{\"serial_number\":\"%s\"}", got(w, "serial_number")));
    must(w, "PATCH", "pki/issuer/default", "{\"usage\":\"issuing-certificates\"}");
    assert_crl(w, 2, 3);
    must(w, "PATCH", "pki/issuer/default", "{\"usage\":\"issuing-certificates,crl-signing\"}");
    must(w, "PUT", "pki/issue/r", "{\"common_name\":\"a\"}");
    must(w, "PUT", "sys/leases/revoke-prefix/pki", "{\"sync\":true}");
    assert_int_equal(call(w, w->root, "DELETE", "pki/key/default", ""), 400); /* it is in use */
    assert_crl(w, 3, 5); /* The fourth list was built when crl-signing came back. */
}

static int as_earlier_versions_wrote(struct request *rq, void *id)
{
    struct lease *l;

    assert_int_equal(lease_get(rq, *(struct slice *)id, &l), 0);
    struct lease old = *l;
    struct json *internal = json_clone(rq->arena, l->internal);
    assert_true(json_remove(internal, SLICE_LIT("issuer_id")));
    assert_true(json_remove(internal, SLICE_LIT("not_after")));
    old.internal = internal;
    return lease_save(rq, &old, l);
}

static void a_lease_that_knows_only_the_serial_revokes(void **state)
{
    struct world *w = *state;

    issue(w, 1);
    struct slice id = json_get_str(w->body, "lease_id");
    assert_int_equal(vault_internal(w->v, as_earlier_versions_wrote, &id), 0);
    must(w, "PUT", "sys/leases/revoke-prefix/pki", "{\"sync\":true}");
    assert_crl(w, 1, 2);
}

static void what_computes_long_leaves_the_quick_lane(void **state)
{
    static const struct {
        enum pool_lane lane;
        const char *method, *path, *body;
    } steps[] = {
        {POOL_SLOW, "PUT", "auth/userpass/login/ann", "{\"password\":\"x\"}"},
        {POOL_QUICK, "PUT", "sys/mounts/transit", "{\"type\":\"transit\"}"},
        {POOL_SLOW, "PUT", "transit/keys/rsa", "{\"type\":\"rsa-2048\",\"exportable\":true}"},
        {POOL_LONG, "PUT", "transit/sign/rsa", "{\"input\":\"aGk=\"}"},
        {POOL_LONG, "GET", "transit/export/signing-key/rsa", ""},
        {POOL_LONG, "PUT", "transit/keys/p384", "{\"type\":\"ecdsa-p384\"}"},
        {POOL_LONG, "PUT", "transit/sign/p384", "{\"input\":\"aGk=\"}"},
        {POOL_QUICK, "PUT", "transit/keys/p256", "{\"type\":\"ecdsa-p256\"}"},
        {POOL_QUICK, "PUT", "transit/sign/p256", "{\"input\":\"aGk=\"}"},
        {POOL_QUICK, "PUT", "transit/encrypt/aes", "{\"plaintext\":\"aGk=\"}"},
        {POOL_QUICK, "PUT", "pki/issue/r", "{\"common_name\":\"a\"}"},
        {POOL_QUICK, "PUT", "sys/leases/revoke-prefix/pki", "{\"sync\":true}"},
        {POOL_LONG, "GET", "pki/crl", ""},
        {POOL_QUICK, "GET", "pki/crl", ""},
        {POOL_SLOW, "PUT", "pki/root/generate/internal",
         "{\"common_name\":\"b\",\"issuer_name\":\"rsa\"}"},
        {POOL_LONG, "PUT", "pki/issuer/rsa/issue/r", "{\"common_name\":\"a\"}"},
        {POOL_LONG, "LIST", "identity/entity/id", ""},
    };
    struct world *w = *state;

    log_in(w);
    issue(w, 0);
    w->pooled = true;
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        must(w, steps[i].method, steps[i].path, steps[i].body);
        if (w->lane != steps[i].lane)
            fail_msg("%s ran in lane %d", steps[i].path, w->lane);
    }
}

/* Another client, who writes each time that a request is about to commit. */
struct rival {
    struct world w;
    const char *path, *body;
    unsigned writes; /* still to come */
    bool writing;
};

static void get_ahead(void *ctx, bool begin)
{
    struct rival *r = ctx;

    if (!begin || r->writing || !r->writes)
        return;
    r->writes--;
    r->writing = true;
    must(&r->w, "PUT", r->path, r->body);
    r->writing = false;
}

/* Bytes that the request holds at its end. */
static size_t put_against(struct world *w, const char *path, const char *body, struct rival rival)
{
    rival.w = *w;
    arena_init(&rival.w.arena, 1 << 20);
    w->store->on_wait = get_ahead;
    w->store->wait_ctx = &rival;
    must(w, "PUT", path, body);
    w->store->on_wait = NULL;
    arena_deinit(&rival.w.arena);
    assert_int_equal(rival.writes, 0);
    return w->used;
}

static void conflicts_cost_no_memory(void **state)
{
    struct world *w = *state;
    const char *body = FMT("{\"data\":{\"v\":\"%060000d\"}}", 7);
    struct rival rival = {.path = "kv/data/a", .body = "{\"data\":{}}"};

    must(w, "PUT", "sys/mounts/kv", "{\"type\":\"kv-v2\"}");
    size_t alone = put_against(w, rival.path, body, rival);
    rival.writes = 50;
    assert_uint_in_range(put_against(w, rival.path, body, rival), alone, 2 * alone + SMALL);
    must(w, "GET", rival.path, "");
    assert_int_equal(json_get_str(json_get(data(w), "data"), "v").n, 60000);
    assert_int_equal(json_get_i64(json_get(data(w), "metadata"), "version", 0), 52);
}

/* Unwrapping is the one thing that changes a request's body. */
static void a_wrapping_token_outlasts_conflicts(void **state)
{
    struct world *w = *state;
    struct rival rival = {
        .path = "sys/mounts/secret/tune", .body = "{\"description\":\"x\"}", .writes = 5};

    w->wrapped = true;
    must(w, "PUT", "sys/wrapping/wrap", "{\"v\":\"inside\"}");
    w->wrapped = false;
    struct slice jwt = json_get_str(json_get(w->body, "wrap_info"), "token");
    put_against(w, "sys/wrapping/unwrap", FMT("{\"token\":\"%.*s\"}", (int)jwt.n, text(jwt)),
                rival);
    assert_string_equal(got(w, "v"), "inside");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_large_group_costs_its_members_nothing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_large_policy_is_read_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_the_version_in_use_is_read, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_backup_is_read_in_all_its_versions, set_up, tear_down),
        cmocka_unit_test_setup_teardown(revocations_that_wait_go_into_one_list, set_up, tear_down),
        cmocka_unit_test_setup_teardown(no_revocation_waits_for_ever, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_lease_that_knows_only_the_serial_revokes, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(what_computes_long_leaves_the_quick_lane, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(conflicts_cost_no_memory, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_wrapping_token_outlasts_conflicts, set_up, tear_down),
    };

    if (!CRYPTO_set_mem_functions(counted_malloc, NULL, NULL))
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
