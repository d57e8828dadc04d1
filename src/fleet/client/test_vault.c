/* Unsealing, against a model of vault that its TPM may unseal between any two requests. */
#include "fleet/client/vault.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <openssl/x509.h>

#include "fleet/backup/root_token.h"
#include "fleet/client/https.h"

#define THRESHOLD 3
#define NEVER     (-1)

static struct model {
    int requests, unseals_itself_at, progress;
    bool is_unsealed, has_wrong_share;
    bool is_slow; /* Once unsealed, it still says for a while that it is sealed. */
    const char *refused_path, *refusal; /* Each PUT to that path gets that message. */
} vault;

static const char *take(const struct json *body)
{
    if (json_get_bool(body, "reset", false)) {
        vault.progress = 0;
        return vault.is_unsealed ? "vault is unsealed" : NULL;
    }
    if (vault.is_unsealed) {
        vault.progress = 0;
        return NULL;
    }
    vault.has_wrong_share |= !slice_eq_str(json_get_str(body, "key"), "right");
    if (++vault.progress < THRESHOLD)
        return NULL;
    vault.progress = 0;
    vault.is_unsealed = !vault.has_wrong_share;
    return vault.has_wrong_share ? "invalid key" : NULL;
}

int __wrap_https_send(struct fleet *f, const struct https_request *rq, struct json **ret,
                      struct err *e);
int __wrap_cert_cache_read(const char *path, X509 **ret);
const char *__wrap_cert_fingerprint(struct fleet *f, const X509 *cert);
int __wrap_fleet_lock_shared(const char *name, unsigned wait_ms, struct err *e);
void __wrap_fleet_unlock_shared(const int *lock);

int __wrap_https_send(struct fleet *f, const struct https_request *rq, struct json **ret,
                      struct err *e)
{
    vault.is_unsealed |= vault.requests++ == vault.unseals_itself_at;
    const char *refusal = rq->body ? take(rq->body) : NULL;

    if (rq->body && vault.refused_path && strcmp(rq->path, vault.refused_path) == 0)
        refusal = vault.refusal;
    *ret = json_obj(&f->a);
    if (refusal) {
        json_set_cstr(*ret, "errors", json_arr(&f->a));
        json_add(json_get(*ret, "errors"), json_cstr(&f->a, refusal));
        return 400;
    }
    json_set_cstr(*ret, "initialized", json_bool(&f->a, true));
    json_set_cstr(*ret, "sealed", json_bool(&f->a, !vault.is_unsealed || vault.is_slow));
    json_set_cstr(*ret, "t", json_i64(&f->a, THRESHOLD));
    json_set_cstr(*ret, "progress", json_i64(&f->a, vault.progress));
    return 200;
}

int __wrap_cert_cache_read(const char *path, X509 **ret)
{
    *ret = NULL;
    return 0;
}

const char *__wrap_cert_fingerprint(struct fleet *f, const X509 *cert)
{
    return "";
}

int __wrap_fleet_lock_shared(const char *name, unsigned wait_ms, struct err *e)
{
    return 0;
}

void __wrap_fleet_unlock_shared(const int *lock)
{
}

static int try_shares(const char *share, int unseals_itself_at, bool is_slow)
{
    cleanup_fleet struct fleet f;
    struct err e = {0};

    fleet_init(&f);
    f.self.name = f.self.key = "a";
    vault = (struct model){.unseals_itself_at = unseals_itself_at, .is_slow = is_slow};
    struct json *shares = json_arr(&f.a);
    for (int i = 0; i < THRESHOLD; i++)
        json_add(shares, json_cstr(&f.a, share));
    return vault_try_shares(&f, shares, &e);
}

static void only_the_right_shares_unseal(void **state)
{
    assert_int_equal(try_shares("right", NEVER, false), 0);
    assert_true(vault.is_unsealed);
    assert_int_equal(try_shares("wrong", NEVER, false), ERR_USAGE);
    assert_false(vault.is_unsealed);
}

/* The requests are the status, the reset and the shares. Before the last share, nobody can tell. */
static void a_vault_that_unseals_itself_neither_refuses_nor_proves_the_shares(void **state)
{
    for (int request = 0; request < 2 + THRESHOLD - 1; request++) {
        assert_int_equal(try_shares("right", request, false), VAULT_UNSEALED);
        assert_int_equal(try_shares("wrong", request, false), VAULT_UNSEALED);
        assert_int_equal(try_shares("right", request, true), ERR_UNAVAILABLE);
    }
}

/* Only ERR_USAGE says that the shares are wrong. The messages are those of src/vault/seal. */
static void an_interrupted_root_generation_is_not_taken_for_wrong_shares(void **state)
{
    static const struct {
        const char *path, *refusal;
        int result;
    } cases[] = {
        {"/v1/sys/generate-root/attempt", "root generation already in progress", ERR_UNAVAILABLE},
        {"/v1/sys/generate-root/update", "no root generation in progress", ERR_UNAVAILABLE},
        {"/v1/sys/generate-root/update", "incorrect nonce supplied", ERR_UNAVAILABLE},
        {"/v1/sys/generate-root/update", "invalid key", ERR_USAGE},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_fleet struct fleet f;
        struct err e = {0};
        fleet_init(&f);
        f.self.name = f.self.key = "a";
        vault = (struct model){
            .is_unsealed = true, .refused_path = cases[i].path, .refusal = cases[i].refusal};
        struct json *shares = json_arr(&f.a);
        json_add(shares, json_cstr(&f.a, "any"));
        assert_int_equal(root_token_make(&f, shares, &e), cases[i].result);
        assert_non_null(strstr(e.msg, cases[i].refusal));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_right_shares_unseal),
        cmocka_unit_test(a_vault_that_unseals_itself_neither_refuses_nor_proves_the_shares),
        cmocka_unit_test(an_interrupted_root_generation_is_not_taken_for_wrong_shares),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
