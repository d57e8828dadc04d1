#include "rkt/pack/hash.h"

#include "base/hex.h"
#include "base/util.h"

static const struct {
    const char *prefix;
    size_t bytes;
} kinds[] = {
    [HASH_SHA256] = {"sha256:", 32},
    [HASH_SHA512] = {"sha512:", 64},
    [HASH_KEY] = {"sha512-", 32},
};

static bool is_of_kind(struct slice s, enum hash_kind kind)
{
    bool good = s.n == DIGEST_HEX_AT + 2 * kinds[kind].bytes &&
                slice_starts(s, slice_str(kinds[kind].prefix));

    for (size_t i = DIGEST_HEX_AT; good && i < s.n; i++)
        good = s.p[i] && strchr("0123456789abcdef", s.p[i]);
    return good;
}

bool digest_valid(struct slice s)
{
    return is_of_kind(s, HASH_SHA256) || is_of_kind(s, HASH_SHA512);
}

enum hash_kind hash_kind_of(const char *digest)
{
    for (enum hash_kind kind = 0; digest && kind < ARRAY_LEN(kinds); kind++)
        if (is_of_kind(slice_str(digest), kind))
            return kind;
    return HASH_SHA256;
}

void hash_init(struct hash *h, enum hash_kind kind)
{
    h->kind = kind;
    h->ctx = EVP_MD_CTX_new();
    int ok = h->ctx &&
             EVP_DigestInit_ex(h->ctx, kind == HASH_SHA256 ? EVP_sha256() : EVP_sha512(), NULL);
    assert(ok); /* both always exist; memory of this size does not fail */
}

void hash_deinit(struct hash *h)
{
    EVP_MD_CTX_free(h->ctx);
    h->ctx = NULL;
}

void hash_add(struct hash *h, const void *p, size_t n)
{
    int ok = EVP_DigestUpdate(h->ctx, p, n);
    assert(ok);
}

void hash_text(struct hash *h, char out[static DIGEST_TEXT_MAX])
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    int ok = EVP_DigestFinal_ex(h->ctx, digest, NULL);

    assert(ok);
    memcpy(out, kinds[h->kind].prefix, DIGEST_HEX_AT);
    hex_encode(digest, kinds[h->kind].bytes, out + DIGEST_HEX_AT);
    out[DIGEST_HEX_AT + 2 * kinds[h->kind].bytes] = 0;
}

void hash_once(enum hash_kind kind, struct slice in, char out[static DIGEST_TEXT_MAX])
{
    struct hash h;

    hash_init(&h, kind);
    hash_add(&h, in.p, in.n);
    hash_text(&h, out);
    hash_deinit(&h);
}
