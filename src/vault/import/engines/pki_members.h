/*
 * pki_members: the members of the objects that a pki mount of Vault or OpenBao stores.
 */
#ifndef VAULT_IMPORT_PKI_MEMBERS_H
#define VAULT_IMPORT_PKI_MEMBERS_H

#include "vault/core/members.h"

extern const struct member pki_key_members[], pki_issuer_members[], pki_role_members[];
extern const struct member pki_url_members[], pki_cluster_members[], pki_crl_members[];
extern const struct member pki_tidy_members[], pki_default_members[];

#endif
