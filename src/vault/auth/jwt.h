/*
 * jwt: people and machines that somebody else vouches for with a signed token. Mounted as "jwt" or
 * "oidc", and both also have the login in a browser (oidc.c).
 *
 * Stored below the mount: config; role/NAME; client and login/, for the browser; jwks, the key
 * set last fetched and when. Keys are fetched when there are none, when a token names one we do not
 * have, and when they have grown old. After JWT_FETCH_BURST fetches there is one in
 * JWT_FETCH_EVERY_S, so that made-up tokens cost the issuer little.
 */
#ifndef VAULT_AUTH_JWT_H
#define VAULT_AUTH_JWT_H

#include "jwt/keys.h"
#include "vault/auth/jwt_checks.h"
#include "vault/core/engine.h"

#define JWT_FETCH_BURST   5
#define JWT_FETCH_EVERY_S 2
#define JWT_FETCH_PAUSE_S 10   /* after a failure */
#define JWT_KEYS_AGE_S    3600 /* then fetched anew: what the issuer took back must go */
#define JWT_PAIRS_MAX     16   /* in jwks_pairs; a login may have to wait for each in turn */

extern const struct engine jwt_engine, oidc_engine;
extern const struct route jwt_config_routes[], jwt_role_routes[], oidc_routes[];
/* Only an import uses these: "config" without fetching the keys. */
extern const struct route jwt_import_routes[];

/* The configuration: 0, or REQ_FAILED when there is none. */
int jwt_config(struct request *rq, const struct json **ret);
/* Gives the "secret" and the "state_key" for logins in a browser. Returns 0, -ENOENT if the
 * configuration has none, or an error of the store. */
int jwt_client(struct request *rq, const struct json *config, const struct json **ret);
/* Whether the provider sends an ID token in the place of a code, and whether it posts a form. */
bool jwt_is_implicit(const struct json *config);
bool jwt_is_form_post(const struct json *config);
/* Gives the role that the field "role" or the configuration names. Returns 0, REQ_FAILED (400), or
 * an error of the store. */
int jwt_find_role(struct request *rq, const struct json *config, struct slice *ret_name,
                  const struct json **ret);
/* -ENOENT. */
int jwt_role(struct request *rq, struct slice name, const struct json **ret);
struct slice jwt_role_key(struct request *rq, struct slice name);

/* Returns 0 if one of a list of keys in PEM has signed the token, or else -EBADMSG. */
int jwt_verify_pems(const struct jwt *t, const struct json *pems);
/* Whether the token is signed by a key of the configuration; fetches when it must. 0, or
 * REQ_FAILED. */
int jwt_check_signature(struct request *rq, const struct json *config, const struct jwt *t);
/* Fetches the key set of a configuration, or those of its jwks_pairs joined into one. If old is the
 * last result, a pair that fails keeps its keys from there. Returns 0, the errors of fetch_run, or
 * ERR_MALFORMED. */
int jwt_fetch_keys(struct request *rq, const struct json *config, const struct json *old,
                   struct json **ret, struct err *e);

/* Gives the issuer's discovery document, which is kept and fetched with its keys. Returns 0,
 * -ENOENT if it cannot be fetched, REQ_ELSEWHERE, or an error of the store. */
int jwt_discovery_document(struct request *rq, const struct json *config, const struct json **ret);

/* Parses a token, and checks its algorithm, signature and times. Returns 0, REQ_FAILED
 * (400) or REQ_ELSEWHERE. */
int jwt_check_token(struct request *rq, const struct json *config, const struct json *role,
                    struct slice text, struct jwt *ret);
/* Responds with a login if the claims fit the role. If the audience is checked already, a role need
 * not bind one. Returns 0, REQ_FAILED (400) or -ENOMEM. */
int jwt_grant(struct request *rq, struct slice name, const struct json *role,
              const struct json *claims, bool audience_checked);
/* The engine's tick, which removes what ended logins in a browser have stored. */
int oidc_remove_ended(struct request *rq);

/* What the role's claims make of a token: jwt_claims.c. Both 0 or REQ_FAILED. */
int jwt_check_bound(struct request *rq, const struct json *role, const struct json *claims,
                    bool audience_checked);
int jwt_fill_identity(struct request *rq, const struct json *role, const struct json *claims,
                      struct auth *a);

#endif
