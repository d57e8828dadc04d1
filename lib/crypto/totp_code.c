#include "crypto/totp_code.h"

#include <openssl/crypto.h>

#include "base/util.h"

void totp_code(enum digest d, struct slice secret, uint64_t counter, unsigned digits,
               char ret[TOTP_DIGITS_MAX + 1])
{
    uint8_t message[8], sum[DIGEST_MAX];
    uint32_t value;
    size_t at;

    assert(digits > 0 && digits <= TOTP_DIGITS_MAX);
    put_be64(message, counter);
    hmac_sum(d, secret, slice_of(message, sizeof(message)), sum);
    at = sum[digest_bytes(d) - 1] & 15; /* RFC 4226, 5.3: dynamic truncation */
    value = get_be32(sum + at) & 0x7fffffff;
    OPENSSL_cleanse(sum, sizeof(sum));
    ret[digits] = 0;
    for (unsigned i = digits; i-- > 0; value /= 10)
        ret[i] = (char)('0' + value % 10);
}

static int digit_of(uint8_t c)
{
    if (c >= 'a' && c <= 'z')
        return c - 'a';
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    return c >= '2' && c <= '7' ? c - '2' + 26 : -1;
}

int base32_decode(struct arena *a, struct slice text, struct slice *ret)
{
    uint8_t *out = arena_alloc(a, text.n * 5 / 8 + 1);
    unsigned bits = 0, held = 0;
    size_t n = 0;

    if (!out)
        return -ENOMEM;
    while (text.n && text.p[text.n - 1] == '=')
        text.n--;
    for (size_t i = 0; i < text.n; i++) {
        int v = digit_of(text.p[i]);
        if (v < 0)
            return -EINVAL;
        held = (held << 5 | (unsigned)v) & 0xfff;
        bits += 5;
        if (bits >= 8) {
            bits -= 8;
            out[n++] = (uint8_t)(held >> bits);
        }
    }
    if (bits >= 5) /* a last character that adds no byte */
        return -EINVAL;
    *ret = slice_of(out, n);
    return 0;
}

struct slice base32_encode(struct arena *a, struct slice bytes)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    char *out = arena_alloc(a, (bytes.n * 8 + 4) / 5);
    unsigned bits = 0, held = 0;
    size_t n = 0;

    if (!out)
        return SLICE_EMPTY;
    for (size_t i = 0; i < bytes.n; i++) {
        held = (held << 8 | bytes.p[i]) & 0xffff;
        for (bits += 8; bits >= 5; bits -= 5)
            out[n++] = alphabet[held >> (bits - 5) & 31];
    }
    if (bits)
        out[n++] = alphabet[held << (5 - bits) & 31];
    return slice_of(out, n);
}

static const struct {
    const char *name;
    enum digest digest;
} algorithms[] = {{"SHA1", DIGEST_SHA1}, {"SHA256", DIGEST_SHA2_256}, {"SHA512", DIGEST_SHA2_512}};

int totp_algorithm(struct slice name, enum digest *ret)
{
    for (size_t i = 0; i < ARRAY_LEN(algorithms); i++)
        if (slice_eq_str(name, algorithms[i].name)) {
            *ret = algorithms[i].digest;
            return 0;
        }
    return -EINVAL;
}

const char *totp_algorithm_name(enum digest d)
{
    for (size_t i = 0; i < ARRAY_LEN(algorithms); i++)
        if (algorithms[i].digest == d)
            return algorithms[i].name;
    return "";
}

bool totp_match(enum digest d, struct slice secret, unsigned digits, unsigned skew, uint64_t now,
                struct slice code, uint64_t *ret)
{
    bool found = false;

    for (uint64_t c = now - MIN(now, (uint64_t)skew); c <= now + skew; c++) {
        char right[TOTP_DIGITS_MAX + 1];
        totp_code(d, secret, c, digits, right);
        if (crypto_equal(slice_str(right), code)) {
            *ret = c;
            found = true;
        }
    }
    return found;
}
