/*
 * identity: what the importers of entities and of login MFA share.
 */
#ifndef VAULT_IMPORT_IDENTITY_H
#define VAULT_IMPORT_IDENTITY_H

#include "vault/import/access.h"
#include "vault/import/vault_identity.pb-c.h"
#include "wire/pb/pb.h"

/* A repeated field as an array of strings, which are not copied. */
struct json *import_strings(struct arena *a, const ProtobufCBinaryData *items, size_t n);

/* Imports the methods and enforcements, which the source keeps below sys/. */
int import_mfa(const struct import_mount *sys);
/* Imports the TOTP keys of an entity. */
int import_mfa_secrets(struct request *rq, const struct import_mount *sys,
                       const Vaultidentity__Entity *entity);
/* Imports what lies below identity/oidc/. */
int import_oidc(const struct import_mount *m);

#endif
