/*
 * approle: machines with a role id and a secret id.
 *
 * Stored below the mount: role/NAME; by-role-id/HASH -> NAME; secret/NAME/HASH (struct secret_id as
 * JSON); accessor/NAME/ACCESSOR -> HASH; salt. Hashes are HMAC-SHA256 under the mount's salt, so
 * that paths tell nothing. A role that was imported from Vault has an hmac_key, which takes the
 * place of the salt for its secret ids.
 */
#ifndef VAULT_AUTH_APPROLE_H
#define VAULT_AUTH_APPROLE_H

#include "vault/core/engine.h"

extern const struct engine approle_engine;

/* approle_store.c */
/* HMAC-SHA256 in lower-case hexadecimal; empty if the arena is full. */
struct slice approle_hmac(struct arena *a, struct slice key, struct slice value);
/* The HASH under which a secret id of the role is stored. */
struct slice approle_secret_hash(struct request *rq, const struct json *role,
                                 struct slice secret_id);
int approle_role(struct request *rq, struct slice name, const struct json **ret);
struct slice approle_role_key(struct request *rq, struct slice name);
int approle_save(struct request *rq, struct slice name, const struct json *role);
int approle_delete(struct request *rq, struct slice name, const struct json *role);
/* The role behind a role id: -ENOENT when there is none. */
int approle_by_role_id(struct request *rq, struct slice role_id, struct slice *ret_name);
int approle_link_role_id(struct request *rq, struct slice role_id, struct slice name);
int approle_unlink_role_id(struct request *rq, struct slice role_id);
struct slice approle_secret_key(struct request *rq, struct slice name, struct slice hash);
struct slice approle_accessor_key(struct request *rq, struct slice name, struct slice accessor);

extern const struct route approle_role_routes[], approle_secret_routes[];
/* Only an import uses these: "role/NAME" with its hmac_key, and "role/NAME/secret-id/HASH". */
extern const struct route approle_role_import_routes[], approle_secret_import_routes[];

#endif
