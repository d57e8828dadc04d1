/*
 * pki_acme: imports the settings, accounts and EAB keys of a pki mount's ACME server.
 */
#ifndef VAULT_IMPORT_PKI_ACME_H
#define VAULT_IMPORT_PKI_ACME_H

#include "vault/import/import.h"

/* The mount's roles, issuers and config/cluster must have been imported before. */
int import_pki_acme(const struct import_mount *m);

#endif
