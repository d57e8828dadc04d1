#include "fleet/disk/key.h"

#include "base/hex.h"
#include "tpm/pcr.h"

const char *disk_key_format(const struct disk_key *key, char out[DISK_KEY_CHARS + 1])
{
    memset(out, '-', DISK_KEY_CHARS);
    for (size_t group = 0; group < DISK_KEY_BYTES / 2; group++)
        hex_encode(key->bytes + 2 * group, 2, out + 5 * group);
    out[DISK_KEY_CHARS] = 0;
    return out;
}

bool disk_key_parse(struct slice text, struct disk_key *ret)
{
    char digits[2 * DISK_KEY_BYTES];
    size_t n = 0;

    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] && strchr("- \t\r\n", text.p[i]))
            continue;
        if (n == sizeof digits)
            return false;
        digits[n++] = (char)text.p[i];
    }
    return n == sizeof digits && hex_decode(slice_of(digits, n), ret->bytes) == 0;
}

void disk_key_derive(const struct disk_key *key, const char *purpose, uint8_t *out, size_t n)
{
    hkdf_sha256(slice_of(key->bytes, sizeof key->bytes), slice_str("stead-data"),
                slice_str(purpose), out, n);
}

void disk_key_measurement(const struct disk_key *key, uint8_t ret_digest[SHA256_BYTES],
                          uint8_t ret_value[SHA256_BYTES])
{
    if (key)
        disk_key_derive(key, "pcr", ret_digest, SHA256_BYTES);
    else
        sha256(slice_str("plain"), ret_digest);
    memset(ret_value, 0, SHA256_BYTES);
    tpm_pcr_extend(ret_value, ret_digest);
}
