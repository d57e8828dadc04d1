/*
 * credentials: how a person's machine gets its token and its certificates.
 *
 * vault's own command line performs the login, and keeps the token where it always does.
 */
#ifndef FLEET_CREDENTIALS_H
#define FLEET_CREDENTIALS_H

#include "fleet/remote/session.h"

/* Runs the program vault, whose name is argv[0], at the vault of that address and with the CAs of
 * f->roster, whatever the environment says. With use_variable it obeys VAULT_TOKEN. Unless
 * ret_output is NULL, that gets its output. Returns 0, a negated errno, or ERR_CONFIG after vault
 * has printed its reason. */
int credentials_run_vault(struct fleet *f, const char *address, const char *const *argv,
                          bool use_variable, const char **ret_output, struct err *e);
/* Whether the vault at that address responds and is unsealed. */
bool credentials_vault_serves(struct fleet *f, const char *address, const char *ca_file);
/* Gives the token that vault's command line has stored. If record, the content of login.json, is
 * not NULL, another token than that login's gives ERR_CONFIG. */
int credentials_get_token(struct fleet *f, const struct json *record, const char **ret,
                          struct err *e);
/* Exchanges the token for certificates at the server, and saves the whole session. own_token says
 * that a logout is to revoke the token. Returns 0, or the failure of api_send or of a file. */
int credentials_exchange(struct fleet *f, const struct machine *server, const char *ca_file,
                         const char *token, bool own_token, struct err *e);
/* Repeats the exchange if the open session's CA has been rotated since. */
int credentials_follow_ca(struct fleet *f, struct err *e);

#endif
