/*
 * engines: the importers of the secret engines other than kv, and of the auth methods.
 *
 * None of them contacts a database, an issuer of tokens or any other service.
 */
#ifndef VAULT_IMPORT_ENGINES_H
#define VAULT_IMPORT_ENGINES_H

#include "vault/import/import.h"

int import_transit(const struct import_mount *m);
int import_totp(const struct import_mount *m);
int import_pki(const struct import_mount *m);
int import_ssh(const struct import_mount *m);
int import_database(const struct import_mount *m);
int import_postgresql(const struct import_mount *m);
int import_aws(const struct import_mount *m);
int import_kube_engine(const struct import_mount *m);
int import_ldap_engine(const struct import_mount *m);

/* Each fills internal from the internal_data of a lease, in the request's arena. Returns false if
 * our engine could not revoke the secret. */
typedef bool import_lease_data(struct request *rq, const struct json *stored,
                               struct json *internal);
import_lease_data import_aws_lease, import_kube_lease, import_ldap_lease, import_ldap_loan;

int import_aws_auth(const struct import_mount *m);
int import_approle(const struct import_mount *m);
int import_userpass(const struct import_mount *m);
int import_cert(const struct import_mount *m);
int import_jwt(const struct import_mount *m);
int import_kubernetes(const struct import_mount *m);
int import_ldap(const struct import_mount *m);
int import_github(const struct import_mount *m);
int import_app_id(const struct import_mount *m);

#endif
