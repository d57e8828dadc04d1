/* importers: the table of everything that an import takes over. */
#ifndef VAULT_IMPORT_IMPORTERS_H
#define VAULT_IMPORT_IMPORTERS_H

#include "vault/import/import.h"

extern const struct importer importers[]; /* The last row has no type. */

int import_audit_devices(const struct import_mount *m);
int import_kv(const struct import_mount *m);

#endif
