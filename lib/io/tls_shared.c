/*
 * Mutual TLS among processes that have the same secrets. Each makes the same Ed25519 key pair from
 * a secret, and a certificate's serial number says from which. Names and dates play no part.
 */
#include <openssl/err.h>

#include "io/tls_internal.h"

#define SUBJECT "stead cluster"

static EVP_PKEY *key_of(const struct tls_shared_keys *keys, uint32_t number)
{
    uint8_t secret[TLS_SHARED_KEY_BYTES];
    EVP_PKEY *key =
        keys->secret(keys->ctx, number, secret)
            ? EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, sizeof secret)
            : NULL;

    explicit_bzero(secret, sizeof secret);
    return key;
}

static X509 *self_signed(EVP_PKEY *key, uint32_t number)
{
    X509 *cert = X509_new();
    X509_NAME *name = cert ? X509_get_subject_name(cert) : NULL;

    if (name && X509_set_version(cert, X509_VERSION_3) &&
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), number) &&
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
static int verify_shared_key(X509_STORE_CTX *store, void *context)
{
    const struct tls_context *c = context;
    X509 *cert = X509_STORE_CTX_get0_cert(store);
    const EVP_PKEY *shown = X509_get0_pubkey(cert);
    uint64_t number = 0;
    bool readable = shown && ASN1_INTEGER_get_uint64(&number, X509_get0_serialNumber(cert)) &&
                    number <= UINT32_MAX;
    bool is_own = number == c->shared.own;
    EVP_PKEY *other = readable && !is_own ? key_of(&c->shared, (uint32_t)number) : NULL;
    const EVP_PKEY *expected = is_own ? SSL_CTX_get0_privatekey(c->ctx) : other;
    bool good = readable && expected && EVP_PKEY_eq(shown, expected) == 1;

    EVP_PKEY_free(other);
    if (!good)
        X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_UNTRUSTED);
    return good;
}

int tls_shared_key_context(const struct tls_shared_keys *keys, bool server,
                           struct tls_context **ret, struct err *e)
{
    struct tls_context *c = xcalloc(1, sizeof *c);

    ERR_clear_error();
    *c = (struct tls_context){
        .server = server, .tls13_only = true, .http1_only = true, .shared = *keys};
    c->ctx = tls_make_ctx(c);
    EVP_PKEY *key = key_of(keys, keys->own);
    X509 *cert = key ? self_signed(key, keys->own) : NULL;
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
    SSL_CTX_set_cert_verify_callback(c->ctx, verify_shared_key, c);
    *ret = c;
    return 0;
}
