/* totp: imports the keys of a totp mount. Vault keeps the used codes only in memory. */
#include "vault/import/engines/engines.h"
#include "vault/import/objects.h"
#include "vault/import/tables.h"

static const char *const algorithms[] = {"SHA1", "SHA256", "SHA512"};

const struct member totp_key_members[] = {
    {"key", MEMBER_TEXT},
    {"issuer", MEMBER_TEXT},
    {"account_name", MEMBER_TEXT},
    {"period", MEMBER_INT},
    {"algorithm", MEMBER_ENUM, MEMBER_WORDS(algorithms)},
    {"digits", MEMBER_INT},
    {"skew", MEMBER_INT},
    {NULL},
};

static const struct import_kind kinds[] = {{"key/", totp_key_members, "keys/"}, {NULL}};

int import_totp(const struct import_mount *m)
{
    return import_objects(m, kinds, NULL);
}
