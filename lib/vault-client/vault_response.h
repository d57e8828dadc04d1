/*
 * vault_response: what a response of Vault means. Pure.
 *
 * A status alone says little: a proxy or a login page may have sent it, and Vault itself sends 404
 * for a missing mount and for a path that does not fit the mount's version.
 */
#ifndef VAULT_CLIENT_RESPONSE_H
#define VAULT_CLIENT_RESPONSE_H

#include "wire/json/json.h"

/* body: NULL if there is none, or it is no JSON. e calls the request by name. Vault's message may
 * quote the request; with redact, only phrases that are known to be harmless are taken from it.
 *
 *     0                  Vault's response to a request that has worked
 *     ERR_NOT_FOUND      Vault says that there is nothing at the path; no other code means that
 *     ERR_UNIMPLEMENTED  the engine has no such path or operation
 *     ERR_NOT_TRUSTED    the token is invalid, or lacks the right
 *     ERR_CONFIG         Vault refuses the request for another reason
 *     ERR_UNAVAILABLE    Vault or the mount cannot serve, or the response is not Vault's */
int vault_response_check(unsigned status, const struct json *body, const char *name, bool redact,
                         struct err *e);

#endif
