/* tables: the members of Vault's stored objects, for the export, which reads them backwards. Each
 * is defined beside its importer. */
#ifndef VAULT_IMPORT_TABLES_H
#define VAULT_IMPORT_TABLES_H

#include "vault/core/members.h"

extern const struct member approle_role_members[], approle_secret_members[];
extern const struct member userpass_user_members[], cert_members[], cert_config_members[],
    jwt_config_members[], jwt_role_members[], kubernetes_config_members[],
    kubernetes_role_members[], github_members[], github_map_members[];
extern const struct member ldap_config_members[], ldap_group_members[], ldap_user_members[];
extern const struct member aws_root_members[], aws_lease_members[], aws_role_members[],
    aws_static_role_members[], iam_client_members[], iam_identity_members[], iam_sts_members[],
    iam_role_members[];
extern const struct member ldap_engine_members[], ldap_role_members[], ldap_static_role_members[],
    ldap_set_members[];
extern const struct member kube_engine_members[], kube_engine_role_members[];
extern const struct member ssh_role_members[];
extern const struct member totp_key_members[];
extern const struct member db_config_members[], db_role_members[], db_static_role_members[];
extern const struct member acme_config_members[];
extern const struct member oidc_key_members[], oidc_client_members[], oidc_role_members[],
    oidc_scope_members[], oidc_assignment_members[], oidc_provider_members[];
extern const struct member token_role_members[];
extern const struct member quota_config_members[], rate_limit_members[];

/* The two servers store different hashes of a borrower's token. */
#define LDAP_BORROWER_UNKNOWN                                                                      \
    "a borrower without an entity has to revoke the lease instead of checking in"

#endif
