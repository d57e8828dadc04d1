#include "etcd/apply/records.h"

#include "base/hex.h"
#include "crypto/digest.h"

/* Of a name's SHA-256, which stands for it: names may be longer than the engine's keys. */
#define DIGEST_BYTES 24

const char *records_prefix(enum auth_kind kind)
{
    static const char *const prefixes[AUTH_KINDS] = {
        [AUTH_USER] = "user.", [AUTH_ROLE] = "role.", [AUTH_STATE] = "auth"};

    return prefixes[kind];
}

int records_keep(void *mvcc, enum auth_kind kind, struct slice name, struct slice record)
{
    uint8_t digest[SHA256_BYTES];
    char digits[2 * DIGEST_BYTES + 1] = "";

    if (kind != AUTH_STATE) {
        sha256(name, digest);
        hex_encode(digest, DIGEST_BYTES, digits);
    }
    cleanup_free char *value = xasprintf("%s%s", records_prefix(kind), digits);
    int r = record.p ? mvcc_meta_put(mvcc, value, record) : mvcc_meta_delete(mvcc, value);
    return r == ERR_KEY_NOT_FOUND ? ERR_DATA_DAMAGED : r;
}

struct loading {
    struct auth *auth;
    enum auth_kind kind;
};

static int load(void *ctx, struct slice record)
{
    const struct loading *x = ctx;

    return auth_load(x->auth, x->kind, record);
}

int records_load(struct mvcc *m, struct auth *into)
{
    int r = 0;

    for (enum auth_kind kind = 0; kind < AUTH_KINDS && r == 0; kind++)
        r = mvcc_meta_each(m, records_prefix(kind), load, &(struct loading){into, kind});
    return r;
}
