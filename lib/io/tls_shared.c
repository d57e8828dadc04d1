/*
 * Mutual TLS among processes that have the same secret. Each makes the same Ed25519 key pair from
 * it, and accepts only a peer that proves to have that key. Names and dates play no part.
 */
#include <openssl/err.h>

#include "io/tls_internal.h"

#define SUBJECT "stead cluster"

static X509 *self_signed(EVP_PKEY *key)
{
    X509 *cert = X509_new();
    X509_NAME *name = cert ? X509_get_subject_name(cert) : NULL;

    if (name && X509_set_version(cert, X509_VERSION_3) &&
        ASN1_INTEGER_set(X509_get_serialNumber(cert), 1) &&
        X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)SUBJECT, -1, -1, 0) &&
        X509_set_issuer_name(cert, name) &&
        ASN1_TIME_set_string_X509(X509_getm_notBefore(cert), "19700101000000Z") &&
        ASN1_TIME_set_string_X509(X509_getm_notAfter(cert), "99991231235959Z") &&
        X509_set_pubkey(cert, key) && X509_sign(cert, key, NULL))
        return cert;
    X509_free(cert);
    return NULL;
}

/* The handshake itself checks that the peer has the private key of its certificate. */
static int verify_same_key(X509_STORE_CTX *store, void *own)
{
    const EVP_PKEY *key = X509_get0_pubkey(X509_STORE_CTX_get0_cert(store));

    if (key && EVP_PKEY_eq(key, X509_get0_pubkey(own)) == 1)
        return 1;
    X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_UNTRUSTED);
    return 0;
}

int tls_shared_key_context(const uint8_t secret[TLS_SHARED_KEY_BYTES], bool server,
                           struct tls_context **ret, struct err *e)
{
    struct tls_context *c = xcalloc(1, sizeof *c);

    ERR_clear_error();
    *c = (struct tls_context){.server = server, .tls13_only = true, .http1_only = true};
    c->ctx = tls_make_ctx(c);
    EVP_PKEY *key =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, TLS_SHARED_KEY_BYTES);
    X509 *cert = key ? self_signed(key) : NULL;
    bool made =
        cert && SSL_CTX_use_certificate(c->ctx, cert) && SSL_CTX_use_PrivateKey(c->ctx, key);
    X509_free(cert);
    EVP_PKEY_free(key);
    if (!made) {
        tls_context_free(c);
        return tls_error(e, ERR_INTERNAL, "make a certificate from the shared key");
    }
    SSL_CTX_set_mode(c->ctx, SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(c->ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(c->ctx, 0);
    SSL_CTX_set_verify(c->ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_cert_verify_callback(c->ctx, verify_same_key, SSL_CTX_get0_certificate(c->ctx));
    *ret = c;
    return 0;
}
