/* For tests of pki: a mount of its own over a store in memory, and calls on it. */
#ifndef VAULT_ENGINE_PKI_PKI_TESTING_H
#define VAULT_ENGINE_PKI_PKI_TESTING_H

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/clock.h"
#include "crypto/x509/read.h"
#include "vault/core/vault.h"
#include "vault/engine/pki/pki.h"
#include "vault/engine/pki/pki_issuer.h"
#include "vault/store/barrier_testing.h"

#define TEST_NOW_S 1700000000 /* 2023-11-14 */

struct pki_fixture {
    struct vault vault;
    struct mount mount;
    struct clock clock;
    struct clock_manual manual;
    struct arena arena; /* of the last call: its answer is good until the next */
    struct request rq;
};

UNUSED static int pki_setup(void **state)
{
    const struct store_conf conf = {.volatile_ = true};
    struct pki_fixture *f = xcalloc(1, sizeof(*f));

    f->manual.wall_ns = (uint64_t)TEST_NOW_S * NS_PER_S;
    f->clock = clock_manual_use(&f->manual);
    f->vault.clock = &f->clock;
    f->vault.conf.default_ttl_s = f->vault.conf.max_ttl_s = SYSTEM_TTL_S;
    f->mount = (struct mount){.path = SLICE_LIT("pki/"), .engine = &pki_engine};
    assert_int_equal(store_open(&conf, &f->vault.store, NULL), 0);
    f->vault.barrier = open_test_barrier(f->vault.store, 1);
    f->vault.memo = memo_new(1000);
    arena_init(&f->arena, REQUEST_ARENA_BYTES);
    *state = f;
    return 0;
}

UNUSED static int pki_teardown(void **state)
{
    struct pki_fixture *f = *state;

    memo_release(f->vault.memo, &f->rq.held);
    memo_free(f->vault.memo);
    barrier_free(f->vault.barrier);
    store_close(f->vault.store);
    arena_deinit(&f->arena);
    free(f);
    return 0;
}

static inline struct view pki_view(struct pki_fixture *f)
{
    return view_sub(&f->rq.root, "logical/pki/");
}

/* Begins a request; pki_end commits it. */
static inline void pki_begin(struct pki_fixture *f)
{
    memo_release(f->vault.memo, &f->rq.held);
    arena_reset(&f->arena);
    f->rq = (struct request){0};
    assert_int_equal(vault_internal_begin(&f->vault, &f->arena, &f->rq), 0);
    f->rq.mount = &f->mount;
    f->rq.view = pki_view(f);
}

/* Runs op on path with body (JSON text or NULL); what the handler returned. */
UNUSED static int pki_call(struct pki_fixture *f, enum vault_op op, const char *path,
                           const char *body)
{
    struct err e = {0};
    int r;

    pki_begin(f);
    f->rq.op = op;
    f->rq.rest = slice_str(path);
    f->rq.path = arena_fmt(&f->arena, "pki/%s", path);
    if (body)
        assert_int_equal(json_parse_object(&f->arena, slice_str(body), &f->rq.data, &e), 0);
    r = route_resolve(&f->rq, &pki_engine);
    if (r == 0)
        r = route_run(&f->rq);
    return vault_internal_end(&f->rq, r);
}

/* The call works. */
UNUSED static struct json *pki_ok(struct pki_fixture *f, enum vault_op op, const char *path,
                                  const char *body)
{
    int r = pki_call(f, op, path, body);

    if (r != 0)
        print_error("%s: %d %s\n", path, r,
                    f->rq.resp.errors ? (const char *)json_text(&f->arena, f->rq.resp.errors).p
                                      : "");
    assert_int_equal(r, 0);
    return f->rq.resp.data;
}

/* The call is refused with that text. */
UNUSED static void pki_refused(struct pki_fixture *f, enum vault_op op, const char *path,
                               const char *body, const char *text)
{
    assert_int_equal(pki_call(f, op, path, body), REQ_FAILED);
    assert_non_null(f->rq.resp.errors);
    assert_non_null(memmem(f->rq.resp.errors->first->text.p, f->rq.resp.errors->first->text.n, text,
                           strlen(text)));
}

/* A member of the answer, copied out of the arena; the caller frees. */
UNUSED static char *pki_take(struct pki_fixture *f, const char *name)
{
    struct slice s = json_get_str(f->rq.resp.data, name);

    assert_true(s.n > 0);
    return xasprintf("%.*s", (int)s.n, s.p);
}

UNUSED static X509 *pki_x509(const char *pem)
{
    X509 *x = x509_read_pem(slice_str(pem));

    assert_non_null(x);
    return x;
}

/* "a\nb" as it stands in JSON. */
UNUSED static char *pki_escaped(const char *text)
{
    char *out = xmalloc(2 * strlen(text) + 1), *p = out;

    for (; *text; text++) {
        if (*text == '\n')
            *p++ = '\\';
        *p++ = *text == '\n' ? 'n' : *text;
    }
    *p = '\0';
    return out;
}

/* OpenSSL's verdict: X509_V_OK or why not. untrusted and crl may be NULL. */
UNUSED static int pki_verify(X509 *cert, X509 *root, X509 *untrusted, X509_CRL *crl, int purpose,
                             const char *host)
{
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *c = X509_STORE_CTX_new();
    STACK_OF(X509) *between = sk_X509_new_null();
    int verdict;

    X509_STORE_add_cert(store, root);
    if (untrusted)
        sk_X509_push(between, untrusted);
    if (crl) {
        X509_STORE_add_crl(store, crl);
        X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
    }
    X509_STORE_set_flags(store, X509_V_FLAG_X509_STRICT);
    X509_STORE_CTX_init(c, store, cert, between);
    X509_VERIFY_PARAM_set_time(X509_STORE_CTX_get0_param(c), TEST_NOW_S + 1);
    X509_VERIFY_PARAM_set_purpose(X509_STORE_CTX_get0_param(c), purpose);
    if (host)
        X509_VERIFY_PARAM_set1_host(X509_STORE_CTX_get0_param(c), host, 0);
    X509_verify_cert(c);
    verdict = X509_STORE_CTX_get_error(c);
    sk_X509_free(between);
    X509_STORE_CTX_free(c);
    X509_STORE_free(store);
    return verdict;
}

#endif
