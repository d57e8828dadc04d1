/* mfa_routes: a login that has brought its second factor gets its token. */
#include "vault/identity/mfa.h"
#include "vault/sys/tables.h"
#include "vault/token/token.h"

static int validate(struct request *rq)
{
    struct mfa_passed login;
    int r = mfa_validate(rq, &login);

    return r < 0 ? r : token_create(rq, login.auth, NULL, login.mount, login.path);
}

static const struct field validate_fields[] = {
    {"mfa_request_id", F_STR, NULL, "As the login gave it"},
    {"mfa_payload", F_MAP, NULL, "{METHOD ID: [CODE]}"},
    {NULL, F_END}};

const struct route mfa_sys_routes[] = {{"mfa/validate", .write = validate,
                                        .fields = validate_fields, .anon = true,
                                        .help = "The second factor of a login: answers its token"},
                                       {NULL}};
