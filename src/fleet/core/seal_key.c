#include "fleet/core/seal_key.h"

#include "base/hex.h"
#include "fleet/core/balancers.h"
#include "fleet/core/fleet_limits.h"
#include "fleet/core/merge.h"
#include "wire/json/go_member.h"
#include "wire/secretbox.h"

static bool decode_key(struct slice text, uint8_t ret[SEAL_KEY_BYTES])
{
    return text.n == (size_t)2 * SEAL_KEY_BYTES && hex_decode(text, ret) >= 0;
}

/* As in vulcand, the last flag wins, and any flag wins over the variable. */
const char *seal_key_of_settings(struct arena *a, const char *settings)
{
    const struct slice text = slice_str(settings);
    struct slice key = slice_trim(merge_get(MERGE_ENV, text, SLICE_LIT("VULCAND_SEAL_KEY")), "\"'");
    const char *flag = balancers_own_flag(a, settings, "sealKey");
    uint8_t bytes[SEAL_KEY_BYTES];

    key = flag ? slice_str(flag) : key;
    const char *found = decode_key(key, bytes) ? text_hex(a, slice_of(bytes, sizeof bytes)) : "";
    explicit_bzero(bytes, sizeof bytes);
    return found;
}

static bool opens(struct arena *a, const char *key, struct slice sealed)
{
    uint8_t bytes[SEAL_KEY_BYTES];
    struct slice plain;
    const bool opened =
        decode_key(slice_str(key), bytes) && secretbox_open(a, bytes, sealed, &plain) == 0;

    explicit_bzero(bytes, sizeof bytes);
    return opened;
}

static struct slice sealed_part(struct arena *a, const struct json *value,
                                const struct json *settings)
{
    if (!settings)
        return json_get_str(value, "Key");
    const struct slice pair = secretbox_member(a, settings, "KeyPair");
    return pair.n ? pair : secretbox_member(a, settings, "SealedAccountKey");
}

enum host_kind seal_key_try(const char *key, struct slice value)
{
    enum host_kind kind = HOST_PLAIN;
    struct json *host = NULL;
    struct arena a;

    arena_init(&a, ARENA_MAX);
    if (value.n <= RESPONSE_MAX && json_parse_object(&a, value, &host, NULL) == 0) {
        const struct json *settings = go_member(host, "Settings");
        const struct json *vault = go_member(settings, "Vault");
        const struct slice sealed = sealed_part(&a, host, settings);
        if (sealed.n)
            kind = opens(&a, key, sealed) ? HOST_OPENED : HOST_LOCKED;
        else if (vault && vault->kind == JSON_OBJ)
            kind = HOST_FROM_VAULT;
    }
    arena_reset_wipe(&a);
    arena_deinit(&a);
    return kind;
}

bool seal_key_replaces(size_t own_opens, size_t fleet_opens, bool fleet_key_is_adopted)
{
    return own_opens > fleet_opens || (fleet_opens == 0 && !fleet_key_is_adopted);
}
