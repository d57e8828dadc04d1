/*
 * recovery: the recovery key, whose shares authorize what unseal shares do under the seal "shamir",
 * but decrypt nothing.
 *
 * Only its hash is stored, behind the barrier. So whoever can write to storage cannot put in a key
 * of their own, and an unsealed server checks shares without the seal's service.
 */
#include "crypto/digest.h"
#include "vault/seal/seal_internal.h"

#define RECOVERY_PATH SLICE_LIT(SEAL_RECOVERY_PATH)

int recovery_store(struct request *rq, struct barrier *b, const uint8_t key[SEAL_KEY_BYTES])
{
    uint8_t hash[SHA256_BYTES];
    struct slice sealed;

    sha256(slice_of(key, SEAL_KEY_BYTES), hash);
    int r = barrier_encrypt(b, rq->arena, RECOVERY_PATH, slice_of(hash, sizeof hash), &sealed);
    return r < 0 ? r : store_put(rq->root.txn, RECOVERY_PATH, sealed);
}

int recovery_check(struct request *rq, struct barrier *b, const uint8_t key[SEAL_KEY_BYTES],
                   const char **why)
{
    uint8_t hash[SHA256_BYTES];
    struct slice sealed, kept = SLICE_EMPTY;
    int r = store_get(rq->root.txn, RECOVERY_PATH, &sealed);

    if (r == 0)
        r = barrier_decrypt(b, rq->arena, RECOVERY_PATH, sealed, &kept);
    if (r < 0)
        return r == -ENOENT ? ERR_DATA_DAMAGED : r;
    sha256(slice_of(key, SEAL_KEY_BYTES), hash);
    if (crypto_equal(kept, slice_of(hash, sizeof hash)))
        return 0;
    *why = "recovery key does not match submitted values";
    return -EINVAL;
}
