/* Any bytes as a key and as a signature's layer. Nothing verifies with a key that has never signed.
 */
#include "rkt/fetch/cosign.h"

#define MEMORY_MAX (16 << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static EVP_PKEY *key;
    const struct slice bytes = slice_of(data, size);
    char fingerprint[COSIGN_FINGERPRINT_DIGITS + 1], digest[DIGEST_TEXT_MAX];
    cleanup_pkey EVP_PKEY *found = NULL;
    struct json *layer = NULL;
    struct arena a;

    key = key ?: pkey_generate(PKEY_EC, 256);
    if (cosign_is_key(bytes) && cosign_read_key(bytes, &found, fingerprint, NULL) == 0)
        assert(strlen(fingerprint) == COSIGN_FINGERPRINT_DIGITS);
    arena_init(&a, MEMORY_MAX);
    hash_once(HASH_SHA256, SLICE_EMPTY, digest);
    if (json_parse_object(&a, bytes, &layer, NULL) == 0)
        assert(!cosign_signer(&a, layer, bytes, digest,
                              &(struct cosign_keys){&(struct cosign_key){key}, 1}));
    arena_deinit(&a);
    return 0;
}
