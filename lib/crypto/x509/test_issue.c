#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/arena_testing.h"
#include "crypto/pem.h"
#include "crypto/x509/csr.h"
#include "crypto/x509/issue.h"
#include "crypto/x509/read.h"

#define NOW_S 1700000000

static struct x509_cert template_for(const char *cn)
{
    return (struct x509_cert){
        .subject.cn = slice_str(cn), .not_before_s = NOW_S, .not_after_s = NOW_S + 3600};
}

static X509 *make_root(EVP_PKEY *key, bool ca)
{
    struct x509_cert cert = template_for("root");
    struct slice der;

    cert.ca = ca;
    cert.basic_constraints = true;
    cert.key_usage = X509_USAGE_CERT_SIGN | X509_USAGE_CRL_SIGN;
    assert_int_equal(x509_self_sign(&arena, &cert, key, &der), 0);
    return x509_read_der(der);
}

/* Returns OpenSSL's strict verdict on a server's certificate. */
static int verify(X509 *root, X509 *leaf, const char *host, int purpose, time_t at_s)
{
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();

    X509_STORE_add_cert(store, root);
    X509_STORE_CTX_init(ctx, store, leaf, NULL);
    X509_STORE_CTX_set_flags(ctx, X509_V_FLAG_X509_STRICT | X509_V_FLAG_CHECK_SS_SIGNATURE);
    X509_STORE_CTX_set_purpose(ctx, purpose);
    X509_STORE_CTX_set_time(ctx, 0, at_s);
    X509_VERIFY_PARAM_set1_host(X509_STORE_CTX_get0_param(ctx), host, 0);
    X509_verify_cert(ctx);
    int verdict = X509_STORE_CTX_get_error(ctx);
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    return verdict;
}

static void a_ca_of_each_kind_certifies_a_request(void **state)
{
    static const struct {
        enum pkey_kind kind;
        int bits;
    } kinds[] = {{PKEY_EC, 256}, {PKEY_EC, 521}, {PKEY_RSA, 2048}, {PKEY_ED25519, 0}};
    struct slice name = SLICE_LIT("a.example"), usage = SLICE_LIT(X509_EKU_SERVER_AUTH), der;
    const struct x509_csr csr = {
        .subject.cn = SLICE_LIT("asked"), .sans.dns = {&name, 1}, .basic_constraints = true};
    const int server = X509_PURPOSE_SSL_SERVER, client = X509_PURPOSE_SSL_CLIENT;

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        cleanup_pkey EVP_PKEY *ca_key = pkey_generate(kinds[i].kind, kinds[i].bits);
        cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
        cleanup_x509 X509 *ca = make_root(ca_key, true);
        struct x509_cert cert = template_for("member");
        struct x509_request request;

        assert_int_equal(x509_make_csr(&arena, &csr, key, &der), 0);
        struct slice pem = pem_encode(&arena, PEM_LABEL_CSR, der);
        assert_int_equal(x509_csr_read(&arena, pem, &request, NULL), 0);
        assert_true(slice_eq_str(request.subject.cn, "asked"));
        cert.sans = request.sans;
        cert.eku = (struct slice_list){&usage, 1};
        assert_int_equal(x509_issue(&arena, &cert, &request.pub, ca, ca_key, &der), 0);
        cleanup_x509 X509 *leaf = x509_read_der(der);
        assert_int_equal(X509_check_private_key(leaf, key), 1);
        assert_int_equal(X509_check_ca(leaf), 0);
        assert_true(slice_eq_str(x509_common_name(&arena, leaf), "member"));
        assert_int_equal(x509_serial_of(&arena, leaf, ':').n, 3 * X509_SERIAL_BYTES - 1);
        assert_int_not_equal(
            ASN1_INTEGER_cmp(X509_get0_serialNumber(leaf), X509_get0_serialNumber(ca)), 0);
        assert_int_equal(verify(ca, leaf, "a.example", server, NOW_S), X509_V_OK);
        assert_int_equal(verify(ca, leaf, "b.example", server, NOW_S),
                         X509_V_ERR_HOSTNAME_MISMATCH);
        assert_int_equal(verify(ca, leaf, "a.example", client, NOW_S), X509_V_ERR_INVALID_PURPOSE);
        assert_int_equal(verify(ca, leaf, "a.example", server, NOW_S + 3601),
                         X509_V_ERR_CERT_HAS_EXPIRED);
    }
}

static void a_request_with_a_wrong_signature_is_refused(void **state)
{
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    const struct x509_csr csr = {.subject.cn = SLICE_LIT("asked")};
    struct x509_request request;
    struct err e = {0};
    struct slice der;

    assert_int_equal(x509_make_csr(&arena, &csr, key, &der), 0);
    uint8_t *changed = arena_dup(&arena, der.p, der.n);
    changed[der.n - 1] ^= 1;
    assert_int_equal(x509_csr_read(&arena, der, &request, &e), 0);
    assert_int_equal(x509_csr_read(&arena, slice_of(changed, der.n), &request, &e), -EINVAL);
    assert_string_equal(e.msg, "request signature invalid");
    assert_int_equal(ERR_peek_error(), 0);
}

static void only_a_ca_with_its_own_key_issues(void **state)
{
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_EC, 256), *other = pkey_generate(PKEY_EC, 256);
    cleanup_x509 X509 *ca = make_root(key, true), *no_ca = make_root(key, false);
    const struct x509_cert cert = template_for("member");
    struct pkey_public public;
    struct slice der;

    assert_int_equal(pkey_public(&arena, other, &public), 0);
    assert_int_equal(x509_issue(&arena, &cert, &public, ca, other, &der), -EKEYREJECTED);
    assert_int_equal(x509_issue(&arena, &cert, &public, no_ca, key, &der), -EKEYREJECTED);
    assert_int_equal(ERR_peek_error(), 0);
}

static void lifetimes_are_checked(void **state)
{
    static const int64_t bad[][2] = {{NOW_S, NOW_S - 1}, {-1, NOW_S}, {NOW_S, 253402300800}};
    cleanup_pkey EVP_PKEY *key = pkey_generate(PKEY_ED25519, 0);
    struct slice der;

    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        const struct x509_cert cert = {.not_before_s = bad[i][0], .not_after_s = bad[i][1]};
        assert_int_equal(x509_self_sign(&arena, &cert, key, &der), -ERANGE);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_ca_of_each_kind_certifies_a_request),
        cmocka_unit_test(a_request_with_a_wrong_signature_is_refused),
        cmocka_unit_test(only_a_ca_with_its_own_key_issues),
        cmocka_unit_test(lifetimes_are_checked),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
