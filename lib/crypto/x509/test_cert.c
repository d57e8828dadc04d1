#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <openssl/x509.h>

#include "crypto/x509/cert.h"
#include "crypto/x509/name.h"

/* OpenSSL parses and writes back the very bytes: our DER is DER. */
static void certificate_survives_a_round_trip(void **state)
{
    struct slice dns[] = {SLICE_LIT("a.example.com"), SLICE_LIT("*.example.com")};
    struct slice orgs[] = {SLICE_LIT("Zed & Co"), SLICE_LIT("Ä"), SLICE_LIT("Acme")};
    struct slice oids[] = {SLICE_LIT("1.3.6.1.5.5.7.3.1")};
    struct slice urls[] = {SLICE_LIT("http://crl.example.com/x")};
    struct x509_other_san other = {SLICE_LIT("1.3.6.1.4.1.311.20.2.3"), SLICE_LIT("ann@ad")};
    struct x509_ip ip = {{127, 0, 0, 1}, 4};
    EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
    struct x509_signer signer = x509_signer(key, PKEY_EC, 256, 0, false);
    struct pkey_public pub;
    struct x509_cert c = {
        .serial = {0x40, 1},
        .not_before_s = 1700000000,
        .not_after_s = 2600000000,
        .subject = {.cn = SLICE_LIT("a.example.com"),
                    .organization = {orgs, 3},
                    .user_ids = {orgs, 1}},
        .sans = {.dns = {dns, 2},
                 .ips = &ip,
                 .nips = 1,
                 .others = &other,
                 .nothers = 1,
                 .uris = {urls, 1}},
        .key_usage = X509_USAGE_CERT_SIGN | X509_USAGE_CRL_SIGN,
        .eku = {oids, 1},
        .ca = true,
        .max_path_len = 3,
        .policies = &(struct x509_policy){.oid = oids[0]},
        .npolicies = 1,
        .constraints.permitted[X509_SUBTREE_DNS] = {dns, 1},
        .urls = {.issuing = {urls, 1}, .crl = {urls, 1}, .ocsp = {urls, 1}},
    };
    const unsigned char *p;
    unsigned char *again = NULL;
    struct slice der;
    struct arena a;
    X509 *cert;
    int n;

    arena_init(&a, 1 << 20);
    assert_int_equal(pkey_public(&a, key, &pub), 0);
    c.spki = pub.spki;
    c.ski = c.aki = slice_of(pub.ski, sizeof(pub.ski));
    assert_int_equal(x509_cert_build(&a, &c, &signer, &der), 0);
    p = der.p;
    cert = d2i_X509(NULL, &p, (long)der.n);
    assert_non_null(cert);
    assert_int_equal(X509_get_ext_count(cert), 10);
    assert_int_equal(X509_verify(cert, key), 1);
    assert_int_equal(X509_NAME_entry_count(X509_get_subject_name(cert)), 5);
    /* From the parsed parts, not from a copy that was kept. */
    assert_true(i2d_re_X509_tbs(cert, NULL) > 0);
    n = i2d_X509(cert, &again);
    assert_true(slice_eq(der, slice_of(again, (size_t)n)));
    OPENSSL_free(again);
    X509_free(cert);
    EVP_PKEY_free(key);
    arena_deinit(&a);
}

static void ranges_in_constraints_are_checked(void **state)
{
    static const char *const good[] = {"10.0.0.0/8", "10.1.2.3/32", "0.0.0.0/0", "fd00::/128"};
    static const char *const bad[] = {"10.0.0.0",    "10.0.0.0/",   "10.0.0.0/33",
                                      "10.0.0.0/-1", "10.0.0.0/8x", "10.0.0.0/ 8",
                                      "fd00::/129",  "/8",          "10.0.0.0/4294967304"};

    for (size_t i = 0; i < ARRAY_LEN(good); i++)
        assert_null(x509_constraint_check(X509_SUBTREE_IP, slice_str(good[i])));
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_non_null(x509_constraint_check(X509_SUBTREE_IP, slice_str(bad[i])));
}

static void an_address_with_a_nul_is_refused(void **state)
{
    struct x509_ip ip;

    assert_int_equal(x509_ip_parse(SLICE_LIT("10.0.0.1"), &ip), 0);
    assert_int_equal(ip.n, 4);
    assert_memory_equal(ip.bytes, "\12\0\0\1", 4);
    assert_int_equal(x509_ip_parse(SLICE_LIT("10.0.0.1\0x"), &ip), -EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_address_with_a_nul_is_refused),
        cmocka_unit_test(certificate_survives_a_round_trip),
        cmocka_unit_test(ranges_in_constraints_are_checked),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
