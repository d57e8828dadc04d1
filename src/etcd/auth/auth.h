/*
 * auth: users, roles, and what they permit. Pure.
 *
 * Members judge each write by this state when they apply it, so every verdict and every step of the
 * revision is upstream's, oddities included: a cluster may have members of both makes.
 *
 * Asking changes nothing, so any number of threads may ask while none changes.
 */
#ifndef ETCD_AUTH_H
#define ETCD_AUTH_H

#include "auth.pb-c.h"
#include "base/arena.h"
#include "base/err.h"
#include "base/slice.h"
#include "etcd/auth/lease_prefixes.h"

#define AUTH_ROOT SLICE_LIT("root") /* the user who must be there, and the role that may do all */

struct auth;

/* Who asks. */
struct auth_who {
    struct slice name;
    uint64_t revision; /* of users and roles when he was recognized; 0: nobody was */
};

/* The state is made of records: one of AUTH_STATE, and one for each user and role, which holds an
 * authpb.User or authpb.Role. */
enum auth_kind { AUTH_USER, AUTH_ROLE, AUTH_STATE, AUTH_KINDS };
#define AUTH_STATE_BYTES 9
void auth_state_encode(bool enabled, uint64_t revision, uint8_t out[AUTH_STATE_BYTES]);
int auth_state_decode(struct slice in, bool *ret_enabled, uint64_t *ret_revision);

/* Off, at revision 1, without users. seed: as for map_init. */
struct auth *auth_new(const uint64_t seed[2]);
void auth_free(struct auth *a);
/* Takes a record in, in the place of one of its name. 0 or ERR_DATA_DAMAGED. */
int auth_load(struct auth *a, enum auth_kind kind, struct slice record);

/* --- questions; what they give is valid until the next change --- */

bool auth_enabled(const struct auth *a);
uint64_t auth_revision(const struct auth *a);
size_t auth_bytes(const struct auth *a); /* of all records of users and roles */
const Authpb__User *auth_user(const struct auth *a, struct slice name); /* or NULL */
const Authpb__Role *auth_role(const struct auth *a, struct slice name);
bool auth_has_role(const struct auth *a, struct slice user, struct slice role);
/* Those of all users or roles, in order; the caller frees the array. */
struct slice *auth_names(const struct auth *a, enum auth_kind kind, size_t *ret_n);
/* Of the store that these users belong to; empty while authentication is off. */
struct lease_prefixes *auth_lease_prefixes(const struct auth *a);

enum auth_right { AUTH_READ, AUTH_WRITE, AUTH_RIGHTS };
/* Whether he has the right to every key of a range; always while authentication is off. 0,
 * ERR_USER_EMPTY, ERR_AUTH_OLD_REVISION, ERR_PERMISSION_DENIED. */
int auth_may(const struct auth *a, const struct auth_who *who, enum auth_right right,
             struct slice key, struct slice range_end);
/* The same for AUTH_READ, and quicker when a user reads within one permission again and again. It
 * remembers the last one, so only the thread that makes the changes may ask this way. */
int auth_may_read(const struct auth *a, const struct auth_who *who, struct slice key,
                  struct slice range_end);
/* Whether he has the role root, at whatever revision he was recognized; always while authentication
 * is off. 0, ERR_USER_EMPTY, ERR_USER_NOT_FOUND, ERR_PERMISSION_DENIED. */
int auth_may_manage(const struct auth *a, const struct auth_who *who);
/* 0 if it can be granted, else ERR_PERM_NOT_GIVEN (NULL) or ERR_AUTH_MANAGEMENT. */
int auth_check_permission(const Authpb__Permission *perm);

/* --- changes: 0, the client's error with nothing changed, or the failure of keep --- */

struct auth_edit {
    struct auth *auth;
    /* Hears of each record that is new or different, or with record.p NULL: gone. */
    int (*keep)(void *ctx, enum auth_kind kind, struct slice name, struct slice record);
    void *ctx;
};
int auth_enable(const struct auth_edit *x);
int auth_disable(const struct auth_edit *x);
/* hash: of the password; dropped for a user who is to have none. options may be NULL. */
int auth_user_add(const struct auth_edit *x, struct slice name, struct slice hash,
                  const Authpb__UserAddOptions *options);
int auth_user_delete(const struct auth_edit *x, struct slice name);
int auth_user_set_password(const struct auth_edit *x, struct slice name, struct slice hash);
int auth_user_grant(const struct auth_edit *x, struct slice name, struct slice role);
int auth_user_revoke(const struct auth_edit *x, struct slice name, struct slice role);
int auth_role_add(const struct auth_edit *x, struct slice name);
int auth_role_delete(const struct auth_edit *x, struct slice name);
int auth_role_grant(const struct auth_edit *x, struct slice name, const Authpb__Permission *perm);
int auth_role_revoke(const struct auth_edit *x, struct slice name, struct slice key,
                     struct slice range_end);

static inline bool auth_wants_password(const Authpb__UserAddOptions *options)
{
    return !options || !options->no_password;
}

#endif
