/*
 * tls_testing: certificates for the tests of TLS, made in a folder of the test's own. Included
 * after cmocka, once a program.
 */
#ifndef IO_TLS_TESTING_H
#define IO_TLS_TESTING_H

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/util.h"

static char dir[] = "/tmp/test_tls.XXXXXX";

static inline bool tls_test_dir_make(void)
{
    return mkdtemp(dir);
}

static inline int tls_test_dir_remove(void **state)
{
    cleanup_free char *command = xasprintf("rm -r %s", dir);

    return system(command);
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

static inline void extend(X509 *cert, int nid, const char *value)
{
    X509_EXTENSION *ext = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

    assert_non_null(ext);
    X509_add_ext(cert, ext, -1);
    X509_EXTENSION_free(ext);
}

static inline void save_key(EVP_PKEY *key, const char *name)
{
    FILE *f = fopen(path(name), "w");

    PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL);
    fclose(f);
}

static inline void save_cert(X509 *cert, const char *name)
{
    FILE *f = fopen(path(name), "w");

    PEM_write_X509(f, cert);
    fclose(f);
}

/* A certificate NAME.crt with NAME.key, signed by issuer, NULL: by itself. A CA when so or when the
 * serial number is 0. use: what it may be used for, "serverAuth"; NULL: anything. */
static inline struct identity make_for(const char *name, const char *alt, const char *use,
                                       int serial, const struct identity *issuer)
{
    struct identity id = {EVP_EC_gen("P-256"), X509_new()};
    X509_NAME *n = X509_get_subject_name(id.cert);
    char file[64];

    X509_set_version(id.cert, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(id.cert), serial);
    X509_gmtime_adj(X509_getm_notBefore(id.cert), -60);
    X509_gmtime_adj(X509_getm_notAfter(id.cert), 3600);
    X509_set_pubkey(id.cert, id.key);
    X509_NAME_add_entry_by_txt(n, "CN", MBSTRING_ASC, (const void *)name, -1, -1, 0);
    X509_set_issuer_name(id.cert, issuer ? X509_get_subject_name(issuer->cert) : n);
    extend(id.cert, NID_basic_constraints, issuer && serial > 0 ? "CA:FALSE" : "critical,CA:TRUE");
    if (alt)
        extend(id.cert, NID_subject_alt_name, alt);
    if (use)
        extend(id.cert, NID_ext_key_usage, use);
    X509_sign(id.cert, issuer ? issuer->key : id.key, EVP_sha256());
    snprintf(file, sizeof file, "%s.crt", name);
    save_cert(id.cert, file);
    snprintf(file, sizeof file, "%s.key", name);
    save_key(id.key, file);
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

/* crl.pem, whose next update is due in so many seconds. */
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
    PEM_write_X509_CRL(f, crl);
    fclose(f);
    ASN1_TIME_free(t);
    X509_CRL_free(crl);
}

#endif
