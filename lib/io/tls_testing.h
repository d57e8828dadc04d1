/*
 * tls_testing: certificates for the tests of TLS, made in a folder of the test's own. Included
 * after cmocka, once a program.
 */
#ifndef IO_TLS_TESTING_H
#define IO_TLS_TESTING_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/file.h"
#include "crypto/pem.h"
#include "crypto/x509/issue.h"
#include "crypto/x509/read.h"

static char dir[] = "/tmp/test_tls.XXXXXX";

static inline bool tls_test_dir_make(void)
{
    return mkdtemp(dir);
}

static inline int tls_test_dir_remove(void **state)
{
    return file_remove_all(AT_FDCWD, dir);
}

static inline const char *path(const char *name)
{
    static char paths[8][128];
    static unsigned next;
    char *p = paths[next++ % ARRAY_LEN(paths)];

    snprintf(p, sizeof paths[0], "%s/%s", dir, name);
    return p;
}

struct identity {
    EVP_PKEY *key;
    X509 *cert;
};

static inline void save(const char *name, const char *suffix, struct slice pem)
{
    cleanup_free char *file = xasprintf("%s/%s%s", dir, name, suffix);
    cleanup_close int fd = open(file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    assert_true(pem.n > 0);
    assert_int_equal(file_write_fd(fd, pem), 0);
}

/* Splits a list at its commas. text may be NULL. */
static inline struct slice_list split_list(struct arena *a, const char *text)
{
    struct slice_list list = {arena_alloc(a, (slice_str(text).n + 1) * sizeof(struct slice)), 0};

    while (text && *text) {
        size_t n = strcspn(text, ",");
        list.v[list.n++] = slice_of(text, n);
        text += n + (text[n] == ',');
    }
    return list;
}

/* Parses "DNS:a.example,IP:127.0.0.1". */
static inline struct x509_sans parse_sans(struct arena *a, const char *text)
{
    struct slice_list all = split_list(a, text);
    struct x509_sans sans = {.dns.v = all.v, .ips = arena_alloc(a, all.n * sizeof *sans.ips)};

    for (size_t i = 0; i < all.n; i++)
        if (slice_starts(all.v[i], SLICE_LIT("DNS:")))
            sans.dns.v[sans.dns.n++] = slice_skip(all.v[i], 4);
        else
            assert_int_equal(x509_ip_parse(slice_skip(all.v[i], 3), &sans.ips[sans.nips++]), 0);
    return sans;
}

/* Makes NAME.crt and NAME.key. The issuer signs the certificate, which is self-signed if that is
 * NULL. It is a CA if it is self-signed or its serial number is 0. use is "serverAuth,clientAuth",
 * one of the two, or NULL for any use. */
static inline struct identity make_for(const char *name, const char *alt, const char *use,
                                       int serial, const struct identity *issuer)
{
    struct identity id = {.key = pkey_generate(PKEY_EC, 256)};
    struct pkey_public public;
    struct slice der;
    struct arena a;

    arena_init(&a, 1 << 20);
    struct x509_cert cert = {
        .not_before_s = time(NULL) - 60,
        .not_after_s = time(NULL) + 3600,
        .subject.cn = slice_str(name),
        .sans = parse_sans(&a, alt),
        .eku = split_list(&a, use),
        .ca = !issuer || serial == 0,
        .basic_constraints = true,
        .max_path_len = -1,
    };
    put_be32(cert.serial + sizeof cert.serial - 4, (uint32_t)serial);
    for (size_t i = 0; i < cert.eku.n; i++)
        cert.eku.v[i] = slice_str(slice_eq_str(cert.eku.v[i], "serverAuth") ? X509_EKU_SERVER_AUTH
                                                                            : X509_EKU_CLIENT_AUTH);
    assert_int_equal(pkey_public(&a, id.key, &public), 0);
    assert_int_equal(issuer ? x509_issue(&a, &cert, &public, issuer->cert, issuer->key, &der)
                            : x509_self_sign(&a, &cert, id.key, &der),
                     0);
    id.cert = x509_read_der(der);
    save(name, ".crt", pem_encode(&a, PEM_LABEL_CERTIFICATE, der));
    save(name, ".key", pkey_pem(&a, id.key, PKEY_PKCS8));
    arena_deinit(&a);
    return id;
}

static inline struct identity make(const char *name, const char *alt, int serial,
                                   const struct identity *issuer)
{
    return make_for(name, alt, NULL, serial, issuer);
}

static inline void free_identity(struct identity id)
{
    EVP_PKEY_free(id.key);
    X509_free(id.cert);
}

/* Writes crl.pem, whose next update is due in the given number of seconds. */
static inline void make_crl(const struct identity *ca, const struct identity *revoked, long next_s)
{
    X509_CRL *crl = X509_CRL_new();
    X509_REVOKED *r = X509_REVOKED_new();
    ASN1_TIME *t = ASN1_TIME_new();

    X509_CRL_set_version(crl, X509_CRL_VERSION_2);
    X509_CRL_set_issuer_name(crl, X509_get_subject_name(ca->cert));
    X509_gmtime_adj(t, -7200);
    X509_CRL_set1_lastUpdate(crl, t);
    X509_REVOKED_set_revocationDate(r, t);
    X509_gmtime_adj(t, next_s);
    X509_CRL_set1_nextUpdate(crl, t);
    X509_REVOKED_set_serialNumber(r, X509_get_serialNumber(revoked->cert));
    X509_CRL_add0_revoked(crl, r);
    X509_CRL_sign(crl, ca->key, EVP_sha256());
    FILE *f = fopen(path("crl.pem"), "w");
    assert(f);
    assert_int_equal(PEM_write_X509_CRL(f, crl), 1);
    assert_int_equal(fclose(f), 0);
    ASN1_TIME_free(t);
    X509_CRL_free(crl);
}

#endif
