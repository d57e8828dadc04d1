#include "vault/store/keyring.h"

#include "base/err.h"
#include "base/util.h"
#include "crypto/digest.h"

#define SEALED_VERSION 2 /* additional data is the path, as upstream's version 2 */
#define RING_VERSION   1

struct keyring {
    uint32_t n; /* terms 1..n */
    uint64_t newest_installed_ns;
    struct aead *keys[]; /* of term i + 1 */
};

int sealed_make(struct aead *key, uint32_t term, const uint8_t nonce[AEAD_NONCE_BYTES],
                struct slice path, struct slice plain, uint8_t *out)
{
    put_be32(out, term);
    out[4] = SEALED_VERSION;
    memcpy(out + 5, nonce, AEAD_NONCE_BYTES);
    return aead_seal(key, nonce, path, plain, out + SEALED_HEAD_BYTES);
}

uint32_t sealed_term(struct slice sealed)
{
    if (sealed.n < SEALED_OVERHEAD || sealed.p[4] != SEALED_VERSION)
        return 0;
    return get_be32(sealed.p);
}

int sealed_open(struct aead *key, struct slice path, struct slice sealed, uint8_t *out)
{
    if (sealed.n < SEALED_OVERHEAD || sealed.p[4] != SEALED_VERSION)
        return ERR_DATA_DAMAGED;
    int r = aead_open(key, sealed.p + 5, path, slice_skip(sealed, SEALED_HEAD_BYTES), out);

    return r == -EBADMSG ? ERR_DATA_DAMAGED : r;
}

size_t keyring_start(uint8_t *text)
{
    text[0] = RING_VERSION;
    put_be32(text + 1, 0);
    return KEYRING_HEAD_BYTES;
}

size_t keyring_grow(uint8_t *text, size_t n, uint64_t now_ns, const uint8_t key[KEYRING_KEY_BYTES])
{
    uint32_t terms = get_be32(text + 1);

    assert(n == KEYRING_HEAD_BYTES + (size_t)terms * KEYRING_ENTRY_BYTES);
    if (terms >= KEYRING_TERMS_MAX)
        return 0;
    put_be32(text + 1, terms + 1);
    put_be64(text + n, now_ns);
    memcpy(text + n + 8, key, KEYRING_KEY_BYTES);
    return n + KEYRING_ENTRY_BYTES;
}

static int decode_keys(struct keyring *k, const uint8_t *entry)
{
    for (uint32_t i = 0; i < k->n; i++, entry += KEYRING_ENTRY_BYTES) {
        k->keys[i] = aead_new(AEAD_AES_256_GCM, slice_of(entry + 8, KEYRING_KEY_BYTES));
        if (!k->keys[i])
            return -EIO;
        k->newest_installed_ns = get_be64(entry);
    }
    return 0;
}

int keyring_decode(struct slice text, struct keyring **ret)
{
    if (text.n < KEYRING_HEAD_BYTES || text.p[0] != RING_VERSION)
        return ERR_DATA_DAMAGED;
    uint32_t n = get_be32(text.p + 1);

    if (n == 0 || n > KEYRING_TERMS_MAX ||
        text.n != KEYRING_HEAD_BYTES + (size_t)n * KEYRING_ENTRY_BYTES)
        return ERR_DATA_DAMAGED;
    struct keyring *k = xcalloc(1, sizeof(*k) + n * sizeof(k->keys[0]));

    k->n = n;
    int r = decode_keys(k, text.p + KEYRING_HEAD_BYTES);
    if (r < 0) {
        keyring_free(k);
        return r;
    }
    *ret = k;
    return 0;
}

void keyring_free(struct keyring *k)
{
    if (!k)
        return;
    for (uint32_t i = 0; i < k->n; i++)
        aead_free(k->keys[i]);
    free(k);
}

uint32_t keyring_newest(const struct keyring *k)
{
    return k->n;
}

uint64_t keyring_installed_ns(const struct keyring *k)
{
    return k->newest_installed_ns;
}

int keyring_seal(const struct keyring *k, const uint8_t nonce[AEAD_NONCE_BYTES], struct slice path,
                 struct slice plain, uint8_t *out)
{
    return sealed_make(k->keys[k->n - 1], k->n, nonce, path, plain, out);
}

int keyring_open(const struct keyring *k, struct slice path, struct slice sealed, uint8_t *out)
{
    uint32_t term = sealed_term(sealed);

    if (term == 0 || term > k->n)
        return ERR_DATA_DAMAGED;
    return sealed_open(k->keys[term - 1], path, sealed, out);
}

/* The ring has its keys only as ciphers. Their key stream for a fixed nonce is a pseudorandom
 * function of the key, and values have random nonces. The result is never stored or sent. */
int keyring_cluster_key(const struct keyring *k, uint32_t term, uint8_t ret[KEYRING_KEY_BYTES])
{
    static const uint8_t nonce[AEAD_NONCE_BYTES] = {'c', 'l', 'u', 's', 't', 'e',
                                                    'r', ' ', 'k', 'e', 'y'};
    static const uint8_t zeros[KEYRING_KEY_BYTES];
    uint8_t sealed[sizeof zeros + SEALED_OVERHEAD];

    if (term == 0 || term > k->n)
        return -ENOENT;
    int r = sealed_make(k->keys[term - 1], term, nonce, SLICE_LIT("cluster key"),
                        slice_of(zeros, sizeof zeros), sealed);
    if (r == 0)
        hkdf_sha256(slice_of(sealed + SEALED_HEAD_BYTES, sizeof zeros), SLICE_EMPTY,
                    SLICE_LIT("stead vault cluster key"), ret, KEYRING_KEY_BYTES);
    explicit_bzero(sealed, sizeof sealed);
    return r;
}
