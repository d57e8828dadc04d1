#include "vault/engine/transit/transit_type.h"

#include "base/util.h"

#define AEAD_TYPE(text, kind, n, mode, error)                                                      \
    {.name = text,                                                                                 \
     .family = FAMILY_AEAD,                                                                        \
     .encrypts = true,                                                                             \
     .derives = true,                                                                              \
     .aead = kind,                                                                                 \
     .key_bytes = n,                                                                               \
     .cipher_mode = mode,                                                                          \
     .open_error = error ": message authentication failed"}
#define EC_TYPE(text, curve, n)                                                                    \
    {.name = text,                                                                                 \
     .family = FAMILY_EC,                                                                          \
     .signs = true,                                                                                \
     .hashes_input = true,                                                                         \
     .shown = curve,                                                                               \
     .group = curve,                                                                               \
     .bits = n}
#define RSA_TYPE(text, n)                                                                          \
    {.name = text,                                                                                 \
     .family = FAMILY_RSA,                                                                         \
     .encrypts = true,                                                                             \
     .signs = true,                                                                                \
     .hashes_input = true,                                                                         \
     .shown = text,                                                                                \
     .bits = n}

static const struct transit_type types[] = {
    AEAD_TYPE("aes128-gcm96", AEAD_AES_128_GCM, 16, "aes-gcm", "cipher"),
    AEAD_TYPE("aes256-gcm96", AEAD_AES_256_GCM, 32, "aes-gcm", "cipher"),
    AEAD_TYPE("chacha20-poly1305", AEAD_CHACHA20_POLY1305, 32, NULL, "chacha20poly1305"),
    {.name = "ed25519",
     .family = FAMILY_ED25519,
     .signs = true,
     .derives = true,
     .shown = "ed25519"},
    EC_TYPE("ecdsa-p256", "P-256", 256),
    EC_TYPE("ecdsa-p384", "P-384", 384),
    EC_TYPE("ecdsa-p521", "P-521", 521),
    RSA_TYPE("rsa-2048", 2048),
    RSA_TYPE("rsa-3072", 3072),
    RSA_TYPE("rsa-4096", 4096),
    {.name = "hmac", .family = FAMILY_HMAC},
};

const struct transit_type *transit_type_find(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (slice_eq_str(name, types[i].name))
            return &types[i];
    return NULL;
}

const struct transit_type *transit_type_nth(size_t i)
{
    return i < ARRAY_LEN(types) ? &types[i] : NULL;
}
