/*
 * mfa_internal: what the files of mfa share.
 */
#ifndef VAULT_IDENTITY_MFA_INTERNAL_H
#define VAULT_IDENTITY_MFA_INTERNAL_H

#include "vault/identity/internal.h"
#include "vault/identity/mfa.h"

#define MFA_METHODS      "identity/mfa/methods"
#define MFA_ENFORCEMENTS "identity/mfa/enforcements"

/* mfa_method.c. All of a kind, {} when there are none; to be changed and saved. */
int mfa_load_all(struct request *rq, const char *key, struct json **ret);
int mfa_save_all(struct request *rq, const char *key, const struct json *all);
/* {"keys", "key_info"} of all, each as show has it. */
int mfa_list_all(struct request *rq, const char *key,
                 struct json *(*show)(struct request *rq, const struct json *record));
extern const struct route mfa_method_routes[];

/* mfa_totp.c. A new secret for the entity: url and barcode into the answer, or a warning when it
 * has one. */
int mfa_totp_generate(struct request *rq, const struct json *method, struct slice entity_id);
int mfa_totp_destroy(struct request *rq, struct slice method_id, struct slice entity_id);
/* Moves the secrets of an entity to the one it is merged into. Where both have one for a method:
 * REQ_FAILED, or with force the second one's stays. 0, or as the store has them. */
int mfa_totp_merge(struct request *rq, struct slice from_id, struct slice to_id, bool force);
/* Whether the code is the entity's, and spends it. 0; ERR_USAGE: no, e says why; others as the
 * store has them. */
int mfa_totp_check(struct request *rq, const struct json *method, struct slice entity_id,
                   struct slice code, struct err *e);

/* mfa_enforcement.c. Those that hold for this entity (or none) at this mount, as an array. */
int mfa_enforced(struct request *rq, const struct mount *mount, struct slice entity_id,
                 struct json **ret);
extern const struct route mfa_enforcement_routes[];

/* mfa_pending.c. */
int mfa_pending_save(struct request *rq, const struct auth *auth, struct slice *ret_id);
/* What waits under the id. 0, or -ENOENT: nothing, or no longer. */
int mfa_pending_load(struct request *rq, struct slice id, struct auth **ret,
                     const struct mount **ret_mount, struct slice *ret_path);
int mfa_pending_forget(struct request *rq, struct slice id);

#endif
