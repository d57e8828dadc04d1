/*
 * token: who is calling. Tokens, their accessors, parents, roles; made, looked up, spent, revoked.
 *
 * Service tokens are stored under a salted HMAC of their id (sys/token/id/HEX), never the id
 * itself, with indexes by accessor and by parent. Batch tokens are not stored: the token is its own
 * sealed content. Formats: docs/formats/vault-tokens.md.
 */
#ifndef VAULT_TOKEN_TOKEN_H
#define VAULT_TOKEN_TOKEN_H

#include "vault/core/engine.h"
#include "vault/core/token_data.h"

#define TOKEN_RANDOM_CHARS 24 /* base62: 142 bits */

/* The token behind an id, in whichever form a client holds it. 0; -ENOENT: unknown, expired, or
 * used up. Held until the request ends. */
int token_lookup(struct request *rq, struct slice id, const struct token **ret);
int token_lookup_accessor(struct request *rq, struct slice accessor, const struct token **ret);
int token_lookup_hash(struct request *rq, struct slice id_hash, const struct token **ret);
/* Spends one of its uses, in the request's transaction; *ret_last: this was the last one. The token
 * is dead from this transaction on and buried soon after it; t itself stays as it was. Unlimited
 * ones are not written. */
int token_use(struct request *rq, const struct token *t, bool *ret_last);
/* The token's policies and those its entity has now, sorted, each once; valid until the request
 * ends. 403 through req_fail when the entity is disabled. */
int token_effective_policies(struct request *rq, const struct token *t, struct slice **ret,
                             size_t *ret_n);

/* Makes the token a login asks for (parent NULL: orphan): applies the mount's times and token type,
 * policies, identity, and puts the mount's name before the display name. Fills auth's second half,
 * ttl_s with what was given and type with what it became; rq->resp.auth is auth from here on.
 * Nothing when auth speaks of a token that is there already. An entity_id that is set stands for
 * the alias. path: what made it. 400, 403 through req_fail. */
int token_create(struct request *rq, struct auth *auth, const struct token *parent,
                 const struct mount *mount, struct slice path);
/* A root token, for init and generate-root; id in the arena. */
int token_create_root(struct request *rq, struct slice *ret_id);
/* A wrapping token holding body (the JSON of an answer) in its cubbyhole; fills rq->resp.wrap. */
int token_wrap(struct request *rq, struct slice body, int64_t ttl_s, struct slice creation_path,
               struct slice wrapped_accessor);

/* For sys/wrapping/{lookup,unwrap,rewrap}, before the caller is authenticated: whether the token
 * these work on (the parameter "token", else the caller's own) is a wrapping token. 0, or 400
 * through req_fail. */
int token_wrapping_check(struct request *rq);

/* Revokes with all children and leases: in this transaction when they are few; else the token is
 * dead at once and the lease manager does the rest in transactions of its own. Leases of secrets
 * are due at once; the manager ends them. */
int token_revoke(struct request *rq, const struct token *t);
/* Seconds left, 0: never expires. */
int64_t token_ttl_left(const struct token *t, uint64_t now_ns);
bool token_is_wrapping(const struct token *t);
/* Whether the peer may use it. */
bool token_bound_ok(const struct token *t, const struct peer *p);

extern const struct engine token_engine;     /* auth/token */
extern const struct engine cubbyhole_engine; /* cubbyhole/ */
extern const struct route wrapping_routes[]; /* sys/wrapping/... */

#endif
