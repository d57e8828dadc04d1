/*
 * mfa: a second factor at logins: methods (time-based codes), enforcements that say whose logins
 * need one, and logins that wait for it.
 *
 * Below identity/mfa/ in the store: methods, enforcements: all of each as one object, as every
 * login looks there; secret/METHOD/ENTITY: what the codes are made of, and those used; pending/ID:
 * a login whose first factor was good, for MFA_PENDING_S.
 */
#ifndef VAULT_IDENTITY_MFA_H
#define VAULT_IDENTITY_MFA_H

#include "vault/core/engine.h"

#define MFA_PENDING_S   300  /* to type a code in; upstream's */
#define MFA_RECORDS_MAX 1000 /* methods, and enforcements: a login reads them all */

/* What a login still needs, once the method has said who it is. 0: nothing (also when the request
 * brought its codes along); 1: a second factor, which rq->resp.auth now asks for, instead of a
 * token; 403 through req_fail: the codes were wrong. auth gets its entity. */
int mfa_login(struct request *rq, struct auth *auth);

/* A login that waited for its second factor, in the request's arena. */
struct mfa_passed {
    struct auth *auth;
    const struct mount *mount;
    struct slice path;
};
/* Checks the codes of a request to sys/mfa/validate. 0: the login waits no longer, and is to get
 * its token; 400 or 403 through req_fail. */
int mfa_validate(struct request *rq, struct mfa_passed *ret);

/* Once a minute: forgets logins that were not finished. */
int mfa_tick(struct request *rq);

#endif
