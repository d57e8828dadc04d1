/* Fuzzes any bytes as a key and as a signature's layer. Nothing may verify with a key that has
 * never signed. A second key signs the bytes, so that the code after a valid signature is reached
 * too. */
#include "rkt/fetch/cosign.h"

#include "base/base64.h"

#define MEMORY_MAX (16 << 20)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice base64_of(struct arena *a, struct slice bytes)
{
    char *text = arena_alloc(a, base64_encoded_len(bytes.n) + 1);

    base64_encode(bytes.p, bytes.n, text);
    return slice_of(text, base64_encoded_len(bytes.n));
}

static struct slice signature_of(struct arena *a, EVP_PKEY *key, struct slice message)
{
    EVP_MD_CTX *signer = EVP_MD_CTX_new();
    uint8_t signature[PKEY_SIGNATURE_MAX];
    size_t n = sizeof signature;

    assert(EVP_DigestSignInit(signer, NULL, EVP_sha256(), NULL, key) == 1);
    assert(EVP_DigestSign(signer, signature, &n, message.p, message.n) == 1);
    EVP_MD_CTX_free(signer);
    return base64_of(a, slice_of(signature, n));
}

static bool is_signed(struct arena *a, EVP_PKEY *key, struct slice layer_text, struct slice content,
                      const char *digest)
{
    struct json *layer;

    assert(json_parse_object(a, layer_text, &layer, NULL) == 0 && cosign_is_signature(layer));
    return cosign_signer(a, layer, content, digest,
                         &(struct cosign_keys){&(struct cosign_key){key}, 1});
}

/* The text is signed as a payload and as a bundle's statement. One signature must never be accepted
 * for two different images. */
static void check_signed(struct arena *a, struct slice text, const char *digest)
{
    static EVP_PKEY *key;
    char other[DIGEST_TEXT_MAX];

    key = key ?: pkey_generate(PKEY_EC, 256);
    hash_once(HASH_SHA256, text, other);
    const struct slice signature = signature_of(a, key, text);
    const struct slice layer =
        arena_fmt(a,
                  "{\"mediaType\":\"application/vnd.dev.cosign.simplesigning.v1+json\","
                  "\"annotations\":{\"dev.cosignproject.cosign/signature\":\"%.*s\"}}",
                  SLICE_ARG(signature));
    if (is_signed(a, key, layer, text, digest))
        assert(!is_signed(a, key, layer, text, other));

    const struct slice payload = base64_of(a, text);
    const struct slice envelope_signature = signature_of(
        a, key,
        arena_fmt(a, "DSSEv1 28 application/vnd.in-toto+json %zu %.*s", text.n, SLICE_ARG(text)));
    const struct slice bundle = arena_fmt(
        a, "{\"dsseEnvelope\":{\"payload\":\"%.*s\",\"signatures\":[{\"sig\":\"%.*s\"}]}}",
        SLICE_ARG(payload), SLICE_ARG(envelope_signature));
    const struct slice bundle_layer =
        SLICE_LIT("{\"mediaType\":\"application/vnd.dev.sigstore.bundle.v0.3+json\"}");
    if (is_signed(a, key, bundle_layer, bundle, digest))
        assert(!is_signed(a, key, bundle_layer, bundle, other));
}

/* No key that is accepted may verify a signature that is only three zeros. */
static void check_key(struct arena *a, struct slice text, const char *digest)
{
    struct cosign_keys keys = {xcalloc(1, sizeof *keys.v), 1};
    const struct slice layer =
        SLICE_LIT("{\"mediaType\":\"application/vnd.dev.cosign.simplesigning.v1+json\","
                  "\"annotations\":{\"dev.cosignproject.cosign/signature\":\"AAAA\"}}");

    if (cosign_read_key(text, &keys.v->key, keys.v->fingerprint, NULL) == 0) {
        assert(strlen(keys.v->fingerprint) == COSIGN_FINGERPRINT_DIGITS);
        assert(!is_signed(a, keys.v->key, layer, text, digest));
    }
    cosign_keys_free(&keys);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static EVP_PKEY *key;
    const struct slice bytes = slice_of(data, size);
    char digest[DIGEST_TEXT_MAX];
    struct json *layer = NULL;
    struct arena a;

    key = key ?: pkey_generate(PKEY_EC, 256);
    arena_init(&a, MEMORY_MAX);
    hash_once(HASH_SHA256, SLICE_EMPTY, digest);
    if (cosign_is_key(bytes))
        check_key(&a, bytes, digest);
    if (json_parse_object(&a, bytes, &layer, NULL) == 0) {
        (void)cosign_may_hold_signature(layer);
        if (json_get(layer, "critical") || json_get(layer, "subject"))
            check_signed(&a, bytes, digest);
        assert(!cosign_signer(&a, layer, bytes, digest,
                              &(struct cosign_keys){&(struct cosign_key){key}, 1}));
    }
    arena_deinit(&a);
    return 0;
}
