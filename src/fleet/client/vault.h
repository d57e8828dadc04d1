/*
 * vault: requests to the vault on this server, and its unsealing.
 *
 * The server is recognized by the key in its certificate file, so it can be unsealed after that
 * certificate has ended. Unless the task has a token, it logs in with the key of MACHINE_FILE.
 */
#ifndef FLEET_VAULT_H
#define FLEET_VAULT_H

#include "fleet/core/quorum.h"
#include "fleet/fleet.h"

/* This file has the last "shares_id" for which the stored unseal keys counted as current. */
#define SHARES_ID_FILE STATE_DIR "/shares-id"

#define VAULT_UNIT  "stead-vault"
#define VAULT_AUTH  "auth/stead"
#define VAULT_PKI   "stead-pki"
#define VAULT_STORE "stead"

enum vault_state { VAULT_UNINITIALIZED, VAULT_SEALED, VAULT_UNSEALED };

/* Sends a request to a path without "/v1/". body and ret may be NULL. Returns 0 and the whole
 * response, or ERR_NOT_FOUND, ERR_PERMISSION_DENIED, ERR_USAGE, ERR_SEALED, ERR_UNAVAILABLE or a
 * failure of https_send. If vault has refused the request, *ret is its response too. */
int vault_call(struct fleet *f, const char *method, const char *path, const struct json *body,
               struct json **ret, struct err *e);
/* Logs the task in, unless it has a token. ERR_INTERNAL means that vault refuses this server. */
int vault_log_in(struct fleet *f, struct err *e);
/* Does vault_call for a path that needs no token. */
int vault_call_anonymous(struct fleet *f, const char *method, const char *path,
                         const struct json *body, struct json **ret, struct err *e);
/* Gives the names below a path as an array, or NULL if vault has none there. */
int vault_list(struct fleet *f, const char *path, const struct json **ret, struct err *e);
/* Reads a path that need not exist, so that it appears in the audit log. timeout_ms applies to the
 * login and to the read, and 0 means the usual time. */
int vault_touch(struct fleet *f, const char *path, unsigned timeout_ms, struct err *e);

/* Returns an enum vault_state, or a failure. ret_threshold, the number of shares that unseal it,
 * may be NULL. */
int vault_state(struct fleet *f, unsigned *ret_threshold, struct err *e);
/* Like vault_state, with a short time limit, which a busy vault may miss. It is for the reports and
 * the agent's rounds, which are repeated and must not hang with vault. */
int vault_probe(struct fleet *f, struct err *e);
/* Reads a path without a token, with the short time limit of vault_probe. Returns as vault_call
 * does. */
int vault_probe_path(struct fleet *f, const char *path, struct err *e);
/* Returns 1 if this server's vault is the active one, 0 if not, or a failure. It has the short time
 * limit of vault_probe. */
int vault_is_active(struct fleet *f, struct err *e);
/* Unseals vault with an array of shares. A node with Raft storage that has no data first joins the
 * other servers. ERR_USAGE means that the shares are wrong or too few. */
int vault_unseal(struct fleet *f, const struct json *shares, struct err *e);
/* Like vault_unseal, but returns VAULT_UNSEALED if vault has not needed the shares. Neither result
 * proves them right, as root_token_prove_shares does. */
int vault_try_shares(struct fleet *f, const struct json *shares, struct err *e);
/* Asks the operator for that many shares, at the terminal or as lines of standard input. */
int vault_ask_shares(struct fleet *f, unsigned n, struct json **ret, struct err *e);

/* Lists the nodes of a vault with Raft storage as its leader sees them. A node's name is its
 * machine's, and stands for its peer URL too. */
int vault_raft_members(struct fleet *f, struct members *ret, struct err *e);

/* Unless the fleet is unsealed by hand, vault keeps the shares, and a server that starts gets them
 * from one that is unsealed. vault_get_shares returns ERR_PERMISSION_DENIED if it keeps none. */
int vault_put_shares(struct fleet *f, const struct json *shares, struct err *e);
int vault_get_shares(struct fleet *f, struct json **ret, struct err *e);
/* Returns 1 if vault keeps shares and has not been rekeyed since they were stored, 0 if that is not
 * certain, or a failure. So vault_put_shares must get only shares that have just proved right. */
int vault_has_current_shares(struct fleet *f, struct err *e);
/* Returns ERR_SEALED if vault has been rekeyed and still keeps the old shares, 0, or a failure.
 * health is its response to sys/health with check_states. */
int vault_check_rekey(struct fleet *f, const struct json *health, struct err *e);
/* Checks that vault keeps the shares, without reading them. Returns 0, ERR_NOT_FOUND if vault
 * should keep them and does not, or a failure. */
int vault_check_has_shares(struct fleet *f, struct err *e);

#endif
