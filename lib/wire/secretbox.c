#include "wire/secretbox.h"

#include <sodium.h>

#include "base/base64.h"
#include "wire/json/go_member.h"

static struct slice member_text(const struct json *obj, const char *name)
{
    const struct json *found = go_member(obj, name);

    return found && found->kind == JSON_STR ? found->text : SLICE_EMPTY;
}

struct slice secretbox_member(struct arena *a, const struct json *obj, const char *name)
{
    const struct slice text = member_text(obj, name);
    uint8_t *digits = arena_alloc(a, text.n + 1);
    uint8_t *bytes = arena_alloc(a, base64_decoded_max(text.n) + 1);
    size_t n = 0;

    if (!digits || !bytes)
        return SLICE_EMPTY;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '-' || text.p[i] == '_')
            return SLICE_EMPTY;
        if (text.p[i] != '\r' && text.p[i] != '\n')
            digits[n++] = text.p[i];
    }
    if (n % 4 != 0 || base64_decode_any(slice_of(digits, n), bytes, &n) < 0)
        return SLICE_EMPTY;
    return slice_of(bytes, n);
}

int secretbox_open(struct arena *a, const uint8_t key[SECRETBOX_KEY_BYTES], struct slice sealed,
                   struct slice *ret)
{
    struct json *obj = NULL;

    if (sodium_init() < 0)
        abort();
    if (json_parse(a, sealed, &obj, NULL) < 0 ||
        !slice_eq_str(member_text(obj, "Encryption"), SECRETBOX_ENCRYPTION))
        return ERR_MALFORMED;
    const struct json *value = go_member(obj, "Value");
    const struct slice box = secretbox_member(a, value, "Val");
    const struct slice nonce = secretbox_member(a, value, "Nonce");
    uint8_t *plain = arena_alloc(a, box.n + 1);
    if (!plain || box.n < crypto_secretbox_MACBYTES || nonce.n != crypto_secretbox_NONCEBYTES)
        return ERR_MALFORMED;
    if (crypto_secretbox_open_easy(plain, box.p, box.n, nonce.p, key) != 0)
        return ERR_CONFIG;
    *ret = slice_of(plain, box.n - crypto_secretbox_MACBYTES);
    return 0;
}
