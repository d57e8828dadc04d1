#include "crypto/aead.h"

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/params.h>

#include "base/util.h"

/* Contexts kept ready beside a key: as many as threads usually work at once. More are made when
 * needed and thrown away again. */
#define AEAD_IDLE_MAX 8

struct aead {
    /* Holds the key schedule and is only ever copied, so that many threads may read it. */
    EVP_CIPHER_CTX *keyed;
    _Atomic(EVP_CIPHER_CTX *) idle[AEAD_IDLE_MAX];
};

static const struct {
    const char *name;
    size_t key_bytes;
} kinds[] = {
    [AEAD_AES_128_GCM] = {"AES-128-GCM", 16},
    [AEAD_AES_256_GCM] = {"AES-256-GCM", 32},
    [AEAD_CHACHA20_POLY1305] = {"ChaCha20-Poly1305", 32},
};

/* Fetched once: a fetch costs more than sealing a small value. */
static EVP_CIPHER *ciphers[ARRAY_LEN(kinds)];
static pthread_once_t ciphers_once = PTHREAD_ONCE_INIT;

static void fetch_ciphers(void)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        ciphers[i] = EVP_CIPHER_fetch(NULL, kinds[i].name, NULL);
}

struct aead *aead_new(enum aead_kind kind, struct slice key)
{
    assert((size_t)kind < ARRAY_LEN(kinds) && key.n == kinds[kind].key_bytes);
    pthread_once(&ciphers_once, fetch_ciphers);
    if (!ciphers[kind])
        return NULL;
    struct aead *a = xcalloc(1, sizeof(*a));

    a->keyed = EVP_CIPHER_CTX_new();
    if (a->keyed && EVP_CipherInit_ex2(a->keyed, ciphers[kind], key.p, NULL, 1, NULL) == 1)
        return a;
    aead_free(a);
    return NULL;
}

void aead_free(struct aead *a)
{
    if (!a)
        return;
    /* OpenSSL zeroes the key schedule of each context it frees. */
    for (size_t i = 0; i < AEAD_IDLE_MAX; i++)
        EVP_CIPHER_CTX_free(atomic_load(&a->idle[i]));
    EVP_CIPHER_CTX_free(a->keyed);
    free(a);
}

static EVP_CIPHER_CTX *context_take(struct aead *a)
{
    for (size_t i = 0; i < AEAD_IDLE_MAX; i++) {
        if (!atomic_load_explicit(&a->idle[i], memory_order_relaxed))
            continue;
        EVP_CIPHER_CTX *c = atomic_exchange(&a->idle[i], NULL);
        if (c)
            return c;
    }
    EVP_CIPHER_CTX *fresh = EVP_CIPHER_CTX_new();

    if (fresh && EVP_CIPHER_CTX_copy(fresh, a->keyed) == 1)
        return fresh;
    EVP_CIPHER_CTX_free(fresh);
    return NULL;
}

static void context_give(struct aead *a, EVP_CIPHER_CTX *c)
{
    for (size_t i = 0; i < AEAD_IDLE_MAX; i++) {
        EVP_CIPHER_CTX *none = NULL;

        if (atomic_compare_exchange_strong(&a->idle[i], &none, c))
            return;
    }
    EVP_CIPHER_CTX_free(c);
}

static bool start(EVP_CIPHER_CTX *c, const uint8_t *nonce, struct slice ad, bool seal)
{
    int n;

    return EVP_CipherInit_ex2(c, NULL, NULL, nonce, seal, NULL) == 1 &&
           (ad.n == 0 || EVP_CipherUpdate(c, NULL, &n, ad.p, (int)ad.n) == 1);
}

static bool run_seal(EVP_CIPHER_CTX *c, const uint8_t *nonce, struct slice ad, struct slice plain,
                     uint8_t *out)
{
    int n;
    OSSL_PARAM tag[] = {OSSL_PARAM_construct_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, out + plain.n,
                                                          AEAD_TAG_BYTES),
                        OSSL_PARAM_construct_end()};

    return start(c, nonce, ad, true) &&
           (plain.n == 0 || EVP_CipherUpdate(c, out, &n, plain.p, (int)plain.n) == 1) &&
           EVP_CipherFinal_ex(c, out + plain.n, &n) == 1 && EVP_CIPHER_CTX_get_params(c, tag) == 1;
}

static bool run_open(EVP_CIPHER_CTX *c, const uint8_t *nonce, struct slice ad, struct slice sealed,
                     uint8_t *out)
{
    size_t plain_n = sealed.n - AEAD_TAG_BYTES;
    uint8_t tag_bytes[AEAD_TAG_BYTES];
    OSSL_PARAM tag[] = {
        OSSL_PARAM_construct_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, tag_bytes, AEAD_TAG_BYTES),
        OSSL_PARAM_construct_end()};
    int n;

    /* Before anything is written to out, which may be the very bytes that are opened. */
    memcpy(tag_bytes, sealed.p + plain_n, AEAD_TAG_BYTES);
    return start(c, nonce, ad, false) && EVP_CIPHER_CTX_set_params(c, tag) == 1 &&
           (plain_n == 0 || EVP_CipherUpdate(c, out, &n, sealed.p, (int)plain_n) == 1) &&
           EVP_CipherFinal_ex(c, tag_bytes, &n) == 1;
}

int aead_seal(struct aead *a, const uint8_t nonce[AEAD_NONCE_BYTES], struct slice ad,
              struct slice plain, uint8_t *out)
{
    if (plain.n > INT_MAX - AEAD_TAG_BYTES || ad.n > INT_MAX)
        return -EIO;
    EVP_CIPHER_CTX *c = context_take(a);

    if (!c)
        return -EIO;
    bool ok = run_seal(c, nonce, ad, plain, out);

    context_give(a, c);
    return ok ? 0 : -EIO;
}

int aead_open(struct aead *a, const uint8_t nonce[AEAD_NONCE_BYTES], struct slice ad,
              struct slice sealed, uint8_t *out)
{
    if (sealed.n < AEAD_TAG_BYTES || sealed.n > INT_MAX || ad.n > INT_MAX)
        return -EBADMSG;
    EVP_CIPHER_CTX *c = context_take(a);

    if (!c)
        return -EIO;
    bool ok = run_open(c, nonce, ad, sealed, out);

    context_give(a, c);
    if (!ok && sealed.n > AEAD_TAG_BYTES)
        explicit_bzero(out, sealed.n - AEAD_TAG_BYTES);
    return ok ? 0 : -EBADMSG;
}
